#!/bin/bash
# combined-hosts.sh [SECTION…]: combines OS updates, host settings and pool moves with each other, and with a pause, a rollout, a restore and
# a second cluster. The first cluster has 1 control plane and 3 workers, in 3 racks. Requires root.
#
#   domains          A patch waits for the end of a pause, and then takes one rack at a time
#   rollout          A proxy is rolled out while a node installs its updates, and the next patch uses it
#   move             A node gets the host settings of its new pool, and loses them when it moves back
#   withdrawn-move   A move that is withdrawn during its drain leaves the node with its old pool's host settings
#   failed-move      So does a move that is withdrawn after the new pool's host settings have failed
#   restore          A restore during a patch leaves dpkg intact, and does not bring back the labels and taints of a former pool
#   second-cluster   A removed worker forms another cluster with other host settings, and is patched while the first is paused
set -euo pipefail
SECTIONS=(domains rollout move withdrawn-move failed-move restore second-cluster)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"
# shellcheck source=tests/lab/apt-helpers.sh
. "$HERE/apt-helpers.sh"
install_packages tinyproxy-bin
NODES=(n1 n2 n3 n4)

# Publishes a package whose unpacking waits while the machine has /run/hang.
publish_tool() { # VERSION
  maintainer_script preinst <<<'while [ -e /run/hang ]; do touch /run/hanging; sleep 1; done; rm -f /run/hanging'
  deb_package lab lab-tool "$1"
  publish lab
}
set_up_packages() { # NODE
  use_suites "$1" lab
  node exec "$1" sh -c 'apt-get update && apt-get install --yes lab-tool' >>"$WORK/dpkg.log" 2>&1
}
tools() { local name; for name; do installed "$name" lab-tool; done | xargs; } # NODE…
wait_for_patch() { muster operation wait "$(last_patch .id)" --timeout 5m; }
wait_for_dpkg() { require 180 "dpkg is unpacking on $1" node exec "$1" test -e /run/hanging; } # NODE
apply_and_wait() { apply_file --yes --wait --timeout "${1:-3m}"; }                               # [TIMEOUT]
keepalive() { node exec "$1" cat /proc/sys/net/ipv4/tcp_keepalive_time; }                        # NODE
# shellcheck disable=SC2016 # for jq
list_in() { edit_spec '(.pools[].nodes[]? | select(.name == $name)) as $node | .pools[].nodes -= [$node] | pool($pool; .nodes += [$node])' --arg name "$1" --arg pool "$2"; } # NODE POOL
# Prints a node's pool, its sysctl, and its Node's label `gpu` and taints.
placement() { # NODE
  echo "$(muster get nodes -o json | jq -r --arg name "$1" '.items[] | select(.name == $name) | .pool') $(keepalive "$1")" \
    "$(kubectl get node "$1" -o json | jq -c '[.metadata.labels.gpu // empty, .spec.taints[]?.key]')"
}
IN_WORKER='worker 600 []' IN_GPU='gpu 300 ["yes","gpu"]'

test_domains() {
  local boot
  boot=$(boot_id n3)
  publish_tool 2
  node exec n3 touch /run/reboot-required
  node exec n1 sh -c 'echo $$ >/run/watch.pid; exec kubectl --kubeconfig /etc/kubernetes/admin.conf get nodes --watch -o json' >"$WORK/nodes.json" &
  muster cluster pause lab
  muster node patch "${NODES[@]}" --yes --no-wait
  check_consistently 20 "a paused cluster drains no node" / cordons
  capture muster describe operation "$(last_patch .id)"
  check_output paused
  muster cluster resume lab
  check_succeeds "the patch completes" wait_for_patch
  node exec n1 xargs -a /run/watch.pid kill
  check "all nodes have the update" "$(tools "${NODES[@]}")" "2 2 2 2"
  check "n3 has rebooted, and has kept its sysctl" "$(has_rebooted n3 "$boot") $(keepalive n3)" "yes 600"
  # shellcheck disable=SC2016 # for jq
  check "each rack was cordoned, and never with another" "$(jq -nr 'foreach inputs as $node ({};
    .[$node.metadata.name] = if $node.spec.unschedulable then $node.metadata.labels.rack else "" end; [.[]] | unique | add)' "$WORK/nodes.json" |
    sort -u | xargs)" "a b c"
}

test_rollout() {
  publish_tool 3
  node exec n2 touch /run/hang
  muster node patch n2 n3 --yes --no-wait
  wait_for_dpkg n2
  edit_spec ".host.proxy = { url: \"http://192.0.2.1:3128\", noProxy: [\"$(tools_image | cut -d/ -f1)\"] }"
  check_succeeds "a rollout is accepted while a node installs its updates" apply_file --yes
  node exec n2 rm /run/hang
  retry 120 apply_file --yes
  check_succeeds "the rollout completes" wait_until_ready
  check_succeeds "so does the patch" wait_for_patch
  publish_tool 4
  check_succeeds "the next patch completes" muster node patch n4 --yes --timeout 3m
  check "it went through the proxy" "$(grep -m1 -c lab-tool_4 "$WORK/proxy.log")" 1
  check "the nodes have their canaries' versions" "$(tools n2 n3 n4)" "3 3 4"
}

test_move() {
  list_in n4 gpu
  check_succeeds "the node moves" apply_and_wait
  check "it has the new pool's settings and package" "$(placement n4) $(installed n4 lab-driver)" "$IN_GPU 1"
  list_in n4 worker
  check_succeeds "the node moves back" apply_and_wait
  check "it has the old pool's settings" "$(placement n4)" "$IN_WORKER"
}

test_withdrawn-move() {
  workload pinned 1 0 n4
  list_in n4 gpu
  apply_file --yes --drain-timeout 10m
  require 120 "the drain has begun" is_cordoned n4
  check "the node has the new pool's sysctl" "$(keepalive n4)" 300
  list_in n4 worker
  check_succeeds "the rollout ends although the drain is blocked" apply_and_wait 1m
  kubectl delete deployment,poddisruptionbudget pinned
  check_eventually 90 "the node is uncordoned" / cordons
  check_eventually 45 "it has the old pool's settings" "$IN_WORKER" placement n4
  check_eventually 15 "the configuration counts as applied" True/Applied condition ConfigurationApplied
  check_succeeds "the cluster is ready" wait_until_ready 3m
}

test_failed-move() {
  list_in n4 broken
  check_fails "the move stops" apply_and_wait
  check_output 'no sysctl net.absent'
  list_in n4 worker
  check_succeeds "the previous file ends the rollout" apply_and_wait 1m
  check "the node has the old pool's settings" "$(placement n4)" "$IN_WORKER"
  check_succeeds "the cluster is ready" wait_until_ready 3m
}

test_restore() {
  local number since
  list_in n4 gpu
  apply_and_wait
  since=$EPOCHREALTIME number=$(take_snapshot)
  list_in n4 worker
  apply_and_wait
  publish_tool 5
  node exec n2 touch /run/hang
  muster node patch n2 --yes --no-wait
  wait_for_dpkg n2
  check_succeeds "the snapshot is restored" muster cluster restore lab --snapshot "$number" --yes --timeout 6m
  forget_writes_since "$since"
  node exec n2 rm /run/hang
  check_eventually 30 "dpkg has finished its work" 5 tools n2
  check_fails "the patch has ended" wait_for_patch
  check_output n2
  check "its node stays cordoned" "$(cordons)" n2/n2
  check_succeeds "the cluster file is applied again" apply_file --yes
  check_eventually 60 "the moved node has nothing of its former pool" "$IN_WORKER" placement n4
  check_succeeds "the node is patched again" muster node patch n2 --yes --timeout 3m
  check "it has the update, and dpkg's database is intact" "$(tools n2)$(node exec n2 dpkg --audit)" 5
  muster node uncordon n2
  check_eventually 60 "no cordon is left" / cordons
}

test_second-cluster() {
  local before
  check_succeeds "n4 is removed" muster node remove n4 --yes --timeout 4m
  edit_spec '.pools[].nodes |= map(select(.name != "n4"))'
  apply_file --yes
  to_json <"$WORK/cluster.yaml" | jq '.metadata.name = "dev" | .spec |= (.kubernetes.endpoint = "192.0.2.14:6443" | del(.host, .maintenanceDomain)
    | .pools = [{ name: "cp", role: "control-plane", host: { sysctls: { "net.core.somaxconn": 777 } } }])' >"$WORK/dev.yaml"
  muster cluster apply -f "$WORK/dev.yaml"
  retry 60 waiting_id n4
  muster node approve "$(waiting_id n4)" --cluster dev --pool cp --name n4 --yes
  muster wait cluster/dev --for control-planes=1 --timeout 5m
  check "it has only the second cluster's settings" \
    "$(node exec n4 sh -c 'cat /proc/sys/net/core/somaxconn /proc/sys/net/ipv4/tcp_keepalive_time; ls /etc/muster/proxy.env 2>/dev/null; :' | xargs)" "777 $ORIGINAL"
  publish_tool 6
  before=$(tools n3)
  muster cluster pause lab
  muster node patch n3 n4 --yes --no-wait
  check_eventually 180 "the second cluster is patched" 6 tools n4
  check "the paused one is not" "$(tools n3)" "$before"
  muster cluster resume lab
  check_eventually 120 "it follows after the pause" 6 tools n3
  check_eventually 120 "no cordon is left" / cordons
}

cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: v1.34.3
    endpoint: "192.0.2.11:6443"
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  maintenanceDomain: rack
  host: { sysctls: { net.ipv4.tcp_keepalive_time: 600 } }
  pools:
    - { name: cp, role: control-plane, nodes: [{ name: n1, labels: { rack: c } }] }
    - name: worker
      role: worker
      maxUnavailable: 3
      nodes: [{ name: n2, labels: { rack: b } }, { name: n3, labels: { rack: a } }, { name: n4, labels: { rack: b } }]
    - name: gpu
      role: worker
      labels: { gpu: "yes" }
      taints: ["gpu:NoSchedule"]
      host: { packages: [lab-driver], sysctls: { net.ipv4.tcp_keepalive_time: 300 } }
      nodes: []
    - { name: broken, role: worker, host: { sysctls: { net.absent: 1 } }, nodes: [] }
END
create_apt_key
deb_package lab lab-driver 1
publish_tool 1
machines "${NODES[@]}"
ORIGINAL=$(keepalive n4)
serve_repository
printf 'Listen 192.0.2.1\nPort 3128\nTimeout 600\nLogLevel Connect\n' >"$WORK/tinyproxy.conf"
background tinyproxy -d -c "$WORK/tinyproxy.conf" >"$WORK/proxy.log" 2>&1
retry 10 in_lab curl -sf "$APT_URL"
for_each set_up_packages "${NODES[@]}"
serve
apply "$WORK/given.yaml" "${NODES[@]}"
agents "${NODES[@]}"
muster wait cluster/lab --for control-planes=1,workers=3 --timeout 10m 2>&1 | tail -n 1
wait_for_observer
run_sections
if is_selected second-cluster; then verify_cluster 1 2; else verify_cluster 1 3; fi
