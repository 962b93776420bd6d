#!/usr/bin/env bash
# kubectl 1.20.2 (Debian 12) writes a manifest whose values are short commit IDs. ruamel.yaml 0.19.1 (Python) and yaml 2.9.1 (npm) read it.
#
# Expected: kubectl quotes strings that look like numbers, so each parser returns a string.
# Actual:   1234e56 is quoted, but 12e3456 is not: it overflows a Go float, so Go treats it as a string. In YAML 1.2 it is a number, and
#           both parsers return infinity. About 1% of commits have such a short ID.
#
# Affects scripts that edit manifests or compare deployed and built revisions: an occasional release is read as "inf".
#
# Fails if this behaviour changes. Needs Debian 12 on amd64 with python3, pip, node, npm and apt-get. Uses a temporary directory and
# installs nothing.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
apt-get download -q kubernetes-client=1.20.5+really1.20.2-1.1* >/dev/null 2>&1
dpkg-deb -x kubernetes-client*.deb root
python3 -m pip install -q --disable-pip-version-check --root-user-action ignore --target lib ruamel.yaml==0.19.1
npm install --silent --no-audit --no-fund --prefix . yaml@2.9.1 >/dev/null

HOME=$folder root/usr/bin/kubectl create configmap built --dry-run=client -o yaml \
    --from-literal=first=1234e56 --from-literal=second=12e3456 >built.yaml
{
    grep -E 'first|second' built.yaml
    PYTHONPATH=lib python3 -c '
from ruamel.yaml import YAML
print("ruamel.yaml:", *map(repr, YAML(typ="safe", pure=True).load(open("built.yaml"))["data"].values()))'
    node -e '
const { data } = require("yaml").parse(require("fs").readFileSync("built.yaml", "utf8"));
console.log("npm yaml:", data);'
} | tee seen
cat >expected <<'S'
  first: "1234e56"
  second: 12e3456
ruamel.yaml: '1234e56' inf
npm yaml: { first: '1234e56', second: Infinity }
S
cmp -s expected seen || { echo "this has changed"; exit 1; }
