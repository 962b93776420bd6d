# shellcheck shell=bash
# Sourced by all-features.sh. Makes the cluster dual-stack, with racks and a taint.

configure() {
  edit_spec '.kubernetes += { podSubnet: "10.244.0.0/16,fd00:244::/56", serviceSubnet: "10.96.0.0/16,fd00:96::/112" }
    | .maintenanceDomain = "rack"
    | .pools[].nodes[] |= (.labels.rack = "rack-" + .name)
    | pool("worker"; .taints = ["dedicated=batch:PreferNoSchedule"])'
}

verify() {
  local name
  for name in "${NODES[@]}"; do
    check_eventually 30 "$name has both addresses of its first link" "192.0.2.1${name#n} 2001:db8::1${name#n}" addresses "$name"
    check "it has its rack" "$(kubectl get node "$name" -o 'jsonpath={.metadata.labels.rack}')" "rack-$name"
  done
  check "only the workers have the taint" \
    "$(kubectl get nodes -o json | jq -r '.items[] | select(any(.spec.taints[]?; .key == "dedicated")).metadata.name' | xargs)" "${WORKERS[*]}"
}
