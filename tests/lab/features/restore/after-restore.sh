#!/bin/bash
# after-restore.sh [SECTION…]: tests what follows a restore of the cluster or of the fleet, and repairs without the API. Requires root.
#
#   init-settings    A control plane keeps its settings from `kubeadm.init` through a restore.
#   cordons          A worker that was drained after the snapshot is still cordoned after the restore.
#   rotated-key      After a restore from before a key rotation, the file that describes what runs is accepted.
#   pending-removal  A restore brings back Secrets that need a key whose removal is pending. The key stays.
#   repair           --overwrite-drift discards a manual edit that has stopped the only API server.
#   reboot           The control plane is rebooted without a drain while the API is down.
#   newer-key        A fleet from an old backup does not remove a key that was added after that backup.
#   newer-file       A file changes after the backup, and again after the fleet's restore. The node gets the last content.
#   lost-machine     The only control plane is destroyed, and restored on an empty machine.
set -euo pipefail
SECTIONS=(init-settings cordons rotated-key pending-removal repair reboot newer-key newer-file lost-machine)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"

KEYS=/etc/kubernetes/encryption/config.yaml
running_keys() { node exec n1 grep -oE 'name: [a-z]+' "$KEYS" | cut -d' ' -f2 | xargs; }
rewrite_secrets() { kubectl get secrets -A -o json | kubectl replace -f -; }
restore() { muster cluster restore lab --snapshot "$1" --yes && forget_writes_since "$2"; } # NUMBER UNIX-TIME-BEFORE-THE-SNAPSHOT
# Leaves the cluster with one key, so that each section can rotate it.
keep_first_key() { rewrite_secrets; write_encryption "$(running_keys | cut -d' ' -f1)"; roll_out; }
use_one_key() { [ "$(running_keys | wc -w)" = 1 ] || keep_first_key >&2; running_keys; }

test_init-settings() {
  local since=$EPOCHREALTIME before
  check "the kubelet has the flag" "$(flag_of n1 kubelet system-reserved)" memory=100Mi
  before=$(count RolloutStarted muster events || true)
  restore "$(take_snapshot)" "$since"
  problems() { local report; report=$(muster status) || echo "$report"; }
  check_consistently 20 "the status has no problem once the restore has ended" "" problems
  wait_until_ready
  check_consistently 15 "no rollout follows the restore" "$before" count RolloutStarted muster events
  check "the kubelet still has the flag" "$(flag_of n1 kubelet system-reserved)" memory=100Mi
}

test_cordons() {
  local since=$EPOCHREALTIME number
  number=$(take_snapshot)
  muster node drain n4 --yes
  check_eventually 120 "the worker is cordoned" n4/n4 cordons
  restore "$number" "$since"
  check "it is cordoned when the restore ends" "$(cordons)" n4/n4
  check_eventually 90 "the Pod that came back is evicted again" 0 pods_on n4
  muster node uncordon n4
  check_eventually 60 "it returns to service" / cordons
}

test_rotated-key() {
  local since=$EPOCHREALTIME old number
  old=$(use_one_key) number=$(take_snapshot)
  write_encryption rotated "$old"
  roll_out
  keep_first_key
  restore "$number" "$since"
  check "the Secret is readable" "$(secret before)" written-before
  check_fails "the file without the restored key is refused" apply_file --yes
  check_output "key \"$old\" for secrets cannot be removed"
  write_encryption "$old"
  check_succeeds "the file that describes what runs is accepted" roll_out
  check "the configuration counts as applied" "$(condition ConfigurationApplied)" True/Applied
}

test_pending-removal() {
  local since=$EPOCHREALTIME old number
  old=$(use_one_key)
  write_encryption pending "$old"
  roll_out
  number=$(take_snapshot)
  rewrite_secrets
  # The pause stands in for a closed maintenance window.
  muster cluster pause lab
  write_encryption pending
  apply_file --yes
  restore "$number" "$since"
  muster cluster resume lab
  check "a Secret needs the old key again" "$(stored_prefix before)" "k8s:enc:secretbox:v1:$old"
  check_fails "the removal is refused" apply_file --yes
  check_output 'still needs?'
  check_consistently 30 "the API server keeps the key" "pending $old" running_keys
  check "the Secret is readable" "$(secret before)" written-before
  rewrite_secrets
  check_succeeds "the removal succeeds after the Secrets are rewritten" roll_out
  check "the key is gone" "$(running_keys) $(secret before)" "pending written-before"
}

test_repair() {
  node exec n1 sh -ec "sed 's/--allow-privileged=/--allow-priviliged=/' $MANIFESTS/kube-apiserver.yaml >/root/edited
    mv /root/edited $MANIFESTS/kube-apiserver.yaml"
  check_eventually 120 "Muster reports the edit" 1 count '^Drifted True' conditions
  check_eventually 120 "Muster has lost the API" 1 count '^APIAccess False' conditions
  check_succeeds "the repair is accepted" apply_file --yes --overwrite-drift --now
  [ "$STATUS" = 0 ]
  check_succeeds "the cluster recovers" wait_until_ready
  check "the API server has its flag back" "$(flag_of n1 kube-apiserver allow-privileged)" true
  check_no_drift
}

test_reboot() {
  local boot
  boot=$(boot_id n1)
  node exec n1 sh -ec 'systemctl stop kubelet; pkill -KILL -x kube-apiserver'
  check_eventually 120 "Muster has lost the API" 1 count '^APIAccess False' conditions
  check_eventually 60 "the agent reports the outage" yes describe_matches n1 'kube-apiserver is stopped'
  check_fails "a reboot that stops the only etcd member is refused" muster node reboot n1 --yes
  check_output 'add --allow-quorum-loss'
  check_fails "--force does not change that" muster node reboot n1 --force --yes
  check_output 'add --allow-quorum-loss'
  check_succeeds "it is accepted with --allow-quorum-loss" muster node reboot n1 --allow-quorum-loss --yes --timeout 6m
  check_eventually 180 "the machine reboots" yes has_rebooted n1 "$boot"
  check_succeeds "the cluster recovers" wait_until_ready
  check "no cordon is left" "$(cordons)" /
}

test_newer-key() {
  local old before
  old=$(use_one_key)
  back_up_fleet
  write_encryption newer "$old"
  roll_out
  create_secret second
  check "the Secret uses the new key" "$(stored_prefix second)" k8s:enc:secretbox:v1:newer
  before=$(processes n1 n4)
  restore_fleet n1 n4
  check_eventually 60 "the node is ahead of the records" False/NodesAhead condition ConfigurationApplied
  capture muster status
  check_output 'backup is older than the cluster'
  capture muster cluster resume lab
  check_consistently 45 "the API server keeps the key" "newer $old" running_keys
  write_encryption "$old"
  check_fails "the file from the backup is refused" apply_file --yes --overwrite-drift
  check_output 'key "newer" for secrets cannot be removed'
  write_encryption newer "$old"
  check_succeeds "the current file is accepted" roll_out
  check "the configuration counts as applied" "$(condition ConfigurationApplied)" True/Applied
  check "the Secret is readable, and nothing has restarted" "$(read_secret second) $(processes n1 n4)" "second $before"
}

test_newer-file() {
  deliver() { echo "$1" >"$WORK/note"; edit_spec 'file("/etc/kubernetes/note"; "note")'; roll_out; }
  back_up_fleet
  deliver second
  restore_fleet n1 n4
  check_succeeds "the changed file is rolled out" deliver third
  check "the node has the content that was applied" "$(node exec n1 cat /etc/kubernetes/note)" third
  check "the configuration counts as applied" "$(condition ConfigurationApplied)" True/Applied
}

test_lost-machine() {
  local since=$EPOCHREALTIME before
  app_container() { kubectl get pods -l app=app -o 'jsonpath={.items[*].status.containerStatuses[0].containerID}'; }
  kubectl rollout status deployment app --timeout 3m
  before=$(app_container)
  take_snapshot
  node down n1
  node up n1
  muster -q snippet shell | node exec n1 sh
  retry 120 pending_id n1
  check_succeeds "the restore succeeds" muster cluster restore lab --powered-off n1 --on "$(pending_id n1)" --yes
  forget_writes_since "$since"
  check "the encrypted Secret is readable" "$(secret before)" written-before
  check_succeeds "the old kubeconfig works" in_lab "$K8S_LAB/bin/kubectl" --kubeconfig "$WORK/old.conf" get nodes
  check "the Pod was not restarted" "$(app_container)" "$before"
}

SPEC='.kubeadm.init.nodeRegistration.kubeletExtraArgs = [{ name: "system-reserved", value: "memory=100Mi" }]' set_up_cluster n1
# A Pod without a controller would block drains.
kubectl delete pod stays --wait=false
kubectl create deployment app --image "$(image pause)"
wait_until_ready
run_sections
verify_cluster 1 1
