#!/bin/bash
# servers.sh IMAGE: runs three servers as Pods, with deploy/kubernetes and the commands in docs/admin/kubernetes.md. IMAGE is the container
# image from deploy/package.sh. Requires root. Volumes are directories on the node.
set -euo pipefail
IMAGE=$(realpath "${1:?name the container image that deploy/package.sh built}")
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/cluster.sh
. "$HERE/cluster.sh"
on_node() { node exec n1 "$@"; }
muster() { kubectl -n muster exec muster-0 -c muster -- muster "$@"; }
apply() { # FOLDER of deploy/kubernetes, with the lab's image
  "$K8S_LAB/bin/kubectl" kustomize "$TOP/deploy/kubernetes/$1" |
    sed "s|registry.example.org/muster:latest|localhost/muster:$TAG|" | kubectl apply -f -
}

section "a cluster"
node up n1; kubeadm_init
kubectl taint node n1 node-role.kubernetes.io/control-plane- >/dev/null
import_image n1 "$IMAGE"
TAG=$(tar -xOf "$IMAGE" ./index.json | jq -r '.manifests[0].annotations["org.opencontainers.image.ref.name"]')
for n in 0 1 2; do
  on_node install -d -o 65532 -g 65532 -m 0700 "/volumes/$n"
  kubectl apply -f - <<Y
{apiVersion: v1, kind: PersistentVolume, metadata: {name: data-$n}, spec: {capacity: {storage: 10Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /volumes/$n}}}
Y
done

section "the first server"
kubectl apply -f - <"$TOP/deploy/kubernetes/fleet/namespace.yaml"
for n in 0 1 2; do head -c 32 /dev/urandom | on_node tee "/root/seal-$n.key" >/dev/null; done
kubectl -n muster create secret generic muster-seal --from-file=muster-0=/root/seal-0.key --from-file=muster-1=/root/seal-1.key --from-file=muster-2=/root/seal-2.key
apply first
retry 300 muster status
muster status

section "two more"
for n in 1 2; do muster -q server token create | on_node tee "/root/token-$n" >/dev/null; done
kubectl -n muster create secret generic muster-join --from-file=muster-1=/root/token-1 --from-file=muster-2=/root/token-2 \
  --from-literal=ca="$(muster status | sed -n 's/^Root pin: *//p')"
apply fleet
has_two_pending() { [ "$(muster get servers | grep -c Pending)" = 2 ]; }
retry 300 has_two_pending
muster get servers
for n in 2 3; do muster server approve $n --yes --fingerprint "$(muster describe server $n | grep -om1 'sha256:[0-9a-f]\{64\}')"; done
learners() { [ "$(muster get servers | grep -c Learner)" = 2 ]; }
retry 300 learners
for n in 2 3; do retry 60 muster server promote $n; done
# The fleet's template adds an init container, so muster-0, which runs the commands, is replaced once the others are available.
kubectl -n muster rollout status statefulset muster --timeout 10m
retry 300 has_three_voters
muster get servers
kubectl -n muster get pods,pdb -o wide

section "one server after the other is restarted"
kubectl -n muster rollout restart statefulset muster
kubectl -n muster rollout status statefulset muster --timeout 10m
retry 300 has_three_voters
muster get servers
verify_cluster 1 0
