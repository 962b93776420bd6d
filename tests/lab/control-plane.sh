#!/bin/bash
# control-plane.sh NAME PORT: runs etcd, kube-apiserver and kube-controller-manager on loopback, on PORT and the next three ports.
# kubeadm creates the PKI and the objects that joining nodes need. For server tests that need only a Kubernetes API.
#
# K8S_LAB must be a directory built by prepare.sh (1.31 or later). Needs no root. Writes to $K8S_RUN/NAME (default: $K8S_LAB/run/NAME),
# with kubeconfigs in kube/*.conf. K8S_ALGO selects the key algorithm. `control-plane-stop.sh NAME` stops it.
set -euo pipefail
# shellcheck source=tests/common.sh
. "$(dirname "$0")/../common.sh"
NAME=$1 PORT=$2 ETCD=$(($2 + 1)) PEERS=$(($2 + 2)) MANAGER=$(($2 + 3))
BIN=${K8S_LAB:?is a directory that prepare.sh has built}/bin RUN_DIR=${K8S_RUN:-$K8S_LAB/run}/$NAME
PKI=$RUN_DIR/pki SETTINGS=$RUN_DIR/kubeadm.yaml
mkdir -p "$RUN_DIR"/{pki,log,pids,kube,etcd}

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
start_component() { # PROGRAM FLAG…
  local program=$1; shift
  nohup setsid "$BIN/$program" "$@" </dev/null >"$RUN_DIR/log/$program.log" 2>&1 &
  echo $! >"$RUN_DIR/pids/$program"
}
etcd() {
  start_component etcd --name "$NAME" --data-dir "$RUN_DIR/etcd" --unsafe-no-fsync \
    --listen-client-urls "https://127.0.0.1:$ETCD" --advertise-client-urls "https://127.0.0.1:$ETCD" \
    --listen-peer-urls "https://127.0.0.1:$PEERS" --initial-advertise-peer-urls "https://127.0.0.1:$PEERS" \
    --initial-cluster "$NAME=https://127.0.0.1:$PEERS" \
    --client-cert-auth --trusted-ca-file "$PKI/etcd/ca.crt" --cert-file "$PKI/etcd/server.crt" --key-file "$PKI/etcd/server.key" \
    --peer-client-cert-auth --peer-trusted-ca-file "$PKI/etcd/ca.crt" --peer-cert-file "$PKI/etcd/peer.crt" --peer-key-file "$PKI/etcd/peer.key"
}
api_server() { # with the flags of kubeadm's manifest, on loopback
  start_component kube-apiserver --advertise-address=192.0.2.1 --bind-address=127.0.0.1 --secure-port="$PORT" --endpoint-reconciler-type=none \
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
  local conf=$RUN_DIR/kube/controller-manager.conf
  start_component kube-controller-manager --bind-address=127.0.0.1 --secure-port="$MANAGER" --leader-elect=false --cluster-name="$NAME" \
    --kubeconfig="$conf" --authentication-kubeconfig="$conf" --authorization-kubeconfig="$conf" --use-service-account-credentials=true \
    --allocate-node-cidrs=true --cluster-cidr=198.19.0.0/16 --service-cluster-ip-range=198.18.0.0/20 \
    --client-ca-file="$PKI/ca.crt" --root-ca-file="$PKI/ca.crt" --requestheader-client-ca-file="$PKI/front-proxy-ca.crt" \
    --cluster-signing-cert-file="$PKI/ca.crt" --cluster-signing-key-file="$PKI/ca.key" --service-account-private-key-file="$PKI/sa.key" \
    --controllers='*,bootstrap-signer-controller,token-cleaner-controller'
}
ready() { [ "$(curl -s -m 1 --cacert "$PKI/ca.crt" "https://127.0.0.1:$PORT/readyz")" = ok ]; }
create_join_objects() { # the objects that `kubeadm init` creates
  local admin=$RUN_DIR/kube/admin.conf
  "$BIN/kubectl" --kubeconfig "$RUN_DIR/kube/super-admin.conf" create clusterrolebinding kubeadm:cluster-admins \
    --clusterrole=cluster-admin --group=kubeadm:cluster-admins
  "$BIN/kubeadm" init phase upload-config all --config "$SETTINGS" --kubeconfig "$admin"
  "$BIN/kubeadm" init phase upload-certs --upload-certs --config "$SETTINGS" --kubeconfig "$admin"
  "$BIN/kubeadm" init phase bootstrap-token --config "$SETTINGS" --kubeconfig "$admin"
}

settings >"$SETTINGS"
"$BIN/kubeadm" init phase certs all --config "$SETTINGS" >"$RUN_DIR/log/kubeadm.log" 2>&1
for who in admin super-admin controller-manager; do
  "$BIN/kubeadm" init phase kubeconfig "$who" --config "$SETTINGS" --kubeconfig-dir "$RUN_DIR/kube" >>"$RUN_DIR/log/kubeadm.log" 2>&1
done
# kubeadm writes the address by which machines would reach it.
sed -i "s#server: https://.*#server: https://127.0.0.1:$PORT#" "$RUN_DIR"/kube/*.conf
etcd
api_server
RETRY_INTERVAL=0.1 retry 120 ready || { tail -n 20 "$RUN_DIR/log/kube-apiserver.log" >&2; exit 1; }
controller_manager
create_join_objects >>"$RUN_DIR/log/kubeadm.log" 2>&1
echo "export KUBECONFIG=$RUN_DIR/kube/admin.conf"
