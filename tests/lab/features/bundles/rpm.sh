#!/bin/bash
# rpm.sh: installs, upgrades and removes nodes whose package managers are dnf 5 (n1), dnf 4 (n2) and zypper (n3). Requires root.
#
# The machines join at 1.33.4 from a file:// repository, and are upgraded from one over HTTP. They have no iptables.
set -euo pipefail
K8S_LAB=$(dirname "$0")/../../../../target/lab/1.33.4 TO=1.34.3
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/parts.sh
. "$HERE/upgrade/parts.sh"
# shellcheck source=tests/lab/upgrade/steps.sh
. "$HERE/upgrade/steps.sh"
"$HERE/prepare.sh" --rpm "${KUBERNETES#v}" "$TO"

PLANES=(n1) WORKERS=(n2 n3) MIRROR=$WORK/mirror INDEXED=registry.example.org/indexed:1
declare -A MANAGERS=([n1]=dnf5 [n2]=dnf4 [n3]=zypper)
rpm_machine() { SHARE=$MIRROR MANAGER=${MANAGERS[$1]} machine "$1"; }                                   # NODE
versions() { node exec "$1" rpm --query --queryformat '%{VERSION}\n' kubeadm kubelet kubectl | xargs; } # NODE
set_repository() { sed -i "s|url: \"[^\"]*{version}|url: \"$1/{version}|" "$WORK/cluster.yaml"; muster cluster apply -f "$WORK/cluster.yaml" --yes; }

# Writes an archive as `muster fleet bundle create` does for an image that is pinned by digest: its index also lists a platform whose blobs it lacks.
write_indexed_archive() ( # FILE
  local index
  "$HERE/prepare/images/pack.py" "$WORK/single.tar" "$INDEXED" "/bin/sh=$K8S_LAB/../debian/usr/bin/busybox"
  skopeo --insecure-policy copy --quiet "docker-archive:$WORK/single.tar" "oci:$WORK/layout"
  cd "$WORK/layout"
  index=$(jq -c '{ schemaVersion: 2, mediaType: "application/vnd.oci.image.index.v1+json", manifests: (.manifests[0] | [
    . + { platform: { os: "linux", architecture: "amd64" } }, . + { digest: ("sha256:" + "0" * 64), platform: { os: "linux", architecture: "386" } }]) }' index.json)
  set -- "$1" "$(printf %s "$index" | sha256sum | cut -d' ' -f1)"
  printf %s "$index" >"blobs/sha256/$2"
  jq --arg name "$INDEXED" --arg digest "sha256:$2" --argjson size ${#index} \
    '.manifests = [{ mediaType, $digest, $size, annotations: { "io.containerd.image.name": $name } }]' <<<"$index" >index.json
  tar -cf "$1" -- *
)

section "the machines install their software from a directory"
for VERSION in "${KUBERNETES#v}" "$TO"; do mkdir -p "$MIRROR/$VERSION"; cp -al "$K8S_LAB/../$VERSION/rpm" "$MIRROR/$VERSION/"; done
for_each rpm_machine n1 n2 n3
check "the package managers are the intended ones" \
  "$(node exec n1 dnf --version | grep -om1 'dnf5 version 5'), $(node exec n2 dnf --version | grep -om1 ^4), $(node exec n3 sh -c 'command -v dnf || command -v zypper')" \
  "dnf5 version 5, 4, /usr/bin/zypper"
serve
cat >"$WORK/given.yaml" <<END
apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
spec:
  kubernetes:
    version: $KUBERNETES
    endpoint: 192.0.2.11:6443
    packageRepository: { url: "file://$MIRROR/{version}/{format}/", signingKey: { url: /etc/lab-key.asc } }
  admission: bound
  addons: [{ name: network-plugin, files: [network-plugin.yaml] }]
  pools:
    - { name: cp, role: control-plane, count: 1, install: { software: packages }, nodes: [$(listed n1)] }
    - { name: worker, role: worker, install: { software: packages }, nodes: [$(listed n2 n3)] }
END
apply "$WORK/given.yaml" n1 n2 n3
agents n1 n2 n3
muster wait cluster/lab --for control-planes=1,workers=2 --timeout 8m
wait_for_observer
for NAME in n1 n2 n3; do
  check "$NAME has the Kubernetes packages" "$(versions $NAME)" "${KUBERNETES#v} ${KUBERNETES#v} ${KUBERNETES#v}"
  check "$NAME has the runtime and crictl" "$(count . node exec $NAME rpm --query containerd runc cri-tools)" 3
done

section "the upgrade's checks"
write_indexed_archive "$MIRROR/indexed.tar"
echo "v$TO: [{ name: indexed.tar, url: $MIRROR/indexed.tar, sha256: '$(sha256sum <"$MIRROR/indexed.tar" | cut -d' ' -f1)' }]" >"$WORK/files.yaml"
check_succeeds "the directory has the packages" upgrade --dry-run
set_repository http://192.0.2.1/absent
check_fails "a repository that does not exist is refused" upgrade --dry-run
check_output 'n1.*Check spec.kubernetes.packageRepository' 'n2.*Check spec' 'n3.*Check spec'
set_repository http://192.0.2.1

begin; until_done 15
verify_upgraded ''
for NAME in n1 n2 n3; do check "$NAME has the new packages" "$(versions $NAME)" "$TO $TO $TO"; done
check "containerd 1.7 has imported an index that lists linux/386" "$(count "^$INDEXED\$" node exec n2 ctr -n k8s.io images list --quiet)" 1

section "a machine without iptables is removed"
check_succeeds "n3 is removed" muster node remove n3 --yes
check "an event says that rules may remain" "$(count 'has no iptables.*reboot the machine' muster events)" 1
verify_cluster 1 1 "v$TO"
