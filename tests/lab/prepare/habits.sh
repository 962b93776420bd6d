# shellcheck shell=bash
# Sourced by prepare.sh. Builds Debian machines with the services that Ubuntu Server and RHEL run by default, and with their settings.
#
# prepare/habits/NAME has the files that each image adds. boot.sh writes the machine's network configuration.

# Copies a machine image, and adds Debian packages and the files of prepare/habits/NAME.
derive_machine() { # IMAGE NAME PACKAGE…
  cp -al "$1/." .
  rm -r etc var
  cp -a "$1"/{etc,var} .
  mkdir -p debs/partial
  debian_apt "$PWD/debs" "$RELEASE" -o Dir::State::status="$PWD/var/lib/dpkg/status" -o Dir::Cache::archives="$PWD/debs" \
    install --yes --download-only --no-install-recommends "${@:3}"
  # The packages' scripts must not reach the host's firewall.
  DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 unshare --net chroot . \
    sh -c 'apt-get install --yes --no-install-recommends -o Dpkg::Options::=--force-unsafe-io /debs/*.deb'
  rm -r debs
  cp -r "$PARTS/habits/$2/." .
  # All machines have the host's clock, and lack the capability to set it. With -x, chrony only measures.
  sed -i 's/^DAEMON_OPTS=.*/DAEMON_OPTS="-x"/' etc/default/chrony
  sed -i '/^ConditionCapability=/d' usr/lib/systemd/system/chrony.service
}

build_like_ubuntu() {
  derive_machine "$LAB/$VERSION/root" ubuntu chrony needrestart netplan-generator systemd-resolved ufw unattended-upgrades
  ln -sf ../run/systemd/resolve/stub-resolv.conf etc/resolv.conf
  sed -i 's/^ENABLED=no/ENABLED=yes/' etc/ufw/ufw.conf
  chroot . systemctl unmask apt-daily-upgrade.timer
  chroot . systemctl enable apt-daily-upgrade.timer systemd-resolved ufw
}

build_like_rhel() {
  derive_machine "$LAB/plain-dnf4" rhel chrony firewalld iptables network-manager nftables
  chroot . systemctl disable chrony systemd-networkd systemd-networkd.socket
  # RHEL's chrony has another unit and another configuration file.
  sed '/^Alias=/d' usr/lib/systemd/system/chrony.service >usr/lib/systemd/system/chronyd.service
  rm -r usr/lib/systemd/system/chrony.service etc/init.d/chrony etc/chrony/*
  sed -i 's|^DAEMON_OPTS="|&-f /etc/chrony.conf |' etc/default/chrony
  chroot . systemctl enable chronyd firewalld NetworkManager
}
