#!/bin/bash
# interrupted-join.sh FAULT…: joins one more control plane per fault and interrupts it. Each join must complete without a command.
#
#   learner    The agent is killed while its etcd member is a learner. A feature gate gives kubeadm the phase order of 1.29 to 1.32.
#   power-cut  The machine loses power just after its member has been promoted, and with it the files that the kubelet does not fsync.
#   server     Muster's only server is down from the last step until kubeadm has exited. Requires 1.34 or later.
#   kubeadm    kubeadm fails after the promotion. Afterwards the test stops etcd's quorum, and resets each machine.
#
# The endpoint is the address of n1. With three or more control planes, Muster must still warn before it stops that one.
set -euo pipefail
# shellcheck source=tests/common.sh
. "$(dirname "$0")/../../../common.sh"
VARIANTS=(learner power-cut server kubeadm)
for fault in "${@:-}"; do is_among "$fault" "${VARIANTS[@]}" || usage; done
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
mapfile -t NODES < <(seq -f n%g $(($# + 1)))

on_condition() { node exec "$NODE" timeout 240 sh -c "until $1; do sleep 0.02; done; ${2:-}"; } # CONDITION [COMMAND]
is_voter() { is_among "$NODE" "$(members)"; }
wait_for_promotion() {
  on_condition '[ -e /etc/kubernetes/manifests/etcd.yaml ]'
  RETRY_INTERVAL=0.05 retry 240 is_voter
}

cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes: { version: $KUBERNETES, endpoint: "192.0.2.11:6443" }
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools: [{ name: cp, role: control-plane, nodes: [$(printf '{ name: %s }, ' "${NODES[@]}")] }]
  kubeadm:
    join: { timeouts: { tlsBootstrap: 45s } }
    $([[ " $* " != *" learner "* ]] || echo 'cluster: { featureGates: { ControlPlaneKubeletLocalMode: false } }')
END
machines "${NODES[@]}"; serve; apply "$WORK/given.yaml" "${NODES[@]}"
agent n1
muster wait node/n1 --for phase=Ready --timeout 5m
wait_for_observer

NODE=n1
for fault; do
  NODE=n$((${NODE#n} + 1)) member=''
  section "$NODE joins, and is interrupted: $fault"
  agent "$NODE"
  case $fault in
  learner) on_condition '[ -e /etc/kubernetes/manifests/etcd.yaml ]' 'systemctl kill --signal KILL muster-agent' ;;
  power-cut)
    wait_for_promotion
    member=$(member_id "$NODE")
    # Whether they reach the disk in time is a race, so the test forces the worse outcome.
    node exec "$NODE" sh -c 'cd /var/lib/kubelet/pki && truncate --size 0 kubelet.crt kubelet.key && sync kubelet.crt kubelet.key'
    node off "$NODE"
    node on "$NODE"
    ;;
  server)
    on_condition 'pgrep -f "[s]kip-phases=preflight,control" >/dev/null'
    kill_server
    member=$(member_id "$NODE")
    on_condition '! pgrep -f "[s]kip-phases=preflight,control" >/dev/null'
    serve
    ;;
  kubeadm)
    # The last step takes about a second, so the trigger must be in place before the promotion.
    on_condition '[ -e /etc/kubernetes/manifests/etcd.yaml ] && pkill -f "^/usr/bin/kubeadm join --config.*skip-phases=preflight"'
    member=$(member_id "$NODE")
    ;;
  esac
  muster wait cluster/lab --for "control-planes=${NODE#n}" --timeout 6m
  [ -z "$member" ] || check "the promoted member is still the same" "$(member_id "$NODE")" "$member"
  [ "$fault" != kubeadm ] || check "the failed step was resumed" "$(count "StepFailed +$NODE.*a retry resumes the step" muster events)" 1
done
muster events | grep -E 'Warning|JoinStarted|Retried' || true
check "no kubelet has requested its client certificate" "$(count client-kubelet kubectl get csr)" 0
check "no node was locked" "$(count NodeLocked muster events)" 0
verify_cluster "${#NODES[@]}" 0

if [ "${#NODES[@]}" -ge 3 ]; then
  section "the endpoint depends on n1"
  # Without a terminal, the commands print their question and change nothing.
  capture muster node reboot n1
  check_output 'Reboot n1\?.*endpoint'
  capture muster node reboot n2
  check "the question for another control plane has no warning" "$(grep -c 'Reboot n2?' "$WORK/output") $(grep -c endpoint "$WORK/output")" "1 0"
  # The version does not exist, so the plan also has a blocker.
  capture muster cluster upgrade lab --to "${KUBERNETES%.*}.99" --dry-run
  check_output 'warning: .*(endpoint.*n1|n1.*endpoint)'
fi
[[ " $* " == *" kubeadm "* ]] || exit 0

reset_machine() { node exec "$1" sh -c 'systemctl stop muster-agent; exec muster-agent reset --yes "$@"' reset "${@:2}"; } # NODE [--force]
wait_until_healthy 90
section "etcd hangs on all machines but n1, so the cluster has no quorum"
for name in "${NODES[@]:1}"; do node exec "$name" pkill -STOP '^etcd'; done
check_eventually 90 "the quorum is reported as lost" False/QuorumLost condition EtcdQuorum
check "the status names it first" "$({ muster status -o json || true; } | first_problem | cut -d: -f1)" EtcdQuorum
check "the status is not healthy" "$(status_code)" 9
for name in "${NODES[@]:1}"; do node exec "$name" pkill -CONT '^etcd'; done
wait_until_healthy 120

section "a user resets all machines"
for ((left = $#; left > 0; left--)); do
  reset_machine "${NODES[left]}"
  check "the member of ${NODES[left]} was removed first" "$(members)" "${NODES[*]:0:left}"
  check "its data is deleted" "$(node exec "${NODES[left]}" ls -A /var/lib/etcd)" ""
done
check "the last member is not reset" "$(reset_machine n1 2>&1 | grep -c 'last one.*--force')" 1
check_eventually 60 "no acknowledged write is lost" 0 lost_writes
reset_machine n1 --force
check "a forced reset keeps the data" "$(node exec n1 sh -c 'grep -lr /registry/configmaps/observer /var/lib/muster-etcd-backup/member-*/wal | wc -l')" 1
