# shellcheck shell=bash
# Sourced by all-features.sh. Checks that Muster and the API servers still reach each machine's logs.

verify() {
  local name
  for name in "${NODES[@]}"; do
    check_eventually 30 "Muster reads the kubelet's log on $name" yes has_kubelet_log "$name"
    check_eventually 30 "the API server reaches that kubelet" ok kubectl get --raw "/api/v1/nodes/$name/proxy/healthz"
  done
}
has_kubelet_log() { count 'kubelet\[' muster logs "$1" --unit kubelet >/dev/null && echo yes; } # NODE
