//! Messages about servers.

use crate::message::messages;

messages! {
    server_approved(server, key) = "server {server} was approved as a learner with key {key}";
    only_voters_report_hashes() = "only voters report state hashes";
    states_disputed(index) = "the voters' states differ at log entry {index} and no quorum agrees; all voters stop";
    server_diverged(server, index) = "server {server} diverged from the quorum at log entry {index}, and stops";
    fleet_not_initialised() = "the fleet is not initialised yet";
    state_version_activated(version) = "state version {version} is now active; servers can no longer be downgraded";
    fleet_already_initialised() = "the fleet is already initialised";
    fleet_created(id) = "fleet {id} was created";
    server_promoted(id) =
        "server {id} is being promoted; it gets the data keys and becomes a voter once it has caught up";
    server_copy_rejected(address, server) =
        "a second process at {address} has a copy of the data of server {server}; it was rejected";
    server_started(id, address, version) = "server {id} at {address} has started, version {version}";
    was_rejected() = "was rejected";
    was_force_removed() = "was force-removed";
    was_removed() = "was removed";
    server_removal(id, what, reason) = "server {id} {what}: {reason}";
    last_administrator_kept(name) =
        "user {name} is kept because it is the last administrator: add another one, then revoke this one";
    only_voter() = "it is the only voter; promote another server first";
    only_data_key_holder() =
        "it is the only voter that has the data keys; wait until another one has them (`muster get servers`)";
    server_sealing_key_changed() =
        "its earlier join request had a different encryption key; remove the server, then join it with new keys";
    pending_servers() = "servers pending approval";
    server_requested(id, address, key) =
        "server {id} at {address} requests to join with key {key}; verify the key, then run `muster server approve \
         {id} --fingerprint …`";
    invalid_host_port() = "must be host:port";
    invalid_urls(max) = "must be at most {max} URLs like https://HOST:PORT";
    server_request_expired(id) = "the join request of server {id} expired";
    server_not_approved(server) = "it has not been approved yet (`muster server approve {server} --fingerprint …`)";
}
