#!/bin/bash
# ahead.sh: tests join commands that are issued before their cluster exists, and an endpoint change. Requires root.
#
# A second control plane and two workers without an agent run their join commands before the cluster exists. After $WAIT seconds (330;
# kubeadm normally gives up after 300) the first control plane's agent starts, and all must become Ready unattended. The endpoint then
# moves. Muster must accept it once the cluster uses it, and a fifth machine joins through the new endpoint.
set -euo pipefail
NODES=(n1 n2 n3 n4 n5)
OLD=192.0.2.11:6443 NEW=192.0.2.10:6443
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/lab.sh"
line() { # NODE ARGUMENT...: saves the node's join command to a file, and prints its messages
  muster join-command --cluster lab --node-name "$@" >"$WORK/join-$1"
}
join() { # NODE: runs its join command unmodified in a POSIX shell
  node exec "$1" sh -s <<<"$(cat "$WORK/join-$1")" >"$WORK/joined-$1.log" 2>&1
}

machines "${NODES[@]}"
serve
apply "$HERE/ahead.yaml" n1

section "issue three join commands before the cluster exists"
line n2 --role control-plane
line n3
line n4
redacted "$WORK/join-n2" "$WORK/join-n3"
JOINS=()
for n in n2 n3 n4; do join "$n" & JOINS+=($!); done

section "they wait for ${WAIT:=330} s"
sleep "$WAIT"
check "machines that wait" "$(jobs -r -p | grep -cxF "$(printf '%s\n' "${JOINS[@]}")")" 3

section "the first control plane"
agent n1
muster wait cluster/lab --for control-planes=1 --timeout 5m
for job in "${JOINS[@]}"; do wait "$job"; done
tail -n 3 "$WORK"/joined-n*.log
wait_for_ready_nodes 4
kubectl get nodes -o wide
etcd_members
check_approvals

section "the endpoint moves to an address that n1 has as well"
node exec n1 ip addr add 192.0.2.10/32 dev eth0
sed "s/$OLD/$NEW/" <(with_lab_version "$HERE/ahead.yaml") >"$WORK/moved.yaml"
muster cluster apply -f "$WORK/moved.yaml" && { echo 'it moved without the cluster'; exit 1; }
for map in kube-public/cluster-info kube-system/kubeadm-config; do
  kubectl -n "${map%/*}" get configmap "${map#*/}" -o yaml | sed "s/$OLD/$NEW/" | kubectl replace -f -
done
muster cluster apply -f "$WORK/moved.yaml"
line n5
redacted "$WORK/join-n5"
join n5 || { cat "$WORK/joined-n5.log"; exit 1; }
wait_for_ready_nodes 5
check "the server of n5's kubelet" "$(node exec n5 sed -n 's/^ *server: //p' /etc/kubernetes/kubelet.conf)" "https://$NEW"
verify_cluster 2 3
