#!/usr/bin/env bash
# packageurl-python 0.17.6 and packageurl-js 2.0.1, both from the authors of the purl specification, format the purl of the same Debian
# package and container image, as used in SBOMs (CycloneDX, SPDX).
#
# Expected: both produce the same string, because purls are meant to be compared.
# Actual:   a plus sign in a version is %2B in Python and + in JavaScript. A slash in a qualifier is / in Python and %2F in JavaScript. Each
#           parses the other's output correctly, but formats it differently.
#
# Affects tools that match SBOM components by purl string. They mostly miss Debian's security updates, whose versions end like +deb12u1.
#
# Fails if this behaviour changes. Needs python3, pip, node and npm. Installs into a temporary directory.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
python3 -m pip install -q --disable-pip-version-check --root-user-action ignore --target lib packageurl-python==0.17.6
npm install --silent --no-audit --no-fund --prefix . packageurl-js@2.0.1 >/dev/null

cat >parts.json <<'J'
[["deb", "debian", "curl", "7.88.1-10", {"arch": "amd64"}],
 ["deb", "debian", "curl", "7.88.1-10+deb12u12", {"arch": "amd64"}],
 ["oci", null, "etcd", "sha256:244fd47e07d1", {"repository_url": "registry.k8s.io/etcd"}]]
J
{
    PYTHONPATH=lib python3 -c '
import json
from packageurl import PackageURL
for part in json.load(open("parts.json")):
    print("Python:    ", PackageURL(*part).to_string())'
    node -e '
const { PackageURL } = require("packageurl-js");
for (const part of require("./parts.json")) console.log("JavaScript:", new PackageURL(...part).toString());'
} | tee seen
cat >expected <<'S'
Python:     pkg:deb/debian/curl@7.88.1-10?arch=amd64
Python:     pkg:deb/debian/curl@7.88.1-10%2Bdeb12u12?arch=amd64
Python:     pkg:oci/etcd@sha256:244fd47e07d1?repository_url=registry.k8s.io/etcd
JavaScript: pkg:deb/debian/curl@7.88.1-10?arch=amd64
JavaScript: pkg:deb/debian/curl@7.88.1-10+deb12u12?arch=amd64
JavaScript: pkg:oci/etcd@sha256:244fd47e07d1?repository_url=registry.k8s.io%2Fetcd
S
cmp -s expected seen || { echo "this has changed"; exit 1; }
