//! Messages about backups, restores and rollbacks.

pub(crate) mod data_keys;

use crate::message::messages;

messages! {
    job_data_rolled_back() = "the fleet's data was rolled back";
    data_rolled_back() =
        "the fleet's data was rolled back: a machine holds a certificate or a Raft log position that this fleet issued \
         but has no record of. Locks, removals and revocations made after the rollback point are lost, and tokens used \
         since then are valid again";
    no_fleet_to_back_up() = "there is no fleet to back up yet";
    no_backup_destination() =
        "no voter has a backup destination: set destination and recipient under [backups] in each server's settings, \
         and restart the servers";
    scheduled_backup() = "a backup to the configured destination";
    backup_exported(key, caller, server) = "a full backup encrypted to key {key} was released to {caller} by {server}";
    fleet_restored(old, id) =
        "fleet {old} was restored from a backup as {id}; its nodes must enrol and be approved again";
    restore_command() = "muster fleet restore";
    job_fleet_restored() = "the fleet was restored from a backup";
    record_from_backup() =
        "the node's record comes from a backup, so its machine must enrol again. The agent does so automatically; then \
         approve the pending machine with --replace";
}
