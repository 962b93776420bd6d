#!/bin/bash
# rollout.sh VARIANT [FROM TO]: measures the outages during a rollout that one `muster cluster apply` starts. Requires root.
#
# The observer's Service has a replica on each of two workers, and a PodDisruptionBudget. DNS and the Service must not be unavailable
# for 2 s. With three control planes, which run behind a load balancer, the API must not be unavailable for 5 s.
#
#   configuration  Three control planes and three servers. The change enables audit logging and encryption, adds a SAN and sets one
#                  pool's maxPods. The leader is killed once, and a worker joins afterwards. K8S_LAB selects the version.
#   upgrade        Three control planes are upgraded, by default from 1.33.4 to 1.34.3. `upgrade.sh race` compares the time.
#   single         The same upgrade with one control plane.
set -euo pipefail
# shellcheck source=tests/common.sh
. "$(dirname "$0")/../../../common.sh"
VARIANTS=(configuration upgrade single)
VARIANT=${1:-}
is_among "$VARIANT" "${VARIANTS[@]}" || usage
[ "$VARIANT" = configuration ] || { FROM=${2:-1.33.4} TO=${3:-1.34.3}; K8S_LAB=$(dirname "$0")/../../../../target/lab/$FROM; }
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
[ "$VARIANT" = configuration ] || . "$HERE/upgrade/steps.sh"

# Prints a line "NODE IMAGE" for each Pod that is ready and not terminating.
ready_pods() { # NAMESPACE SELECTOR
  kubectl -n "$1" get pods -l "$2" -o json | jq -r '.items[] | select(.metadata.deletionTimestamp == null)
    | select(any(.status.conditions[]?; .type == "Ready" and .status == "True")) | "\(.spec.nodeName) \(.spec.containers[0].image)"'
}
web_nodes() { ready_pods observer app=web | cut -d' ' -f1 | sort | xargs; }

# Forms the cluster with the default maxUnavailable, and spreads the observer's Service over its two workers.
set_up() { # CONTROL-PLANES
  EDIT='/maxUnavailable:/d' default_cluster "$1" 2
  kubectl -n observer patch deployment web --patch "$(<"$HERE/upgrade/spread.yaml")"
  kubectl -n observer create poddisruptionbudget web --selector app=web --min-available 1
  kubectl -n observer rollout status deployment web --timeout 2m | tail -n 1
  check_eventually 30 "each worker has a replica" "${WORKERS[*]}" web_nodes
  wait_for_observer
  wait_until_ready
}

# Runs as soon as Muster has reported success.
check_workloads() {
  check "an application Pod is ready" "$(($(count . ready_pods observer app=web) > 0))" 1
  check "a CoreDNS Pod is ready" "$(($(count . ready_pods kube-system k8s-app=kube-dns) > 0))" 1
  check "no cordon is left" "$(cordons)" /
}

# Once a second, creates a Secret through one API server and reads it through the other two. Prints each response to a read as one line.
cross_read() { # TOKEN STOP-FILE
  local turn=0 other
  secrets() { curl -sk -m 2 -H "Authorization: Bearer $TOKEN" "https://192.0.2.1$(($1 % 3 + 1)):6443/api/v1/namespaces/default/secrets$2" "${@:3}"; }
  TOKEN=$1
  while sleep 1 && [ ! -e "$2" ]; do
    turn=$((turn + 1))
    secrets $turn '' -f -o /dev/null -H 'Content-Type: application/json' -d "{\"metadata\": {\"name\": \"probe-$turn\"}}" || continue
    for other in 1 2; do secrets $((turn + other)) "/probe-$turn" | tr -d '\n'; echo; done
  done
}
start_cross_reads() {
  kubectl create serviceaccount probe
  kubectl create role probe --verb create,get --resource secrets
  kubectl create rolebinding probe --role probe --serviceaccount default:probe
  background bash -c "$(declare -f cross_read); cross_read \"\$@\"" cross_read "$(kubectl create token probe)" "$WORK/stop-reads" >"$WORK/reads"
}
has_updated_manifest() { local name; for name in "${PLANES[@]}"; do ! node exec "$name" grep -q encryption "$MANIFESTS/kube-apiserver.yaml" || return 0; done; false; }
kubelet_file() { node exec "$1" cat "$KUBELET_CONFIG" | to_json | jq -S 'del(.providerID)'; } # NODE

configuration() {
  local start name before
  serve; add_servers
  set_up 3
  write_encryption key1; write_audit_policy
  edit_spec 'encryption
    | file("/etc/kubernetes/audit/policy.yaml"; "audit.yaml")
    | flag("apiServer"; "audit-policy-file"; "/etc/kubernetes/audit/policy.yaml")
    | flag("apiServer"; "audit-log-path"; "/var/log/kubernetes/audit.log")
    | volume({ name: "audit-policy", hostPath: "/etc/kubernetes/audit", mountPath: "/etc/kubernetes/audit", readOnly: true })
    | volume({ name: "audit-log", hostPath: "/var/log/kubernetes", mountPath: "/var/log/kubernetes", pathType: "DirectoryOrCreate" })
    | .kubeadm.cluster.apiServer.certSANs = ["api.site.example"]
    | pool("worker"; .kubelet.maxPods = 150)'
  start_cross_reads

  section "muster cluster apply"
  start=$EPOCHREALTIME BEGAN=$SECONDS
  apply_file --yes
  retry 300 has_updated_manifest || { wait_until_ready 5s; false; }
  retry 30 leader
  before=$(leader)
  section "the leader, $before, is killed"
  kill_server "$before"
  retry 60 has_leader_except "$before"
  node exec "$before" systemctl start muster
  retry 60 has_three_voters
  wait_until_ready 20m
  echo "rolled out after $((SECONDS - BEGAN)) s"
  check_workloads
  check_outages "$start"

  touch "$WORK/stop-reads"
  check "Secrets were read across API servers" "$(($(grep -c '"kind": *"Secret"' "$WORK/reads") >= 20))" 1
  check "no API server failed to decrypt what another had written" "$(grep -iE -m 3 'crypt|transform|no matching|decod' "$WORK/reads")" ""
  for name in "${PLANES[@]}"; do
    kubectl --server "https://192.0.2.1${name#n}:6443" create secret generic "through-$name" --from-literal a=b
    check "the API server of $name encrypts" "$(stored_prefix "through-$name")" k8s:enc:secretbox:v1:key1
    check_eventually 10 "it writes an audit log" 1 node exec "$name" grep -c "ResponseComplete.*through-$name" /var/log/kubernetes/audit.log
    check "it serves the new name" "$(serves_name "$name" api.site.example)" 1
    check "its kubelet has the default maxPods" "$(pod_capacity "$name")" 110
  done
  for name in "${WORKERS[@]}"; do
    check_eventually 15 "$name has its pool's maxPods" 150 pod_capacity "$name"
    check "it has no encryption key" "$(node exec "$name" grep -rlF "$(<"$WORK/key1.key")" /etc/kubernetes /var/lib/muster-agent/)" ""
  done

  section "another worker joins"
  machine n6
  edit_spec 'pool("worker"; .nodes += [{ name: "n6", address: "192.0.2.16" }])'
  apply_file >/dev/null
  new_token n6 worker
  agent n6
  muster wait cluster/lab --for control-planes=3,workers=3 --timeout 5m 2>&1 | tail -n 1
  check "it has its pool's maxPods from the start" "$(pod_capacity n6)" 150
  check "its kubelet has the same settings as the others" "$(diff <(kubelet_file n5) <(kubelet_file n6))" ""
  check_succeeds "the cluster matches the file" wait_until_ready
  check "the new worker needed no update" "$(count update-kubelet muster get jobs --node n6)" 0
  check_no_drift
  verify_cluster 3 3
}

upgrade_by_apply() { # CONTROL-PLANES
  local start
  skip_etcd_step
  set_up "$1"
  files
  edit_spec ".kubernetes.version = \"v$TO\""
  section "muster cluster apply"
  start=$EPOCHREALTIME BEGAN=$SECONDS
  apply_file --yes "${SOURCE[@]}"
  until_done 20 ready
  check_workloads
  check "all ready CoreDNS Pods are new" "$(ready_pods kube-system k8s-app=kube-dns | cut -d' ' -f2 | sort -u)" "$(image coredns "$NEXT")"
  check "a new kube-proxy is ready on every Node" "$(count ":v$TO\$" ready_pods kube-system k8s-app=kube-proxy)" $(($1 + 2))
  check_outages "$start"
  check_succeeds "repeating the command succeeds" apply_file --yes "${SOURCE[@]}"
  check_output unchanged
  check_no_drift
  verify_upgraded ''
}

case $VARIANT in
configuration) configuration ;;
upgrade) upgrade_by_apply 3 ;;
single) upgrade_by_apply 1 ;;
esac
