# shellcheck shell=bash
# Sourced after lab.sh by tests of dual-stack clusters.

# Boots a machine with IPv6 and a second link that has no default route. A macvlan stands in for a VLAN.
two_link_machine() { # NODE
  local n=${1#n}
  machine "$1"
  node exec "$1" bash -ec "cd /etc/systemd/network
    printf 'MACVLAN=lan$n\nAddress=2001:db8::1$n/64\nGateway=2001:db8::1\n' >>lan.network
    printf '[NetDev]\nName=lan$n\nKind=macvlan\n[MACVLAN]\nMode=bridge\n' >second.netdev
    printf '[Match]\nName=lan$n\n[Network]\nAddress=198.51.100.1$n/24\nLinkLocalAddressing=no\n' >second.network
    printf 'net.ipv4.conf.all.arp_ignore=1\nnet.ipv6.conf.all.forwarding=1\nnet.ipv6.conf.default.forwarding=1\n' >/etc/sysctl.d/links.conf
    sysctl -qp /etc/sysctl.d/links.conf; systemctl restart systemd-networkd; sync -f /"
  retry 30 node exec "$1" sh -c "ip -o address show -tentative | grep 2001:db8::1$n/ && ip -o address | grep 198.51.100.1$n/"
}
# Boots such machines, and connects the lab's host to both of their networks.
two_link_machines() { # NODE…
  for_each two_link_machine "$@"
  in_lab sh -c 'ip address add 198.51.100.1/24 dev br0; ip address add 2001:db8::1/64 dev br0'
}
addresses() { kubectl get node "$1" -o 'jsonpath={.status.addresses[?(@.type=="InternalIP")].address}'; } # NODE
