#!/bin/bash
# servers.sh IMAGE: three servers as Pods on real Kubernetes, by deploy/kubernetes and with the commands of deploy/README.md. IMAGE is the container image that
# deploy/package.sh made. Needs root. The lab has no DNS for services and no
# storage: dnsmasq answers for the one, folders of the node stand for the other. Packages: dnsmasq-base.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd) TOP=$(cd "$HERE/../.." && pwd) IMAGE=$(realpath "${1:?see the head of this file}")
# shellcheck source=tests/lab/programs.sh
. "$HERE/programs.sh"
WORK=$(mktemp -d /tmp/muster-servers-XXXXXX) DNS='' NAMES=''
say() { echo; echo "== $(date +%T) $*"; }
node() { "$HERE/node.sh" exec n1 "$@"; }
kubectl() { node kubectl --kubeconfig /etc/kubernetes/admin.conf "$@"; }
muster() { kubectl -n muster exec muster-0 -c muster -- muster "$@"; }
cleanup() {
  set +e
  kill $DNS $NAMES
  "$HERE/node.sh" end
  rm -r "$WORK"
} >/dev/null 2>&1
trap cleanup EXIT
until_true() { # SECONDS COMMAND…
  local end=$(( $(date +%s) + $1 )); shift
  until "$@" >/dev/null 2>&1; do [ "$(date +%s)" -lt "$end" ] || { echo "it never came: $*"; kubectl -n muster get pods,events; return 1; }; sleep 1; done
}
names() { # what the cluster's DNS would answer, as long as this runs
  while sleep 1; do
    kubectl -n muster get pods -o jsonpath='{range .items[*]}{.status.podIP} {.metadata.name}.muster-servers{"\n"}{end}' | grep '^[0-9]' >"$WORK/now" || continue
    cmp -s "$WORK/now" "$WORK/hosts" || { cp "$WORK/now" "$WORK/hosts"; kill -HUP "$DNS"; }
  done
}
apply() { # FOLDER of deploy/kubernetes, with the lab's image and DNS
  "$K8S_LAB/bin/kubectl" kustomize "$TOP/deploy/kubernetes/$1" |
    sed "s|registry.example.org/muster:latest|localhost/muster:$TAG|; s|^      automountServiceAccountToken: false|      dnsPolicy: Default\n&|" | kubectl apply -f -
}

say "a cluster"
"$HERE/cluster.sh" 1
kubectl taint node n1 node-role.kubernetes.io/control-plane- >/dev/null
node ctr -n k8s.io images import - <"$IMAGE"
TAG=$(tar -xOf "$IMAGE" ./index.json | jq -r '.manifests[0].annotations["org.opencontainers.image.ref.name"]')
for n in 0 1 2; do
  node install -d -o 65532 -g 65532 -m 0700 "/volumes/$n"
  kubectl apply -f - <<Y
{apiVersion: v1, kind: PersistentVolume, metadata: {name: data-$n}, spec: {capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /volumes/$n}}}
Y
done
touch "$WORK/hosts"
ip -n muster-lab route add 198.19.0.0/24 via 192.0.2.11 # Pods ask dnsmasq
( exec ip netns exec muster-lab dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --addn-hosts="$WORK/hosts" --user=root ) >"$WORK/dnsmasq.log" 2>&1 &
DNS=$!
names 2>/dev/null &
NAMES=$!

say "the first server"
kubectl apply -f - <"$TOP/deploy/kubernetes/fleet/namespace.yaml"
for n in 0 1 2; do head -c 32 /dev/urandom | node tee "/root/seal-$n.key" >/dev/null; done
kubectl -n muster create secret generic muster-seal --from-file=muster-0=/root/seal-0.key --from-file=muster-1=/root/seal-1.key --from-file=muster-2=/root/seal-2.key
apply first
until_true 300 muster status
muster status

say "two more"
for n in 1 2; do muster -q server token create | node tee "/root/token-$n" >/dev/null; done
kubectl -n muster create secret generic muster-join --from-file=muster-1=/root/token-1 --from-file=muster-2=/root/token-2 \
  --from-literal=ca="$(muster status | sed -n 's/^Root pin: *//p')"
apply fleet
all_ask() { [ "$(muster server list | grep -c Pending)" = 2 ]; }
until_true 300 all_ask
muster server list
for n in 2 3; do muster server approve $n --yes --fingerprint "$(muster describe server $n | grep -om1 'sha256:[0-9a-f]\{64\}')"; done
learners() { [ "$(muster server list | grep -c Learner)" = 2 ]; }
until_true 300 learners
muster server promote 2; muster server promote 3
voters() { [ "$(muster server list | grep -cE 'Leader|Follower')" = 3 ]; }
until_true 300 voters
muster server list
kubectl -n muster get pods,pdb -o wide

say "one server after the other is restarted"
kubectl -n muster rollout restart statefulset muster
kubectl -n muster rollout status statefulset muster --timeout 10m
until_true 300 voters
muster server list
say "done"
