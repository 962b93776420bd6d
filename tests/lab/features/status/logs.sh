# shellcheck shell=bash
# shellcheck disable=SC2034 # standing.sh reads the variables
# Reads the logs of machines with `muster logs --unit`. Run it with standing.sh.
#
#   journal      The journal of a worker is read and followed, and each read is audited.
#   static-pods  The logs of static Pods are read without an API, a kubelet or a runtime.
#   refusals     Disconnected and locked machines serve no logs.
STANDING_CLUSTER=small
SECTIONS=(journal static-pods refusals)

read_log() { muster logs "$1" --unit "$2" | tail -n 3 | cut -c1-200; } # NODE UNIT
has_audit_records() { [ "$(count 'ReadUnitLog.* on node n2' muster fleet audit list)" = "$1" ]; } # NUMBER
serves_logs() { read_log "$1" kubelet >/dev/null && echo yes; } # NODE
journal() { node exec "$1" journalctl --unit "$2" --lines 1000 --output short-unix --no-hostname --quiet | cut -d' ' -f2-; } # NODE UNIT
follow() { node exec s1 timeout "$1" muster logs n2 --unit kubelet --follow --since 1s || [ $? = 124 ]; } # SECONDS

test_journal() {
  local following
  node exec n2 sh -c 'systemctl stop kubelet; journalctl --sync'
  check "the last lines are those of the journal" "$(muster logs n2 --unit kubelet | tail -n 20)" "$(journal n2 kubelet | tail -n 20)"
  check "older lines are left out" "$(muster logs n2 --unit kubelet --since 2999-01-01 2>/dev/null)" ""
  check_succeeds "the runtime's log is read" read_log n2 containerd
  check_output 'containerd\[[0-9]+\]'
  check_succeeds "the kernel's log is read" read_log n2 kernel
  check_fails "a worker has no etcd" muster logs n2 --unit etcd
  check_output 'no static Pod etcd'
  check_succeeds "each read is audited" has_audit_records 5

  follow 15 >"$WORK/followed" & following=$!
  retry 10 has_audit_records 6
  node exec n2 systemctl start kubelet
  wait $following
  check "a new line arrives once" "$(grep -c 'Started kubelet.service' "$WORK/followed")" 1
  for _ in 1 2 3 4; do follow 2 >/dev/null; done
  check_succeeds "readers that have left make room for others" read_log n2 kubelet
}

test_static-pods() {
  local pair
  node exec n1 sh -c 'systemctl stop kubelet containerd; pkill -KILL ^kube-apiserver'
  check_fails "the API is down" kubectl get nodes
  for pair in 'etcd:"level"' kube-{apiserver,controller-manager,scheduler}:'\.go:[0-9]+\]'; do
    check_succeeds "the log of ${pair%%:*} is read" read_log n1 "${pair%%:*}"
    check_output "${pair#*:}"
  done
  node exec n1 systemctl start containerd kubelet
}

test_refusals() {
  node exec n2 systemctl stop muster-agent
  retry 60 describe_matches n2 'AgentConnected +False'
  check_fails "a disconnected machine is refused" muster logs n2 --unit kubelet
  check_output 'not connected'
  node exec n2 systemctl start muster-agent
  check_eventually 60 "it serves logs again after it has reconnected" yes serves_logs n2
  muster node lock n2
  check_fails "a locked machine is refused" muster logs n2 --unit kubelet
  check_output locked
  muster node unlock n2
}
