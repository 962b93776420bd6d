//! The agents. Each reports its machine, and runs one job at a time. A job changes the machine when it
//! starts, and ends some ticks later.

use muster_model::{
    JobArgument,
    certificates::{CertificateValidity, DAY_MS, DEFAULT_LIFETIME_MS},
    configuration::NodeConfiguration,
    drift::CA_LOST,
    facts::KUBELET_CERTIFICATE,
    install::disk,
    maintenance::{patch::PatchResult, trial_start::TrialStart},
};
use muster_state::{
    command::{ApproveNode, RecordDisconnection, RecordSnapshot},
    facts::Finding,
    record::{Attachment, Generation, Job, SnapshotContent, StreamEnd},
    testing::{mk_approval, mk_enrol, mk_hello},
};

use super::*;
use muster_server::maintenance::generations;

const STREAM: Attachment = Attachment { server: 1, start: 1, stream: 1 };
/// The ID of each machine's only disk.
pub(super) const DISK: &str = "naa.1";
/// The duration of a job that disrupts its machine. Other jobs take one tick.
const DISRUPTION_TICKS: u8 = 2;

/// What a job really does to its machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Impact {
    None,
    /// It stops the machine's components for a while.
    Restart,
    /// It restarts the container runtime or the kubelet, while the containers keep running.
    Runtime,
    JoinEtcd,
    Wipe,
}

impl Impact {
    /// Returns the impact of `job`. A new kind of job counts as a restart until it is listed here.
    pub(super) fn of(job: &Job) -> Self {
        use JobKind as K;
        match job.kind {
            K::JoinEtcd => Self::JoinEtcd,
            K::Decommission => Self::Wipe,
            // Without consent, the agent writes only to an empty disk.
            K::InstallOs if matches!(job.argument(), JobArgument::OsInstall(it) if !it.wipe.is_empty()) => Self::Wipe,
            K::InstallOs | K::TakeSnapshot | K::PrepareRestore | K::DiscardRestore => Self::None,
            K::ReissueKubeletCertificate | K::ImportImages | K::PrepareHost | K::PreparePatch => Self::None,
            K::RunSnapshotCopy => Self::None,
            K::UpdateHost | K::UpdateKubeletPki | K::ConvertKubelet | K::UpgradeAgent => Self::Runtime,
            kind if kind.is_step() || kind.prepares_update() => Self::None,
            _ => Self::Restart,
        }
    }
}

/// A job that has started, and whose result Muster has not received.
#[derive(Clone, Debug)]
pub(super) struct Task {
    pub(super) job: Job,
    pub(super) ticks_left: u8,
    report: Report,
}

impl Task {
    fn succeeds(&self) -> bool {
        matches!(self.report.outcome, JobOutcome::Succeeded { .. })
    }

    pub(super) fn reboots(&self) -> bool {
        self.job.kind == JobKind::Reboot && self.succeeds() && self.ticks_left > 0
    }
}

impl Machine {
    pub(super) fn facts(&self) -> Facts {
        Facts {
            uuid: format!("u-{}", self.name),
            architecture: "x86_64".into(),
            self_update: muster_model::agent_release::SelfUpdate::Enabled.to_string(),
            addresses: vec![self.address.clone()],
            runs_from_memory: self.runs_from_memory,
            disks: vec![disk::Disk { id: DISK.into(), ..disk::Disk::default() }],
            ..Facts::default()
        }
    }

    /// Returns the agent's report. A machine that has not joined has the software of `version`.
    fn preflight(&self, version: &str, has_quorum: bool) -> Preflight {
        let (disk, version) = (&self.disk, if self.is_member() { &self.disk.kubelet_version } else { version });
        let software = Preflight {
            kubeadm_version: version.into(),
            kubelet_version: version.into(),
            join_phases: vec!["preflight".into(), "etcd-join".into()],
            host_digest: if self.runs_from_memory { String::new() } else { disk.host.1.clone() },
            ..Preflight::default()
        };
        if self.runs_from_memory {
            return software;
        }
        let NodeConfiguration { control_plane, kubelet, .. } = &disk.applied;
        let has_keys = self.is_control_plane && !disk.content.encryption.is_empty();
        let ends_ms = match disk.certificates {
            Certificates::Valid => DEFAULT_LIFETIME_MS,
            Certificates::Due => 30 * DAY_MS,
            Certificates::Expired => 1,
        };
        let certificate = CertificateValidity { ends_ms, life_ms: DEFAULT_LIFETIME_MS, ..Default::default() };
        let is_unready = disk.member.is_some() && !(has_quorum && self.has_api_server());
        let expired = disk.kubelet_expired.then(|| Finding::warning(KUBELET_CERTIFICATE, "", ""));
        let ca_lost =
            || Finding { check: CA_LOST.into(), message: "admin.conf".into(), fatal: false, ..Finding::default() };
        Preflight {
            api_server_version: disk.api_server_version.clone(),
            generation: control_plane.generation.max(kubelet.generation).max(disk.applied.host_generation),
            control_plane_digest: control_plane.digest.clone(),
            kubelet_digest: kubelet.digest.clone(),
            has_encryption_config: has_keys,
            control_plane_pki: disk.trust.revisions.control_plane,
            kubelet_pki: disk.trust.revisions.kubelet,
            encryption_keys: if has_keys { disk.content.parse_encryption().fingerprints() } else { Vec::new() },
            certificates: Vec::from_iter(disk.member.is_some().then_some(certificate)),
            unready_pods: Vec::from_iter(is_unready.then(|| "kube-apiserver".to_owned())),
            findings: disk.lacks_ca.then(ca_lost).into_iter().chain(expired).collect(),
            ..software
        }
    }
}

impl Model {
    pub(super) fn node(&self, at: usize) -> Option<&Node> {
        self.world.state.nodes.get(&self.machines[at].id)
    }

    /// Returns the join step and the jobs that Muster tells machine `at` to run now.
    pub(super) fn instructions(&self, at: usize) -> impl Iterator<Item = &Job> {
        self.node(at).into_iter().flat_map(move |node| {
            let step = node.current_step().filter(|step| step.is_open());
            let may_receive = self.world.state.why_secrets_are_withheld(node).is_none();
            let has_input = move |job: &&Job| may_receive || !muster_server::join::payload::is_needed(job);
            node.open_jobs().chain(step).filter(has_input).filter(move |job| self.world.state.is_due(node, job))
        })
    }

    /// Connects or disconnects the agent of machine `at`, and reports what has changed on it.
    pub(super) fn report(&mut self, at: usize) {
        let (id, is_connected) = (self.machines[at].id.clone(), self.machines[at].is_connected());
        let Some(node) = self.node(at) else {
            // Its agent stops the old control plane, and moves the data aside (docs/clusters/restore-etcd.md).
            let machine = &mut self.machines[at];
            if is_connected && machine.is_member() && machine.disk.is_superseded {
                machine.disk = Disk::default();
            }
            return;
        };
        if !is_connected {
            let stream = node.attached.unwrap_or(STREAM);
            if self.world.attached.remove(&id) {
                self.propose(RecordDisconnection { node: id, stream, how: StreamEnd::Silent });
            }
            return;
        } else if !node.has_verified_key() {
            self.enrol_again(at);
        }
        let (machine, node) = (&self.machines[at], &self.world.state.nodes[&id]);
        let (preflight, boot_id) =
            (machine.preflight(&self.cluster().spec.kubernetes.version, self.has_quorum()), machine.boots.to_string());
        if node.attached.is_none() || node.boot_id != boot_id || node.preflight.as_ref() != Some(&preflight) {
            // No stream outlives a boot.
            let stream = Attachment { stream: STREAM.stream + u64::from(machine.boots), ..STREAM };
            let hello = mk_hello(&id, machine.facts(), Some(stream));
            self.world.attached.insert(id);
            assert!(self.propose(RecordHello { preflight, boot_id, simulated: false, ..hello }));
        }
        self.renew_keys_if_asked(at);
        let Some(task) = self.machines[at].task.take_if(|task| task.ticks_left == 0) else { return };
        let is_installed = task.job.kind == JobKind::InstallOs && task.succeeds();
        if task.job.kind == JobKind::RenewCertificates && task.succeeds() {
            self.memory.nodes[at].renewal = None;
        }
        self.propose(task.report);
        if is_installed {
            let machine = &mut self.machines[at];
            (machine.runs_from_memory, machine.boots) = (false, machine.boots + 1);
        }
    }

    /// Enrols machine `at` with new keys, and approves it under its name.
    pub(super) fn enrol(&mut self, at: usize) {
        let candidate = format!("new-{}", self.next_serial());
        let (machine, state, now_ms) = (&mut self.machines[at], &mut self.world.state, self.world.now_ms);
        let enrol = Enrol { facts: machine.facts(), ..mk_enrol(&candidate, None) };
        machine.id = state.apply_command(now_ms, enrol).unwrap().node;
        let of_worker = if self.memory.moved.contains(&at) { OTHER_POOL } else { "w" };
        let approval =
            mk_approval(state, &machine.id, if machine.is_control_plane { "cp" } else { of_worker }, &machine.name);
        let cluster = Some(self.world.cluster.clone());
        state.apply_command(now_ms, ApproveNode { cluster, force: true, ..approval }).unwrap();
    }

    /// Enrols a machine after a fleet restore, and approves it in place of its record.
    fn enrol_again(&mut self, at: usize) {
        let candidate = format!("again-{}", self.next_serial());
        let (node, now_ms) = (self.node(at).unwrap().clone(), self.world.now_ms);
        let facts = Facts { was_node: node.id.to_string(), ..node.facts.clone() };
        let state = &mut self.world.state;
        let pending = state.apply_command(now_ms, Enrol { facts, ..mk_enrol(&candidate, None) }).unwrap().node;
        let approval = ApproveNode::in_place_of(&state.nodes[&pending], node.placement().unwrap());
        state.apply_command(now_ms, ApproveNode { replace: true, ..approval }).unwrap();
    }

    /// Starts the next job of machine `at`, if it is idle.
    pub(super) fn start_job(&mut self, at: usize) {
        let machine = &self.machines[at];
        let can_start = |job: &&Job| job.kind != JobKind::WaitReady || (machine.is_ready() && self.world.api_is_up);
        let next = self.instructions(at).find(can_start).filter(|_| machine.is_connected() && machine.task.is_none());
        let Some((job, attempt)) = next.cloned().zip(self.node(at).map(|node| node.attempt)) else { return };
        let can_fail = !job.kind.prepares_update()
            && !matches!(job.kind, JobKind::TakeSnapshot | JobKind::PreparePatch | JobKind::RunSnapshotCopy);
        let fails = can_fail && self.machines[at].faults.remove(&Fault::FailingJob);
        let outcome = match if fails { Err("an injected fault".to_owned()) } else { self.execute(at, &job) } {
            Ok(()) => JobOutcome::Succeeded {
                members: matches!(job.kind, JobKind::Init | JobKind::JoinEtcd).then(|| self.world.etcd.clone()),
                observation: (job.kind == JobKind::WaitReady).then(|| Observation {
                    found: true,
                    ready: true,
                    ..Observation::default()
                }),
                summary: if job.has_trial_start() { TrialStart::Passed.append_to("prepared") } else { String::new() },
                kept_static_pods: matches!(job.kind, JobKind::UpdateKubeletPki | JobKind::RestartKubelet),
                // Every other machine needs a reboot.
                patch: matches!(job.kind, JobKind::PreparePatch | JobKind::Patch).then(|| {
                    Box::new(PatchResult {
                        has_downloads: true,
                        needs_reboot: at.is_multiple_of(2),
                        ..PatchResult::default()
                    })
                }),
            },
            Err(message) => {
                let clean = !job.kind.is_step() || !self.machines[at].is_member();
                JobOutcome::Failed { cause: "ApiServerUnreachable".into(), message, clean }
            }
        };
        let (impact, machine) = (Impact::of(&job), &mut self.machines[at]);
        let report = Report { attempt, ..Report::new(job.node.clone(), job.id.clone(), outcome) };
        let task = Task { job, ticks_left: if impact == Impact::None { 1 } else { DISRUPTION_TICKS }, report };
        if impact == Impact::Restart {
            // After a reboot, the agent starts before the kubelet and etcd.
            machine.downtime = DISRUPTION_TICKS + u8::from(task.reboots());
            machine.booting = if task.reboots() { self.boot_ticks } else { 0 };
            if task.succeeds() {
                machine.faults.remove(&Fault::HungKubelet);
            }
        }
        machine.task = Some(task);
        self.report(at);
    }

    fn delivered(&self, at: usize, generation: &Generation) -> (ClusterFile, NodeConfiguration) {
        let contents = generations::open(&self.sealer, self.cluster(), generation).unwrap();
        let applied = self.cluster().configuration_of(self.node(at).unwrap(), generation).unwrap();
        (ClusterFile::of(&generation.settings, &contents), applied)
    }

    fn execute(&mut self, at: usize, job: &Job) -> Result<(), String> {
        let Machine { disk, boots, name, .. } = &mut self.machines[at];
        match (job.kind, job.argument()) {
            (JobKind::Restore, _) => self.restore(at),
            (kind, _) if kind.is_step() => return self.join(at, kind),
            (_, JobArgument::Snapshot(snapshot)) => return self.take_snapshot(at, &snapshot.id),
            (JobKind::InstallOs, _) if disk.has_joined && Impact::of(job) != Impact::Wipe => {
                return Err(format!(
                    "the disk is not empty. To destroy the data, run `muster node wipe-disk {name} {DISK}`"
                ));
            }
            (JobKind::InstallOs | JobKind::Decommission, _) => *disk = Disk::default(),
            (JobKind::StopControlPlane, _) => *disk = Disk { host: disk.host.clone(), ..Disk::default() },
            (JobKind::LeaveControlPlane, _) => disk.has_left = true,
            (JobKind::RenewCertificates, _) => disk.certificates = Certificates::Valid,
            (JobKind::ReconcileControlPlane, _) => disk.lacks_ca = false,
            (JobKind::ReissueKubeletCertificate, _) => disk.kubelet_expired = false,
            (JobKind::Reboot, _) => *boots += 1,
            _ if job.has_trial_start() => return self.try_api_server(at),
            (kind, _) if kind.updates_pki() => return self.update_pki(at, kind),
            (JobKind::PrepareHost | JobKind::UpdateHost, _) => return self.configure_host(at, job),
            (JobKind::UpdateKubelet | JobKind::ConvertKubelet | JobKind::UpdateControlPlane, argument) => {
                return self.update(at, job.kind, argument);
            }
            _ => {}
        }
        Ok(())
    }

    fn configure_host(&mut self, at: usize, job: &Job) -> Result<(), String> {
        let number = job.argument().update_target().unwrap().generation;
        let settings = &self.cluster().configuration.generation(number).ok_or("the generation is gone")?.settings;
        let host = (settings.for_host("", "", &[]).sysctls["vm.a"].as_u64().unwrap_or(0), settings.host_digest("", ""));
        let disk = &mut self.machines[at].disk;
        disk.host = host;
        if job.kind == JobKind::UpdateHost {
            disk.applied.host_generation = number;
        }
        Ok(())
    }

    fn join(&mut self, at: usize, kind: JobKind) -> Result<(), String> {
        if self.machines[at].disk.has_joined {
            return Ok(());
        } else if kind != JobKind::Init && !self.has_quorum() {
            return Err("the cluster does not answer".to_owned());
        }
        if matches!(kind, JobKind::Init | JobKind::JoinPrepare | JobKind::JoinWorker) {
            let (content, applied) = self.delivered(at, &self.cluster().configuration.published);
            self.machines[at].disk = Disk {
                content,
                applied,
                host: self.machines[at].disk.host.clone(),
                trust: Trust::of_join(self.cluster(), &self.machines[at]),
                ..Disk::default()
            };
        }
        if kind != JobKind::JoinPrepare {
            self.start_components(at, &self.cluster().spec.kubernetes.version.clone());
        }
        Ok(())
    }

    /// Starts the kubelet of machine `at`, and on a control plane also the API server and a new etcd member.
    fn start_components(&mut self, at: usize, version: &str) {
        let (id, machine) = (self.next_serial().to_string(), &mut self.machines[at]);
        (machine.disk.has_joined, machine.disk.kubelet_version) = (true, version.to_owned());
        if machine.is_control_plane {
            (machine.disk.member, machine.disk.api_server_version) = (Some(id.clone()), version.to_owned());
            let peer_urls = vec![format!("https://{}:2380", machine.address)];
            self.world.etcd.push(EtcdMember { id, name: machine.name.clone(), peer_urls, learner: false });
        }
    }

    fn restore(&mut self, at: usize) {
        let target = self.cluster().restore.as_ref().unwrap().target.clone();
        self.check_restore(at, target.id, target.revision);
        self.machines.iter_mut().for_each(|it| it.disk.is_superseded = it.disk.member.is_some());
        let snapshot = self.cluster().snapshots.kept.iter().find(|it| it.number == target.snapshot).unwrap();
        let (data, Disk { content, applied, api_server_version, .. }) = self.snapshots[&snapshot.key.id].clone();
        (self.data, self.world.etcd) = (data, Vec::new());
        self.machines[at].disk = Disk {
            content,
            applied,
            host: self.machines[at].disk.host.clone(),
            trust: Trust::of(self.cluster()),
            ..Disk::default()
        };
        self.start_components(at, &api_server_version);
    }

    fn take_snapshot(&mut self, at: usize, id: &str) -> Result<(), String> {
        let machine = &self.machines[at];
        if !(machine.is_up() && self.has_quorum()) {
            return Err("etcd does not answer".to_owned());
        }
        self.snapshots.insert(id.to_owned(), (self.data.clone(), machine.disk.clone()));
        let content = SnapshotContent {
            bytes: 100,
            sha256: Digest([5; 32]),
            revision: self.world.now_ms,
            kubernetes_version: machine.disk.api_server_version.clone(),
            etcd_version: "3.6.5".into(),
            simulated: false,
            stale_pki: Vec::new(),
            identity: self.data.identity(),
        };
        let (node, id) = (machine.id.clone(), id.to_owned());
        self.propose(RecordSnapshot { node, id, content, server: 1, ceiling_bytes: 1 << 30 });
        Ok(())
    }

    fn update(&mut self, at: usize, kind: JobKind, argument: &JobArgument) -> Result<(), String> {
        let target = argument.update_target().cloned().unwrap_or_default();
        let delivered = self.cluster().configuration.generation(target.generation).map(|it| self.delivered(at, it));
        let disk = &mut self.machines[at].disk;
        let before = disk.content.clone();
        match (kind, delivered) {
            _ if !disk.has_joined => return Err("the node has not joined".to_owned()),
            (JobKind::UpdateKubelet, _) if target.generation == 0 => disk.kubelet_version = target.version,
            (_, _) if target.generation == 0 => {
                (disk.api_server_version, disk.certificates) = (target.version, Certificates::Valid);
            }
            (_, None) => {}
            (JobKind::UpdateKubelet | JobKind::ConvertKubelet, Some((content, applied))) => {
                (disk.content.max_pods, disk.applied.kubelet) = (content.max_pods, applied.kubelet);
            }
            (_, Some((content, applied))) => {
                before.parse_encryption().check_change(&content.parse_encryption(), &target.cleared_keys)?;
                disk.content = ClusterFile { max_pods: before.max_pods, ..content };
                disk.applied.control_plane = applied.control_plane;
            }
        }
        disk.updates += u32::from(disk.content != before);
        Ok(())
    }
}
