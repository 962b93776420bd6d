#!/bin/bash
# sign.sh: checks that deploy/package.sh takes no secret key, and that deploy/sign.sh signs only an intact build with the right keys.
# It signs small packages, and takes seconds. Requires the tools of deploy/sign.sh.
set -euo pipefail
TOP=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=tests/common.sh
. "$TOP/tests/common.sh"
# shellcheck source=deploy/packages/release.sh
. "$TOP/deploy/packages/release.sh"
work=$(mktemp -d)
export GNUPGHOME=$work/gnupg
trap 'gpgconf --kill all; rm -rf "$work"' EXIT
trap 'echo "FAILED: $BASH_COMMAND" >&2' ERR
cd "$work"
cargo_version=$(sed -n 's/^version = "\(.*\)"/\1/p' "$TOP/Cargo.toml")
version=${cargo_version/-/\~}

refused() { # MESSAGE COMMAND…
  local output
  ! output=$(env "${@:2}" 2>&1) || die "it succeeded: ${*:2}"
  grep -F "$1" <<<"$output" || die "expected '$1', got: $output"
  [ ! -e out/SHA256SUMS ] || die "a refused release was written"
}

mkdir -m 700 "$GNUPGHOME"
gpg --quiet --batch --passphrase '' --quick-generate-key 'Throwaway key' rsa2048 sign never
OPENPGP_KEY=$(gpg --list-secret-keys --with-colons | awk -F: '$1 == "fpr" { print $10; exit }')
for name in release other; do minisign -GW -p "$name.pub" -s "$name.key" >/dev/null; done
KEY=$(tail -n 1 release.pub)

section "the build takes only public keys"
package=("$TOP/deploy/package.sh" --release --out "$work/out")
refused 'MUSTER_RELEASE_KEYS is not set' MUSTER_RELEASE_KEYS= "${package[@]}"
refused 'not a list of minisign public keys' MUSTER_RELEASE_KEYS="$(<release.pub)" "${package[@]}"
refused 'could read the signing key' MUSTER_RELEASE_KEYS="$KEY" MUSTER_MINISIGN_KEY=release.key "${package[@]}"
rmdir out

mkdir -p build deb/DEBIAN
printf '%s\n' 'Package: muster' "Version: $version-1" 'Architecture: amd64' 'Section: admin' 'Priority: optional' 'Maintainer: Test <root@localhost>' \
  'Description: test' >deb/DEBIAN/control
dpkg-deb --root-owner-group --build deb build >/dev/null
printf '%s\n' 'Name: muster' "Version: $version" 'Release: 1' 'Summary: test' 'License: none' 'BuildArch: noarch' %description %files >muster.spec
rpmbuild --quiet -bb --define "_topdir $work/rpm" --define "_rpmdir $work/build" --define '_rpmfilename muster.rpm' muster.spec
for name in "muster-agent-$version-"{x86_64,aarch64} "muster-$version.cdx.json"; do echo "$name" >"build/$name"; done
echo "$KEY" >build/release-keys.txt
checksums build >build/SHA256SUMS
sign=(MUSTER_MINISIGN_KEY=release.key MUSTER_OPENPGP_KEY="$OPENPGP_KEY" "$TOP/deploy/sign.sh")

section "wrong keys sign nothing"
refused 'lacks the signing key' MUSTER_MINISIGN_KEY=other.key MUSTER_OPENPGP_KEY="$OPENPGP_KEY" "$TOP/deploy/sign.sh" build out
refused 'gpg cannot sign' MUSTER_MINISIGN_KEY=release.key MUSTER_OPENPGP_KEY=missing "$TOP/deploy/sign.sh" build out

section "a changed build is not signed"
for copy in changed added linked renamed; do cp -r build "$copy"; done
echo more >>"changed/muster-agent-$version-x86_64"
echo more >added/more
ln -s ../release.key linked/notes.txt
mv renamed/muster-{"$version",999.0.0}.cdx.json
checksums renamed >renamed/SHA256SUMS
refused 'differ from its SHA256SUMS' "${sign[@]}" changed out
refused 'differ from its SHA256SUMS' "${sign[@]}" added out
refused 'has a link' "${sign[@]}" linked out
refused "is not of version $cargo_version" "${sign[@]}" renamed out

section "every signature verifies"
env "${sign[@]}" build out
(cd build && sha256sum --quiet --check SHA256SUMS)
cd out
minisign -V -q -P "$KEY" -m SHA256SUMS
checksums . | cmp - SHA256SUMS
for machine in x86_64 aarch64; do [ "$(minisign -V -H -Q -P "$KEY" -m "muster-agent-$version-$machine")" = "muster-agent $cargo_version $machine" ]; done
gpg --quiet --verify apt/dists/stable/InRelease
gpg --quiet --verify rpm/repodata/repomd.xml{.asc,}
rpmkeys --dbpath "$work/rpmdb" --import muster.asc
rpmkeys --dbpath "$work/rpmdb" --checksig rpm/muster.rpm | grep 'signatures OK'
