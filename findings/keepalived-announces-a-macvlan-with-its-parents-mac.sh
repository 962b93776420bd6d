#!/usr/bin/env bash
# A unicast keepalived instance runs on a macvlan link. When it becomes a backup after its first check, or after a fault, it sends a
# gratuitous ARP for the machine's own address, so that the master's advertisements reach it at once.
#
# Expected: the neighbours learn the MAC address of the macvlan, which has the IP address.
# Actual:   keepalived 2.3.3 (Debian 13) announces the MAC address of the macvlan's parent (`try_up_instance` in vrrp_scheduler.c). The
#           master's advertisements then arrive on the wrong link, and the backup takes the virtual address despite `nopreempt`.
#           An instance without `interface` sends no such announcement, and stays a backup.
#
# Fails if this behaviour changes. Needs root on Debian with mmdebstrap and iproute2. Uses a temporary directory and its own network
# namespaces, and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
# shellcheck disable=SC2016 # for apt-get
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
mmdebstrap --quiet --variant=apt --include=keepalived --keyring=/usr/share/keyrings/debian-archive-keyring.gpg trixie root "deb $mirror trixie main"

cat >run.sh <<'R'
option=$1
mount -t tmpfs tmpfs /run; mount -t proc proc root/proc; mount -t tmpfs tmpfs root/run; mount --rbind /dev root/dev
ip netns add 1; ip netns add 2
ip -n 1 link add eth0 up type veth peer name eth0 address 02:00:00:00:00:aa netns 2
ip -n 2 link set eth0 up
for n in 1 2; do
  ip netns exec $n sh -c 'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore'
  ip -n $n link add lan link eth0 address 02:00:00:00:00:0$n up type macvlan mode bridge
  ip -n $n address add 192.0.2.$n/24 dev lan
done
# An ARP request from the backup would correct the entry, at a time that varies.
ip -n 2 neighbour add 192.0.2.1 lladdr 02:00:00:00:00:01 dev lan
start() { # OWN PEER
  printf '%s\n' 'vrrp_script s {' 'script /usr/bin/true' 'user root' '}' 'vrrp_instance v {' 'version 3' nopreempt "$option" 'virtual_router_id 7' \
    "unicast_src_ip 192.0.2.$1" 'unicast_peer {' "192.0.2.$2" '}' 'virtual_ipaddress {' '192.0.2.100 dev lan' '}' 'track_script {' s '}' '}' >"root/run/$1.conf"
  ip netns exec "$1" chroot root /usr/sbin/keepalived -nPlG -f "/run/$1.conf" -p "/run/$1.pid" -r "/run/$1-vrrp.pid" >"$1.log" 2>&1 &
}
start 1 2; sleep 7
start 2 1; sleep 2
mac=$(ip -n 1 neighbour show to 192.0.2.2 dev lan | grep -o '02:[0-9a-f:]*')
sleep 5
echo "$(grep -om1 'v2[0-9.]*' 2.log) ${option:-no interface}: $mac, $(grep -oP 'Entering \K[A-Z]+' 2.log | head -n 2 | xargs)"
R
run() { unshare --mount --net --pid --fork --kill-child --mount-proc bash run.sh "$@"; }
{ run 'interface lan'; run ''; } | tee seen
printf 'v2.3.3 interface lan: 02:00:00:00:00:aa, BACKUP MASTER\nv2.3.3 no interface: 02:00:00:00:00:02, BACKUP\n' | cmp -s - seen || { echo "this has changed"; exit 1; }
