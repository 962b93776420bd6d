#!/usr/bin/env bash
# kubeadm 1.34.3 (conda-forge) renders a kubelet configuration with `kubeadm init phase kubelet-start --dry-run`. The PKI directory has
# ca.crt and no ca.key, as it does on every worker.
#
# Expected: the phase succeeds, because it needs no certificate.
# Actual:   it fails with "invalid or incomplete external CA: failure loading key for apiserver". With an empty PKI directory it succeeds.
#
# Affects tools that ask kubeadm on a worker which kubelet configuration it would write.
#
# Fails if this behaviour changes. Needs root, micromamba and openssl. Writes only to a temporary directory.
set -euo pipefail
directory=$(mktemp -d)
trap 'rm -rf "$directory"' EXIT
cd "$directory"
CONDA_PKGS_DIRS=$PWD/packages micromamba create --yes --quiet --root-prefix "$PWD/root" --prefix "$PWD/env" --no-deps \
  --override-channels --channel conda-forge kubernetes-server=1.34.3 kubernetes-node=1.34.3 >/dev/null
mkdir empty worker dry-run
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=kubernetes -keyout ca.key -out worker/ca.crt 2>/dev/null

render() { # PKI-DIRECTORY
  cat >kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: { advertiseAddress: 192.0.2.1 }
nodeRegistration: { name: worker, criSocket: "unix:///run/unused.sock" }
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.34.3
certificatesDir: $PWD/$1
END
  if KUBEADM_INIT_DRYRUN_DIR=$PWD/dry-run env/bin/kubeadm init phase kubelet-start --dry-run --config kubeadm.yaml &>output
  then echo succeeds; else grep -o 'invalid or incomplete external CA: [^:]*' output || tail -n 2 output; fi
}

empty=$(render empty) worker=$(render worker)
echo "with an empty directory: $empty; with only ca.crt: $worker"
[ "$empty" = succeeds ] && [ "$worker" = 'invalid or incomplete external CA: failure loading key for apiserver' ]
