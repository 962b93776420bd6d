#!/bin/bash
# power-cut-after-join.sh: cuts a worker's power as soon as it is Ready, when the kernel has not yet written the images that its kubelet pulled.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"

machines n1 n3
serve
apply "$HERE/fixtures/cluster.yaml" n1 n3
agent n1
muster wait node/n1 --for phase=Ready --timeout 5m
agent n3
muster wait node/n3 --for phase=Ready --timeout 5m
node off n3
node on n3
kubectl run probe --image "$(tools_image)" --overrides '{"spec": {"nodeName": "n3"}}' -- -c 'sleep 600'
kubectl wait pod/probe --for condition=Ready --timeout 3m
verify_cluster 1 1
