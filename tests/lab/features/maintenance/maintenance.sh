# shellcheck shell=bash
# shellcheck disable=SC2034 # standing.sh reads the variables
# Drains, restarts and reboots nodes. Run it with standing.sh.
#
#   drain            A drain names the budget that blocks it, and an uncordon ends it.
#   restart-kubelet  Only the named kubelets restart.
#   reboot           A manually cordoned worker, a worker whose packages require it, and the only control plane reboot.
STANDING_CLUSTER=small
SECTIONS=(drain restart-kubelet reboot)

set_up() { edit_spec 'pool("worker"; .maxUnavailable = 2 | .reboot = "when-required")'; apply_file --yes >/dev/null; }

# Its Pod is then rescheduled on its cordoned Node immediately.
tolerate_taints() { kubectl patch deployment "$1" -p '{"spec":{"template":{"spec":{"tolerations":[{"operator":"Exists"}]}}}}'; } # DEPLOYMENT
kubelet_pids() { local name; for name in n1 n2 n3; do node exec "$name" pgrep -x kubelet; done; }
finished_reboots() { count 'reboot +Done' muster get jobs --node "$1" || true; } # NODE
reboot_events() { count NodeRebooted muster events || true; }

test_drain() {
  workload web 2 1; workload db 1 0 n2
  muster node drain n2 --yes --no-wait
  check_eventually 60 "n2 names the Pod and its budget" yes describe_matches n2 "default/$(pod_of db).*budget db"
  check "it has Muster's cordon" "$(cordons)" n2/n2
  kubectl delete poddisruptionbudget db
  check_eventually 60 "without that budget it becomes empty" 0 pods_on n2
  tolerate_taints db
  muster get nodes -o wide
  muster node uncordon n2 --yes --timeout 2m
  check_eventually 30 "the cordon is lifted" / cordons
  delete_workloads
}

test_restart-kubelet() {
  local before
  before=$(kubelet_pids)
  muster node restart-kubelet n1 n2 --timeout 3m
  check "only those kubelets were restarted" "$(paste <(echo "$before") <(kubelet_pids) | awk '{ printf "%d", $1 != $2 }')" 110
  check "no node was cordoned" "$(cordons)" /
}

test_reboot() {
  local before jobs events
  workload web 2 1; workload db 1 0 n2
  kubectl delete poddisruptionbudget db
  tolerate_taints db
  jobs=$(finished_reboots n3) events=$(reboot_events)

  section "a manually cordoned worker"
  kubectl cordon n3
  before=$(boot_id n3)
  muster node reboot n3 --yes --timeout 5m
  check_eventually 90 "n3 has rebooted" yes has_rebooted n3 "$before"
  check "it was drained first" "$(pods_on n3)" 0
  check_eventually 90 "its job has ended well" $((jobs + 1)) finished_reboots n3

  section "a package requires a reboot"
  before=$(boot_id n2)
  kubectl delete poddisruptionbudget web # its Pods cannot be rescheduled
  # apt-get holds the lock while its hook runs.
  node exec n2 systemd-run --quiet --unit holds-lock apt-get -o 'DPkg::Pre-Invoke::=sleep 600' --yes purge socat
  retry 30 node exec n2 pgrep -fx "sleep 600"
  node exec n2 touch /run/reboot-required
  check_eventually 90 "its reboot waits while dpkg's lock is held" 1 count 'waiting to reboot: packages' muster logs node/n2
  node exec n2 systemctl stop holds-lock
  check_eventually 120 "n2 has rebooted by itself" yes has_rebooted n2 "$before"
  check_eventually 90 "only the manual cordon is left" n3/ cordons
  check_eventually 90 "all Pods run again" "1 2" kubectl get deployments -o 'jsonpath={.items[*].status.readyReplicas}'

  section "the only control plane"
  before=$(boot_id n1)
  muster node reboot n1 --yes --timeout 5m
  check "n1 has rebooted, and is uncordoned" "$(has_rebooted n1 "$before") $(cordons)" "yes n3/"
  check "each machine has rebooted once" "$(reboot_events)" $((events + 3))
  kubectl uncordon n3
  delete_workloads
}
