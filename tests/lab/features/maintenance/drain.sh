# shellcheck shell=bash
# shellcheck disable=SC2034 # standing.sh reads the variables
# Tests drain options and health gates. Run it with standing.sh.
#
#   resisting-pods  A drain names a Pod with two PodDisruptionBudgets. A finalizer and a toleration of all taints do not block it.
#   budget          A budget that allows no eviction blocks a reboot, unless --skip-drain or --disable-eviction is given. A timeout fails it.
#   retry-all       `muster node retry --all` retries two failed reboots.
#   daemonset       The second worker is not rebooted until the DaemonSet Pod of the first is ready again.
#   pool-gate       The same for the Pods and the delay of the pool's healthGate.
#   swap            A kubelet does not start after a reboot. Muster names the cause, and reboots no other node.
STANDING_CLUSTER=small
SECTIONS=(resisting-pods budget retry-all daemonset pool-gate swap)
# The number of seconds for which a blocked node must stay untouched. Without a gate, the next drain starts within 5 s.
HOLD=10 DELAY=15

declare -A BOOT_ID
remember_boots() { local name; for name in n2 n3; do BOOT_ID[$name]=$(boot_id "$name"); done; }
# Prints the workers that have rebooted since `remember_boots`.
rebooted() { local name; for name in n2 n3; do ! has_rebooted "$name" "${BOOT_ID[$name]}" >/dev/null 2>&1 || echo "$name"; done | xargs; }
rebooted_and_cordoned() { echo "$(rebooted)/$(cordoned)"; }
has_cordon() { [ -n "$(cordoned)" ]; }
is_idle() { [ "$(cordons)" = / ] && muster get nodes -o json | jq -e 'all(.items[]; (.maintenance.step // "Idle") == "Idle")'; }
waits_for() { cluster_field '.maintenance.waits[]?' | grep -E -- "$1" >/dev/null && echo yes; } # PATTERN
set_max_unavailable() { edit_spec "pool(\"worker\"; .maxUnavailable = $1)"; apply_file >/dev/null; }
finish() { retry 120 is_idle; delete_workloads; }

test_resisting-pods() {
  local name twice final
  for name in twice final tolerant; do workload "$name" 1 1 n2; done
  kubectl patch deployment tolerant -p '{"spec":{"template":{"spec":{"tolerations":[{"operator":"Exists"}]}}}}'
  kubectl rollout status deployment/tolerant --timeout 1m | tail -n 1
  twice=$(pod_of twice) final=$(pod_of final)
  kubectl create poddisruptionbudget second --selector app=twice --max-unavailable 1
  kubectl patch pod "$final" -p '{"metadata":{"finalizers":["site.example/hold"]}}'
  muster node drain n2 --yes --no-wait
  check_eventually 60 "n2 names the Pod with two budgets" yes describe_matches n2 "default/$twice.*more than one"
  kubectl delete poddisruptionbudget second
  check_succeeds "the drain ends without the second budget" muster node drain n2 --yes --timeout 90s
  check "that Pod is gone" "$(kubectl get pod "$twice" --ignore-not-found -o name)" ""
  check_eventually 10 "the Pod with a finalizer has stopped" Succeeded kubectl get pod "$final" -o 'jsonpath={.status.phase}'
  check_eventually 30 "the tolerating Pod is left alone" 1 kubectl get deployment tolerant -o 'jsonpath={.status.readyReplicas}'
  remove_finalizers
  muster node uncordon n2 --yes --timeout 1m
  finish
}
remove_finalizers() { local pod; for pod in $(pod_of final); do kubectl patch pod "$pod" -p '{"metadata":{"finalizers":null}}'; done; }

test_budget() {
  local pod
  workload storage 1 0 n2
  pod=$(pod_of storage)
  remember_boots
  muster node reboot n2 --yes --no-wait --force --now
  check_eventually 60 "n2 names the Pod and its budget, also with --force and --now" yes describe_matches n2 "default/$pod.*budget storage"
  muster node uncordon n2 --yes --timeout 1m
  check_fails "a drain timeout fails the reboot" muster node reboot n2 --yes --drain-timeout 5s --timeout 90s
  check_output "$pod"
  check "the machine and its Pod were not touched" "$(rebooted)/$(pod_of storage)" "/$pod"
  muster node uncordon n2 --yes --timeout 1m

  check_succeeds "--disable-eviction bypasses the budget" muster node reboot n2 --yes --disable-eviction --timeout 3m
  check "n2 has rebooted, and the Pod was deleted" "$(rebooted_and_cordoned) $(pod_of storage | grep -c "$pod")" "n2/ 0"
  kubectl rollout status deployment/storage --timeout 1m | tail -n 1
  pod=$(pod_of storage)
  remember_boots
  check_succeeds "--skip-drain needs no eviction" muster node reboot n2 --yes --skip-drain --timeout 3m
  check "n2 has rebooted with its Pod" "$(rebooted_and_cordoned) $(pod_of storage)" "n2/ $pod"
  finish
}

failed_nodes() { muster get nodes -o json | jq -r '.items[] | select(.maintenance.step == "Failed") | .name' | sort | xargs; }

test_retry-all() {
  set_max_unavailable 2
  workload first 1 0 n2; workload second 1 0 n3
  remember_boots
  muster node reboot --pool worker --yes --no-wait --drain-timeout 15s
  check_eventually 60 "both reboots fail" "n2 n3" failed_nodes
  kubectl delete poddisruptionbudgets --all
  check_succeeds "one command retries them" muster node retry --all
  check_eventually 120 "both have rebooted, and are uncordoned" "n2 n3/" rebooted_and_cordoned
  finish
  set_max_unavailable 1
}

# Creates Pods that are ready while their machine has /run/NAME/ready. A reboot deletes that file.
gated_workload() { # KIND NAME PLACEMENT
  kubectl apply -f - <<END
apiVersion: apps/v1
kind: $1
metadata: { name: $2 }
spec:
  selector: { matchLabels: { app: $2 } }
  template:
    metadata: { labels: { app: $2 } }
    spec:
      $3
      terminationGracePeriodSeconds: 1
      volumes: [{ name: state, hostPath: { path: /run/$2, type: DirectoryOrCreate } }]
      containers:
        - name: main
          image: $(image pause)
          volumeMounts: [{ name: state, mountPath: /state }]
          readinessProbe: { exec: { command: [sh, -c, test -e /state/ready] }, periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 1 }
END
  kubectl rollout status "${1,,}/$2" --timeout 1m | tail -n 1
}
make_ready() { local name; for name in "${@:2}"; do node exec "$name" sh -c "mkdir -p /run/$1; touch /run/$1/ready"; done; } # NAME NODE…

# Requests a reboot of both workers, and sets FIRST and SECOND to their order.
reboot_workers() {
  remember_boots
  muster node reboot --pool worker --yes --no-wait
  retry 60 has_cordon
  FIRST=$(cordoned)
  case $FIRST in n2) SECOND=n3 ;; n3) SECOND=n2 ;; *) die "one worker should be cordoned: '$FIRST'" ;; esac
}
check_second_waits() { # PATTERN
  check_eventually 120 "$FIRST has rebooted, and is uncordoned" "$FIRST/" rebooted_and_cordoned
  check_eventually 30 "Muster names what it waits for" yes waits_for "$1"
  check_consistently $HOLD "$SECOND waits" "$FIRST/" rebooted_and_cordoned
}

test_daemonset() {
  make_ready storage n2 n3
  gated_workload DaemonSet storage 'nodeSelector: { rack: r7 }'
  reboot_workers
  check_second_waits 'health gates.*storage'
  make_ready storage "$FIRST"
  check_eventually 120 "$SECOND follows once that Pod is ready" "n2 n3/" rebooted_and_cordoned
  make_ready storage "$SECOND"
  finish
}

test_pool-gate() {
  local start
  make_ready replica n1
  gated_workload Deployment replica 'nodeName: n1'
  edit_spec "pool(\"worker\"; .healthGate = { delay: \"${DELAY}s\", pods: [{ namespace: \"default\", selector: \"app=replica\" }] })"
  check_succeeds "a health gate needs no confirmation" apply_file
  reboot_workers
  node exec n1 rm /run/replica/ready
  check_second_waits 'health gates.*replica'
  start=$SECONDS
  make_ready replica n1
  retry 90 is_cordoned "$SECOND"
  check "$SECOND follows $((SECONDS - start)) s after the Pod is ready, not before the delay of $DELAY s" "$((SECONDS - start >= DELAY))" 1
  check_eventually 120 "both have rebooted" "n2 n3/" rebooted_and_cordoned
  revert_file
  apply_file >/dev/null
  finish
}

# Each machine has a writable /proc/swaps of its own. systemd ignores swap in a container, so a unit does what /etc/fstab would.
enable_swap_at_boot() {
  node exec n2 sh -es <<'END'
echo '/swap.img none swap sw 0 0' >/etc/fstab
cat >/etc/systemd/system/lab-swap.service <<'UNIT'
[Unit]
Before=kubelet.service muster-agent.service
[Service]
Type=oneshot
ExecStart=sh -c 'echo /swap.img file 2097148 0 -2 >>/proc/swaps'
[Install]
WantedBy=multi-user.target
UNIT
systemctl enable lab-swap
END
}
disable_swap() {
  node exec n2 sh -ec '[ -e /etc/systemd/system/lab-swap.service ] || exit 0
    systemctl disable lab-swap; rm /etc/systemd/system/lab-swap.service /etc/fstab
    echo Filename Type Size Used Priority >/proc/swaps; systemctl restart kubelet'
}

test_swap() {
  enable_swap_at_boot
  remember_boots
  muster node reboot n2 --yes --no-wait
  check_eventually 120 "n2 has rebooted" n2 rebooted
  muster node reboot n3 --yes --no-wait
  check_eventually 90 "Muster names swap in the kubelet's words" yes describe_matches n2 'running with swap on'
  check_consistently $HOLD "n2 stays cordoned, and n3 waits" n2/n2 rebooted_and_cordoned
  disable_swap
  check_eventually 180 "after the repair, n3 follows without a command" "n2 n3/" rebooted_and_cordoned
  finish
}
