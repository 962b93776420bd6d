use crate::{
    NodeId, Reason, State,
    message::{Message, msg},
    nodes::commands::{control_plane_cluster, record_hello::key_use::PREVIOUS_KEYS_KEPT},
    record::{Identity, Node, Placement},
    state::Change,
};

/// Finds an approved machine's own node record among those restored from a backup. Without such a
/// record, the machine joins as a new node.
///
/// The record must:
///
/// - be listed in `replaced`,
/// - have the same cluster and node name as `to`, and be in its pool or be due to move there,
/// - have had no identity key verified since the restore, and
/// - have the node ID that the machine reports as its previous one.
pub(super) fn find_backup_record(state: &State, machine: &Node, replaced: &[NodeId], to: &Placement) -> Option<NodeId> {
    let is_former = |node: &&Node| {
        let was = node.placement();
        let is_remembered = machine.facts.was_node == node.id.as_str();
        let destination = state.clusters.get(&to.cluster).and_then(|cluster| cluster.destination_of(node));
        let has_pool = |was: &Placement| was.pool == to.pool || destination.is_some_and(|pool| pool.name == to.pool);
        is_remembered
            && !node.has_verified_key()
            && was.is_some_and(|was| was.cluster == to.cluster && has_pool(was) && was.name == to.name)
    };
    let mut found = replaced.iter().filter_map(|id| state.nodes.get(id)).filter(is_former).map(|node| node.id.clone());
    found.next()
}

/// Merges a machine's new enrolment into its node record that was restored from a backup, so that
/// it need not join its cluster again. The record keeps its ID, placement and join progress, and
/// gets the new keys and facts.
pub(super) fn resume_from_backup(state: &mut State, new: &NodeId, old: &NodeId) {
    let Some(former) = state.take_node(old) else { return };
    merge_records(state, new, former, msg::from_backup());
}

/// Merges a machine's new enrolment with the record of a removed node. Returns that node's ID.
pub(super) fn restore_forgotten(state: &mut State, new: &NodeId, mut former: Node) -> NodeId {
    let (id, cluster) = (former.id.clone(), control_plane_cluster(&former));
    // Other pending machines may have enrolled with those keys since the removal.
    former.identity.previous.retain(|key| state.node_of_key(key).is_none());
    merge_records(state, new, former, msg::from_before_removal());
    cluster.iter().for_each(|cluster| state.refresh_cluster(cluster));
    id
}

pub(super) fn merge_records(state: &mut State, new: &NodeId, former: Node, whence: Message) {
    let (Some(enrolled), old) = (state.take_node(new), former.id.clone()) else { return };
    let mut node = Node {
        facts: enrolled.facts,
        facts_revision: enrolled.facts_revision,
        identity: Identity { previous: retired_keys(&enrolled.identity, &former.identity), ..enrolled.identity },
        enrolment_token: enrolled.enrolment_token.or(former.enrolment_token),
        last_seen_ms: enrolled.last_seen_ms,
        attached: None,
        departure: None,
        probed_ms: None,
        ..former
    };
    node.withdraw_jobs(|_| true, msg::job_node_removed(), state.now_ms);
    state.put_node(node);
    // This ends its enrolment stream. The agent reconnects, and its key then maps to the former
    // node.
    state.changes.push(Change::Node(new.clone()));
    state.node_event(false, Reason::NodeResumed, msg::node_resumed(&new, &whence), &old);
}

/// Returns a node's previous identity keys, which must not be accepted again. The key in `enrolled`
/// is never included.
fn retired_keys(enrolled: &Identity, former: &Identity) -> Vec<crate::Digest> {
    let old = former.previous.iter().filter(|key| **key != enrolled.key).copied();
    let mut keys: Vec<_> = old.collect();
    keys.drain(..keys.len().saturating_sub(PREVIOUS_KEYS_KEPT));
    keys
}
