#!/bin/bash
# agent-upgrade.sh [SECTION…]: upgrades agents that run under systemd, with releases that a throwaway key has signed. Requires root.
#
# The cluster `lab` has the control plane n1, with a virtual IP, and the worker n2. The cluster `second` has only n3, whose agent is
# packaged until the section `paused` or `restore`. Needs `tests/prepare.sh minisign`.
#
#   upgrade    No process of the cluster restarts, the virtual IP stays, and the packaged agent is listed and left.
#   revert     An agent that cannot connect is reverted, and the operation stops at the canary until it is retried.
#   bad-check  The control plane refuses an agent that connects, but fails keepalived's health check.
#   paused     A paused cluster waits, while the other is upgraded.
#   rotation   A CA rotation moves a DNS replica, but not during a pause. The agents are upgraded in its first and last pass.
#   rollout    The agents are upgraded during a configuration change.
#   power-cut  The canary loses power during its trial, and right after the rename, with and without a sync.
#   restore    The cluster is restored during the canary's trial, and the second cluster is upgraded meanwhile.
#   salvage    A restore that begins during the control plane's trial waits for it, and saves that member's data.
set -euo pipefail
SECTIONS=(upgrade revert bad-check paused rotation rollout power-cut restore salvage)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/rotate-ca-helpers.sh
. "$HERE/rotate-ca-helpers.sh"
# shellcheck source=tests/lab/virtual-ip-helpers.sh
. "$HERE/virtual-ip-helpers.sh"
VIP=192.0.2.100 PROGRAM=/usr/local/bin/muster-agent TRIAL=/usr/local/bin/.muster-agent.trial RELEASE=$WORK/release
PLANES=(n1) WORKERS=(n2)

# --- Releases

agent_binary() { cat "$WORK/release_agent"; printf '\n%s %s' "$1" "$(tail -n 1 "$WORK/release.pub")"; } # VERSION
# Signs standard input as the release $VERSION.
publish() {
  cat >"$RELEASE/muster-agent"
  minisign -S -s "$WORK/release.key" -m "$RELEASE/muster-agent" -t "muster-agent $VERSION $(uname -m)"
}
# Publishes the next version, and sets VERSION. The counter is a file, because each section runs in a subshell.
next_release() {
  echo >>"$WORK/releases"
  VERSION=0.1.$(wc -l <"$WORK/releases")
  agent_binary "$VERSION" | publish
}
install_binary() { agent_binary "$2" | node exec "$1" install /dev/stdin "${3:-$PROGRAM}"; } # NODE VERSION [PATH]

upgrade_agents() { muster fleet agent upgrade "$RELEASE" --yes --timeout 3m "$@"; }
# Starts the upgrade of `lab`, and sets OPERATION.
start_upgrade() { OPERATION=$(upgrade_agents --cluster lab --no-wait -o json "$@" | jq -er .id); } # [NODE]
await_operation() { muster operation wait "$OPERATION" --timeout 3m; }

# --- The machines, asked without Muster

agent_pid() { node exec "$1" systemctl show --property MainPID --value muster-agent; } # NODE
# Prints the version of each running agent. A process whose binary was replaced has none.
versions() { # NODE…
  local name
  for name; do node exec "$name" sh -c "\"\$(readlink /proc/$(agent_pid "$name")/exe)\" version" | cut -d' ' -f2; done | xargs
}
check_upgraded() { # NODE…
  local name
  for name; do
    check_eventually 30 "$name runs $VERSION" "$VERSION" versions "$name"
    check "$name keeps no other copy" "$(count 'trial|^update$' node exec "$name" ls -A /usr/local/bin /var/lib/muster-agent)" 0
  done
}
# Prints the PIDs of all containers, and of the services around them.
workloads() {
  local name
  for name in n1 n2; do
    node exec "$name" sh -c 'ctr -n k8s.io tasks list | grep RUNNING | sort; systemctl show -p MainPID kubelet containerd muster-agent muster-virtual-ip'
  done | xargs
}
trials() { count 'starting the trial' node exec "$1" journalctl -u muster-agent || true; } # NODE
dns_replicas() { kubectl -n kube-system get pods -l k8s-app=kube-dns -o json | jq -r "[.items[] | $1] | sort | join(\" \")"; } # JQ-FILTER
# Starts an upgrade, and suspends the canary's agent at that step.
suspend_canary() { # trial|rename
  local watcher
  # shellcheck disable=SC2016 # for the machine's shell
  node exec n2 timeout 90 nice -n -20 sh -ec 'until pgrep -f "^$1" >/dev/null; do sleep 0.1; done
    while [ "$0" = rename ] && [ -e "$1" ]; do sleep 0.005; done
    kill -STOP "$2"' "$1" "$TRIAL" "$(agent_pid n2)" &
  watcher=$!
  start_upgrade
  wait "$watcher"
}

# --- Sections

test_upgrade() {
  local before packaged start=$EPOCHREALTIME
  before=$(workloads) packaged=$(versions n3)
  holders $VIP >"$WORK/holders"
  next_release
  check_succeeds "the fleet is upgraded" upgrade_agents
  check_output 'not upgrading n3: a package owns'
  check_upgraded n1 n2
  check "the packaged agent is left" "$(versions n3) $(trials n3)" "$packaged 0"
  # keepalived gives up the address after 3 failed checks, which are 2 s apart.
  check_consistently 12 "the virtual IP has stayed" n1 cat "$WORK/holders"
  check "no container or service has restarted" "$(workloads)" "$before"
  check_longest_outage api 2 "$start"
  check_outages "$start"
}

test_revert() {
  local before old tried
  before=$(workloads) old=$(versions n1 n2) tried=$(trials n1)
  next_release
  install_binary n2 "$VERSION" /opt/offline-agent
  printf '#!/bin/sh\nexec unshare --net /opt/offline-agent "$@"\n' | publish
  start_upgrade
  check_fails "the upgrade stops" await_operation
  check_output 'n2.*did not connect within'
  check_succeeds "the new agent has tried to connect" node exec n2 journalctl -u muster-agent --since -1min -n 1 --grep 'cannot attach'
  check "it has ended" "$(count offline-agent node exec n2 ps -e)" 0
  check_consistently 5 "the control plane gets no trial" "$tried" trials n1
  check "both run their old agents" "$(versions n1 n2)" "$old"
  check "no container or service has restarted" "$(workloads)" "$before"
  check_succeeds "the canary still takes other work" muster node restart-kubelet n2 --timeout 1m

  agent_binary "$VERSION" | publish
  start_upgrade
  muster operation retry "$OPERATION"
  check_succeeds "a retry installs the repaired release" await_operation
  check_upgraded n1 n2
}

test_bad-check() {
  local old
  old=$(versions n1)
  holders $VIP >"$WORK/holders"
  next_release
  install_binary n1 "$VERSION" /var/tmp/agent
  # shellcheck disable=SC2016 # for the machine's shell
  printf '#!/bin/sh\n[ "$1" != virtual-ip ] && exec /var/tmp/agent "$@"\n' | publish
  start_upgrade n1
  check_fails "the upgrade stops" await_operation
  check_output 'health check of the virtual IP'
  check "the old agent runs" "$(versions n1)" "$old"
  check "the virtual IP has stayed" "$(<"$WORK/holders")" n1
  muster operation cancel "$OPERATION" --yes
}

enable_self_update_on_n3() {
  if node exec n3 test -e "$PROGRAM"; then return; fi
  install_binary n3 0.1.0
  node exec n3 systemctl restart muster-agent
  check_eventually 30 "n3 can update itself" yes describe_matches n3 'Self-update.*enabled'
}

test_paused() {
  local old client
  old=$(versions n1 n2)
  enable_self_update_on_n3
  muster cluster pause lab
  next_release
  upgrade_agents &
  client=$!
  check_upgraded n3
  check_consistently 10 "the paused cluster keeps its agents" "$old" versions n1 n2
  muster cluster resume lab
  wait "$client"
  check_upgraded n1 n2
}

upgrade_during_rotation() { # [OPTION…]
  local client before
  before=$(key_digests)
  next_release
  rotate "$@" &
  client=$!
  has_new_keys() { [ "$(key_digests)" != "$before" ]; }
  require 180 "the rotation changes the control plane" has_new_keys
  check_succeeds "the agents are upgraded" upgrade_agents
  wait "$client"
  check_upgraded n1 n2
}
test_rotation() {
  local replicas start=$EPOCHREALTIME
  check "both DNS replicas are on the control plane" "$(dns_replicas .spec.nodeName)" "n1 n1"
  replicas=$(dns_replicas .metadata.name)
  save_credentials retired-first
  muster cluster pause lab
  rotate --until reissue --no-wait
  check_consistently 10 "no replica moves during a pause" "$replicas" dns_replicas .metadata.name
  muster cluster resume lab
  upgrade_during_rotation --until reissue
  check "one has moved" "$(dns_replicas .spec.nodeName)" "n1 n2"
  refresh_observer
  upgrade_during_rotation
  check_outages "$start"
  check_rotated
}

test_rollout() {
  next_release
  edit_spec 'flag("apiServer"; "event-ttl"; "2h") | .kubeadm.kubelet.maxPods = 99'
  apply_file --yes
  start_upgrade
  check "the rollout has not reached the worker" "$(count 'maxPods: 99' node exec n2 cat "$KUBELET_CONFIG")" 0
  check_succeeds "the upgrade ends" await_operation
  wait_until_ready
  check "the rollout has ended" "$(flag_of n1 kube-apiserver event-ttl) $(kubelet_setting n2 maxPods)" "2h 99"
  check_upgraded n1 n2
}

# After a boot, the API still shows the Pods' earlier status.
has_started_pods() { # NODE
  [ "$(node exec "$1" pgrep -cx pause)" = "$(count . kubectl get pods -A --field-selector "spec.nodeName=$1" -o name)" ]
}
cut_power() { # trial|rename [sync]
  local installed
  installed=$(versions n2)
  next_release
  [ "$1" = trial ] || installed=$VERSION
  require 120 "the canary has started its Pods" has_started_pods n2
  suspend_canary "$1"
  check "at the $1, $installed is installed" "$(node exec n2 "$PROGRAM" version)" "muster-agent $installed"
  [ -z "${2:-}" ] || node exec n2 sync /usr/local/bin
  node off n2
  check "the control plane still waits" "$(count "^$VERSION$" versions n1)" 0
  node on n2
  check_succeeds "the upgrade ends after a power cut at: $*" await_operation
  check_upgraded n1 n2
  check "the agent has not failed since the boot" "$(node exec n2 systemctl show --property NRestarts --value muster-agent)" 0
  echo "trials since the boot: $(count 'starting the trial' node exec n2 journalctl -b -u muster-agent)"
}
test_power-cut() {
  cut_power trial
  cut_power rename
  cut_power rename sync
  wait_until_healthy 180
}

test_restore() {
  local number old restoring taken=$EPOCHREALTIME
  number=$(take_snapshot) old=$(versions n1)
  enable_self_update_on_n3
  next_release
  suspend_canary trial
  muster cluster restore lab --snapshot "$number" --yes --timeout 5m >"$WORK/restore.txt" 2>&1 &
  restoring=$!
  check_fails "the restore ends the upgrade" await_operation
  check_output restore
  check_succeeds "the other cluster is upgraded meanwhile" upgrade_agents
  check_output 'not upgrading n1.*being restored'
  check_upgraded n3
  node exec n2 kill -CONT "$(agent_pid n2)"
  wait "$restoring" || { cat "$WORK/restore.txt"; false; }
  forget_writes_since "$taken"
  check "the control plane has its old agent" "$(versions n1)" "$old"
  check_succeeds "the command can be repeated" upgrade_agents
  check_upgraded n1 n2
  check_succeeds "the cluster is healthy" wait_until_healthy 180
}

test_salvage() {
  local number taken=$EPOCHREALTIME
  number=$(take_snapshot)
  kubectl create configmap newer-than-snapshot
  next_release
  # A trial that is slow, and fails.
  printf '#!/bin/sh\nsleep 20\n' | publish
  start_upgrade n1
  require 60 "the control plane's agent is on trial" node exec n1 pgrep -f "^/bin/sh $TRIAL"
  check_succeeds "the cluster is restored" muster cluster restore lab --snapshot "$number" --yes --timeout 6m
  check_output 'n1 has newer data'
  forget_writes_since "$taken"
  check "the later write is gone" "$(count newer-than-snapshot kubectl get configmaps)" 0
  check_succeeds "the cluster is healthy" wait_until_healthy 180
}

# --- Setup

cluster_file() { # NAME ENDPOINT-SETTING POOLS
  cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: $1 }
spec:
  kubernetes:
    version: $KUBERNETES
    $2
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools: [$3]
END
}
unpackaged_machine() { node up "$1"; install_binary "$1" 0.1.0; } # NODE
set_up() {
  section "form the clusters"
  mkdir "$RELEASE"
  minisign -GW -s "$WORK/release.key" -p "$WORK/release.pub" >/dev/null
  strip -o "$WORK/release_agent" "$BIN/release_agent"
  serve
  for_each unpackaged_machine n1 n2
  machine n3
  # The package's own binary has no release key, which alone would keep it from updating.
  install_binary n3 0.1.0 /usr/bin/muster-agent
  cluster_file second 'endpoint: "192.0.2.13:6443"' '{ name: cp, role: control-plane, count: 1, nodes: [{ name: n3, address: 192.0.2.13 }] }'
  apply "$WORK/given.yaml" n3
  cluster_file lab "virtualIP: $VIP" '{ name: cp, role: control-plane, count: 1, nodes: [{ name: n1 }] },
    { name: worker, role: worker, count: 1, nodes: [{ name: n2 }] }'
  apply "$WORK/given.yaml" n1 n2
  record_holders $VIP "$WORK/holders"
  agents n1 n3
  # The worker joins after the DNS replicas have been scheduled.
  muster wait cluster/lab --for control-planes=1 --timeout 6m
  wait_for_observer
  agent n2
  wait_until_ready
  muster wait cluster/second --for ready --timeout 4m
  wait_until_healthy 180
}

set_up
run_sections
verify_cluster 1 1
