# shellcheck shell=bash
# Sourced by all-features.sh. Adds encryption at rest, a patch, and settings for each component.

configure() {
  write_encryption one
  echo '[{"op": "add", "path": "/spec/containers/0/command/-", "value": "--v=1"}]' >"$WORK/scheduler-patch.json"
  edit_spec 'encryption
    | flag("apiServer"; "event-ttl"; "3h")
    | .kubeadm.cluster.apiServer.certSANs = ["api.site.example"]
    | .kubeadm.kubelet.podPidsLimit = 4096
    | pool("worker"; .kubelet.maxPods = 90)
    | .kubeadm.proxy.iptables.syncPeriod = "25s"
    | .kubeadm.init.patches.directory = "/etc/kubernetes/patches"
    | .kubeadm.join.patches.directory = "/etc/kubernetes/patches"
    | .files += [{ path: "/etc/kubernetes/patches/kube-scheduler+json.json", source: "scheduler-patch.json", pools: ["cp", "worker"] }]'
}

populate() { create_secret first; }

verify() { # OPERATION
  local name
  for name in "${PLANES[@]}"; do
    check "the API server of $name has its flag and its name" "$(flag_of "$name" kube-apiserver event-ttl) $(serves_name "$name" api.site.example)" "3h 1"
    check_eventually 30 "its scheduler has the patch, once" 1 flag_of "$name" kube-scheduler v
    check_eventually 30 "its kubelet has only the cluster's setting" "4096 110" kubelet_limits "$name"
  done
  for name in "${WORKERS[@]}"; do check_eventually 30 "the kubelet of $name also has its pool's setting" "4096 90" kubelet_limits "$name"; done
  check "kube-proxy's configuration has its setting" "$(config_map_field kube-proxy config.conf .iptables.syncPeriod)" '"25s"'
  create_secret "after-$1"
  check "the first Secret is readable, and a new one is encrypted" "$(read_secret first) $(stored_prefix "after-$1")" "first k8s:enc:secretbox:v1:one"
}
kubelet_limits() { echo "$(kubelet_setting "$1" podPidsLimit) $(kubelet_setting "$1" maxPods)"; } # NODE
