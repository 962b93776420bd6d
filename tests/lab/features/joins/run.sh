#!/bin/bash
# run.sh: forms a cluster of two control planes and two workers from a cluster file, with faults. Requires root.
#
# The agent of the second control plane is killed while it joins etcd, and so is the server. The test then checks a join command on a
# machine without an agent, changed labels, a job, a certificate renewal and a snapshot, and searches all output for secrets.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
section "four machines"
machines n1 n2 n3 n4
# Records the arguments of all processes, to be searched for secrets. Other labs' processes know none of this run's.
background python3 -uc 'import glob, time
seen = set()
while True:
    for path in glob.glob("/proc/[0-9]*/cmdline"):
        try: line = open(path, "rb").read().replace(b"\0", b" ").decode(errors="replace")
        except OSError: continue
        if line not in seen: seen.add(line); print(line)
    time.sleep(0.1)' >"$WORK/cmdlines.txt"
WATCHER=$!

serve
apply "$HERE/fixtures/cluster.yaml" n1 n2 n3 n4

section "all agents start at once"
START=$(date +%s)
agents n1 n3 n4
# On n2 the printed command runs as it is, in the foreground.
run_printed_command() { node exec n2 sh -s <"$WORK/line-n2" >>"$WORK/agent-n2.log" 2>&1 & }
run_printed_command

section "the agent of n2 is killed as soon as kubeadm joins etcd"
# Poll inside the machine, because the step is too short to catch from outside. Before 1.34 it is not a separate phase.
node exec n2 timeout 300 sh -c 'until pgrep -f "[k]ubeadm join phase etcd-join" >/dev/null || [ -e /etc/kubernetes/manifests/etcd.yaml ]; do sleep 0.01; done
  pgrep -af "[k]ubeadm join"; pkill -KILL -x muster-agent && echo "killed the agent"'
section "the server is killed too"
kill_server
serve
section "the same command again on n2"
run_printed_command

section "muster wait"
muster wait cluster/lab --for control-planes=2,workers=2 --timeout 15m
echo "all Ready after $(( $(date +%s) - START )) s"
muster get nodes -o wide
muster describe node n2
muster get locks; muster get tokens

section "join-command, run by a machine without an agent"
node up n5
muster node join-command --cluster lab --node-name n5 >"$WORK/join-line"
redacted "$WORK/join-line"

section "the certificates of n2 are renewed meanwhile"
serial() { node exec n2 sh -c 'openssl s_client -connect 127.0.0.1:6443 </dev/null 2>/dev/null | openssl x509 -noout -serial'; }
SERIAL=$(serial)
muster cluster renew lab --node n2 --no-wait
kill "$WATCHER" # A kubeadm join command has its token as an argument.
run_join_command n5 "$WORK/join-line" | tail -4

section "check the cluster (read-only)"
wait_for_ready_nodes 5
kubectl get nodes -o wide
kubectl -n kube-system get secrets
kubectl get csr -o custom-columns=NAME:.metadata.name,USER:.spec.username,SIGNER:.spec.signerName,REASON:.status.conditions[*].reason
check_approvals
check "only the kubelet without an agent has requested its client certificate" \
  "$(kubectl get csr --no-headers | grep -c 'kube-apiserver-client-kubelet.*system:bootstrap:.*Approved,Issued')" 1
etcd_members

section "labels and taints of a pool change, and a worker is given a job"
set_worker_fields() { # FIELD...: applies the cluster file with these extra fields in the worker pool
  sed "s|^      role: worker\$|&$(printf '\\n      %s' "$@")|" "$WORK/cluster.yaml" >"$WORK/changed.yaml"
  muster cluster apply -f "$WORK/changed.yaml"
}
labels_and_taints() {
  kubectl get node n4 -o jsonpath='{.metadata.labels.rack},{.metadata.labels.node-role\.kubernetes\.io/gpu},{.spec.taints[?(@.effect=="PreferNoSchedule")].key}'
}
inspected() { muster get jobs --node n3 | grep -c 'inspect  *Done .*kubelet v1\.' || true; }
kubectl taint node n4 foreign:PreferNoSchedule # as somebody else would
set_worker_fields 'labels: { rack: r7, node-role.kubernetes.io/gpu: big }' 'taints: ["batch:PreferNoSchedule"]'
check_eventually 90 "a Node that exists gets its pool's new labels and taint" "r7,big,foreign batch" labels_and_taints
set_worker_fields 'labels: { rack: r8 }'
check_eventually 90 "it loses those that left the pool, and keeps what others gave it" "r8,,foreign" labels_and_taints
muster node inspect n3
check_eventually 90 "a worker does the job that was ordered" 1 inspected
renewed() { muster get jobs --node n2 | grep -c 'renew-certificates  *Done .*restarted: kube-controller-manager, kube-scheduler' || true; }
check_eventually 90 "a control plane has renewed its certificates, and restarted the affected components" 1 renewed
check "its API server serves a new one" "$([ "$(serial)" != "$SERIAL" ] && echo yes)" yes
# Before 1.31 kubeadm has no encryptionAlgorithm: it creates RSA keys, and a renewal keeps the type.
case $KUBERNETES in v1.2?.* | v1.30.*) KEY_TYPE=rsaEncryption ;; *) KEY_TYPE=P-256 ;; esac
check "its key is of type $KEY_TYPE" "$(node exec n2 openssl x509 -noout -text -in /etc/kubernetes/pki/apiserver.crt | grep -c "$KEY_TYPE")" 1
muster get jobs

section "a snapshot of etcd is taken and exported"
muster cluster snapshot take lab
muster cluster snapshot export lab "$WORK/lab.tar"
tar -xf "$WORK/lab.tar" -C "$WORK" etcd.db
check "etcdutl restores it" "$("$K8S_LAB/bin/etcdutl" snapshot restore "$WORK/etcd.db" --data-dir "$WORK/restored" &>/dev/null; echo $?)" 0
check "it has the Nodes" "$(grep -aqF /registry/minions/n4 "$WORK/etcd.db"; echo $?)" 0

verify_cluster 2 3

section "secrets"
scan_for_secrets n1 n2 n3 n4
