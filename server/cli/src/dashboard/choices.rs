//! What an operator can choose from on the pages.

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

/// At most so many unknown machines are offered together. The others follow when these are in.
const STRANGERS_MAX: usize = 200;

/// An option: its label and its value. An empty value means that nothing is chosen yet.
pub(super) type Choice = (String, String);

/// Puts an empty option first if there are several, so that the operator has to choose.
fn to_choose(mut answers: Vec<Choice>) -> Vec<Choice> {
    if answers.len() > 1 {
        answers.insert(0, ("…".to_owned(), String::new()));
    }
    answers
}

/// The role needed to approve or unlock such a node. Control planes need more, because they get the
/// cluster's keys.
pub(super) fn role_to_admit(role_of_node: &str) -> Role {
    if role_of_node == muster_cluster::Role::ControlPlane.word() { Role::Administer } else { Role::Approve }
}

/// Whether to offer that operator to let this machine in.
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

/// Every pool, as `CLUSTER/POOL`.
pub(super) fn pools(records: &Records) -> Vec<Choice> {
    to_choose(all_pools(records, Role::Administer))
}

/// The pools of workers, as `CLUSTER/POOL`.
pub(super) fn worker_pools(records: &Records) -> Vec<Choice> {
    to_choose(all_pools(records, Role::Approve))
}

/// Every cluster.
pub(super) fn clusters(records: &Records) -> Vec<Choice> {
    let names = records.clusters.values().map(show::cluster_name);
    to_choose(names.map(|name| (name.clone(), name)).collect())
}

/// Where a machine that waits can go: a pool that was suggested for it stands first.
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

/// The name that a question offers for a waiting machine. Empty: the fleet chooses.
pub(super) fn offered_name(node: &Node) -> String {
    let offer = node.offer.as_ref().filter(|_| node.suggested_name.is_empty() && !node.has_twin);
    plain(offer.map_or(&node.returns_as, |offer| &offer.name))
}

/// What an empty name stands for.
pub(super) fn name_hint(node: &Node) -> String {
    plain(if node.suggested_name.is_empty() { "as its pool names nodes" } else { &node.suggested_name })
}

/// Why no name is offered, or what to think of before it is given.
pub(super) fn name_note(node: &Node) -> Option<String> {
    node.offer.as_ref().filter(|offer| !offer.note.is_empty()).map(|offer| plain(&offer.note))
}

/// The options for a machine with the same hardware as an existing node. For a returning worker,
/// the first is preselected.
pub(super) fn twins(node: &Node) -> Vec<Choice> {
    let answers = if node.undo_as.is_empty() {
        [("is this machine, with new keys", "replace"), ("is another machine, and stays", "beside")]
    } else {
        [("is this machine, unchanged: undo its removal", "undo"), ("is gone: this machine joins anew", "anew")]
    };
    let answers = answers.map(|(shown, meant)| (shown.to_owned(), meant.to_owned())).to_vec();
    if node.returns_as.is_empty() { to_choose(answers) } else { answers }
}

/// What can be decided about a machine as it is, besides letting it in and removing it.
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

/// The waiting machines that the fleet recognises. Those that this role may not approve are left
/// out.
pub(super) fn known(records: &Records, role: Role) -> Vec<Known<'_>> {
    let specs: Vec<ClusterSpec> = records.clusters.values().map(show::spec).collect();
    let mut all = command::known(records.nodes.values(), &specs, None);
    for known in all.iter_mut().filter(|known| !may_approve(known.machine, role)) {
        known.left_out.get_or_insert_with(|| "your role may not let it in".to_owned());
    }
    all
}

/// The waiting machines that the fleet does not know and that can be let in together, by name. A
/// control plane, a machine like another one, or one that was removed needs a question of its own.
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

/// What a decision does, and how it is taken back.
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
    fn only_an_administrator_is_offered_to_let_in_or_unlock_a_control_plane() {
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
    fn the_form_offers_the_host_name_unless_the_machine_has_a_name_already() {
        let offer = Some(muster_proto::admin::v1::NameOffer { name: "a1".into(), ..Default::default() });
        let new = Node { offer, ..mk_node(1, "PendingApproval") };
        let back = Node { has_twin: true, returns_as: "w-1".into(), ..new.clone() };
        let listed = Node { suggested_name: "w-2".into(), ..new.clone() };
        assert_eq!([&new, &back, &listed].map(offered_name), ["a1", "w-1", ""]);
    }

    #[test]
    fn of_a_removed_machine_somebody_must_say_whether_its_removal_is_undone() {
        let removed = Node { undo_as: "w-1".into(), ..mk_node(1, "PendingApproval") };
        assert_eq!(meanings(twins(&removed)), ["", "undo", "anew"]);
    }
}
