#!/bin/bash
# upgrade-blockers.sh [SECTION…]: tests what must stop an upgrade from 1.33.4 to 1.34.3, on one control plane and one worker. Requires root.
#
#   feature-gate   The API server has a feature gate that 1.34 lacks. Removing it from the cluster file removes the blocker.
#   download       The plan lists a file that cannot be downloaded.
#   unknown-minor  A minor version that Muster does not know needs --allow-unknown-version.
#   no-space       etcd has raised the NOSPACE alarm. The plan and the status name it, and a snapshot still works.
#   local-changes  OIDC, audit and encryption flags and kubelet settings were added by hand. The printed lines keep them.
#   addons         CoreDNS and kube-proxy were changed by hand. That is drift, until an add-on declares the changes.
#   webhook        An admission webhook rejects all Pods. The control plane is not touched.
#   changed-file   A binary of --binaries-url differs from the checksum in the plan. Publishing its new checksum does not help.
#   upgrade        The upgrade succeeds, and keeps the settings of `local-changes` and `addons`.
set -euo pipefail
SECTIONS=(feature-gate download unknown-minor no-space local-changes addons webhook changed-file upgrade) FROM=1.33.4 TO=1.34.3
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
PKI=/etc/kubernetes/pki

check_plan_passes() { check_succeeds "the plan has no blocker" upgrade --dry-run; }
api_server() { node exec n1 sh -c "pgrep kube-apiserver; cksum $MANIFESTS/kube-apiserver.yaml" | xargs; }

test_feature-gate() {
  local before
  before=$(api_server)
  check_fails "the upgrade is refused" upgrade --yes
  check_output PodDisruptionConditions
  check "the API server was not touched" "$(api_server)" "$before"
  edit_spec 'del(.kubeadm)'
  roll_out
  check "the gate has left the API server" "$(flag_of n1 kube-apiserver feature-gates)" ""
  check "it has left kubeadm-config" "$(count PodDisruptionConditions config_map kubeadm-config)" 0
  check_plan_passes
}

test_download() {
  sed 's|8000/kubelet|8000/missing/kubelet|' "$WORK/files.yaml" >"$WORK/missing.yaml"
  check_fails "the plan has a blocker" muster cluster upgrade lab --to "v$TO" --files "$WORK/missing.yaml" --dry-run
  check_output 'kubelet cannot be fetched' 'n1, n2'
}

test_unknown-minor() {
  local plan=(muster cluster upgrade lab --to v1.99.0 --dry-run)
  check_fails "the upgrade is refused" "${plan[@]}"
  check_output --allow-unknown-version
  # The skipped minor versions still block it.
  capture "${plan[@]}" --allow-unknown-version
  check "the flag removes that blocker" "$(grep -c -- --allow-unknown-version "$WORK/output")" 0
  check_output 'skipped'
}

# Raises the alarm as a member does at its quota. etcdctl can only clear alarms.
raise_no_space_alarm() {
  local member
  member=$(etcdctl endpoint status -w fields | awk '$1 == "\"MemberID\"" { print $3 }')
  node exec n1 curl -sSf -o /dev/null --cacert $PKI/etcd/ca.crt --cert $PKI/etcd/healthcheck-client.crt --key $PKI/etcd/healthcheck-client.key \
    https://127.0.0.1:2379/v3/maintenance/alarm -d "{\"action\": \"ACTIVATE\", \"alarm\": \"NOSPACE\", \"memberID\": \"$member\"}"
}

test_no-space() {
  raise_no_space_alarm
  check_fails "the cluster takes no writes" kubectl create configmap probe
  check_output 'database space exceeded'
  check_eventually 60 "the cluster has the condition" False/NoSpace condition EtcdWritable
  check_fails "the upgrade is refused" upgrade --dry-run
  check_output NOSPACE
  capture muster status
  check "the status is not healthy" "$STATUS" 9
  check_output NOSPACE
  check_succeeds "a snapshot works" muster cluster snapshot take lab
  etcdctl alarm disarm
  wait_until_healthy 180
  check_plan_passes
}

check_local_changes() {
  local flag
  for flag in "${LOCAL_FLAGS[@]}"; do check "the API server has --$flag" "$(flag_of n1 kube-apiserver "${flag%%=*}")" "${flag#*=}"; done
  check "the encrypted Secret is readable" "$(stored_prefix app) $(read_secret app)" "k8s:enc:secretbox:v1:key1 app"
  check_eventually 30 "the worker has its maxPods" 250 pod_capacity n2
  check "it has its reservation" "$(kubelet_setting n2 systemReserved.memory)" 200Mi
}
LOCAL_FLAGS=(oidc-issuer-url=https://login.site.example oidc-client-id=kubernetes audit-log-path=- "audit-policy-file=$PKI/audit.yaml"
  "encryption-provider-config=$PKI/encryption.yaml")

test_local-changes() {
  local name before
  write_audit_policy; write_encryption key1
  for name in audit encryption; do node exec n1 sh -c "umask 077; cat >$PKI/$name.yaml" <"$WORK/$name.yaml"; done
  add_kubelet_settings_by_hand n2 'maxPods: 250' 'systemReserved: { memory: 200Mi }'
  add_flags_by_hand n1 kube-apiserver "${LOCAL_FLAGS[@]/#/--}"
  create_secret app
  check_drift "${LOCAL_FLAGS[@]%%=*}" maxPods systemReserved
  before=$(api_server)
  check_fails "the upgrade is refused" upgrade --yes
  check_output "${LOCAL_FLAGS[@]%%=*}" 'maxPods.*250' systemReserved
  check "the API server was not touched" "$(api_server)" "$before"
  add_keep_lines
  roll_out
  check_local_changes
  check_no_drift
  check_plan_passes
}

test_addons() {
  local memory='{"spec": {"template": {"spec": {"containers": [{"name": "coredns", "resources": {"limits": {"memory": "1Gi"}}}]}}}}'
  kubectl -n kube-system scale deployment coredns --replicas 3
  kubectl -n kube-system rollout restart daemonset kube-proxy
  kubectl -n kube-system rollout status daemonset kube-proxy --timeout 3m
  check_plan_passes
  check "scaling and restarts are not reported" "$(grep -c discards "$WORK/output")" 0
  kubectl -n kube-system patch deployment coredns --patch "$memory"
  kubectl -n kube-system patch daemonset kube-proxy --patch '{"spec": {"revisionHistoryLimit": 3}}'
  kubectl -n kube-system label deployment coredns team=network
  kubectl -n kube-system annotate service kube-dns owner=network
  kubectl patch clusterrole system:coredns --type json --patch '[{"op": "add", "path": "/rules/0/verbs/-", "value": "get"}]'
  kubectl -n kube-system rollout status deployment coredns --timeout 3m
  check_eventually 60 "the changes are drift" True/LocalChanges condition Drifted
  check_fails "they block the upgrade" upgrade --dry-run
  check_output 'containers\[coredns\]\.resources' 'spec\.revisionHistoryLimit' 'declare them in an add-on' \
    'metadata\.labels\.team' 'Service/kube-dns\.metadata\.annotations\.owner' 'ClusterRole/system:coredns\.rules'
  kubectl -n kube-system patch deployment coredns --patch '{"spec": {"minReadySeconds": 1}}'
  node exec n1 kubeadm upgrade node phase addon all
  check_eventually 60 "the command that the status advises discards them" "" condition Drifted
  kubectl -n kube-system patch deployment coredns --patch "$memory"
  jq '. + { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: "coredns" } }' <<<"$memory" >"$WORK/coredns.json"
  echo '{ apiVersion: apps/v1, kind: DaemonSet, metadata: { name: kube-proxy }, spec: { revisionHistoryLimit: 3 } }' >"$WORK/proxy.yaml"
  edit_spec '.addons += [{ name: "settings", namespace: "kube-system", files: ["coredns.json", "proxy.yaml"] }]'
  roll_out
  check_plan_passes
}

test_webhook() {
  local before
  before=$(api_server)
  kubectl create service clusterip policy --tcp 443
  kubectl apply -f - <<'END'
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: { name: policy }
webhooks:
  - name: pods.site.example
    failurePolicy: Fail
    sideEffects: None
    admissionReviewVersions: [v1]
    timeoutSeconds: 2
    clientConfig: { service: { namespace: default, name: policy } }
    rules: [{ apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods] }]
END
  capture upgrade --yes
  check_output 'pods\.site\.example'
  if [ "$STATUS" = 0 ]; then
    check_fails "the upgrade stops" muster wait cluster/lab --for "version=v$TO" --timeout 5m
    check_output 'has stopped.*test Job in kube-system does not complete'
    check_succeeds "it can be cancelled" cancel_operation upgrade
  fi
  check "the API server was not touched" "$(api_server)" "$before"
  kubectl delete validatingwebhookconfiguration policy
}

test_changed-file() {
  local file=$WORK/site/release/v$TO/bin/linux/amd64/kubeadm before planned operation name
  # A node does not download a file again that it has from an earlier attempt, if its checksum is that of the plan.
  for name in n1 n2; do node exec $name rm -f /var/lib/muster-upgrade/usr/bin/kubeadm; done
  before=$(api_server) planned=$(<"$file.sha256")
  rm "$file"
  echo changed >"$file"
  check_succeeds "the upgrade starts" muster cluster upgrade lab --to "v$TO" --binaries-url "$BINARIES_URL" --yes --no-wait
  check_output "sha256:$planned  https://.*/amd64/kubeadm"
  operation=$(last_operation upgrade)
  check_fails "it stops" muster operation wait "$operation" --timeout 5m
  check_output "kubeadm has the SHA-256 [0-9a-f]+, not $planned"
  rm "$file.sha256"
  sha256sum "$file" >"$file.sha256"
  muster operation retry "$operation"
  check_fails "it keeps the checksum of its plan" muster operation wait "$operation" --timeout 5m
  check_output "kubeadm has the SHA-256 [0-9a-f]+, not $planned"
  check "the API server was not touched" "$(api_server)" "$before"
  check_succeeds "it can be cancelled" cancel_operation upgrade
}

test_upgrade() {
  begin
  check_succeeds "repeating the command succeeds during the upgrade" upgrade --yes
  check_output "$(grep -oEm1 '\bop-[0-9]+' "$WORK/plan") \(upgrade\) is running"
  until_done 10
  check_succeeds "it succeeds afterwards too" upgrade --yes
  check_output "already runs v$TO"
  check_worker_has_coredns n2
  check "the old API server manifest is kept" "$(has_previous_file n1 "kube-apiserver:v$FROM")" yes
  if is_selected local-changes; then
    check_local_changes
    check "the old manifest has the old flags" "$(has_previous_file n1 "kube-apiserver:v$FROM" oidc-issuer-url)" yes
    check "the worker's old configuration is kept" "$(has_previous_file n2 'maxPods: 250')" yes
  fi
  if is_selected addons; then
    check "CoreDNS keeps its replicas and its limit" \
      "$(kubectl -n kube-system get deployment coredns -o 'jsonpath={.spec.replicas} {..limits.memory}')" "3 1Gi"
    check "kube-proxy keeps its setting" "$(kubectl -n kube-system get daemonset kube-proxy -o 'jsonpath={.spec.revisionHistoryLimit}')" 3
  fi
  check_no_drift
}

section "one control plane and one worker"
GATE='{ name: feature-gates, value: "PodDisruptionConditions=true" }'
if is_selected feature-gate; then EDIT="/^spec:/a\\  kubeadm: { cluster: { apiServer: { extraArgs: [$GATE] } } }"; fi
ETCD=newer default_cluster 1 1
files
if is_selected changed-file; then
  serve_binaries "$TO" "$WORK/site"
  mkdir "$WORK/site"
  cp -rs "$NEXT/mirror/release" "$WORK/site/"
fi
wait_until_ready
run_sections
if is_selected upgrade; then verify_upgraded ''; else verify_cluster 1 1; fi
