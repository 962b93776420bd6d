#!/bin/bash
# restore.sh: restores a cluster on another machine after it loses its only control plane and disk. Requires root.
#
# It runs the commands in docs/clusters/restore-etcd.md verbatim. Only scp is replaced.
set -euo pipefail
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/lab.sh"
mapfile -t steps < <(awk '/^```/{ code = !code; next } code' "$TOP/docs/clusters/restore-etcd.md")
scp() { node exec "$CONTROL_PLANE" sh -c "umask 077; cat >/root/$1" <"$1"; }
pod_of_worker() { kubectl get pod stays -o jsonpath='{.status.containerStatuses[0].containerID}'; }
run_step() { # LINE: a command after its prompt, or a line that the last command has printed
  case $1 in
  'here$ '*) (cd "$WORK" && eval "${1#here$ }") >"$WORK/printed" ;;
  'cp$ echo mst-…'*) grep -F 'muster-agent run' "$WORK/printed" >"$WORK/line-$CONTROL_PLANE"; agent "$CONTROL_PLANE"; : >"$WORK/printed" ;;
  'cp$ '*) node exec "$CONTROL_PLANE" sh -c "cd /root; ${1#cp$ }" >"$WORK/printed" ;;
  *) check "it prints that" "$(grep -cE "^$(sed 's/  */ +/g; s/…/.*/g' <<<"$1")" "$WORK/printed")" 1; return ;;
  esac </dev/null
  sed 's/mst-\([a-z0-9]*\)-[a-z0-9]*/mst-\1-…/' "$WORK/printed"
}

section "one control plane that encrypts Secrets, and a worker with a Pod"
machine n1; machine n3
node exec n1 sh -c 'mkdir -p /etc/kubernetes/providers; cat >/etc/kubernetes/providers/providers.yaml' <<M
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{ resources: [secrets], providers: [{ secretbox: { keys: [{ name: one, secret: "$(openssl rand -base64 32)" }] } }] }]
M
serve
apply "$HERE/restore.yaml" cp1 n3 n4
mv "$WORK/line-cp1" "$WORK/line-n1"
agent n1; agent n3
muster wait cluster/prod --for control-planes=1,workers=1 --timeout 8m
kubectl run stays --image "$(image pause)"
kubectl wait pod/stays --for condition=Ready --timeout 2m
POD=$(pod_of_worker)
kubectl create secret generic before --from-literal word=written-before
wait_for_observer
# A restore loses what was written after the snapshot, so the observer pauses until then.
kill -STOP "$OBSERVER"
stale_keys() { muster cluster snapshot take prod 2>&1 | sed -n 's/.*outdated keys for \([^ ]*\)\. .*/\1/p'; }
node exec n1 cp /etc/kubernetes/pki/sa.pub /root/sa.pub
openssl ecparam -genkey -name prime256v1 | openssl pkey -pubout | node exec n1 sh -c 'cat >>/etc/kubernetes/pki/sa.pub'
check "a key that Muster does not have is noticed" "$(stale_keys)" sa.pub
node exec n1 cp /root/sa.pub /etc/kubernetes/pki/sa.pub
check "the stored keys are those in use" "$(stale_keys)" ""
kubectl create configmap after
REVISION=$(kubectl get configmap after -o jsonpath='{.metadata.resourceVersion}')
node exec n1 cat /etc/kubernetes/admin.conf >"$WORK/old.conf"
check "the Secret is encrypted in etcd" "$(node exec n1 grep -rlF written-before /var/lib/etcd || true)" ""

section "the machine is gone, and an empty one gets its address"
node down n1
CONTROL_PLANE=n2
machine n2 192.0.2.11
for program in etcd etcdutl; do
  node exec n2 sh -c "cat >/usr/sbin/$program; chmod +x /usr/sbin/$program" <"$K8S_LAB/bin/$program"
done
for step in "${steps[@]}"; do echo "$step"; run_step "$step"; done
kill -CONT "$OBSERVER"

section "check the cluster"
check "the encrypted Secret is there" "$(kubectl get secret before -o jsonpath='{.data.word}' | base64 -d)" written-before
check "what came after the snapshot is not" "$(kubectl get configmap after --ignore-not-found)" ""
check "revisions have not gone back" "$(( $(kubectl create configmap new -o jsonpath='{.metadata.resourceVersion}') > REVISION + 1000000 ))" 1
check "the old kubeconfig works" "$(in_lab "$K8S_LAB/bin/kubectl" --kubeconfig "$WORK/old.conf" get secret before -o name)" secret/before
check "the kubelet's certificate is the one that is renewed" "$(node exec n2 grep -c kubelet-client-current.pem /etc/kubernetes/kubelet.conf)" 2

section "another worker joins"
machine n4
agent n4
muster wait cluster/prod --for control-planes=1,workers=2 --timeout 5m
wait_for_ready_nodes 3
kubectl run later --image "$(kubectl get pod stays -o jsonpath='{.spec.containers[0].image}')" --overrides '{"spec":{"nodeName":"n3"}}'
check "the old worker starts a new Pod" "$(kubectl wait pod/later --for condition=Ready --timeout 3m -o name)" pod/later
check "its old Pod was never restarted" "$(pod_of_worker)" "$POD"
check_approvals
muster cluster snapshot list prod
muster get nodes
wait_until_healthy 180 prod
verify_cluster 1 2
