# shellcheck shell=bash
# Sourced by all-features.sh. Checks that snapshots and backups of the fleet still work.

verify() {
  check_succeeds "a snapshot is taken" take_snapshot
  check_succeeds "the fleet is backed up" back_up_fleet
}
