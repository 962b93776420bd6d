# static.sh: how a program is built for packages; read by deploy/package.sh and deploy/optimise.sh at the top of the repository.

target=$(uname -m)-unknown-linux-gnu
# Times in programs and packages are the commit's.
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct); export SOURCE_DATE_EPOCH TZ=UTC LC_ALL=C

# build_static PROGRAM CARGO_PROFILE FOLDER [FLAG…]: builds FOLDER/PROGRAM, with more flags for rustc.
build_static() {
  local program=$1 profile=$2 folder=$3; shift 3
  # Neither this folder nor the home of whoever builds ends up in the program.
  local flags=(-Ctarget-feature=+crt-static "--remap-path-prefix=$PWD=muster" "--remap-path-prefix=${CARGO_HOME:-$HOME/.cargo}=cargo" "$@")
  # This variable allows spaces in paths, and RUSTFLAGS does not.
  CARGO_ENCODED_RUSTFLAGS=$(IFS=$'\x1f'; echo "${flags[*]}") MUSTER_REVISION=$(git rev-parse HEAD | cut -c1-10) \
    cargo build --locked --profile "$profile" --bin "$program" --target "$target"
  cp "${CARGO_TARGET_DIR:-target}/$target/$profile/$program" "$folder/"
}
