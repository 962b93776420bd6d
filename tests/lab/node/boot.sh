#!/bin/bash
# boot.sh NAME DIRECTORY: mounts a machine's disk and becomes its systemd. node.sh starts it as PID 1 of new namespaces.
#
# The kernel is the host's, so /sys and all sysctls except those of the network are read-only, and /dev has no disks.
set -euo pipefail
NAME=$1 DIRECTORY=$2 ROOT=$2/root
# shellcheck source=tests/lab/node/cgroups.sh
. "$(dirname "$0")/cgroups.sh"
# shellcheck source=/dev/null
. "$DIRECTORY/settings"

# Configures the machine's address, in the file that its distribution's installer would write.
write_network() {
  case $HABITS in
  ubuntu)
    install -D -m 600 /dev/stdin etc/netplan/50-cloud-init.yaml <<END
network:
  version: 2
  ethernets:
    eth0:
      addresses: [$ADDRESS/24]
      routes: [{ to: default, via: 192.0.2.1 }]
      nameservers: { addresses: [192.0.2.1], search: [installer.test] }
      link-local: []
END
    ;;
  rhel)
    printf '%s\n' '[connection]' id=eth0 type=ethernet interface-name=eth0 '[ipv4]' method=manual "address1=$ADDRESS/24,192.0.2.1" dns=192.0.2.1 \
      '[ipv6]' method=ignore | install -m 600 /dev/stdin etc/NetworkManager/system-connections/eth0.nmconnection
    ;;
  *)
    printf '[Match]\nName=eth0\n[Network]\nAddress=%s/24\nGateway=192.0.2.1\nLinkLocalAddressing=no\n' "$ADDRESS" >etc/systemd/network/lan.network
    install -D -m 644 -t etc/systemd/networkd.conf.d "$(dirname "$0")"/../../../deploy/image/overlay/etc/systemd/networkd.conf.d/*
    ;;
  esac
}

install_system() {
  local image=$1
  mkdir -p usr proc sys dev run boot .overlay/{upper,work}
  echo "$image" >.overlay/image
  find "$image" -mindepth 1 -maxdepth 1 ! -name usr ! -name dev -exec cp -a -t . {} +
  echo "$NAME" >etc/hostname
  echo "$ADDRESS $NAME" >>etc/hosts
  tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
  write_network
  # Muster's servers run on hosts without Kubernetes.
  [[ $NAME != s* ]] || rm -f etc/systemd/system/multi-user.target.wants/{containerd,kubelet}.service
  sync --file-system .
}

# Shows the machine its own value of a file below /proc.
override() { # PATH VALUE
  echo "$2" >"run/proc-${1//\//-}"
  mount --bind "run/proc-${1//\//-}" "proc/$1"
}

mount --make-rprivate /
mkdir -p "$ROOT"
mount -o loop "$DIRECTORY/disk" "$ROOT"
cd "$ROOT"
# shellcheck disable=SC2153 # the settings file sets IMAGE
[ -d usr ] || install_system "$(realpath "$IMAGE")"
mount -t overlay -o "lowerdir=$(<.overlay/image)/usr,upperdir=.overlay/upper,workdir=.overlay/work" overlay usr
mount -t proc proc proc
mount --bind proc/sys/net proc/sys/net
mount --rbind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount -t sysfs sysfs sys
mount -o remount,bind,ro sys
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom,tty,kmsg} dev/
mkdir -p dev/pts .host
mount -t devpts -o newinstance,ptmxmode=666,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx
mount --bind -o ro /boot boot # kubeadm reads the kernel configuration.
[ -z "$SHARE" ] || { mkdir -p ".$SHARE"; mount --bind "$SHARE" ".$SHARE"; }
mount_cgroups "$ROOT"
if [ -d sys/devices/virtual/dmi/id ]; then # Machines must not share the host's SMBIOS UUID.
  mount -t tmpfs -o mode=755 tmpfs sys/devices/virtual/dmi/id
  echo "5b0c7a52-61d4-4e0a-9c35-${MAC//:/}" >sys/devices/virtual/dmi/id/product_uuid
fi
[ ! -e proc/swaps ] || override swaps 'Filename Type Size Used Priority'
override cmdline ''
override sys/kernel/random/boot_id "$(</proc/sys/kernel/random/uuid)"
# The kubelet tries to set these unless they already have its values.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  override "sys/${setting%=*}" "${setting#*=}"
done
pivot_root . .host
cd /
hash -r
umount --lazy /.host
mount --make-rshared /
exec env -i container=lab setpriv --bounding-set -sys_time /usr/lib/systemd/systemd SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1
