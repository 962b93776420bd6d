//! Tests of etcd membership: observations, the rules for removing members, and the etcd join
//! lock.

use muster_state::{
    NodeId, Phase, Refusal,
    command::{DropEtcdLearner, EndEtcdRemoval, EtcdObserved, GrantLock, ObserveEtcd, RemoveEtcdMember, RemoveNode},
    etcd::{check_removal, is_peer_url_of, quorum},
    record::{ClusterLock, EtcdMember, EtcdView, JobKind, LockKind, WatchedMember},
};
use proptest::prelude::*;

use crate::world::driver::done;
use crate::world::{World, c1, driver::failure, has_event};

mod histories;
mod hosts;
mod replacing;

/// Returns a member named `cp{machine}` at `192.0.2.{machine}`. An unstarted member has no name.
fn watched(id: &str, machine: u8, started: bool, learner: bool, healthy: bool) -> WatchedMember {
    let name = if started { format!("cp{machine}") } else { String::new() };
    let peer_urls = vec![format!("https://192.0.2.{machine}:2380")];
    WatchedMember { member: EtcdMember { id: id.into(), name, peer_urls, learner }, healthy, version: String::new() }
}

fn voter(id: &str, machine: u8) -> WatchedMember {
    watched(id, machine, true, false, true)
}

fn unstarted(id: &str, machine: u8) -> WatchedMember {
    watched(id, machine, false, true, false)
}

fn lock(world: &World) -> ClusterLock {
    world.state.clusters[&c1()].lock(LockKind::EtcdJoin)
}

fn view(world: &World) -> EtcdView {
    world.state.clusters[&c1()].etcd.clone().unwrap_or_default()
}

fn observe_after(world: &mut World, after: u64, members: &[WatchedMember]) {
    let seen = EtcdObserved::Members(members.to_vec());
    world.done(ObserveEtcd { cluster: c1(), after, seen });
}

/// Records an observation of etcd's members that starts after the latest event.
fn observe(world: &mut World, members: &[WatchedMember]) {
    observe_after(world, world.state.last_event, members);
}

fn drop_learner(id: &str, machine: u8) -> DropEtcdLearner {
    DropEtcdLearner { cluster: c1(), member: id.into(), peer_url: format!("https://192.0.2.{machine}:2380") }
}

fn remove(id: &str) -> RemoveEtcdMember {
    RemoveEtcdMember { cluster: c1(), member: id.into(), reason: String::new() }
}

fn grant(node: &NodeId) -> GrantLock {
    GrantLock { cluster: c1(), kind: LockKind::EtcdJoin, node: node.clone() }
}

fn refusal_code(refused: Result<(), Refusal>) -> &'static str {
    refused.expect_err("it is refused").reason_code()
}

/// Enrols a control plane that reports the address `192.0.2.{number}`.
fn machine(world: &mut World, number: u8) -> NodeId {
    let id = world.control_plane(number, &format!("cp{number}"));
    let node = world.state.nodes.get_mut(&id).unwrap();
    node.facts.addresses = vec![format!("198.51.100.{number}"), format!("192.0.2.{number}")];
    id
}

/// Returns a cluster with one control plane, and a second one that holds the lock at its etcd
/// join step.
fn one_at_etcd() -> (World, NodeId) {
    let mut world = World::with_approval();
    let first = machine(&mut world, 1);
    world.advance_to(&first, JobKind::WaitReady);
    let holder = machine(&mut world, 2);
    world.advance_to(&holder, JobKind::JoinEtcd);
    (world, holder)
}

/// Like `one_at_etcd`, but after the etcd join has failed. `clean` means that the machine was
/// reset.
fn failed(clean: bool) -> (World, NodeId) {
    let (mut world, holder) = one_at_etcd();
    world.report(&holder, failure("Timeout", clean));
    (world, holder)
}

#[test]
fn etcd_join_lock_is_released_without_checking_members_when_etcd_is_external() {
    let external = |world: &mut World| {
        let spec = &mut world.state.clusters.get_mut(&c1()).unwrap().spec;
        spec.kubeadm.cluster =
            serde_json::json!({ "etcd": { "external": { "endpoints": ["https://192.0.2.1:2379"] } } });
    };
    let (mut world, holder) = one_at_etcd();
    external(&mut world);
    world.report(&holder, done(None));
    assert_eq!((lock(&world).holder, lock(&world).etcd_check_requested), (None, false));
    let (mut world, holder) = one_at_etcd();
    external(&mut world);
    world.report(&holder, failure("Timeout", true));
    assert_eq!((lock(&world).holder, lock(&world).etcd_check_requested), (None, false));
    let (mut world, holder) = one_at_etcd();
    external(&mut world);
    world.done(RemoveNode { node: holder, reason: String::new(), force: false });
    assert_eq!(lock(&world).holder, None);
}

#[test]
fn etcd_quorum_is_more_than_half_of_the_voting_members() {
    let all: Vec<usize> = (1..8).map(quorum).collect();
    assert_eq!(all, [1, 2, 2, 3, 3, 4, 4]);
}

#[test]
fn peer_url_matches_a_node_only_if_scheme_ip_address_and_port_all_match() {
    for (url, address, belongs) in [
        ("https://192.0.2.2:2380", "192.0.2.2", true),
        ("https://192.0.2.2:2380/", "192.0.2.2", true),
        ("https://[2001:db8::2]:2380", "2001:db8:0:0::2", true),
        ("https://[::ffff:192.0.2.2]:2380", "192.0.2.2", true),
        ("https://192.0.2.22:2380", "192.0.2.2", false),
        ("https://192.0.2.2:2381", "192.0.2.2", false),
        ("http://192.0.2.2:2380", "192.0.2.2", false),
        ("https://cp2.example:2380", "192.0.2.2", false),
        ("https://cp2.example:2380", "cp2.example", false),
        ("https://192.0.2.2", "192.0.2.2", false),
        ("", "", false),
    ] {
        assert_eq!(is_peer_url_of(url, address), belongs, "{url} {address}");
    }
}

#[test]
fn manual_member_removal_must_preserve_quorum() {
    let sick = |id: &str, machine| watched(id, machine, true, false, false);
    let never = |id: &str, machine| watched(id, machine, false, false, false);
    for (what, members, id, may) in [
        ("one of three", vec![voter("a", 1), voter("b", 2), voter("c", 3)], "a", true),
        ("the sick one of three", vec![voter("a", 1), voter("b", 2), sick("c", 3)], "c", true),
        ("a healthy one where another is sick", vec![voter("a", 1), voter("b", 2), sick("c", 3)], "a", false),
        ("one where two are sick", vec![voter("a", 1), sick("b", 2), sick("c", 3)], "c", false),
        ("one of two", vec![voter("a", 1), voter("b", 2)], "a", true),
        ("the sick one of two", vec![voter("a", 1), sick("b", 2)], "b", false),
        ("the only one", vec![voter("a", 1)], "a", false),
        ("the only voter beside a learner", vec![voter("a", 1), watched("l", 2, true, true, true)], "a", false),
        ("a voter that never started", vec![voter("a", 1), voter("b", 2), never("c", 3)], "c", true),
        ("a learner that runs", vec![voter("a", 1), watched("l", 2, true, true, true)], "l", true),
        ("a learner of an etcd without quorum", vec![voter("a", 1), sick("b", 2), unstarted("l", 3)], "l", true),
        ("one that is not there", vec![voter("a", 1)], "x", false),
    ] {
        assert_eq!(check_removal(&members, id).is_ok(), may, "{what}: {:?}", check_removal(&members, id));
    }
}

fn members() -> impl Strategy<Value = Vec<WatchedMember>> {
    let member = (any::<bool>(), prop::bool::weighted(0.3), any::<bool>());
    prop::collection::vec(member, 1..9).prop_map(|all| {
        let all = all.into_iter().zip(1_u8..);
        all.map(|((started, learner, healthy), n)| watched(&format!("{n:x}"), n, started, learner, healthy)).collect()
    })
}

proptest! {
    #[test]
    fn permitted_member_removal_always_leaves_a_healthy_quorum(members in members(), pick in any::<prop::sample::Index>()) {
        let leaving = &members[pick.index(members.len())];
        let outcome = check_removal(&members, &leaving.member.id);
        let voters = |all: &[WatchedMember]| all.iter().filter(|one| !one.member.learner).count();
        let up = |all: &[WatchedMember]| {
            all.iter().filter(|one| !one.member.learner && one.healthy && !one.member.name.is_empty()).count()
        };
        let rest: Vec<_> = members.iter().filter(|one| one.member.id != leaving.member.id).cloned().collect();
        if leaving.member.learner {
            prop_assert!(outcome.is_ok());
        } else {
            // Computed independently of `quorum`: more than half means `2 * up > voters`.
            let goes_on = 2 * up(&rest) > voters(&rest);
            let can_decide = 2 * up(&members) > voters(&members);
            prop_assert_eq!(outcome.is_ok(), goes_on && can_decide, "{:?}", outcome);
        }
    }
}

#[test]
fn observing_the_same_member_list_again_changes_nothing() {
    let (mut world, _) = one_at_etcd();
    observe(&mut world, &[voter("b", 2), voter("a", 1)]);
    let ids: Vec<String> = view(&world).members.into_iter().map(|watched| watched.member.id).collect();
    assert_eq!(ids, ["a", "b"], "in one order");
    let before = world.state.clone();
    let again = |members| ObserveEtcd { cluster: c1(), after: u64::MAX, seen: EtcdObserved::Members(members) };
    assert!(!again(vec![voter("a", 1), voter("b", 2)]).changes_state(&world.state));
    world.now_ms += 60_000;
    observe(&mut world, &[voter("a", 1), voter("b", 2)]);
    assert_eq!(before.clusters, world.state.clusters);
    assert_eq!(refusal_code(world.apply(again(Vec::new()))), "Invalid");
    let many = (0..=64).map(|n| voter(&format!("{n:x}"), n)).collect();
    assert_eq!(refusal_code(world.apply(again(many))), "QueueFull");
}

#[test]
fn member_removal_requires_etcd_ca_key() {
    let (mut world, _) = failed(false);
    observe(&mut world, &[voter("a", 1), unstarted("b", 2)]);
    let keys = &mut world.state.clusters.get_mut(&c1()).unwrap().keys;
    let (name, key) = keys.remove_entry("etcd/ca.key").unwrap();
    assert!(world.apply(remove("b")).unwrap_err().to_string().contains("etcdctl"));
    world.state.clusters.get_mut(&c1()).unwrap().keys.insert(name, key);
    world.done(remove("b"));
}

#[test]
fn member_list_is_kept_while_etcd_is_unreachable() {
    let (mut world, _) = one_at_etcd();
    observe(&mut world, &[voter("a", 1)]);
    let since_ms = view(&world).since_ms;
    world.now_ms += 60_000;
    let nothing = |why: &str| ObserveEtcd { cluster: c1(), after: 0, seen: EtcdObserved::Nothing(why.into()) };
    world.done(nothing("refused"));
    let events = world.state.last_event;
    world.done(nothing("refused again"));
    assert_eq!(world.state.last_event, events, "a repeated failure emits no event");
    let seen = view(&world);
    assert_eq!((seen.members.len(), seen.since_ms, seen.is_current()), (1, since_ms, false));
    assert_eq!(seen.problem.map(|problem| problem.message).as_deref(), Some("refused"));
    assert_eq!(refusal_code(world.apply(remove("a"))), "Etcd");
    observe(&mut world, &[voter("a", 1)]);
    assert!(view(&world).is_current() && has_event(&world, "EtcdObserved"));
    assert_eq!(view(&world).since_ms, since_ms, "the members are unchanged");
}

#[test]
fn etcd_join_lock_is_released_after_a_failed_join_only_when_etcd_has_no_learner() {
    let (mut world, holder) = one_at_etcd();
    let early = world.state.last_event;
    world.report(&holder, failure("Timeout", true));
    observe_after(&mut world, early, &[voter("a", 1)]);
    assert_eq!(lock(&world).holder.as_ref(), Some(&holder), "it began before the join had ended");
    observe(&mut world, &[voter("a", 1), unstarted("f", 2)]);
    assert_eq!(lock(&world).holder.as_ref(), Some(&holder), "a learner is left");
    observe(&mut world, &[voter("a", 1), watched("e", 9, true, true, true)]);
    assert_eq!(lock(&world).holder.as_ref(), Some(&holder), "another's learner");
    observe(&mut world, &[voter("a", 1)]);
    assert_eq!(lock(&world).holder, None);
}

#[test]
fn node_keeps_the_etcd_join_lock_while_its_join_is_still_running() {
    let (mut world, holder) = one_at_etcd();
    observe(&mut world, &[voter("a", 1)]);
    observe(&mut world, &[voter("a", 1), unstarted("f", 2)]);
    observe(&mut world, &[voter("a", 1), voter("f", 2)]);
    assert_eq!(lock(&world).holder, Some(holder));
    assert_eq!(refusal_code(world.apply(drop_learner("f", 2))), "Etcd");
}

#[test]
fn etcd_learner_left_by_a_failed_join_is_removed_before_the_join_lock_is_released() {
    let (mut world, holder) = failed(true);
    let left = [voter("a", 1), unstarted("f", 2)];
    assert_eq!(refusal_code(world.apply(drop_learner("f", 2))), "Etcd", "it has not been seen");
    observe(&mut world, &left);
    world.done(drop_learner("f", 2));
    let events = world.state.last_event;
    world.done(drop_learner("f", 2));
    assert_eq!((view(&world).removals.len(), world.state.last_event), (1, events), "the command is idempotent");
    observe(&mut world, &left);
    assert_eq!(view(&world).removals.len(), 1, "it is not gone yet");
    assert_eq!(lock(&world).holder, Some(holder));
    observe(&mut world, &[voter("a", 1)]);
    assert!(view(&world).removals.is_empty() && lock(&world).holder.is_none());
    assert!(has_event(&world, "EtcdMemberRemoved"));
}

#[test]
fn learner_can_be_removed_from_etcd_once_its_node_is_removed() {
    let (mut world, holder) = one_at_etcd();
    observe(&mut world, &[voter("a", 1), unstarted("f", 2)]);
    assert_eq!(refusal_code(world.apply(drop_learner("f", 2))), "Etcd", "it may still come");
    world.done(RemoveNode { node: holder, reason: String::new(), force: false });
    world.done(drop_learner("f", 2));
}

#[test]
fn learner_is_removed_automatically_only_if_it_never_started_and_its_join_was_abandoned() {
    for (what, clean, member) in [
        ("of another address", true, unstarted("f", 9)),
        ("of an address that begins alike", true, unstarted("f", 22)),
        ("started", true, watched("f", 2, true, true, false)),
        ("a voter", true, voter("f", 2)),
        ("a voter that never started", true, watched("f", 2, false, false, false)),
        ("of a machine that was not reset", false, unstarted("f", 2)),
    ] {
        let (mut world, _) = failed(clean);
        let url = member.member.peer_urls[0].clone();
        observe(&mut world, &[voter("a", 1), member]);
        let drop = DropEtcdLearner { cluster: c1(), member: "f".into(), peer_url: url };
        assert_eq!(refusal_code(world.apply(drop)), "Etcd", "{what}");
        assert!(view(&world).removals.is_empty());
    }
    let (mut world, _) = failed(true);
    observe(&mut world, &[voter("a", 1), unstarted("f", 2)]);
    assert_eq!(refusal_code(world.apply(drop_learner("a", 1))), "Etcd", "another id");
    assert_eq!(refusal_code(world.apply(drop_learner("f", 3))), "Etcd", "another URL than was seen");
    world.done(ObserveEtcd { cluster: c1(), after: 0, seen: EtcdObserved::Nothing("refused".into()) });
    assert_eq!(refusal_code(world.apply(drop_learner("f", 2))), "Etcd", "the member list is stale");
}

#[test]
fn address_in_the_cluster_file_overrides_the_one_that_the_machine_reports() {
    let (mut world, holder) = one_at_etcd();
    world.report(&holder, failure("Timeout", true));
    let cluster = world.state.clusters.get_mut(&c1()).unwrap();
    let new = muster_state::record::NamedNode::new(crate::world::name("cp2"));
    let named = muster_state::record::NamedNode { address: "192.0.2.77,2001:db8::77".into(), ..new };
    cluster.spec.pools[0].nodes.push(named);
    world.advance_to(&holder, JobKind::JoinEtcd);
    assert_eq!(lock(&world).addresses, ["192.0.2.77", "2001:db8::77"]);
    world.report(&holder, failure("Timeout", true));
    observe(&mut world, &[voter("a", 1), unstarted("e", 2), unstarted("f", 77)]);
    assert_eq!(refusal_code(world.apply(drop_learner("e", 2))), "Etcd");
    world.done(drop_learner("f", 77));
}

#[test]
fn pending_member_removal_is_cancelled_when_it_is_no_longer_safe() {
    let (mut world, _) = failed(true);
    observe(&mut world, &[voter("a", 1), unstarted("f", 2)]);
    world.done(drop_learner("f", 2));
    observe(&mut world, &[voter("a", 1), watched("f", 2, true, true, true)]);
    assert!(view(&world).removals.is_empty() && has_event(&world, "EtcdMemberRemovalAborted"));

    let three = |c_healthy| [voter("a", 1), voter("b", 2), watched("c", 3, true, false, c_healthy)];
    observe(&mut world, &three(true));
    world.done(remove("a"));
    assert_eq!(refusal_code(world.apply(remove("b"))), "Etcd", "one after the other");
    observe(&mut world, &three(false));
    assert!(view(&world).removals.is_empty(), "without it etcd would stop now");
    assert_eq!(refusal_code(world.apply(remove("a"))), "Etcd");
    assert_eq!(refusal_code(world.apply(remove("x"))), "NotFound");
    world.done(remove("c"));
    let end = EndEtcdRemoval { cluster: c1(), member: "c".into(), problem: "etcd refuses".into() };
    world.done(end.clone());
    assert!(view(&world).removals.is_empty());
    let events = world.state.last_event;
    world.done(end);
    assert_eq!(world.state.last_event, events, "a late or repeated command has no effect");
}

#[test]
fn reinstalled_machine_cannot_join_etcd_until_its_old_member_is_removed() {
    let (mut world, holder) = one_at_etcd();
    let members = Some(vec![EtcdMember { learner: false, ..voter("b", 2).member }]);
    world.report(&holder, done(members));
    // Machine 3 is a reinstalled former control plane; machine 4 is new.
    observe(&mut world, &[voter("a", 1), voter("b", 2), watched("c", 3, true, false, false)]);
    let (old, new) = (machine(&mut world, 3), machine(&mut world, 4));
    for node in [&old, &new] {
        while world.node(node).current_step().is_none_or(|step| step.kind != JobKind::JoinEtcd) {
            for command in crate::world::driver::next(&world.state) {
                if !matches!(&command, muster_state::Command::GrantLock(_)) {
                    let _ = world.command(muster_state::CommandEnvelope { request: None, command });
                }
            }
            world.now_ms += 1_000;
        }
    }
    let seen = world.node(&old);
    assert_eq!(seen.phase, Phase::WaitingForEtcdLock);
    assert!(seen.message.to_string().contains("`muster cluster etcd remove c1 c`"), "{}", seen.message);
    assert_eq!(refusal_code(world.apply(grant(&old))), "WrongPhase");
    world.done(remove("c"));
    assert_eq!(refusal_code(world.apply(grant(&old))), "WrongPhase", "it is still there");
    assert_eq!(refusal_code(world.apply(grant(&new))), "WrongPhase", "no join starts during a member removal");
    assert!(world.node(&old).message.to_string().contains("being removed"), "{}", world.node(&old).message);
    observe(&mut world, &[voter("a", 1), voter("b", 2)]);
    world.done(grant(&old));
}

#[test]
fn node_can_retry_joining_etcd_even_if_its_previous_attempt_left_a_learner_behind() {
    let (mut world, holder) = failed(true);
    observe(&mut world, &[voter("a", 1), unstarted("f", 2)]);
    world.advance_to(&holder, JobKind::JoinEtcd);
    assert_eq!(lock(&world).holder, Some(holder));
    assert!(!lock(&world).abandoned && !lock(&world).etcd_check_requested);
}
