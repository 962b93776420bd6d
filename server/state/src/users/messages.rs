//! Messages about users.

use muster_model::names;

use crate::message::messages;

messages! {
    host_user_name_mismatch() = "does not match the user name of this server's host";
    host_user_prefix_reserved() = "the prefix server- is reserved for server hosts";
    key_used_by_user(other) = "is or was used by user {other}; generate a new key";
    user_added(name, role, key) = "user {name} was added with role {role} and key {key}";
    user_key_mismatch() = "is not this user's registered key; to register another key, run `muster user add`";
    user_renewed(name, key) = "the certificate of user {name} was renewed for key {key}";
    last_administrator() =
        "revoking it would remove the last administrator; add another one first with `muster user add`";
    user_revoked(name, key) = "user {name} was revoked: key {key} is no longer accepted";
    outside_scope() = "this concerns the fleet, or a cluster outside your clusters";
    hardware_outside_scope() = "the machine has the hardware identifiers of a node outside your clusters";
    labels_outside_scope() =
        "metadata.labels differs from the cluster's labels, which only a fleet administrator can change";
    setting(kind, description) = "{kind} {description}";
    in_cluster(what, cluster) = "{what} in cluster {cluster}";
    ssh_key(fingerprint, comment) = "{fingerprint} {comment:?}";
    mirror_of(url, registry) = "{url} for {registry}";
    account_at(user, host) = "{user} at {host}";
    flag_with_value(name, value) = "--{name}={value}";
    with_signing_key(url, sha256) = " with the key {url} {sha256}";
    too_many_grants(count, limit) =
        "adds {count} settings that grant access, such as rules, SSH keys, CAs, mirrors and files; the audit log \
         records at most {limit} for one change, so apply them in several steps";
    grant_too_long(kind, description) = "this {kind} is too long for the audit log; shorten or split it: {description:.200}";
    invalid_user_name(name) = "{}", names::check_user_name(&name.to_string()).err().unwrap_or_default();
}
