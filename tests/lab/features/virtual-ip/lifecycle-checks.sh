# shellcheck shell=bash
# Sourced by all-features.sh. Puts the API behind a virtual IP.

# shellcheck source=tests/lab/virtual-ip-helpers.sh
. "$HERE/virtual-ip-helpers.sh"

configure() { edit_spec '.kubernetes.virtualIP = "192.0.2.100"'; }

verify() {
  local name
  check_eventually 30 "one machine holds the virtual IP" 1 holder_count 192.0.2.100
  check_succeeds "the API answers there" retry 30 is_ready_at 192.0.2.100
  for name in "${PLANES[@]}"; do check_eventually 30 "keepalived runs on $name" active node exec "$name" systemctl is-active muster-virtual-ip; done
}
