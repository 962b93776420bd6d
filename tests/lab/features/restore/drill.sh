#!/bin/bash
# drill.sh [SECTION…]: tests restore drills on one control plane with encrypted Secrets. Requires root.
#
#   pass         A drill lists every resource, and names what it cannot check.
#   missing-key  A Secret whose key is in no encryption configuration fails the drill.
#   damaged      An object that cannot be decoded fails the drill, and so does a damaged file on the server.
#   confined     The copy has no network but loopback, has its limits, and is unknown to the kubelet. Another job ends it.
#   no-space     A drill on a full disk is skipped.
#   runtime-down The copy is removed once the container runtime, which stopped during a drill, is back.
#   power-cut    A power cut during a drill leaves nothing behind.
#   large        A database of 1 GiB is drilled. Prints the time and the memory.
set -euo pipefail
SECTIONS=(pass missing-key damaged confined no-space runtime-down power-cut large)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"

drill() { muster cluster snapshot drill lab "$@"; }
result() { conditions | grep '^RestoreVerified' || true; }
copy_pid() { node exec n1 cat "/var/lib/muster-copy/muster-copy-$1.pid"; } # COMPONENT
# Prints the files, containers, root file systems and processes of a copy.
leftovers() {
  node exec n1 sh -c 'ls -d /var/lib/muster-copy 2>/dev/null; { ctr -n k8s.io containers list -q; ctr -n k8s.io snapshots list; } 2>&1 |
    grep -E "muster-copy|^ctr:"; pgrep -af "[/]muster-copy/"; true'
}
check_no_trace() { # SINCE
  check_eventually 30 "the copy has left nothing" "" leftovers
  local probe
  for probe in api dns service; do check_longest_outage $probe 2 "$1"; done
}
# Starts a drill, and stops the copy's API server, so that the drill cannot end.
hold_drill() {
  take_snapshot >/dev/null
  drill --no-wait
  RETRY_INTERVAL=0.1 require 120 "the copy's API server starts" copy_pid kube-apiserver
  node exec n1 kill -STOP "$(copy_pid kube-apiserver)"
}
# Takes a snapshot that holds an entry which the live cluster has only for a moment, and prints its number.
snapshot_with() { # KEY VALUE
  etcdctl put "$1" "$2" >&2
  take_snapshot
  etcdctl del "$1" >&2
}
# Prints a setting of the cgroup of a process.
cgroup_setting() { # PID V1-CONTROLLER V1-FILE V2-FILE
  # shellcheck disable=SC2016 # for the machine's shell
  node exec n1 sh -c 'path=$(grep -E "^[0-9]+:$1(,[a-z]+)?:" /proc/$0/cgroup | cut -d: -f3)
    if [ -n "$path" ]; then cat /sys/fs/cgroup/$1$path/$2; else cat /sys/fs/cgroup$(cut -d: -f3 /proc/$0/cgroup)/$3; fi' "$@"
}

test_pass() {
  local since=$EPOCHREALTIME number
  number=$(take_snapshot)
  check_succeeds "the drill passes" drill
  check "the condition says so" "$(condition RestoreVerified)" True/Passed
  capture muster get snapshots --cluster lab -o json
  check_output 'listed [0-9]{3,} objects of [0-9]{2,} resources, including [1-9][0-9]* Secrets'
  capture muster cluster restore lab --snapshot "$number" --dry-run
  check_output 'Drill:? +passed'
  kubectl apply -f - <<'END'
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: { name: v1.drill.example }
spec: { group: drill.example, version: v1, groupPriorityMinimum: 1, versionPriority: 1, insecureSkipTLSVerify: true, service: { namespace: default, name: none } }
END
  take_snapshot
  kubectl delete apiservice v1.drill.example
  check_succeeds "an aggregated API does not fail the drill" drill
  capture result
  check_output 'True/PartlyChecked.*v1.drill.example \(aggregated API\)'
  check_no_trace "$since"
}

test_missing-key() {
  local since=$EPOCHREALTIME number
  number=$(snapshot_with /registry/secrets/default/lost "k8s:enc:secretbox:v1:lost:$(openssl rand -hex 32)")
  check_fails "the drill fails" drill "$number"
  check_output 'cannot list secrets.*/registry/secrets/default/lost.*(no matching|identity transformer)'
  check "the condition says so" "$(condition RestoreVerified)" False/Failed
  capture muster status
  check_output 'has failed its restore drill'
  take_snapshot
  check_succeeds "the next snapshot passes" drill
  check_no_trace "$since"
}

test_damaged() {
  local since=$EPOCHREALTIME number
  number=$(snapshot_with /registry/podtemplates/default/damaged garbage)
  check_fails "a damaged object fails the drill" drill "$number"
  check_output 'cannot list podtemplates'
  number=$(take_snapshot)
  # shellcheck disable=SC2016 # for the machine's shell
  node exec s1 sh -ec 'cd "$(find /var/lib/muster* -type d -name etcd-snapshots)"; echo damage | dd of="$(ls -t | head -n 1)" bs=1 seek=99999 conv=notrunc'
  check_fails "a damaged file fails the drill" drill "$number"
  check_output "intact copy of snapshot $number"
  check "the condition says so" "$(condition RestoreVerified)" False/Failed
  take_snapshot
  check_succeeds "the next snapshot passes" drill
  check_no_trace "$since"
}

test_confined() {
  local since=$EPOCHREALTIME before component pid
  before=$(result)
  hold_drill
  for component in etcd kube-apiserver; do
    pid=$(copy_pid $component)
    check "$component has only loopback" "$(node exec n1 nsenter -n -t "$pid" ip -o link show up | cut -d: -f2 | xargs)" lo
    check "$component has at most 2 GiB" "$(($(cgroup_setting "$pid" memory memory.limit_in_bytes memory.max) <= 2 << 30))" 1
    check "$component has 1 CPU" "$(cgroup_setting "$pid" cpu cpu.cfs_quota_us cpu.max | cut -d' ' -f1)" 100000
    check_eventually 5 "$component writes 64 MiB/s" 1 count 67108864 cgroup_setting "$pid" blkio blkio.throttle.write_bps_device io.max
    check "$component is killed first" "$(node exec n1 cat "/proc/$pid/oom_score_adj")" 1000
  done
  check "it has no signing key of the cluster" "$(node exec n1 find "/proc/$pid/root/etc/kubernetes" -name ca.key -o -name sa.key)" ""
  check "it has no socket of the machine" "$(node exec n1 find "/proc/$pid/root/etc" "/proc/$pid/root/run" -type s)" ""
  check "its containers are not the kubelet's" "$(count muster-copy node exec n1 ctr -n k8s.io containers list -q 'labels."io.cri-containerd.kind"')" 0
  check_succeeds "another job does not wait" muster node inspect n1 --timeout 30s
  check_fails "it has ended the drill" muster operation wait "$(last_operation restore-drill)"
  check_output 'n1 got the job inspect'
  check "that is no result" "$(result)" "$before"
  check_no_trace "$since"
}

test_no-space() {
  local since=$EPOCHREALTIME before
  before=$(result)
  take_snapshot
  # This leaves 100 MiB more than the kubelet's threshold for evictions.
  # shellcheck disable=SC2016 # for the machine's shell
  node exec n1 sh -ec 'set -- $(df -B1 --output=avail,size /var/lib | tail -n 1); fallocate -l $(($1 - $2 * 15 / 100 - (100 << 20))) /var/lib/filler'
  check_fails "the drill is skipped" drill
  node exec n1 rm /var/lib/filler
  check_output 'skipped on n1.*disk space is short'
  check "that is no result" "$(result)" "$before"
  check_no_trace "$since"
}

test_runtime-down() {
  hold_drill
  node exec n1 systemctl stop containerd
  check_fails "the drill has ended" muster operation wait "$(last_operation restore-drill)" --timeout 3m
  node exec n1 systemctl start containerd
  check_eventually 120 "the copy has left nothing" "" leftovers
  wait_until_healthy 240
}

test_power-cut() {
  local before
  before=$(result)
  hold_drill
  node exec n1 sync
  node off n1
  node on n1
  check_eventually 90 "the copy has left nothing" "" leftovers
  check_fails "the drill has ended" muster operation wait "$(last_operation restore-drill)" --timeout 3m
  check_output 'restarted while the copy ran|no longer available'
  check "that is no result" "$(result)" "$before"
  wait_for_observer
  wait_until_healthy 240
}

test_large() {
  local since start
  # 2,200 ConfigMaps of 500 kB, written to etcd as JSON, which is much faster than through the API server.
  kubectl create namespace large
  node exec n1 bash -e <<'END'
head -c 375000 /dev/urandom | base64 -w 0 >/root/data
pki=/etc/kubernetes/pki/etcd
for name in c{1..2200}; do
  { printf '{"apiVersion":"v1","kind":"ConfigMap","metadata":{"namespace":"large","name":"%s"},"data":{"a":"' $name; cat /root/data; printf '"}}'; } |
    etcdctl --endpoints https://127.0.0.1:2379 --cacert $pki/ca.crt --cert $pki/healthcheck-client.crt --key $pki/healthcheck-client.key \
      --command-timeout 60s put /registry/configmaps/large/$name >/dev/null
done
END
  muster cluster snapshot take lab --timeout 15m
  check "the snapshot has 1 GiB" "$(muster get snapshots --cluster lab -o json | jq '.items[-1].bytes | tonumber >= 1073741824')" true
  wait_for_observer
  since=$EPOCHREALTIME start=$SECONDS
  check_succeeds "the drill passes" drill --timeout 30m
  echo "the drill took $((SECONDS - start)) s. $(muster get snapshots --cluster lab -o json | jq -r '.items[-1].drill.message')"
  check_no_trace "$since"
}

section "one control plane and one worker"
machines n1 n4
serve
write_encryption one
cp "$HERE/fixtures/restore.yaml" "$WORK/cluster.yaml"
edit_spec encryption
cp "$WORK/cluster.yaml" "$WORK/given.yaml"
apply "$WORK/given.yaml"
new_token n1 cp
new_token n4 worker
agents n1 n4
muster wait cluster/lab --for control-planes=1,workers=1 --timeout 10m
create_secret first
wait_for_observer
run_sections
verify_cluster 1 1
