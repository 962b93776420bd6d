#!/usr/bin/env bash
# Another program, such as a CNI plugin, creates a bridge and gives it an address. NetworkManager lists it as "connected (externally)".
# An administrator then runs `nmcli networking off` and `nmcli networking on`.
#
# Expected: NetworkManager restarts its own connections, and leaves alone a bridge that it has never configured.
# Actual:   NetworkManager 1.52.1 (Debian 13) removes the bridge's address, and does not restore it.
#           A bridge that `unmanaged-devices` names keeps its address.
#
# Fails if this behaviour changes. Needs root on Debian with mmdebstrap and iproute2. Uses a temporary directory and its own network
# namespace, and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
# shellcheck disable=SC2016 # for apt-get
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
mmdebstrap --quiet --variant=apt --include=dbus,network-manager --keyring=/usr/share/keyrings/debian-archive-keyring.gpg trixie root "deb $mirror trixie main"
printf '[keyfile]\nunmanaged-devices=interface-name:excluded\n' >root/etc/NetworkManager/conf.d/excluded.conf

cat >run.sh <<'R'
mount -t proc proc root/proc; mount -t tmpfs tmpfs root/run; mount --rbind /dev root/dev
# With a read-only /sys, NetworkManager does not wait for udev.
mount -t sysfs -o ro sysfs root/sys
nmcli() { chroot root nmcli "$@"; }
state() { nmcli --terse --fields DEVICE,STATE device 2>/dev/null | sed -n "s/^$1://p"; }
await() { for _ in {1..100}; do [ "$(state observed)" != "$1" ] || return 0; sleep 0.2; done; }
show() { for name in observed excluded; do echo "$1 $name: $(ip -4 -oneline address show dev $name | grep -c .)"; done; }
ip link add observed up type bridge; ip address add 10.244.0.1/24 dev observed
ip link add excluded up type bridge; ip address add 10.244.1.1/24 dev excluded
mkdir root/run/dbus
chroot root dbus-daemon --system
chroot root /usr/sbin/NetworkManager
chroot root /usr/sbin/NetworkManager --version
await 'connected (externally)'; state observed; show before
nmcli networking off; await unmanaged
nmcli networking on; sleep 10; show after
R
unshare --mount --net --uts --pid --fork --kill-child --mount-proc bash run.sh | tee seen
printf '%s\n' 1.52.1 'connected (externally)' 'before observed: 1' 'before excluded: 1' 'after observed: 0' 'after excluded: 1' |
  cmp -s - seen || { echo "this has changed"; exit 1; }
