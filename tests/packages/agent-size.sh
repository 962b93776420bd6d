#!/bin/bash
# agent-size.sh: builds the static agent as the packages do, and checks the size of its boot archive, which a machine downloads at every
# network boot. Requires cpio and gzip. Takes about six CPU minutes.
set -euo pipefail
# The budget on x86_64. docs/development/packages.md lists what the agent consists of.
LIMIT_BYTES=4417000

cd "$(dirname "$0")/../.."
# shellcheck source=deploy/packages/static.sh
. deploy/packages/static.sh
out=${CARGO_TARGET_DIR:-target}/agent-size
mkdir -p "$out"
build_static muster-agent agent "$out"
GZIP_LEVEL=9 deploy/boot/build.sh "$out/boot" "$out/muster-agent"
bytes=$(stat -c %s "$out/boot/$(uname -m).cpio.gz")
echo "$out/muster-agent has $(stat -c %s "$out/muster-agent") bytes, and its boot archive $bytes of at most $LIMIT_BYTES"
[ "$bytes" -le "$LIMIT_BYTES" ] || { echo "error: the boot archive is $((bytes - LIMIT_BYTES)) bytes too large" >&2; exit 1; }
