#!/bin/bash
# control-plane.sh NAME PORT: etcd, an API server and a controller manager of real Kubernetes on this computer's loopback, without any machine; PORT and
# the three after it are theirs. kubeadm makes the PKI, and what a cluster has for those who join. For tests of Muster's server that need an API only.
#
# Wants in K8S_LAB a folder that prepare.sh has built (1.31 or later), and no root. Leaves all in K8S_RUN/NAME (K8S_RUN: $K8S_LAB/run), with kube/*.conf
# for administrators. `control-plane-stop.sh NAME` ends it. K8S_ALGO is the algorithm of its keys.
set -euo pipefail
NAME=$1 PORT=$2 ETCD=$(($2 + 1)) PEERS=$(($2 + 2)) MANAGER=$(($2 + 3))
BIN=${K8S_LAB:?is a folder that prepare.sh has built}/bin HOME_OF_IT=${K8S_RUN:-$K8S_LAB/run}/$NAME
PKI=$HOME_OF_IT/pki SETTINGS=$HOME_OF_IT/kubeadm.yaml
mkdir -p "$HOME_OF_IT"/{pki,log,pids,kube,etcd}

settings() {
  cat <<Y
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: { advertiseAddress: 192.0.2.1, bindPort: $PORT }
nodeRegistration: { name: cp-$NAME, criSocket: "unix:///nonexistent.sock" }
certificateKey: $("$BIN/kubeadm" certs certificate-key)
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $("$BIN/kubeadm" version -o short)
clusterName: $NAME
certificatesDir: $PKI
controlPlaneEndpoint: 127.0.0.1:$PORT
encryptionAlgorithm: ${K8S_ALGO:-RSA-2048}
apiServer: { certSANs: [127.0.0.1, localhost] }
networking: { serviceSubnet: 198.18.0.0/20, podSubnet: 198.19.0.0/16, dnsDomain: cluster.local }
Y
}
started() { # PROGRAM FLAG…
  local program=$1; shift
  nohup setsid "$BIN/$program" "$@" </dev/null >"$HOME_OF_IT/log/$program.log" 2>&1 &
  echo $! >"$HOME_OF_IT/pids/$program"
}
etcd() {
  started etcd --name "$NAME" --data-dir "$HOME_OF_IT/etcd" --unsafe-no-fsync \
    --listen-client-urls "https://127.0.0.1:$ETCD" --advertise-client-urls "https://127.0.0.1:$ETCD" \
    --listen-peer-urls "https://127.0.0.1:$PEERS" --initial-advertise-peer-urls "https://127.0.0.1:$PEERS" \
    --initial-cluster "$NAME=https://127.0.0.1:$PEERS" \
    --client-cert-auth --trusted-ca-file "$PKI/etcd/ca.crt" --cert-file "$PKI/etcd/server.crt" --key-file "$PKI/etcd/server.key" \
    --peer-client-cert-auth --peer-trusted-ca-file "$PKI/etcd/ca.crt" --peer-cert-file "$PKI/etcd/peer.crt" --peer-key-file "$PKI/etcd/peer.key"
}
api_server() { # as kubeadm's manifest has it, on loopback
  started kube-apiserver --advertise-address=192.0.2.1 --bind-address=127.0.0.1 --secure-port="$PORT" --endpoint-reconciler-type=none \
    --allow-privileged=true --authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction --enable-bootstrap-token-auth=true \
    --client-ca-file="$PKI/ca.crt" --tls-cert-file="$PKI/apiserver.crt" --tls-private-key-file="$PKI/apiserver.key" \
    --etcd-servers="https://127.0.0.1:$ETCD" --etcd-cafile="$PKI/etcd/ca.crt" \
    --etcd-certfile="$PKI/apiserver-etcd-client.crt" --etcd-keyfile="$PKI/apiserver-etcd-client.key" \
    --kubelet-client-certificate="$PKI/apiserver-kubelet-client.crt" --kubelet-client-key="$PKI/apiserver-kubelet-client.key" \
    --proxy-client-cert-file="$PKI/front-proxy-client.crt" --proxy-client-key-file="$PKI/front-proxy-client.key" \
    --requestheader-client-ca-file="$PKI/front-proxy-ca.crt" --requestheader-allowed-names=front-proxy-client \
    --requestheader-username-headers=X-Remote-User --requestheader-group-headers=X-Remote-Group --requestheader-extra-headers-prefix=X-Remote-Extra- \
    --service-account-issuer=https://kubernetes.default.svc.cluster.local --service-cluster-ip-range=198.18.0.0/20 \
    --service-account-key-file="$PKI/sa.pub" --service-account-signing-key-file="$PKI/sa.key"
}
controller_manager() {
  local conf=$HOME_OF_IT/kube/controller-manager.conf
  started kube-controller-manager --bind-address=127.0.0.1 --secure-port="$MANAGER" --leader-elect=false --cluster-name="$NAME" \
    --kubeconfig="$conf" --authentication-kubeconfig="$conf" --authorization-kubeconfig="$conf" --use-service-account-credentials=true \
    --allocate-node-cidrs=true --cluster-cidr=198.19.0.0/16 --service-cluster-ip-range=198.18.0.0/20 \
    --client-ca-file="$PKI/ca.crt" --root-ca-file="$PKI/ca.crt" --requestheader-client-ca-file="$PKI/front-proxy-ca.crt" \
    --cluster-signing-cert-file="$PKI/ca.crt" --cluster-signing-key-file="$PKI/ca.key" --service-account-private-key-file="$PKI/sa.key" \
    --controllers='*,bootstrap-signer-controller,token-cleaner-controller'
}
ready() { [ "$(curl -s -m 1 --cacert "$PKI/ca.crt" "https://127.0.0.1:$PORT/readyz")" = ok ]; }
for_those_who_join() { # what `kubeadm init` lays into a cluster
  local admin=$HOME_OF_IT/kube/admin.conf
  "$BIN/kubectl" --kubeconfig "$HOME_OF_IT/kube/super-admin.conf" create clusterrolebinding kubeadm:cluster-admins \
    --clusterrole=cluster-admin --group=kubeadm:cluster-admins
  "$BIN/kubeadm" init phase upload-config all --config "$SETTINGS" --kubeconfig "$admin"
  "$BIN/kubeadm" init phase upload-certs --upload-certs --config "$SETTINGS" --kubeconfig "$admin"
  "$BIN/kubeadm" init phase bootstrap-token --config "$SETTINGS" --kubeconfig "$admin"
}

settings >"$SETTINGS"
"$BIN/kubeadm" init phase certs all --config "$SETTINGS" >"$HOME_OF_IT/log/kubeadm.log" 2>&1
for who in admin super-admin controller-manager; do
  "$BIN/kubeadm" init phase kubeconfig "$who" --config "$SETTINGS" --kubeconfig-dir "$HOME_OF_IT/kube" >>"$HOME_OF_IT/log/kubeadm.log" 2>&1
done
# kubeadm writes the address by which machines would reach it.
sed -i "s#server: https://.*#server: https://127.0.0.1:$PORT#" "$HOME_OF_IT"/kube/*.conf
etcd
api_server
for _ in $(seq 600); do ! ready || break; sleep 0.1; done
ready || { tail -n 20 "$HOME_OF_IT/log/kube-apiserver.log" >&2; exit 1; }
controller_manager
for_those_who_join >>"$HOME_OF_IT/log/kubeadm.log" 2>&1
echo "export KUBECONFIG=$HOME_OF_IT/kube/admin.conf"
