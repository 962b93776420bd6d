#!/bin/bash
# convert.sh [power-cuts] [SECTION…]: converts a 1.33.4 cluster with Kubespray's layout, by the commands of its guide. Requires root.
#
# No workload may restart, and the API must never be away for 5 s through the worker's local proxy. The sections then manage the cluster:
#
#   replacement  The first control plane, which was the endpoint, is destroyed and replaced.
#   upgrade      The nodes are upgraded to 1.34.3 from plain binaries.
#   restore      A snapshot from before the conversion is refused, and a later one is restored.
#
# With `power-cuts`, each control plane loses power at another point of its etcd's replacement, and only the named sections run.
set -euo pipefail
SECTIONS=(replacement upgrade restore) TO=1.34.3 POWER_CUTS=''
# shellcheck disable=SC2034 # for tests/run
VARIANTS=(power-cuts)
if [ "${1:-}" = power-cuts ]; then POWER_CUTS=1; shift; fi
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/features/import/kubespray-layout.sh
. "$HERE/features/import/kubespray-layout.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"
# shellcheck source=tests/lab/guide-helpers.sh
. "$HERE/guide-helpers.sh"
PLANES=(n1 n2 n3) WORKERS=(n4) GUIDE=docs/provisioning/kubespray.md VIRTUAL_IP=192.0.2.100
# The machines have Muster's packages, so `type_on` needs no repository.
RELEASE_URL=''

# Runs the commands below a heading of the guide, with the lab's names.
follow_guide() { # HEADING
  commands_in $GUIDE "$1" | sed -E "s/\bnode([1-4])\b/n\1/g; s/\bold\b/lab/g; s/192\.0\.2\.10\b/$VIRTUAL_IP/
    s/--to v[0-9.]+/--to v$TO/; s|https://dl\.k8s\.io[^']*|${BINARIES_URL:-}|; /cluster (apply|convert|upgrade)/{/--dry-run/!s/\$/ --yes/}" | type_on s1
}
# Prints the identity of each Pod and container, except for the static Pods and kube-proxy, which a conversion restarts.
workloads() {
  kubectl get pods --all-namespaces -o json | jq -r '.items[] | select(.metadata.labels | .tier != "control-plane" and .["k8s-app"] != "kube-proxy") |
    "\(.metadata.name) \(.metadata.uid) \([.status.containerStatuses[]?.containerID])"'
}
# Prints the settings that the kubelets run with, without the one path that changes.
kubelet_settings() {
  local name
  for name in n1 n2 n3 n4; do
    kubectl get --raw "/api/v1/nodes/$name/proxy/configz" | jq -S '.kubeletconfig | del(.authentication.x509.clientCAFile)'
  done
}
member_ids() { etcdctl member list -w json | jq -c '[.members[] | [.name, .ID, .isLearner]] | sort'; }
dns_deployment() { kubectl -n kube-system get deployment coredns -o 'jsonpath={..image}'; kubectl -n kube-system get services -o name; }
# Sets PLANES, because an earlier section may have replaced one.
find_planes() { mapfile -t PLANES < <(kubectl get nodes -l node-role.kubernetes.io/control-plane -o name | cut -d/ -f2); }
check_cluster() { # [VERSION]
  verify_cluster 3 1 "$@"
  check "CoreDNS is still Kubespray's" "$(dns_deployment)" "$DNS"
  check_no_drift
}

create_cluster() {
  local server
  server_host s1 &
  server=$!
  kubespray_cluster "${PLANES[*]}" "${WORKERS[*]}"
  wait "$server"
  observe_through_proxy n4
  workload stays 1 0 n4
  serve
  allow_ssh n1 n2 n3 n4
}

adopt() {
  local name
  follow_guide 'Import the cluster'
  follow_guide 'Adopt the machines'
  for name in n1 n2 n3 n4; do check_eventually 60 "Muster proposes to adopt $name" yes describe_matches "$name" 'muster node adopt'; done
  follow_guide 'Complete the adoption'
}

# Cuts a machine's power as soon as a condition holds on it, and restores it.
cut_power_when() { # NODE CONDITION
  node exec "$1" timeout 10m sh -c "until $2; do sleep 0.02; done"
  node off "$1"
  touch "$WORK/cut-$1"
  sleep 5
  node on "$1"
}

convert_with_power_cuts() {
  local job jobs=()
  cut_power_when n1 '[ -L /etc/systemd/system/etcd.service ]' & jobs+=($!)
  cut_power_when n2 '! systemctl --quiet is-active etcd' & jobs+=($!)
  cut_power_when n3 '[ -e /etc/kubernetes/manifests/etcd.yaml ]' & jobs+=($!)
  follow_guide 'Convert the cluster'
  for job in "${jobs[@]}"; do wait "$job"; done
  check "each control plane lost power" "$(count cut- ls "$WORK")" 3
}

convert() {
  local before since
  check_fails "the first control plane cannot stay the endpoint" muster cluster convert lab --dry-run
  check_output "every node would depend on n1"
  before=$(workloads) since=$(date +%s)
  follow_guide 'Convert the cluster' 2>&1 | tee "$WORK/conversion.txt"
  check "the plan warns against Kubespray" "$(count 'do not run Kubespray' cat "$WORK/conversion.txt")" 2
  check "it names the file that new control planes need" "$(count 'needs /etc/kubernetes/kubescheduler-config.yaml:' cat "$WORK/conversion.txt")" 2
  check "no workload was restarted" "$(diff <(echo "$before") <(workloads))" ""
  check_longest_outage api 5 "$since"
}

check_converted() {
  local name endpoint=$VIRTUAL_IP:6443
  check "the conversion's snapshot is pinned" "$(count 'pinned .upgrade' muster get snapshots --cluster lab)" 1
  check "etcd has the same three voters" "$(member_ids)" "$MEMBERS"
  check "the kubelets have the same settings" "$(diff <(echo "$SETTINGS") <(kubelet_settings))" ""
  for name in "${PLANES[@]}"; do
    check "the etcd service of $name is masked" "$(node exec "$name" systemctl is-enabled etcd || true)" masked
    check "its static Pod has the service's settings" "$(flag_of "$name" etcd election-timeout)" 5000
  done
  for name in n1 n2 n3 n4; do
    check "$name has kubeadm's PKI directory" "$(node exec "$name" stat -c %F /etc/kubernetes/pki)" directory
    check "its kubelet reads kubeadm's file" "$(flag_of "$name" kubelet config)" /var/lib/kubelet/config.yaml
  done
  check "kubeadm-config has a local etcd" "$(config_map_field kubeadm-config ClusterConfiguration '[.certificatesDir, (.etcd | keys)]')" \
    '["/etc/kubernetes/pki",["local"]]'
  check "the ConfigMaps and the worker name the virtual IP" "$(published_endpoints) $(server_in n4 kubelet)" "$endpoint $endpoint $endpoint $endpoint"
  node exec s1 cat /root/cluster.yaml >"$WORK/cluster.yaml"
  check "the exported file changes nothing" "$(apply_file 2>&1 | grep -c '^cluster/lab unchanged')" 1
  check_succeeds "repeating the conversion succeeds" muster cluster convert lab
  check_output "nothing to convert"
  check_cluster
}

test_replacement() {
  local id
  follow_guide 'Prepare for new machines'
  destroy n1
  empty_machine n5
  id=$(pending_id n5)
  replace() { muster node replace n1 --with "$id" --name n5 --powered-off "$@"; }
  retry 180 replace --dry-run
  replace --yes
  muster wait cluster/lab --for control-planes=3,workers=1 --timeout 8m
  check "the new member has the cluster's settings" "$(flag_of n5 etcd election-timeout)" 5000
  check_cluster
}

test_upgrade() {
  local name
  find_planes
  delete_workloads
  follow_guide 'Upgrade Kubernetes'
  for name in "${PLANES[@]}"; do
    check "$name has kubeadm's etcd image" "$(count "image: $(image etcd "$K8S_LAB/../$TO")\$" node exec "$name" cat /etc/kubernetes/manifests/etcd.yaml)" 1
  done
  check "the worker's own binary was replaced" "$(node exec n4 /usr/local/bin/kubelet --version)" "Kubernetes v$TO"
  check_cluster "v$TO"
}

test_restore() {
  local number since version
  version=$(kubectl version -o json | jq -r .serverVersion.gitVersion)
  check_fails "an earlier snapshot is refused" muster cluster restore lab --snapshot "$EARLY_SNAPSHOT" --yes
  check_output "before the cluster's conversion"
  create_secret before
  since=$(date +%s)
  number=$(take_snapshot)
  create_secret after
  muster cluster restore lab --snapshot "$number" --yes
  wait_until_ready 8m
  forget_writes_since "$since"
  check "etcd has the snapshot's data" "$(kubectl get secrets -o name)" secret/before
  check_cluster "$version"
}

section "a cluster with Kubespray's layout"
create_cluster
# n1 is replaced later.
CONTROL_PLANE=n2
DNS=$(dns_deployment) MEMBERS=$(member_ids) SETTINGS=$(kubelet_settings)
section "import and adoption"
adopt
EARLY_SNAPSHOT=$(take_snapshot)
muster cluster snapshot pin lab "$EARLY_SNAPSHOT"
section "conversion"
if [ -n "$POWER_CUTS" ]; then convert_with_power_cuts; else convert; fi
check_converted
[ -z "$POWER_CUTS" ] || [ $# -gt 0 ] || exit 0
if is_selected upgrade; then "$HERE/prepare.sh" "$TO"; serve_binaries "$TO"; fi
run_sections
