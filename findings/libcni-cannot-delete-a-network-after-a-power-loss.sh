#!/usr/bin/env bash
# libcni 1.0.1 (cnitool) attaches a network namespace with the ptp and host-local plugins 1.1.1, and the power fails. /var/lib/cni is on ext4.
#
# Expected: DEL succeeds after the restart. The CNI specification asks it to complete even if resources are missing.
# Actual:   libcni's cached result has 0 bytes, and every DEL fails with "unexpected end of JSON input" before it calls a plugin.
#           Without that file DEL succeeds, but the address stays reserved, because host-local's file no longer names its owner.
#
# Affects a node that loses power shortly after a Pod has started: containerd 1.6 cannot replace that Pod's sandbox.
#
# Fails if this behaviour changes. Needs root on Debian 12 (amd64) with micromamba, python3, iproute2, e2fsprogs and loop devices. Installs nothing.
set -euo pipefail
if [ $# = 0 ]; then
  directory=$(mktemp -d) script=$(realpath "$0")
  trap 'rm -rf "$directory"' EXIT
  cd "$directory"
  CONDA_PKGS_DIRS=$PWD/packages micromamba create --yes --quiet --root-prefix "$PWD/root" --no-deps --prefix "$PWD/cni" --channel conda-forge cni=1.0.1
  apt-get download -q containernetworking-plugins=1.1.1+ds1-3+b5 >/dev/null 2>&1
  dpkg-deb -x containernetworking-plugins_*.deb plugins
  unshare --mount --net bash "$script" inside
  exit
fi
echo '{"cniVersion":"1.0.0","name":"pods","plugins":[{"type":"ptp","ipam":{"type":"host-local","subnet":"192.0.2.0/24"}}]}' >pods.conflist
cnitool() { NETCONFPATH=$PWD CNI_PATH=$PWD/plugins/usr/lib/cni cni/bin/cnitool "$1" pods "$PWD/pod"; }
mkfs.ext4 -q disk.img 16M >/dev/null
mount -o loop disk.img /var/lib
touch pod
unshare --net=pod true

cnitool add >/dev/null
# The fsync commits the journal, as any other program's would. The ioctl is EXT4_IOC_SHUTDOWN, with which xfstests simulates a power loss.
sync /var/lib/cni/results
python3 -c 'import fcntl, os, struct; fcntl.ioctl(os.open("/var/lib", os.O_RDONLY), 0x8004587D, struct.pack("I", 2))'
umount /var/lib
mount -o loop disk.img /var/lib

size=$(stat -c %s /var/lib/cni/results/*)
error=$(! cnitool del 2>&1)
echo "cached result: $size bytes; DEL: $error"
rm /var/lib/cni/results/*
cnitool del
reservation=$(stat -c %s /var/lib/cni/networks/pods/192.0.2.2)
echo "after a DEL without the cached result, the reservation remains with $reservation bytes"
[ "$size" = 0 ] && [[ $error = *'unexpected end of JSON input'* ]] && [ "$reservation" = 0 ]
