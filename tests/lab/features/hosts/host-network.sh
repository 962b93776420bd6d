#!/bin/bash
# host-network.sh [SECTION…]: gives 2 workers their network with netplan and systemd-networkd, and rolls out wrong ones. Requires root.
#
# n3 boots with another address, and gets its own from the cluster file. The lab's kernel has no bonds or VLANs: real-rack.sh tests those.
#
#   same-link   a wrong gateway stops at the first worker, although the server is on its link
#   router      so does a gateway that answers but forwards nothing, with the server behind a router, after a restart of systemd-networkd
#   stale       a change removes the routes and rules that systemd-networkd has forgotten, and keeps the network plugin's
#   rules       routing rules without priorities are numbered, and keep their order after a power cut
#   source      the source addresses are those of the next boot, and that of a node without --node-ip cannot change
#   dhcp        a lease supplies search domains, and a change removes its forgotten routes
#   bridge      a bridge is reverted with a wrong gateway, applied with the right one, changed in place, and removed
#   port        so are a port's name, MAC address and offloads; the port is matched by a driver that sysfs does not show
#   interrupted a power cut, a crash of the agent and its end each revert an unconfirmed network
#   outage      a worker whose gateway and server stop answering during the change does not reboot
#   unplugged   nor does one whose port loses its carrier
#   cut-off     a worker whose revert fails reboots into its previous network
#   change      routes, DNS servers and the MTU reach both workers, survive a power cut, and are removed; an edit is drift
#   address     a joined node's address cannot change
set -euo pipefail
SECTIONS=(same-link router stale rules source dhcp bridge port interrupted outage unplugged cut-off change address)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/prepare/debian.sh
. "$HERE/prepare/debian.sh"
# shellcheck source=tests/lab/host-network.sh
. "$HERE/host-network.sh"

trying() { local name; for name in n2 n3; do [ "$(gateway "$name")" != "$1" ] || echo "$name"; done | grep .; } # GATEWAY
# Prints a node's IPv4 routes and rules, except those for Pods.
routing() { node exec "$1" sh -c 'ip -4 route show table all | sort; ip -4 rule' | grep -vF 10.244.; } # NODE
route_to() { node exec "$1" ip route get "$2" | grep -o 'via [0-9.]*'; }                                # NODE ADDRESS
# Prints the priorities of a node's rules, except the kernel's.
rules() { node exec "$1" ip -4 rule | cut -d: -f1 | grep -vxE '0|3276[67]' | xargs; } # NODE
cut_power() { node off "$1"; node on "$1"; }                                         # NODE
# With the reference image's settings, systemd-networkd then no longer knows its routes and rules.
restart_networkd() { node exec "$1" sh -c 'systemctl restart systemd-networkd && /usr/lib/systemd/systemd-networkd-wait-online --timeout 30'; } # NODE
# Adds a route and a rule as a network plugin does. Unlike the lab's plugin, nothing adds them again.
add_plugin_route() { node exec "$1" sh -c 'ip route add 10.99.0.0/24 via 192.0.2.11 proto bird && ip rule add to 10.99.0.0/24 priority 99'; } # NODE
remove_plugin_route() { node exec "$1" sh -c 'ip route flush 10.99.0.0/24; ip rule flush priority 99'; }                                     # NODE
# Makes 192.0.2.9 a router.
start_router() {
  in_lab sh -c 'ip address replace 192.0.2.9/32 dev br0 && sysctl -q net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.br0.send_redirects=0'
}

# Checks that a wrong gateway reaches one worker, which returns to its network without a reboot.
check_reverts() { # GATEWAY PATTERN
  local before routes boots start=$SECONDS watcher
  before=$(networks) routes=$(routing n2; routing n3) boots=$(boot_ids)
  while sleep 1; do trying "$1" || true; done >"$WORK/tried" &
  watcher=$!
  edit "$PORT |= (.routes[0].via = \"$1\" | .mtu = 1400)"
  check_fails "the rollout stops" roll_out
  kill "$watcher"
  check_output "$2" 'has its previous settings'
  check "it took $((SECONDS - start)) s, less than 3 minutes" "$((SECONDS - start < 180))" 1
  check "only one worker has had the gateway" "$(sort -u "$WORK/tried" | wc -l)" 1
  check "both have their previous network" "$(networks)" "$before"
  check "and their previous routes and rules" "$(routing n2; routing n3)" "$routes"
  check "neither has rebooted" "$(boot_ids)" "$boots"
  wait_for_ready_nodes 3
}

test_change() {
  local file=/usr/local/lib/systemd/network/05-muster-eth0.network start
  changed() { echo "$(network "$1") $(count 198.51.100.0 node exec "$1" ip route) $(count corp.test node exec "$1" cat /etc/resolv.conf)"; }
  edit "$PORT"' |= (.mtu = 1400 | .routes += [{ to: "198.51.100.0/24", via: "192.0.2.1" }] | .nameservers.search = ["corp.test"])'
  wait_for_observer
  start=$EPOCHREALTIME
  check_succeeds "the change is rolled out" roll_out
  wait_for_observer
  check_longest_outage service 10 "$start"
  check "n2 has the MTU, the route and the domain" "$(changed n2)" "192.0.2.12/24 192.0.2.1 1400 1 1"
  cut_power n3
  check_eventually 30 "so has n3, after a power cut" "192.0.2.13/24 192.0.2.1 1400 1 1" changed n3
  check_succeeds "the cluster is healthy" wait_until_healthy 180
  node exec n2 sh -c "echo '# mine' >>$file"
  check_eventually 60 "an edit is reported" yes describe_matches n2 'eth0.network was edited'
  revert
  check "the change and the edit are removed" "$(changed n2) $(count mine node exec n2 cat "$file")" "192.0.2.12/24 192.0.2.1 1500 0 0 0"
}

test_address() {
  edit '.pools[1].nodes[0].address = "192.0.2.52"'
  capture roll_out
  check_output 'pools\[1\]\.nodes\[0\]\.address: n2 has joined with another address'
  edit '.pools[1].nodes[0] |= (.address = "192.0.2.12" | .host.network.ethernets.eth0.addresses = ["192.0.2.52/24"])'
  check_fails "the machine refuses a network without its address" roll_out
  check_output 'the network lacks 192.0.2.12'
  revert
}

test_same-link() {
  check_reverts 192.0.2.99 'the gateway 192.0.2.99 does not answer'
  revert
}

test_router() {
  # The workers' subnet becomes 192.0.2.8/29, with the router 192.0.2.9 and a host at 192.0.2.10.
  local host name
  start_router
  background unshare --net sleep 900
  host=${BACKGROUND[-1]}
  retry 10 grep -x sleep "/proc/$host/comm"
  in_lab ip link add to-host up master br0 type veth peer name eth0 netns "$host"
  nsenter --net --target "$host" sh -c 'sysctl -q net.ipv4.ip_forward=0 && ip address add 192.0.2.10/24 dev eth0 && ip link set eth0 up'
  node exec s1 ip route add 192.0.2.12/31 via 192.0.2.1
  edit "$PORT"' |= (.addresses = ["{address}/29", "198.51.100.1/24"] | .routes[0].via = "192.0.2.9" |
    ."routing-policy" = [{ to: "198.51.100.0/24", table: 100, priority: 100 }])'
  check_succeeds "the workers move behind the router" roll_out
  check "n2 reaches the server through it" "$(route_to n2 "$SERVER_ADDRESS")" "via 192.0.2.9"
  for name in n2 n3; do
    restart_networkd "$name"
    add_plugin_route "$name"
    # The trial deletes this route, and no file restores it.
    node exec "$name" ip route add 10.98.0.0/24 via 192.0.2.9 proto static
  done
  edit "$PORT"' |= (.addresses = ["{address}/29", "198.51.100.2/24", "198.51.100.1/24"] | ."routing-policy"[0].priority = 101)'
  check_reverts 192.0.2.10 'no Muster server accepts a new session'
  for name in n2 n3; do
    cut_power "$name"
    check_eventually 40 "after a power cut, $name reaches the server" yes reaches_server "$name"
  done
  kill "$host"
  check_succeeds "the workers are back" muster wait cluster/lab --for workers=2 --timeout 3m
  revert
}
reaches_server() { node exec "$1" timeout 5 bash -c "</dev/tcp/$SERVER_ADDRESS/9443" && echo yes; } # NODE

test_stale() {
  local name
  start_router
  edit "$PORT"' |= (.routes += [{ to: "198.51.100.0/24", via: "192.0.2.1", table: 100 }] |
    ."routing-policy" = [{ to: "198.51.100.0/24", table: 100, priority: 100 }, { from: "{address}", table: 101, priority: 101 }])'
  check_succeeds "a route and 2 rules are rolled out" roll_out
  for name in n2 n3; do restart_networkd "$name"; add_plugin_route "$name"; done
  edit "$PORT"' |= (.routes = [{ to: "default", via: "192.0.2.9" }] | del(."routing-policy"[0]))'
  check_succeeds "another gateway is rolled out, without the route and one rule" roll_out
  check "it is the only gateway, and carries the traffic" "$(gateway n2) $(route_to n2 203.0.113.1)" "192.0.2.9 via 192.0.2.9"
  check "the route is gone" "$(count 198.51.100.0 routing n2)" 0
  check "the plugin's rule and the other rule remain" "$(rules n2)" "99 101"
  check "so does the plugin's route" "$(route_to n2 10.99.0.1)" "via 192.0.2.11"

  for name in n2 n3; do node exec "$name" ip route prepend default via 192.0.2.1; done
  edit "$PORT.mtu = 1400"
  check_fails "a network is not confirmed while a manual route hides its gateway" roll_out
  check_output 'a route through 192.0.2.1 that is not in the network can take the traffic'
  for name in n2 n3; do node exec "$name" ip route delete default via 192.0.2.1; restart_networkd "$name"; done

  edit 'del(.pools[1].host)'
  # The probe gate refuses a network without a name server.
  node exec n2 sh -c 'echo DNS=192.0.2.1 >>/etc/systemd/network/lan.network'
  # n3's own file has another address.
  edit '.pools[1].nodes[1].host.network.ethernets.eth0 = { addresses: ["{address}/24"], routes: [{ to: "default", via: "192.0.2.1" }],
    nameservers: { addresses: ["192.0.2.1"] } }'
  check_succeeds "n2 returns to its own files" roll_out
  check "it has only their gateway, and the plugin's route and rule" "$(gateway n2) $(route_to n2 10.99.0.1) $(rules n2)" "192.0.2.1 via 192.0.2.11 99"
  for name in n2 n3; do remove_plugin_route "$name"; done
  revert
}

test_rules() {
  edit "$PORT"'."routing-policy" = [{ to: "10.244.0.0/16", table: 254 }, { from: "{address}", table: 100 }]'
  check_succeeds "rules without priorities are rolled out" roll_out
  tables() { node exec n2 ip -4 rule | awk '/proto static/ { print $1, $(NF - 2) }' | xargs; }
  check "they are in that order" "$(tables)" "10000: main 10001: 100"
  cut_power n2
  check_eventually 30 "also after a power cut" "10000: main 10001: 100" tables
  check_succeeds "the cluster is healthy" wait_until_healthy 180
  revert
}

test_source() {
  local port='.pools[1].nodes[0].host.network.ethernets.eth0' expected='192.0.2.62 2001:db8::12'
  sources() { node exec n2 sh -c 'ip route get 203.0.113.1; ip route get 2001:db8::1' | grep -o 'src [^ ]*' | cut -d' ' -f2 | xargs; }
  set_kubelet_flags() { node exec n2 sh -c "echo KUBELET_EXTRA_ARGS=$1 >/etc/default/kubelet && systemctl restart kubelet"; } # FLAGS
  edit "$port"'.addresses = ["{address}/24", "2001:db8::12/64"]'
  check_succeeds "n2 gets an IPv6 address" roll_out
  edit "$port"'.addresses = ["192.0.2.62/24", "{address}/24", "2001:db8::62/64", "2001:db8::12/64"]'
  set_kubelet_flags --node-ip=0.0.0.0
  check_fails "a node whose kubelet selects its address refuses another before it" roll_out
  check_output 'would change from 192.0.2.12 to 192.0.2.62: list 192.0.2.12 first'
  set_kubelet_flags ''
  add_plugin_route n2
  edit "$port.mtu = 1400"
  check_succeeds "a node with --node-ip accepts it" roll_out
  check "the first IPv4 address and the last IPv6 address are the sources" "$(sources)" "$expected"
  check "the plugin's route remains" "$(route_to n2 10.99.0.1)" "via 192.0.2.11"
  cut_power n2
  check_eventually 30 "the sources are the same after a power cut" "$expected" sources
  check_succeeds "the cluster is healthy" wait_until_healthy 180
  revert
}

test_dhcp() {
  local port='.pools[1].nodes[0].host.network.ethernets.eth0'
  metrics() { node exec n2 ip -4 route show default | grep -o 'proto dhcp .*' | grep -o 'metric [0-9]*' | xargs; }
  background dnsmasq --no-daemon --conf-file=/dev/null --port=0 --dhcp-leasefile="$WORK/leases" --dhcp-range=192.0.2.0,static \
    --dhcp-host="$(node exec n2 cat /sys/class/net/eth0/address),192.0.2.12" --dhcp-option=option:router,192.0.2.1 \
    --dhcp-option=option:dns-server,192.0.2.1 --dhcp-option=option:domain-search,lease.test 2>"$WORK/dhcp.log"
  edit "$port = { dhcp4: true, addresses: [], routes: [] }"
  check_succeeds "n2 changes to DHCP" roll_out
  check "it has only the lease's route" "$(gateway n2) $(metrics)" "192.0.2.1 metric 100"
  check "and the lease's search domain" "$(count '^search.* lease.test' node exec n2 cat /etc/resolv.conf)" 1
  restart_networkd n2
  edit "$port"'."dhcp4-overrides"."route-metric" = 200'
  check_succeeds "another metric is rolled out" roll_out
  check "the route has only that" "$(gateway n2) $(metrics)" "192.0.2.1 metric 200"
  revert
  check "n2 has its static address again, and no route of the lease" "$(network n2) [$(metrics)]" "192.0.2.12/24 192.0.2.1 1500 []"
  kill "${BACKGROUND[-1]}"
}

# Prints files of one of n2's interfaces in sysfs.
attributes() { node exec n2 sh -c "cd /sys/class/net/$1 && cat ${*:2}" | xargs; } # INTERFACE FILE…

test_bridge() {
  local own='.pools[1].nodes[0].host.network' before routes mac index
  # Prints the ports of br0, each interface with the node's address, and the default route.
  bridged() {
    node exec n2 sh -c 'ls /sys/class/net/br0/brif; ip -4 -brief address show to 192.0.2.12 | cut -d" " -f1; ip route show default | cut -d" " -f3,5' | xargs
  }
  before=$(network n2) routes=$(routing n2) mac=$(attributes eth0 address)
  edit "$own"' = { version: 2, ethernets: { eth0: { addresses: null, routes: null, nameservers: null, match: { name: "eth0" }, "set-name": "eth0" } },
    bridges: { br0: { interfaces: ["eth0"], parameters: { stp: false, "forward-delay": 0 }, addresses: ["192.0.2.12/24"], gateway4: "192.0.2.99",
      nameservers: { addresses: ["192.0.2.1"] } } } }'
  check_fails "a bridge with a wrong gateway stops the rollout" roll_out
  check_output 'the gateway 192.0.2.99 does not answer on br0' 'has its previous settings'
  check "n2 has no bridge, and its previous network" "$(count ' br0' node exec n2 ip link) $(network n2)" "0 $before"
  check "and its previous routes" "$(routing n2)" "$routes"

  add_plugin_route n2
  edit "$own"'.bridges.br0.gateway4 = "192.0.2.1"'
  check_succeeds "a bridge with the right gateway is rolled out" roll_out
  check "it has the port, the address and the route" "$(bridged)" "eth0 br0 192.0.2.1 br0"
  check "and the port's MAC address, without STP" "$(attributes br0 address bridge/stp_state bridge/forward_delay)" "$mac 0 0"
  check "the plugin's route is lost with the address, as the manual says" "$(count 10.99.0.0 node exec n2 ip route)" 0
  check_eventually 40 "the lab's plugin restores its routes" 2 count '^10.244.* dev br0' node exec n2 ip route
  remove_plugin_route n2

  node exec n2 ip link add guest0 master br0 type veth peer name guest1
  add_plugin_route n2
  index=$(attributes br0 ifindex)
  edit "$own"'.bridges.br0.parameters = { stp: false, priority: 4096 }'
  check_succeeds "other parameters are rolled out" roll_out
  check "the same bridge has them" "$(attributes br0 ifindex bridge/priority bridge/forward_delay)" "$index 4096 1500"
  check "it keeps a guest's port and the plugin's route" "$(bridged) $(route_to n2 10.99.0.1)" "eth0 guest0 br0 192.0.2.1 br0 via 192.0.2.11"
  cut_power n2
  check_eventually 30 "n2 boots with the bridge" "eth0 br0 192.0.2.1 br0" bridged
  check "and its parameters" "$(attributes br0 address bridge/priority bridge/forward_delay)" "$mac 4096 1500"
  check_succeeds "the cluster is healthy" wait_until_healthy 180

  revert
  check "without it in the cluster file, n2 has no bridge, and its previous network" "$(count ' br0' node exec n2 ip link) $(network n2)" "0 $before"
  check "and its previous routes" "$(routing n2)" "$routes"
}

test_port() {
  local port='.pools[1].nodes[0].host.network.ethernets.storage' original=52:54:02:00:00:01 other=52:54:02:00:00:02
  # Prints the port's name, its MAC address and an offload of eth2.
  properties() {
    local name
    name=$(node exec n2 ip -brief link show type macvlan | cut -d@ -f1)
    echo "$name $(attributes "$name" address) $(node exec n2 ethtool --show-features eth2 | awk '/^generic-receive-offload/ { print $2 }')"
  }
  reported_macs() { muster get nodes -o json | jq -r '.items[].facts | select(.hostname == "n2").macs[]' | grep 52:54:02; }
  in_lab ip link add link br0 name eth1 address "$original" netns muster-lab-n2 type macvlan
  # A macvlan has the offloads of its parent.
  node exec n2 ip link add eth2 type ifb
  edit "$port"' = { match: { driver: "macvlan" }, "set-name": "lan0", macaddress: "'$other'", "large-receive-offload": true }'
  check_fails "an offload that the driver lacks stops the rollout" roll_out
  check_output 'the port lan0 does not accept on for large-receive-offload'
  edit "$port"' |= del(."large-receive-offload") + { optional: true,
    addresses: ["198.51.100.12/24"], routes: [{ to: "203.0.113.128/25", via: "198.51.100.99" }] }
    | .pools[1].nodes[0].host.network.ethernets.eth2 = { "generic-receive-offload": false, optional: true }'
  check_fails "a renamed port with a wrong gateway stops the rollout" roll_out
  check_output 'the gateway 198.51.100.99 does not answer on lan0' 'has its previous settings'
  check "the port has its previous properties" "$(properties)" "eth1 $original on"

  edit "$port"' |= (del(.macaddress) | .routes = [{ to: "203.0.113.128/25", "advertised-mss": 1300 }])'
  check_succeeds "a name and an offload are rolled out" roll_out
  check "the port has them" "$(properties)" "lan0 $original off"
  check "its route has the MSS" "$(count 'dev lan0 .* advmss 1300' node exec n2 ip route)" 1
  check "a boot does not wait for it" "$(count 'Required For Online: no' node exec n2 networkctl status lan0)" 1
  # The lab's machines run no udev, so its test mode stands for a boot.
  download_from_debian "$WORK/udev" "$RELEASE" udev >>"$WORK/download.log" 2>&1
  node exec n2 sh -c 'cat >/run/udev.deb && dpkg-deb --extract /run/udev.deb /' <"$(echo "$WORK"/udev/*.deb)"
  check "udev finds the port's file, and takes its name" \
    "$(count 'ID_NET_LINK_FILE=/usr/local/.*/05-muster-lan0.link|ID_NET_NAME=lan0' node exec n2 sh -c 'udevadm test /sys/class/net/lan0 2>/dev/null')" 2

  edit "$port.macaddress = \"$other\""
  check_succeeds "a MAC address is rolled out" roll_out
  check "the port has it" "$(properties)" "lan0 $other off"
  node exec n2 systemctl restart muster-agent
  check_eventually 30 "a new agent identifies the machine by the original" "$original" reported_macs

  revert
  check "without them in the cluster file, the port has its original properties" "$(properties)" "eth1 $original on"
  check "and no address" "$(count 198.51.100.12 node exec n2 ip address)" 0
  node exec n2 sh -c 'ip link delete eth1; ip link delete eth2'
}

# Rolls out a wrong gateway, and runs FUNCTION for the worker that tries it.
check_interrupted() { # DESCRIPTION SECONDS FUNCTION
  local before name rollout
  before=$(networks)
  edit "$PORT.routes[0].via = \"192.0.2.99\""
  roll_out >"$WORK/rollout" 2>&1 & rollout=$!
  require 90 "a worker tries the gateway" trying 192.0.2.99
  name=$(trying 192.0.2.99)
  "$3" "$name"
  check_eventually "$2" "$1" "$before" networks
  node exec "$name" systemctl start muster-agent
  check_fails "the rollout stops" wait "$rollout"
  capture cat "$WORK/rollout"
  check_output 'restarted before the new network was confirmed'
  revert
}
test_interrupted() {
  crash() { node exec "$1" systemctl kill --signal KILL muster-agent; }
  end() { crash "$1"; node exec "$1" systemctl stop muster-agent; }
  check_interrupted "a power cut reverts the network" 10 cut_power
  check_interrupted "a restarted agent reverts it" 30 crash
  check_interrupted "without an agent, a timer reverts it" 200 end
}

# Rolls out a wrong gateway, and runs FUNCTION for the worker that tries it. Reconnects the worker's port once its job has ended.
check_reboots() { # NUMBER FUNCTION
  local before boots name rollout
  before=$(networks) boots=$(boot_ids)
  edit "$PORT.routes[0].via = \"192.0.2.99\""
  roll_out >"$WORK/rollout" 2>&1 & rollout=$!
  require 90 "a worker tries the gateway" trying 192.0.2.99
  name=$(trying 192.0.2.99)
  "$2" "$name"
  has_ended() { node exec "$name" cat /var/lib/muster-host/applied.json | jq -e '.is_unfinished == false'; }
  require 240 "its job ends" has_ended
  in_lab ip link set "to-$name" up master br0 || true # The port is absent during a reboot.
  check_fails "the rollout stops" wait "$rollout"
  capture cat "$WORK/rollout"
  check_output 'with the new network'
  check_eventually 60 "both have their previous network" "$before" networks
  check "$1 of them have rebooted" "$(boot_ids | grep -cvxF "$boots")" "$1"
  wait_for_ready_nodes 3
  revert
}
isolate() { in_lab ip link set "to-$1" nomaster; }
unplug() { in_lab ip link set "to-$1" down; }
break_revert() { node exec "$1" sed -i '1i systemctl mask --runtime --now systemd-networkd; ip address flush dev eth0' /run/muster/revert-network.sh; }
test_outage() { check_reboots 0 isolate; }
test_unplugged() { check_reboots 0 unplug; }
test_cut-off() { check_reboots 1 break_revert; }

section "the workers get their network before they join"
download_from_debian "$WORK/netplan" "$RELEASE" netplan-generator libnetplan1 libyaml-0-2 systemd-resolved >"$WORK/download.log" 2>&1
machine n3 192.0.2.53
machines n1 n2
for_each install_netplan n2 n3
# The cluster file replaces the file of n3's port, but not that of its loopback interface.
# shellcheck disable=SC2016 # for the machine's shell
node exec n3 sh -c 'cd /etc/systemd/network && rule="[RoutingPolicyRule]\nTo=203.0.113.128/25\nTable=7\nPriority" &&
  printf "[Route]\nDestination=203.0.113.128/25\nGateway=192.0.2.1\n$rule=70\n" >>lan.network && printf "[Match]\nName=lo\n$rule=71\n" >lo.network && sync'
restart_networkd n3
check_eventually 30 "n3 has the rules of its own files" "70 71" rules n3
restart_networkd n3
serve
write_cluster
muster cluster apply -f "$WORK/cluster.yaml" >"$WORK/apply.txt"
for name in n1 n2 n3; do save_agent_command "$name" <"$WORK/apply.txt"; done
agents n1 n2 n3
muster wait cluster/lab --for control-planes=1,workers=2 --timeout 6m
check "each worker has the address of its entry" "$(networks)" "192.0.2.12/24 192.0.2.1 1500, 192.0.2.13/24 192.0.2.1 1500"
check "so has the Node n3" "$(kubectl get node n3 -o 'jsonpath={.status.addresses[0].address}')" 192.0.2.13
check "n3 has lost the route and the rule of its port's own file" "$(count 203.0.113.128 node exec n3 ip route) $(rules n3)" "0 71"
check "systemd-networkd can read its files" "$(node exec n3 stat -c %a /usr/local/lib/systemd{,/network} | xargs)" "755 755"
run_sections
verify_cluster 1 2
