#!/usr/bin/env bash
# A BMC reports the serial numbers of boards, chassis and power supplies as FRU data. One of its four text encodings is "BCD plus", with two
# digits per byte. frugy 0.5.4 (PyPI) encodes three numbers this way. python-ipmi 0.6.1, pyghmi 1.6.19 (PyPI) and FreeIPMI's ipmi-fru 1.6.10
# (Debian 12) decode them.
#
# Expected: all three print the original numbers.
# Actual:   only python-ipmi does. pyghmi drops the leading zero of each byte: 20040107 becomes 20417. ipmi-fru reads each byte as one
#           digit, so it rejects most numbers and silently misreads the rest. Both read 010203 as 123, so comparing them proves nothing.
#
# Affects inventories that identify machines by serial number: the recorded number differs from the label, and two boards may share it.
# ipmitool decodes them correctly.
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with python3, pip and apt-get. Installs into a temporary directory.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m pip install -q --disable-pip-version-check --root-user-action ignore --no-deps --target python \
    frugy==0.5.4 bidict==0.24.1 typing_extensions==4.12.2 bitstruct==8.24.0 macaddress==2.0.2 PyYAML==6.0.5 python-ipmi==0.6.1 pyghmi==1.6.19
apt-get download -q freeipmi-tools=1.6.10-1+b1 libfreeipmi17=1.6.10-1+b1 libipmidetect0=1.6.10-1+b1 >/dev/null 2>&1
for package in *.deb; do dpkg-deb -x "$package" root; done
export PYTHONPATH=$folder/python LD_LIBRARY_PATH=$folder/root/usr/lib/x86_64-linux-gnu

cat >board.yaml <<'Y'
ProductInfo:
  manufacturer: ACME
  custom_info_fields:
    BCD_PLUS: ["12345678", "20040107", "010203"]
Y
python3 -m frugy -w -o board.bin board.yaml
{
    python3 - <<'P'
from pyghmi.ipmi.fru import FRU
from pyipmi.fru import get_fru_inventory_from_file
area = get_fru_inventory_from_file("board.bin").product_info_area
print("python-ipmi:", *area.custom_mfg_info, sep="\n  ")
print("pyghmi:", *FRU(open("board.bin", "rb").read()).info["product_extra"], sep="\n  ")
P
    echo "ipmi-fru:"
    root/usr/sbin/ipmi-fru --fru-file=board.bin | sed -n 's/.*Custom Info: /  /p'
} | tee seen
diff - seen <<'S' || { echo "this has changed"; exit 1; }
python-ipmi:
  12345678
  20040107
  010203
pyghmi:
  12345678
  20417
  123
ipmi-fru:
  Error 'FRU invalid BCD encoding'
  Error 'FRU invalid BCD encoding'
  123
S
