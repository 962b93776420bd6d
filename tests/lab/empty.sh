# shellcheck shell=bash
# empty.sh: read by try.sh --machines-only. It makes the lab's machines like those that README.md has in mind, so that its commands work
# word for word: no network plugin, no need for a cluster file, and a name for the endpoint.
ENDPOINT='192.0.2.11 k8s.prod'
POD_IMAGE=registry.k8s.io/pause:3.10.1

stand_ins() { # kubeadm wants the images of its add-ons, and no registry is in reach. These only sleep
  local image name
  grep -E '/(kube-proxy|coredns):' "$K8S_LAB/images/names" | while read -r image; do
    name=${image##*/}; name=${name%%:*}
    "$HERE/kubernetes/image.py" "$DESK/.$name.tar" "$image" "/pause=$HERE/kubernetes/pause" /bin/sh=/bin/sh /bin/sleep=/bin/sleep \
      "/usr/local/bin/$name=$HERE/kubernetes/pause"
  done
}
as_in_readme() { # NODE
  local archive
  for archive in "$DESK"/.*.tar; do node exec "$1" ctr -n k8s.io images import - <"$archive" >/dev/null; done
  # It has that name already in some versions.
  node exec "$1" ctr -n k8s.io images tag "$(grep /pause: "$K8S_LAB/images/names")" "$POD_IMAGE" >/dev/null 2>&1 || true
  # No systemd looks after control groups here.
  node exec "$1" sh -c "rm -f /etc/cni/net.d/*; echo '$ENDPOINT' >>/etc/hosts
    mkdir -p /etc/default; echo KUBELET_EXTRA_ARGS=--cgroup-driver=cgroupfs >/etc/default/kubelet"
}
furnish_for_readme() {
  local each
  stand_ins
  for each in "${NODES[@]}"; do as_in_readme "$each"; done
  rm "$DESK"/.*.tar
  { cat /etc/hosts; echo "$ENDPOINT"; } >"$DESK/hosts"
  cp "$HERE/network-plugin.yaml" "$DESK/"
  ln -sf "$K8S_LAB/bin/kubectl" "$DESK/bin/kubectl"
  cat >"$DESK/bin/power-on" <<'M'
#!/bin/bash
# power-on [NAME…]: in place of a network boot. It starts each machine's agent, and shows what its console would.
set -euo pipefail
desk=$(dirname "$0")/..
[ $# != 0 ] || set -- n1 n2 n3 n4
fleet=$(muster -q snippet kernel-args | sed 's/muster.server=/--server /; s/muster.ca=/--ca-hash /')
for name; do
  # shellcheck disable=SC2086 # four words
  setsid machine "$name" muster-agent run $fleet </dev/null >>"$desk/agent-$name.log" 2>&1 &
done
for name; do
  for _ in $(seq 300); do
    if key=$(grep -aom1 'sha256:[0-9a-f]*' <(grep -a key= "$desk/agent-$name.log")); then echo "The console of $name shows the key $key"; continue 2; fi
    sleep 0.2
  done
  tail -n 5 "$desk/agent-$name.log" >&2
  exit 1
done
M
  chmod +x "$DESK/bin/power-on"
  cat <<M

Four empty machines, n1 to n4, are switched off. At the desk, type the commands of "Use it" in README.md, from \`muster serve\` on.
Open a second desk for the commands after it. What they need is there:

  k8s.prod               is the address of n1, so make n1 the control plane
  $(printf %-22s "$KUBERNETES") is the machines' version of Kubernetes
  network-plugin.yaml    lies in the desk's folder
  power-on               boots the machines, in place of DHCP, and prints the key that each console shows
  kubectl                works after \`muster kubeconfig\`, which writes a file of the desk and not your own
  $POD_IMAGE is the one image for a Pod

The lab reaches no registry. kube-proxy and CoreDNS are stand-ins that do nothing, so Services and DNS do not work.
M
  [ "${#EXCEPT[@]}" = 0 ] || echo "This Kubernetes refuses this computer's control groups of version 1. Take $DESK/cluster.yaml, which allows them."
}
