#!/bin/bash
# restore-etcd.sh: runs the etcd commands of the restore in docs/clusters/restore-etcd.md twice, on a snapshot of a real etcd that is out of space.
# Needs root and K8S_LAB.
set -euo pipefail
[ $$ = 1 ] || exec unshare --net --pid --kill-child "$0"
PAGE=$(cd "$(dirname "$0")/../.." && pwd)/docs/clusters/restore-etcd.md PATH=$K8S_LAB/bin:$PATH WORK=$(mktemp -d)
trap 'rm -rf "$WORK"' EXIT
cd "$WORK"
ip link set lo up
PEER=https://192.0.2.11:2380
start() { # DIRECTORY: with the name, peer URL and token that kubeadm gives the first member
  etcd --data-dir "$1" --name cp1 --initial-cluster cp1=$PEER --initial-advertise-peer-urls $PEER --quota-backend-bytes 3000000 --log-level fatal &
  etcdctl --dial-timeout 1m --command-timeout 1m get key >/dev/null 2>&1
}
stop() { kill $!; wait; }
header() { etcdctl get key --keys-only -w fields | awk -v name="\"$1\"" '$1 == name { print $3 }'; }
fail() { echo "$1" >&2; exit 1; }

start old
while head -c 500000 /dev/zero | etcdctl put key >/dev/null 2>&1; do :; done
[[ $(etcdctl alarm list) == *NOSPACE* ]] || fail "etcd is not out of space"
etcdctl snapshot save etcd.db >/dev/null 2>&1
ids=$(header ClusterID) revision=$(header Revision)
stop
for attempt in 1 2; do
  sed -n "s|/var/lib/etcd|$attempt|; s/^cp\$ \(etcd\)/\1/p" "$PAGE" >steps.sh
  sh steps.sh >printed 2>&1 || fail "$(cat printed)"
  start $attempt
  [[ $ids != *"$(header ClusterID)"* ]] || fail "attempt $attempt has the ID of an earlier cluster"
  (($(header Revision) > revision)) || fail "attempt $attempt goes back in revisions"
  head -c 500000 /dev/zero | etcdctl put key || fail "attempt $attempt refuses writes"
  ids+=" $(header ClusterID)" revision=$(header Revision)
  stop
  rm -f etcd.log
done
