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
RUSTFLAGS="-C target-feature=+crt-static" cargo build --locked --profile agent --bin muster-agent --target x86_64-unknown-linux-gnu
deploy/boot/build.sh "$OUT/release" "${CARGO_TARGET_DIR:-target}/x86_64-unknown-linux-gnu/agent/muster-agent"
ls -l "$OUT/release"
# Limit what a machine downloads in addition to its image.
[ "$(stat -c %s "$OUT"/release/x86_64.cpio.gz)" -le $((3 * 1024 * 1024)) ] || { echo "the archive is larger than 3 MiB"; exit 1; }
