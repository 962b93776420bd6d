#!/bin/bash
# dual-stack.sh: checks that a control plane with both IP families and no `address` becomes a dual-stack Node, and does not take its
# virtual IP or its second link. Requires root.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/two-links.sh
. "$HERE/two-links.sh"

two_link_machines n1
serve
sed '/^  maintenanceDomain:/,$d; s/endpoint: .*/virtualIP: 198.51.100.100/' "$HERE/features/topology/topology.yaml" >"$WORK/given.yaml"
echo '  pools: [{ name: cp, role: control-plane, nodes: [{ name: n1 }] }]' >>"$WORK/given.yaml"
apply "$WORK/given.yaml" n1
agent n1
muster wait cluster/lab --for control-planes=1 --timeout 10m 2>&1 | tail -n 1
check "the Node has the addresses of both default routes" "$(addresses n1)" "192.0.2.11 2001:db8::11"
verify_cluster 1 0
