# shellcheck shell=bash
# shellcheck disable=SC2034 # standing.sh reads the variables
# Removes and replaces nodes. Its sections cannot be undone. Run it with standing.sh.
#
#   worker    a removal is cancelled; a removed worker joins again with another Pod CIDR, and runs Pods without a reboot
#   replace   a control plane is destroyed; unsafe removals are refused, and `muster node replace` joins a waiting machine
#   scale     3, 5, 3 and then 1 control planes; the last one works with the others powered off
STANDING_CLUSTER=highly-available
SECTIONS=(worker replace scale)

control_planes() { kubectl get nodes -l node-role.kubernetes.io/control-plane -o name | cut -d/ -f2 | sort | xargs; }
api_endpoints() { kubectl get endpointslice kubernetes -o json | jq -r '.endpoints[].addresses[0] | "n" + .[-1:]' | sort | xargs; }
# Omits n3 once it is destroyed: nodes keep advertising to a former peer that was not reset.
keepalived_peers() { node exec "$1" cat /etc/muster/virtual-ip/keepalived.conf | grep -oE '192\.0\.2\.1[1-9]\b' | sed 's/.*\(.\)$/n\1/' |
  grep -vx "$([ -e /run/muster-lab/n3 ] || echo n3)" | sort -u | xargs; }
etcd_leader() { etcdctl endpoint status --cluster | awk -F', ' '$5 == "true" { print "n" substr($1, length($1) - 5, 1) }'; }
pod_cidr() { kubectl get node "$1" -o jsonpath='{.spec.podCIDR}'; }
join_control_plane() { machine "$1"; new_token "$1" cp; agent "$1"; }

# Checks that only these control planes remain anywhere, and that the Secret can be decrypted.
check_control_planes() { # NODE…
  check "etcd's members are $*" "$(members)" "$*"
  check "the control plane Nodes are $*" "$(control_planes)" "$*"
  check_eventually 60 "the kubernetes Service leads to $*" "$*" api_endpoints
  check_eventually 60 "keepalived knows only $*" "$*" keepalived_peers "$1"
  check "the Secret can be read" "$(kubectl get secret kept -o jsonpath='{.data.value}' | base64 -d)" plain-text
}

# A Pod without a controller would block the removal of its node.
set_up() { kubectl delete pod stays --now; kubectl create secret generic kept --from-literal value=plain-text; }

test_worker() {
  local before boot address
  before=$(pod_cidr n4) boot=$(node exec n4 cat /proc/1/stat | cut -d' ' -f22)
  kubectl run bare --image "$(tools_image)" --overrides '{"spec":{"nodeName":"n4","terminationGracePeriodSeconds":1}}' --command -- sh -c 'sleep 3600'
  kubectl wait --for condition=Ready pod/bare --timeout 2m
  check_fails "a running machine is not taken as powered off" muster node remove n4 --powered-off --yes
  check_output 'its agent is connected'
  muster node remove n4 --yes --no-wait
  check_eventually 60 "the drain waits for a Pod without a controller" 1 count 'bare has no controller' muster get nodes n4 -o wide
  muster node uncordon n4
  check "the cancelled removal leaves the Node schedulable" "$(kubectl get node n4 -o jsonpath='{.spec.unschedulable}')" ""

  check_succeeds "the worker is removed" muster node remove n4 --force --yes
  check "its Node is gone" "$(kubectl get node n4 --ignore-not-found -o name)" ""
  check_clean n4
  check "only the image's CNI file remains" "$(node exec n4 ls /etc/cni/net.d)" 99-image.txt
  check "kube-proxy's rules are gone" "$(count KUBE- node exec n4 sh -c 'iptables-nft-save; iptables-legacy-save; :')" 0

  retry 60 waiting_id n4
  muster node approve "$(waiting_id n4)" --pool worker --name n4 --yes
  muster wait node/n4 --for phase=Ready --timeout 5m
  check "it has another Pod CIDR than $before" "$([ "$(pod_cidr n4)" != "$before" ] && echo yes)" yes
  kubectl run again --image "$(tools_image)" --overrides '{"spec":{"nodeName":"n4","terminationGracePeriodSeconds":1}}' --command -- \
    sh -c 'echo served >/tmp/index.html; httpd -f -h /tmp'
  kubectl wait --for condition=Ready pod/again --timeout 2m
  address=$(kubectl get pod again -o jsonpath='{.status.podIP}')
  check "its Pod's address is in that CIDR" "${address%.*}.0/24" "$(pod_cidr n4)"
  check_eventually 30 "another node reaches that Pod" served node exec n1 curl -sm 2 "http://$address/"
  check "the machine has not rebooted" "$(node exec n4 cat /proc/1/stat | cut -d' ' -f22)" "$boot"
  kubectl delete pod again
}

test_replace() {
  check_fails "the last control plane stays" muster node remove n1 n2 n3 --yes
  check_output 'no control plane would remain'
  machine n5
  new_token n5 cp
  sed -i 's/^echo [^ ]* | //; s/ --token-file -//' "$WORK/line-n5"
  node down n3
  agent n5
  check_fails "a removal that would lose quorum is refused" muster node remove n2 --yes
  check_output 'before: 3 voters, 2 healthy, 2 needed for quorum; after: 2 voters, 1 healthy, 2 needed'
  retry 60 waiting_id n5
  retry 150 muster node remove n3 --powered-off --dry-run
  check_fails "--yes does not confirm that a machine is off" muster node replace n3 --with "$(waiting_id n5)" --yes
  check_output '--powered-off'
  check "the refusals changed nothing" "$(members)" "n1 n2 n3"
  check_succeeds "n3 is replaced" muster node replace n3 --with "$(waiting_id n5)" --name n5 --powered-off --yes
  check_control_planes n1 n2 n5
  check_eventually 30 "no acknowledged write is lost" 0 lost_writes
}

test_scale() {
  local third since name first
  third=$(members | cut -d' ' -f3)
  muster node remove n4 --yes
  node down n4
  for_each join_control_plane n6 n7
  muster wait cluster/lab --for control-planes=5 --timeout 8m
  check_control_planes n1 n2 "$third" n6 n7

  # The first control plane is the hardest to remove: its etcd manifest names no other member.
  [ "$(etcd_leader)" = n1 ] || CONTROL_PLANE=$(etcd_leader) etcdctl move-leader "$(member_id n1)"
  first=$(member_id n1)
  # Only the successor logs the transfer. That is n7, which is removed too, and its kubelet may delete the log of a Pod that has ended.
  node exec n7 cp --archive --link /var/log/pods /var/log/pods-kept
  CONTROL_PLANE=n2 since=$EPOCHREALTIME
  check_succeeds "5 control planes become 3" muster node remove n1 n7 --yes
  check "n1 handed over etcd's leadership" "$(for name in n2 "$third" n6 n7; do node exec "$name" sh -c 'cat /var/log/pods*/*etcd*/*/*; :'; done |
    awk -v line="received MsgTimeoutNow from $first" 'index($0, line) { found = 1 } END { if (found) print "yes" }')" yes
  check_control_planes n2 "$third" n6
  for name in n1 n7; do check_clean "$name"; node off "$name"; done

  check_succeeds "3 control planes become 1" muster node remove "$third" n6 --yes
  check_output 'before: 2 voters, 2 healthy, 2 needed for quorum; after: 1 voters'
  for name in "$third" n6; do check_clean "$name"; node off "$name"; done
  check_control_planes n2
  check_longest_outage api 10 "$since"
  check_consistently 20 "the API works with the others powered off" ok kubectl get --raw /readyz
  check "Secrets are encrypted in etcd" "$(etcdctl get /registry/secrets/default/kept | grep -ac 'k8s:enc:secretbox')" 1
  muster node remove --waiting --yes
  SIZE=(1 0)
}
