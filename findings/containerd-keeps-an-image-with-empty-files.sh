#!/usr/bin/env bash
# containerd 1.6.20 (Debian 12) imports an image to ext4, and the power fails right after it reports success.
#
# Expected: after the restart the image is either intact or absent.
# Actual:   `ctr images check` calls it complete and unpacked, but its file has 0 bytes. Importing it again does not repair it.
#           The metadata is flushed and the unpacked layer is not (containerd/containerd#5854).
#
# Affects a node that loses power shortly after a pull: its Pods crash, even after `kubeadm reset`.
#
# Fails if this behaviour changes. Needs root on Debian 12 (amd64) with python3, e2fsprogs and loop devices. Installs nothing.
set -euo pipefail
[ -n "${IN_NAMESPACE:-}" ] || IN_NAMESPACE=1 exec unshare --mount "$0"
directory=$(mktemp -d) daemon=
trap '[ -z "$daemon" ] || stop; umount -q disk || true; rm -rf "$directory"' EXIT
cd "$directory"
apt-get download -q containerd=1.6.20~ds1-1+deb12u3 >/dev/null 2>&1
dpkg-deb -x containerd_*.deb root
cat >config.toml <<END
version = 2
root = "$PWD/disk/root"
state = "$PWD/state"
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]
grpc.address = "$PWD/socket"
END
ctr() { root/usr/bin/ctr --address "$PWD/socket" "$@"; }
start() { rm -f socket; mount -o loop disk.img disk; root/usr/bin/containerd --config config.toml &>/dev/null & daemon=$!; ctr --connect-timeout 60s namespaces list >/dev/null; }
stop() { kill -KILL "$daemon"; wait "$daemon" 2>/dev/null || true; daemon=; }
size() { find disk/root -path '*/snapshots/*' -name data -printf '%s'; }

head -c 100000 /dev/zero >data
tar -cf layer.tar data
echo '{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":["sha256:'"$(sha256sum layer.tar | cut -c1-64)"'"]}}' >config.json
echo '[{"Config":"config.json","RepoTags":["example.test/app:1"],"Layers":["layer.tar"]}]' >manifest.json
tar -cf image.tar manifest.json config.json layer.tar
mkdir disk
mkfs.ext4 -q disk.img 64M >/dev/null

start
ctr images import image.tar >/dev/null
before=$(size)
# EXT4_IOC_SHUTDOWN without a flush, which is how xfstests simulates a power loss.
python3 -c 'import fcntl, os, struct; fcntl.ioctl(os.open("disk", os.O_RDONLY), 0x8004587D, struct.pack("I", 2))'
stop
umount disk
start
check=$(ctr images check | tail -n 1) after=$(size)
ctr images import image.tar >/dev/null
echo "bytes: $before before, $after after, $(size) after another import"
echo "$check"
[ "$before $after $(size)" = "100000 0 0" ] && [[ $check == *' complete '*true* ]]
