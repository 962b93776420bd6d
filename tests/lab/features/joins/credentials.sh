#!/bin/bash
# credentials.sh: checks the lifetime of join credentials in a cluster of three control planes and two workers. Requires root.
#
# All five agents start at once. Within 15 s of the last join, no bootstrap token and no kubeadm-certs may be left. Only Muster may have
# approved CSRs, cluster-info must be closed, and the workers must have their labels and taints. APPROVAL=strict sets csrApproval.
set -euo pipefail
NODES=(n1 n2 n3 n4 n5)
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"

section "five machines"
machines "${NODES[@]}"

section "muster server run"
serve

section "muster cluster apply"
apply "$HERE/fixtures/ha.yaml" "${NODES[@]}"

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
check "no Secret is left: no bootstrap token, no kubeadm-certs" "$(count . kubectl -n kube-system get secrets -o name)" 0
check_approvals
check "cluster-info is closed to everybody" "$(cluster_info)" 403
etcd_members; muster get etcd-members --cluster lab
section "the chain of a control plane and of a worker: hardware, key, token, request, Node"
muster describe node n3; muster describe node n5
muster describe cluster lab; muster get tokens
verify_cluster 3 2
section "secrets"
scan_for_secrets "${NODES[@]}"
