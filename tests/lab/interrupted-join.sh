#!/bin/bash
# interrupted-join.sh MODE: interrupts the join of a second control plane, which must then complete without a command. Needs root.
#
#   lock     The agent is killed while its etcd member is a learner. The feature gate gives kubeadm the order of phases of 1.29 to 1.32.
#   quorum   The machine loses power just after its member has been promoted.
#   server   Muster's only server is down from the last step until kubeadm has exited. Needs 1.34 or later.
#   kubeadm  kubeadm fails after the promotion. Afterwards `muster-agent reset` takes the machine out again.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) TOP=$(cd "$HERE/../.." && pwd) MODE=${1:?is lock, quorum, server or kubeadm}
# shellcheck source=tests/lab/lab.sh
. "$HERE/lab.sh"
until_on_n2() { node exec n2 timeout 240 sh -c "until $1; do sleep 0.02; done; ${2:-}"; } # CONDITION [COMMAND]
voters() { etcd_members 2>/dev/null | grep -c 'started.*false' || true; }
until_promoted() { for _ in $(seq 2000); do [ "$(voters)" != 2 ] || return 0; sleep 0.05; done; return 1; }
member_of_n2() { etcd_members | awk '$6 == "n2" {print $2}'; }
marker() { kubectl --request-timeout=20s get configmap written-before -o name; }

sed -e '/- name: worker/,/name: n4/d' -e 's/^    join:/&\n      timeouts: { tlsBootstrap: 45s }/' "$HERE/cluster.yaml" >"$WORK/two.yaml"
[ "$MODE" != lock ] || sed -i 's/^    cluster:/&\n      featureGates: { ControlPlaneKubeletLocalMode: false }/' "$WORK/two.yaml"
machine n1; machine n2; serve; apply "$WORK/two.yaml" n1 n2 >/dev/null
agent n1; muster wait node/n1 --for phase=Ready --timeout 5m
kubectl create configmap written-before

say "n2 joins, and is interrupted: $MODE"
# Real machines are NotReady until their network plugin runs. kubeadm joins again over such a Node.
[ "$MODE" != lock ] || node exec n2 sh -c 'mkdir /etc/cni/later; mv /etc/cni/net.d/* /etc/cni/later/'
agent n2
case $MODE in
lock)
  until_on_n2 '[ -e /etc/kubernetes/manifests/etcd.yaml ]' 'pkill -KILL -x muster-agent; pkill -KILL -x kubeadm || true'
  agent n2
  for _ in $(seq 240); do muster get nodes | grep -qE '^n2 .*(Locked|WaitingForNodeReady)' && break; sleep 1; done
  # containerd reloads its CNI configuration after a write, but not after a file is moved into the directory.
  node exec n2 sh -c 'cp /etc/cni/later/* /etc/cni/net.d/' ;;
quorum)
  until_promoted; MEMBER=$(member_of_n2); node off n2
  node on n2; agent n2 ;;
server)
  until_on_n2 'pgrep -f "[s]kip-phases=preflight,control" >/dev/null'
  kill -KILL "$SERVER"; wait "$SERVER" 2>/dev/null || true
  MEMBER=$(member_of_n2)
  until_on_n2 '! pgrep -f "[s]kip-phases=preflight,control" >/dev/null'
  serve ;;
kubeadm)
  until_promoted; MEMBER=$(member_of_n2)
  until_on_n2 '[ -e /etc/kubernetes/kubelet.conf ] && pkill -f "^/usr/bin/kubeadm join --config"' ;;
*) give_up "unknown mode $MODE" ;;
esac
muster wait cluster/lab --for control-planes=2 --timeout 5m || touch "$WORK/failed"
muster events | grep -E 'Warning|Instructed|Retried' || true

say "what the cluster says"
holds "the API serves what was written before" "$(marker)" configmap/written-before
holds "both control planes are Ready" "$(kubectl get nodes -l node-role.kubernetes.io/control-plane --no-headers | grep -cw Ready)" 2
holds "etcd has two voters and no other member" "$(voters) $(etcd_members | grep -c https)" "2 2"
holds "no kubelet has requested its client certificate" "$(kubectl get csr --no-headers | grep -c client-kubelet || true)" 0
holds "no node was locked" "$(muster events | grep -c NodeLocked || true)" 0
[ "$MODE" = lock ] || holds "the promoted member is still the same" "$(member_of_n2)" "$MEMBER"

if [ "$MODE" = kubeadm ]; then
  holds "the failed step was resumed" "$(muster events | grep -cE 'StepFailed +n2.*a retry resumes the step')" 1
  status() { muster status | grep -cm1 "$1" || true; } # PATTERN
  until_status() { for _ in $(seq 90); do [ "$(status "$1")" = 0 ] || break; sleep 1; done; status "$1"; }
  holds "the status is healthy" "$(until_status 'All is well')" 1
  say "etcd on n2 hangs, so the cluster has no quorum"
  node exec n2 pkill -STOP '^etcd'
  holds "the status names etcd on n1" "$(until_status 'n1.*etcd') $(status 'All is well')" "1 0"
  muster status | sed /^Fleet/q || true
  node exec n2 pkill -CONT '^etcd'
  holds "the status recovers" "$(until_status 'All is well')" 1

  say "a user resets both machines"
  stop_agent() { node exec "$1" sh -c 'pkill -x muster-agent; while pgrep -x muster-agent >/dev/null; do sleep 0.1; done'; }
  stop_agent n2; stop_agent n1
  node exec n2 muster-agent reset --yes
  holds "the member was removed first" "$(voters) $(etcd_members | grep -c https)" "1 1"
  holds "its data is deleted" "$(node exec n2 ls -A /var/lib/etcd)" ""
  holds "the last member is not reset" "$(node exec n1 muster-agent reset --yes 2>&1 | grep -c 'last one.*--force')" 1
  holds "the API still works" "$(marker)" configmap/written-before
  node exec n1 muster-agent reset --yes --force
  holds "a forced reset keeps the data" "$(node exec n1 sh -c 'grep -lr written-before /var/lib/muster-etcd-backup/member-*/wal | wc -l')" 1
fi
say "done"
[ ! -e "$WORK/failed" ]
