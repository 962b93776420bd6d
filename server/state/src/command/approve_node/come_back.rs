use crate::{
    NodeId, Reason, State,
    command::{lock_node::led_cluster, record_hello::confirm::PREVIOUS_KEPT},
    record::{Identity, Node, Placement},
    state::Change,
};

/// The record from a backup that an approved machine goes on with: one of those it replaces, which
/// was in the very place it is approved for, has not proved itself since, and is what the machine
/// remembers to have been. Any other machine has not done what the record says, and joins anew.
pub(super) fn former(state: &State, machine: &Node, replaced: &[NodeId], to: &Placement) -> Option<NodeId> {
    let is_former = |node: &&Node| {
        let was = node.placement();
        let is_remembered = machine.facts.was_node == node.id.as_str();
        is_remembered
            && !node.is_proven()
            && was.is_some_and(|was| was.cluster == to.cluster && was.pool == to.pool && was.name == to.name)
    };
    let mut found = replaced.iter().filter_map(|id| state.nodes.get(id)).filter(is_former).map(|node| node.id.clone());
    found.next()
}

/// Joins a machine's new enrolment and its record from a backup: the keys and claims of the one,
/// the id, what it has done and where it belongs of the other. It must not join again a cluster
/// that it is a member of.
pub(super) fn come_back(state: &mut State, new: &NodeId, old: &NodeId) {
    let Some(former) = state.take_node(old) else { return };
    go_on(state, new, former, "from the backup");
}

/// The same with the record of a node that was removed. Gives that node's id.
pub(super) fn undo_removal(state: &mut State, new: &NodeId, mut former: Node) -> NodeId {
    let (id, cluster) = (former.id.clone(), led_cluster(&former));
    // Nobody has watched those keys since: other entries of the queue may have them.
    former.identity.previous.retain(|key| state.node_of_key(key).is_none());
    go_on(state, new, former, "from before its removal");
    cluster.iter().for_each(|cluster| state.refresh_cluster(cluster));
    id
}

fn go_on(state: &mut State, new: &NodeId, former: Node, whence: &str) {
    let (Some(enrolled), old) = (state.take_node(new), former.id.clone()) else { return };
    let mut node = Node {
        facts: enrolled.facts,
        facts_revision: enrolled.facts_revision,
        identity: Identity { previous: previous(&enrolled.identity, &former.identity), ..enrolled.identity },
        enrolment_token: enrolled.enrolment_token.or(former.enrolment_token),
        last_seen_ms: enrolled.last_seen_ms,
        missed_tasks: 0,
        attached: None,
        probed_ms: None,
        ..former
    };
    node.withdraw_jobs(|_| true, "its node was removed", state.now_ms);
    state.put_node(node);
    // Its conversation ends, and it comes again by itself: its key is known as the former node's.
    state.changes.push(Change::Node(new.clone()));
    state.node_event(
        false,
        Reason::NodeCameBack,
        format!("its machine enrolled as {new} and goes on with its record {whence}"),
        &old,
    );
}

/// Keys that it must not show again. Its present one may be the very key that the backup knew.
fn previous(enrolled: &Identity, former: &Identity) -> Vec<crate::Digest> {
    let old = former.previous.iter().filter(|key| **key != enrolled.key).copied();
    let mut keys: Vec<_> = old.collect();
    keys.drain(..keys.len().saturating_sub(PREVIOUS_KEPT));
    keys
}
