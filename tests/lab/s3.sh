#!/usr/bin/env bash
# Usage: tests/lab/s3.sh ADDRESS DIRECTORY
#
# Runs an S3 server (SeaweedFS, from prepare.sh) in the foreground, with its data in DIRECTORY. The first upload creates a bucket.
#
#   http://ADDRESS:8333     S3, with the credentials that this script writes to DIRECTORY/credentials
#   https://ADDRESS:8334    the same, if DIRECTORY contains tls.crt and tls.key
#   http://ADDRESS:8888     the objects under /buckets/, without authentication
#
# ADDRESS must therefore be a loopback address, or one in a lab's network namespace.
set -euo pipefail
[ $# = 2 ] || { echo "Usage: $0 ADDRESS DIRECTORY" >&2; exit 2; }
weed=$(realpath -m "$(dirname "$0")/../../target/lab/seaweedfs/weed")
[ -x "$weed" ] || { echo "error: $weed is missing; run: tests/lab/prepare.sh --tool seaweedfs" >&2; exit 1; }
umask 077
mkdir -p "$2/data"
cd "$2"

random() { od -An -N16 -tx1 /dev/urandom | tr -d ' '; }
[ -e credentials ] || printf 'AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n' "$(random)" "$(random)" >credentials
set -a
# shellcheck source=/dev/null
. ./credentials
set +a

tls=()
[ ! -e tls.crt ] || tls=(-s3.port.https=8334 -s3.cert.file=tls.crt -s3.key.file=tls.key)
exec "$weed" -logtostderr server -dir=data -ip="$1" -ip.bind="$1" -master.telemetry=false -master.volumeSizeLimitMB=256 \
  -master.electionTimeout=500ms -volume.max=64 -volume.minFreeSpace=0 -volume.preStopSeconds=0 \
  -filer.localSocket=filer.sock -s3 -s3.localSocket=s3.sock -s3.port.iceberg=0 "${tls[@]}"
