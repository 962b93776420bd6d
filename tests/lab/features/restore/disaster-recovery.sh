#!/bin/bash
# disaster-recovery.sh [SECTION…]: recovers a cluster with encrypted Secrets and a workload after all 3 control planes are lost. Requires root.
#
#   all_destroyed  All control planes are destroyed, after their configuration was changed by hand.
#   site_lost      Muster's server is destroyed too. The bucket and the backup key are enough.
set -euo pipefail
SECTIONS=(all_destroyed site_lost)
# shellcheck source=tests/lab/sections.sh
. "$(dirname "$0")/../../sections.sh"
# shellcheck source=tests/lab/lab.sh
. "$(dirname "$0")/../../lab.sh"
# shellcheck source=tests/lab/upgrade/configuration.sh
. "$HERE/upgrade/configuration.sh"
# shellcheck source=tests/lab/restore-helpers.sh
. "$HERE/restore-helpers.sh"
! is_selected site_lost || "$HERE/prepare.sh" --tool seaweedfs

rotate_key_by_hand() { # NODE
  node exec "$1" sh -c 'cat >/etc/kubernetes/encryption/by-hand.yaml' <"$WORK/encryption.yaml"
  node exec "$1" sh -c "sed 's|encryption/config.yaml|encryption/by-hand.yaml|' $MANIFESTS/kube-apiserver.yaml >/root/edited && mv /root/edited $MANIFESTS/kube-apiserver.yaml"
  retry 120 node exec "$1" pgrep -f '^[^ ]*kube-apiserver .*by-hand.yaml'
}

test_all_destroyed() {
  local since
  # The cluster file knows nothing of this key, so only the snapshot can make the Secret readable.
  write_encryption by-hand one
  for_each rotate_key_by_hand n1 n2 n3
  retry 120 kubectl create secret generic by-hand --from-literal word=by-hand
  since=$EPOCHREALTIME
  take_snapshot
  for_each destroy n1 n2 n3
  empty_machine n6
  check_succeeds "one command restores the cluster" muster cluster restore lab --on "$(pending_id n6)" --powered-off n1,n2,n3 --yes
  forget_writes_since "$since"
  CONTROL_PLANE=n6
  check "a Secret with a key that was added by hand is readable" "$(secret by-hand)" by-hand
  check_restored 1 1
}

test_site_lost() {
  local since bucket='s3://backups/lab?endpoint=http://192.0.2.1:8333' host hosts=()
  background "$HERE/s3.sh" 192.0.2.1 "$WORK/s3" 2>"$WORK/s3.log"
  retry 60 in_lab curl -s http://192.0.2.1:8333
  sed 's/AWS_ACCESS_KEY_ID/aws_access_key_id/; s/AWS_SECRET_ACCESS_KEY/aws_secret_access_key/; 1i[default]' "$WORK/s3/credentials" |
    node exec s1 install -m 600 -o muster /dev/stdin /etc/muster/s3-credentials
  printf '[backups]\ndestination = "%s"\nrecipient = "%s"\ns3_credentials_file = "/etc/muster/s3-credentials"\n' \
    "$bucket" "$(muster fleet backup key "$WORK/backup.key" 2>&1 | grep -om1 'age1[a-z0-9]*')" |
    node exec s1 sh -c 'cat >>/etc/muster/server.toml && systemctl restart muster'
  since=$EPOCHREALTIME
  take_snapshot
  retry 120 muster fleet backup now
  for host in /run/muster-lab/n[1236]; do hosts+=("${host##*/}"); done
  for_each destroy s1 "${hosts[@]}"
  server_host s1

  # The commands of docs/troubleshooting/total-loss.md. Only the bucket and the key file are left.
  check_succeeds "1: the fleet is restored" \
    node exec s1 sh -c "set -a; . $WORK/s3/credentials; muster server init --restore '$bucket' --key-file $WORK/backup.key"
  empty_machine n7
  CONTROL_PLANE=n7
  check_succeeds "3: the cluster is restored" \
    muster cluster restore lab --on "$(pending_id n7)" --powered-off "$(muster get nodes -o json | jq -r '[.items[] | select(.role == "control-plane" and .name != "").name] | join(",")')" --yes
  forget_writes_since "$since"
  retry 120 pending_id n4
  check_succeeds "4: the worker is approved" muster node approve --returned --yes
  check_succeeds "5: maintenance is resumed" muster cluster resume lab
  check_restored 1 1
  muster wait cluster/lab --for control-planes=1,workers=1 --timeout 2m
}

set_up_cluster n1 n2 n3
run_sections
touch "$WORK/verified"
