# shellcheck shell=bash
# Sourced after lab.sh and upgrade/configuration.sh by tests that restore a cluster.

# Forms a cluster of these control planes and the worker n4, with an encrypted Secret and a Pod. $SPEC is a filter for `edit_spec`.
set_up_cluster() { # CONTROL-PLANE…
  local name
  section "form the cluster"
  machines "$@" n4
  # A file of the OS image, which Muster must never delete.
  node exec n4 install -D /dev/null /etc/cni/net.d/99-image.txt
  serve
  write_encryption one
  cp "$HERE/fixtures/restore.yaml" "$WORK/cluster.yaml"
  edit_spec "encryption | ${SPEC:-.}"
  cp "$WORK/cluster.yaml" "$WORK/given.yaml"
  apply "$WORK/given.yaml"
  for name; do new_token "$name" cp; done
  new_token n4 worker
  agent "$1"
  retry 120 node exec "$1" pgrep -x kubeadm
  agents "${@:2}" n4
  muster wait cluster/lab --for "control-planes=$#,workers=1" --timeout 8m
  kubectl run stays --image "$(image pause)"
  kubectl create secret generic before --from-literal word=written-before
  kubectl wait pod/stays --for condition=Ready --timeout 2m
  container_of_pod >"$WORK/container"
  node exec "$1" cat /etc/kubernetes/admin.conf >"$WORK/old.conf"
  check "the Secret is encrypted in etcd" "$(node exec "$1" grep -rlF written-before /var/lib/etcd || true)" ""
  wait_for_observer
}

container_of_pod() { node exec n4 sh -c 'ls /var/log/pods/default_stays_*/stays'; kubectl get pod stays -o jsonpath='{.status.containerStatuses[0].containerID}'; }
secret() { kubectl get secret "$1" -o jsonpath='{.data.word}' | base64 -d; } # NAME
# Prints the number of a new snapshot. It retries, because a scheduled snapshot or a restart of etcd can be in the way.
take_snapshot() {
  try_snapshot() { muster cluster snapshot take lab -o json >"$WORK/snapshot.json"; }
  retry 120 try_snapshot && jq -er '(.items[0] // .).number' "$WORK/snapshot.json"
}

# Prints the ID of the machine with this host name that awaits approval. Records from a backup have that phase too, but also a name.
pending_id() { # HOST
  muster get nodes -o json |
    jq -er --arg host "\"$1\"" '.items[] | select(.phase == "PendingApproval" and (.name // "") == "" and (.facts | tostring | contains($host))) | .id'
}

# Boots an empty machine, whose agent then waits for approval.
empty_machine() { machine "$1"; no_token "$1"; agent "$1"; retry 60 pending_id "$1"; }
pending_ids() { local host; for host; do pending_id "$host"; done | paste -sd,; }
destroy() { node down "$1"; }

back_up_fleet() { rm -f "$WORK/fleet.muster"; muster fleet backup "$WORK/fleet.muster" --key-file "$WORK/backup.key"; }
# Replaces the server with one from `back_up_fleet`.
replace_server() {
  node down s1
  server_host s1
  muster server init --restore "$WORK/fleet.muster" --key-file "$WORK/backup.key"
}
# Replaces the server with one from `back_up_fleet`, and approves the machines again. The cluster stays paused.
restore_fleet() { # CONTROL-PLANE… WORKER
  local name
  replace_server
  for name; do retry 240 pending_id "$name"; done
  muster node approve --returned --yes
  for name in "${@:1:$#-1}"; do
    is_among "$name" "${WORKERS[@]:-}" || muster node approve "$(pending_id "$name")" --cluster lab --pool cp --name "$name" --replace --yes
  done
  check_eventually 120 "Muster observes etcd" True/QuorumAvailable condition EtcdQuorum
  check_eventually 60 "all agents are connected" $# connected_agents
}
connected_agents() { muster get nodes -o json | jq '[.items[].conditions[]? | select(.type == "AgentConnected" and .status == "True")] | length'; }

# A write that only the lost members have applied is lost by design, so the observer stops writing before etcd loses quorum.
pause_observer() { kill -STOP "$OBSERVER"; retry 30 kubectl create configmap "barrier-$RANDOM"; sleep 1; }
resume_observer() { kill -CONT "$OBSERVER"; }
# Drops the observer's writes from after a snapshot was requested until the restore ended.
forget_writes_since() { # UNIX-TIME
  kill -STOP "$OBSERVER"
  awk -v since="$1" '$3 != "api" || $2 < since' "$WORK/observer/results" >"$WORK/results"
  cat "$WORK/results" >"$WORK/observer/results"
  resume_observer
}

check_restored() { # CONTROL-PLANES WORKERS
  check "the encrypted Secret is readable" "$(secret before)" written-before
  check "the old kubeconfig works" "$(in_lab "$K8S_LAB/bin/kubectl" --kubeconfig "$WORK/old.conf" get secret before -o name)" secret/before
  verify_cluster "$@"
  check "the worker's Pod was not restarted" "$(container_of_pod)" "$(<"$WORK/container")"
  check "the kubelet uses the certificate that it renews" "$(node exec "$CONTROL_PLANE" grep -c kubelet-client-current.pem /etc/kubernetes/kubelet.conf)" 2
}
