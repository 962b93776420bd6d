# shellcheck shell=bash
# shellcheck disable=SC2034 # standing.sh reads the variables
# Changes the configuration of a running cluster. The section `encryption` cannot be undone. Run it with standing.sh.
#
#   refusals     A disruptive change needs --yes, and an immutable field cannot change.
#   settings     One `apply` changes an API server flag, a SAN, a patch, the kubelets and kube-proxy. Repeating it restarts nothing.
#   bad-flag     With --no-trial-start, an API server that rejects a flag is rolled back within 60 s of its second crash.
#   bad-kubelet  A kubelet that rejects a setting is rolled back.
#   bad-proxy    A configuration that kube-proxy rejects is rolled back.
#   encryption   Encryption at rest is enabled, and its key is rotated. A key that stored data needs cannot be removed.
#   drift        Local changes block a rollout until the cluster file has them, or --overwrite-drift discards them.
#   cancel-proxy A rollout that is cancelled while kube-proxy restarts restores kube-proxy's configuration.
#   config-map   A manual edit of kubeadm-config does not reach a node through an unrelated change.
#   node-down    A change of kube-proxy ends without a Node that is down, or names it.
STANDING_CLUSTER=small
SECTIONS=(refusals settings bad-flag bad-kubelet bad-proxy encryption drift cancel-proxy config-map node-down)

generation() { cluster_field .configuration.generation; }

test_refusals() {
  local before
  before="$(generation) $(config_map_versions)"
  edit_spec 'flag("apiServer"; "event-ttl"; "3h") | pool("worker"; .labels.shelf = "s1")'
  check_succeeds "a dry run succeeds" apply_file --dry-run
  check_output 'event-ttl.*\(control-plane restart\)' 'shelf.*\(immediate\)'
  capture apply_file
  check "a disruptive change is refused without --yes" "$((STATUS != 0))" 1
  check_output --yes
  revert_file
  edit_spec '.kubernetes.serviceSubnet = "10.112.0.0/12"'
  check_fails "another service subnet is refused" apply_file --yes
  check_output serviceSubnet
  revert_file
  edit_spec '.kubeadm.cluster.etcd.local.dataDir = "/var/lib/other"'
  check_fails "another data directory for etcd is refused" apply_file --yes
  check_output 'immutable.*dataDir'
  revert_file
  check "nothing was stored or changed" "$(generation) $(config_map_versions)" "$before"
  check_succeeds "the old file is accepted without --yes" apply_file
  check_output unchanged
}

# The lab's kube-proxy image copies its configuration at the start, so the copy shows what the process has read.
# shellcheck disable=SC2016 # for the machine's shell
proxy_configuration() { node exec "$1" sh -c 'cat "/proc/$(pgrep -nx kube-proxy)/root/tmp/config.conf"' | to_json | jq -r "$2"; } # NODE JQ-FILTER

test_settings() {
  local name before
  kubectl -n kube-system get configmap kube-proxy -o json | sed 's/configSyncPeriod: [0-9a-z]*/configSyncPeriod: 14m0s/' | kubectl replace -f -
  echo '[{"op": "add", "path": "/spec/containers/0/command/-", "value": "--v=1"}]' >"$WORK/scheduler-patch.json"
  edit_spec 'flag("apiServer"; "profiling"; "false")
    | .kubeadm.cluster.apiServer.certSANs = ["api.site.example"]
    | .kubeadm.kubelet.podPidsLimit = 4096
    | .kubeadm.proxy.iptables.syncPeriod = "25s"
    | .kubeadm.init.patches.directory = "/etc/kubernetes/patches"
    | file("/etc/kubernetes/patches/kube-scheduler+json.json"; "scheduler-patch.json")'
  check_succeeds "the change is accepted" apply_file --yes
  check_output 'profiling.*\(control-plane restart\)' 'api\.site\.example.*\(control-plane restart\)' \
    'podPidsLimit.*\(kubelet restart\)' 'syncPeriod.*\(kube-proxy restart\)'
  wait_until_ready
  check "the API server runs with the flag" "$(flag_of n1 kube-apiserver profiling)" false
  check "it serves the new name" "$(serves_name n1 api.site.example)" 1
  check "the scheduler runs with its patch, once" "$(flag_of n1 kube-scheduler v)" 1
  for name in n1 n2 n3; do
    check "the kubelet of $name has the setting" "$(kubelet_setting "$name" podPidsLimit)" 4096
    check "kube-proxy on $name has the setting and the hand edit" \
      "$(proxy_configuration "$name" '.iptables.syncPeriod + " " + .configSyncPeriod')" "25s 14m0s"
  done
  check "kubeadm-config has the flag and the name" \
    "$(config_map_field kubeadm-config ClusterConfiguration '.apiServer | [(.extraArgs[] | select(.name == "profiling").value), .certSANs[]]')" \
    '["false","api.site.example"]'
  check "kubelet-config has the setting" "$(config_map_field kubelet-config kubelet .podPidsLimit)" 4096
  check "no cordon is left" "$(cordons)" /
  check "the nodes report the current generation" "$(muster get nodes -o json | jq -r '.items[].configurationGeneration' | sort -u)" "$(generation)"
  check "the configuration counts as applied" "$(count '^ConfigurationApplied True/' conditions)" 1
  check_no_drift

  before="$(generation) $(config_map_versions) $(processes n1 n2 n3)"
  check_succeeds "repeating the command succeeds" apply_file --yes
  check_output unchanged
  wait_until_ready
  check "it changes and restarts nothing" "$(generation) $(config_map_versions) $(processes n1 n2 n3)" "$before"
}

# Prints "TIME LOG" for each container that has logged the text as an error, until the manifest no longer has it. Then prints "TIME restored".
watch_api_server_crashes() { # TEXT
  # shellcheck disable=SC2016 # for the machine's shell
  node exec n1 timeout 300 sh -c 'until grep -qs "$0" "$1"; do sleep 0.2; done
    until [ -s "$1" ] && ! grep -qs "$0" "$1"; do
      grep -ls "$0.* is unknown" /var/log/pods/kube-system_kube-apiserver-*/*/*.log | sed "s/^/$(date +%s) /"
      sleep 0.5
    done
    echo "$(date +%s) restored"' "$1" "$MANIFESTS/kube-apiserver.yaml"
}

test_bad-flag() {
  local before plugins seconds
  before=$(config_map_versions) plugins=$(flag_of n1 kube-apiserver enable-admission-plugins)
  edit_spec 'flag("apiServer"; "enable-admission-plugins"; "NodeRestriction,NoSuchPlugin")'
  watch_api_server_crashes NoSuchPlugin >"$WORK/crashes" 2>/dev/null 8>&- &
  apply_file --yes --no-trial-start
  check_fails "the rollout stops" wait_until_ready
  check_output 'NoSuchPlugin.* is unknown'
  retry 5 grep restored "$WORK/crashes"
  # If the rollback follows the second crash before the watcher has seen it, the first crash counts.
  seconds=$(awk '$2 == "restored" { print $1 - crashed } !seen[$2]++ && ++crashes <= 2 { crashed = $1 }' "$WORK/crashes")
  check "the manifest was restored $seconds s after the second crash, within 60 s" "$((seconds <= 60))" 1
  check "the old API server is ready" "$(kubectl get --raw /readyz) $(flag_of n1 kube-apiserver enable-admission-plugins)" "ok $plugins"
  check "the ConfigMaps were never changed" "$(config_map_versions)" "$before"
  revert_file
  check_succeeds "the old file makes the cluster ready" roll_out
}

test_bad-kubelet() {
  local before name
  before=$(config_map_versions)
  edit_spec 'pool("worker"; .kubelet.tlsCipherSuites = ["TLS_NO_SUCH_CIPHER"])'
  apply_file --yes
  check_fails "the rollout stops" wait_until_ready
  check_output 'n[23]' 'TLS_NO_SUCH_CIPHER not supported'
  for name in n2 n3; do
    check "$name has the old configuration" "$(count TLS_NO_SUCH_CIPHER node exec "$name" cat "$KUBELET_CONFIG")" 0
    check_eventually 15 "its kubelet runs with it" null kubelet_setting "$name" tlsCipherSuites
  done
  check "the ConfigMaps were never changed" "$(config_map_versions)" "$before"
  revert_file
  check_succeeds "the old file makes the cluster ready" roll_out
  check_eventually 15 "the worker is uncordoned" / cordons
}

ready_proxies() { kubectl -n kube-system get daemonset kube-proxy -o 'jsonpath={.status.updatedNumberScheduled} {.status.numberReady}'; }

test_bad-proxy() {
  local before
  before=$(config_map_field kube-proxy config.conf .)
  edit_spec '.kubeadm.proxy.iptables.masqueradeBit = 99'
  apply_file --yes
  check_fails "the rollout stops" wait_until_ready
  check_output kube-proxy 'MasqueradeBit: Invalid value'
  check "the ConfigMap is restored" "$(config_map_field kube-proxy config.conf .)" "$before"
  check_eventually 60 "kube-proxy runs on all nodes again" "3 3" ready_proxies
  revert_file
  check_succeeds "the old file makes the cluster ready" roll_out
}

keys_on_node() { node exec n1 grep -o 'key[12]\b' /etc/kubernetes/encryption/config.yaml | xargs; }
# Prints what Muster shows and stores.
muster_data() {
  muster get clusters lab -o json; muster events -o json; muster logs node/n1
  node exec n1 journalctl --no-pager --all --unit muster-agent
  node exec s1 sh -c 'journalctl --no-pager --all --unit muster; find /var/lib/muster -type f -exec cat {} + || true'
}

test_encryption() {
  create_secret plain
  write_encryption key1
  edit_spec encryption
  roll_out
  create_secret first
  check "a new Secret is encrypted in etcd" "$(stored_prefix first)" k8s:enc:secretbox:v1:key1
  check "an old Secret is readable" "$(stored_prefix plain) $(read_secret plain)" "k8s plain"
  check "only root can read the keys" "$(node exec n1 stat -c %a /etc/kubernetes/encryption/config.yaml)" 600

  write_encryption key2 key1
  roll_out
  create_secret second
  check "the added key encrypts" "$(stored_prefix second)" k8s:enc:secretbox:v1:key2
  check "the old key still decrypts" "$(stored_prefix first) $(read_secret first)" "k8s:enc:secretbox:v1:key1 first"

  write_encryption key2
  check_fails "a key that a Secret needs cannot be removed" roll_out
  check_output key1
  check "the node still has both keys" "$(keys_on_node) $(read_secret first)" "key2 key1 first"

  kubectl get secrets -A -o json | kubectl replace -f -
  roll_out
  check "after all Secrets are rewritten, it can" "$(keys_on_node)" key2
  check "all Secrets are readable" "$(read_secret plain) $(read_secret first) $(read_secret second)" "plain first second"
  muster_data >"$WORK/muster-data"
  check "Muster shows no key, and stores none unsealed" "$(grep -acFf <(cat "$WORK"/key?.key) "$WORK/muster-data")" 0
}

test_drift() {
  local before name
  for name in n2 n3; do add_kubelet_settings_by_hand "$name" 'maxPods: 250' 'systemReserved: { memory: 200Mi }'; done
  add_flags_by_hand n1 kube-apiserver --oidc-issuer-url=https://login.site.example --oidc-client-id=kubernetes
  check_drift oidc-issuer-url oidc-client-id maxPods systemReserved
  before=$(generation)
  edit_spec 'flag("scheduler"; "profiling"; "false") | pool("worker"; .kubelet.registryPullQPS = 6)'
  check_fails "a rollout that would drop them is refused" apply_file --yes
  check_output 'login\.site\.example' 'maxPods.*250'
  check "nothing was stored" "$(generation)" "$before"
  add_keep_lines
  roll_out
  check "the change is rolled out" "$(flag_of n1 kube-scheduler profiling) $(kubelet_setting n2 registryPullQPS)" "false 6"
  check "the flags are kept" "$(flag_of n1 kube-apiserver oidc-issuer-url) $(flag_of n1 kube-apiserver oidc-client-id)" "https://login.site.example kubernetes"
  check "the kubelet settings are kept" "$(kubelet_setting n2 maxPods) $(kubelet_setting n2 systemReserved.memory)" "250 200Mi"
  check "they have not spread to another pool" "$(kubelet_setting n1 maxPods)" 110
  check_no_drift

  add_kubelet_settings_by_hand n2 'registryBurst: 21'
  add_flags_by_hand n1 kube-scheduler --kube-api-burst=123
  check_drift kube-api-burst registryBurst
  edit_spec 'flag("scheduler"; "profiling"; "true") | pool("worker"; .kubelet.registryPullQPS = 7)'
  roll_out --overwrite-drift
  check "--overwrite-drift discards the flag" "$(flag_of n1 kube-scheduler profiling)/$(flag_of n1 kube-scheduler kube-api-burst)" true/
  check "it discards the kubelet setting" "$(kubelet_setting n2 registryPullQPS) $(kubelet_setting n2 registryBurst)" "7 10"
  check "the previous manifest is kept" "$(has_previous_file n1 kube-api-burst=123)" yes
  check "the previous kubelet configuration is kept" "$(has_previous_file n2 'registryBurst: 21')" yes
  check_no_drift
}

proxy_field() { kubectl -n kube-system get daemonset kube-proxy -o json | jq -c "$1"; } # JQ-FILTER
is_proxy_restarting() { [ "$(proxy_field .spec.minReadySeconds)" = 5 ]; }

test_cancel-proxy() {
  local before
  before=$(config_map_field kube-proxy config.conf .)
  edit_spec '.kubeadm.proxy.iptables.masqueradeBit = 99'
  apply_file --yes
  retry 60 is_proxy_restarting
  cancel_operation configuration-change
  check_eventually 30 "the DaemonSet is restored" null proxy_field .spec.minReadySeconds
  check "the ConfigMap is restored" "$(config_map_field kube-proxy config.conf .)" "$before"
  check_eventually 60 "kube-proxy runs on all nodes again" "3 3" ready_proxies
  revert_file
  check_succeeds "the old file makes the cluster ready" roll_out
}

test_config-map() {
  edit_spec 'flag("scheduler"; "kube-api-qps"; "60")'
  roll_out
  kubectl -n kube-system get configmap kubeadm-config -o json | sed -E 's/(kube-api-qps\\n *value: [^0-9]*)60/\177/' | kubectl replace -f -
  edit_spec 'flag("scheduler"; "kube-api-burst"; "120")'
  check_fails "an unrelated change is refused" roll_out
  check_output 'manual ConfigMap edits.*kube-api-qps'
  check "the scheduler keeps the file's value" "$(flag_of n1 kube-scheduler kube-api-qps)" 60
  roll_out --overwrite-drift
  check "--overwrite-drift discards the edit" "$(flag_of n1 kube-scheduler kube-api-qps) $(flag_of n1 kube-scheduler kube-api-burst)" "60 120"
  check_no_drift
}

test_node-down() {
  node exec n2 systemctl stop kubelet
  edit_spec '.kubeadm.proxy.iptables.syncPeriod = "21s"'
  apply_file --yes
  kubectl wait node/n2 --for condition=Ready=Unknown --timeout 2m
  capture muster wait cluster/lab --for condition=ConfigurationApplied --timeout 20s
  # The DaemonSet controller may replace the Pods in any order. Once it takes n2's, that uses up maxUnavailable.
  if [ "$(proxy_configuration n1 .iptables.syncPeriod) $(proxy_configuration n3 .iptables.syncPeriod)" = "21s 21s" ]; then
    check "the rollout ends without the Node" "$STATUS" 0
  else
    # `muster status` reports what a rollout waits for only after 30 minutes.
    capture muster describe cluster lab
    check_output 'Node n2 is not Ready'
  fi
  check "the status names the stopped kubelet" "$({ muster status -o json || true; } | first_problem | grep -c '^KubeletDown: .*n2')" 1
  node exec n2 systemctl start kubelet
  wait_until_ready
  check_eventually 60 "the Node gets the change when it returns" 21s proxy_configuration n2 .iptables.syncPeriod
}
