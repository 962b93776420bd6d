#!/bin/bash
# adopt.sh [SECTION…]: adopts a 1.33.4 cluster that plain kubeadm created without controlPlaneEndpoint. Requires root.
#
# The server comes from the signed apt repository, and the commands from the adoption guide, which must include the README's.
# The import must print a cluster file that describes the cluster, and the control plane and the worker must be adopted without a
# restart of any container. The sections then manage the cluster:
#
#   idle           Muster sends few requests, and starts no Pod.
#   snapshot       An etcd snapshot is taken.
#   renewal        The certificates are renewed.
#   configuration  An API server flag and a kubelet setting are added. The existing ones stay.
#   upgrade        Both nodes are upgraded to 1.34.3.
#   rotation       The CAs are rotated.
#   endpoint       The cluster gains a controlPlaneEndpoint: a load balancer.
#
# The adoption, the upgrade and the rotation must cause no warning event, and no problem other than a notice.
set -euo pipefail
SECTIONS=(idle snapshot renewal configuration upgrade rotation endpoint) TO=1.34.3
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/guide-helpers.sh
. "$HERE/guide-helpers.sh"
PLANES=(n1) WORKERS=(n2) GUIDE=docs/provisioning/import-cluster.md

boot() { SHARE=$([ "$1" != s1 ] || echo "$WORK") node up "$1"; }                                               # MACHINE
follow_guide() { commands_in $GUIDE "$1" | sed 's/\bcp1\b/n1/g; s/\bw1\b/n2/g; s/\bold\b/lab/g' | type_on s1; } # HEADING

create_cluster() {
  for_each boot s1 n1 n2
  replace_etcd_image newer
  node exec n1 sh -c 'cat >/root/kubeadm.yaml' <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
bootstrapTokens: [{ token: $KUBEADM_TOKEN }]
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $KUBERNETES
networking: { podSubnet: 10.244.0.0/16 }
apiServer:
  extraArgs:
    - { name: event-ttl, value: 3h }
    - { name: audit-policy-file, value: /var/lib/audit/policy.yaml }
    - { name: audit-log-path, value: /var/lib/audit/log }
  extraVolumes: [{ name: audit, hostPath: /var/lib/audit, mountPath: /var/lib/audit }]
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
maxPods: 99
END
  node exec n1 install -D -m 600 /dev/stdin /var/lib/audit/policy.yaml <<'END'
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [ResponseStarted, ResponseComplete]
rules: [{ level: Metadata }]
END
  run_kubeadm n1 init --config /root/kubeadm.yaml
  kubectl apply -f - <"$WORK/network-plugin.yaml" >/dev/null
  kubeadm_join n2
  check "the cluster has no controlPlaneEndpoint" "$(count controlPlaneEndpoint config_map kubeadm-config)" 0
  wait_for_ready_nodes 2
  wait_for_observer
  kubectl wait pods --all --all-namespaces --for condition=Ready --timeout 2m >/dev/null
}

# Prints the ID and PID of every container and sandbox, and the kubelets' PIDs.
containers() { local name; for name in n1 n2; do node exec "$name" sh -c 'ctr -n k8s.io tasks list | sort; pgrep -x kubelet'; done; }
check_original_settings() {
  check "the API server has its flag" "$(flag_of n1 kube-apiserver event-ttl)" 3h
  check "both kubelets have their setting" "$(kubelet_setting n1 maxPods) $(kubelet_setting n2 maxPods)" "99 99"
  check "the cluster still has no controlPlaneEndpoint" "$(count controlPlaneEndpoint config_map kubeadm-config)" 0
}

# Runs a command, and samples the status every second until 20 s after it. A user's pending decision is no fault.
check_quiet() { # DESCRIPTION COMMAND…
  local since sampler
  since=$(muster events -o json | jq '[.items[]?.sequence | tonumber] | max // 0')
  while :; do muster status -o json 2>/dev/null | jq -c .verdict || true; sleep 1; done >"$WORK/samples" &
  sampler=$!
  "${@:2}"
  sleep 20
  kill "$sampler"
  echo "$(wc -l <"$WORK/samples") samples:"
  jq -r '.sentence' "$WORK/samples" | uniq -c
  check "$1 causes no problem" "$(jq -r '.problems[]? | select(.severity | IN("notice", "decide") | not) | "\(.what): \(.reason)"' "$WORK/samples" | sort -u)" ""
  check "$1 causes no warning" \
    "$(muster events -o json | jq -r --argjson since "$since" '.items[] | select(.type == "Warning" and (.sequence | tonumber) > $since) | "\(.reason): \(.message)"')" ""
}

install_server() {
  commands_in README.md 'Adopt your kubeadm cluster' >"$WORK/readme-commands"
  check "the guide has all of the README's commands" "$(grep -vxFf <(sed 's/^ *//' "$TOP/$GUIDE") "$WORK/readme-commands")" ""
  allow_ssh n1 n2
  serve_release
  add_repository s1 apt
  commands_in $INSTALLATION 'Install and start' | type_on s1
}

adopt() {
  local before
  before=$(containers; config_map_versions)
  follow_guide 'Import the cluster'
  node exec s1 cat /root/cluster.yaml >"$WORK/imported.yaml"
  cat "$WORK/imported.yaml"
  check "the printed file has the flag and the kubelet setting" \
    "$(to_json <"$WORK/imported.yaml" | jq -r '.spec.kubeadm | "\(.cluster.apiServer.extraArgs[]? | select(.name == "event-ttl").value) \(.kubelet.maxPods)"')" "3h 99"
  apply "$WORK/imported.yaml"
  check "applying it changes nothing" "$(grep -c '^cluster/lab unchanged' "$WORK/apply.txt")" 1

  follow_guide 'Enrol the machines'
  check_eventually 60 "Muster proposes to adopt n1" yes describe_matches n1 'muster node adopt'
  check_eventually 60 "Muster proposes to adopt n2" yes describe_matches n2 'muster node adopt'
  check "it never proposes a reset" "$({ muster status; muster describe node n1; muster describe node n2; } 2>&1 | grep -c 'kubeadm reset')" 0
  follow_guide 'Adopt the machines'
  check_succeeds "repeating the adoption succeeds" muster node adopt n1 n2
  check_succeeds "the cluster matches the file" wait_until_ready 2m
  check_no_drift
  check "no container or kubelet was restarted, and no ConfigMap changed" "$(diff <(echo "$before") <(containers; config_map_versions; echo))" ""
}

test_idle() {
  local first seconds=60
  sleep 30
  first=$(node exec n1 sh -c 'wc -l </var/lib/audit/log')
  sleep $seconds
  node exec n1 tail -n "+$((first + 1))" /var/lib/audit/log | jq -c 'select(.userAgent // "" | test("^muster"))' >"$WORK/requests"
  jq -r '"\(.verb) \(.requestURI | sub("\\?.*"; ""))"' "$WORK/requests" | sort | uniq -c | sort -rn
  check "Muster sends at most 2.5 requests per second" "$(jq -s "length > 0 and length / $seconds <= 2.5" "$WORK/requests")" true
  check "it changes nothing" "$(jq -r 'select(.verb | IN("get", "list", "watch") | not) | .requestURI' "$WORK/requests")" ""
}

test_snapshot() {
  muster cluster snapshot take lab
  muster cluster snapshot export lab "$WORK/lab.tar"
  tar -xf "$WORK/lab.tar" -C "$WORK" etcd.db
  check "the snapshot has the worker's Node" "$(grep -aqF /registry/minions/n2 "$WORK/etcd.db" && echo yes)" yes
}

has_new_serial() { local serial; serial=$(served_certificate n1 -serial) && [ "$serial" != "$1" ] && echo yes; } # SERIAL

test_renewal() {
  local before
  before=$(served_certificate n1 -serial)
  muster cluster renew lab --timeout 4m
  check_eventually 30 "the API server serves a new certificate" yes has_new_serial "$before"
  wait_until_ready
}

test_configuration() {
  edit_spec 'flag("apiServer"; "profiling"; "false") | .kubeadm.kubelet.podPidsLimit = 4096'
  roll_out
  check "the API server has the new flag" "$(flag_of n1 kube-apiserver profiling)" false
  check "both kubelets have the new setting" "$(kubelet_setting n1 podPidsLimit) $(kubelet_setting n2 podPidsLimit)" "4096 4096"
  check_original_settings
  check_no_drift
}

test_upgrade() {
  files
  run_upgrade() {
    begin
    until_done 10
    check "both kubelets are new when Muster reports success" "$(count " v$TO\$" kubectl get nodes --no-headers)" 2
  }
  check_quiet "the upgrade" run_upgrade
  check_original_settings
  check_no_drift
}

test_rotation() {
  local before
  before=$(served_certificate n1 -serial)
  check_quiet "the rotation" muster cluster rotate-ca lab --yes --timeout 12m
  check "the API server serves a new certificate" "$(has_new_serial "$before")" yes
  refresh_observer
}

test_endpoint() {
  local endpoint=192.0.2.1:6443
  check_fails "no control plane can be added yet" muster node join-command --cluster lab --role control-plane --node-name n3
  check_output "has no controlPlaneEndpoint"
  edit_spec ".kubernetes.endpoint = \"$endpoint\""
  roll_out
  check "the ConfigMaps name the load balancer" "$(published_endpoints)" "$endpoint $endpoint $endpoint"
  check "so do admin.conf and the worker's kubelet.conf" "$(server_in n1 admin) $(server_in n2 kubelet)" "$endpoint $endpoint"
  check "a control plane can be added" "$(count "$endpoint" muster node join-command --cluster lab --role control-plane --node-name n3)" 1
  check_no_drift
}

section "a cluster that plain kubeadm creates"
create_cluster
section "import and adoption"
install_server
check_quiet "the adoption" adopt
start_balancer
run_sections
if is_selected upgrade; then verify_upgraded ''; else verify_cluster 1 1; fi
