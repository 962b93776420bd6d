#!/bin/bash
# trial-start.sh [SECTION…]: tests the trial start of a rollout's new API server, on one control plane and one worker with 1.33.4. Requires root.
#
#   bad-flag      A flag that the API server rejects stops the rollout with that error, and without an outage.
#   time          A good change with OIDC, an audit log and encryption passes. It takes at most 20 s longer than with --no-trial-start.
#   removed-gate  A patch sets a feature gate that 1.34 lacks, which the plan cannot see. The upgrade stops without an outage.
#   upgrade       The API server of 1.34.3 passes its trial start.
set -euo pipefail
SECTIONS=(bad-flag time removed-gate upgrade) FROM=1.33.4 TO=1.34.3
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
K8S_LAB=$(dirname "$0")/../../../../target/lab/$FROM
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
PASSED='n1: the new API server passed its trial start'

# The copy's processes would be among these.
control_plane() { node exec n1 sh -c "pgrep '^(etcd|kube-apiserver)'; cksum $MANIFESTS/*" | xargs; }
# Prints the duration of the last rollout's last stage `prepare`, in milliseconds.
prepare_ms() {
  local began ended
  # shellcheck disable=SC2016 # for jq
  read -r began ended < <(cluster_field '.maintenance.rollout.stages | (map(.name) | rindex("prepare")) as $at | "\(.[$at].began) \(.[$at + 1].began)"')
  echo $(($(date -d "$ended" +%s%3N) - $(date -d "$began" +%s%3N)))
}
show_trial() { muster logs node/n1 | grep -F '[trial-start]' | tail -n 20 || true; }

# Checks that the command stops in the trial start with the API server's error, and disrupts nothing.
check_rejected() { # PATTERN COMMAND…
  local before start probe
  wait_for_observer
  before=$(control_plane) start=$EPOCHREALTIME
  check_fails "the rollout stops" "${@:2}"
  check_output 'with a trial start of the new API server on n1' "failed its trial start.*$1" --no-trial-start
  show_trial
  check "the control plane has the same processes and manifests, and the copy has ended" "$(control_plane)" "$before"
  for probe in api dns service; do check_longest_outage "$probe" 2 "$start"; done
}

test_bad-flag() {
  edit_spec 'flag("apiServer"; "enable-admission-plugins"; "NodeRestriction,NoSuchPlugin")'
  check_rejected 'NoSuchPlugin.* is unknown' apply_file --yes --wait
  revert_file
  check_succeeds "the old file makes the cluster ready" roll_out
}

test_time() {
  local with without
  edit_spec 'flag("apiServer"; "event-ttl"; "2h")'
  check_succeeds "the change is rolled out with --no-trial-start" apply_file --yes --wait --no-trial-start
  check "neither the plan nor the progress has a trial start" "$(count 'trial start' cat "$WORK/output")" 0
  without=$(prepare_ms)
  wait_until_ready

  write_audit_policy
  write_encryption key1
  edit_spec 'encryption
    | file("/etc/kubernetes/audit/policy.yaml"; "audit.yaml")
    | flag("apiServer"; "audit-policy-file"; "/etc/kubernetes/audit/policy.yaml")
    | flag("apiServer"; "audit-log-path"; "/var/log/kubernetes/audit.log")
    | volume({ name: "audit-policy", hostPath: "/etc/kubernetes/audit", mountPath: "/etc/kubernetes/audit", readOnly: true })
    | volume({ name: "audit-log", hostPath: "/var/log/kubernetes", mountPath: "/var/log/kubernetes", pathType: "DirectoryOrCreate" })
    | flag("apiServer"; "oidc-issuer-url"; "https://login.site.example") | flag("apiServer"; "oidc-client-id"; "kubernetes")'
  check_succeeds "a change with new files and an unreachable issuer is rolled out" apply_file --yes --wait
  check_output "$PASSED"
  check "no trial start was inconclusive" "$(count 'without a trial start' cat "$WORK/output")" 0
  show_trial
  with=$(prepare_ms)
  check "the stage takes $with ms with the trial start and $without ms without: at most 20 s more" "$((with - without <= 20000))" 1
  check "the API server runs with the change" "$(flag_of n1 kube-apiserver oidc-client-id)" kubernetes
  wait_until_ready
}

test_removed-gate() {
  echo '[{"op": "add", "path": "/spec/containers/0/command/-", "value": "--feature-gates=PodDisruptionConditions=true"}]' >"$WORK/gate.json"
  edit_spec '.kubeadm.init.patches.directory = "/etc/kubernetes/patches" | file("/etc/kubernetes/patches/kube-apiserver+json.json"; "gate.json")'
  check_succeeds "$FROM accepts the gate" apply_file --yes --wait
  check_output "$PASSED"
  wait_until_ready
  check_rejected 'unrecognized feature gate: PodDisruptionConditions' muster cluster upgrade lab --to "v$TO" "${SOURCE[@]}" --yes
  revert_file
  check_succeeds "a file without the gate replaces the upgrade" roll_out
  check "the gate has left the API server" "$(flag_of n1 kube-apiserver feature-gates)" ""
}

test_upgrade() {
  check_succeeds "the upgrade succeeds" muster cluster upgrade lab --to "v$TO" "${SOURCE[@]}" --yes
  check_output "$PASSED"
  show_trial
}

section "one control plane and one worker"
skip_etcd_step
default_cluster 1 1
files
wait_until_ready
run_sections
if is_selected upgrade; then verify_upgraded ''; else verify_cluster 1 1; fi
