# shellcheck shell=bash
# Runs on a new machine. Replaces the packages of Kubernetes, the runtime and etcd's client by plain binaries, and creates Kubespray's directories.
set -euo pipefail
systemctl disable --now kubelet containerd
cp /usr/bin/{kubeadm,kubelet,kubectl,containerd,containerd-shim-runc-v2,ctr} "$(command -v runc)" /usr/local/bin/
cp /etc/containerd/config.toml /run/config.toml
dpkg --purge --force-hold kubeadm kubelet kubectl containerd runc etcd-client
install -D -m 640 /run/config.toml /etc/containerd/config.toml

groupadd --system kube-cert
useradd --system --gid kube-cert --shell /sbin/nologin kube
install -d -o kube /etc/kubernetes{,/manifests} /usr/local/bin/kubernetes-scripts
mkdir /etc/kubernetes/ssl
ln -s /etc/kubernetes/ssl /etc/kubernetes/pki
chown -R kube /opt/cni/bin
