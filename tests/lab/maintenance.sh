#!/bin/bash
# maintenance.sh: `muster node drain`, `uncordon`, `restart-kubelet` and `reboot`, and a pool with `reboot: when-required`, on real
# Kubernetes: one control plane and two workers. Needs root, and about three minutes.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"

EDIT='s/maxUnavailable: 3/maxUnavailable: 2\n      reboot: when-required/' cluster 1 2
workload web 2 1; workload db 1 0 n2

section "muster node drain"
muster node drain n2 --yes --no-wait
check_eventually 60 "n2 names the Pod and its budget" yes describe_matches n2 "default/$(pod_of db).*budget db"
check "it has Muster's cordon" "$(cordons)" n2/n2
kubectl delete poddisruptionbudget db
check_eventually 60 "without that budget it becomes empty" 0 pods_on n2
kubectl patch deployment db -p '{"spec":{"template":{"spec":{"tolerations":[{"operator":"Exists"}]}}}}' # its Pod is now rescheduled immediately
muster get nodes

section "muster node uncordon"
muster node uncordon n2 --yes --timeout 2m
check_eventually 30 "the cordon is lifted" / cordons

section "muster node restart-kubelet"
kubelet_pids() { for name in n1 n2 n3; do node exec "$name" pgrep -x kubelet; done; }
BEFORE=$(kubelet_pids)
muster node restart-kubelet n1 n2 --timeout 3m
check "only those kubelets were restarted" "$(paste <(echo "$BEFORE") <(kubelet_pids) | awk '{ printf "%d", $1 != $2 }')" 110
check "no node was cordoned" "$(cordons)" /

section "muster node reboot, of a machine that somebody else has cordoned"
kubectl cordon n3
BEFORE=$(boot_id n3)
muster node reboot n3 --yes --timeout 5m
check_eventually 90 "n3 has rebooted" yes has_rebooted n3 "$BEFORE"
check "it was drained first" "$(pods_on n3)" 0
check_eventually 90 "its job has ended well" 1 count 'reboot +Done' muster job list n3

section "a package requires a reboot"
BEFORE=$(boot_id n2)
kubectl delete poddisruptionbudget web # its Pods cannot be rescheduled
# apt-get holds the lock while its hook runs.
node exec n2 systemd-run --quiet --unit holds-lock apt-get -o 'DPkg::Pre-Invoke::=sleep 600' --yes purge socat
retry 30 node exec n2 pgrep -fx "sleep 600"
node exec n2 touch /run/reboot-required
check_eventually 90 "its reboot waits while dpkg's lock is held" 1 count 'waiting to reboot: packages' muster logs node/n2
node exec n2 systemctl stop holds-lock
check_eventually 120 "n2 has rebooted by itself" yes has_rebooted n2 "$BEFORE"
check_eventually 90 "only the cordon of somebody else is left" n3/ cordons
check_eventually 90 "all Pods run again" "1 2" kubectl get deployments -o 'jsonpath={.items[*].status.readyReplicas}'

section "the only control plane"
BEFORE=$(boot_id n1)
muster node reboot n1 --yes --timeout 5m
check "n1 has rebooted, and is uncordoned" "$(has_rebooted n1 "$BEFORE") $(cordons)" "yes n3/"
check "each machine has rebooted once" "$(count NodeRebooted muster events)" 3
muster events | tail -n 25
verify_cluster 1 2
