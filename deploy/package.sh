#!/bin/bash
# package.sh [FOLDER]: everything that users install, in FOLDER (default: target/packages): deb, rpm, a container image, an archive of static programs,
# what is inside (CycloneDX), and SHA256SUMS. The version is that of Cargo.toml with time and commit, unless the commit has the tag vVERSION.
# BIN=DIR takes the static programs `muster` and `muster-agent` from there and builds nothing.
# Otherwise optimise.sh builds `muster`; it says what that needs, and what PROFILE does.
# Packages: rpm jq cpio git, and dpkg-deb. A build takes an hour of two cores, or half of that with PROFILE.
set -euo pipefail
top=$(cd "$(dirname "$0")/.." && pwd); cd "$top"
out=${1:-target/packages}; mkdir -p "$out"; out=$(cd "$out" && pwd)
for tool in dpkg-deb rpmbuild jq cpio git; do
  command -v $tool >/dev/null || { echo "error: $tool is missing. Next: apt install dpkg rpm jq cpio git" >&2; exit 1; }
done
. deploy/packages/contents.sh
. deploy/packages/static.sh

revision=$(git rev-parse HEAD)
version=$(sed -n '/^\[workspace.package\]/,/^$/s/^version = "\(.*\)"/\1/p' Cargo.toml)
changed=$(git diff --quiet HEAD || echo .changed)
# Sorts before the release, and after every commit before it.
[ "$(git tag --points-at HEAD "v$version")$changed" = "v$version" ] || version+="~git$(date -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).${revision:0:10}$changed"
maintainer=$(git log -1 --format='%cn <%ce>')
machine=$(uname -m)
case $machine in x86_64) architecture=amd64 ;; aarch64) architecture=arm64 ;; *) echo "error: no packages for $machine" >&2; exit 1 ;; esac

if [ -z "${BIN:-}" ]; then
  BIN=${CARGO_TARGET_DIR:-target}/packaged; mkdir -p "$BIN"
  deploy/optimise.sh "$BIN"
  build_static muster-agent agent "$BIN"
fi
rm -f "$out/muster-$version-$machine.profdata"
[ ! -e "$BIN/muster.profdata" ] || cp "$BIN/muster.profdata" "$out/muster-$version-$machine.profdata"
for program in muster muster-agent; do
  if ldd "$BIN/$program" 2>/dev/null | grep -q '=>'; then echo "error: $BIN/$program is not static" >&2; exit 1; fi
done

work=$(mktemp -d); trap 'rm -rf "$work"' EXIT
umask 022
lay_out "$work/laid-out"
find "$work/laid-out" -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
for package in muster muster-agent; do deb "$package"; done
rpms
archive
image
(cd "$out" && rm -f SHA256SUMS && sha256sum -- *"$version"* >SHA256SUMS && cat SHA256SUMS)
