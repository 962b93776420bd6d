#!/bin/bash
# Builds Muster's packages. See usage below, and docs/development/building.md.
set -euo pipefail

usage() {
  cat <<'END'
Usage: deploy/package.sh [--out DIR] [--release | --from-binaries DIR]

Build static binaries for this host and package them as deb, rpm, container image and tar archive,
with a CycloneDX bill of materials and SHA256SUMS. Requires Debian or Ubuntu, rpmbuild, jq, cpio and git.

  --out DIR            Write to DIR (default: target/packages)
  --release            Build for x86_64 and aarch64, and add the OS image. deploy/sign.sh signs the result.
                       Requires root on x86_64; see docs/development/releasing.md
  --from-binaries DIR  Build nothing: package DIR/muster and DIR/muster-agent, for example from
                       target/debug, as two uncompressed debs for testing. Takes seconds, works
                       offline, and requires only dpkg-deb, cpio and strip

Environment, required with --release:
  MUSTER_RELEASE_KEYS  The minisign public keys that the agent trusts for its updates, separated by spaces
END
}
fail() { echo "error: $*" >&2; exit 2; }
require() { # APT_PACKAGES TOOL...
  local packages=$1 tool; shift
  for tool; do command -v "$tool" >/dev/null || fail "$tool is missing. Next: apt install $packages"; done
}

top=$(cd "$(dirname "$0")/.." && pwd)
out=$top/target/packages input='' release=''
while [ $# -gt 0 ]; do
  case $1 in --out | --from-binaries) [ -n "${2:-}" ] || fail "$1 needs a value. Next: deploy/package.sh --help" ;; esac
  case $1 in
    --out) out=$(realpath -m -- "$2"); shift ;;
    --from-binaries) input=$(realpath -m -- "$2"); shift ;;
    --release) release=yes ;;
    -h | --help) usage; exit ;;
    *) fail "unknown argument $1. Next: deploy/package.sh --help" ;;
  esac
  shift
done
[ -z "$release" ] || [ -z "$input" ] || fail "--release builds its own binaries. Next: omit --from-binaries"

cd "$top"
. deploy/packages/contents.sh
cargo_version=$(sed -n '/^\[workspace.package\]/,/^$/s/^version = "\(.*\)"/\1/p' Cargo.toml)
# In a package, a pre-release such as 1.0.0-rc.1 needs a tilde to sort before 1.0.0.
version=${cargo_version/-/\~}
host=$(uname -m)
mkdir -p "$out"
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
umask 022

select_machine() { # MACHINE: sets the variables for packaging one architecture
  machine=$1 BIN=$work/bin/$1 stage=$work/$1
  case $machine in x86_64) architecture=amd64 ;; aarch64) architecture=arm64 ;; *) fail "no packages for $machine" ;; esac
  mkdir -p "$BIN" "$stage"
}

if [ -n "$input" ]; then
  require 'dpkg cpio binutils' dpkg-deb cpio strip
  select_machine "$host"
  for program in muster muster-agent; do
    [ -x "$input/$program" ] || fail "$input/$program is missing. Next: cargo build --workspace --bins"
    strip -o "$BIN/$program" "$input/$program"
  done
  # The binaries may be of any commit, so the version names none. It is constant, so that a second run replaces the files of the first.
  version+='~dev' revision=unknown maintainer='Local build <root@localhost>' compression=none
  SOURCE_DATE_EPOCH=$(date +%s); export SOURCE_DATE_EPOCH TZ=UTC LC_ALL=C GZIP_LEVEL=1
  echo 'This is a test package. Only release packages list the licences of their dependencies.' >"$work/licences.txt"
  stage_files "$stage/files"
  for package in muster muster-agent; do deb "$package"; done
  ls "$out"/muster{,-agent}_"$version-1_$architecture.deb"
  exit
fi

require 'binutils dpkg rpm jq cpio git' readelf dpkg-deb rpmbuild jq cpio git
. deploy/packages/static.sh
. deploy/packages/dependencies.sh
. deploy/packages/release.sh
revision=$(git rev-parse HEAD) maintainer=$(git log -1 --format='%cn <%ce>') compression=xz
changed=$(git diff --quiet HEAD || echo .changed) tag=$(git tag --points-at HEAD 'v[0-9]*')
[ "${tag:-v$cargo_version}" = "v$cargo_version" ] || fail "the commit is tagged $tag, but Cargo.toml has version $cargo_version. Next: correct one of them"
# Sorts before the release, and after every commit before it.
[ "$tag$changed" = "v$cargo_version" ] || version+="~git$(date -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).${revision:0:10}$changed"

machines=("$host")
# The build takes long, so whatever else can fail comes first.
if [ -n "$release" ]; then machines=(x86_64 aarch64); check_release_inputs; fi
list_dependencies
[ -z "$release" ] || os_image

for machine in "${machines[@]}"; do
  select_machine "$machine"
  build_static muster release "$BIN" "$machine"
  build_static muster-agent agent "$BIN" "$machine"
  [[ $(readelf --dynamic "$BIN"/*) != *NEEDED* ]] || fail "the $machine binaries are not static. Next: remove your own linker settings"
done
# A second loop, because each server package has the agents of all architectures.
for machine in "${machines[@]}"; do
  select_machine "$machine"
  stage_files "$stage/files"
  find "$stage/files" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
  for package in muster muster-agent; do deb "$package"; done
  rpms
  archive
  image
done
cp "$sbom" "$out/"
if [ -n "$release" ]; then finish_release; else (cd "$out" && sha256sum -- *"$version"* >SHA256SUMS); fi
cat "$out/SHA256SUMS"
