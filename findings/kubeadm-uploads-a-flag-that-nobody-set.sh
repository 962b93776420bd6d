#!/usr/bin/env bash
# kubeadm 1.29.4 and 1.30.3 (conda-forge) each run `kubeadm init --dry-run` without any API server flags, and print the
# ClusterConfiguration that they would upload to the kubeadm-config ConfigMap.
#
# Expected: it has no apiServer.extraArgs.
# Actual:   1.29.4 uploads `authorization-mode: Node,RBAC` as an extra argument. 1.30.3 uploads none.
#
# Affects tools that compare that ConfigMap with the configuration that they gave kubeadm: the flag looks like a manual edit.
#
# Fails if this behaviour changes. Needs root, micromamba and iproute2. Writes only to a temporary directory.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"

uploaded_flags() { # VERSION
  CONDA_PKGS_DIRS=$PWD/packages micromamba create --yes --quiet --root-prefix "$PWD/root" --prefix "$PWD/$1" --no-deps \
    --override-channels --channel conda-forge "kubernetes-server=$1" "kubernetes-node=$1" >/dev/null
  # kubeadm needs a default route.
  KUBEADM_INIT_DRYRUN_DIR=$PWD/dry-run-$1 unshare --net sh -ec '
    ip link add lab type veth; ip address add 192.0.2.1/24 dev lab; ip link set lab up; ip route add default dev lab; exec "$@"' - \
    "$1/bin/kubeadm" init --dry-run --kubernetes-version "v$1" --apiserver-advertise-address 192.0.2.1 --node-name first \
    --cri-socket unix:///run/unused.sock \
    --skip-phases preflight,kubelet-start,wait-control-plane,upload-config/kubelet,mark-control-plane,bootstrap-token,addon,show-join-command >output
  grep -q 'ClusterConfiguration: |' output || { echo "no ClusterConfiguration"; return; }
  sed -n '/ClusterConfiguration: |/,/apiVersion:/p' output | awk 'found { $1 = $1; print; exit } /extraArgs:/ { found = 1 }'
}

old=$(uploaded_flags 1.29.4) new=$(uploaded_flags 1.30.3)
echo "1.29.4 uploads: ${old:-no flags}; 1.30.3 uploads: ${new:-no flags}"
[ "$old" = 'authorization-mode: Node,RBAC' ] && [ -z "$new" ]
