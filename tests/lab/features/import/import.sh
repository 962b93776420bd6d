#!/bin/bash
# import.sh: adds machines to a cluster that was created by plain `kubeadm init`. Requires root.
#
# Imports the cluster with its admin.conf and PKI, and adds a control plane and a worker with their printed commands, without manual
# approval or kubectl changes. Then checks the Nodes and etcd, and scans for leaked secrets. WORKERS_ONLY=1 imports without the PKI.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
has_token() { count "/bootstrap-token-$1\$" kubectl -n kube-system get secrets -o name; } # ID

section "a cluster made by kubeadm init alone"
node up n1; kubeadm_init; copy_credentials
machines n2 n3

section "muster server run"
serve

section "what is refused"
sed 's/client-certificate-data: .*/exec: {command: aws}/' "$WORK/admin.conf" >"$WORK/exec.conf"
check_fails "a kubeconfig that runs a program is refused" muster cluster import old --kubeconfig "$WORK/exec.conf"
check_output 'exec is refused'
check_fails "another version is refused" muster cluster import old --kubeconfig "$WORK/admin.conf" --kubernetes v1.28.0
check_output '"v1.28.0" here, but'
check_fails "another endpoint is refused" muster cluster import old --kubeconfig "$WORK/admin.conf" --endpoint 192.0.2.99:6443
check_output '"192.0.2.99:6443" here, but'

section "muster cluster import"
if [ -n "${WORKERS_ONLY:-}" ]; then
  muster cluster import old --kubeconfig "$WORK/admin.conf"
  check_fails "no control plane can join without the PKI" muster node join-command --cluster old --role control-plane
  check_output 'does not have the keys of cluster old'
  python3 - "$HERE/features/import/import.yaml" >"$WORK/import.yaml" <<'P'
import re, sys
text = open(sys.argv[1]).read()
print(re.sub(r"    - name: control-plane\n(      .*\n)+", "", text), end="")
P
else
  muster cluster import old --kubeconfig "$WORK/admin.conf" --pki "$WORK/pki"
  cp "$HERE/features/import/import.yaml" "$WORK/import.yaml"
fi
NEW=(n3); [ -n "${WORKERS_ONLY:-}" ] || NEW=(n2 n3)
apply "$WORK/import.yaml" "${NEW[@]}"
START=$(date +%s)
agents "${NEW[@]}"

section "muster wait"
muster wait cluster/old --for "$([ -n "${WORKERS_ONLY:-}" ] || echo control-planes=1,)workers=1" --timeout 10m
echo "all Ready after $(( $(date +%s) - START )) s"
muster describe cluster old
for n in "${NEW[@]}"; do muster describe node "$n"; done
muster get tokens

section "join commands for a machine without an agent: an expired one, then a new one"
muster node join-command --cluster old --node-name n4 --ttl 1m >"$WORK/line-before" 2>"$WORK/line-before.err"
check_eventually 30 "the cluster has the token" 1 has_token "$(token_id "$WORK/line-before")"
node up n4
check_eventually 180 "the token expires" 0 has_token "$(token_id "$WORK/line-before")"
# kubeadm would retry silently for minutes.
run_join_command n4 "$WORK/line-before" 20 | tail -4 || true
check "n4 has not joined with it" "$(count ^node/n4 kubectl get nodes -o name)" 0
node exec n4 pkill -x kubeadm || true; node exec n4 kubeadm reset -f >/dev/null 2>&1 || true
muster node join-command --cluster old --node-name n4 >"$WORK/line-after"
[ "$(token_id "$WORK/line-before")" != "$(token_id "$WORK/line-after")" ]
redacted "$WORK/line-after"
run_join_command n4 "$WORK/line-after" 120 | tail -4
rm "$WORK/line-before" "$WORK/line-after"

section "check the cluster (read-only)"
verify_cluster $((${#NEW[@]})) 2
kubectl get nodes -o wide
kubectl get csr
kubectl -n kube-system get secrets
kubectl get clusterrolebindings,rolebindings -A -o name | grep muster
etcd_members

if [ -z "${WORKERS_ONLY:-}" ]; then
  check "with the CA key, Muster has its own identity" "$(kubectl auth can-i watch nodes --as muster --as-group muster:controller)" yes
  check "and does not use admin.conf" "$(count '^Credentials:' muster describe cluster old)" 0
fi

section "the same credentials again"
muster cluster credentials old --kubeconfig "$WORK/admin.conf"
check_eventually 30 "Muster reaches the API" True/Connected condition APIAccess old
muster describe cluster old | grep '^Credentials:'

section "secrets"
muster describe cluster old -o json >"$WORK/describe.json"
scan_for_secrets "${NEW[@]}"
