//! The CAs that each machine has loaded, and the user's and the leader's parts of a rotation.

use muster_model::ca_rotation::{Revisions, SigningKey};
use muster_proto::admin::v1::RotateClusterCaRequest;
use muster_state::{
    ca_rotation::record::{KeyPair, RotationOptions, RotationPass},
    command::{LockNode, NewKeys, RenewIdentity, RotateClusterCa, RotationAction},
    maintenance::record::Publication,
    record::{CaCertificate, Identity, Outcome},
    testing::mk_hello,
};

use super::*;
use muster_server::ca_rotation::{
    api::Intent,
    kubernetes::{StrandedNodes, why_publication_waits},
};

const FIRST_CA: &str = "first";
const NEXT: Op = Op::RotateCa(Mode::Unspecified);
const UNDO: Op = Op::RotateCa(Mode::Undo);
const COMPROMISED: Op = Op::RotateCa(Mode::Compromised);
const ROTATE: [Op; 4] = [NEXT, Op::Settle, NEXT, Op::Settle];

/// The pins of the CAs that a machine's components trust. The first has signed their certificates.
#[derive(Clone, Debug, Default)]
pub(super) struct Trust {
    pub(super) revisions: Revisions,
    control_plane: Vec<String>,
    kubelet: Vec<String>,
    /// Whether most etcd members refuse its member.
    pub(super) is_isolated: bool,
    /// Whether most API servers refuse its kubelet.
    pub(super) is_cut_off: bool,
}

/// What the user has consented to, and which CAs the cluster has used.
#[derive(Clone, Debug, Default)]
pub(super) struct RotationMemory {
    pub(super) is_compromised: bool,
    stranded: BTreeSet<String>,
    trusted: BTreeSet<String>,
    retired: BTreeSet<String>,
}

impl Trust {
    pub(super) fn of(cluster: &Cluster) -> Self {
        let pins = cluster.trusted(SigningKey::Cluster).unwrap().pins;
        Self { revisions: cluster.pki.revisions, control_plane: pins.clone(), kubelet: pins, ..Self::default() }
    }

    pub(super) fn of_join(cluster: &Cluster, machine: &Machine) -> Self {
        let revisions = match cluster.pki.rotation {
            None => cluster.pki.revisions,
            Some(_) if machine.is_control_plane => Revisions { kubelet: 0, ..cluster.pki.revisions },
            Some(_) => Revisions::default(),
        };
        Self { revisions, ..Self::of(cluster) }
    }

    pub(super) fn is_current(&self, cluster: &Cluster, node: &Node) -> bool {
        let pins = Self::of(cluster).kubelet;
        self.kubelet == pins && (self.control_plane == pins || !node.is_control_plane())
    }
}

fn can_connect(client: &[String], server: &[String]) -> bool {
    client.first().zip(server.first()).is_none_or(|(own, other)| server.contains(own) && client.contains(other))
}

fn generate(cluster: &Cluster, key: SigningKey, serial: impl std::fmt::Display) -> KeyPair {
    let public = CaCertificate { pins: vec![format!("{key}-{serial}")], ..cluster.trusted(key).unwrap() };
    KeyPair { public, private: sealed() }
}

pub(super) fn rotations() -> [Vec<Op>; 5] {
    [vec![NEXT], vec![Op::RotateCaUnattended], vec![NEXT, Op::Settle, NEXT], vec![UNDO], vec![COMPROMISED]]
}

impl Model {
    pub(super) fn add_ca_key(&mut self) {
        let cluster = self.world.state.clusters.get_mut(&self.world.cluster).unwrap();
        cluster.keys.insert("ca.key".into(), sealed());
        cluster.certificates[0].pins = vec![FIRST_CA.into()];
    }

    fn stranded(&self, until: RotationPass) -> StrandedNodes {
        let names: Vec<String> = self.members().map(|it| it.name.clone()).collect();
        StrandedNodes::find(&self.world.state, self.cluster(), &names, until)
    }

    pub(super) fn rotate_ca(&mut self, request: &RotateClusterCaRequest) {
        let (serial, cluster, mode) = (self.next_serial(), self.cluster(), request.mode());
        let Ok(Intent { action, keys, until, .. }) = Intent::new(cluster, request) else { return };
        let keys = keys.into_iter().map(|key| (key, generate(cluster, key, serial))).collect();
        let action =
            action.unwrap_or(RotationAction::Begin { keys, cross_signed: String::new(), certificate_key: sealed() });
        let names = if until.is_final() { self.stranded(until).into_names() } else { Vec::new() };
        let stranded = names.iter().map(|name| NodeName::parse(name).unwrap()).collect();
        let (options, revision) =
            (RotationOptions { until, restarts_pods: true, stranded }, cluster.pki.revisions.control_plane);
        let command = RotateClusterCa { cluster: cluster.id.clone(), revision, action, options, ignores_window: false };
        self.request(command, |memory| {
            memory.rotation.is_compromised |= mode == Mode::Compromised;
            memory.rotation.stranded.extend(names);
        });
    }

    pub(super) fn keys_for_restore(&mut self) -> NewKeys {
        let (serial, cluster) = (self.next_serial(), self.cluster());
        let pairs = cluster.rotatable_keys().into_iter().map(|key| (key, generate(cluster, key, serial))).collect();
        NewKeys { pairs, certificate_key: sealed() }
    }

    /// Renews the agent's keys once, if Muster demands it. Its new stream then replaces the old one.
    pub(super) fn renew_keys_if_asked(&mut self, at: usize) {
        let is_asked = |node: &&Node| node.locked.is_none() && self.world.state.forced_renewals_left(node) > 0;
        let Some(node) = self.node(at).filter(is_asked).cloned() else { return };
        let bytes = format!("{:>32}", format!("renewed-{}", self.next_serial())).into_bytes();
        let (new_key, sealing_key) = (muster_state::Digest(bytes.clone().try_into().unwrap()), Bytes(bytes));
        let Identity { key, generation, csr, .. } = node.identity;
        let (id, device_key) = (node.id.clone(), None);
        assert!(self.propose(RenewIdentity { node: id, key, generation, new_key, csr, sealing_key, device_key }));
        let (hello, preflight) = (mk_hello(&node.id, node.facts, node.attached), node.preflight.unwrap_or_default());
        let boot_id = node.boot_id;
        assert!(self.propose(RecordHello { key: Some(new_key), preflight, boot_id, simulated: false, ..hello }));
    }

    pub(super) fn update_pki(&mut self, at: usize, kind: JobKind) -> Result<(), String> {
        let includes_kubelet = self.cluster().keeps_signers();
        let (new, own) = (Trust::of(self.cluster()), &mut self.machines[at].disk.trust);
        if own.revisions.control_plane > new.revisions.control_plane {
            return Err("the machine has later keys".to_owned());
        } else if kind == JobKind::UpdateControlPlanePki {
            (own.control_plane, own.revisions.control_plane) = (new.control_plane, new.revisions.control_plane);
        }
        if kind == JobKind::UpdateKubeletPki || (includes_kubelet && own.kubelet.first() == new.kubelet.first()) {
            (own.kubelet, own.revisions.kubelet) = (new.kubelet, new.revisions.kubelet);
        }
        Ok(())
    }

    /// Returns the result of the leader's work at the end of a run.
    pub(super) fn publication(&self) -> Publication {
        let (state, cluster) = (&self.world.state, self.cluster());
        let Some(options) = cluster.rolling_rotation() else { return Publication::Done };
        let is_unverified = |it: &Machine| {
            let node = &state.nodes[&it.id];
            it.is_control_plane
                && node.has_joined()
                && node.locked.is_none()
                && !(it.has_api_server() && it.disk.trust.control_plane == Trust::of(cluster).control_plane)
        };
        let distrusts_next =
            (cluster.rotation_pass(), options.until) == (Some(RotationPass::Reissue), RotationPass::Distrust);
        if let Some(why) = why_publication_waits(state, &cluster.id, self.world.now_ms) {
            Publication::Waiting(why)
        } else if let Some(why) = self.stranded(options.until).check_confirmed(options).err().filter(|_| distrusts_next)
        {
            Publication::Failed(why)
        } else if self.members().any(is_unverified) {
            Publication::Waiting("a control plane has other keys".to_owned())
        } else {
            Publication::Done
        }
    }

    /// Finds the machines that the others refuse, and checks [`Invariant::Trust`].
    pub(super) fn check_trust(&mut self) {
        let planes = (0..MACHINES).filter(|at| self.is_etcd_member(*at) && self.machines[*at].is_member());
        let planes: Vec<Vec<String>> = planes.map(|at| self.machines[at].disk.trust.control_plane.clone()).collect();
        let refusals = |pins: &[String]| planes.iter().filter(|other| !can_connect(pins, other)).count();
        // A kubelet that lacks the new CA accepts the API servers through the cross-certificate.
        let kubelet_refusals =
            |pins: &[String]| planes.iter().filter(|it| pins.first().is_some_and(|own| !it.contains(own))).count();
        for at in 0..MACHINES {
            let is_staying = self.machines[at].is_member()
                && self.node(at).is_some_and(|node| node.locked.is_none() && node.maintenance.removal.is_none());
            let (Machine { disk: Disk { trust, member, .. }, name, .. }, memory) =
                (&mut self.machines[at], &self.memory.rotation);
            trust.is_isolated = member.is_some() && 2 * refusals(&trust.control_plane) > planes.len();
            trust.is_cut_off = 2 * kubelet_refusals(&trust.kubelet) > planes.len();
            let is_refused =
                kubelet_refusals(&trust.kubelet) > 0 || (member.is_some() && refusals(&trust.control_plane) > 0);
            if is_refused && is_staying && !memory.is_compromised && !memory.stranded.contains(name) {
                self.require(false, Invariant::Trust, &format!("the refusal of machine {at}"));
            }
        }
        if !planes.is_empty() && !self.cluster().is_restoring() {
            let (trusted, memory) = (BTreeSet::from_iter(planes.concat()), &mut self.memory.rotation);
            let is_revived = !trusted.is_disjoint(&memory.retired);
            let stored = Trust::of(&self.world.state.clusters[&self.world.cluster]).kubelet;
            memory.retired.extend(memory.trusted.difference(&trusted).filter(|it| !stored.contains(it)).cloned());
            memory.trusted = trusted;
            self.require(!is_revived, Invariant::Trust, "a retired CA");
        }
    }

    /// Returns the machines whose components trust the CA that the cluster began with.
    #[track_caller]
    fn with_first_ca(&self) -> Vec<usize> {
        self.assert_no_violation();
        assert!(self.cluster().pki.rotation.is_none(), "{}", self.describe());
        let trusts = |it: &Machine| {
            let Trust { control_plane, kubelet, .. } = &it.disk.trust;
            control_plane.iter().filter(|_| it.is_control_plane).chain(kubelet).any(|pin| pin == FIRST_CA)
        };
        (0..MACHINES).filter(|at| trusts(&self.machines[*at])).collect()
    }

    fn lock(&mut self, at: usize) {
        self.run_ops(&[Op::Inject(at, Fault::Disconnected), Op::Tick(1)]);
        assert!(self.propose(LockNode { node: self.machines[at].id.clone(), reason: String::new() }));
    }
}

#[test]
fn worker_that_was_off_during_a_rotation_returns_by_itself() {
    for rotation in [&ROTATE[..], &[COMPROMISED, Op::Settle]] {
        let mut model = run(&[&[Op::Inject(WORKER, Fault::PoweredOff)], rotation].concat());
        assert_eq!(model.with_first_ca(), [WORKER]);
        model.run_ops(&[Op::CloseWindow, Op::Heal, Op::Settle]);
        assert!(model.with_first_ca().is_empty() && model.members().all(Machine::is_ready), "{}", model.describe());
    }
}

#[test]
fn rotation_can_be_undone_at_any_time_before_the_distrust_pass() {
    for ticks in (0..120).step_by(11) {
        let model = Model::after(&[NEXT, Op::Tick(ticks), UNDO, Op::Settle, UNDO, Op::Settle]);
        assert_eq!(model.with_first_ca().len(), 6);
        assert!(model.members().all(|it| it.disk.trust.kubelet == [FIRST_CA]), "{}", model.describe());
    }
    assert!(Model::after(&[NEXT, Op::Settle, NEXT, Op::Tick(15), UNDO, Op::Settle]).with_first_ca().is_empty());
}

#[test]
fn kubelets_of_the_dns_replicas_never_restart_together() {
    let (mut model, mut most) = (Model::after(&[NEXT]), 0);
    for _ in 0..120 {
        model.run_ops(&[Op::Tick(1)]);
        let jobs = [0, WORKER].into_iter().flat_map(|at| model.node(at).unwrap().open_jobs());
        most = most.max(jobs.filter(|job| job.kind.updates_pki()).count());
    }
    assert_eq!(most, 1);
}

#[test]
fn workers_overlap_the_later_control_planes_only_while_no_signer_changes() {
    let (mut model, mut overlapping) = (Model::after(&[]), BTreeSet::new());
    let confirmed_passes = || std::iter::once(NEXT).chain(std::iter::repeat_n(Op::Tick(1), 200));
    for op in confirmed_passes().chain(confirmed_passes()) {
        model.run_ops(&[op]);
        let (state, cluster) = (&model.world.state, model.cluster());
        let lacks_keys = |node: &&Node| cluster.lacks_keys(node, JobKind::UpdateControlPlanePki);
        let outdated = state.control_planes(&cluster.id).filter(lacks_keys).count();
        let mut jobs = state.nodes_of(&cluster.id).flat_map(Node::open_jobs);
        if outdated > 0 && jobs.any(|job| job.kind == JobKind::UpdateKubeletPki) {
            assert!(outdated < 3, "{}", model.describe());
            overlapping.extend(cluster.rotation_pass());
        }
    }
    assert_eq!(overlapping, [RotationPass::Trust, RotationPass::Distrust].into());
}

#[test]
fn compromised_keys_are_replaced_on_a_node_whose_maintenance_has_failed() {
    // While a control plane has not finished its reboot, the rotation is refused.
    let now = Urgency::Now;
    for (at, work) in [(1, Op::Patch(1, now)), (WORKER, Op::Patch(WORKER, now)), (WORKER, Op::Reboot(WORKER, now))] {
        let model = run(&[Op::Inject(at, Fault::FailingJob), work, Op::Tick(5), COMPROMISED, Op::Settle]).recover();
        assert!(model.with_first_ca().is_empty(), "{}", model.describe());
    }
}

#[test]
fn locked_nodes_get_no_keys_and_block_nothing() {
    for (at, rotation) in [(WORKER, &ROTATE[..]), (0, &[COMPROMISED, Op::Settle])] {
        let mut model = Model::after(&[]);
        model.lock(at);
        model.run_ops(rotation);
        assert_eq!(model.with_first_ca(), [at]);
    }
}

#[test]
fn snapshot_from_before_a_ca_rotation_is_restored_under_the_current_keys() {
    let model = run(&[&[Op::Snapshot], &ROTATE[..], &[Op::RestoreCluster(usize::MAX), Op::Settle]].concat());
    assert!(model.cluster().restore.is_some() && model.with_first_ca().is_empty(), "{}", model.describe());
}

#[test]
fn restore_during_a_rotation_returns_all_control_planes() {
    for ticks in [0, 8, 50, 120] {
        let model = run(&[Op::Snapshot, NEXT, Op::Tick(ticks), Op::RestoreCluster(0), Op::Settle]);
        assert!(model.cluster().pki.rotation.is_some() && model.healthy_members() == 3, "{}", model.describe());
    }
}

#[test]
fn fleet_backup_from_before_a_ca_rotation_is_stale() {
    let fleet = [Op::RestoreFleet, Op::Settle, Op::Resume];
    let stale = run(&[&[Op::Snapshot, Op::Backup], &ROTATE[..], &fleet].concat());
    let why = stale.world.state.why_keys_are_stale(stale.cluster()).unwrap().to_string();
    let mut model = stale.clone();
    model.run_ops(&[NEXT, Op::Settle]);
    assert!(model.last_refusal.contains(&why) && model.with_first_ca().is_empty(), "{}", model.describe());

    let mut model = stale;
    model.run_ops(&[Op::RestoreCluster(0), Op::Settle]);
    assert!(model.cluster().has_keys_from_restore() && model.with_first_ca().is_empty(), "{}", model.describe());
    assert_eq!(model.recover().healthy_members(), 3);
}

#[test]
fn control_plane_joins_after_the_rotation() {
    let mut model = run(&[NEXT, Op::Join(SPARE_CONTROL_PLANE), Op::Settle]);
    assert_eq!(model.healthy_members(), 3);
    model.run_ops(&[NEXT, Op::Settle]);
    assert!(model.with_first_ca().is_empty() && model.healthy_members() == 4, "{}", model.describe());
}

#[test]
fn repeated_compromised_rotation_generates_other_keys() {
    let mut model = Model::after(&[COMPROMISED, Op::Tick(4)]);
    let leaked = Trust::of(model.cluster()).kubelet;
    model.run_ops(&[COMPROMISED, Op::Settle]);
    assert!(model.with_first_ca().is_empty() && model.members().all(|it| it.disk.trust.kubelet != leaked));
}

#[test]
fn claim_of_a_worker_is_reported_but_blocks_nothing() {
    let mut model = Model::after(&[]);
    model.machines[WORKER].disk.trust.revisions.kubelet = u64::MAX;
    model.run_op(Op::Settle);
    assert!(model.world.state.may_keys_be_stale(model.cluster()));
    assert!(model.world.state.why_keys_are_stale(model.cluster()).is_none());
}

#[test]
fn control_plane_that_is_being_removed_does_not_block_a_compromised_rotation() {
    for at in 0..WORKER {
        run(&[COMPROMISED, Op::Remove(at, Urgency::Now), Op::Settle]);
    }
}

#[test]
fn isolated_control_plane_is_removed_while_a_drained_one_waits_for_it() {
    let drained = [Op::Snapshot, Op::Inject(0, Fault::FailingJob), Op::Reboot(0, Urgency::Normal)];
    let removal = [COMPROMISED, Op::Tick(4), Op::Remove(1, Urgency::Normal), Op::Heal, Op::Tick(9)];
    for before in [&[][..], &[Op::SetDomains, Op::Settle]] {
        run(&[before, &drained, &removal].concat());
    }
}

#[test]
fn isolated_control_plane_is_removed_while_the_retry_of_another_ones_patch_waits_for_it() {
    let failed = [Op::Snapshot, Op::Inject(0, Fault::FailingJob), Op::Patch(0, Urgency::Now), Op::Tick(5)];
    run(&[&failed[..], &[COMPROMISED, Op::Remove(1, Urgency::Normal), Op::Settle]].concat());
}

#[test]
fn workers_that_have_missed_a_rotation_do_not_wait_for_each_others_maintenance() {
    let fail = |at| [Op::Inject(at, Fault::FailingJob), Op::Reboot(at, Urgency::Now), Op::Tick(8)];
    let model = run(&[&fail(WORKER)[..], &fail(WORKER + 2), &[COMPROMISED, Op::Settle]].concat()).recover();
    assert!(model.with_first_ca().is_empty(), "{}", model.describe());
}

#[test]
fn rotation_is_one_operation_that_stops_for_its_confirmation_unless_that_was_given_in_advance() {
    let outcomes = |model: &Model| {
        let all = model.world.state.operations.values().flatten();
        let rotations = all.filter(|it| it.kind == muster_state::operation::Kind::CaRotation);
        Vec::from_iter(rotations.map(|it| it.outcome.as_ref().map(|it| matches!(it, Outcome::Succeeded(_)))))
    };
    let mut model = run(&[NEXT, Op::Settle]);
    assert_eq!(outcomes(&model), [None]);
    assert!(model.printed().contains("until you confirm"), "{}", model.printed());
    model.run_ops(&[NEXT, Op::Settle]);
    for model in [
        model,
        run(&[
            Op::RotateCaUnattended,
            Op::Tick(3),
            Op::ChangeLeader,
            Op::Tick(1),
            Op::Deliver(Delivery::Twice),
            Op::Settle,
        ]),
    ] {
        assert_eq!((outcomes(&model), model.cluster().rotation_pass()), (vec![Some(true)], None));
    }
}
