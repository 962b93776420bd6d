//! The agents. Each reports its machine, and does a job within one tick.

use muster_cluster::{JobArgument, configuration::NodeConfiguration};
use muster_state::{
    command::{ApproveNode, RecordSnapshot},
    record::{Attachment, Generation, Job, JobInput, SnapshotContent},
    testing::{failed, mk_enrol, mk_hello},
};

use super::*;
use crate::maintenance::generations;

pub(super) const STREAM: Attachment = Attachment { server: 1, start: 1, stream: 1 };

impl Model {
    fn node(&self, at: usize) -> &Node {
        &self.world.state.nodes[&self.machines[at].id]
    }

    /// Connects the agent of machine `at`, and reports what has changed on it.
    pub(super) fn report(&mut self, at: usize) {
        if !self.machines[at].is_connected {
            return;
        } else if !self.node(at).has_verified_key() {
            self.enrol_again(at);
        }
        let (machine, node) = (&self.machines[at], self.node(at));
        let NodeConfiguration { control_plane, kubelet, .. } = &machine.applied;
        let has_keys = machine.is_control_plane && !machine.content.encryption.is_empty();
        let preflight = Preflight {
            generation: control_plane.generation.max(kubelet.generation),
            control_plane_digest: control_plane.digest.clone(),
            kubelet_digest: kubelet.digest.clone(),
            has_encryption_config: has_keys,
            encryption_keys: if has_keys { machine.content.parse_encryption().fingerprints() } else { Vec::new() },
            ..node.preflight.clone().unwrap()
        };
        if node.attached.is_none() || node.preflight.as_ref() != Some(&preflight) {
            let hello = RecordHello { preflight, ..mk_hello(&node.id, node.facts.clone(), Some(STREAM)) };
            self.world.attached.insert(hello.node.clone());
            self.world.state.apply_command(self.world.now_ms, hello).unwrap();
        }
    }

    /// Enrols a machine after a fleet restore, and approves it in place of its record.
    fn enrol_again(&mut self, at: usize) {
        let candidate = format!("again-{}", self.next_serial());
        let (node, now_ms) = (self.node(at).clone(), self.world.now_ms);
        let facts = Facts { was_node: node.id.to_string(), ..node.facts.clone() };
        let state = &mut self.world.state;
        let pending = state.apply_command(now_ms, Enrol { facts, ..mk_enrol(&candidate, None) }).unwrap().node;
        let place = node.placement().unwrap();
        let approval = ApproveNode::in_place_of(&state.nodes[&pending], place);
        state.apply_command(now_ms, ApproveNode { name: Some(place.name.clone()), replace: true, ..approval }).unwrap();
    }

    /// Does the next join step and the open jobs of machine `at`.
    pub(super) fn work(&mut self, at: usize) {
        if !self.machines[at].is_connected {
            return;
        }
        self.join(at);
        for job in self.node(at).open_jobs().cloned().collect::<Vec<Job>>() {
            let outcome = self.execute(at, &job).map_or_else(|why| failed(&why), |()| done(None));
            self.report(at);
            self.propose(Report::new(job.node, job.id, outcome));
        }
    }

    fn delivered(&self, at: usize, generation: &Generation) -> (ClusterFile, NodeConfiguration) {
        let contents = generations::open(&self.sealer, self.cluster(), generation).unwrap();
        let applied = self.cluster().configuration_of(self.node(at), generation).unwrap();
        (ClusterFile::of(&generation.settings, &contents), applied)
    }

    fn join(&mut self, at: usize) {
        let (id, node) = (self.machines[at].id.clone(), self.node(at));
        let step = node.current_step().filter(|step| step.is_open() && self.world.state.may_run(node, step.kind));
        let Some(kind) = step.map(|step| step.kind) else { return };
        if kind == JobKind::Restore {
            let number = self.cluster().restore.as_ref().unwrap().target.snapshot;
            let snapshot = self.cluster().snapshots.kept.iter().find(|it| it.number == number).unwrap();
            let (data, taker) = self.snapshots[&snapshot.key.id].clone();
            let member = EtcdMember { id: "1".into(), name: node.label(), peer_urls: Vec::new(), learner: false };
            (self.data, self.world.etcd) = (data, vec![member]);
            (self.machines[at].content, self.machines[at].applied) = (taker.content, taker.applied);
        } else if !self.machines[at].is_running && self.machines[at].content == ClusterFile::default() {
            (self.machines[at].content, self.machines[at].applied) =
                self.delivered(at, &self.cluster().configuration.published);
        }
        let is_started = matches!(kind, JobKind::Init | JobKind::Restore | JobKind::JoinEtcd | JobKind::WaitReady);
        self.machines[at].is_running |= is_started || !self.machines[at].is_control_plane;
        self.report(at);
        self.world.step(&id);
    }

    fn execute(&mut self, at: usize, job: &Job) -> Result<(), String> {
        match (&job.input, job.task()) {
            (JobInput::Maintenance(argument), _) => return self.update(at, job.kind, argument),
            (_, Some(JobArgument::Snapshot(snapshot))) => {
                self.snapshots.insert(snapshot.id.clone(), (self.data.clone(), self.machines[at].clone()));
                let content = SnapshotContent {
                    bytes: 100,
                    sha256: Digest([5; 32]),
                    revision: self.world.now_ms,
                    kubernetes_version: VERSION.into(),
                    etcd_version: "3.6.5".into(),
                    simulated: true,
                    stale_pki: Vec::new(),
                    identity: Default::default(),
                };
                let (node, id) = (job.node.clone(), snapshot.id.clone());
                self.propose(RecordSnapshot { node, id, content, server: 1, ceiling_bytes: 1 << 30 });
            }
            _ if job.kind == JobKind::StopControlPlane => self.machines[at] = Machine::new(self.node(at)),
            _ => {}
        }
        Ok(())
    }

    fn update(&mut self, at: usize, kind: JobKind, argument: &JobArgument) -> Result<(), String> {
        let target = argument.update_target().cloned().unwrap_or_default();
        let Some(generation) = self.cluster().configuration.generation(target.generation) else { return Ok(()) };
        let (content, applied) = self.delivered(at, generation);
        let machine = &mut self.machines[at];
        let before = machine.content.clone();
        if !machine.is_running {
            return Err("the node has not joined".to_owned());
        } else if kind == JobKind::UpdateKubelet {
            (machine.content.max_pods, machine.applied.kubelet) = (content.max_pods, applied.kubelet);
        } else if kind == JobKind::UpdateControlPlane {
            before.parse_encryption().check_change(&content.parse_encryption(), &target.cleared_keys)?;
            machine.content = ClusterFile { max_pods: before.max_pods, ..content };
            machine.applied.control_plane = applied.control_plane;
        }
        machine.updates += u32::from(machine.content != before);
        Ok(())
    }
}
