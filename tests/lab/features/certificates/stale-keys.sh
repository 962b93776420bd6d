#!/bin/bash
# stale-keys.sh [SECTION…]: tests a cluster of 1 control plane and 1 worker whose keys differ from Muster's. Requires root.
#
#   foreign-certificate  The worker's kubelet has a certificate from another CA. Muster replaces it.
#   survivor             The fleet is restored from a backup that predates a rotation. The cluster is restored from the data of its
#                        control plane, which has the later keys.
#   site-lost            The same backup is all that is left of the server and the control plane. The worker is approved first or last.
#
# After each restore, the API server and etcd must refuse all earlier credentials, and a new Service must work on every node.
set -euo pipefail
SECTIONS=(foreign-certificate survivor site-lost)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/rotate-ca-helpers.sh
. "$HERE/rotate-ca-helpers.sh"

KUBELET_CERTIFICATE=/var/lib/kubelet/pki/kubelet-client-current.pem
is_ready() { kubectl get node "$1" -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}'; } # NODE
# --returned needs the identity key that the backup has, and --compromised has replaced that.
approve_again() { muster node approve "$(pending_id "$1")" --cluster lab --pool "$2" --name "$1" --replace --yes; } # NODE POOL
restore() { muster cluster restore lab --yes --timeout 6m "$@"; }

# Backs up the fleet and then replaces the cluster's keys, unless an earlier section has done so.
outdate_backup() {
  [ ! -e "$WORK/backup-time" ] || return 0
  echo "$EPOCHREALTIME" >"$WORK/backup-time"
  take_snapshot
  back_up_fleet
  save_credentials retired-in-backup
  rotate --compromised
  refresh_observer
  save_credentials retired-after-backup
}

# Checks the credentials as soon as the restore has ended, when no user has done anything else.
check_retired_are_refused() {
  local retired
  for retired in "$WORK"/retired-*; do check_credentials "${retired##*/}" refused; done
  check "the keys are no longer stale" "$(count StaleKeys conditions)" 0
}

resume_and_check() {
  muster cluster resume lab
  check_eventually 120 "the worker's kubelet has a certificate from the new CA" "stdin: OK" verify_kubelet_certificate
  check_eventually 60 "the worker is Ready" True is_ready n2
  refresh_observer
  check_rotated
}
verify_kubelet_certificate() {
  node exec n1 cat $PKI/ca.crt >"$WORK/ca.crt"
  node exec n2 cat $KUBELET_CERTIFICATE | openssl verify -CAfile "$WORK/ca.crt"
}

test_foreign-certificate() {
  openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj /O=system:nodes/CN=system:node:n2 -keyout "$WORK/foreign.key" -out "$WORK/foreign.crt" 2>/dev/null
  cat "$WORK"/foreign.{crt,key} | node exec n2 sh -c "cat >$KUBELET_CERTIFICATE && systemctl restart kubelet"
  check_eventually 150 "the certificate is replaced" "stdin: OK" verify_kubelet_certificate
  check_eventually 60 "the worker is Ready" True is_ready n2
  check_succeeds "the cluster is healthy" wait_until_healthy 120
}

test_survivor() {
  local since
  outdate_backup
  kubectl create configmap after-backup
  replace_server
  retry 120 pending_id n1
  retry 120 pending_id n2
  approve_again n1 cp
  approve_again n2 worker
  check_eventually 60 "both agents are connected" 2 connected_agents
  capture muster status
  check_output 'claim later keys' 'muster cluster rotate-ca lab --compromised'
  since=$EPOCHREALTIME
  check_succeeds "the restore succeeds" restore
  forget_writes_since "$since"
  check_output 'surviving member n1' 'all are replaced'
  check_retired_are_refused
  check_succeeds "a write from after the backup is kept" kubectl get configmap after-backup
  resume_and_check
  mv "$WORK/current" "$WORK/retired-after-restore"
}

test_site-lost() {
  outdate_backup
  node down n1
  replace_server
  node up n1
  muster -q snippet shell | node exec n1 sh
  retry 120 pending_id n1
  retry 120 pending_id n2
  approve_again n2 worker
  check_eventually 60 "the worker's agent is connected" 1 connected_agents
  check "an approved worker shows that the keys are stale" "$(condition CertificatesValid)" False/StaleKeys
  check_succeeds "it does not block the restore" restore --on "$(pending_id n1)" --powered-off n1 --dry-run
  check_output 'stale: n2\.' 'all are replaced'

  # The manual's order approves the worker last.
  replace_server
  retry 120 pending_id n1
  retry 120 pending_id n2
  check "the waiting worker shows that the keys are stale" "$(condition CertificatesValid)" False/StaleKeys
  capture muster status
  check_output 'muster cluster restore lab' "muster node lock $(pending_id n2)"
  check_succeeds "the restore succeeds" restore --on "$(pending_id n1)" --powered-off n1
  forget_writes_since "$(<"$WORK/backup-time")"
  check_output 'n2 \(pending approval\)' 'all are replaced'
  check_retired_are_refused
  approve_again n2 worker
  check_eventually 120 "Muster names the worker's CA as the cause" yes describe_matches n2 ForeignCa
  resume_and_check
}

serve
default_cluster 1 1
wait_for_observer
wait_until_healthy 180
run_sections
verify_cluster 1 1
