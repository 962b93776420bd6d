//! Tests of restoring a cluster from an etcd snapshot.

mod histories;
mod powered_off;
mod stale_keys;

use muster_model::ca_rotation::SigningKey;
use muster_state::testing::cancellation;
use muster_state::{
    NodeId, PauseReason, Refusal,
    ca_rotation::record::KeyPair,
    command::{
        AdvanceRestore, ControlMaintenance, EtcdObserved, JobOutcome, MaintenanceAction, NewKeys, ObserveEtcd,
        RecordApiAccess, RecordDisconnection, RecordDrain, RecordHello, RecordLabels, RemoveNode, Report,
        RestoreCluster, RestoreMachine,
    },
    record::{Attachment, CaCertificate, JobKind, LinkCondition, Relabel, Restore, RestoreStage, StreamEnd},
    restore::{RestoreAction, RestoreProgress},
};

use crate::snapshots;
use crate::world::{self, World, c1, cluster, driver};

const STREAM: Attachment = Attachment { server: 1, start: 9, stream: 9 };

fn id(machine: u8) -> NodeId {
    format!("{machine:02}node").as_str().into()
}

fn record(world: &World) -> &Restore {
    cluster(world).restore.as_ref().unwrap()
}

fn connect(world: &mut World, node: &NodeId) {
    let _ = world.apply(RecordHello { stream: Some(STREAM), ..world::hello(node, world.node(node).facts.clone()) });
}

pub(crate) fn disconnect(world: &mut World, node: &NodeId) {
    let _ = world.apply(RecordDisconnection { node: node.clone(), stream: STREAM, how: StreamEnd::Silent });
}

/// Returns a cluster with 3 control planes (machines 1 to 3), 2 workers and snapshot 1. Machine 6
/// awaits approval.
pub(crate) fn with_snapshot() -> World {
    let mut world = World::busy();
    world.settle();
    world.done(world::record_server(1));
    (1..=5).for_each(|machine| connect(&mut world, &id(machine)));
    world.now_ms += 1_000;
    world.done(snapshots::begin(1));
    world.done(snapshots::record(1, 10_000));
    world.settle();
    world
}

pub(crate) fn restore(powered_off: &[&str]) -> RestoreCluster {
    let powered_off = powered_off.iter().map(|name| world::name(name)).collect();
    RestoreCluster { cluster: c1(), snapshot: 1, machines: Vec::new(), powered_off, new_keys: None }
}

/// Returns a request for a restore that replaces the cluster CA, which is the only key that can be rotated.
pub(crate) fn restore_with_new_keys(powered_off: &[&str]) -> RestoreCluster {
    let public =
        CaCertificate { name: "ca.crt".into(), pem: "new".into(), pins: vec!["sha256:01".into()], not_after_ms: 7 };
    let pairs = [(SigningKey::Cluster, KeyPair { public, private: world::secret(1) })].into();
    RestoreCluster { new_keys: Some(NewKeys { pairs, certificate_key: world::secret(2) }), ..restore(powered_off) }
}

fn on(world: &World, machine: u8, command: RestoreCluster) -> RestoreCluster {
    let node = world.node(&id(machine));
    let machine = RestoreMachine { node: node.id.clone(), key: node.identity.key, facts_revision: node.facts_revision };
    RestoreCluster { machines: vec![machine], ..command }
}

/// Returns the leader's report that no Node is cordoned, if that is due.
fn cordon_check(world: &World) -> Option<RecordDrain> {
    cluster(world).maintenance.cordon_check.filter(|_| cluster(world).is_connected())?;
    Some(RecordDrain {
        cluster: c1(),
        sync: Default::default(),
        started_ms: world.state.now_ms,
        result: Ok(Default::default()),
    })
}

/// Returns the action that the leader proposes now, if any.
fn planned(world: &World) -> Option<AdvanceRestore> {
    let RestoreProgress::Due(action) = muster_planner::restore::progress(&world.state, cluster(world), world.now_ms)?
    else {
        return None;
    };
    AdvanceRestore::new(cluster(world), action)
}

/// Returns each action that a faulty leader could propose for the current stage.
fn all_proposals(world: &World) -> Vec<AdvanceRestore> {
    use RestoreStage::{Aborted, Done, Prepare, Rejoin, Start, Stop};
    let kinds = [JobKind::PrepareRestore, JobKind::StopControlPlane, JobKind::RestartKubelet];
    let jobs = (1..=6).flat_map(|machine| kinds.map(|kind| RestoreAction::Open(id(machine), kind)));
    let stages = [Prepare, Stop, Start, Rejoin, Done, Aborted].map(|it| RestoreAction::Enter(it, Default::default()));
    let deletions = (1..=6).map(|machine| RestoreAction::DeleteNode(id(machine)));
    let actions = jobs.chain([RestoreAction::Instruct]).chain(stages).chain(deletions);
    actions.filter_map(|action| AdvanceRestore::new(cluster(world), action)).collect()
}

/// Applies the restore's actions until it waits for something.
fn advance(world: &mut World) {
    if let Some(round) = cordon_check(world) {
        world.done(round);
    }
    while let Some(command) = planned(world) {
        world.done(command.clone());
        assert!(world.apply(command).is_err(), "a repeated proposal is refused");
    }
}

fn end_job(world: &mut World, machine: u8, kind: JobKind, outcome: JobOutcome) {
    advance(world);
    let job = world.node(&id(machine)).open_jobs().find(|job| job.kind == kind).expect("an open job").id.clone();
    world.done(Report::new(id(machine), job, outcome));
    advance(world);
}

fn link_up() -> RecordApiAccess {
    let condition = LinkCondition::Connected;
    RecordApiAccess { cluster: c1(), condition, message: String::new(), cluster_info_public: None }
}

fn refusal(world: &mut World, command: RestoreCluster) -> String {
    world.apply(command).unwrap_err().to_string()
}

#[test]
fn restore_requires_confirmation_for_exactly_the_unreachable_control_planes() {
    let mut world = with_snapshot();
    [2, 3].into_iter().for_each(|machine| disconnect(&mut world, &id(machine)));
    assert!(refusal(&mut world, restore(&["cp2"])).contains("cannot stop the control planes cp3"));
    assert!(refusal(&mut world, restore(&["cp1", "cp2", "cp3"])).contains("cp1 is not powered off"));
    assert!(refusal(&mut world, restore(&["cp2", "cp3", "cp9"])).contains("cp9 is not an unreachable"));
    let unknown = RestoreCluster { snapshot: 7, ..restore(&["cp2", "cp3"]) };
    assert!(matches!(world.apply(unknown), Err(Refusal::NotFound { .. })));
    world.done(restore(&["cp2", "cp3"]));
    assert_eq!(record(&world).node, id(1));
}

#[test]
fn etcd_member_without_a_node_cannot_be_confirmed_as_powered_off_while_it_responds() {
    let mut world = with_snapshot();
    disconnect(&mut world, &id(3));
    let members = ["cp1", "cp2", "cp3", "unmanaged"].map(|name| driver::member(name, false));
    world.done(driver::observe_etcd(&world.state, &c1(), members.into()));
    assert!(refusal(&mut world, restore(&["cp3", "unmanaged"])).contains("its etcd member id-unmanaged responds"));
    assert!(refusal(&mut world, restore(&[])).contains("cp3, unmanaged"));
}

#[test]
fn claiming_the_id_of_a_lost_control_plane_is_a_sign_of_life_only_from_its_address() {
    let mut world = with_snapshot();
    let facts = muster_state::facts::Facts { addresses: vec!["192.0.2.13".into()], ..world::facts(3) };
    world.done(RecordHello { stream: Some(STREAM), ..world::hello(&id(3), facts) });
    disconnect(&mut world, &id(3));
    for (machine, from, is_sign) in [(20, "192.0.2.99", false), (21, "192.0.2.13", true)] {
        let mut enrol = world::enrol(machine, None);
        (enrol.facts.was_node, enrol.from) = (id(3).to_string(), from.into());
        world.done(enrol);
        let sign = world.state.sign_of_life(cluster(&world), &world::name("cp3"));
        assert_eq!(sign.is_some_and(|sign| sign.to_string().contains("enrolled again")), is_sign, "{from}");
    }
}

#[test]
fn snapshot_with_an_implausible_revision_does_not_affect_the_restore_of_an_earlier_one() {
    let mut world = with_snapshot();
    let kept = &mut world.state.clusters.get_mut(&c1()).unwrap().snapshots.kept;
    let mut forged = kept[0].clone();
    (forged.number, forged.content.revision) = (2, i64::MAX.cast_unsigned());
    kept.push(forged);
    assert!(refusal(&mut world, RestoreCluster { snapshot: 2, ..restore(&[]) }).contains("implausible revision"));
    world.done(restore(&[]));
    assert!(record(&world).target.revision < 1 << 53);
}

#[test]
fn restore_skips_a_margin_only_beyond_a_revision_that_is_ahead_of_the_clock() {
    for (revision, margin) in [(1, None), (1 << 52, Some(1_000_000_000))] {
        let mut world = with_snapshot();
        world.state.clusters.get_mut(&c1()).unwrap().snapshots.kept[0].content.revision = revision;
        world.done(restore(&[]));
        let target = &record(&world).target;
        assert_eq!(target.revision, margin.map_or(target.id * 100, |margin| revision + margin));
    }
}

#[test]
fn only_the_restore_target_may_download_the_snapshot_and_only_while_its_job_is_open() {
    let mut world = with_snapshot();
    world.done(restore(&[]));
    advance(&mut world);
    let allowed = |world: &World| [1, 2, 4].map(|it| world.state.snapshot_to_restore(&id(it)).ok().map(|it| it.1));
    assert_eq!(allowed(&world), [Some(1), None, None]);
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::failed("truncated"));
    assert_eq!(allowed(&world), [None; 3]);
}

#[test]
fn snapshot_of_a_restore_is_not_pruned() {
    let mut world = with_snapshot();
    world.done(restore(&[]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::failed("no space"));
    for number in 2..=9 {
        world.done(snapshots::begin(number));
        world.done(snapshots::record(number, 400));
    }
    assert_eq!(cluster(&world).snapshots.kept.iter().map(|it| it.number).collect::<Vec<_>>(), [1, 7, 8, 9]);
}

#[test]
fn restore_ends_the_pause_for_changed_data_only_when_it_replaces_that_data() {
    use crate::etcd_data::probe;
    let mut world = with_snapshot();
    world.done(probe(&world, ("uid", "e1", 1_000)));
    world.done(probe(&world, ("new", "e1", 381)));
    world.done(restore(&[]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::failed("truncated"));
    assert_eq!(cluster(&world).safety_pause(), Some(PauseReason::DataChanged));

    world.done(restore(&[]));
    let late = probe(&world, ("new", "e1", 400));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    (1..=3).for_each(|machine| end_job(&mut world, machine, JobKind::StopControlPlane, driver::done(None)));
    world.report(&id(1), driver::done(None));
    advance(&mut world);
    world.done(late);
    world.done(probe(&world, ("uid", "e2", 1 << 50)));
    assert_eq!((record(&world).stage, cluster(&world).safety_pause()), (RestoreStage::Rejoin, None));
    assert_eq!(cluster(&world).etcd_data.identity.etcd_cluster_id, "e2");
}

#[test]
fn restore_returns_a_worker_to_the_labels_and_taints_of_the_snapshot() {
    let mut world = with_snapshot();
    let (before, name) = (world.node(&id(4)).labelling.clone(), world.node(&id(4)).placement().unwrap().name.clone());
    for taint in ["gpu:NoSchedule", "batch:NoExecute"] {
        let (from, mut to) = (world.node(&id(4)).labelling.clone(), before.clone());
        to.taints.push(taint.into());
        world.now_ms += 1_000;
        world.done(RecordLabels { cluster: c1(), relabel: Relabel { nodes: vec![name.clone()], from, to } });
    }
    assert_eq!(world.node(&id(4)).former_labellings.len(), 1, "no snapshot has the first taint");
    world.done(restore(&[]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    (1..=3).for_each(|machine| end_job(&mut world, machine, JobKind::StopControlPlane, driver::done(None)));
    world.report(&id(1), driver::done(None));
    advance(&mut world);
    assert_eq!((record(&world).stage, &world.node(&id(4)).labelling), (RestoreStage::Rejoin, &before));
}

#[test]
fn refused_snapshot_stops_nothing_and_supersedes_no_machine() {
    let mut world = with_snapshot();
    disconnect(&mut world, &id(3));
    world.done(restore(&["cp3"]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::failed("truncated"));
    assert_eq!(record(&world).stage, RestoreStage::Aborted);
    assert!([1, 2].iter().all(|machine| world.node(&id(*machine)).has_joined()));
    let open: Vec<JobKind> = world.state.nodes.values().flat_map(|node| node.open_jobs()).map(|job| job.kind).collect();
    assert_eq!(open, [JobKind::DiscardRestore]);
    let removed = &world.state.removed_nodes[&id(3)];
    assert!(!removed.superseded && removed.record.is_some(), "the node is only forgotten");
    assert_eq!(cluster(&world).safety_pause(), None);
}

#[test]
fn restored_control_plane_starts_only_after_every_old_one_has_stopped() {
    let mut world = with_snapshot();
    world.done(restore(&[]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    end_job(&mut world, 1, JobKind::StopControlPlane, driver::done(None));
    end_job(&mut world, 2, JobKind::StopControlPlane, driver::failed("etcd still runs"));
    // Forgetting a node does not stop its machine.
    world.done(RemoveNode { node: id(3), reason: String::new(), force: true });
    world.now_ms += 60_000;
    end_job(&mut world, 2, JobKind::StopControlPlane, driver::done(None));
    assert_eq!(record(&world).stage, RestoreStage::Stop);
    assert!(refusal(&mut world, restore(&[])).contains("cp3"));

    world.done(restore(&["cp3"]));
    advance(&mut world);
    assert_eq!(world.node(&id(1)).current_step().map(|step| step.kind), Some(JobKind::Restore));
    assert!(world.state.removed_nodes[&id(3)].superseded);
}

#[test]
fn restore_on_an_empty_machine_supersedes_the_lost_control_planes_and_deletes_their_nodes() {
    let mut world = with_snapshot();
    (1..=3).for_each(|machine| disconnect(&mut world, &id(machine)));
    world.now_ms += 1_000;
    let late = world.worker(7);
    world.settle();
    let all = || restore(&["cp1", "cp2", "cp3"]);
    assert!(refusal(&mut world, all()).contains("no control plane is connected"));
    let on_worker = on(&world, 4, all());
    assert!(refusal(&mut world, on_worker).contains("neither a control plane"));
    world.done(on(&world, 6, all()));
    connect(&mut world, &id(6));
    end_job(&mut world, 6, JobKind::PrepareRestore, driver::done(None));
    world.report(&id(6), driver::done(None));
    advance(&mut world);

    assert_eq!(record(&world).stage, RestoreStage::Rejoin);
    assert!((1..=3).all(|machine| world.state.removed_nodes[&id(machine)].superseded));
    assert_eq!(cluster(&world).nodes_to_delete, ["cp1", "cp2", "cp3"].map(world::name).into());
    let restarts = |node: &NodeId| world.node(node).open_jobs().any(|job| job.kind == JobKind::RestartKubelet);
    assert_eq!([restarts(&late), restarts(&id(4))], [true, false], "only the worker that the snapshot lacks");

    // An agent that restarts must not end the restore without a new snapshot.
    world.done(link_up());
    disconnect(&mut world, &id(6));
    let progress = muster_planner::restore::progress(&world.state, cluster(&world), world.now_ms);
    assert!(matches!(&progress, Some(RestoreProgress::Waiting(why)) if why.to_string().contains("not connected")));
}

#[test]
fn confirmation_of_an_aborted_restore_must_be_repeated() {
    let mut world = with_snapshot();
    disconnect(&mut world, &id(3));
    world.done(restore(&["cp3"]));
    world.done(cancellation(&world.state, &c1()));
    assert!(refusal(&mut world, restore(&[])).contains("cannot stop the control planes cp3"));
}

#[test]
fn forgotten_control_plane_is_superseded_when_it_is_confirmed_to_be_off() {
    let mut world = with_snapshot();
    let members = ["cp1", "cp2", "cp3"].map(|name| driver::member(name, false));
    world.done(driver::observe_etcd(&world.state, &c1(), members.into()));
    let seen = muster_state::command::EtcdObserved::Nothing("no quorum".into());
    world.done(muster_state::command::ObserveEtcd { cluster: c1(), after: 0, seen });
    world.done(RemoveNode { node: id(3), reason: String::new(), force: true });
    world.done(restore(&["cp3"]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    let removed = &world.state.removed_nodes[&id(3)];
    assert!(removed.superseded && removed.record.is_none());
}

#[test]
fn control_planes_wait_for_a_user_if_the_snapshot_has_keys_that_they_would_not_get() {
    let mut world = with_snapshot();
    world.state.clusters.get_mut(&c1()).unwrap().snapshots.kept[0].content.stale_pki = vec!["sa.pub".into()];
    world.done(restore(&[]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    (1..=3).for_each(|machine| end_job(&mut world, machine, JobKind::StopControlPlane, driver::done(None)));
    world.report(&id(1), driver::done(None));
    advance(&mut world);
    assert!(world.state.why_control_planes_wait(cluster(&world)).is_some());
    world.done(ControlMaintenance { cluster: c1(), action: MaintenanceAction::Resume });
    assert_eq!(world.state.why_control_planes_wait(cluster(&world)), None);
}

#[test]
fn control_planes_join_without_a_restored_encryption_key_only_if_no_object_needs_it() {
    use crate::maintenance::keys::{fingerprint, key};
    use muster_state::command::{KeyCheck, RecordKeyCheck};
    for (result, may_join) in [
        (KeyCheck::Cleared(vec![key("two")]), true),
        (KeyCheck::Refused("in use".into()), false),
        (KeyCheck::Unknown("no quorum".into()), false),
    ] {
        let mut world = with_snapshot();
        world.done(restore(&[]));
        end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
        (1..=3).for_each(|machine| end_job(&mut world, machine, JobKind::StopControlPlane, driver::done(None)));
        world.report(&id(1), driver::done(None));
        advance(&mut world);
        let published = &mut world.state.clusters.get_mut(&c1()).unwrap().configuration.published;
        published.encryption_keys = Some(vec![fingerprint("one")]);
        let report = world.state.nodes.get_mut(&id(1)).unwrap().preflight.as_mut().unwrap();
        (report.has_encryption_config, report.encryption_keys) = (true, ["one", "two"].map(fingerprint).into());
        let is_due = |world: &World| world.state.restore_key_check(cluster(world), world.now_ms).is_some();
        assert!(is_due(&world) && world.state.why_control_planes_wait(cluster(&world)).is_some());

        let is_repeated = matches!(result, KeyCheck::Unknown(_));
        world.done(RecordKeyCheck { cluster: c1(), node: id(1), started_ms: world.now_ms, result });
        let why = world.state.why_control_planes_wait(cluster(&world));
        assert_eq!((why.is_none(), is_due(&world)), (may_join, is_repeated), "{why:?}");
    }
}

#[test]
fn each_restore_of_a_snapshot_has_a_new_token_and_a_higher_revision() {
    let mut world = with_snapshot();
    world.done(restore(&[]));
    let first = record(&world).target.clone();
    world.done(restore(&[]));
    assert_eq!(record(&world).target, first, "repeating the request continues the restore");
    world.done(cancellation(&world.state, &c1()));
    world.done(restore(&[]));
    let second = &record(&world).target;
    assert!(second.token != first.token && second.revision > first.revision && second.id > first.id);

    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    assert!(
        world.apply(cancellation(&world.state, &c1())).unwrap_err().to_string().contains("can no longer be cancelled")
    );
    world.done(ControlMaintenance { cluster: c1(), action: MaintenanceAction::Resume });
    assert_eq!(cluster(&world).safety_pause(), Some(PauseReason::Restoring));
}

#[test]
fn restore_needs_the_endpoints_address_even_if_its_owner_was_forgotten() {
    let mut world = with_snapshot();
    world.state.clusters.get_mut(&c1()).unwrap().configuration.published.settings.endpoint = "192.0.2.203:6443".into();
    world.state.nodes.get_mut(&id(3)).unwrap().facts.addresses = vec!["192.0.2.203".into()];
    world.done(RemoveNode { node: id(3), reason: String::new(), force: true });
    world.state.clusters.get_mut(&c1()).unwrap().snapshots.generations.clear();
    let refused = refusal(&mut world, restore(&[]));
    assert!(refused.contains("is the address of cp3"), "{refused}");
}

#[test]
fn control_plane_that_is_forgotten_during_any_stage_must_be_confirmed_to_be_off() {
    let mut world = with_snapshot();
    world.done(restore(&[]));
    world.done(RemoveNode { node: id(3), reason: String::new(), force: true });
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    assert_eq!(record(&world).stage, RestoreStage::Prepare);
    world.done(restore(&["cp3"]));
    (1..=2).for_each(|machine| end_job(&mut world, machine, JobKind::StopControlPlane, driver::done(None)));
    assert_eq!(record(&world).stage, RestoreStage::Start);

    world.done(RemoveNode { node: id(1), reason: String::new(), force: true });
    let elsewhere = on(&world, 2, restore(&[]));
    assert!(refusal(&mut world, elsewhere).contains("cannot stop the control planes cp1"));
}

/// Returns a world whose only remaining control plane has just been restored, and whose worker 7
/// joined after the snapshot.
fn rejoining() -> World {
    let mut world = with_snapshot();
    world.now_ms += 1_000;
    let late = world.worker(7);
    world.settle();
    connect(&mut world, &late);
    (2..=3).for_each(|machine| disconnect(&mut world, &id(machine)));
    world.done(restore(&["cp2", "cp3"]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    end_job(&mut world, 1, JobKind::StopControlPlane, driver::done(None));
    world.report(&id(1), driver::done(None));
    advance(&mut world);
    world.done(link_up());
    world.done(snapshots::begin(2));
    world.done(snapshots::record(2, 10_000));
    let gone = cluster(&world).nodes_to_delete.clone();
    world.done(muster_state::command::RecordNodeDeletion { cluster: c1(), gone, problem: String::new() });
    world
}

#[test]
fn evictions_after_a_restore_wait_until_the_leases_are_renewed() {
    let world = rejoining();
    let wait = world.state.lease_wait(cluster(&world)).to_string();
    assert!(wait.contains("kube-controller-manager") && wait.contains("kube-scheduler"), "{wait}");
}

#[test]
fn restore_waits_for_a_ready_control_plane_and_reports_one_that_stays_unready() {
    let mut world = rejoining();
    end_job(&mut world, 7, JobKind::RestartKubelet, driver::done(None));
    assert_eq!(record(&world).stage, RestoreStage::Rejoin);
    world.now_ms += 200_000;
    advance(&mut world);
    assert!(record(&world).problem.to_string().contains("cp1 is not Ready"), "{:?}", record(&world));
}

#[test]
fn restore_reports_a_worker_that_does_not_register_again() {
    let mut world = rejoining();
    end_job(&mut world, 7, JobKind::RestartKubelet, driver::failed("no Node"));
    world.settle();
    advance(&mut world);
    assert!(record(&world).problem.to_string().contains("has not registered its Node"), "{:?}", record(&world));
}

#[test]
fn restore_reports_a_disconnected_worker_that_has_yet_to_register_again() {
    let mut world = rejoining();
    disconnect(&mut world, &id(7));
    for _ in 0..5 {
        let Some(command) = driver::next_for(&world.state, world.node(&id(1))) else { break };
        let _ = world.command(muster_state::CommandEnvelope { request: None, command });
    }
    advance(&mut world);
    let problem = record(&world).problem.to_string();
    assert!(
        problem.contains("has not registered its Node") && problem.contains("not connected"),
        "{:?}",
        muster_planner::restore::progress(&world.state, cluster(&world), world.now_ms)
    );
}

#[test]
fn fresh_target_gets_its_os_and_the_software_of_the_snapshot_before_the_restore_is_prepared() {
    use muster_model::{enums::SoftwareSource, install::Install};
    use muster_state::{command::Enrol, command::WipeDisk, facts::Facts};

    let mut world = with_snapshot();
    world.done(crate::artifacts::add(crate::artifacts::os_image("debian")));
    let software = Some(SoftwareSource::Packages);
    world.set_install(&Install { software, os_image: "debian".into(), ..Install::default() });
    let stored = world.state.clusters.get_mut(&c1()).unwrap();
    stored.snapshots.kept[0].content.kubernetes_version = "v1.35.4".into();
    stored.snapshots.kept[0].content.simulated = false;
    (1..=3).for_each(|machine| disconnect(&mut world, &id(machine)));
    world.done(ObserveEtcd { cluster: c1(), after: 0, seen: EtcdObserved::Nothing("timeout".into()) });
    // The machine of cp1 has a new disk.
    let facts = |runs_from_memory| Facts { architecture: "x86_64".into(), runs_from_memory, ..world::facts(1) };
    let target = world.done(Enrol { facts: facts(true), ..world::enrol(7, None) }).node;
    world.done(on(&world, 7, restore(&["cp1", "cp2", "cp3"])));
    let wipe = WipeDisk { node: target.clone(), disks: ["naa.1".into()].into(), facts_revision: 1 };
    assert!(matches!(world.apply(wipe), Err(Refusal::Etcd(_))), "a disk with data may be the newest copy");

    for (runs_from_memory, kind) in [(true, JobKind::InstallOs), (false, JobKind::InstallSoftware)] {
        let hello = world::hello(&target, facts(runs_from_memory));
        world.done(RecordHello { stream: Some(STREAM), simulated: false, ..hello });
        advance(&mut world);
        world.done(muster_planner::install::plan(&world.state, world.node(&target), world.now_ms).unwrap());
        let jobs: Vec<_> = world.node(&target).open_jobs().collect();
        let [job] = jobs[..] else { panic!("{jobs:?}") };
        let has_version = job.argument().update_target().is_some_and(|target| target.version == "v1.35.4");
        assert_eq!(has_version, kind == JobKind::InstallSoftware);
        end_job(&mut world, 7, kind, driver::done(None));
    }
    assert!(world.node(&target).open_jobs().any(|job| job.kind == JobKind::PrepareRestore));
}

/// Returns those of all possible actions that the state machine accepts now.
fn accepted(world: &World) -> Vec<RestoreAction> {
    let is_accepted = |it: &AdvanceRestore| world.state.clone().apply_command(world.now_ms, it.clone()).is_ok();
    all_proposals(world).into_iter().filter(is_accepted).map(|it| it.action).collect()
}

#[test]
fn each_stage_accepts_only_its_safe_actions() {
    let enter = |stage| RestoreAction::Enter(stage, Default::default());
    let stop = |machine| RestoreAction::Open(id(machine), JobKind::StopControlPlane);
    let abort = || enter(RestoreStage::Aborted);
    let mut world = with_snapshot();
    world.done(restore(&[]));
    assert_eq!(accepted(&world), [RestoreAction::Open(id(1), JobKind::PrepareRestore), abort()]);
    advance(&mut world);
    assert_eq!(accepted(&world), [abort()], "the snapshot is not staged");
    disconnect(&mut world, &id(3));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    assert_eq!(accepted(&world), [abort()], "cp3 cannot be stopped");
    connect(&mut world, &id(3));
    assert_eq!(accepted(&world), [enter(RestoreStage::Stop), abort()]);
    let mut mixed = World { state: world.state.clone(), now_ms: world.now_ms };
    mixed.state.clusters.get_mut(&c1()).unwrap().snapshots.kept[0].content.simulated = false;
    assert_eq!(accepted(&mixed), [abort()], "a simulated machine has staged a real snapshot");

    world.done(planned(&world).unwrap());
    assert_eq!(accepted(&world), [1, 2, 3].map(stop));
    (1..=2).for_each(|machine| end_job(&mut world, machine, JobKind::StopControlPlane, driver::done(None)));
    assert!(accepted(&world).is_empty(), "cp3 has not stopped");
    end_job(&mut world, 3, JobKind::StopControlPlane, driver::failed("etcd still runs"));
    assert_eq!((planned(&world), accepted(&world)), (None, vec![stop(3)]), "only the leader knows the backoff");
    world.now_ms += 60_000;
    end_job(&mut world, 3, JobKind::StopControlPlane, driver::done(None));
    assert!(accepted(&world).is_empty(), "the restored control plane does not run yet");
}

#[test]
fn action_for_another_restore_or_stage_is_refused() {
    let mut world = with_snapshot();
    world.done(restore(&[]));
    let stale = planned(&world).unwrap();
    world.done(cancellation(&world.state, &c1()));
    world.done(restore(&[]));
    let current = planned(&world).unwrap();
    assert_eq!(stale.action, current.action);
    assert!(world.apply(stale).is_err());
    assert!(world.apply(AdvanceRestore { stage: RestoreStage::Stop, ..current.clone() }).is_err());
    world.done(current);
}

#[test]
fn restore_operation_reports_an_abort_and_fails_the_reboot_that_it_ends() {
    use crate::operations::{assert_failed, cancel, outcome};
    use muster_state::{command::NodeAction, operation::Kind};
    let mut world = with_snapshot();
    world.done(crate::maintenance::ask(NodeAction::Reboot, &id(4)));
    world.done(restore(&[]));
    world.done(cancel(&world, Kind::Restore));
    assert_eq!((outcome(&world, Kind::Restore).as_str(), record(&world).stage), ("Cancelled", RestoreStage::Aborted));
    world.done(restore(&[]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::failed("truncated"));
    assert_failed(&world, Kind::Restore, "truncated");
    assert_eq!(outcome(&world, Kind::Reboot), "open");

    world.done(restore(&[]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    assert_failed(&world, Kind::Reboot, "a restore");
    assert!(world.apply(cancel(&world, Kind::Restore)).is_err());
    assert_eq!(outcome(&world, Kind::Restore), "open");
}

#[test]
fn disruptive_requests_are_refused_while_a_restore_stops_the_control_planes() {
    use muster_state::command::{MaintainNodes, NodeAction};
    let mut world = with_snapshot();
    world.done(restore(&[]));
    advance(&mut world);
    let target = record(&world).node.as_str()[..2].parse().unwrap();
    end_job(&mut world, target, JobKind::PrepareRestore, driver::done(None));
    advance(&mut world);
    assert_eq!(record(&world).stage, RestoreStage::Stop);
    let urgent = |action| MaintainNodes { now: true, ..crate::maintenance::ask(action, &id(2)) }.into();
    let requests: [muster_state::Command; 5] = [
        crate::certificates::ask(true).into(),
        crate::certificates::renew(&id(2)).into(),
        urgent(NodeAction::Reboot),
        urgent(NodeAction::Drain),
        urgent(NodeAction::RestartKubelet),
    ];
    for request in requests {
        let refusal = world.apply(request).unwrap_err().to_string();
        assert!(refusal.contains("restored"), "{refusal}");
    }
}

#[test]
fn restore_uncordons_a_worker_that_was_only_drained_for_an_update() {
    use muster_state::maintenance::record::{Cycle, Purpose, Step};
    let mut world = with_snapshot();
    for (machine, step) in [(4, Step::Drained), (5, Step::Working)] {
        world.state.nodes.get_mut(&id(machine)).unwrap().maintenance.cycle = Some(Cycle::new(Purpose::Update, step, 1));
    }
    world.done(restore(&[]));
    let target = record(&world).node.as_str()[..2].parse().unwrap();
    end_job(&mut world, target, JobKind::PrepareRestore, driver::done(None));
    let steps = [4, 5].map(|machine| world.node(&id(machine)).maintenance.cycle.as_ref().map(|cycle| cycle.step));
    assert_eq!(steps, [Some(Step::Uncordoning), Some(Step::Held)], "a node that may be partly updated stays cordoned");
}

#[test]
fn findings_from_before_a_join_are_hidden_only_while_the_restore_needs_the_machines_data() {
    let mut world = with_snapshot();
    let checks = |world: &mut World, machine: u8| {
        let mut hello = world::hello(&id(machine), world.node(&id(machine)).facts.clone());
        hello.preflight.joined = false;
        hello.preflight.findings = vec![muster_model::facts::Finding::warning("EtcdData", "seen", "delete it")];
        world.done(RecordHello { stream: Some(STREAM), ..hello });
        world.state.findings(world.node(&id(machine))).iter().filter(|it| it.check == "EtcdData").count()
    };
    world.done(restore(&[]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    end_job(&mut world, 1, JobKind::StopControlPlane, driver::done(None));
    assert_eq!(checks(&mut world, 1), 0);
    (2..=3).for_each(|machine| end_job(&mut world, machine, JobKind::StopControlPlane, driver::done(None)));
    assert_eq!((record(&world).stage, checks(&mut world, 1), checks(&mut world, 2)), (RestoreStage::Start, 0, 0));
    world.report(&id(1), driver::done(None));
    advance(&mut world);
    assert_eq!((record(&world).stage, checks(&mut world, 2)), (RestoreStage::Rejoin, 1), "it joins as a new machine");
}

#[test]
fn worker_finishes_the_update_that_it_had_begun_before_a_restore() {
    use muster_state::maintenance::record::{Cycle, Purpose, Step};
    use muster_state::record::{Job, JobInput};
    for (outcome, step) in [(driver::done(None), Step::Uncordoning), (driver::failed("no Pod starts"), Step::Held)] {
        let mut world = with_snapshot();
        world.state.last_job += 1;
        let update = muster_state::JobId::numbered(world.state.last_job);
        let worker = world.state.nodes.get_mut(&id(4)).unwrap();
        let job = Job::steps(&id(4), &[JobKind::JoinWorker], 1).remove(0);
        let (kind, input) = (JobKind::UpdateKubelet, JobInput::Maintenance(muster_model::JobArgument::None));
        worker.jobs.push(Job { id: update.clone(), kind, input, ..job });
        worker.maintenance.cycle = Some(Cycle::new(Purpose::Update, Step::Working, 1));
        world.done(restore(&[]));
        end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
        (1..=3).for_each(|machine| end_job(&mut world, machine, JobKind::StopControlPlane, driver::done(None)));
        world.report(&id(1), driver::done(None));
        advance(&mut world);
        world.state.clusters.get_mut(&c1()).unwrap().maintenance.cordon_check = None;

        world.done(muster_state::command::Report::new(id(4), update, outcome));
        assert_eq!(world.node(&id(4)).maintenance.cycle.as_ref().map(|cycle| cycle.step), Some(step));
        let checks_cordons = cluster(&world).maintenance.cordon_check.is_some();
        assert_eq!(checks_cordons, step == Step::Held, "the snapshot may lack the cordon");
    }
}
