#!/bin/bash
# topology.sh [SECTION…]: labels, moves and updates the nodes of a dual-stack cluster with two control planes and three workers.
# Each machine has IPv6 and a second link. Requires root.
#
#   addresses   Nodes get an address of each family, from the default routes or their pool's subnets
#   facts       The table, the API and the metrics show what the machines run, also after a change and a reboot
#   labels      Labels from the cluster file and an inventory reach the Nodes, and outlast a kubelet's restart
#   etcd        The status warns while both etcd members share a rack
#   domains     A rollout finishes one rack before it begins the next
#   move        A worker moves to another pool with its settings, and stays in its pool if they fail
set -euo pipefail
SECTIONS=(addresses facts labels etcd domains move)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/two-links.sh
. "$HERE/two-links.sh"
ZONE=topology.kubernetes.io/zone

label() { kubectl get node "$1" -o json | jq -r --arg key "$2" '.metadata.labels[$key] // "none"'; }       # NODE KEY
field() { muster get nodes -o json | jq -r --arg name "$1" ".items[] | select(.name == \$name) | $2"; }     # NODE JQ-FILTER
max_pods() { kubectl get node "$1" -o 'jsonpath={.status.capacity.pods}'; }                                 # NODE
series() { in_lab curl -sf "http://$SERVER_ADDRESS:9080/metrics" | grep -F -- "$1" | sed 's/.* //'; }       # NAME-AND-LABELS
notices() { { muster status -o json || true; } | jq -r '.verdict.problems[]? | .kind'; }
set_label() { edit_spec "(.pools[].nodes[]? | select(.name == \"$1\")).labels[\"$2\"] = \"$3\""; } # NODE KEY VALUE
# Records each change of a Node in $WORK/nodes.json, until `stop_watch`.
watch_nodes() {
  rm -f "$WORK/nodes.json"
  node exec n1 sh -c 'echo $$ >/run/watch.pid; exec kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes --watch -o json' >"$WORK/nodes.json" &
  retry 30 test -s "$WORK/nodes.json"
}
stop_watch() { node exec n1 xargs -a /run/watch.pid kill; }

test_addresses() {
  local n
  for n in 3 4; do check "n$n has the addresses of both default routes" "$(addresses n$n)" "192.0.2.1$n 2001:db8::1$n"; done
  for n in 1 2 5; do check "n$n has an address from its pool's subnet" "$(addresses n$n)" "198.51.100.1$n 2001:db8::1$n"; done
  check "the etcd member of n2 uses that subnet" "$(count 'n2, https://198.51.100.12:2380' etcdctl member list)" 1
}

test_facts() {
  local info boot
  info=$(kubectl get node n3 -o json | jq -r '.status.nodeInfo | "\(.osImage)|\(.kernelVersion)|\(.kubeletVersion)"')
  check "the API agrees with the Node" "$(field n3 '.preflight | "\(.os)|\(.kernel)|\(.kubeletVersion)"')" "$info"
  check "the link has its speed" "$(field n3 .preflight.linkSpeeds.eth0)" "$(node exec n3 cat /sys/class/net/eth0/speed)"
  capture muster get nodes -o wide
  check_output "^n3 .* $KUBERNETES .* containerd://[0-9]"
  check "both links and the OS are reported" "$(field n3 '[.preflight.linkSpeeds[]] | length') $(field n3 '.preflight.os[:6]')" "2 Debian"
  node exec n3 sed -i --follow-symlinks 's/^PRETTY_NAME=.*/PRETTY_NAME="Next 14"/' /etc/os-release
  check_eventually 60 "an upgrade of the OS is reported" "Next 14" field n3 .preflight.os
  check_eventually 10 "the metrics count it" 1 series 'muster_node_versions{cluster="lab",component="os",version="Next 14"}'
  node exec n3 sh -c 'systemctl stop muster-agent; sed -i --follow-symlinks "s/Next 14/Next 15/" /etc/os-release; sync -f /'
  boot=$(boot_id n3)
  node off n3; node on n3
  check_eventually 90 "a reboot into another OS is reported" "Next 15" field n3 .preflight.os
  check "the machine has rebooted" "$(has_rebooted n3 "$boot")" yes
  check_eventually 10 "the metrics drop the old one" 0 series 'muster_node_versions{cluster="lab",component="os",version="Next 14"}'
  wait_until_healthy 180
}

test_labels() {
  check "a node's own labels override those of its pool" "$(label n3 rack) $(label n3 team) $(label n4 team) $(label n3 "$ZONE")" "b own pool one"
  set_label n3 "$ZONE" two
  edit_spec '(.pools[].nodes[]? | select(.name == "n3")).labels |= del(.team)'
  check_succeeds "new labels need no confirmation" apply_file
  check_eventually 30 "a changed label reaches the Node" two label n3 "$ZONE"
  check_eventually 30 "a deleted label gives way to the pool's" pool label n3 team
  watch_nodes
  check_succeeds "the kubelet restarts" muster node restart-kubelet n3 --timeout 5m
  stop_watch
  check "it never returns to the zone of its join" "$(jq -r "select(.metadata.name == \"n3\") | .metadata.labels[\"$ZONE\"]" "$WORK/nodes.json" | sort -u)" two
  printf 'name,hostname,rack,nodeLabel.node-role.kubernetes.io/edge\nn4,n4,Row 9,yes\n' >"$WORK/inventory.csv"
  check_succeeds "an inventory is imported" muster node import "$WORK/inventory.csv" --cluster lab
  check_eventually 30 "its rack reaches the joined Node" Row-9 label n4 rack
  check_eventually 30 "so does a label that a kubelet may not set" yes label n4 node-role.kubernetes.io/edge
  apply_file
  check_eventually 30 "the cluster file removes that label again" none label n4 node-role.kubernetes.io/edge
  check_eventually 30 "and restores the rack" a label n4 rack
}

test_etcd() {
  check_eventually 60 "the status has no notice for members in two racks" "" notices
  set_label n2 rack a
  apply_file
  check_eventually 30 "it has one for members in one rack" EtcdInOneDomain notices
  check_succeeds "that is no failure" muster status
  check_output '2 of the 2 etcd members of lab share the domain rack=a'
  revert_file
  apply_file
  check_eventually 30 "the notice ends" "" notices
}

test_domains() {
  # A node with a failing DNS replica would go first, and earlier sections have restarted n3.
  wait_for_observer
  wait_until_healthy 180
  # Without domains, both pools would begin at once with n3 and n5.
  edit_spec 'pool("worker"; .kubelet.maxPods = 90) | pool("storage"; .kubelet.maxPods = 90)'
  watch_nodes
  check_succeeds "the rollout completes" roll_out
  check_output 'one rack at a time'
  stop_watch
  check "all workers have the setting" "$(max_pods n3) $(max_pods n4) $(max_pods n5)" "90 90 90"
  # shellcheck disable=SC2016 # for jq
  jq -nr 'foreach inputs as $node ({}; .[$node.metadata.name] = if $node.spec.unschedulable then $node.metadata.labels.rack else "" end;
    [.[]] | sort | add | select(. != ""))' "$WORK/nodes.json" | uniq >"$WORK/racks"
  check "rack a was cordoned before rack b, and never with it" "$(tr -s ab <"$WORK/racks" | uniq | xargs)" "a b"
  check "both nodes of rack a were cordoned together" "$(count '^aa$' cat "$WORK/racks")" 1
}

test_move() {
  local uid
  uid=$(kubectl get node n4 -o 'jsonpath={.metadata.uid}')
  # shellcheck disable=SC2016 # for jq
  edit_spec '(.pools[].nodes[]? | select(.name == "n4")) as $node | pool("worker"; .nodes -= [$node]) | .pools += [{ name: "gpu", role: "worker",
    labels: { gpu: "yes" }, taints: ["gpu:NoSchedule"], kubelet: { cgroupDriver: "cgroupfs" }, nodes: [$node] }]'
  check_fails "a pool with another cgroup driver is refused" apply_file --yes
  check_output 'n4 cannot move to pool gpu, which has another kubelet.cgroupDriver'
  edit_spec 'pool("gpu"; .kubelet = { maxPods: 50, tlsCipherSuites: ["TLS_NO_SUCH_CIPHER"] })'
  check_fails "settings that the kubelet refuses stop the move" roll_out
  check_output TLS_NO_SUCH_CIPHER
  check "n4 stays in its pool, with its labels" "$(field n4 .pool) $(label n4 team) $(label n4 gpu)" "worker pool none"
  edit_spec 'pool("gpu"; .kubelet = { maxPods: 50 })'
  watch_nodes
  check_succeeds "the corrected move completes" roll_out
  check_output 'move n4 to another pool'
  stop_watch
  check "n4 has the new pool's settings and labels" "$(field n4 .pool) $(max_pods n4) $(label n4 gpu) $(label n4 team) $(label n4 rack)" "gpu 50 yes none a"
  check "it is the same Node" "$(kubectl get node n4 -o 'jsonpath={.metadata.uid}')" "$uid"
  check "it got the taint while it was cordoned" "$(jq -r 'select(.metadata.name == "n4") |
    "\(.spec.unschedulable // false)/\(any(.spec.taints[]?; .key == "gpu"))"' "$WORK/nodes.json" | uniq | tail -n 3 | xargs)" "true/false true/true false/true"
  # No setting changes now, so there is no new generation.
  # shellcheck disable=SC2016 # for jq
  edit_spec '(.pools[].nodes[]? | select(.name == "n4")) as $node | pool("gpu"; .nodes = []) | pool("worker"; .nodes += [$node])'
  check_succeeds "the node moves back" roll_out
  check "it has its old settings and labels, and no taint" \
    "$(field n4 .pool) $(max_pods n4) $(label n4 gpu) $(label n4 team) $(kubectl get node n4 -o 'jsonpath={.spec.taints}')" "worker $(max_pods n3) none pool "
  edit_spec '.pools |= map(select(.name != "gpu"))'
  check_succeeds "the empty pool is deleted" roll_out
}

section "a dual-stack cluster"
two_link_machines n1 n2 n3 n4 n5
serve
apply "$HERE/features/topology/topology.yaml" n1 n2 n3 n4 n5
agents n1 n2 n3 n4 n5
check_eventually 180 "a machine without an address in its pool's subnets does not join" yes \
  describe_matches n5 'no IPv4 address in the nodeSubnets of pool storage'
muster wait cluster/lab --for control-planes=1 --timeout 10m 2>&1 | tail -n 1
edit_spec 'pool("storage"; .nodeSubnets += ["198.51.100.0/24"])'
apply_file >/dev/null
muster wait cluster/lab --for control-planes=2,workers=3 --timeout 10m 2>&1 | tail -n 1
wait_for_observer
run_sections
verify_cluster 2 3
