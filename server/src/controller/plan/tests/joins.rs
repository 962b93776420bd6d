//! Tests of how joins are planned: phased or single-step joins, freed locks and kubelet
//! certificates.

use muster_state::command::ReleaseLock;

use super::*;

#[test]
fn control_plane_joins_in_one_step_if_kubeadm_has_no_etcd_join_phase() {
    let mut world = World::new("v1.33.4", 3, 1).with_whole_joins();
    world.run(30);
    assert!(world.all_ready());
    assert_eq!(world.node("cp1").steps[0].kind, JobKind::JoinWhole);
}

#[test]
fn control_plane_joins_in_one_step_if_the_kubelet_local_mode_feature_gate_is_off() {
    for (gate, first) in [(false, JobKind::JoinWhole), (true, JobKind::JoinPrepare)] {
        let mut world = World::new("v1.34.3", 2, 0);
        let cluster = world.state.clusters.get_mut(&world.cluster).expect("the cluster");
        cluster.spec.kubeadm.cluster = serde_json::json!({ "featureGates": { "ControlPlaneKubeletLocalMode": gate } });
        world.run(30);
        assert!(world.all_ready());
        assert_eq!(world.node("cp1").steps[0].kind, first);
    }
}

#[test]
fn another_node_runs_kubeadm_init_after_the_init_lock_is_taken_from_a_disconnected_node() {
    let (mut world, holder) = (World::new("v1.36.2", 2, 0), NodeId::from("id-cp0"));
    world.reconcile();
    world.attached.remove(&holder);
    let free = ReleaseLock { cluster: world.cluster.clone(), kind: LockKind::Init, holder, reason: String::new() };
    world.state.apply_command(world.now_ms, free).expect("freed");
    world.reconcile();
    assert!(world.node("cp1").job(&"init".into()).is_some());
}

#[test]
fn node_that_lost_the_init_or_etcd_join_lock_while_disconnected_retries_its_join_after_reconnecting() {
    for (kind, step, name) in [(LockKind::Init, JobKind::Init, "cp0"), (LockKind::EtcdJoin, JobKind::JoinEtcd, "cp1")] {
        let mut world = World::new("v1.36.2", 2, 0);
        world.reconcile();
        let is_at_step = |world: &World| {
            let node = world.node(name);
            node.current_step().is_some_and(|job| job.kind == step && world.state.is_due(node, job))
        };
        for _ in 0..20 {
            if !is_at_step(&world) {
                world.machines_act();
                world.reconcile();
            }
        }
        assert!(is_at_step(&world));
        let (holder, attempt) = (world.node(name).id.clone(), world.node(name).attempt);
        let running = JobOutcome::Running { phase: String::new(), observation: None };
        let report = Report { attempt, ..Report::new(holder.clone(), step.step_id().into(), running) };
        world.state.apply_command(world.now_ms, report).expect("begun");
        world.attached.remove(&holder);
        world.reconcile();
        assert!(world.node(name).failure.is_none(), "a disconnect alone must not fail the step");
        let free = ReleaseLock { cluster: world.cluster.clone(), kind, holder: holder.clone(), reason: String::new() };
        world.state.apply_command(world.now_ms, free).expect("freed");
        world.reconcile();
        assert_eq!(world.node(name).failure.as_ref().map(|failure| failure.cause.as_str()), Some("Interrupted"));
        world.attached.insert(holder);
        world.run(40);
        assert!(world.all_ready());
        assert_eq!(world.node(name).attempt, attempt + 1);
    }
}

#[test]
fn muster_issues_kubelet_certificates_only_if_it_has_the_ca_key_and_the_kubelet_flags_allow_it() {
    for (has_ca_key, flags, is_issued) in [
        (true, serde_json::json!({}), true),
        (false, serde_json::json!({}), false),
        (true, serde_json::json!({ "cert-dir": "/data/pki" }), false),
        (true, serde_json::json!({ "rotate-certificates": "false" }), false),
    ] {
        let mut world = World::new("v1.36.2", 1, 1);
        let cluster = world.state.clusters.get_mut(&world.cluster).unwrap();
        cluster.keys.extend(has_ca_key.then(|| ("ca.key".to_owned(), sealed())));
        cluster.spec.kubeadm.join = serde_json::json!({ "nodeRegistration": { "kubeletExtraArgs": flags } });
        world.run(15);
        let token = &world.state.bootstrap_tokens[world.node("w0").bootstrap_token.as_ref().unwrap()];
        assert_eq!(token.kubelet_certificates.is_some(), is_issued, "{has_ca_key} {flags}");
    }
}

#[test]
fn failed_etcd_join_blocks_other_joins_until_its_etcd_learner_is_removed() {
    let mut world = World::new("v1.36.2", 3, 0);
    world.run(3);
    world.etcd.push(EtcdMember { id: "f".into(), name: String::new(), peer_urls: Vec::new(), learner: true });
    for _ in 0..120 {
        world.fails.insert((NodeId::from("id-cp1"), "etcd-join"), false);
        world.run(1);
    }
    assert_eq!(world.node("cp1").phase, Phase::Failed);
    assert_eq!(world.node("cp2").phase, Phase::WaitingForEtcdLock);
    world.etcd.retain(|member| !member.learner);
    world.run(30);
    assert_eq!(world.node("cp2").phase, Phase::Ready);
}

#[test]
fn workers_are_admitted_as_other_joins_end_or_hang() {
    use crate::join::controller::{JOINS_PER_API_SERVER, SLOT_TIMEOUT_MS};
    let mut world = World::new("v1.34.3", 1, JOINS_PER_API_SERVER + 3);
    world.state.nodes.values_mut().for_each(|node| node.simulated = false);
    world.reconcile();
    world.step(&NodeId::from("id-cp0"));
    let waiting = |world: &mut World| -> Vec<String> {
        for _ in 0..4 {
            world.lead();
            world.reconcile();
        }
        world.state.nodes.values().filter(|node| node.steps.is_empty()).map(|node| node.message.to_string()).collect()
    };
    let messages = waiting(&mut world);
    assert_eq!(messages.len(), 3);
    assert!(messages[0].contains("so that the API server is not overloaded"), "{messages:?}");
    let joining = world.state.nodes.values().find(|node| node.phase == Phase::Joining).expect("a worker").id.clone();
    world.step(&joining);
    assert_eq!(waiting(&mut world).len(), 2);
    world.now_ms += SLOT_TIMEOUT_MS;
    assert_eq!(waiting(&mut world).len(), 0);
}
