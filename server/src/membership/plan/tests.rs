mod world;

use muster_state::command::{PromoteServer, RemoveServer};
use proptest::prelude::*;

use super::*;
use world::World;

fn voters(ids: impl IntoIterator<Item = u64>) -> MembershipStep {
    MembershipStep::ChangeVoters(ids.into_iter().collect())
}

fn remove(server: u64, force: bool) -> RemoveServer {
    RemoveServer { server, force, reason: String::new() }
}

#[test]
fn only_the_leader_plans_membership_changes() {
    let mut world = World::founded();
    world.approved(2);
    assert!(!world.plan().is_empty());
    world.status.role = Role::Follower;
    assert_eq!(world.plan(), []);
}

#[test]
fn approved_server_is_added_as_learner() {
    let mut world = World::founded();
    world.applicant(2);
    assert_eq!(world.plan(), [], "nobody has approved it");
    world.approve(2);
    assert_eq!(world.plan(), [MembershipStep::AddLearner { server: 2, address: "10.0.0.2:9446".into() }]);
    world.run();
    assert_eq!(world.plan(), []);
    world.keep_up(2);
    assert_eq!(world.plan(), [], "a learner is promoted only on request");
    world.moved(2, "10.9.9.9:9446");
    assert_eq!(world.plan(), [MembershipStep::SetAddress { server: 2, address: "10.9.9.9:9446".into() }]);
}

#[test]
fn learner_is_promoted_only_after_it_has_caught_up_and_received_its_keys_and_certificate() {
    let mut world = World::of_learners([2]);
    world.done(PromoteServer { server: 2 });
    assert_eq!(world.plan(), [], "it has not kept up for long enough");
    world.keep_up(2);
    assert_eq!(world.plan(), [MembershipStep::DistributeDataKeys(2)], "first the keys");
    world.take(&MembershipStep::DistributeDataKeys(2));
    world.certified.clear();
    assert_eq!(world.plan(), [], "it has no voter's certificate yet");
    world.certified.insert(2);
    assert_eq!(world.plan(), [voters([1, 2])]);
    world.caught_up.clear();
    assert_eq!(world.plan(), [], "it fell behind again");
}

#[test]
fn leader_without_data_keys_does_not_distribute_or_rotate_them() {
    let mut world = World::of_voters([1, 2, 3]);
    world.joined(4);
    world.done(PromoteServer { server: 4 });
    world.keep_up(4);
    world.has_keys = false;
    assert_eq!(world.plan(), []);
    world.done(remove(3, false));
    world.run();
    assert!(!world.status.members.contains_key(&3));
    assert!(world.state.is_epoch_due() && world.plan().is_empty());
    world.has_keys = true;
    assert_eq!(world.plan(), [MembershipStep::DistributeDataKeys(4), MembershipStep::StartEpoch]);
}

#[test]
fn ready_learners_are_promoted_together() {
    let mut world = World::of_learners([2, 3]);
    for server in [2, 3] {
        world.done(PromoteServer { server });
        world.keep_up(server);
        world.take(&MembershipStep::DistributeDataKeys(server));
    }
    assert_eq!(world.plan(), [voters([1, 2, 3])]);
}

#[test]
fn data_key_is_rotated_after_a_voter_is_removed() {
    let mut world = World::of_voters([1, 2, 3]);
    world.done(remove(3, false));
    let rotation = [MembershipStep::StartEpoch, MembershipStep::ResealSecrets, MembershipStep::EndEpoch(1)];
    for step in [voters([1, 2]), MembershipStep::RemoveMember(3)].into_iter().chain(rotation) {
        assert_eq!(world.plan(), std::slice::from_ref(&step));
        world.take(&step);
    }
    assert_eq!(world.plan(), []);
    assert_eq!(world.state.epoch_holders().into_iter().collect::<Vec<_>>(), [1, 2]);
}

#[test]
fn learner_removal_needs_no_key_rotation() {
    let mut world = World::of_learners([2]);
    world.done(remove(2, false));
    assert_eq!(world.plan(), [MembershipStep::RemoveMember(2)]);
    world.run();
    assert_eq!(world.plan(), [], "it knew no data key");
}

#[test]
fn removed_leader_transfers_leadership_before_leaving() {
    let mut world = World::of_voters([1, 2, 3]);
    world.done(remove(1, false));
    world.lag(2, 7);
    assert_eq!(world.plan(), [MembershipStep::TransferLeadership { to: 3 }], "to the one that is least behind");
    world.done(remove(3, false));
    assert_eq!(world.plan(), [MembershipStep::TransferLeadership { to: 2 }], "never to one that has to leave too");
    world.take(&MembershipStep::TransferLeadership { to: 2 });
    world.run();
    assert_eq!(world.members(), [2]);
    assert_eq!(world.state.fleet.as_ref().unwrap().epoch, 2, "one epoch for both");
    world.fall_silent(2);
}

#[test]
fn leader_that_is_being_removed_does_not_generate_the_new_data_key() {
    let mut world = World::of_voters([1, 2, 3]);
    world.done(remove(1, false));
    world.fall_silent(2);
    world.fall_silent(3);
    assert_eq!(world.plan(), [], "nobody can take over, and this one must not make the key");
}

#[test]
fn voter_removal_waits_until_a_quorum_of_the_remaining_voters_responds() {
    let mut world = World::of_voters([1, 2, 3]);
    world.done(remove(3, false));
    world.fall_silent(2);
    assert_eq!(world.plan(), []);
    world.answer(2);
    assert_eq!(world.plan(), [voters([1, 2])]);
    world.fall_silent(2);
    world.done(remove(3, true));
    assert_eq!(world.plan(), [voters([1, 2])], "the removal was forced");
}

#[test]
fn promotion_that_would_lose_quorum_is_not_planned() {
    let mut world = World::of_voters([1, 2]);
    world.joined(3);
    world.done(PromoteServer { server: 3 });
    world.keep_up(3);
    world.take(&MembershipStep::DistributeDataKeys(3));
    world.fall_silent(2);
    world.fall_silent(3);
    assert_eq!(world.plan(), [], "of three only one would answer");
}

#[test]
fn unfinished_joint_consensus_is_completed_before_any_other_membership_change() {
    let mut world = World::of_voters([1, 2, 3]);
    world.done(remove(3, false));
    world.approved(4);
    world.status.joint = true;
    assert_eq!(world.plan(), [MembershipStep::FinishJoint]);
    world.take(&MembershipStep::FinishJoint);
    assert_eq!(world.plan(), [voters([1, 2])]);
}

#[test]
fn raft_member_without_a_server_record_is_removed_unless_it_is_the_first_server() {
    let mut world = World::unregistered();
    assert_eq!(world.plan(), [], "the founder has not registered yet");
    world.register(1);
    world.joined(2);
    world.done(remove(2, false));
    world.state.servers.remove(&2);
    assert_eq!(
        world.plan(),
        [MembershipStep::RemoveMember(2)],
        "its tombstone is gone, but its id is known to be used"
    );
}

#[test]
fn key_rotation_first_retires_the_oldest_data_key_if_there_is_no_room_for_a_new_one() {
    let mut world = World::of_voters([1, 2]);
    let fleet = world.state.fleet.as_mut().unwrap();
    let copies = fleet.epochs[&1].clone();
    fleet.epochs = (1..=u32::try_from(limits::EPOCHS_MAX).unwrap()).map(|epoch| (epoch, copies.clone())).collect();
    fleet.epoch = u32::try_from(limits::EPOCHS_MAX).unwrap();
    world.state.servers.get_mut(&2).unwrap().knew_epoch = fleet.epoch;
    world.done(remove(2, false));
    world.take(&voters([1]));
    world.take(&MembershipStep::RemoveMember(2));
    assert_eq!(world.plan(), [MembershipStep::ResealSecrets], "there is no room for another");
    world.take(&MembershipStep::ResealSecrets);
    assert_eq!(world.plan(), [MembershipStep::EndEpoch(1)]);
    world.take(&MembershipStep::EndEpoch(1));
    for step in [MembershipStep::StartEpoch, MembershipStep::ResealSecrets] {
        assert_eq!(world.plan(), std::slice::from_ref(&step), "the one that is due goes before what is left to end");
        world.take(&step);
    }
    (2..=u32::try_from(limits::EPOCHS_MAX).unwrap()).for_each(|epoch| world.take(&MembershipStep::EndEpoch(epoch)));
    assert!(!world.state.is_epoch_due() && world.plan().is_empty());
}

#[test]
fn key_rotation_requires_leader_with_data_keys() {
    let mut world = World::of_voters([1, 2]);
    world.take(&MembershipStep::StartEpoch);
    assert_eq!(world.plan(), [MembershipStep::ResealSecrets]);
    world.has_keys = false;
    assert_eq!(world.plan(), []);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, failure_persistence: None, ..ProptestConfig::default() })]

    /// Under any sequence of user commands, unresponsive servers and leader changes: no step loses
    /// the quorum, steps may run late or twice, and once all servers respond the membership
    /// converges to the desired one.
    #[test]
    fn random_membership_changes_preserve_quorum_and_eventually_complete(
        actions in proptest::collection::vec((0..12_u8, 0..8_u8, any::<bool>()), 1..80),
    ) {
        let mut world = World::of_voters([1, 2, 3]);
        for (what, which, late) in actions {
            world.action(what, which);
            let planned = world.plan();
            if late {
                // Simulate another event between planning and running the steps.
                world.action(what.wrapping_add(which) % 12, which);
            }
            for step in planned {
                world.take_checked(&step);
                if which % 3 == 0 {
                    world.take_checked(&step);
                }
            }
            world.check();
        }
        world.heal();
        world.run();
        world.check_settled();
    }
}
