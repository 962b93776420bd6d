#!/usr/bin/env bash
# cloud-init 22.4.2 (Debian 12) gets a version 2 network configuration that enables DHCP on all interfaces matching `en*`. It renders this
# for systemd-networkd, as it does without netplan, ifupdown or NetworkManager.
#
# Expected: the file has Name=en*. The format's documentation uses such a pattern as an example, says that networkd supports it, and calls
#           the ID of an entry with `match:` "purely opaque".
# Actual:   the file has Name=lan, the entry's ID. No interface has that name, so none gets an address. A `match:` by MAC address also gets
#           Name=lan and matches nothing. There is no warning. The netplan renderer keeps the pattern.
#
# Affects configurations shared by machines with different interface names, and user data moved to an image without netplan. Workaround:
# omit `match:`, and use the pattern as the entry's ID.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with python3 and apt-get. Uses a temporary directory and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q cloud-init=22.4.2-1+deb12u4 python3-yaml=6.0-3+b2 python3-jinja2 python3-markupsafe python3-configobj python3-six \
    python3-requests python3-urllib3 python3-idna python3-certifi python3-chardet python3-jsonpatch python3-json-pointer >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done

convert() { # RENDERER ENTRY
    printf 'network: {version: 2, ethernets: {%s}}\n' "$2" >network.yaml
    rm -rf out
    PYTHONPATH=root/usr/lib/python3/dist-packages python3 -m cloudinit.cmd.main devel net-convert \
        --kind yaml --network-data network.yaml --distro debian --output-kind "$1" --directory out >/dev/null 2>&1
    echo "$2 for $1: $(grep -rhiE '(name|macaddress)[=:]' out | xargs)"
}
{
    convert netplan 'lan: {match: {name: en*}, dhcp4: true}'
    convert networkd 'lan: {match: {name: en*}, dhcp4: true}'
    convert networkd 'lan: {match: {macaddress: 52:54:00:ab:cd:ef}, dhcp4: true}'
    convert networkd 'en*: {dhcp4: true}'
} | tee seen
diff - seen <<'S' || { echo "this has changed"; exit 1; }
lan: {match: {name: en*}, dhcp4: true} for netplan: name: en*
lan: {match: {name: en*}, dhcp4: true} for networkd: Name=lan
lan: {match: {macaddress: 52:54:00:ab:cd:ef}, dhcp4: true} for networkd: MACAddress=52:54:00:ab:cd:ef Name=lan
en*: {dhcp4: true} for networkd: Name=en*
S
