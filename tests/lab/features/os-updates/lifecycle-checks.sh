# shellcheck shell=bash
# Sourced by all-features.sh. Enables security updates, and patches a worker after the last operation.

# shellcheck source=tests/lab/apt-helpers.sh
. "$HERE/apt-helpers.sh"

publish_tool() { deb_package lab lab-tool "$1"; publish lab; } # VERSION
install_tool() { use_suites "$1" lab; node exec "$1" sh -c 'apt-get update && apt-get install --yes lab-tool' >>"$WORK/dpkg.log" 2>&1; } # NODE

configure() {
  create_apt_key
  publish_tool 1
  # The upgrade's files are served on the same port.
  ln -s "$WORK"/repository/{dists,pool} "$FILES/"
  retry 10 in_lab curl -sf "$APT_URL"
  for_each install_tool "${WORKERS[@]}"
  edit_spec 'pool("worker"; .osUpdates = "security")'
}

verify() { # OPERATION
  [ "$1" = restore ] || return 0
  publish_tool 2
  check_succeeds "a worker is patched" muster node patch n5 --yes --timeout 3m
  check "only it has the update" "$(installed n4 lab-tool) $(installed n5 lab-tool)" "1 2"
}
