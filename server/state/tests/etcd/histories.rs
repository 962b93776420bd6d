//! Property test: no random sequence of observations and commands removes an etcd member unsafely.
//! `world/invariants/etcd.rs` checks the invariants after every command.

use muster_state::{
    NodeId,
    command::{EndEtcdRemoval, EtcdObserved, ObserveEtcd, RemoveNode, StartRemoval},
    record::JobKind,
};
use proptest::prelude::*;

use super::{c1, drop_learner, grant, machine, one_at_etcd, remove, watched};
use crate::world::{
    World,
    driver::{failure, planned_moves},
};

/// Returns a random etcd command for a random member, or occasionally the next command of the
/// normal join flow.
fn random_command(world: &World, [what, a, b]: [u8; 3]) -> muster_state::Command {
    let id = format!("{:x}", a % 5);
    let machines: Vec<NodeId> = world.state.nodes.keys().cloned().collect();
    let node = &machines[usize::from(a) % machines.len()];
    match what % 10 {
        0..3 => {
            let some = (0..5_u8).filter(|n| b >> n & 1 == 1 || *n == 0).map(|n| {
                let bits = a.rotate_left(u32::from(n)) ^ b;
                watched(&format!("{n:x}"), n + 1, bits & 3 != 0, n > 0 && bits & 4 != 0, bits & 24 != 0)
            });
            let after = world.state.last_event - u64::from(b % 3);
            ObserveEtcd { cluster: c1(), after, seen: EtcdObserved::Members(some.collect()) }.into()
        }
        3 if b % 4 == 0 => {
            ObserveEtcd { cluster: c1(), after: 0, seen: EtcdObserved::Nothing("refused".into()) }.into()
        }
        3 | 4 => drop_learner(&id, a % 5 + 1).into(),
        5 if b % 4 == 0 => {
            let nodes: std::collections::BTreeSet<NodeId> = [node.clone()].into();
            let is_kept = machines.len() <= 2;
            let nodes = if is_kept { [].into() } else { nodes };
            StartRemoval { powered_off: nodes.clone(), nodes, ..StartRemoval::default() }.into()
        }
        5 if b % 4 == 1 && machines.len() > 1 => {
            let moves = planned_moves(&world.state, &c1(), world.now_ms);
            moves.into_iter().next().map_or_else(|| grant(node).into(), Into::into)
        }
        5 => remove(&id).into(),
        6 if b % 2 == 0 => EndEtcdRemoval { cluster: c1(), member: id, problem: "etcd refuses".into() }.into(),
        6 => grant(node).into(),
        7 if b % 16 == 0 && machines.len() > 2 => {
            RemoveNode { node: node.clone(), reason: String::new(), force: true }.into()
        }
        7 => {
            let at = world.node(node).current_step().map_or(JobKind::JoinEtcd, |step| step.kind);
            crate::world::driver::report(world.node(node), at, failure("Timeout", b % 4 != 0)).into()
        }
        _ => {
            let next = crate::world::driver::next(&world.state);
            let picked = next.get(usize::from(b) % next.len().max(1)).cloned();
            picked.unwrap_or_else(|| remove(&id).into())
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "e2e: slow"]
    fn random_event_sequences_never_cause_an_unsafe_member_removal(choices in prop::collection::vec(any::<[u8; 3]>(), 1..200)) {
        let (mut world, _) = one_at_etcd();
        machine(&mut world, 3);
        for choice in choices {
            let command = random_command(&world, choice);
            world.now_ms += 1_000;
            let _ = world.command(muster_state::CommandEnvelope { request: None, command });
        }
        let bytes = world.state.to_snapshot().unwrap();
        prop_assert_eq!(muster_state::State::from_snapshot(&bytes).unwrap(), world.state);
    }
}
