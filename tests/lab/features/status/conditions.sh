#!/bin/bash
# conditions.sh [CASE… | quiet [MINUTES]]: breaks a cluster of three control planes and a worker in one way after another, and repairs it. Requires root.
#
# Within 60 s of each fault, `muster status` must exit non-zero with the cause as its first problem, and the cluster must have the
# expected condition. After the repair, both must clear without a command. The default is every case except `quiet`:
#
#   quorum-lost  etcd-member-down  etcd-near-quota  etcd-no-space  api-server-crash-loop  endpoint-down  schedulers-stopped
#   controller-managers-stopped  dns-down  node-deleted  kubelet-stopped  machine-off  etcd-crash-loop  disk-full
#   rbac-deleted     Muster must restore its own RBAC
#   quiet [MINUTES]  For 30 minutes by default, a healthy cluster must raise no problem and add no entry to the Raft log
set -euo pipefail
SECTIONS=(quorum-lost etcd-member-down etcd-near-quota etcd-no-space api-server-crash-loop endpoint-down schedulers-stopped
  controller-managers-stopped dns-down node-deleted kubelet-stopped machine-off etcd-crash-loop disk-full rbac-deleted)
VARIANTS=(quiet)
DETECTION_TIMEOUT=60 CLEARING_TIMEOUT=180 QUIET_MINUTES=''
if [[ ${1:-} = "${VARIANTS[0]}" && ${2:-30} =~ ^[1-9][0-9]*$ ]]; then QUIET_MINUTES=${2:-30}; set --; fi
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
QUOTA_BYTES=$((64 * 1024 * 1024))
# Kubernetes itself marks a Node NotReady only after node-monitor-grace-period plus node-monitor-period. That delays the condition, but
# must not delay `muster status`.
NODE_GRACE=55

# CASE; the expected output of `conditions` and of `first_problem`, as regular expressions; and the condition's delay in seconds.
FAULTS=(
  'quorum-lost                 ;EtcdQuorum False/QuorumLost                            ;EtcdQuorum:             ;0'
  'etcd-member-down            ;EtcdMembersReady False/MemberDown \[n3\]               ;EtcdMembersReady:       ;0'
  'etcd-near-quota             ;EtcdSpaceAvailable False/NearQuota                     ;EtcdSpaceAvailable:     ;0'
  'etcd-no-space               ;EtcdWritable False/NoSpace                             ;EtcdWritable:           ;0'
  'api-server-crash-loop       ;APIServersReady False/CrashLoop \[n2\]                 ;APIServersReady:        ;0'
  'endpoint-down               ;EndpointReady False/EndpointUnreachable                ;EndpointReady:          ;0'
  'schedulers-stopped          ;SchedulerReady False/(LeaseExpired|NotRunning)         ;SchedulerReady:         ;0'
  'controller-managers-stopped ;ControllerManagerReady False/(LeaseExpired|NotRunning) ;ControllerManagerReady: ;0'
  'dns-down                    ;DNSReady False/NoEndpoints                             ;DNSReady:               ;0'
  'node-deleted                ;NodesReady False/NodeMissing \[n4\]                    ;NodeMissing: .*n4       ;0'
  "kubelet-stopped             ;NodesReady False/NodeNotReady \[n4\]                   ;KubeletDown: .*n4       ;$NODE_GRACE"
  "machine-off                 ;NodesReady False/NodeNotReady \[n4\]                   ;Silent: .*n4            ;$NODE_GRACE"
  'etcd-crash-loop             ;EtcdMembersReady False/MemberDown \[n3\].*no such file ;EtcdMembersReady:       ;0'
  'disk-full                   ;NodeResourcesAvailable False/DiskPressure \[n4\]       ;NodeResourcesAvailable: ;0'
)
declare -A CONDITION CAUSE DELAY
for row in "${FAULTS[@]}"; do
  # shellcheck disable=SC2001 # the pattern is a regular expression
  IFS=';' read -r name expected cause delay < <(sed 's/ *;/;/g' <<<"$row")
  is_among "$name" "${SECTIONS[@]}" || die "SECTIONS lacks the case $name"
  CONDITION[$name]=$expected CAUSE[$name]=$cause DELAY[$name]=$delay
done
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
MANIFESTS=/etc/kubernetes/manifests

# --- Faults. Each `break_` function returns when its fault has taken effect. They run without errexit, so they chain their commands.

has_stopped() { node exec "$1" sh -c "! pgrep ${2:0:15}"; } # NODE COMPONENT. The kernel keeps 15 bytes of a process name.
stop_static_pods() { # COMPONENT NODE…
  local name
  for name in "${@:2}"; do node exec "$name" mv "$MANIFESTS/$1.yaml" /root/ || return; done
  for name in "${@:2}"; do retry 90 has_stopped "$name" "$1" || return; done
}
restore_static_pods() { # COMPONENT NODE…
  local name
  for name in "${@:2}"; do node exec "$name" mv "/root/$1.yaml" "$MANIFESTS/" || return; done
}

break_quorum-lost() { stop_static_pods etcd n2 n3; }
# While its API server holds requests for lack of quorum, kubelet 1.34 starts no Pod for minutes: a running one retries the deletion of
# the mirror Pod, and a restarted one waits twice for its Node. So the API server is stopped, as when Muster restarts etcd.
repair_quorum-lost() {
  local name
  restore_static_pods etcd n2 n3 || return
  for name in n2 n3; do node exec "$name" sh -c 'systemctl stop kubelet; pkill -KILL -x kube-apiserver; systemctl start kubelet' || return; done
}

break_etcd-member-down() { stop_static_pods etcd n3; }
repair_etcd-member-down() { restore_static_pods etcd n3; }

largest_database() { etcdctl endpoint status --cluster -w json | jq -e '[.[].Status.dbSize] | max'; } # in bytes
put_megabyte() { head -c 1000000 /dev/zero | tr '\0' x | etcdctl --command-timeout 30s put "/filler/$1" >/dev/null; } # KEY
shrink_databases() {
  local revision size
  etcdctl --command-timeout 30s del --prefix /filler/ &&
    revision=$(etcdctl endpoint status -w json | jq -e '.[0].Status.header.revision') || return
  # This fails if the revision is compacted already. The size below decides.
  etcdctl --command-timeout 30s compact --physical "$revision"
  etcdctl --command-timeout 30s defrag --cluster && size=$(largest_database) && [ "$size" -lt $((QUOTA_BYTES / 2)) ]
}
break_etcd-near-quota() {
  local key size
  for key in $(seq 100); do
    size=$(largest_database) || return
    [ "$size" -lt $((QUOTA_BYTES * 85 / 100)) ] || return 0
    put_megabyte "$key" || return
  done
  return 1
}
repair_etcd-near-quota() { retry 120 shrink_databases; }

has_no_space_alarm() { [[ $(etcdctl alarm list) == *NOSPACE* ]]; }
break_etcd-no-space() {
  local key
  for key in $(seq 100); do put_megabyte "$key" 2>"$WORK/put.log" || break; done
  retry 10 has_no_space_alarm || { cat "$WORK/put.log"; return 1; }
}
repair_etcd-no-space() { retry 120 shrink_databases && retry 30 etcdctl alarm disarm; }

break_api-server-crash-loop() {
  node exec n2 sh -ec "cp $MANIFESTS/kube-apiserver.yaml /root/
    sed 's/^\( *\)- kube-apiserver\$/&\n\1- --no-such-flag/' /root/kube-apiserver.yaml >/root/broken.yaml
    mv /root/broken.yaml $MANIFESTS/kube-apiserver.yaml" &&
    retry 120 node exec n2 sh -c 'grep -q "unknown flag: --no-such-flag" /var/log/pods/kube-system_kube-apiserver-*/*/*.log'
}
repair_api-server-crash-loop() { restore_static_pods kube-apiserver n2; }

REJECT_ENDPOINT=(INPUT -d 192.0.2.1 -p tcp --dport 6443 -j REJECT --reject-with tcp-reset)
break_endpoint-down() { in_lab iptables -A "${REJECT_ENDPOINT[@]}"; }
repair_endpoint-down() { in_lab iptables -D "${REJECT_ENDPOINT[@]}"; }

break_schedulers-stopped() { stop_static_pods kube-scheduler "${PLANES[@]}"; }
repair_schedulers-stopped() { restore_static_pods kube-scheduler "${PLANES[@]}"; }

break_controller-managers-stopped() { stop_static_pods kube-controller-manager "${PLANES[@]}"; }
repair_controller-managers-stopped() { restore_static_pods kube-controller-manager "${PLANES[@]}"; }

scale_dns() { retry 30 kubectl -n kube-system scale deployment coredns --replicas "$1"; }
has_no_dns_endpoint() {
  kubectl -n kube-system get endpointslices -l kubernetes.io/service-name=kube-dns -o json | jq -e '[.items[].endpoints[]? | select(.conditions.ready)] == []'
}
break_dns-down() { scale_dns 0 && retry 90 has_no_dns_endpoint; }
repair_dns-down() { scale_dns 2; }

break_node-deleted() { retry 30 kubectl delete node n4 --ignore-not-found; }
repair_node-deleted() { node exec n4 systemctl restart kubelet; }

break_kubelet-stopped() { node exec n4 systemctl stop kubelet; }
repair_kubelet-stopped() { node exec n4 systemctl start kubelet; }

# Other tests cover the loss of unsynced writes.
break_machine-off() { node exec n4 sync --file-system / && node off n4; }
repair_machine-off() { node on n4; }

# A missing certificate stands in for damaged data.
PEER_CERTIFICATE=/etc/kubernetes/pki/etcd/peer.crt
break_etcd-crash-loop() {
  node exec n3 sh -ec "mv $PEER_CERTIFICATE /root/; pkill -KILL ^etcd" &&
    retry 120 node exec n3 sh -c 'grep -q "\"fatal\".*no such file" /var/log/pods/kube-system_etcd-*/*/*.log'
}
repair_etcd-crash-loop() { node exec n3 mv /root/peer.crt "$PEER_CERTIFICATE"; }

break_disk-full() {
  # shellcheck disable=SC2016 # for the machine's shell
  node exec n4 sh -c 'fallocate --length $(($(df -B1 --output=avail / | tail -n 1) - 600000000)) /var/log/large' &&
    kubectl wait node/n4 --for condition=DiskPressure --timeout 2m
}
# The restart saves the kubelet's transition period of 5 minutes.
repair_disk-full() { node exec n4 sh -ec 'rm /var/log/large; systemctl restart kubelet'; }

# --- Cases

# Runs `muster status` once, and sets CODE and PROBLEM.
read_status() {
  CODE=0
  muster status -o json >"$WORK/status.json" 2>"$WORK/status.err" || CODE=$?
  PROBLEM=$(first_problem <"$WORK/status.json" || true)
}
print_seen() {
  echo "muster status exited with $CODE:"
  cat "$WORK/status.err"
  jq -c '.verdict.problems[]? | { kind, condition, severity, what, reason }' "$WORK/status.json" || true
  echo "unhealthy conditions:"
  unhealthy_conditions || true
}
names_cause() { [ "$CODE" != 0 ] && grep -qE -- "^${CAUSE[$1]}" <<<"$PROBLEM"; } # CASE
is_within() { if [ "$1" = - ]; then echo never; elif [ "$1" -le "$2" ]; then echo yes; else echo "after $1 s"; fi; } # SECONDS LIMIT

# Sets STATUS_TIME and CONDITION_TIME. It continues for a while after the limit, to tell a late detection from none.
detect() { # CASE
  local start=$SECONDS limit=$((DETECTION_TIMEOUT + DELAY[$1])) results
  while :; do
    if [ "$CONDITION_TIME" = - ] && count "^${CONDITION[$1]}" conditions >/dev/null; then CONDITION_TIME=$((SECONDS - start)); fi
    read_status
    if names_cause "$1"; then
      [ "$STATUS_TIME" != - ] || STATUS_TIME=$((SECONDS - start))
      [ "$CONDITION_TIME" = - ] || break
    fi
    [ $((SECONDS - start)) -le $((limit + 15)) ] || break
    sleep 1
  done
  results=("$(is_within "$STATUS_TIME" "$DETECTION_TIMEOUT")" "$(is_within "$CONDITION_TIME" "$limit")" "$(names_cause "$1" && echo yes || echo "$PROBLEM")")
  check "$1: muster status fails with /${CAUSE[$1]}/ first, within $DETECTION_TIMEOUT s" "${results[0]}" yes
  check "$1: the cluster has /${CONDITION[$1]}/ within $limit s" "${results[1]}" yes
  check "$1: the cause stays ahead of its symptoms" "${results[2]}" yes
  echo "$1: the status took $STATUS_TIME s and the condition $CONDITION_TIME s: $PROBLEM"
  [ "${results[*]}" = "yes yes yes" ] || print_seen
}

wait_until_cleared() { # CASE
  local start=$SECONDS
  wait_until_healthy "$CLEARING_TIMEOUT" || die "$1: the status has not cleared $CLEARING_TIMEOUT s after the repair"
  echo "ok: $1: the status clears by itself, after $((SECONDS - start)) s"
}

run_fault() { # CASE
  STATUS_TIME=- CONDITION_TIME=-
  if "break_$1"; then detect "$1"; else check "$1: the fault was injected" no yes; fi
  "repair_$1" || check "$1: the repair was carried out" no yes
  wait_until_cleared "$1"
}

# Prints the RBAC objects of the leader and of joining nodes. Muster leaves deleted bindings of users deleted.
rbac_objects() {
  kubectl get clusterroles,clusterrolebindings,roles,rolebindings,validatingadmissionpolicybindings -A -o json |
    jq '.items |= map(select(.metadata.name | test("^muster[:-](controller|worker|control-plane)")))'
}
muster_rbac() { rbac_objects | jq -r '.items[] | "\(.kind)/\(.metadata.name) \(.metadata.namespace)"' | sort; }
has_more_installs() { [ "$(count RbacInstalled muster events)" -gt "$1" ] && echo yes; } # NUMBER
run_rbac-deleted() {
  local before installs start
  before=$(muster_rbac) installs=$(count RbacInstalled muster events || true)
  check "rbac-deleted: the leader's binding exists" "$(grep -c '^ClusterRoleBinding/muster:controller ' <<<"$before")" 1
  rbac_objects >"$WORK/rbac.json"
  kubectl delete --wait=false -f - <"$WORK/rbac.json"
  start=$SECONDS
  check_eventually "$DETECTION_TIMEOUT" "rbac-deleted: Muster restores every object" "$before" muster_rbac
  echo "rbac-deleted: that took $((SECONDS - start)) s"
  check_eventually 15 "rbac-deleted: an event records the repair" yes has_more_installs "${installs:-0}"
  wait_until_cleared rbac-deleted
}

# An idle fleet writes no periodic entries: state comparisons follow every 256th entry, a sweep needs something that has expired, drift
# checks and certificate renewals are daily, and etcd's revision is recorded every 90 minutes. That leaves etcd snapshots,
# which this cluster has turned off.
run_quiet() {
  local index last='' since=$SECONDS deadline=$((SECONDS + 180)) start checks=0 problems=0
  # Wait for the last entries of the joins.
  while index=$(metric s1 muster_raft_last_log_index); [ $((SECONDS - since)) -lt 40 ] && [ $SECONDS -lt $deadline ]; do
    [ "$index" = "$last" ] || { last=$index since=$SECONDS; }
    sleep 1
  done
  [[ $index =~ ^[0-9]+$ ]] || die "the server reports no log index: '$index'"
  start=$SECONDS
  while [ $((SECONDS - start)) -lt $((QUIET_MINUTES * 60)) ]; do
    read_status
    checks=$((checks + 1))
    if [ "$CODE" != 0 ] || [ -n "$PROBLEM" ] || [ -n "$(unhealthy_conditions)" ]; then
      problems=$((problems + 1))
      [ "$problems" -gt 5 ] || { section "a problem after $((SECONDS - start)) s"; print_seen; }
    fi
    sleep 5
  done
  last=$(metric s1 muster_raft_last_log_index)
  check "quiet: none of $checks checks in $QUIET_MINUTES minutes found a problem" "$problems" 0
  check "quiet: the Raft log has no new entry" $((last - index)) 0
  [ "$last" = "$index" ] || { muster events --since "$((SECONDS - start))s"; conditions; }
}

run_section() { if [ "$1" = rbac-deleted ]; then run_rbac-deleted; else run_fault "$1"; fi; } # CASE

section "three control planes behind a load balancer, and a worker"
# etcd 3.5 does not report its quota, so the cluster file must have it. The taint keeps Pods with their own network off the worker,
# whose Pod subnet can change when its Node is deleted.
EDIT="/^    init:/d; /^    join:/d; /patches:/d
  s|^  kubeadm:|&\n    cluster: { etcd: { local: { extraArgs: [{ name: quota-backend-bytes, value: \"$QUOTA_BYTES\" }] } } }|
  s|^  admission:|  etcdSnapshots: false\n&|
  s|^      role: worker|&\n      taints: [\"muster.example/lab=yes:NoSchedule\"]|" cluster 3 1
wait_until_healthy 120
# EtcdDataIntact appears after the first probe of the data.
check_eventually 60 "all 19 conditions of a healthy cluster are reported" 19 count . conditions
conditions

if [ -n "$QUIET_MINUTES" ]; then run_quiet; else run_sections; fi
verify_cluster 3 1
