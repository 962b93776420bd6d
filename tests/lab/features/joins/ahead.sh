#!/bin/bash
# ahead.sh: tests join commands that are issued before their cluster exists, and an endpoint change. Requires root.
#
# A second control plane and two workers without an agent run their join commands before the cluster exists. After $WAIT seconds (330;
# kubeadm normally gives up after 300) the first control plane's agent starts, and all must become Ready unattended. Muster must refuse to
# change the endpoint until the second control plane is gone. A fifth machine then joins through the new endpoint.
set -euo pipefail
NODES=(n1 n2 n3 n4 n5)
OLD=192.0.2.11:6443 NEW=192.0.2.10:6443 WAIT=${WAIT:-330}
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
line() { # NODE ARGUMENT...: saves the node's join command to a file, and prints its messages
  muster node join-command --cluster lab --node-name "$@" >"$WORK/join-$1"
}
join() { run_join_command "$1" "$WORK/join-$1" $((WAIT + 600)) >"$WORK/joined-$1.log"; } # NODE

machines "${NODES[@]}"
serve
apply "$HERE/features/joins/ahead.yaml" n1

section "issue three join commands before the cluster exists"
line n2 --role control-plane
line n3
line n4
redacted "$WORK/join-n2" "$WORK/join-n3"
JOINS=()
for n in n2 n3 n4; do join "$n" & JOINS+=($!); done

section "they wait for $WAIT s"
sleep "$WAIT"
check "machines that wait" "$(jobs -r -p | grep -cxF "$(printf '%s\n' "${JOINS[@]}")")" 3

section "the first control plane"
agent n1
muster wait cluster/lab --for control-planes=1 --timeout 5m
for job in "${JOINS[@]}"; do wait "$job"; done
tail -n 3 "$WORK"/joined-n*.log
verify_cluster 2 2
check_approvals

section "the endpoint moves to an address that n1 has as well"
node exec n1 ip addr add 192.0.2.10/32 dev eth0
sed -i "s/$OLD/$NEW/" "$WORK/cluster.yaml"
check_fails "a control plane without an agent blocks the change" apply_file --yes
check_output "control planes without Muster's agent: n2"
check "the cluster keeps its endpoint" "$(published_endpoints)" "$OLD $OLD $OLD"
node exec n2 kubeadm reset --force >"$WORK/reset-n2.log" 2>&1
node down n2
retry 60 kubectl delete node n2 --ignore-not-found
retry 180 apply_file --dry-run
check_succeeds "without it, the change is accepted" apply_file --yes
check_output "without Muster's agent keep the old endpoint: .*n3.*n4"
wait_until_ready 8m
check "the ConfigMaps name the new endpoint" "$(published_endpoints)" "$NEW $NEW $NEW"
line n5
redacted "$WORK/join-n5"
join n5 || { cat "$WORK/joined-n5.log"; exit 1; }
check "the kubelet of n5 uses the new endpoint" "$(server_in n5 kubelet)" "$NEW"
verify_cluster 1 3
