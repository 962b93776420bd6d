#!/bin/bash
# defragment.sh [SECTION…]: tests `muster cluster etcd defragment` on a worker and three control planes, or one for `full` alone. Requires root.
#
#   automatic  Muster defragments a large database that is mostly free, but only once a maintenance window is configured.
#   order      The members are defragmented one at a time, the leader last, while the API keeps serving.
#   full       etcd has reached its quota, and the controllers have lost their Leases. One command makes it accept writes again.
set -euo pipefail
# Muster starts no defragmentation soon after another, so `automatic` comes first.
SECTIONS=(automatic order full)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
MEMBERS=3 QUOTA_MIB=64
is_selected order || is_selected automatic || MEMBERS=1
! is_selected automatic || QUOTA_MIB=192

# Each write replaces the last, so a compaction frees nearly all of them.
put_megabyte() { head -c 1000000 /dev/zero | tr '\0' x | etcdctl --command-timeout 30s put /filler >/dev/null; }
etcd_status() { etcdctl endpoint status --cluster -w json | jq -r "$1"; } # JQ-FILTER
largest_mib() { etcd_status '[.[].Status.dbSize] | max / 1048576 | floor'; }
grow_to() { local size; while size=$(largest_mib) && [ "$size" -lt "$1" ]; do for _ in 1 2 3 4 5; do put_megabyte; done; done; } # MIB
are_small() { local size; size=$(largest_mib) && if [ "$size" -lt 20 ]; then echo yes; else echo "$size MiB"; fi; }
etcd_leader() { etcd_status '.[] | select(.Status.leader == .Status.header.member_id) | "n" + .Endpoint[-6:-5]'; }
# Prints "NODE starting" and "NODE finished" for each defragmentation in etcd's own logs, in the order of their times.
defragmentations() {
  local name
  for name in "${PLANES[@]}"; do
    node exec "$name" sh -c 'cat /var/log/pods/kube-system_etcd-*/etcd/*.log*' |
      sed -nE "s/.*\"ts\":\"([^\"]*)\".*\"msg\":\"(starting|finished) defragment\".*/\1 $name \2/p"
  done | sort | cut -d' ' -f2-
}
newest_defragmentation() { muster describe operation "$(last_operation defragmentation)" -o json | jq -r .outcome; }
has_no_space_alarm() { [[ $(etcdctl alarm list) == *NOSPACE* ]]; }
scheduler_pids() { local name; for name in "${PLANES[@]}"; do node exec "$name" pgrep kube-scheduler || true; done | xargs; }
has_lost_scheduler() { [ "$(scheduler_pids)" != "$1" ]; } # PIDS

test_automatic() {
  grow_to 110
  etcdctl --command-timeout 60s compact --physical "$(etcd_status '.[0].Status.header.revision')"
  check_consistently 25 "nothing starts without a maintenance window" 0 count defragmentation muster get operations
  edit_spec ".maintenance = [\"$(date -u -d '1 hour ago' +%H):00-$(date -u -d '2 hours' +%H):00\"]"
  apply_file --yes
  check_eventually 180 "all databases are small" yes are_small
  check_eventually 60 "the operation succeeds" Succeeded newest_defragmentation
  edit_spec 'del(.maintenance)'
  apply_file --yes
}

test_order() {
  local since before
  before=$(defragmentations)
  grow_to 30
  # By name, n1 would be first.
  [ "$(etcd_leader)" = n1 ] || { CONTROL_PLANE=$(etcd_leader) etcdctl move-leader "$(member_id n1)"; sleep 15; }
  check_succeeds "the dry run prints the plan" muster cluster etcd defragment lab --dry-run
  check_output 'the leader last: n1, n2, n3'
  check "it has changed nothing" "$(defragmentations)" "$before"
  since=$EPOCHREALTIME
  check_succeeds "the operation succeeds" muster cluster etcd defragment lab --yes --timeout 5m
  check "one member at a time, the leader last" "$(defragmentations | tail -n 6 | xargs)" \
    "n2 starting n2 finished n3 starting n3 finished n1 starting n1 finished"
  check "the leader has handed over first" "$(etcd_leader | grep -c '^n[23]$')" 1
  check "all databases are small" "$(are_small)" yes
  check_longest_outage api 5 "$since"
}

test_full() {
  local schedulers
  schedulers=$(scheduler_pids)
  for _ in $(seq $((2 * QUOTA_MIB))); do put_megabyte 2>"$WORK/put.log" || break; done
  retry 10 has_no_space_alarm || die "etcd has no alarm: $(cat "$WORK/put.log")"
  check_fails "the cluster takes no writes" kubectl create configmap probe
  check_output 'database space exceeded'
  require 90 "a scheduler has lost its Lease" has_lost_scheduler "$schedulers"
  check_eventually 60 "the cluster has the condition" False/NoSpace condition EtcdWritable
  capture muster status
  check_output 'muster cluster etcd defragment lab'
  check_succeeds "the operation succeeds" muster cluster etcd defragment lab --yes --timeout 5m
  check "etcd has no alarm" "$(etcdctl alarm list)" ""
  check "all databases are small" "$(are_small)" yes
  check_succeeds "the cluster takes writes" kubectl create configmap probe
  wait_until_healthy 240
  check_succeeds "a snapshot of the compacted data is accepted" muster cluster snapshot take lab
  check "Muster still knows the data" "$(condition EtcdDataIntact | cut -d/ -f1)" True
}

section "control planes: $MEMBERS"
# etcd 3.5 does not report its quota, so the cluster file must have it.
QUOTA="{ name: quota-backend-bytes, value: \"$((QUOTA_MIB << 20))\" }"
EDIT="/^spec:/a\\  kubeadm: { cluster: { etcd: { local: { extraArgs: [$QUOTA] } } } }" default_cluster "$MEMBERS" 1
wait_until_healthy 120
run_sections
verify_cluster "$MEMBERS" 1
