#!/bin/bash
# linked.sh: a linked cluster of three control planes and two workers on real Kubernetes. Requires root.
#
# APPROVAL=strict has requests held until nobody else can make one with the same token; so it does with run.sh.
#
# Starts `muster serve`, applies linked.yaml, runs the five printed lines verbatim on five machines, and does nothing else. A watcher
# in the first machine notes when each bootstrap token's Secret comes and goes. Then it looks: all Ready, every token gone within 15 s
# of its node's join, no kubeadm-certs, nobody but Muster approves, cluster-info closed, and the chain of each node.
set -euo pipefail
NODES=(n1 n2 n3 n4 n5)
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/lab.sh"


section "five machines"
machines "${NODES[@]}"

section "muster serve"
serve

section "muster cluster apply"
apply "$HERE/linked.yaml" "${NODES[@]}"

section "the five lines, all at once"
START=$(date +%s)
agents "${NODES[@]}"
( retry 300 kubectl get nodes
  kubectl -n kube-system get secrets --watch --output-watch-events -o name | while read -r line; do echo "$(date +%s) $line"; done
) >"$WORK/secrets.txt" 2>/dev/null 8>&- &
BACKGROUND+=($!)

muster wait cluster/lab --for control-planes=3,workers=2 --timeout 10m
echo "all Ready after $(( $(date +%s) - START )) s"
muster get nodes -o wide
sleep 15
section "Secrets that came and went (seconds since the lines were run)"
awk -v start="$START" '{ $1 = $1 - start; print }' "$WORK/secrets.txt"
section "what Kubernetes has 15 s later"
kubectl get nodes -o wide --no-headers
kubectl -n kube-system get secrets
kubectl get csr -o custom-columns=NAME:.metadata.name,USER:.spec.username,SIGNER:.spec.signerName,REASON:.status.conditions[*].reason
kubectl get csr -o custom-columns=NAME:.metadata.name,MADE:.metadata.creationTimestamp,DECIDED:.status.conditions[*].lastUpdateTime
muster events | grep Csr || true
check "all Nodes are Ready" "$(kubectl get nodes --no-headers | awk '$2 == "Ready"' | wc -l)" 5
check "workers have the label that no kubelet may set" "$(kubectl get nodes -l node-role.kubernetes.io/worker -o name | wc -l)" 2
check "workers have their pool's taint" "$(kubectl get nodes -o jsonpath='{.items[*].spec.taints[?(@.key=="muster.example/lab")].value}')" "yes yes"
if [ "$(cut -d. -f2 <<<"$KUBERNETES")" -ge 30 ]; then
  check "no Secret is left: no bootstrap token, no kubeadm-certs" "$(kubectl -n kube-system get secrets -o name | wc -l)" 0
else # the link may touch no Secret, and what kubeadm has uploaded ends by itself after two hours
  OWNER=$(kubectl -n kube-system get secret kubeadm-certs -o jsonpath='{.metadata.ownerReferences[0].name}')
  check "no Secret is left but kubeadm-certs and its owner" "$(kubectl -n kube-system get secrets -o name | xargs)" "secret/$OWNER secret/kubeadm-certs"
  check "that owner expires, and lets nobody in" "$(kubectl -n kube-system get secret "$OWNER" -o jsonpath='{.data}' | grep -oE 'expiration|usage-')" expiration
fi
check_approvals
check "cluster-info is closed to everybody" "$(in_lab curl -sk -o /dev/null -w '%{http_code}' \
  https://192.0.2.11:6443/api/v1/namespaces/kube-public/configmaps/cluster-info)" 403
etcd_members; muster etcd list lab
section "the chain of a control plane and of a worker: hardware, key, token, request, Node"
muster describe node n3; muster describe node n5
muster describe cluster lab; muster token list
verify_cluster 3 2
section "secrets"
scan_for_secrets "${NODES[@]}"
