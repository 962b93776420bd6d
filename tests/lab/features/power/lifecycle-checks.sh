# shellcheck shell=bash
# Sourced by all-features.sh. Gives each machine a BMC.

# shellcheck source=tests/lab/bmc-helpers.sh
. "$HERE/bmc-helpers.sh"

configure() {
  local name uuid
  for name in "${NODES[@]}"; do
    uuid=5b0c7a52-61d4-4e0a-9c35-00000000001${name#n}
    set_uuid "$name" "$uuid"
    POWER_STATE=On add_bmc "$name" "$uuid" <<<"exec $HERE/node.sh \"\$1\" $name"
    # shellcheck disable=SC2016 # for jq
    edit_spec '(.pools[].nodes[] | select(.name == $name).match) = { $uuid }' --arg name "$name" --arg uuid "$uuid"
  done
}

populate() { start_bmcs; }

verify() { check_eventually 30 "each BMC is still bound, and reports On" "${#NODES[@]}" count ' On ' muster node power status; }
