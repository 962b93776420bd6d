#!/bin/bash
# Signs a release that deploy/package.sh has built. See usage below, and docs/development/releasing.md.
# The build runs third-party code, so its files are untrusted here: this script executes none of them.
set -euo pipefail

usage() {
  cat <<'END'
Usage: deploy/sign.sh BUILD OUT

Check the output of `deploy/package.sh --release` in the directory BUILD against its SHA256SUMS. Copy it to the new
directory OUT, with signatures and the apt and dnf repositories. Run it from a clean checkout of the same commit, on a host
that runs no builds.

Environment, required:
  MUSTER_MINISIGN_KEY  The file with the secret key of one of the agents' release keys. It signs the agents and the checksums
  MUSTER_OPENPGP_KEY   The fingerprint of a secret key in GnuPG's keyring. It signs the repositories and rpms
END
}
fail() { echo "error: $*" >&2; exit 2; }
sign_with_minisign() { minisign -S -s "$MUSTER_MINISIGN_KEY" -m "$1" -t "$2"; } # FILE TRUSTED-COMMENT: writes FILE.minisig

check_build() {
  # A link could lead to a secret key, which would then be published.
  [ -z "$(find "$build" -mindepth 1 ! -type f -print -quit)" ] ||
    fail "$build has a link or a directory. Next: name the output of deploy/package.sh --release"
  checksums "$build" | cmp -s - "$build/SHA256SUMS" || fail "the files in $build differ from its SHA256SUMS. Next: copy the build again"
  local lists=("$build"/muster-*.cdx.json)
  version=${lists[0]#"$build"/muster-}
  version=${version%.cdx.json}
  [ "${version%%~git*}" = "${cargo_version/-/\~}" ] || fail "$build is not of version $cargo_version. Next: check out the commit that was built"
}

check_keys() {
  local key keys is_trusted='' probe=$work/probe
  echo probe >"$probe"
  sign_with_minisign "$probe" probe || fail "minisign cannot sign. Next: set MUSTER_MINISIGN_KEY to the file of the secret key"
  read -ra keys <"$build/release-keys.txt"
  for key in "${keys[@]}"; do
    if minisign -V -q -P "$key" -m "$probe" 2>/dev/null; then is_trusted=yes; fi
  done
  [ -n "$is_trusted" ] ||
    fail "release-keys.txt lacks the signing key, so these agents would refuse its next release. Next: add its public key to MUSTER_RELEASE_KEYS, and build again"
  sign_with_openpgp "$probe" || fail "gpg cannot sign. Next: set MUSTER_OPENPGP_KEY to a fingerprint from gpg --list-secret-keys"
}

case ${1:-} in -h | --help) usage; exit ;; esac
[ $# = 2 ] || fail "expected two directories. Next: deploy/sign.sh --help"
for name in MUSTER_MINISIGN_KEY MUSTER_OPENPGP_KEY; do [ -n "${!name:-}" ] || fail "$name is not set. Next: deploy/sign.sh --help"; done
for tool in createrepo_c gpg minisign reprepro rpmsign; do
  command -v "$tool" >/dev/null || fail "$tool is missing. Next: apt install createrepo-c gpg gpg-agent minisign reprepro rpm"
done
top=$(cd "$(dirname "$0")/.." && pwd) build=$(realpath -e -- "$1") out=$(realpath -m -- "$2")
[ ! -e "$out" ] || fail "$out exists. Next: delete it, or choose another directory"
# shellcheck source=deploy/packages/release.sh
. "$top/deploy/packages/release.sh"
cargo_version=$(sed -n '/^\[workspace.package\]/,/^$/s/^version = "\(.*\)"/\1/p' "$top/Cargo.toml")
umask 022
mkdir -p "$(dirname "$out")"
# Next to OUT, so that only a complete release appears there.
work=$(mktemp -d "$out.XXXXXX"); trap 'rm -rf "$work"' EXIT
signed=$work/release

check_build
check_keys
install -D -m 644 -t "$signed" "$build"/*
for machine in x86_64 aarch64; do
  chmod 755 "$signed/muster-agent-$version-$machine"
  # An agent compares this comment with its own version and architecture before it runs the file.
  sign_with_minisign "$signed/muster-agent-$version-$machine" "muster-agent $cargo_version $machine"
done
apt_repository "$signed" "$signed"/*.deb
dnf_repository "$signed" "$signed"/*.rpm
# An rpm contains its signature, so its checksum has changed.
checksums "$signed" >"$signed/SHA256SUMS"
sign_with_minisign "$signed/SHA256SUMS" "muster $version SHA256SUMS"
mv "$signed" "$out"
cat "$out/SHA256SUMS"
