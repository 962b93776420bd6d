//! Tests that nothing from the users and machines of cluster `c2` changes a record of cluster `c1`.

use muster_state::{
    Command, CommandEnvelope, NodeId, Reason, Refusal, Reply, Request, State,
    command::{
        AcceptEtcdData, AdoptNode, ApproveNode, CancelOperation, ControlMaintenance, DeleteCluster, DenyNode, Enrol,
        LockNode, MaintainNodes, MaintenanceAction, NodeAction, PowerAction, RecordHello, Release, RemoveNode,
        RemovePendingNodes, RenewCertificates, RenewEnrolmentToken, RequestPower, RestoreCluster, RestoreMachine,
        RetryNode, RetryOperation, RevokeToken, SetBmc, SetCredentials, StartRemoval, SubmitJob, UnlockNode,
        UpdateCluster, WipeDisk,
    },
    csr::CsrDecision,
    facts::Facts,
    limits,
    power::record::{Bmc, SystemIdentity},
    record::{ClusterSpec, CsrApproval, JobKind, UserScope},
};
use proptest::{collection::vec, prelude::*};
use serde_json::{Value, json};

use crate::{
    etcd_restore, kubelets,
    properties::{self, config, pick},
    world::{self, DAY_MS, World, digest, facts},
};

/// The machine numbers of `c1`'s worker, of its removed worker, and of its pending machine.
const WORKER: u8 = 2;
const REMOVED: u8 = 3;
const PENDING: u8 = 4;
/// The hardware that has moved from `c2`'s node `d0` to `c1`.
const MOVED: u8 = 5;

fn id(machine: u8) -> NodeId {
    world::enrol(machine, None).candidate
}

fn removed_name() -> String {
    format!("workers-n{}", id(REMOVED))
}

fn inspect(node: NodeId) -> SubmitJob {
    SubmitJob { node, kind: JobKind::Inspect, by_administrator: true }
}

/// Returns a fleet with the clusters `c1` and `c2`. The tokens `queue` and `pool` belong to `c2`.
fn mk_fleet() -> World {
    let mut world = World::approving(CsrApproval::Muster);
    world.control_plane(1, "cp1");
    world.worker(WORKER);
    world.worker(REMOVED);
    world.settle();
    world.done(RemoveNode { node: id(REMOVED), reason: "compromised".into(), force: true });
    let token = world.token("t-pending", "queue", None, 2);
    world.enrol(PENDING, Some(token)).unwrap();
    world.done(inspect(id(WORKER)));
    world.done(crate::maintenance::ask(NodeAction::Drain, &id(WORKER)));
    world.done(world::create("c2"));
    world.done(world::token("queue", "c2", "queue", None, 1_000));
    world.done(world::token("pool", "c2", "workers", None, 1_000));
    world.now_ms += 1;
    world
}

fn submit(world: &mut World, scope: UserScope, command: impl Into<Command>) -> Result<Reply, Refusal> {
    world.now_ms += 1;
    let caller = "spiffe://fleet/user/team".to_owned();
    let request = Request { caller, id: world.now_ms.to_string(), digest: digest(0), scope };
    world.command(CommandEnvelope { request: Some(request), command: command.into() }).reply
}

/// Applies a command of `c2`'s administrator.
fn as_team(world: &mut World, command: impl Into<Command>) -> Result<Reply, Refusal> {
    submit(world, UserScope::Clusters(["c2".into()].into()), command)
}

/// Returns the enrolment, with `token`, of a machine that claims the identifiers of `hardware`.
fn enrolment(machine: u8, hardware: u8, token: &str) -> Enrol {
    Enrol { facts: facts(hardware), ..world::enrol(machine, Some(world::token_proof(token))) }
}

fn approval(world: &World, machine: u8, name: &str) -> ApproveNode {
    let (cluster, pool, name) = (Some("c2".into()), Some("queue".into()), Some(world::name(name)));
    ApproveNode { cluster, pool, name, ..world.approval(&id(machine)) }
}

fn renewal(state: &State) -> CsrDecision {
    state.judge_csr(&"c1".into(), "uid", &kubelets::claim(&removed_name(), &removed_name()))
}

/// Returns `c1`'s records, and the decision on its removed kubelet's renewal.
///
/// Hardware identifiers are unique in the fleet. A machine with those of a node therefore starts a
/// liveness probe of it, and a pending machine's status names its duplicates. Those fields are omitted.
fn victim(state: &State) -> Value {
    let c1 = &"c1".into();
    let nodes = state.nodes.values().filter(|node| state.owner_of(node) == Some(c1)).map(|node| {
        let mut record = json!(node);
        let fields = record.as_object_mut().unwrap();
        fields.retain(|name, _| !["probed_ms", "other_than", "revision"].contains(&name.as_str()));
        if node.pending_from().is_some() {
            fields.retain(|name, _| !["approval_status", "message"].contains(&name.as_str()));
        }
        record
    });
    json!({
        "cluster": state.clusters.get(c1),
        "operations": state.operations.get(c1),
        "nodes": nodes.collect::<Vec<_>>(),
        "removed": state.removed_nodes.get(&id(REMOVED)),
        "tokens": state.enrolment_tokens.values().filter(|it| it.cluster == *c1).collect::<Vec<_>>(),
        "bootstrap": state.bootstrap_tokens.values().filter(|it| it.cluster == *c1).collect::<Vec<_>>(),
        "renewal": renewal(state),
    })
}

/// Returns commands that name `c1`, or something of it.
fn foreign_commands(world: &World) -> Vec<Command> {
    let (cluster, node, reason) = (|| "c1".into(), || id(WORKER), String::new);
    let pending = world.approval(&id(PENDING));
    let machine = RestoreMachine { node: id(PENDING), key: pending.key, facts_revision: pending.facts_revision };
    let nodes = [node()].into();
    vec![
        UpdateCluster::new(cluster(), 1, world::spec("c1")).into(),
        DeleteCluster { id: cluster(), force: true, reason: reason() }.into(),
        SetCredentials { cluster: cluster(), credentials: world::credentials(1) }.into(),
        RenewCertificates { cluster: cluster(), force: true }.into(),
        ControlMaintenance { cluster: cluster(), action: MaintenanceAction::Pause }.into(),
        AcceptEtcdData { cluster: cluster() }.into(),
        crate::snapshots::pin(1).into(),
        muster_state::command::OpenSnapshot { cluster: cluster(), number: 1 }.into(),
        world::token("new", "c1", "workers", None, 1).into(),
        RevokeToken { id: "t-pending".into() }.into(),
        RenewEnrolmentToken { id: "t-pending".into(), ttl_ms: 2 * DAY_MS }.into(),
        DenyNode { node: id(PENDING), reason: reason() }.into(),
        RemovePendingNodes { nodes: vec![id(PENDING)] }.into(),
        approval(world, PENDING, "stolen").into(),
        pending.into(),
        RetryNode { node: node(), automatic: false }.into(),
        RemoveNode { node: node(), reason: reason(), force: true }.into(),
        LockNode { node: node(), reason: reason() }.into(),
        UnlockNode { node: node() }.into(),
        muster_state::command::RebindNode { node: node(), key: world::digest(99) }.into(),
        AdoptNode { node: node() }.into(),
        muster_state::command::ReadUnitLog { node: node(), unit: muster_model::unit_log::Unit::Kubelet }.into(),
        WipeDisk { node: node(), disks: [].into(), facts_revision: 1 }.into(),
        inspect(node()).into(),
        RequestPower::new(cluster(), [].into(), PowerAction::Off).into(),
        CancelOperation { operation: 1 }.into(),
        RetryOperation { operation: 1, by_administrator: true }.into(),
        MaintainNodes {
            nodes,
            action: NodeAction::Drain,
            drain: Default::default(),
            now: true,
            allows_quorum_loss: false,
        }
        .into(),
        StartRemoval { nodes: [node()].into(), ..Default::default() }.into(),
        etcd_restore::restore(&[]).into(),
        RestoreCluster { cluster: "c2".into(), machines: vec![machine], ..etcd_restore::restore(&[]) }.into(),
        world::create("c3").into(),
    ]
}

/// Returns the update that gives `c2` the label `env`, or no label.
fn relabel(state: &State, env: Option<&str>) -> UpdateCluster {
    let cluster = &state.clusters[&"c2".into()];
    let labels = env.into_iter().map(|env| ("env".to_owned(), env.to_owned())).collect();
    UpdateCluster::new(cluster.id.clone(), cluster.revision, ClusterSpec { labels, ..cluster.spec.clone() })
}

#[test]
fn only_a_fleet_administrator_sets_changes_or_removes_the_labels_of_a_cluster() {
    let mut world = mk_fleet();
    for env in [Some("staging"), Some("prod"), None] {
        let update = relabel(&world.state, env);
        let refusal = as_team(&mut world, update.clone()).unwrap_err().to_string();
        assert!(refusal.contains("only a fleet administrator can change"), "{refusal}");
        submit(&mut world, UserScope::Fleet, update).unwrap();

        let mut other = relabel(&world.state, env);
        other.spec.pools[0].count += 1;
        as_team(&mut world, other).unwrap();
    }
}

fn is_outside_scope(reply: &Result<Reply, Refusal>) -> bool {
    reply.as_ref().is_err_and(|refusal| refusal.to_string().contains("outside your clusters"))
}

#[test]
fn command_for_another_cluster_is_refused_and_the_default_scope_grants_nothing() {
    let mut world = mk_fleet();
    for command in foreign_commands(&world) {
        for scope in [UserScope::Clusters(["c2".into()].into()), world.state.scope_of_user("unknown")] {
            let reply = submit(&mut world, scope, command.clone());
            assert!(is_outside_scope(&reply), "{command:?}: {reply:?}");
        }
    }
    let lock = LockNode { node: id(WORKER), reason: String::new() };
    submit(&mut world, UserScope::Clusters(["c1".into()].into()), lock).unwrap();
}

/// An identifier that two nodes share matches neither, so the second approval would replace nothing
/// before the first is applied.
#[test]
fn batch_of_approvals_cannot_replace_a_node_of_another_cluster() {
    let mut world = mk_fleet();
    world.done(enrolment(20, WORKER, "queue"));
    let twin = ApproveNode { alongside: true, ..approval(&world, 20, "d1") };
    assert!(is_outside_scope(&as_team(&mut world, twin.clone())));
    world.done(twin);
    world.done(enrolment(21, 21, "queue"));
    world.done(enrolment(22, WORKER, "queue"));
    let [first, second] = [(21, "d1"), (22, "d2")].map(|(it, name)| ApproveNode {
        replace: true,
        force: true,
        ..approval(&world, it, name)
    });
    as_team(&mut world, first).unwrap();
    let audited = world.state.audit.latest.back().unwrap().what.to_string();
    assert!(audited.ends_with(&format!(", replacing node d1 ({})", id(20))), "{audited}");
    assert!(is_outside_scope(&as_team(&mut world, second)));
    assert!(world.state.nodes.contains_key(&id(WORKER)));
}

#[test]
fn removed_kubelet_cannot_renew_after_another_cluster_has_approved_its_machine() {
    let mut world = mk_fleet();
    world.done(Enrol { candidate: id(20), ..enrolment(REMOVED, REMOVED, "queue") });
    let approval = approval(&world, 20, "d1");
    as_team(&mut world, approval).unwrap();
    assert!(world.state.removed_nodes.is_empty());
    assert!(matches!(renewal(&world.state), CsrDecision::Deny(why) if why.to_string().ends_with("was removed")));
}

#[test]
fn hardware_identifiers_do_not_clear_a_removal_in_another_cluster() {
    let mut world = mk_fleet();
    // As when its full record has been evicted.
    world.state.removed_nodes.get_mut(&id(REMOVED)).unwrap().record = None;
    world.done(world::token("named", "c2", "workers", Some("d1"), 1));
    assert!(world.done(enrolment(20, REMOVED, "named")).admitted);
    assert!(world.state.removed_nodes.contains_key(&id(REMOVED)));
}

#[test]
fn another_clusters_claim_to_the_hardware_of_a_control_plane_does_not_block_its_restore() {
    for is_approved in [false, true] {
        let mut world = etcd_restore::with_snapshot();
        world.done(world::create("c2"));
        world.done(world::token("other", "c2", "queue", None, 1));
        world.done(enrolment(20, 1, "other"));
        let twin = ApproveNode { alongside: true, ..approval(&world, 20, "d1") };
        let denial = DenyNode { node: id(20), reason: String::new() };
        if is_approved {
            world.done(twin);
        } else {
            as_team(&mut world, denial).unwrap();
        }
        etcd_restore::disconnect(&mut world, &id(1));
        world.done(world::token("own", "c1", "queue", None, 1));
        world.done(enrolment(21, 1, "own"));
        let ApproveNode { node, key, facts_revision, .. } = world.approval(&id(21));
        let machines = vec![RestoreMachine { node, key, facts_revision }];
        let restore = RestoreCluster { machines, ..etcd_restore::restore(&["cp1"]) };
        submit(&mut world, UserScope::Clusters(["c1".into()].into()), restore).unwrap();
        assert!(world.node(&id(21)).is_control_plane());
        assert!(world.state.nodes.contains_key(&id(20)) || world.state.removed_nodes.contains_key(&id(20)));
    }
}

#[test]
fn cluster_administrator_cannot_clear_a_denial_for_the_whole_fleet() {
    let mut world = mk_fleet();
    world.done(world::enrol(20, None));
    world.done(DenyNode { node: id(20), reason: String::new() });
    world.done(enrolment(21, 20, "queue"));
    let approval = approval(&world, 21, "d1");
    assert!(is_outside_scope(&as_team(&mut world, approval)));
}

#[test]
fn removals_do_not_evict_the_records_of_another_cluster() {
    let mut world = mk_fleet();
    let (state, now_ms) = (&mut world.state, world.now_ms);
    let mut filler = state.removed_nodes[&id(REMOVED)].clone();
    (filler.cluster, filler.name, filler.removed_ms) = (Some("c2".into()), None, now_ms);
    for number in 1..limits::REMOVED_NODES_KEPT {
        filler.record.take_if(|_| number >= limits::FORGOTTEN_NODES_KEPT);
        state.removed_nodes.insert(format!("filler-{number}").as_str().into(), filler.clone());
    }
    state.apply_command(now_ms, enrolment(20, 20, "pool")).unwrap();
    state.apply_command(now_ms, RemoveNode { node: id(20), reason: String::new(), force: true }).unwrap();
    assert_eq!(state.removed_nodes.len(), limits::REMOVED_NODES_KEPT);
    assert!(state.removed_nodes[&id(REMOVED)].record.is_some());
}

#[test]
fn node_cannot_take_the_identifiers_of_another_node_or_become_simulated() {
    let mut world = mk_fleet();
    let node = world.done(enrolment(20, 20, "pool")).node;
    world.done(RecordHello { simulated: false, ..world::hello(&node, facts(20)) });
    let macs = [facts(20).macs, facts(WORKER).macs].concat();
    world.done(RecordHello { simulated: true, ..world::hello(&node, Facts { macs, ..facts(WORKER) }) });
    let record = world.node(&node);
    assert_eq!((&*record.facts.uuid, &*record.facts.serial, &record.facts.macs), ("", "", &facts(20).macs));
    assert!(!record.simulated);
    world.done(enrolment(21, WORKER, "queue"));
    let duplicate = world.apply(approval(&world, 21, "d1"));
    assert!(matches!(duplicate, Err(Refusal::DuplicateHardware { .. })), "{duplicate:?}");
}

#[test]
fn events_are_limited_per_node_reason_and_hour() {
    let mut world = mk_fleet();
    let count = |world: &World, reason| world.state.events.iter().filter(|event| event.reason == reason).count();
    for round in 1..=2 {
        world.now_ms += world::HOUR_MS;
        for boot in 0..limits::NODE_EVENTS_MAX + 20 {
            let hello = RecordHello { boot_id: boot.to_string(), ..world::hello(&id(WORKER), facts(WORKER)) };
            world.state.apply_command(world.now_ms, hello).unwrap();
        }
        assert_eq!(count(&world, Reason::NodeRebooted), round * limits::NODE_EVENTS_MAX);
        assert_eq!(count(&world, Reason::NodeEventsOmitted), round);
    }
    assert!(State::from_snapshot(&world.state.to_snapshot().unwrap()).unwrap() == world.state);
    world.done(LockNode { node: id(WORKER), reason: String::new() });
    assert_eq!(count(&world, Reason::NodeLocked), 1);
}

fn bmc_of_d0() -> SetBmc {
    let identity = SystemIdentity { uuid: facts(MOVED).uuid, serial: facts(MOVED).serial, sku: String::new() };
    let (address, system, credentials) = (String::new(), String::new(), world::secret(1));
    let bmc = Some(Bmc { address, system, certificate: digest(1), identity, credentials });
    SetBmc { cluster: "c2".into(), name: world::name("d0"), bmc }
}

/// Gives `c2` the node `d0` with a BMC.
fn add_d0(world: &mut World) {
    world.done(enrolment(40, MOVED, "queue"));
    world.done(approval(world, 40, "d0"));
    world.done(bmc_of_d0());
}

/// Approves the hardware of `d0` in `c1`, where it begins its join.
fn move_d0(world: &mut World) {
    world.done(Enrol { facts: facts(MOVED), ..world::enrol(MOVED, None) });
    let (cluster, pool) = (Some("c1".into()), Some("workers".into()));
    world.done(ApproveNode { cluster, pool, alongside: true, force: true, ..approval(world, MOVED, "moved") });
}

fn power(name: &str, action: PowerAction) -> RequestPower {
    RequestPower {
        now: true,
        allows_quorum_loss: true,
        ..RequestPower::new("c2".into(), [world::name(name)].into(), action)
    }
}

/// Checks whether the leader would send a request to a BMC for `c2`, whose only one is that of `d0`.
fn sends_to_bmc(state: &State) -> bool {
    state.power_tasks(&state.clusters[&"c2".into()]).any(|task| state.needs_bmc(task, state.now_ms))
}

#[test]
fn binding_is_suspended_by_a_removal_until_a_fleet_administrator_binds_it_again() {
    let mut world = mk_fleet();
    add_d0(&mut world);
    as_team(&mut world, RemoveNode { node: id(40), reason: String::new(), force: true }).unwrap();
    let refusal = as_team(&mut world, power("d0", PowerAction::Off)).unwrap_err().to_string();
    assert!(refusal.contains("suspended, because its node was removed"), "{refusal}");
    assert!(is_outside_scope(&as_team(&mut world, bmc_of_d0())));
    world.done(bmc_of_d0());
    as_team(&mut world, power("d0", PowerAction::Off)).unwrap();
    assert!(sends_to_bmc(&world.state));
}

#[test]
fn approval_elsewhere_suspends_a_binding_and_its_pending_request() {
    let mut world = mk_fleet();
    add_d0(&mut world);
    as_team(&mut world, power("d0", PowerAction::Off)).unwrap();
    move_d0(&mut world);
    assert!(!sends_to_bmc(&world.state));
    world.done(RemoveNode { node: id(40), reason: String::new(), force: true });
    let refusal = world.apply(bmc_of_d0()).unwrap_err().to_string();
    assert!(refusal.contains("this system is moved of cluster c1"), "{refusal}");
}

/// Checks whether an agent of `c2` can get the secrets of a job of `c1`, as its own node or as that job's.
fn releases_foreign_secret(world: &World) -> bool {
    let state = &world.state;
    let (c1, c2) = ("c1".into(), "c2".into());
    let jobs = state.nodes_of(&c1).flat_map(|node| node.jobs.iter().chain(&node.steps).map(move |job| (node, job)));
    jobs.into_iter().any(|(victim, job)| {
        state.nodes_of(&c2).any(|agent| {
            let (attempt, key, caller) = (victim.attempt, agent.identity.key, String::new());
            let release = Release { node: victim.id.clone(), attempt, job: job.id.clone(), key, caller };
            let as_own = Release { node: agent.id.clone(), ..release.clone() };
            // Join steps have the same IDs on all nodes.
            let is_foreign = |it: &Release| it.node == victim.id || !job.kind.is_step();
            [release, as_own]
                .into_iter()
                .filter(is_foreign)
                .any(|it| state.clone().apply_command(state.now_ms, it).is_ok())
        })
    })
}

/// Applies one random action of `c2`'s administrator or machines.
fn attack(world: &mut World, foreign: &[Command], [what, a, b, c]: [u8; 4]) {
    let state = &world.state;
    let own = pick(state.nodes.values().filter(|node| state.owner_of(node) == Some(&"c2".into())), a).cloned();
    let (hardware, name) = (1 + b % 6, format!("d{}", c % 3));
    let command: Command = match (what % 8, own) {
        (0 | 1, _) | (2..6, None) => {
            return drop(world.apply(enrolment(20 + a % 12, hardware, ["queue", "pool"][usize::from(c % 2)])));
        }
        (2, Some(node)) => {
            let key = (c % 2 == 0).then_some(node.identity.key);
            return drop(world.apply(RecordHello { key, ..world::hello(&node.id, facts(hardware)) }));
        }
        (3..6, Some(node)) => {
            let (replace, cluster) = (b % 2 == 0, ["c2", "c2", "c2", "c1"][usize::from(c / 4 % 4)]);
            let approval = approval(world, node.identity.key.0[0], &name);
            ApproveNode { replace, alongside: !replace, force: true, cluster: Some(cluster.into()), ..approval }.into()
        }
        (6, _) if c % 2 == 0 => {
            let actions =
                [PowerAction::On, PowerAction::Off, PowerAction::Cycle, PowerAction::Fence, PowerAction::Provision];
            power(&name, *pick(&actions, a).unwrap()).into()
        }
        (6, _) if c % 4 == 1 => relabel(state, [None, Some("staging"), Some("prod")][usize::from(b % 3)]).into(),
        (6, _) => pick(foreign, a).unwrap().clone(),
        _ => properties::command(state, what / 8 + 22, [a, b, c]),
    };
    let _ = as_team(world, command);
}

proptest! {
    #![proptest_config(config(32))]

    #[test]
    #[ignore = "e2e: slow"]
    fn nothing_from_one_cluster_reaches_the_records_bmcs_or_secrets_of_another(actions in vec(any::<[u8; 4]>(), 1..80)) {
        let mut world = mk_fleet();
        add_d0(&mut world);
        move_d0(&mut world);
        world.done(world::hello(&id(MOVED), facts(MOVED)));
        world.done(relabel(&world.state, Some("prod")));
        let labels = world.state.clusters[&"c2".into()].spec.labels.clone();
        let (before, foreign) = (victim(&world.state), foreign_commands(&world));
        for action in actions {
            attack(&mut world, &foreign, action);
            prop_assert_eq!(&victim(&world.state), &before);
            prop_assert!(!sends_to_bmc(&world.state));
            prop_assert!(world.state.clusters.get(&"c2".into()).is_none_or(|it| it.spec.labels == labels));
        }
        prop_assert!(!releases_foreign_secret(&world));
    }
}
