#!/bin/bash
# power-cut.sh: cuts the power of three diskless workers and their only control plane at once. Requires root and swtpm.
#
# APPROVAL=strict sets csrApproval.
#
# Each worker has a software TPM, and enrols once with a token that it then loses. One Node is deleted while the power is off. All
# machines must become Ready again unattended, with the same node records, and the other two with the same Node objects.
set -euo pipefail
WORKERS=(n2 n3 n4)
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
command -v swtpm >/dev/null || die "swtpm is missing: apt-get install swtpm"

boots() { # NODE: boots with an empty disk and the same TPM
  MAC=52:54:00:00:00:1${1#n} machine "$1"
  attach_tpm "$1"
  agent "$1"
}
records() { muster get nodes -o json | python3 -c 'import json,sys
for n in sorted(json.load(sys.stdin)["items"], key=lambda n: n["id"]): print(n["id"], n.get("name"), n.get("pool"), n.get("deviceKey"))'; }
node_field() { kubectl get nodes "${@:2}" -o jsonpath="{.items[*].$1}"; } # FIELD NODE…
all_ready() {
  muster wait cluster/lab --for control-planes=1,workers=3 --timeout "${PATIENCE:-8m}" && return
  muster get nodes -o wide; muster events | tail -40; exit 1
}
have_labels() { check_eventually 60 "the workers have their pool's labels" 3 count . kubectl get nodes -l node-role.kubernetes.io/worker,rack=r7 -o name; }

machine n1; serve
apply "$HERE/features/joins/power-cut.yaml" n1 "${WORKERS[@]}" >/dev/null
agent n1
for n in "${WORKERS[@]}"; do boots "$n"; done
all_ready; have_labels
kubectl label node n2 by=hand; kubectl cordon n3
RECORDS=$(records) UIDS=$(node_field metadata.uid n2 n3) BOOTS=$(node_field status.nodeInfo.bootID)
echo "$RECORDS"

section "the power is cut"
node off n4; kubectl delete node n4
for n in n1 n2 n3; do node off $n; done
for n in "${WORKERS[@]}"; do node down "$n"; done

section "and comes back"
START=$(date +%s)
node on n1
for n in "${WORKERS[@]}"; do no_token "$n"; boots "$n"; done
check_eventually 180 "all workers resume with their device keys" 3 count NodeResumed muster events
muster status | grep -A2 'rejoining' || true
all_ready
echo "all Ready $(( $(date +%s) - START )) s after power on"
have_labels
kubectl get nodes; muster get nodes
muster events | grep -E 'NodeResumed|Warning' || true
check "all Nodes are Ready" "$(kubectl get nodes --no-headers | grep -cw Ready)" 4
check "all have booted" "$(node_field status.nodeInfo.bootID | tr ' ' '\n' | grep -cFf <(tr ' ' '\n' <<<"$BOOTS"))" 0
check "the records are the same" "$(records)" "$RECORDS"
check "the Nodes that stayed are the same" "$(node_field metadata.uid n2 n3)" "$UIDS"
check "a label and a cordon by hand are still there" "$(node_field metadata.labels.by) $(node_field spec.unschedulable)" "hand true"
check "the workers have their pool's taint" "$(node_field 'spec.taints[?(@.key=="muster.example/lab")].value')" "yes yes yes"
check_approvals
verify_cluster 1 3
