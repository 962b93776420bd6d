#!/usr/bin/env bash
# Two keepalived instances have the same VRRP router ID but different virtual addresses. The one with the higher priority sends unicast
# advertisements to the other, which does not list it as a peer.
#
# Expected: the other ignores advertisements that do not contain its address, as keepalived 2.2.7 (Debian 12) does.
# Actual:   keepalived 2.3.3 (Debian 13) logs the mismatch but gives up its address, which then has no holder. With `check_unicast_src`,
#           which is off by default, it keeps the address.
#
# Affects sites that reuse a machine's address in another VRRP group while the old group still lists it as a peer.
#
# Fails if this behaviour changes. Needs root on Debian with mmdebstrap and iproute2. Uses a temporary directory and its own network
# namespaces, and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
# shellcheck disable=SC2016 # for apt-get
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
for release in bookworm trixie; do
  mmdebstrap --quiet --variant=apt --include=keepalived --keyring=/usr/share/keyrings/debian-archive-keyring.gpg "$release" "$release" "deb $mirror $release main"
done

cat >run.sh <<'R'
root=$1
mount -t tmpfs tmpfs /run; mount -t proc proc "$root/proc"; mount -t tmpfs tmpfs "$root/run"; mount --rbind /dev "$root/dev"
ip netns add one; ip netns add two
ip -n one link add eth0 up type veth peer name eth0 netns two
ip -n two link set eth0 up
start() { # NAMESPACE OWN PEER ADDRESS PRIORITY [OPTION]
  ip -n "$1" address add "192.0.2.$2/24" dev eth0
  printf '%s\n' 'vrrp_instance v {' 'version 3' 'interface eth0' 'virtual_router_id 7' "priority $5" "${6:-}" "unicast_src_ip 192.0.2.$2" \
    'unicast_peer {' "192.0.2.$3" '}' 'virtual_ipaddress {' "192.0.2.$4" '}' '}' >"$root/$1.conf"
  ip netns exec "$1" chroot "$root" /usr/sbin/keepalived -nPlG -f "/$1.conf" -p "/run/$1.pid" -r "/run/$1-vrrp.pid" >"$1.log" 2>&1 &
sleep 7
}
held() { ip -n one -oneline address show to 192.0.2.100 | grep -c .; }
start one 1 9 100 100 "$2"
before=$(held)
start two 2 1 101 200
echo "$(grep -om1 'v2[0-9.]*' one.log) ${2:-default}: $before, then $(held)"
R
run() { unshare --mount --net --pid --fork --kill-child --mount-proc bash run.sh "$@"; }
{ run bookworm ''; run trixie ''; run trixie check_unicast_src; } | tee seen
printf 'v2.2.7 default: 1, then 1\nv2.3.3 default: 1, then 0\nv2.3.3 check_unicast_src: 1, then 1\n' | cmp -s - seen || { echo "this has changed"; exit 1; }
