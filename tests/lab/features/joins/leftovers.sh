#!/bin/bash
# leftovers.sh: checks that files from an earlier installation never override Muster's. Requires root.
#
# A second control plane has a stale copy of a kubeadm static Pod, which the kubelet would run instead of the new one. A worker has a
# kubelet certificate from an earlier cluster, which the kubelet would prefer to a token. Muster must report both, release no secrets to
# them, and let them join once they are cleaned. A power loss empties a joined worker's new kubelet certificate, and the agent must
# restore the previous one. The first kubelet's certificate must be renewable.
# The control plane also has IP forwarding off, which only kubeadm's checks detect. The other worker's first attempt fails because its
# kubelet does not start: the failure must give the reason, and the files of its image must survive the reset.
# It also runs the checks of access.sh.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/access.sh
. "$HERE/access.sh"
MANIFESTS=/etc/kubernetes/manifests PKI=/var/lib/kubelet/pki
is_held() { # NODE WORD: prints "held" if its join is blocked with a message that contains WORD
  local said
  said=$(muster describe node "$1" | grep -E '^(Phase|Message):' | tr '\n' ' ')
  if [[ $said == *Preflight*$2* ]]; then echo held; else echo "$said"; fi
}
lease_renew_time() { kubectl -n kube-node-lease get lease "$1" -o jsonpath='{.spec.renewTime}'; } # NODE
has_renewed_lease() { local now; now=$(lease_renew_time "$1") && [ "$now" != "$2" ] && echo yes; }      # NODE PREVIOUS-TIME

section "four machines, two of them with files from an earlier installation"
machines n1 n2 n3 n4
serve
sed /addons:/d "$HERE/fixtures/cluster.yaml" >"$WORK/given.yaml"
apply "$WORK/given.yaml" n1 n2 n3 n4
start_without_network_plugin
set_up_kubectl
install_network_plugin
node exec n1 sed 's/192\.0\.2\.11/192.0.2.12/g; s/n1/n2/g; s/tier: control-plane/&\n    life: earlier/' "$MANIFESTS/etcd.yaml" |
  node exec n2 sh -c "mkdir -p $MANIFESTS; cat >$MANIFESTS/etcd.yaml.bak"
node exec n3 sh -c "mkdir -p $PKI; cd $PKI; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 \
  -subj /O=system:nodes/CN=system:node:n3 -keyout key -out crt 2>/dev/null; cat crt key >kubelet-client-current.pem; rm crt key"
node exec n2 sh -c 'echo 0 >/proc/sys/net/ipv4/ip_forward'
node exec n4 sh -c "mkdir -p /etc/default /etc/kubernetes/pki; echo image >/etc/kubernetes/pki/oidc-ca.crt
  echo KUBELET_EXTRA_ARGS=--no-such-flag >/etc/default/kubelet"
agents n2 n3 n4

section "what they say"
check_eventually 90 "a copy of a static Pod blocks the join" held is_held n2 etcd.yaml.bak
check_eventually 90 "a certificate of an earlier cluster blocks the join" held is_held n3 kubelet-client-current.pem
# These findings arrive with the second report, which uses the cluster's settings.
check_eventually 90 "kubeadm's own checks have run" 1 count 'ip_forward contents are not set to 1.*blocks the join' muster describe node n2
check "neither has got a secret" "$(count 'SecretsReleased +n[23]' muster events)" 0

section "a kubelet does not start"
# kubeadm would wait four minutes for it.
# shellcheck disable=SC2016 # for the machine's shell
node exec n4 timeout 120 sh -c 'until [ -e /var/lib/kubelet/config.yaml ]; do sleep 0.1; done
  until journalctl -u kubelet --since "@$(stat -c %.6Y /var/lib/kubelet/config.yaml)" | grep -q no-such-flag; do sleep 0.3; done; rm /etc/default/kubelet
  kill "$(pgrep -f "^/usr/bin/kubeadm join --config")"'
check_eventually 90 "the failure has the kubelet's own error" 1 count 'StepFailed +n4.*log of kubelet: .*unknown flag: --no-such-flag' muster events
check "a file of the image outlives the reset" "$(node exec n4 cat /etc/kubernetes/pki/oidc-ca.crt)" image

section "clean the machines"
node exec n2 sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
for n in n2 n3; do node exec $n kubeadm reset -f >"$WORK/reset-$n.log" 2>&1; done
muster wait cluster/lab --for control-planes=2,workers=2 --timeout 6m
check "the new etcd runs" "$(kubectl -n kube-system get pod etcd-n2 -o jsonpath='{.metadata.labels.life}')" ""
check "the first kubelet renews its certificate" "$(node exec n1 grep -c kubelet-client-current.pem /etc/kubernetes/kubelet.conf)" 2
check_approvals
check_kubectl_renewal

section "a power cut leaves half a certificate on n4"
node exec n4 sh -c "systemctl stop muster-agent kubelet; : >$PKI/kubelet-client-2027-01-01-00-00-00.pem
  ln -sf $PKI/kubelet-client-2027-01-01-00-00-00.pem $PKI/kubelet-client-current.pem; systemctl start kubelet"
BEFORE=$(lease_renew_time n4)
node exec n4 systemctl start muster-agent
check_eventually 90 "its kubelet is back" yes has_renewed_lease n4 "$BEFORE"
verify_cluster 2 2
