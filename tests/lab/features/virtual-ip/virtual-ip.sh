#!/bin/bash
# virtual-ip.sh [SECTION…]: creates three control planes behind a virtual IP, with anonymous authentication off. Requires root.
#
#   drift           The agent restores the unit and its configuration, and a killed keepalived leaves no address behind
#   foreign-vrrp    Another keepalived with the same router ID changes nothing
#   load            The address stays where it is while its holder is overloaded
#   split           Two holders are reported while a firewall blocks VRRP
#   unready         The address leaves a node whose API server fails /readyz
#   starved         The address stays while no API server accepts a connection in time
#   power-loss      While Muster is down, the holder loses power, and returns
#   reboot          `muster node reboot` moves the address first
#   update          A rollout moves the address before it restarts the holder's API server
#   second-cluster  Preflight refusals; a second cluster on the subnet, which changes its address and then gives it up
#   ipv6            An IPv6 cluster, whose virtual IP never becomes the node's own address
#   macvlan         A cluster whose virtual IP is on macvlan links, where a control plane joins and returns beside the holder
set -euo pipefail
SECTIONS=(drift foreign-vrrp load split unready starved power-loss reboot update second-cluster ipv6 macvlan)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/virtual-ip-helpers.sh
. "$HERE/virtual-ip-helpers.sh"
VIP=192.0.2.100 UNIT=muster-virtual-ip CONFIG=/etc/muster/virtual-ip/keepalived.conf HISTORY=$WORK/holders

# Prints the holders since `forget_history`, such as "n1,none,n2".
history() { paste -sd, "$HISTORY"; }
forget_history() { holders $VIP >"$HISTORY"; }
non_holder() { printf '%s\n' n1 n2 n3 | grep -vxm1 "$(holders $VIP)"; }
unit_state() { node exec "$1" systemctl show --property ActiveState,UnitFileState --value "${2:-$UNIT}" | xargs; } # NODE [UNIT]
is_ready() { if is_ready_at "$1"; then echo ready; fi; }                                                          # ADDRESS
vip_condition() { conditions "${1:-}" | sed -n 's/^VirtualIPReady //p'; }                                        # [CLUSTER]
reported_addresses() { muster get nodes "$1" -o json | jq -r '.facts | tostring'; }                               # NODE
is_backup() { node exec "$1" journalctl -b -u $UNIT | grep -E 'Entering [A-Z]+ STATE' | tail -n 1 | grep BACKUP; } # NODE
settle() {
  local name
  wait_until_healthy 300
  for name in n1 n2 n3; do [ "$name" = "$(holders $VIP)" ] || retry 60 is_backup "$name"; done
  forget_history
}
# Checks that the address has moved exactly once, away from HOLDER, and never had 2 holders.
check_one_move() { # HOLDER
  check "the address moved once, from $1 ($(history))" "$(history | grep -cE "^$1,(none,)?n[^${1#n}]$")" 1
}

test_drift() {
  local holder standby before
  settle
  holder=$(holders $VIP) standby=$(non_holder)
  files() { node exec "$standby" cat "$CONFIG" "/etc/systemd/system/$UNIT.service" | sha256sum; }
  before=$(files)
  node exec "$standby" sh -c "systemctl disable --now $UNIT && echo '# edited' | tee -a $CONFIG /etc/systemd/system/$UNIT.service" >/dev/null
  check_eventually 30 "the agent restores the files" "$before" files
  check_eventually 30 "the agent enables and starts the unit" "active enabled" unit_state "$standby"

  node exec "$holder" systemctl restart muster-agent
  sleep 5
  settle
  check "a restart of the holder's agent moves nothing" "$(holders $VIP)" "$holder"
  check "the holder does not report the address as its own" "$(reported_addresses "$holder" | grep -oE '192\.0\.2\.[0-9]+' | sort -u | xargs)" "192.0.2.1${holder#n}"

  # With a delayed restart, only the unit can delete the address.
  node exec "$holder" sh -c "systemctl stop muster-agent && mkdir -p /run/systemd/system/$UNIT.service.d &&
    printf '[Service]\nRestartSec=20\n' >/run/systemd/system/$UNIT.service.d/slow.conf && systemctl daemon-reload && systemctl kill --signal KILL $UNIT"
  sleep 10
  check_one_move "$holder"
  check_eventually 30 "keepalived restarts without the agent" "active enabled" unit_state "$holder"
  node exec "$holder" sh -c "rm -r /run/systemd/system/$UNIT.service.d && systemctl daemon-reload && systemctl start muster-agent"
}

test_foreign-vrrp() {
  local holder router_id
  settle
  holder=$(holders $VIP) router_id=$(node exec n1 sed -n 's/ *virtual_router_id //p' $CONFIG)
  node exec s1 sh -c 'cat >/etc/keepalived/keepalived.conf && systemctl start keepalived' <<END
vrrp_instance foreign {
  version 3
  interface eth0
  virtual_router_id $router_id
  priority 254
  # Shorter than the cluster's interval, so that the result does not depend on which timer fires first.
  advert_int 0.5
  unicast_src_ip $SERVER_ADDRESS
  unicast_peer {
    192.0.2.11
    192.0.2.12
    192.0.2.13
  }
  virtual_ipaddress {
    192.0.2.110
  }
}
END
  check_eventually 20 "the other keepalived holds its address" s1 holders 192.0.2.110
  check_consistently 8 "the cluster keeps its holder" "$holder" history
  check "the holder has received the other advertisements" "$(node exec "$holder" journalctl -u $UNIT | grep -cm1 "$SERVER_ADDRESS not a unicast peer")" 1
  node exec s1 systemctl stop keepalived
}

test_load() {
  local holder
  settle
  holder=$(holders $VIP)
  # shellcheck disable=SC2016 # for the machine's shell
  node exec "$holder" sh -c 'for i in $(seq $((8 * $(nproc)))); do systemd-run -q --collect --property RuntimeMaxSec=30 sha256sum /dev/zero; done'
  check_consistently 35 "the address stays on $holder" "$holder" history
}

test_split() {
  local standby
  settle
  standby=$(non_holder)
  node exec "$standby" sh -c 'iptables -I INPUT -p vrrp -j DROP; iptables -I OUTPUT -p vrrp -j DROP'
  check_eventually 20 "2 machines have the address" 2 holder_count $VIP
  check_eventually 30 "the condition reports that" False/MultipleHolders condition VirtualIPReady
  capture muster status
  check "muster status reports a problem" "$STATUS" 9
  check_output 'several control planes hold the virtual IP' 'IP protocol 112'
  node exec "$standby" sh -c 'iptables -D INPUT -p vrrp -j DROP; iptables -D OUTPUT -p vrrp -j DROP'
  check_eventually 20 "1 machine keeps the address" 1 holder_count $VIP
  check_eventually 10 "the API answers there" ready is_ready $VIP
}

test_unready() {
  local holder since
  settle
  holder=$(holders $VIP)
  # Without its etcd, the API server accepts connections but fails /readyz.
  node exec "$holder" pkill -STOP -f '^[^ ]*etcd[^ ]* .*--advertise-client-urls'
  since=$EPOCHREALTIME
  has_moved() { [ "$(holder_count "$VIP")" = 1 ] && [ "$(holders "$VIP")" != "$holder" ]; }
  retry 60 has_moved || true
  echo "the address reached a ready API server after $(seconds_until_ready $VIP "$since") s"
  node exec "$holder" pkill -CONT -f '^[^ ]*etcd[^ ]* .*--advertise-client-urls'
  sleep 1
  check_one_move "$holder"
}

test_starved() {
  local holder name
  settle
  holder=$(holders $VIP)
  # The kernel drops connection requests like this once a starved API server's accept queue is full.
  for name in n1 n2 n3; do node exec "$name" iptables -I INPUT -p tcp --dport 6443 --syn -j DROP; done
  # keepalived acts after 3 failed checks, which take 11 s each.
  check_consistently 50 "the holder keeps the address" "$holder" holders $VIP
  for name in n1 n2 n3; do node exec "$name" iptables -D INPUT -p tcp --dport 6443 --syn -j DROP; done
  check_eventually 10 "the API answers there" ready is_ready $VIP
}

test_power-loss() {
  local holder successor since seconds
  settle
  holder=$(holders $VIP)
  kill_server
  since=$EPOCHREALTIME
  ip -n muster-lab link set "to-$holder" down
  node off "$holder" &
  seconds=$(seconds_until_ready $VIP "$since")
  wait $!
  check "new connections succeed after $seconds s, within 10 s" "$((${seconds%.*} < 10))" 1
  successor=$(holders $VIP)
  forget_history

  since=$SECONDS
  node on "$holder"
  check_eventually 120 "keepalived starts on $holder without a server" "active enabled" unit_state "$holder"
  check "it waited for a server first" "$((SECONDS - since >= 60))" 1
  retry 120 is_backup "$holder"
  check_consistently 6 "$holder does not take the address back" "$successor" history
  serve
}

test_reboot() {
  local holder
  settle
  holder=$(holders $VIP)
  check_succeeds "the holder reboots" muster node reboot "$holder" --yes --timeout 6m
  check_one_move "$holder"
  check "it released the address before the shutdown" \
    "$(node exec "$holder" journalctl -b -1 | grep -oE 'Entering FAULT STATE|Stopping muster-virtual-ip' | tail -n 2 | paste -sd,)" \
    "Entering FAULT STATE,Stopping muster-virtual-ip"
  check_eventually 30 "keepalived runs again" "active enabled" unit_state "$holder"
  check "it started as soon as a server answered" "$(node exec "$holder" journalctl -b -u $UNIT | grep -c 'no Muster server')" 0
}

test_update() {
  local since=$EPOCHREALTIME name moves=0
  settle
  sed -i 's/extraArgs: \[/&{ name: event-ttl, value: 2h }, /' "$WORK/cluster.yaml"
  check_succeeds "the change is applied" muster cluster apply -f "$WORK/cluster.yaml" --yes
  check_succeeds "the rollout ends" muster wait cluster/lab --for condition=ConfigurationApplied --timeout 8m
  for name in n1 n2 n3; do moves=$((moves + $(muster logs "node/$name" | grep -c "moved $VIP" || true))); done
  echo "holders: $(history)"
  check "the address moved, and never had 2 holders" "$(history | grep -cE '^n.(,(none,)?n.)+$')" 1
  check "an agent reported a move" "$((moves > 0))" 1
  check_longest_outage api 10 "$since"
}

# Applies a cluster with 1 control plane. The arguments are YAML for `spec.kubernetes`.
write_small() { # NAME NODE FIELD…
  printf 'apiVersion: muster/v1\nkind: Cluster\nmetadata: { name: %s }\nspec:\n  kubernetes:\n    version: %s\n' "$1" "$KUBERNETES"
  printf '    %s\n' "${@:3}"
  printf '  admission: bound\n  addons: [%s]\n  pools: [{ name: cp, role: control-plane, count: 1, nodes: [{ name: %s }] }]\n' "${ADDONS:-}" "$2"
}
apply_small() { write_small "$@" >"$WORK/$1-input.yaml"; with_lab_version "$WORK/$1-input.yaml" >"$WORK/$1.yaml"; muster cluster apply -f "$WORK/$1.yaml" --yes; }
create_small() { apply_small "$@" | save_agent_command "$2"; }
has_finding() { muster describe node "$1" | tr -s ' \n' ' ' | grep -oE -m1 "$2" | head -n 1; } # NODE PATTERN
# Checks a finding, after making the agent repeat its checks.
check_finding() { # NODE DESCRIPTION TEXT
  node exec "$1" systemctl restart muster-agent
  check_eventually 60 "preflight refuses $2" "$3" has_finding "$1" "$3"
}
node_address() { CONTROL_PLANE=$1 kubectl get node "$1" -o jsonpath='{.status.addresses[?(@.type=="InternalIP")].address}'; } # NODE

test_second-cluster() {
  local holder ADDONS='{ name: network-plugin, files: [network-plugin.yaml] }' CURL_HOME=/nonexistent
  settle
  holder=$(holders $VIP)
  check_fails "two clusters cannot have the same address" apply_small second n4 "virtualIP: $VIP"
  check_output 'is the virtual IP of cluster lab'

  machine n4
  node exec s1 ip address add 192.0.2.110/32 dev eth0
  # The server accepts this address only until the machine has enrolled.
  create_small second n4 "virtualIP: 192.0.2.14"
  agent n4
  check_finding n4 "the machine's own address" "192.0.2.14 is already an address of this machine"
  apply_small second n4 "virtualIP: 198.51.100.100" >/dev/null
  check_finding n4 "an address off the subnet" "198.51.100.100 is outside of this machine's subnets"
  apply_small second n4 "virtualIP: 192.0.2.110" >/dev/null
  check_finding n4 "an address of another machine" "192.0.2.110 is in use by the machine with the MAC address"
  check_fails "the server refuses the address of a node" apply_small second n4 "virtualIP: 192.0.2.14"
  check_output 'is in use by node n4'
  apply_small second n4 "virtualIP: 192.0.2.101" "endpoint: k8s.prod:6443" >/dev/null
  check_finding n4 "a name of another address" "does not resolve to the virtual IP"
  node exec n4 mv /usr/sbin/keepalived /root/
  check_finding n4 "a machine without keepalived" "keepalived is not installed"
  check "nothing was installed" "$(node exec n4 sh -c 'ls -d /etc/kubernetes/pki /etc/muster/virtual-ip 2>/dev/null')" ""

  apply_small second n4 "virtualIP: 192.0.2.101" >/dev/null
  node exec n4 mv /root/keepalived /usr/sbin/
  check_succeeds "the second cluster starts" muster wait cluster/second --for control-planes=1 --timeout 6m
  check "each cluster has its holder" "$(history) $(holders 192.0.2.101)" "$holder n4"

  check_fails "a running cluster cannot get an address that is in use" apply_small second n4 "virtualIP: 192.0.2.110"
  check_output 'n4 cannot hold this address' 'in use by the machine'
  check_fails "or one off the subnet" apply_small second n4 "virtualIP: 198.51.100.100"
  check_output 'outside of'
  check "nothing has changed" "$(muster get clusters second -o json | grep -cE '192\.0\.2\.110|198\.51\.100')" 0
  node exec s1 ip address delete 192.0.2.110/32 dev eth0

  check_succeeds "the address changes" apply_small second n4 "virtualIP: 192.0.2.102"
  check_eventually 30 "the new address comes up" n4 holders 192.0.2.102
  check "the old one stays during the rollout" "$(holders 192.0.2.101)" n4
  check_succeeds "the rollout ends" muster wait cluster/second --for condition=ConfigurationApplied --timeout 8m
  check_eventually 30 "the old address is given up" "" holders 192.0.2.101
  check "the sole control plane never released an address" "$(node exec n4 journalctl -u $UNIT | grep -c 'Entering FAULT')" 0

  check_succeeds "the field is removed" apply_small second n4 "endpoint: 192.0.2.14:6443"
  check "the address stays during the rollout" "$(holders 192.0.2.102)" n4
  check_succeeds "the rollout ends" muster wait cluster/second --for condition=ConfigurationApplied --timeout 8m
  check_eventually 30 "the address is given up" "" holders 192.0.2.102
  leftovers() { node exec n4 find /etc/muster /etc/systemd/system -name '*virtual-ip*'; }
  check_eventually 10 "the unit and its files are gone" "" leftovers
  check_eventually 30 "the condition is gone" "" vip_condition second
  check "the API answers at the node's address" "$(is_ready 192.0.2.14)" ready
  muster cluster delete second --yes --force >/dev/null
  node down n4
}

test_ipv6() {
  local address=2001:db8::100 own=2001:db8::15 CURL_HOME=/nonexistent
  ip -n muster-lab address replace 2001:db8::1/64 dev br0 nodad
  machine n5
  node exec n5 sh -c "printf 'Address=$own/64\nGateway=2001:db8::1\n' >>/etc/systemd/network/lan.network && networkctl reload &&
    sysctl -qw net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.forwarding=1"
  retry 30 node exec n5 sh -c "ip -6 route | grep default && ip address show to $own -tentative | grep $own"
  create_small six n5 "virtualIP: '$address'" "podSubnet: fd00:244::/56" "serviceSubnet: fd00:96::/112"
  agent n5
  check_eventually 300 "the condition names the holder" "True/Held [] $address is held by n5" vip_condition six
  check "the machine has the address" "$(holders $address)" n5
  check "the API answers there" "$(is_ready $address)" ready
  check "the endpoint is the address" "$(node exec n5 sed -n 's/^ *server: //p' /etc/kubernetes/admin.conf)" "https://[$address]:6443"
  check "the kernel lists the address first" "$(node exec n5 ip -6 -oneline address show eth0 scope global | awk 'NR == 1 { print $4 }')" "$address/128"
  node exec n5 systemctl restart kubelet muster-agent
  check_consistently 15 "the Node keeps its own address" "$own" node_address n5
  check "no static Pod has the address" "$(node exec n5 grep -rlF "$address" /etc/kubernetes/manifests)" ""
  check "connections come from the node's own address" "$(node exec n5 ip -json route get 2001:db8::1 | jq -r '.[0].prefsrc')" "$own"
  check "Muster knows only the node's own address" "$(reported_addresses n5 | grep -oE '2001:db8::[0-9]+' | sort -u | xargs)" "$own"
  check_eventually 60 "Muster reaches the cluster" True/Connected condition APIAccess six
  muster cluster delete six --yes --force >/dev/null
  check_consistently 15 "the address outlives the cluster's record" n5 holders $address
  node exec n5 sh -c 'systemctl stop muster-agent && muster-agent reset --yes --force' >"$WORK/reset.log" 2>&1
  check "a reset removes the address and the unit" "$(holders $address)$(node exec n5 find /etc/muster /etc/systemd/system -name '*virtual-ip*')" ""
  node down n5
}

# Boots a machine that also has the address 198.51.100.1N, on the macvlan lan0.
macvlan_machine() { # NODE
  machine "$1"
  node exec "$1" sh -ec "cd /etc/systemd/network
    echo MACVLAN=lan0 >>lan.network
    printf '[NetDev]\nName=lan0\nKind=macvlan\n[MACVLAN]\nMode=bridge\n' >lan0.netdev
    printf '[Match]\nName=lan0\n[Network]\nAddress=198.51.100.1${1#n}/24\nLinkLocalAddressing=no\n' >lan0.network
    sysctl -qw net.ipv4.conf.all.arp_ignore=1
    networkctl reload"
  retry 30 node exec "$1" sh -c 'ip address show lan0 | grep 198.51.100'
}

test_macvlan() {
  local address=198.51.100.100 name
  states() { node exec "$1" journalctl -u "$UNIT" | grep -oP 'Entering \K(BACKUP|MASTER)' | uniq | xargs; } # NODE
  ip -n muster-lab address replace 198.51.100.1/24 dev br0
  for_each macvlan_machine n6 n7
  node exec n6 systemd-run --quiet --unit neighbours ip monitor neigh
  write_small stacked n6 "virtualIP: $address" | sed 's/count: 1, nodes: \[/count: 2, nodes: [{ name: n7 }, /' >"$WORK/stacked-input.yaml"
  with_lab_version "$WORK/stacked-input.yaml" >"$WORK/stacked.yaml"
  muster cluster apply -f "$WORK/stacked.yaml" --yes >"$WORK/stacked.txt"
  for name in n6 n7; do save_agent_command $name <"$WORK/stacked.txt"; done
  agent n6
  retry 180 node exec n6 test -s /etc/kubernetes/admin.conf
  agent n7
  require 400 "n7 has joined, and is a backup" is_backup n7
  check_consistently 8 "n7 does not take the address" BACKUP states n7
  check "n6 has learnt only the MAC address of the macvlan of n7" \
    "$(node exec n6 journalctl -u neighbours | grep -oP '198.51.100.17 dev lan0 lladdr \K\S+' | sort -u)" "$(node exec n7 cat /sys/class/net/lan0/address)"
  node exec n6 ip link set lan0 down
  check_eventually 20 "the address leaves a link that is down" n7 holders $address
  node exec n6 ip link set lan0 up
  retry 60 is_backup n6
  check_consistently 8 "n6 does not take it back" "BACKUP MASTER BACKUP" states n6
  muster cluster delete stacked --yes --force >/dev/null
  for name in n6 n7; do node down $name; done
}

section "create the cluster"
cat >"$WORK/tcp-probes.yaml" <<END
spec:
  containers:
    - name: kube-apiserver
$(printf '      %sProbe: { httpGet: null, tcpSocket: { port: 6443 } }\n' liveness readiness startup)
END
serve
machines n1 n2 n3
apply "$HERE/features/virtual-ip/virtual-ip.yaml" n1 n2 n3
record_holders $VIP "$HISTORY"
agent n1
retry 180 node exec n1 test -s /etc/kubernetes/admin.conf
agents n2 n3
check_succeeds "3 control planes join" muster wait cluster/lab --for control-planes=3 --timeout 12m
check "n1 has been the only holder since kubeadm init" "$(history)" none,n1
check "the condition names the holder" "$(vip_condition)" "True/Held [] $VIP is held by n1"
check "anonymous requests are refused" "$(in_lab curl -sk -o /dev/null -w '%{http_code}' "https://$VIP:6443/readyz")" 401
for name in n1 n2 n3; do
  check "$name has its own address" "$(node_address "$name")" "192.0.2.1${name#n}"
  check "the distribution's keepalived is unused on $name" "$(unit_state "$name" keepalived) $(node exec "$name" dpkg --verify keepalived | grep -c /etc/)" "inactive enabled 0"
done
# From here on, the lab's curl has a client certificate.
export CURL_HOME=$WORK
node exec n1 sed -n 's/^ *client-[a-z]*-data: //p' /etc/kubernetes/admin.conf | while read -r data; do base64 -d <<<"$data"; done >"$WORK/admin.pem"
echo "cert = $WORK/admin.pem" >"$WORK/.curlrc"
wait_for_observer

run_sections
verify_cluster 3 0
