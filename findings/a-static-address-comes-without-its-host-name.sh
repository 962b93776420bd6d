#!/usr/bin/env bash
# systemd-network-generator 252 (Debian 12) converts the kernel's `ip=` argument to systemd-networkd files. `ip=` has a host name field
# (nfsroot.rst: "Name of the client"), and a machine with a static address cannot get its name from DHCP.
#
# Expected: the host name is set, as it is by the kernel's own `ip=` handling and by NetworkManager.
# Actual:   the name becomes a DHCP client setting in a file with DHCP=no, so it is never used. There is no warning, and the host name is
#           localhost.
#
# Affects network-booted machines that are named on the kernel command line: every kubelet registers as the node `localhost`. Workaround:
# add systemd.hostname=.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with apt-get. Uses a temporary directory and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q systemd=252.39-1~deb12u2 libsystemd-shared=252.39-1~deb12u2 libip4tc2 libkmod2 libseccomp2 libssl3 >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done
libraries=$folder/root/usr/lib/x86_64-linux-gnu
export LD_LIBRARY_PATH=$libraries/systemd:$libraries:$folder/root/lib/x86_64-linux-gnu/systemd:$folder/root/lib/x86_64-linux-gnu

mkdir machine
root/lib/systemd/systemd-network-generator --root=machine -- ip=192.0.2.7::192.0.2.1:255.255.255.0:w7:eth0:none
# Print every generated file, without comments and blank lines.
(cd machine && find . -type f -printf '%P\n' -exec sed '/^#/d; /^$/d' {} +) | tee seen
diff - seen <<'S' || { echo "this has changed"; exit 1; }
run/systemd/network/90-eth0.network
[Match]
Name=eth0
[Link]
[Network]
DHCP=no
[DHCP]
Hostname=w7
[Address]
Address=192.0.2.7/24
[Route]
Gateway=192.0.2.1
S
