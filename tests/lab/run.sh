#!/bin/bash
# run.sh: Muster against real Kubernetes. Needs root.
#
# Starts `muster serve`, applies cluster.yaml, runs the four printed lines verbatim on four machines, and does nothing
# else: no kubectl, no approval. Meanwhile it kills the backup control plane's agent in the middle of etcd-join (and runs
# the same line again) and the server once. Then it looks: nodes, a plain join line on a fifth machine, changed labels,
# a job, a renewal of certificates, and whether any secret of the run can be found where none may be.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) TOP=$(cd "$HERE/../.." && pwd)
# shellcheck source=tests/lab/lab.sh
. "$HERE/lab.sh"
field() { muster get nodes "$1" -o json 2>/dev/null | python3 -c 'import json,sys
d=json.load(sys.stdin); d=d["items"][0] if "items" in d else d; print(d.get(sys.argv[1],""))' "$2" 2>/dev/null || true; }
await() { # NODE WORD...: until the node is in one of these phases
  local who=$1; shift
  for _ in $(seq 1200); do
    local now; now=$(field "$who" phase)
    for word in "$@"; do [ "$now" = "$word" ] && return 0; done
    sleep 0.1
  done
  echo "$who is $now, not one of $*"; return 1
}
say "commit $(git -C "$TOP" rev-parse HEAD)$(git -C "$TOP" diff --quiet HEAD || echo ' with uncommitted changes')"
echo "$KUBERNETES"; "$BIN/muster" version --client; ls -l "$BIN/muster-agent"

say "four machines"
machine n1; machine n2
IMAGES=pause machine n3; IMAGES=pause machine n4
# From here on every process' arguments are looked at, many times a second.
( set +e; while :; do cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\0' ' '; echo; sleep 0.02; done >"$WORK/cmdlines.txt" ) & WATCHER=$!

say "muster serve"
serve

say "muster cluster apply"
apply "$HERE/cluster.yaml" n1 n2 n3 n4

say "the four lines, all at once"
START=$(date +%s)
for n in n1 n2 n3 n4; do agent $n; done

say "the agent of n2 is killed as soon as kubeadm joins etcd"
# Watched from inside the machine: from outside it would be over before anybody looks. Before 1.34 that is no phase of its own.
node exec n2 timeout 300 sh -c 'until pgrep -f "[k]ubeadm join phase etcd-join" >/dev/null || [ -e /etc/kubernetes/manifests/etcd.yaml ]; do sleep 0.01; done
  pgrep -af "[k]ubeadm join"; pkill -KILL -x muster-agent && echo "killed the agent"'
echo "n2 is $(field n2 phase)"
say "the server is killed too"
kill -KILL "$SERVER"; wait "$SERVER" 2>/dev/null || true
serve
say "the same line again on n2"
agent n2

say "muster wait"
muster wait cluster/lab --for control-planes=2,workers=2 --timeout 15m
echo "all Ready after $(( $(date +%s) - START )) s"
muster get nodes -o wide
muster describe node n2
muster get permits; muster token list

say "join-command, run by a machine without an agent"
IMAGES=pause node up n5 192.0.2.15
muster join-command --cluster lab --node-name n5 >"$WORK/join-line"
blanked "$WORK/join-line"

# Not before: the token's job might wait behind this one for longer than join-command does.
say "the certificates of n2 are renewed meanwhile"
serial() { node exec n2 sh -c 'openssl s_client -connect 127.0.0.1:6443 </dev/null 2>/dev/null | openssl x509 -noout -serial'; }
SERIAL=$(serial)
muster job order renew-certificates n2
kill "$WATCHER"; WATCHER='' # kubeadm's own --token is an argument by its nature: that is what the line is
node exec n5 bash -s <<<"$(cat "$WORK/join-line") ${EXCEPT[*]}" 2>&1 | tail -4

say "what Kubernetes says (looking only)"
until_ready
kubectl get nodes -o wide
kubectl -n kube-system get secrets
kubectl get csr -o custom-columns=NAME:.metadata.name,USER:.spec.username,SIGNER:.spec.signerName,REASON:.status.conditions[*].reason
approvals_hold
holds "only the kubelet without an agent has requested its client certificate" \
  "$(kubectl get csr --no-headers | grep -c 'kube-apiserver-client-kubelet.*system:bootstrap:.*Approved,Issued')" 1
etcd_members

say "labels and taints of a pool change, and a worker is given a job"
becomes() { # WHAT EXPECTED COMMAND...: holds, as soon as the command prints that
  local what=$1 expected=$2; shift 2
  for _ in $(seq 120); do [ "$("$@")" = "$expected" ] && break; sleep 0.5; done
  holds "$what" "$("$@")" "$expected"
}
workers_get() { # FIELD...: more fields of the pool of workers
  sed "s|^      role: worker\$|&$(printf '\\n      %s' "$@")|" "$WORK/cluster.yaml" | muster cluster apply -f -
}
labels_and_taints() {
  kubectl get node n4 -o jsonpath='{.metadata.labels.rack},{.metadata.labels.node-role\.kubernetes\.io/gpu},{.spec.taints[?(@.effect=="PreferNoSchedule")].key}'
}
inspected() { muster job list n3 | grep -c 'inspect  *Done .*kubelet v1\.' || true; }
kubectl taint node n4 foreign:PreferNoSchedule # as somebody else would
workers_get 'labels: { rack: r7, node-role.kubernetes.io/gpu: big }' 'taints: ["batch:PreferNoSchedule"]'
becomes "a Node that exists gets its pool's new labels and taint" "r7,big,foreign batch" labels_and_taints
workers_get 'labels: { rack: r8 }'
becomes "it loses those that left the pool, and keeps what others gave it" "r8,,foreign" labels_and_taints
muster job order inspect n3
becomes "a worker does the job that was ordered" 1 inspected
renewed() { muster job list n2 | grep -c 'renew-certificates  *Done .*restarted: kube-controller-manager, kube-scheduler' || true; }
becomes "a control plane has renewed its certificates, and restarted who needs that" 1 renewed
holds "its API server serves a new one" "$([ "$(serial)" != "$SERIAL" ] && echo yes)" yes
holds "its key is of the cluster file's kind" "$(node exec n2 openssl x509 -noout -text -in /etc/kubernetes/pki/apiserver.crt | grep -c P-256)" 1
muster job list

say "a snapshot of etcd is taken and exported"
muster cluster snapshot take lab
muster cluster snapshot export lab "$WORK/lab.tar"
tar -xf "$WORK/lab.tar" -C "$WORK" etcd.db
holds "etcdutl restores it" "$("$K8S_LAB/bin/etcdutl" snapshot restore "$WORK/etcd.db" --data-dir "$WORK/restored" &>/dev/null; echo $?)" 0
holds "it has the Nodes" "$(grep -aqF /registry/minions/n4 "$WORK/etcd.db"; echo $?)" 0

say "secrets"
scan n1 n2 n3 n4
say "done"
[ ! -e "$WORK/failed" ]
