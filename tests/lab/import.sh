#!/bin/bash
# import.sh: adds machines to a cluster that was created by plain `kubeadm init`. Requires root.
#
# Imports the cluster with its admin.conf and PKI, and adds a control plane and a worker with their printed commands, without manual
# approval or kubectl changes. Then checks the Nodes, etcd, CSR approvers and leftover tokens, and scans for leaked secrets.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/lab.sh"
# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
refused() { # runs an import that must be rejected, and prints the error
  if muster "$@" 2>&1; then echo "taken: $*"; return 1; fi
}

section "a cluster made by kubeadm init alone"
node up n1; kubeadm_init; copy_credentials
machines n2 n3

section "muster serve"
serve

section "what is refused"
sed 's/client-certificate-data: .*/exec: {command: aws}/' "$WORK/admin.conf" >"$WORK/exec.conf"
refused cluster import old --kubeconfig "$WORK/exec.conf"
refused cluster import old --kubeconfig "$WORK/admin.conf" --kubernetes v1.28.0
refused cluster import old --kubeconfig "$WORK/admin.conf" --endpoint 192.0.2.99:6443

section "muster cluster import"
if [ -n "${WORKERS_ONLY:-}" ]; then
  muster cluster import old --kubeconfig "$WORK/admin.conf"
  refused join-command --cluster old --role control-plane
  python3 - "$HERE/import.yaml" >"$WORK/import.yaml" <<'P'
import re, sys
text = open(sys.argv[1]).read()
print(re.sub(r"    - name: control-plane\n(      .*\n)+", "", text), end="")
P
else
  muster cluster import old --kubeconfig "$WORK/admin.conf" --pki "$WORK/pki"
  cp "$HERE/import.yaml" "$WORK/import.yaml"
fi
NEW=(n3); [ -n "${WORKERS_ONLY:-}" ] || NEW=(n2 n3)
apply "$WORK/import.yaml" "${NEW[@]}"
START=$(date +%s)
agents "${NEW[@]}"

section "muster wait"
muster wait cluster/old --for "$([ -n "${WORKERS_ONLY:-}" ] || echo control-planes=1,)workers=1" --timeout 10m
echo "all Ready after $(( $(date +%s) - START )) s"
muster cluster describe old
for n in "${NEW[@]}"; do muster describe node "$n"; done
muster token list

section "join commands for a machine without an agent: an expired one, then a new one"
muster join-command --cluster old --node-name n4 --ttl 1m >"$WORK/line-before" 2>"$WORK/line-before.err"
sleep 65
node up n4
join() { timeout "$2" "$HERE/node.sh" exec n4 bash -s <<<"$(cat "$1")" 2>&1 | tail -4; }
join "$WORK/line-before" 20 || true # its token has expired, so kubeadm would retry silently for minutes
if kubectl get node n4 >/dev/null 2>&1; then echo 'n4 has joined with a token that had run out'; exit 1; fi
node exec n4 pkill -x kubeadm || true; node exec n4 kubeadm reset -f >/dev/null 2>&1 || true
muster join-command --cluster old --node-name n4 >"$WORK/line-after"
[ "$(token_id "$WORK/line-before")" != "$(token_id "$WORK/line-after")" ]
redacted "$WORK/line-after"
join "$WORK/line-after" 120
rm "$WORK/line-before" "$WORK/line-after"

section "check the cluster (read-only)"
verify_cluster $((${#NEW[@]})) 2
kubectl get nodes -o wide
kubectl get csr
kubectl -n kube-system get secrets
kubectl get clusterrolebindings,rolebindings -A -o name | grep muster
etcd_members

section "the same credentials again"
muster cluster credentials old --kubeconfig "$WORK/admin.conf"
check_eventually 30 "Muster reaches the API" True/Connected condition APIAccess old
muster cluster describe old | grep '^Credentials:'

section "secrets"
muster cluster describe old -o json >"$WORK/describe.json"
scan_for_secrets "${NEW[@]}"
