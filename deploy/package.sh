#!/bin/bash
# Builds Muster's packages. See usage below, and docs/development/building.md.
set -euo pipefail

usage() {
  cat <<'END'
Usage: deploy/package.sh [--out DIR] [--from-binaries DIR]

Build static release binaries and package them as deb, rpm, container image and tar archive,
with a CycloneDX bill of materials and SHA256SUMS. Requires dpkg-deb, rpmbuild, jq, cpio and git.

  --out DIR            Write to DIR (default: target/packages)
  --from-binaries DIR  Build nothing: package DIR/muster and DIR/muster-agent, for example from
                       target/debug, as two uncompressed debs for testing. Takes seconds, works
                       offline, and requires only dpkg-deb, cpio and strip
END
}
fail() { echo "error: $*" >&2; exit 2; }
require() { # APT_PACKAGES TOOL...
  local packages=$1 tool; shift
  for tool; do command -v "$tool" >/dev/null || fail "$tool is missing. Next: apt install $packages"; done
}

top=$(cd "$(dirname "$0")/.." && pwd)
out=$top/target/packages input=''
while [ $# -gt 0 ]; do
  case $1 in --out | --from-binaries) [ -n "${2:-}" ] || fail "$1 needs a value. Next: deploy/package.sh --help" ;; esac
  case $1 in
    --out) out=$(realpath -m -- "$2"); shift ;;
    --from-binaries) input=$(realpath -m -- "$2"); shift ;;
    -h | --help) usage; exit ;;
    *) fail "unknown argument $1. Next: deploy/package.sh --help" ;;
  esac
  shift
done

cd "$top"
. deploy/packages/contents.sh
version=$(sed -n '/^\[workspace.package\]/,/^$/s/^version = "\(.*\)"/\1/p' Cargo.toml)
machine=$(uname -m)
case $machine in x86_64) architecture=amd64 ;; aarch64) architecture=arm64 ;; *) fail "no packages for $machine" ;; esac
mkdir -p "$out"
work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
umask 022

if [ -n "$input" ]; then
  require 'dpkg cpio binutils' dpkg-deb cpio strip
  BIN=$work/bin; mkdir "$BIN"
  for program in muster muster-agent; do
    [ -x "$input/$program" ] || fail "$input/$program is missing. Next: cargo build --workspace --bins"
    strip -o "$BIN/$program" "$input/$program"
  done
  # The binaries may be of any commit, so the version names none. It is constant, so that a second run replaces the files of the first.
  version+='~dev' revision=unknown maintainer='Local build <root@localhost>' compression=none
  SOURCE_DATE_EPOCH=$(date +%s); export SOURCE_DATE_EPOCH TZ=UTC LC_ALL=C GZIP_LEVEL=1
  echo 'This is a test package. Only release packages list the licences of their dependencies.' >"$work/licences.txt"
  lay_out "$work/laid-out"
  for package in muster muster-agent; do deb "$package"; done
  ls "$out"/muster{,-agent}_"$version-1_$architecture.deb"
  exit
fi

require 'dpkg rpm jq cpio git' dpkg-deb rpmbuild jq cpio git
. deploy/packages/static.sh
revision=$(git rev-parse HEAD) maintainer=$(git log -1 --format='%cn <%ce>') compression=xz
changed=$(git diff --quiet HEAD || echo .changed)
# Sorts before the release, and after every commit before it.
[ "$(git tag --points-at HEAD "v$version")$changed" = "v$version" ] || version+="~git$(date -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).${revision:0:10}$changed"

BIN=${CARGO_TARGET_DIR:-target}/packaged; mkdir -p "$BIN"
build_static muster release "$BIN"
build_static muster-agent agent "$BIN"
for program in muster muster-agent; do
  if ldd "$BIN/$program" 2>/dev/null | grep -q '=>'; then fail "$BIN/$program is not static"; fi
done

inside
lay_out "$work/laid-out"
find "$work/laid-out" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
for package in muster muster-agent; do deb "$package"; done
rpms
archive
image
(cd "$out" && rm -f SHA256SUMS && sha256sum -- *"$version"* >SHA256SUMS && cat SHA256SUMS)
