#!/bin/bash
# data-safety.sh [SECTION…]: tests that rollouts and changes of etcd's data cannot go wrong unnoticed. Requires root.
#
#   bad-kubelet      A kubelet setting with which no Pod starts is rolled back, and a good one passes the probe gate.
#   forbidden-probe  If admission forbids the probe Pod, the rollout succeeds with a warning.
#   pins             A pinned snapshot outlasts newer ones that are pruned.
#   older-data       etcd returns to a copy of its data directory. Muster pauses the cluster until the data is accepted.
#   manual-restore   The same after a restore with etcdutl that bumps the revision.
#   empty-etcd       etcd starts without its data. Restores and fleet backups keep to the last good snapshot.
#   old-fleet        A fleet from a backup raises no alarm about a restore that Muster ran after that backup.
set -euo pipefail
SECTIONS=(bad-kubelet forbidden-probe pins older-data manual-restore empty-etcd old-fleet)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"

probe_pods() { kubectl -n kube-system get pods -l muster/probe -o name; }
started_probes() { kubectl -n kube-system get events --field-selector involvedObject.name=muster-probe-n4,reason=Started -o json | jq '[.items[].involvedObject.uid] | unique | length'; }
ready_replicas() { kubectl get deployment app -o 'jsonpath={.status.readyReplicas}'; }
snapshots() { muster get snapshots --cluster lab -o json | jq -r ".items[] | select($1) | .number"; } # JQ-CONDITION
has_good_snapshot_after() { [ "$(snapshots '.suspect | not' | tail -n 1)" -gt "$1" ] && echo yes; } # NUMBER
pauses() { cluster_field '[.maintenance.safetyPauses[]?.reason] | join(" ")'; }
# Runs a script on n1 while its kubelet and etcd are stopped, and then reboots the machine.
change_etcd_data() { # SCRIPT
  node exec n1 sh -ec "systemctl stop kubelet; pkill -KILL ^etcd; while pgrep ^etcd; do sleep 0.1; done; $1; sync"
  node off n1
  node on n1
  retry 240 kubectl --request-timeout 3s get --raw /readyz
}
check_paused() { # REASON LAST-GOOD-SNAPSHOT
  check_eventually 120 "Muster notices the change" "False/$1" condition EtcdDataIntact
  capture muster status
  check_output "last good snapshot is $2\b" 'muster cluster restore lab' 'muster cluster accept-data lab'
  check_fails "resume does not end the pause" muster cluster resume lab
  check_output 'etcd holds other or older data'
  check "the cluster is paused" "$(pauses)" DataChanged
}
check_accepted() { # LAST-GOOD-SNAPSHOT
  check_succeeds "one command accepts the data" muster cluster accept-data lab --yes
  check "the pause has ended" "$(pauses)" ""
  check_eventually 90 "Muster takes a good snapshot of that data" yes has_good_snapshot_after "$1"
  check_eventually 30 "the data counts as intact" True/Unchanged condition EtcdDataIntact
}

test_bad-kubelet() {
  local before
  edit_spec 'pool("worker"; .kubelet.resolvConf = "/etc/resolv.kubelet.conf")'
  apply_file --yes
  check_fails "the rollout stops" wait_until_ready 6m
  check_output 'a new Pod does not start' 'previous files were restored'
  check "the kubelet has its previous setting" "$(kubelet_setting n4 resolvConf | grep -c resolv.kubelet || true)" 0
  revert_file
  roll_out
  check_eventually 60 "the workload runs again" 1 ready_replicas
  before=$(started_probes)
  edit_spec 'pool("worker"; .kubelet.maxPods = 90) | pool("cp"; .kubelet.maxPods = 90)'
  check_succeeds "a good setting is rolled out" roll_out
  check_eventually 30 "one Pod started before the update, and one after it" "$((before + 2))" started_probes
  check "the gate ran in both pools" "$(cluster_field '.warnings[]?' | grep -c probe || true)" 0
  check_eventually 30 "no probe Pod is left" "" probe_pods
  check "Muster's routine identity cannot create Pods" "$(kubectl -n kube-system auth can-i create pods --as muster --as-group muster:controller || true)" no
}

test_forbidden-probe() {
  kubectl apply -f - <<'END'
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: no-probes }
spec:
  matchConstraints: { resourceRules: [{ apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods] }] }
  validations: [{ expression: "!object.metadata.name.startsWith('muster-probe-')", message: probes are not allowed }]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: no-probes }
spec: { policyName: no-probes, validationActions: [Deny] }
END
  is_forbidden() { [[ $(kubectl run muster-probe-test --image "$(image pause)" --dry-run=server 2>&1) == *'probes are not allowed'* ]]; }
  retry 30 is_forbidden
  edit_spec 'pool("worker"; .kubelet.maxPods = 80)'
  check_succeeds "the rollout succeeds" roll_out
  check_eventually 30 "nothing was rolled back" 80 pod_capacity n4
  capture muster describe cluster lab
  check_output 'probe gate cannot run.*probes are not allowed'
  check "an event says so too" "$(count 'probe gate cannot run' muster events)" 1
  kubectl delete validatingadmissionpolicy,validatingadmissionpolicybinding no-probes
}

test_pins() {
  local pinned
  pinned=$(take_snapshot)
  muster cluster snapshot pin lab "$pinned"
  for _ in {1..8}; do take_snapshot >/dev/null; done
  check "newer snapshots were pruned" "$(($(snapshots "(.number | tonumber) > $pinned" | wc -l) < 8))" 1
  check "the pinned snapshot is kept" "$(snapshots '.pins == ["user"]')" "$pinned"
  check_succeeds "it can be unpinned" muster cluster snapshot unpin lab "$pinned"
  check "no pin is left" "$(snapshots '.pins // [] | length > 0')" ""
}

test_older-data() {
  local good since=$EPOCHREALTIME
  node exec n1 sh -ec 'pkill -STOP ^etcd; cp -a /var/lib/etcd/member /root/copy; pkill -CONT ^etcd'
  # The restarted control plane must not catch up with the lost revisions at once.
  seq 1500 | jq '{ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "lost-\(.)" } }' | kubectl create -f - >/dev/null
  good=$(take_snapshot)
  change_etcd_data 'rm -r /var/lib/etcd/member; mv /root/copy /var/lib/etcd/member'
  check_paused OlderData "$good"
  check_accepted "$good"
  # The worker's watches would wait for the lost revisions.
  node off n4
  node on n4
  forget_writes_since "$since"
  wait_until_ready
}

test_manual-restore() {
  local good since=$EPOCHREALTIME
  etcdctl snapshot save /root/etcd.db
  good=$(take_snapshot)
  node exec n1 sh -c 'cat >/root/etcdutl; chmod +x /root/etcdutl' <"$K8S_LAB/bin/etcdutl"
  change_etcd_data '/root/etcdutl snapshot restore /root/etcd.db --data-dir /root/restored --name n1 --initial-cluster n1=https://192.0.2.11:2380 \
    --initial-advertise-peer-urls https://192.0.2.11:2380 --initial-cluster-token manual --bump-revision 1000000000 --mark-compacted
    rm -r /var/lib/etcd/member; mv /root/restored/member /var/lib/etcd/'
  check_paused OtherEtcdCluster "$good"
  check_accepted "$good"
  forget_writes_since "$since"
  wait_until_ready
}

test_empty-etcd() {
  local good suspect since=$EPOCHREALTIME
  good=$(take_snapshot)
  muster cluster snapshot export lab "$WORK/good.tar"
  check "a snapshot knows the UID of kube-system" "$(tar --extract --to-stdout --file "$WORK/good.tar" snapshot.json | jq -r .identity.kubeSystemUid)" \
    "$(kubectl get namespace kube-system -o 'jsonpath={.metadata.uid}')"
  change_etcd_data 'mv /var/lib/etcd/member /root/lost-member'
  suspect=$(take_snapshot)
  check_paused OtherData "$good"
  check_eventually 90 "the worker has no Node" False/NodeMissing condition NodesReady
  capture muster status
  check "status does not suggest removing it" "$(grep -c 'node remove' "$WORK/output" || true)" 0
  check "the new snapshot is suspect" "$(snapshots .suspect | tail -n 1)" "$suspect"
  muster fleet backup "$WORK/paused.muster" --key-file "$WORK/backup.key"
  check "a fleet backup holds the good snapshot" "$(backed_up_bytes "$WORK/paused.muster")" \
    "$(muster get snapshots --cluster lab -o json | jq -r ".items[] | select(.number == \"$good\").bytes")"
  check_succeeds "a restore needs no snapshot number" muster cluster restore lab --yes
  check_output "restored from snapshot $good\b"
  forget_writes_since "$since"
  check "the Secret is back" "$(read_secret first)" first
  check "the pause has ended" "$(pauses)" ""
  check_eventually 30 "the data counts as intact" True/Unchanged condition EtcdDataIntact
  wait_until_ready
}
backed_up_bytes() { age --decrypt --identity "$WORK/backup.key" "$1" | tar --extract --to-stdout etcd-snapshots/lab/snapshot.tar.age | wc -c; } # FILE

test_old-fleet() {
  local good since=$EPOCHREALTIME
  good=$(take_snapshot)
  back_up_fleet
  muster cluster restore lab --snapshot "$good" --yes
  forget_writes_since "$since"
  restore_fleet n1 n4
  take_snapshot
  check "a new snapshot is good" "$(has_good_snapshot_after "$good")" yes
  check "the data counts as intact" "$(condition EtcdDataIntact)" True/Unchanged
}

section "one control plane and one worker"
machines n1 n4
serve
write_encryption one
cp "$HERE/fixtures/restore.yaml" "$WORK/cluster.yaml"
edit_spec encryption
cp "$WORK/cluster.yaml" "$WORK/given.yaml"
apply "$WORK/given.yaml"
new_token n1 cp
new_token n4 worker
agents n1 n4
muster wait cluster/lab --for control-planes=1,workers=1 --timeout 10m
create_secret first
kubectl create deployment app --image "$(image pause)"
# The cluster's own gates must not notice a broken worker.
cat >"$WORK/coredns.yaml" <<'END'
apiVersion: apps/v1
kind: Deployment
metadata: { name: coredns, namespace: kube-system }
spec: { template: { spec: { nodeSelector: { kubernetes.io/hostname: n1 } } } }
END
edit_spec '.addons += [{ name: "dns", files: ["coredns.yaml"] }]'
roll_out
kubectl -n kube-system rollout status deployment coredns --timeout 3m
dns_nodes() { kubectl -n kube-system get pods -l k8s-app=kube-dns -o json | jq -r '[.items[].spec.nodeName] | unique | join(" ")'; }
check_eventually 60 "CoreDNS runs only on the control plane" n1 dns_nodes
wait_for_observer
check_eventually 30 "Muster knows the data's identity" True/Unchanged condition EtcdDataIntact
run_sections
verify_cluster 1 1
