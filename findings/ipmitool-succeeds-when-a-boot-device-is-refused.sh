#!/usr/bin/env bash
# ipmitool 1.8.19 (Debian 12) sets the next boot device to PXE. The BMC, OpenIPMI's simulator, has no boot options and rejects the request.
#
# Expected: ipmitool exits with 1, as it does when the same BMC rejects a power-on request.
# Actual:   `chassis bootdev pxe` prints "Set Chassis Boot Parameter 5 failed" and exits with 0. The same request sent with `raw` exits with
#           1.
#
# Affects scripts with `ipmitool … chassis bootdev pxe && ipmitool … chassis power cycle`, even under `set -e`: a running machine is
# power-cycled and boots from its disk. The same happens to a user who lacks the privilege. Workaround: use `raw 0 8 5 0x80 4 0 0 0`, or
# read the setting back.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with python3 and apt-get. Uses a temporary directory and installs nothing.
set -euo pipefail
folder=$(mktemp -d)
bmc=
trap '[ -z "$bmc" ] || kill "$bmc"; rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q ipmitool=1.8.19-4+deb12u2 libfreeipmi17=1.6.10-1+b1 openipmi=2.0.33-1+b1 libopenipmi0=2.0.33-1+b1 \
    libpopt0 libreadline8 libncurses6 >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done
export LD_LIBRARY_PATH=$folder/root/usr/lib/x86_64-linux-gnu:$folder/root/lib/x86_64-linux-gnu

port=$(python3 -c 'import socket; s = socket.socket(type=socket.SOCK_DGRAM); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
cat >lan.conf <<C
name "bmc"
set_working_mc 0x20
  startlan 1
    addr 127.0.0.1 $port
    priv_limit admin
    allowed_auths_admin md5
    guid a123456789abcdefa123456789abcdef
  endlan
  user 2 true "admin" "secret" admin 10 md5
C
echo 'mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0 9 8 0x9f 0x1291 0xf02
mc_enable 0x20' >bmc.emu
mkdir state
root/usr/bin/ipmi_sim -c lan.conf -f bmc.emu -s "$folder/state" -n </dev/null >/dev/null 2>&1 & bmc=$!

ask() { root/usr/bin/ipmitool -I lanplus -C 3 -H 127.0.0.1 -p "$port" -U admin -P secret "$@"; }
for _ in {1..50}; do ask chassis power status >/dev/null 2>&1 && break; sleep 0.1; done
for command in "chassis power status" "chassis power on" "raw 0 8 5 0x80 4 0 0 0" "chassis bootdev pxe"; do
    code=0
    # shellcheck disable=SC2086
    ask $command >said 2>&1 || code=$?
    echo "$command: exits with $code, $(grep -c 'Invalid data field' said || true) refused"
done | tee seen
diff - seen <<'S' || { echo "this has changed"; exit 1; }
chassis power status: exits with 0, 0 refused
chassis power on: exits with 1, 1 refused
raw 0 8 5 0x80 4 0 0 0: exits with 1, 1 refused
chassis bootdev pxe: exits with 0, 2 refused
S
