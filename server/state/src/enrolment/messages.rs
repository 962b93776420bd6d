//! Messages about enrolment, approval and node names.

pub(crate) mod identity;
pub(crate) mod tokens;

use crate::message::messages;

messages! {
    beside_with_replace() = "cannot be combined with --replace";
    replaced_by_new_keys() = "replaced by a machine with new keys";
    node_approved(key) = "approved with key {key}";
    control_plane_holds_keys() = "this approval affects a control plane, which holds the keys of its cluster";
    force_removes_node() = "--force removes a working node";
    replaced_node_being_probed(node) =
        "Muster is checking whether {node} is still connected: try again in a few seconds";
    replaced_node_connected(node) =
        "{node} is connected, so this is another machine: approve it with --alongside, under another name. A machine \
         that lost power counts as connected for 30 seconds. Replacing a working node requires --force";
    replaces_several_nodes(count, first, second) =
        "this would remove {count} nodes with the same hardware or name, including {first} and {second}: that \
         requires --force";
    replaced_node_ready(node) =
        "the Kubernetes Node of {node} is Ready in its cluster. If its machine lost power, it becomes NotReady within \
         about a minute. Replacing a working node requires --force";
    was_control_plane(name) =
        "this machine was the control plane {name}, and holds its data: an approval restores it as \
         that node. A different cluster, pool or name requires --force";
    key_fingerprint() = "the key fingerprint";
    machine_facts() = "the machine's facts";
    approval_after_denial(id) =
        "it was denied; `muster node remove {id}` clears the denial, so that the machine can enrol again";
    already_approved() = "it is already approved";
    cluster_required() = "is required unless the fleet has exactly one cluster";
    pool_required() = "is required unless the cluster has exactly one pool";
    name_in_other_pool(its, pool) = "is listed in pool {its:?}, not in {pool:?}";
    duplicate_is_connected(what, node) =
        "it has the same {what} as {node}, which is connected: approve it with --alongside";
    cannot_replace_only_control_plane(label) =
        "{label} is the only control plane of its cluster, and no machine can join in its place: see \
         docs/clusters/replace-control-plane.md";
    replaced_node_may_be_in_etcd(label) =
        "{label} may have an etcd member, which another machine cannot take over: run `muster node replace {label}` \
         (docs/clusters/replace-control-plane.md)";
    replaced_node_in_etcd(member, label) =
        "etcd still lists {member} of {label}: `muster node replace {label}` removes it and joins this machine";
    from_backup() = "from the backup";
    from_before_removal() = "from before its removal";
    job_node_removed() = "its node was removed";
    node_resumed(new, whence) = "the machine enrolled as {new} and resumes with its node record {whence}";
    denial_after_approval() = "it is already approved; lock or remove it instead";
    sealing_key_changed() =
        "differs from the key that this machine enrolled with: the agent's state directory is damaged; run \
         `muster-agent reset` on the machine, then approve the machine again";
    record_obsolete(was, id) =
        "its machine has since been enrolled as another node ({was}), so this record is obsolete: run \
         `muster node remove {id} --forget`, then approve the machine again";
    replaced_after_key_loss() = "its machine lost its keys and enrolled again with the node's token";
    enrolment_token_used(id) = "enrolment token {id} was used";
    has_disk_of_node(node) = "the machine has the disk of {node}, or a copy of it; it enrols as a new machine";
    duplicate_hardware(what, node) = "it has the same {what} as {node}: a user must decide whether it is that machine";
    same_identifier(what) = "same {what}";
    same_name() = "same name";
    has_device_key_of_node(label) =
        "it has the device key of {label}, and is approved automatically once that node is gone, unless the key was \
         copied";
    same_key() = "the same key";
    another_key() = "another key";
    claims_to_be_node() = "reports that it was that node";
    resumes_as_node() = "it resumes as that node";
    does_not_claim_to_be_node() = "has no record of being that node";
    joins_as_replacement() = "it joins as a replacement";
    matches_backup_record(label, what, key, says, goes_on) =
        "the backup has {label} ({what}) with {key}, and this machine {says}: approve it with --replace and {goes_on}";
    token_pool_deleted(pool) = "its pool {pool:?} no longer exists";
    token_role_mismatch(role, wanted) = "it is for a {role}, but the machine requests {wanted}";
    token_selector_mismatch() = "the machine does not match the token's selector";
    token_name_mismatch(name, wanted) = "it is bound to node {name}, but the machine requests {wanted:?}";
    token_pool_mismatch(name, current, expected) =
        "node {name} is now in pool {current:?}, but the token is for {expected:?}";
    node_selector_mismatch() = "the machine does not match this node's selector in the cluster file";
    device_key_on_other_hardware(id) = "machine {id} used it on different hardware";
    device_key_used_twice(id, other) = "machines {id} and {other} both used it";
    device_key_of_node(label, id) = "the device key of node {label} ({id})";
    rejoined_with_device_key(key) = "the machine authenticated with its device key and rejoins with key {key}";
    queue_entries() = "machines pending approval";
    queue_entries_from(from) = "machines from {from} pending approval";
    queue_entries_removed(removed) = "{removed} machines were removed from the approval queue";
    queue_entry_expired() = "the pending machine is no longer reachable";
    serial_number() = "serial number";
    mac_address() = "MAC address";
    machine_id_shared(node) =
        "it has the same /etc/machine-id as {node}: DHCP servers and network plugins may treat them as one machine. \
         Empty that file in the image. On a running machine: truncate -s 0 /etc/machine-id; rm -f \
         /var/lib/dbus/machine-id; reboot";
    hardware_changed(is, was) = "{is}, previously {was}";
    name_unavailable(name, whose) = "the name {name} {whose}";
    may_be_removed_node(name) = "it seems to be the machine that was removed as {name}";
    name_used_before(name) = "the name {name} was used by another node";
    name_taken() = "is taken";
    name_of_api_server() = "is reserved for the API server";
    name_in_cluster_file() = "is reserved in the cluster file or an inventory";
    name_reserved_by_token() = "is reserved by a token for one node";
    may_be_listed_node(name) = "it may be the machine that is listed as {name}";
    imported_cluster_may_have_name() =
        "the cluster was imported, and may have a Node with that name that Muster does not know";
    past_names_incomplete() = "Muster's list of the cluster's past node names is incomplete";
    queue_events_suppressed() =
        "many machines are requesting approval; further events about them are suppressed for up to an hour: `muster \
         get nodes` lists all of them";
    api_server_name(name) =
        "{name} is a name of the API server, which a worker could then impersonate: choose another name";
    facts_too_long(max) = "the machine's facts are longer than {max} bytes";
    uuid() = "UUID";
    name() = "name";
    host_name() = "host name";
    asset_tag() = "asset tag";
    label(key) = "label {key}";
    hardware_id(kind, value) = "{kind} {value}";
    invalid_name_pattern() = "the name pattern of its pool is not valid";
    name_source_missing(source) = "it has no {source} of its own";
    name_source_invalid(source) = "its {source} has characters other than letters, digits and '-'";
    name_source_mismatch(source, prefix, suffix) = "its {source} does not match {prefix}*{suffix}";
    derived_name_invalid(max) =
        "its name would be longer than {max} characters, be an IP address, or begin or end with '-'";
}
