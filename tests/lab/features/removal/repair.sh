#!/bin/bash
# repair.sh: tests the replacement of failed control planes. Requires root.
#
# 1. A machine is destroyed while its etcd member is a learner that has not started. After `muster node remove`, Muster removes the
#    learner, and the next control plane joins. The first machine is reinstalled and joins too.
# 2. A voter is destroyed and reinstalled. It joins again after `muster node replace`.
# 3. The machine that serves the endpoint is destroyed. Muster reaches the API through another control plane.
set -euo pipefail
NODES=(n1 n2 n3)
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"

# Sets DEAD to the machine whose member has not started.
find_unstarted_learner() {
  DEAD=$(etcdctl member list | awk -F', ' '$2 == "unstarted" { split($4, at, /[.:]/); sub("1", "n", at[5]); print at[5] }' | grep .)
}

machines "${NODES[@]}"
serve
apply "$HERE/fixtures/ha.yaml" "${NODES[@]}"
agent n1
muster wait cluster/lab --for control-planes=1 --timeout 4m

section "two more, and the one that joins etcd first is destroyed while its member is a learner that never ran"
agent n2; agent n3
RETRY_INTERVAL=0 retry 240 find_unstarted_learner
node down "$DEAD"
OTHER=n2; [ "$DEAD" = n2 ] && OTHER=n3
etcdctl member list
echo "$DEAD is destroyed; $OTHER waits"
muster describe node "$OTHER" | grep -E '^(Phase|Message)'
check "the learner is still there" "$(etcdctl member list | grep -c unstarted)" 1
muster node remove "$DEAD" --reason "its machine is gone" -y
muster wait cluster/lab --for control-planes=2 --timeout 5m
check "two members vote, and nothing else is in etcd" "$(members)" "n1 $OTHER"
muster events | grep -iE 'etcd|lock' | tail -8

section "the machine comes back with nothing on its disk"
machine "$DEAD"; new_token "$DEAD" cp; agent "$DEAD"
muster wait cluster/lab --for control-planes=3 --timeout 5m
check "three members vote" "$(members)" "n1 n2 n3"
muster get etcd-members --cluster lab

section "a voter is destroyed, and its machine is reinstalled: same hardware, other keys"
ADDRESS_OF_N2=$(node exec n2 cat /sys/class/net/eth0/address); node down n2
check_eventually 180 "its member is reported as down" 1 count '^EtcdMembersReady False/MemberDown \[n2\]' conditions
MAC=$ADDRESS_OF_N2 machine n2; new_token n2 cp; agent n2
require 180 "it waits for a user" waiting_id n2
hints() { muster get nodes -o wide 2>&1; }
require 180 "Muster says why" count 'is not responding' hints
ID=$(waiting_id n2)
check_fails "approval alone is refused" muster node approve "$ID" --pool cp --name n2 --replace -y
check_output 'muster node replace n2'
# The Node stays Ready for about a minute.
retry 120 muster node replace n2 --with "$ID" --name n2 --powered-off --dry-run
muster node replace n2 --with "$ID" --name n2 --powered-off --reason "its machine was reinstalled" -y
muster wait cluster/lab --for control-planes=3 --timeout 6m
check "three members vote, and no old one is left" "$(members)" "n1 n2 n3"
muster get etcd-members --cluster lab; muster get nodes -o wide
verify_cluster 3 0

section "the machine of the endpoint dies"
node down n1
kubectl() { node exec n2 kubectl --kubeconfig /etc/kubernetes/admin.conf --server https://192.0.2.12:6443 "$@"; }
node_ready() { muster get nodes "$1" -o json | jq -r '(.items[0] // .).conditions[] | select(.type == "NodeReady") | "\(.status)/\(.reason)"'; }
check_eventually 180 "the API reports n1 as NotReady" False/NotReady node_ready n1
check_eventually 60 "Muster reaches the API through another control plane" True/Connected condition APIAccess
check_eventually 60 "it reports the dead endpoint" False/EndpointUnreachable condition EndpointReady
conditions
muster get nodes -o wide
check_approvals

section "secrets"
scan_for_secrets n2 n3
