//! Tests of planning based on the leader's observations of etcd.

use muster_state::{
    command::{EtcdObserved, ReleaseLock},
    record::WatchedMember,
};

use super::*;

fn watched(id: &str, name: &str, address: &str, learner: bool) -> WatchedMember {
    let peer_urls = vec![format!("https://{address}:2380")];
    WatchedMember {
        member: EtcdMember { id: id.into(), name: name.into(), peer_urls, learner },
        healthy: true,
        version: String::new(),
    }
}

impl World {
    /// Creates 3 control planes: the second failed at its etcd step and was reset, and the third is
    /// waiting.
    fn after_a_failed_join() -> Self {
        let mut world = Self::new("v1.36.2", 3, 0);
        for (name, address) in [("cp1", "192.0.2.2"), ("cp2", "192.0.2.3")] {
            let node = world.state.nodes.get_mut(&NodeId::from(format!("id-{name}"))).expect("a node");
            node.facts.addresses = vec![address.into()];
        }
        for _ in 0..30 {
            world.now_ms += 1_000;
            world.reconcile();
            if world.node("cp1").phase == Phase::JoiningEtcd {
                world.add_etcd_key();
                let report = Report {
                    node: "id-cp1".into(),
                    attempt: world.node("cp1").attempt,
                    job: JobKind::JoinEtcd.step_id().into(),
                    outcome: JobOutcome::Failed { cause: "Timeout".into(), message: String::new(), clean: true },
                    elapsed_ms: 1,
                };
                let lock = world.lock();
                assert_eq!(lock.holder, Some(NodeId::from("id-cp1")));
                let cluster = world.state.clusters.get_mut(&world.cluster).expect("a cluster");
                cluster.locks.get_mut(&LockKind::EtcdJoin).expect("a lock").addresses = vec!["192.0.2.2".into()];
                world.state.apply_command(world.now_ms, report).expect("a report");
                return world;
            }
            world.machines_act();
        }
        panic!("cp1 never came to etcd");
    }

    fn lock(&self) -> muster_state::record::ClusterLock {
        self.state.clusters[&self.cluster].lock(LockKind::EtcdJoin)
    }

    /// Returns the planned commands that grant a lock or remove an etcd learner.
    fn planned(&self) -> Vec<Command> {
        let planned = self.plan();
        let is_about_etcd = |command: &Command| matches!(command, Command::GrantLock(_) | Command::DropEtcdLearner(_));
        planned.iter().filter_map(command).filter(|&command| is_about_etcd(command)).cloned().collect()
    }
}

#[test]
fn etcd_learner_left_by_a_failed_join_is_removed_before_the_next_join() {
    let mut world = World::after_a_failed_join();
    let (first, left) = (watched("a", "cp0", "192.0.2.1", false), watched("f", "", "192.0.2.2", true));
    world.observe_etcd(EtcdObserved::Members(vec![first.clone(), left]));
    let planned = world.planned();
    assert!(matches!(&planned[..], [Command::DropEtcdLearner(drop)] if drop.member == "f"), "{planned:?}");
    world.execute(PlannedAction::propose(planned[0].clone()));
    assert_eq!(world.planned(), [], "once is enough, and nobody joins meanwhile");
    world.observe_etcd(EtcdObserved::Members(vec![first]));
    let planned = world.planned();
    assert!(matches!(&planned[..], [Command::GrantLock(grant)] if grant.node.as_str() == "id-cp2"), "{planned:?}");
}

#[test]
fn etcd_learner_not_added_by_muster_is_kept_and_blocks_joins() {
    let mut world = World::after_a_failed_join();
    let (first, other) = (watched("a", "cp0", "192.0.2.1", false), watched("f", "", "192.0.2.9", true));
    world.observe_etcd(EtcdObserved::Members(vec![first, other]));
    assert_eq!(world.planned(), []);
}

#[test]
fn etcd_learner_is_not_removed_if_etcd_is_unreachable_or_the_etcd_ca_key_is_missing() {
    let mut world = World::after_a_failed_join();
    world.observe_etcd(EtcdObserved::Members(vec![
        watched("a", "cp0", "192.0.2.1", false),
        watched("f", "", "192.0.2.2", true),
    ]));
    assert_eq!(world.planned().len(), 1);
    let mut keyless = world.clone();
    keyless.state.clusters.get_mut(&world.cluster).unwrap().keys.clear();
    assert_eq!(keyless.planned(), []);
    world.observe_etcd(EtcdObserved::Nothing("refused".into()));
    assert_eq!(world.planned(), []);
}

#[test]
fn node_does_not_get_the_etcd_join_lock_while_its_old_etcd_member_exists() {
    let mut world = World::after_a_failed_join();
    let third = watched("c", "cp2", "192.0.2.3", false);
    world.observe_etcd(EtcdObserved::Members(vec![watched("a", "cp0", "192.0.2.1", false), third]));
    assert_eq!(world.lock().holder, None);
    assert_eq!(world.planned(), [], "cp2's old voter is listed, and cp1 is not there yet");
    assert!(
        world.node("cp2").message.to_string().contains("muster cluster etcd remove"),
        "{}",
        world.node("cp2").message
    );
}

#[test]
fn etcd_join_lock_goes_to_another_node_after_it_is_taken_from_a_disconnected_node() {
    let removed_id = NodeId::from("id-cp1");
    for has_begun in [false, true] {
        let mut world = World::new("v1.36.2", 3, 0);
        for _ in 0..30 {
            world.now_ms += 1_000;
            world.reconcile();
            if world.lock().holder.is_some() {
                break;
            }
            world.machines_act();
        }
        if has_begun {
            let running = JobOutcome::Running { phase: String::new(), observation: None };
            let report = Report::new(removed_id.clone(), JobKind::JoinEtcd.step_id().into(), running);
            let report = Report { attempt: world.node("cp1").attempt, ..report };
            world.state.apply_command(world.now_ms, report).expect("a report");
        }
        world.attached.remove(&removed_id);
        let (cluster, kind) = (world.cluster.clone(), LockKind::EtcdJoin);
        let free = ReleaseLock { cluster, kind, holder: removed_id.clone(), reason: String::new() };
        world.state.apply_command(world.now_ms, free).expect("freed");
        world.reconcile();
        assert_eq!(world.lock().holder, Some(NodeId::from("id-cp2")), "begun: {has_begun}");
    }
}
