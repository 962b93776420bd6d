#!/bin/bash
# tunnel.sh [STAGE…]: manages a cluster that Muster's three servers cannot connect to. Requires root.
#
# A firewall on each server drops every connection that it opens, except to other servers. Three control planes and a worker without
# kubectl join first. The stages then run in this order; the default is all of them:
#
#   repair   A control plane is destroyed. `muster cluster etcd remove` removes its member, and a new machine replaces it.
#   drain    A PodDisruptionBudget blocks a drain. The agent that carries the tunnel is killed, and the drain completes through another.
#   upgrade  Kubernetes is upgraded from 1.33 to 1.34. The leader is killed after the first API server.
#   direct   The firewall is removed and all agents stop. The route becomes direct.
set -euo pipefail
SECTIONS=(repair drain upgrade direct) TO=1.34.3
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"
SERVERS=(s1 s2 s3) RUNNING_VERSION=$KUBERNETES
# The endpoint, the API servers, etcd and a kubelet.
TARGETS=(192.0.2.1/6443 192.0.2.1{1,2,3}/{6443,2379} 192.0.2.14/10250)

# The rules are in place before any machine exists, so every established connection to a machine was opened by that machine.
boot_behind_firewall() { # SERVER
  server_host "$1"
  node exec "$1" sh -es <<'END'
iptables -A OUTPUT -o lo -j ACCEPT
iptables -A OUTPUT -m iprange --dst-range 192.0.2.2-192.0.2.4 -j ACCEPT
iptables -A OUTPUT -d 192.0.2.1 -p udp --dport 53 -j ACCEPT
iptables -A OUTPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT
iptables -A OUTPUT -j DROP
END
}
# Prints, for each server, the number of targets that accept a TCP connection from it.
reachable_targets() {
  local name
  for name in "${SERVERS[@]}"; do
    # shellcheck disable=SC2016 # for the machine's shell
    node exec "$name" bash -c '{ for target; do timeout 2 bash -c ": </dev/tcp/$target && echo" 2>/dev/null & done; wait; } | wc -l' probe "${TARGETS[@]}" &
  done | xargs
}
check_firewall() { check "no server can connect to the cluster" "$(reachable_targets)" "0 0 0"; }

route() { conditions | sed -n 's|^APIAccess True/[^ ]* \[[^]]*\] ||p'; }
tunnel_node() { route | sed -n 's/^connected through the agent of \(n[0-9]\).*/\1/p' | grep .; }
has_tunnel_except() { local name; name=$(tunnel_node) && [ "$name" != "$1" ]; } # NODE
has_direct_route() { [[ $(route) == 'connected directly to '* ]]; }
check_route() { # DESCRIPTION PREDICATE…
  retry 90 "${@:2}" || true
  check "$1" "$(if "${@:2}" >/dev/null; then echo yes; else conditions | grep ^APIAccess; fi)" yes
}

join() {
  local before
  section "three servers behind a firewall"
  for_each boot_behind_firewall "${SERVERS[@]}"
  serve
  add_servers
  section "three control planes and a worker join"
  # The newer etcd saves the upgrade a rolling restart.
  ETCD=newer NO_KUBECTL=1 cluster 3 1
  check_firewall
  check "the worker has no kubectl" "$(node exec n4 sh -c 'command -v kubectl' || true)" ""
  wait_for_ready_nodes 4
  check_eventually 30 "etcd has three voters" "n1 n2 n3" members
  check_eventually 30 "no bootstrap token is left" 0 count . kubectl -n kube-system get secrets --field-selector type=bootstrap.kubernetes.io/token -o name
  check_approvals
  check_route "the route is a tunnel" tunnel_node
  # Agents stay attached to their server, so from now on or until now another server forwards each agent's tunnel to the leader.
  before=$(leader)
  muster server transfer-leader
  retry 30 has_leader_except "$before"
}

repair() {
  local member
  section "n3 is destroyed, and Muster removes its etcd member"
  member=$(member_id n3)
  node down n3
  check_eventually 90 "the member is reported as down" 1 count '^EtcdMembersReady False/MemberDown \[n3\]' conditions
  # Muster refuses a removal until it has a current view of etcd.
  retry 30 muster cluster etcd remove lab "$member" --reason "its machine is gone" --yes || muster cluster etcd remove lab "$member" --yes
  check_eventually 60 "etcd has two voters" "n1 n2" members
  retry 60 kubectl --request-timeout 5s delete node n3 --ignore-not-found
  muster node remove n3 --forget --reason "its machine is gone" --yes

  section "a new machine replaces it"
  machine n3
  import_image n3 "$WORK/etcd.tar"
  patches n3
  new_token n3 cp
  agent n3
  muster wait cluster/lab --for control-planes=3,workers=1 --timeout 5m 2>&1 | tail -n 1
  check_eventually 30 "etcd has three voters again" "n1 n2 n3" members
  check "the member of n3 is a new one" "$(count "^$member," etcdctl member list)" 0
}

drain() {
  local pod carrier
  section "a PodDisruptionBudget blocks the drain of n4"
  wait_until_healthy 120
  workload db 1 0 n4
  pod=$(pod_of db)
  muster node drain n4 --yes --no-wait
  check_eventually 90 "n4 names the Pod and its budget" yes describe_matches n4 "default/$pod.*budget db"
  check "n4 has Muster's cordon" "$(cordons)" n4/n4

  check_route "the route is a tunnel" tunnel_node
  carrier=$(tunnel_node)
  section "the agent of $carrier, which carries the tunnel, is killed"
  node exec "$carrier" sh -c 'systemctl kill --signal KILL muster-agent; systemctl stop muster-agent'
  check_route "the route moves to another agent" has_tunnel_except "$carrier"
  check "the Pod is still there" "$(pod_of db)" "$pod"
  kubectl patch poddisruptionbudget db -p '{"spec":{"maxUnavailable":1}}'
  check_eventually 90 "n4 is drained once the budget allows it" 0 pods_on n4
  muster node uncordon n4 --yes --timeout 2m
  check_eventually 30 "the cordon is lifted" / cordons
  node exec "$carrier" systemctl start muster-agent
}

upgrade_cluster() {
  local before pod
  files
  add_second_ca n1 admin.conf
  workload web 1 1 n4
  pod=$(pod_of web)
  wait_until_healthy 120
  begin
  retry 600 has_new_api_server
  retry 30 leader
  before=$(leader)
  section "the leader, $before, is killed"
  kill_server "$before"
  check "the upgrade is still in progress" "$(node exec n4 kubelet --version)" "Kubernetes $KUBERNETES"
  retry 60 has_leader_except "$before"
  node exec "$before" systemctl start muster
  retry 60 has_three_voters
  until_done 12
  RUNNING_VERSION=v$TO
  verify_upgraded ''
  verify_settings
  check "the worker's Pod was evicted" "$(pod_of web | grep -c "$pod")" 0
}

direct() {
  local name
  section "the firewall is removed, and all agents stop"
  for name in "${SERVERS[@]}"; do node exec "$name" iptables -F OUTPUT; done
  check_eventually 30 "every server can connect to the cluster" "${#TARGETS[@]} ${#TARGETS[@]} ${#TARGETS[@]}" reachable_targets
  for name in "${PLANES[@]}" "${WORKERS[@]}"; do node exec "$name" systemctl stop muster-agent; done
  check_route "the route is direct" has_direct_route
  sed -i 's/rack: r7/rack: r8/' "$WORK/cluster.yaml"
  muster cluster apply -f "$WORK/cluster.yaml" >/dev/null
  check_eventually 60 "a changed label reaches the Node without any agent" r8 kubectl get node n4 -o 'jsonpath={.metadata.labels.rack}'
}

join
if is_selected repair; then repair; fi
if is_selected drain; then drain; fi
if is_selected upgrade; then upgrade_cluster; fi
section "the firewall has stayed in place"
check_firewall
wait_until_healthy 120
check_route "the route is still a tunnel" tunnel_node
if is_selected direct; then direct; fi
verify_cluster 3 1 "$RUNNING_VERSION"
