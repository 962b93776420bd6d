# shellcheck shell=bash
# shellcheck disable=SC2034 # standing.sh reads the variables
# Installs and changes add-ons. The section `endpoint` cannot be undone. Run it with standing.sh.
#
#   chart      A chart with hooks and a random key is installed with Helm 3, applied again with Helm 4, and upgraded.
#   failure    A refused object is named with its cause. Its retries revert no edit, and hold up no other add-on.
#   prune      Deleting or recreating an object needs confirmation. Removing the add-on leaves its objects.
#   bootstrap  Helm 3 and 4 take over a bootstrap add-on, and Muster then leaves it alone.
#   gate       A rollout waits for an add-on that breaks. A drain does not, nor does a rollout for one that was broken before.
#   broken     A network plugin whose image does not exist is reported.
#   restore    A restore names the add-on that has changed since the snapshot, and applies only that one again.
#   old-backup A fleet from an older backup reports the add-on that has changed since, and reverts it only on request.
#   endpoint   An add-on has switched to the new endpoint before the rollout ends.
STANDING_CLUSTER=small
SECTIONS=(chart failure prune bootstrap gate broken restore old-backup endpoint)

set_up() { "$HERE/prepare.sh" --tool helm; cp -r "$HERE/features/addons/chart" "$WORK/"; }

use_helm() { node exec s1 sh -c 'cat >/usr/local/bin/helm && chmod +x /usr/local/bin/helm' <"$K8S_LAB/../helm/$1/helm"; } # MAJOR
set_addon() { edit_spec ".addons |= put(\"name\"; $1)"; }                                                                # JQ-OBJECT
remove_addon() { edit_spec ".addons |= map(select(.name != \"$1\"))"; apply_file; }                                      # NAME
phase() { cluster_field ".addons[] | select(.name == \"$1\") | .phase"; }                                               # NAME
until_ready() { muster -q wait cluster/lab --for condition=AddonsReady --timeout 3m; }
field() { kubectl -n "$1" get "$2" -o "jsonpath={$3}"; }                                                                 # NAMESPACE OBJECT PATH
edit_value() { kubectl -n "$1" patch configmap settings -p '{"data":{"value":"edited"}}'; }                              # NAMESPACE
value() { field "$1" configmap/settings .data.value; }                                                                   # NAMESPACE
jobs_in() { kubectl -n "$1" get jobs -o 'jsonpath={.items[*].metadata.name}'; }                                          # NAMESPACE
settings() { echo "{ apiVersion: v1, kind: ConfigMap, metadata: { name: ${2:-settings} }, data: { value: '$1' } }"; echo ---; } # VALUE [NAME]
values() { printf 'image: %s\n%s\n' "$(tools_image)" "${1:-}" >"$WORK/values.yaml"; }                                    # [LINE]
# Prints a DaemonSet whose Pods are ready unless their machine has the file /run/broken/NAME.
daemon_set() { # NAME [LABEL]
  jq -n --arg name "$1" --arg app "${2:-$1}" --arg image "$(tools_image)" '{ apiVersion: "apps/v1", kind: "DaemonSet", metadata: { name: $name },
    spec: { selector: { matchLabels: { app: $app } }, template: { metadata: { labels: { app: $app } }, spec: {
      terminationGracePeriodSeconds: 1, volumes: [{ name: "broken", hostPath: { path: "/run/broken", type: "DirectoryOrCreate" } }],
      containers: [{ name: "main", image: $image, command: ["sh", "-c", "sleep 1d"], volumeMounts: [{ name: "broken", mountPath: "/broken" }],
        envFrom: [{ configMapRef: { name: "settings", optional: true } }],
        readinessProbe: { exec: { command: ["sh", "-c", "[ ! -e /broken/\($name) ]"] }, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 1 } }] } } } }'
  echo ---
}

test_chart() {
  local key job
  use_helm 3
  values
  set_addon '{ name: "shop", namespace: "shop", chart: "chart", values: "values.yaml" }'
  check_succeeds "a chart is applied" apply_file
  check_output 'create CustomResourceDefinition baskets' 'hooks never run: .*pre-delete'
  until_ready
  check "only the install hooks have run" "$(jobs_in shop)" "post-install pre-install"
  check "the chart was rendered for the cluster's version" "$(field shop configmap/settings .data.kubernetes)" "$KUBERNETES"
  check "its custom resource exists" "$(field shop basket/first .kind)" Basket
  key=$(field shop secret/key .data.key) job=$(field shop job/post-install .metadata.uid)
  use_helm 4
  check "another rendering of the same chart changes nothing" "$(apply_file 2>/dev/null)" "cluster/lab unchanged"
  edit_value shop
  settings one >"$WORK/other.yaml"
  set_addon '{ name: "other", files: ["other.yaml"] }'
  apply_file && until_ready
  check "a change to another add-on keeps an edit, and the key" "$(value shop) $(field shop secret/key .data.key)" "edited $key"
  values 'release: two'
  check_succeeds "a chart whose hook Job changes is upgraded without confirmation" apply_file
  check_output 'run Job shop/post-install' 'update Secret shop/key'
  until_ready
  check "the upgrade hook has run, and no other" "$(jobs_in shop)" "post-install pre-install pre-upgrade"
  check "the changed Job was replaced" "$(count "$job" field shop job/post-install .metadata.uid)" 0
  check "an object that has not changed keeps its edit" "$(value shop)" edited
}

test_failure() {
  { settings one; echo '{ apiVersion: v1, kind: ConfigMap, metadata: { name: lost, namespace: absent } }'; } >"$WORK/failing.yaml"
  settings one >"$WORK/later.yaml"
  set_addon '{ name: "failing", namespace: "failing", files: ["failing.yaml"] }'
  set_addon '{ name: "later", namespace: "later", files: ["later.yaml"] }'
  apply_file
  check_eventually 60 "a later add-on is applied" Ready phase later
  check_succeeds "the error has the file, the object and the cause" muster describe cluster lab
  check_output 'failing.yaml: ConfigMap absent/lost: namespaces "absent" not found'
  capture muster wait cluster/lab --for ready --timeout 3s
  check_output 'timed out.*AddonsReady'
  check_eventually 30 "the metric shows it" 1 count 'muster_cluster_condition\{.*"AddonsReady".*"[fF]alse"\} 1' in_lab curl -s "http://$SERVER_ADDRESS:9080/metrics"
  edit_value failing
  kubectl create namespace absent
  until_ready
  check "the retry has kept an edit" "$(value failing)" edited
}

test_prune() {
  local uid
  { settings one; settings one dropped; daemon_set pruned; } >"$WORK/pruned.yaml"
  set_addon '{ name: "pruned", namespace: "pruned", files: ["pruned.yaml"] }'
  apply_file && until_ready
  uid=$(field pruned daemonset/pruned .metadata.uid)
  { settings one; daemon_set pruned relabelled; } >"$WORK/pruned.yaml"
  capture apply_file
  check_output 'delete and recreate DaemonSet pruned/pruned' 'delete ConfigMap pruned/dropped'
  check "nothing changes without confirmation" "$((STATUS > 0)) $(field pruned daemonset/pruned .metadata.uid)" "1 $uid"
  apply_file --yes && until_ready
  check "the DaemonSet has its new selector" "$(field pruned daemonset/pruned .spec.selector.matchLabels.app)" relabelled
  check "the ConfigMap is deleted" "$(count dropped kubectl -n pruned get configmaps)" 0
  remove_addon pruned
  check_consistently 5 "a removed add-on leaves its objects" one value pruned
  kubectl delete namespace pruned --wait=false
}

test_bootstrap() {
  local major name
  muster kubeconfig lab
  for major in 3 4; do
    name=helm$major
    use_helm "$major"
    values
    set_addon "{ name: \"$name\", namespace: \"$name\", chart: \"chart\", values: \"values.yaml\", mode: \"bootstrap\" }"
    edit_spec '.addons |= map(select(.name != "shop"))'
    apply_file
    check_eventually 120 "the add-on is handed over" HandedOver phase "$name"
    check_succeeds "Helm $major takes it over, and changes a field" \
      node exec s1 helm upgrade --install "$name" "$WORK/chart" --namespace "$name" --values "$WORK/values.yaml" --set value=upgraded
    values 'value: stale'
    check_succeeds "Muster accepts a later file" apply_file
    check_output "$name has been handed over"
    check_consistently 3 "it does not revert Helm's change" upgraded value "$name"
  done
}

test_gate() {
  { daemon_set healthy; } >"$WORK/healthy.yaml"
  { daemon_set sick; } >"$WORK/sick.yaml"
  node exec n2 install -D /dev/null /run/broken/sick
  set_addon '{ name: "healthy", files: ["healthy.yaml"] }'
  set_addon '{ name: "sick", files: ["sick.yaml"] }'
  apply_file
  check_eventually 90 "one add-on is ready" Ready phase healthy
  muster cluster pause lab
  edit_spec 'pool("worker"; .kubelet.maxPods = 90)'
  apply_file --yes
  node exec n3 install -D /dev/null /run/broken/healthy
  check_eventually 60 "it breaks after the rollout began" Progressing phase healthy
  muster cluster resume lab
  check_eventually 60 "the rollout waits for it" 1 count 'health gate: Pod default/healthy-.* on n3 is not Ready' muster describe cluster lab
  check_succeeds "a drain does not wait" muster node drain n1 --yes --timeout 2m
  check_succeeds "neither does the uncordon" muster node uncordon n1 --timeout 2m
  check "no kubelet was updated" "$(kubelet_setting n2 maxPods) $(kubelet_setting n3 maxPods)" "110 110"
  node exec n3 rm /run/broken/healthy
  check_succeeds "the rollout ends although the other add-on is still broken" muster wait cluster/lab --for condition=ConfigurationApplied --timeout 5m
  check "both kubelets are updated" "$(kubelet_setting n2 maxPods) $(kubelet_setting n3 maxPods) $(phase sick)" "90 90 Progressing"
  edit_spec '.addons |= map(select(.name | IN("sick", "healthy") | not))'
  apply_file
  kubectl delete daemonset sick healthy
}

test_broken() {
  sed -i.good 's|image: .*|image: registry.example.org/absent:1|' "$WORK/network-plugin.yaml"
  apply_file
  check_eventually 150 "the status reports a network plugin that cannot start" 9 status_code
  capture muster status
  check_output 'an add-on of lab is failing' 'network-plugin: Pod host-routes/.*(ErrImagePull|ImagePullBackOff)'
  mv "$WORK"/network-plugin.yaml{.good,}
  apply_file && until_ready
  wait_until_healthy 60
}

test_restore() {
  local snapshot since
  settings before | tee "$WORK/changed.yaml" >"$WORK/kept.yaml"
  set_addon '{ name: "changed", namespace: "changed", files: ["changed.yaml"] }'
  set_addon '{ name: "kept", namespace: "kept", files: ["kept.yaml"] }'
  apply_file && until_ready
  edit_value kept
  since=$EPOCHREALTIME snapshot=$(take_snapshot)
  settings after >"$WORK/changed.yaml"
  apply_file && until_ready
  check_succeeds "the cluster is restored" muster cluster restore lab --snapshot "$snapshot" --yes --timeout 6m
  forget_writes_since "$since"
  check_output 'are applied again: changed \(revision [0-9]+\)$'
  until_ready
  check "only that add-on is applied again" "$(value changed) $(value kept)" "after edited"
}

test_old-backup() {
  settings before >"$WORK/later.yaml"
  set_addon '{ name: "later", namespace: "later", files: ["later.yaml"] }'
  apply_file && until_ready
  back_up_fleet
  settings after >"$WORK/later.yaml"
  apply_file && until_ready
  restore_fleet n1 n2 n3
  use_helm 4
  muster cluster resume lab
  check_eventually 90 "the add-on is reported" 1 count 'later: .*differs from the backup' conditions
  check_eventually 60 "one that has not changed is ready" Ready phase network-plugin
  check "nothing is reverted" "$(value later)" after
  settings before >"$WORK/later.yaml"
  check_succeeds "the backup's file is not taken for unchanged" apply_file
  check_output 'update ConfigMap later/settings'
  until_ready
  check "it is applied" "$(value later)" before
}

test_endpoint() {
  pod_values() { local pod; for pod in $(kubectl -n client get pods -o name); do kubectl -n client exec "$pod" -- sh -c "echo \$value"; done | sort -u; }
  # shellcheck disable=SC2016 # a placeholder
  { settings '${MUSTER_ENDPOINT} ${MUSTER_POD_SUBNET}'; daemon_set client; } >"$WORK/client.yaml"
  settings https://192.0.2.11:6443 >"$WORK/literal.yaml"
  set_addon '{ name: "client", namespace: "client", files: ["client.yaml"] }'
  set_addon '{ name: "literal", namespace: "literal", files: ["literal.yaml"] }'
  roll_out
  check "the placeholders have their values" "$(value client)" "192.0.2.11:6443 10.244.0.0/16"
  edit_spec '.kubernetes.virtualIP = "192.0.2.100" | .kubernetes.endpoint = "192.0.2.100:6443"'
  check_succeeds "the endpoint changes" apply_file --yes
  check_output 'add-on literal keeps the old endpoint'
  RETRY_INTERVAL=0.2 require 400 "kubeadm-config has the new endpoint" sh -c \
    "'$HERE/node.sh' exec n1 kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system get configmap kubeadm-config -o yaml | grep -q 'Endpoint: 192.0.2.100'"
  check "by then the add-on's Pods use it" "$(pod_values)" "192.0.2.100:6443 10.244.0.0/16"
  wait_until_ready
}
