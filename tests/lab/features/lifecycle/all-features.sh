#!/bin/bash
# all-features.sh [SECTION…]: upgrades, rotates and restores a cluster that has every feature enabled. Requires root, and
# `tests/prepare.sh lab-tools bmc`.
#
# Three servers manage 3 control planes and 2 workers. Each feature's `lifecycle-checks.sh` can define these functions:
#
#   configure          changes the cluster file and the machines, before the agents start
#   populate           adds objects and users to the running cluster
#   verify OPERATION   checks the feature once the cluster has formed (`form`), and after each section
#
# The sections are:
#
#   upgrade    Kubernetes is upgraded from 1.33.4 to 1.34.3.
#   rotate-ca  All four keys are rotated.
#   restore    A snapshot is restored, which predates the rotation if there was one.
set -euo pipefail
SECTIONS=(upgrade rotate-ca restore) TO=1.34.3
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/rotate-ca-helpers.sh
. "$HERE/rotate-ca-helpers.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"
# shellcheck source=tests/lab/two-links.sh
. "$HERE/two-links.sh"
PLANES=(n1 n2 n3) WORKERS=(n4 n5)
NODES=("${PLANES[@]}" "${WORKERS[@]}")

configure() { :; }
populate() { :; }
verify() { :; }
call_feature() { # FILE FUNCTION [ARGUMENT]
  # shellcheck source=/dev/null
  . "$1"
  "${@:2}"
}
call_features() { # FUNCTION [ARGUMENT]
  local file
  for file in "$HERE"/features/*/lifecycle-checks.sh; do
    run_isolated call_feature "$file" "$@"
    check "$(basename "${file%/*}"): $* ran to its end" "$SECTION_STATUS" 0
  done
}

running_version() { node exec n1 kubeadm version -o short; }
verify_features() { # OPERATION
  call_features verify "$1"
  check_succeeds "Muster reports no problem" wait_until_healthy 180
  verify_cluster 3 2 "$(running_version)"
}

# A move of the virtual IP ends the connections to its holder, so the API gets longer than behind a load balancer.
check_availability() { # SINCE
  check_longest_outage api 10 "$1"
  check_longest_outage dns 2 "$1"
  check_longest_outage service 2 "$1"
}

# Saves the time and the number of a new snapshot.
save_snapshot() { echo "$EPOCHREALTIME" >"$WORK/snapshot-time"; take_snapshot >"$WORK/snapshot-number"; }

test_upgrade() {
  local start=$EPOCHREALTIME
  begin
  until_done 15
  check_availability "$start"
  verify_upgraded ''
  verify_features upgrade
}

test_rotate-ca() {
  local start
  save_snapshot
  save_credentials retired-first
  start=$EPOCHREALTIME
  rotate --until reissue
  check_credentials retired-first accepted
  refresh_observer
  rotate
  check_availability "$start"
  check_rotated
  verify_features rotate-ca
}

test_restore() {
  [ -e "$WORK/snapshot-number" ] || save_snapshot
  kubectl create configmap after-snapshot
  check_succeeds "the snapshot is restored" muster cluster restore lab --snapshot "$(<"$WORK/snapshot-number")" --yes --timeout 8m
  forget_writes_since "$(<"$WORK/snapshot-time")"
  check "a write after the snapshot is gone" "$(count after-snapshot kubectl get configmaps -o name)" 0
  ! is_selected rotate-ca || check_rotated
  verify_features restore
}

section "form the cluster"
two_link_machines "${NODES[@]}"
replace_etcd_image newer
serve
add_servers
files
cp "$HERE/features/lifecycle/all-features.yaml" "$WORK/cluster.yaml"
call_features configure
cp "$WORK/cluster.yaml" "$WORK/given.yaml"
apply "$WORK/given.yaml" "${NODES[@]}"
agents "${NODES[@]}"
wait_until_ready 10m
wait_for_observer
call_features populate
verify_features form
run_sections
