#!/bin/bash
# prepare.sh [OUT]: builds the Debian image that the network boot tests use, by default in target/network-boot. Takes 1 minute.
# RELEASE=yes also builds the packaged boot files with a static agent (5 minutes); otherwise the tests use their own agent.
# Requires root, debootstrap, cpio, zstd, kmod and gzip.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) TOP=$(cd "$HERE/../.." && pwd)
OUT=${1:-$TOP/target/network-boot}
mkdir -p "$OUT"
[ -e "$OUT/image/image.cpio.zst" ] || "$HERE/image.sh" "$OUT/image"
[ -n "${RELEASE:-}" ] || exit 0
cd "$TOP"
# shellcheck source=deploy/packages/static.sh
. deploy/packages/static.sh
mkdir -p "$OUT/static"
build_static muster-agent agent "$OUT/static"
deploy/boot/build.sh "$OUT/release" "$OUT/static/muster-agent"
ls -l "$OUT/release"
