//! Messages about data keys.

use crate::message::messages;

messages! {
    data_key_is_current(current, epoch) = "data key {current} is current, so key {epoch} cannot be retired";
    data_key_in_use(left, epoch) = "{left} secrets are still encrypted with data key {epoch}";
    data_key_retired(epoch) = "data key {epoch} was retired: no secret is encrypted with it";
    learner_holds_no_keys() = "the server is a learner, and only Raft voters hold data keys; promote it first";
    epochs_mismatch(current, given) =
        "the fleet's data key versions are [{current}], but the request has versions [{given}]";
    data_keys_given(id, given) = "server {id} was given {given} data keys";
    invalid_data_key_size(max) = "an encrypted data key must be 1 to {max} bytes";
    no_data_key_copies(server) = "server {server} has no data key copies to replace";
    secrets_per_command() = "secrets per command";
    sealed_with_old_key(epoch, secret, used) =
        "data key {epoch} is current, but {secret} was encrypted with data key {used}";
    epoch_not_next(current, epoch) = "data key version {current} is in use, so the next version cannot be {epoch}";
    voters_mismatch(holders, given) =
        "the current voters are [{holders}], but the new data key was encrypted for [{given}]";
    data_key_epochs() = "data key versions";
    epoch_started(epoch) = "new secrets are now encrypted with data key {epoch}";
    secret_fleet_key(role) = "fleet key {role}";
    secret_cluster_key(name, cluster) = "key {name} of cluster {cluster}";
    secret_certificate_key(cluster) = "certificate key of cluster {cluster}";
    secret_credentials(cluster) = "credentials for the API of cluster {cluster}";
    secret_bootstrap_token(token) = "bootstrap token {token}";
    secret_addon(name, cluster) = "add-on {name} of cluster {cluster}";
    secret_snapshot_key(id, cluster) = "key of snapshot {id} of cluster {cluster}";
    data_key_gone(epoch) = "data key {epoch} no longer exists; try again";
}
