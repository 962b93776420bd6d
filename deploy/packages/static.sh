# shellcheck shell=bash
# static.sh: builds static binaries for packages. Sourced from the repository root.

target=$(uname -m)-unknown-linux-gnu
# Use the commit time for timestamps in binaries and packages.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct); export SOURCE_DATE_EPOCH TZ=UTC LC_ALL=C

# build_static PROGRAM CARGO_PROFILE FOLDER: builds FOLDER/PROGRAM.
build_static() {
  local program=$1 profile=$2 directory=$3
  # Keep the source and home directory paths out of the binary.
  local flags=(-Ctarget-feature=+crt-static "--remap-path-prefix=$PWD=muster" "--remap-path-prefix=${CARGO_HOME:-$HOME/.cargo}=cargo")
  # Without --package, Cargo enables the features that any workspace member needs, including the tests' hooks.
  local selection=(--locked --target "$target" --package "${program/%muster/muster-server}") features
  features=$(cargo tree "${selection[@]}" --edges normal,build --prefix none --format '{p} {f}')
  if grep -E '[ ,](testing|test-util)([ ,]|$)' <<<"$features" >&2; then echo "error: $program would contain test hooks" >&2; return 1; fi
  # This variable allows spaces in paths, and RUSTFLAGS does not.
  CARGO_ENCODED_RUSTFLAGS=$(IFS=$'\x1f'; echo "${flags[*]}") MUSTER_REVISION=$(git rev-parse HEAD | cut -c1-10) \
    cargo build "${selection[@]}" --profile "$profile" --bin "$program"
  cp "${CARGO_TARGET_DIR:-target}/$target/$profile/$program" "$directory/"
}
