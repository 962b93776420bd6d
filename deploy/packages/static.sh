# shellcheck shell=bash
# static.sh: builds static binaries for packages. Sourced from the repository root.

# Use the commit time for timestamps in packages.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct); export SOURCE_DATE_EPOCH TZ=UTC LC_ALL=C

# build_static PROGRAM CARGO_PROFILE FOLDER [MACHINE]: builds FOLDER/PROGRAM for x86_64 or aarch64, by default for this host.
build_static() {
  local program=$1 profile=$2 directory=$3 machine=${4:-$(uname -m)} build
  local target=$machine-unknown-linux-gnu
  build=$(realpath -ms "${CARGO_TARGET_DIR:-target}")
  # Keep the paths of this host out of the binary. The last match wins.
  local paths=("$PWD=muster" "$build=muster/target" "${CARGO_HOME:-$HOME/.cargo}=cargo")
  local flags=(-Ctarget-feature=+crt-static "${paths[@]/#/--remap-path-prefix=}")
  [ "$machine" = "$(uname -m)" ] || flags+=("-Clinker=$machine-linux-gnu-gcc")
  # Packed relocations (DT_RELR) and merged strings shrink the boot archive. glibc supports the former from 2.36, and Debian 12's linker only on x86_64.
  if [ "$profile/$machine" = agent/x86_64 ] && printf '%s\n' 'glibc 2.36' "$(getconf GNU_LIBC_VERSION)" | sort -C -V; then
    flags+=('-Clink-arg=-Wl,-z,pack-relative-relocs,-O2')
  fi
  # Without --package, Cargo enables the features that any workspace member needs, including the tests' hooks.
  local selection=(--locked --target "$target" --package "${program/%muster/muster-server}") features
  features=$(cargo tree "${selection[@]}" --edges normal,build --prefix none --format '{p} {f}')
  if grep -E '[ ,](testing|test-util)([ ,]|$)' <<<"$features" >&2; then echo "error: $program would contain test hooks" >&2; return 1; fi
  if [ "$program" = muster-agent ] && grep -w simulator <<<"$features" >&2; then echo "error: $program would contain the simulator" >&2; return 1; fi
  # CARGO_ENCODED_RUSTFLAGS allows spaces in paths, and RUSTFLAGS does not. The wrapper and the lack of jitter entropy only speed up tests.
  # rust-embed, which age uses, compiles SOURCE_DATE_EPOCH in without telling Cargo. A cached build would keep that of an earlier commit.
  CARGO_ENCODED_RUSTFLAGS=$(IFS=$'\x1f'; echo "${flags[*]}") MUSTER_REVISION=$(git rev-parse HEAD | cut -c1-10) \
    env -u RUSTC_WORKSPACE_WRAPPER AWS_LC_SYS_NO_JITTER_ENTROPY=0 CARGO_INCREMENTAL=0 SOURCE_DATE_EPOCH=1 \
    cargo build "${selection[@]}" --profile "$profile" --bin "$program"
  cp "$build/$target/$profile/$program" "$directory/"
}
