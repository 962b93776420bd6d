#!/bin/bash
# prepare.sh [OUT]: what tests/tests/e2e/network_boot.rs boots, in target/network-boot: a Debian image and, with RELEASE=yes, files as a package brings them,
# with a small static agent; without them the test takes its own agent. Wants root. Packages: debootstrap cpio zstd kmod gzip. One minute, or five.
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
# What a machine downloads beyond its image.
[ "$(stat -c %s "$OUT"/release/x86_64.cpio.gz)" -le $((3 * 1024 * 1024)) ] || { echo "the archive is larger than 3 MiB"; exit 1; }
