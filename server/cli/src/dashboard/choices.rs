//! The options and actions that the pages offer to a user.

use muster_cluster::ClusterSpec;
use muster_proto::admin::v1::{Node, node_maintenance::Step};
use muster_proto::enrolment::v1::Phase;

use super::board::Records;
use super::gate::Role;
use super::machines::called;
use super::racks::natural;
use crate::command::{self, Known, NodeAction};
use crate::console::plain;
use crate::show;

/// Maximum number of unrecognized machines offered for bulk approval. The rest appear after these
/// are approved.
const STRANGERS_MAX: usize = 200;

/// A select option, as label and value. An empty value means that nothing is selected yet.
pub(super) type Choice = (String, String);

/// Prepends an empty option if there are several, so that the user must choose explicitly.
fn to_choose(mut answers: Vec<Choice>) -> Vec<Choice> {
    if answers.len() > 1 {
        answers.insert(0, ("…".to_owned(), String::new()));
    }
    answers
}

/// Returns the role required to approve or unlock a node of this role. Control planes require an
/// administrator, because they receive the cluster's keys.
pub(super) fn role_to_admit(role_of_node: &str) -> Role {
    if role_of_node == muster_cluster::Role::ControlPlane.word() { Role::Administer } else { Role::Approve }
}

/// Checks whether `node` is pending approval and a user with `role` may approve it.
pub(super) fn may_approve(node: &Node, role: Role) -> bool {
    node.phase() == Phase::PendingApproval && role >= role_to_admit(&node.role)
}

fn all_pools(records: &Records, role: Role) -> Vec<Choice> {
    let mut pools = Vec::new();
    for spec in records.clusters.values().map(show::spec) {
        pools.extend(spec.pools.iter().filter(|pool| role >= role_to_admit(pool.role.word())).map(|pool| {
            let place = format!("{}/{}", spec.name, pool.name);
            (format!("{place} ({})", pool.role.word()), place)
        }));
    }
    pools
}

/// Returns every pool as a `CLUSTER/POOL` option.
pub(super) fn pools(records: &Records) -> Vec<Choice> {
    to_choose(all_pools(records, Role::Administer))
}

/// Returns the worker pools as `CLUSTER/POOL` options.
pub(super) fn worker_pools(records: &Records) -> Vec<Choice> {
    to_choose(all_pools(records, Role::Approve))
}

/// Returns every cluster as an option.
pub(super) fn clusters(records: &Records) -> Vec<Choice> {
    let names = records.clusters.values().map(show::cluster_name);
    to_choose(names.map(|name| (name.clone(), name)).collect())
}

/// Returns the pools that a pending machine can be approved into, with the suggested pool first.
pub(super) fn places(records: &Records, node: &Node, role: Role) -> Vec<Choice> {
    if node.pool.is_empty() {
        return to_choose(all_pools(records, role));
    }
    let suggested = format!("{}/{}", node.cluster, node.pool);
    let mut places = all_pools(records, role);
    places.retain(|(_, place)| *place != suggested);
    places.insert(0, (format!("{suggested}, as suggested"), suggested));
    places
}

/// Returns the name to prefill in a pending machine's approval form. If it is empty, the fleet
/// chooses the name.
pub(super) fn offered_name(node: &Node) -> String {
    let offer = node.offer.as_ref().filter(|_| node.suggested_name.is_empty() && !node.has_twin);
    plain(offer.map_or(&node.returns_as, |offer| &offer.name))
}

/// Returns the placeholder text that explains what an empty name field means.
pub(super) fn name_hint(node: &Node) -> String {
    plain(if node.suggested_name.is_empty() { "as its pool names nodes" } else { &node.suggested_name })
}

/// Returns the server's note on the offered name: why there is none, or what to consider before
/// using it.
pub(super) fn name_note(node: &Node) -> Option<String> {
    node.offer.as_ref().filter(|offer| !offer.note.is_empty()).map(|offer| plain(&offer.note))
}

/// Returns the options for a machine with the same hardware identifiers as an existing node. For a
/// returning worker, the first is preselected.
pub(super) fn twins(node: &Node) -> Vec<Choice> {
    let answers = if node.undo_as.is_empty() {
        [("is this machine, with new keys", "replace"), ("is another machine, and stays", "beside")]
    } else {
        [("is this machine, unchanged: undo its removal", "undo"), ("is gone: this machine joins anew", "anew")]
    };
    let answers = answers.map(|(shown, meant)| (shown.to_owned(), meant.to_owned())).to_vec();
    if node.returns_as.is_empty() { to_choose(answers) } else { answers }
}

/// Returns the actions that `role` may apply to a machine in its current state, other than approval
/// and removal.
pub(super) fn operations(node: &Node, role: Role) -> Vec<NodeAction> {
    let mut operations = match node.phase() {
        Phase::PendingApproval => vec![NodeAction::Deny],
        Phase::Failed => vec![NodeAction::Retry],
        _ if show::step(node) == Step::Failed && !node.locked && role >= role_to_admit(&node.role) => {
            vec![NodeAction::Retry]
        }
        _ => Vec::new(),
    };
    if node.locked {
        operations.push(NodeAction::Unlock);
    } else if node.phase() != Phase::PendingApproval {
        operations.push(NodeAction::Lock);
    }
    operations.retain(|operation| {
        let is_about_lock = matches!(operation, NodeAction::Lock | NodeAction::Unlock);
        role >= if is_about_lock { role_to_admit(&node.role) } else { Role::Approve }
    });
    operations
}

/// Returns the pending machines that the fleet recognizes. Machines that `role` may not approve are
/// marked as left out.
pub(super) fn known(records: &Records, role: Role) -> Vec<Known<'_>> {
    let specs: Vec<ClusterSpec> = records.clusters.values().map(show::spec).collect();
    let mut all = command::known(records.nodes.values(), &specs, None);
    for known in all.iter_mut().filter(|known| !may_approve(known.machine, role)) {
        known.left_out.get_or_insert_with(|| "your role may not let it in".to_owned());
    }
    all
}

/// Returns the unrecognized pending machines that can be approved in bulk, sorted by name. Control
/// planes, machines with duplicate hardware identifiers and removed machines must be approved
/// individually.
pub(super) fn strangers(records: &Records, role: Role) -> Vec<&Node> {
    let is_plain = |node: &&Node| {
        let is_known = [&node.suggested_name, &node.returns_as, &node.undo_as].iter().any(|name| !name.is_empty());
        may_approve(node, role.min(Role::Approve)) && !node.has_twin && !node.has_remark && !is_known
    };
    let mut all: Vec<&Node> = records.nodes.values().filter(is_plain).collect();
    all.sort_by_cached_key(|node| natural(&called(node)));
    all.truncate(STRANGERS_MAX);
    all
}

/// Returns the confirmation text for an action: its effect and how to undo it.
pub(super) fn consequence(operation: NodeAction, node: &Node) -> &'static str {
    match operation {
        NodeAction::Deny => "It is not let in. An administrator can take that back: the machine then asks again.",
        NodeAction::Retry if show::step(node) == Step::Failed => "The job that failed runs again. Nothing is reset.",
        NodeAction::Retry => "Its join goes on now.",
        NodeAction::Lock => "It waits until it is unlocked. What runs on it goes on.",
        NodeAction::Unlock => "It goes on from where it was.",
        NodeAction::Remove if node.only_control_plane => {
            "It is the only control plane of its cluster, and holds its data: the fleet refuses this."
        }
        NodeAction::Remove if matches!(node.phase(), Phase::Denied | Phase::PendingApproval) => {
            "The fleet forgets it, and its machine asks to be let in again."
        }
        NodeAction::Remove => {
            "The fleet forgets it, and its machine asks to be let in again. If it is to leave its cluster, run `muster-agent reset` on it, and `kubectl delete node`."
        }
    }
}

#[cfg(test)]
mod tests {
    use muster_cluster::Pool;

    use super::*;
    use crate::dashboard::Board;
    use crate::dashboard::tests::{add_with, mk_node};

    fn meanings(choices: Vec<Choice>) -> Vec<String> {
        choices.into_iter().map(|(_, meant)| meant).collect()
    }

    #[test]
    fn only_administrator_can_approve_or_unlock_control_plane() {
        let board = Board::default();
        let pools =
            vec![Pool::new("cp", muster_cluster::Role::ControlPlane), Pool::new("w", muster_cluster::Role::Worker)];
        let waits = Node {
            name: String::new(),
            suggested_name: "cp-2".into(),
            has_own_token: true,
            pool: "cp".into(),
            role: "control-plane".into(),
            ..mk_node(1, "PendingApproval")
        };
        add_with(&board, pools, [waits.clone()]);
        let locked = Node { locked: true, role: "control-plane".into(), ..mk_node(2, "Locked") };
        let unplaced = Node { pool: String::new(), ..mk_node(3, "PendingApproval") };
        for (role, may) in [(Role::Approve, false), (Role::Administer, true)] {
            assert_eq!((may_approve(&waits, role), may_approve(&unplaced, role)), (may, true));
            assert_eq!(operations(&locked, role).contains(&NodeAction::Unlock), may);
            assert_eq!(operations(&Node { locked: false, ..locked.clone() }, role).contains(&NodeAction::Lock), may);
            board.change(|records| {
                assert_eq!(meanings(places(records, &unplaced, role)).contains(&"prod/cp".to_owned()), may);
                assert_eq!(known(records, role)[0].left_out.is_none(), may);
            });
        }
    }

    #[test]
    fn form_offers_host_name_unless_machine_is_named() {
        let offer = Some(muster_proto::admin::v1::NameOffer { name: "a1".into(), ..Default::default() });
        let new = Node { offer, ..mk_node(1, "PendingApproval") };
        let back = Node { has_twin: true, returns_as: "w-1".into(), ..new.clone() };
        let listed = Node { suggested_name: "w-2".into(), ..new.clone() };
        assert_eq!([&new, &back, &listed].map(offered_name), ["a1", "w-1", ""]);
    }

    #[test]
    fn removed_machine_requires_explicit_undo_choice() {
        let removed = Node { undo_as: "w-1".into(), ..mk_node(1, "PendingApproval") };
        assert_eq!(meanings(twins(&removed)), ["", "undo", "anew"]);
    }
}
