#!/bin/bash
# restore-obstacles.sh [SECTION…]: tests recoveries that meet a second problem. Requires root.
#
#   unmounted-disk   etcd starts without its disk. A reboot through Muster brings the data back.
#   new-proxy        The only control plane is lost together with the proxy. The file with a new proxy is accepted during the restore.
#   rotations        A second control plane joins in a restore that interrupts rotations of the CAs and of an encryption key.
set -euo pipefail
SECTIONS=(unmounted-disk new-proxy rotations)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/rotate-ca-helpers.sh
. "$HERE/rotate-ca-helpers.sh"

test_unmounted-disk() {
  local boot since=$EPOCHREALTIME
  boot=$(boot_id n1)
  check_eventually 60 "Muster knows the data's identity" True/Unchanged condition EtcdDataIntact
  # The mount hides the data until the next boot.
  node exec n1 sh -ec 'systemctl stop kubelet; pkill -KILL "^(etcd|kube-(api|con|sch))"; while pgrep ^etcd; do sleep 0.1; done
    mount -t tmpfs -o mode=700 tmpfs /var/lib/etcd; systemctl start kubelet'
  take_snapshot
  check_eventually 120 "Muster notices the change" False/OtherData condition EtcdDataIntact
  capture muster status
  check_output 'muster node reboot'
  check_succeeds "the control plane is rebooted" muster node reboot n1 --allow-quorum-loss --yes --timeout 5m
  check "it has a new boot ID" "$(has_rebooted n1 "$boot")" yes
  check_eventually 120 "the Secret is back" written-before secret before
  check_succeeds "the data is accepted" muster cluster accept-data lab --yes
  forget_writes_since "$since"
  check_succeeds "the cluster recovers" wait_until_ready
  check_eventually 60 "no cordon is left" / cordons
}

# Pulls bypass the proxy, so any server that answers will do.
use_proxy() { # PORT
  background python3 -m http.server --bind 192.0.2.1 --directory "$WORK/none" "$1" >/dev/null 2>&1
  retry 30 in_lab curl -s "http://192.0.2.1:$1"
  edit_spec ".host.proxy = { url: \"http://192.0.2.1:$1\", noProxy: [\"$(tools_image | cut -d/ -f1)\"] }"
}
proxy_ports() { local name; for name; do node exec "$name" grep -om1 ':312[89]' /etc/muster/proxy.env; done | xargs; } # NODE…

test_new-proxy() {
  local machine since
  use_proxy 3128
  apply_file --yes --wait --timeout 4m
  since=$EPOCHREALTIME
  take_snapshot
  kill "${BACKGROUND[-1]}"
  node down n1
  node up n1
  muster -q snippet shell | node exec n1 sh
  retry 120 pending_id n1
  machine=$(pending_id n1)
  restore() { muster cluster restore lab --powered-off n1 --on "$machine" --yes "$@"; }
  retry 90 restore --dry-run
  capture restore --timeout 10s
  check_eventually 90 "the machine waits for the lost proxy" yes describe_matches n1 'cannot use the proxy'

  use_proxy 3129
  check_fails "the new file is stored, and --wait reports that it is not rolled out" apply_file --yes --wait
  check_output 'the file is stored, but the rollout .* starts after the restore'
  check_succeeds "applying it again changes nothing" apply_file
  check_output 'cluster/lab unchanged'
  check_succeeds "the restore completes" restore --timeout 6m
  forget_writes_since "$since"
  check_eventually 120 "the rollout follows by itself" True/Applied condition ConfigurationApplied
  check "both nodes have the new proxy" "$(proxy_ports n1 n4)" ":3129 :3129"

  edit_spec 'del(.host)'
  check_succeeds "the proxy can be removed" apply_file --yes --wait --timeout 4m
  kill "${BACKGROUND[-1]}"
}

encryption_keys() { node exec "$1" cat /etc/kubernetes/encryption/config.yaml | to_json | jq -r '[.resources[].providers[].secretbox.keys[]?.name] | join(" ")'; } # NODE

test_rotations() {
  local number since
  write_encryption two one
  apply_file --yes
  require 180 "the API server gets the new key for reading" node exec n1 grep -qw two /etc/kubernetes/encryption/config.yaml
  cancel_operation configuration-change
  retry 180 rotate --until reissue --dry-run
  check_succeeds "the certificates are reissued" rotate --until reissue
  refresh_observer
  since=$EPOCHREALTIME number=$(take_snapshot)

  machine n2
  new_token n2 cp
  agent n2
  check_eventually 90 "a new control plane waits for the rotation" yes describe_matches n2 'CA rotation is unfinished'
  check_succeeds "the restore completes" muster cluster restore lab --snapshot "$number" --on n1 --yes --timeout 8m
  forget_writes_since "$since"
  check "etcd has both members" "$(members)" "n1 n2"
  check "only the restored one has the unused key" "$(encryption_keys n1), $(encryption_keys n2)" "one two, one"
  check "both have the same CAs" "$(PLANES=(n1 n2) && key_digests | wc -l) $(authorities admin.conf n2)" "1 2"
  check "the new one serves the cross-signed CA" "$(node exec n2 grep -c BEGIN "$PKI/apiserver.crt")" 2
  check_eventually 90 "its controller manager runs" true \
    kubectl -n kube-system get pod kube-controller-manager-n2 -o 'jsonpath={.status.containerStatuses[0].ready}'
  check_no_drift
  check_succeeds "the rotation completes" rotate
  check "each control plane has one CA" "$(authorities admin.conf n1) $(authorities admin.conf n2)" "1 1"
  refresh_observer
  check_succeeds "the key rotation completes" apply_file --yes --wait --timeout 8m
  check "both have the new key first" "$(encryption_keys n1), $(encryption_keys n2)" "two one, two one"
}

set_up_cluster n1
wait_until_ready
run_sections
if is_selected rotations; then verify_cluster 2 1; else verify_cluster 1 1; fi
