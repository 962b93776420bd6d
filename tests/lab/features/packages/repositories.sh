#!/bin/bash
# repositories.sh: installs the release in $RELEASE_DIR with apt (s1), dnf 4 (s2) and dnf 5 (s3), as the manual describes. Requires root.
#
# Each must first refuse a changed package: alone, with a matching index, and with an index that another key has signed.
set -euo pipefail
: "${RELEASE_DIR:?must name the output of deploy/sign.sh}"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/guide-helpers.sh
. "$HERE/guide-helpers.sh"
# shellcheck source=tests/lab/prepare/rpm.sh
. "$HERE/prepare/rpm.sh"
# shellcheck source=deploy/packages/release.sh
. "$TOP/deploy/packages/release.sh"
"$HERE/prepare.sh" --rpm "${KUBERNETES#v}"

declare -A MANAGERS=([s1]='' [s2]=dnf4 [s3]=dnf5)
boot() { MANAGER=${MANAGERS[$1]} node up "$1"; } # MACHINE
change() { printf changed | dd of="$1" bs=1 seek=1000000 conv=notrunc status=none; } # FILE
with_apt() { node exec s1 sh -c "rm -rf /var/lib/apt/lists; apt-get clean; apt-get update; DEBIAN_FRONTEND=noninteractive apt-get install -y $*"; }
with_dnf() { node exec "$1" sh -c "dnf clean all; dnf install -y ${*:2}"; } # MACHINE ARGUMENT…

check_refused() { # MACHINE WHAT PATTERN [OPTION]
  if [ "$1" = s1 ]; then capture with_apt muster-agent; else capture with_dnf "$1" muster-agent "${@:4}"; fi
  check "${MANAGERS[$1]:-apt} refuses $2" "$((STATUS != 0)) [$(node exec "$1" find /usr/bin -name muster-agent)]" "1 []"
  check_output "$3"
}
check_dnf_refuses() { check_refused s2 "$@"; check_refused s3 "$@"; }

for_each boot s1 s2 s3
serve_release
add_repository s1 apt
# The machines' own files are not in rpm's database.
rpm_package "$WORK/base" "$WORK/tree" systemd 1 'Provides: /bin/sh'
for name in s2 s3; do
  node exec "$name" sh -c 'cat >/run/base.rpm && rpm --install /run/base.rpm' <"$(echo "$WORK"/base/*/*.rpm)"
  add_repository "$name" dnf
done

section "a changed package"
DEB=$(echo "$SERVED"/apt/pool/main/m/muster-agent/*_amd64.deb) RPM=$(echo "$SERVED"/rpm/muster-agent-*.x86_64.rpm)
change "$DEB"
change "$RPM"
check_refused s1 "a changed package" 'Hash Sum mismatch'
check_dnf_refuses "a changed package" "checksum doesn't match"

section "repositories that another key has signed"
mv "$DEB" "$WORK/changed.deb"
mv "$SERVED" "$WORK/signed"
cp "$RELEASE_DIR/${RPM##*/}" "$WORK/other.rpm"
(use_throwaway_openpgp_key; apt_repository "$SERVED" "$WORK/changed.deb"; dnf_repository "$SERVED" "$WORK/other.rpm") 8>&-
check_refused s1 "another key's index" 'is not signed'
check_dnf_refuses "another key's index" 'repomd.xml GPG signature verification error'
check_dnf_refuses "another key's package" 'GPG check FAILED|Signature verification failed' --setopt=muster.repo_gpgcheck=0

section "their indexes with the release's signatures"
cp "$WORK/signed/apt/dists/stable/InRelease" "$SERVED/apt/dists/stable/"
cp "$WORK/signed/rpm/repodata/repomd.xml.asc" "$SERVED/rpm/repodata/"
check_refused s1 "a changed index" 'Hash Sum mismatch|unexpected size'
check_dnf_refuses "a changed index" 'Bad (GPG|PGP) signature'

section "the unchanged release"
serve_release
with_apt muster muster-agent
for name in s2 s3; do with_dnf "$name" muster muster-agent; done
for name in s1 s2 s3; do
  check_succeeds "the server starts on $name" node exec "$name" sh -c 'muster server init && muster status'
  check "$name has the release's agent" "$(node exec "$name" sh -c 'sha256sum </usr/bin/muster-agent')" "$(cat "$RELEASE_DIR"/muster-agent-*-x86_64 | sha256sum)"
done
# There is no cluster to verify.
touch "$WORK/verified"
