//! What one node must do now, as a pure function of the state. No secret is in it.

use muster_cluster::Requirements;
use muster_cluster::certificates::{DEFAULT_LIFE_MS, RenewalSettings};
use muster_kubeadm::config::certificate_lifetime;
use muster_state::{
    JobId, NodeId, Phase, State,
    record::{Cluster, Job, JobInput, JobKind, JobState, KeyAlgorithm, Origin},
};

/// The current instruction of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Instruction {
    /// Attempt of the join.
    pub attempt: u32,
    /// Frozen node name; empty until admitted.
    pub node_name: String,
    /// Name of the cluster.
    pub cluster: String,
    /// Its Kubernetes version.
    pub kubernetes_version: String,
    /// Where the node is.
    pub phase: Phase,
    /// What is waited for.
    pub message: String,
    /// Run nothing new.
    pub hold: bool,
    /// All is done.
    pub complete: bool,
    /// Steps of the attempt in order, then tasks and orders that have not ended.
    pub jobs: Vec<JobOf>,
    /// Muster's servers that were removed, by number.
    pub removed_servers: Vec<u64>,
    /// For its preflight checks, until all is done. A rehearsed machine makes none.
    pub requirements: Option<Requirements>,
    /// Without a TPM it is to make a lasting key in its firmware's variables.
    pub wants_firmware_key: bool,
    /// Its agent is to offer tunnels.
    pub wants_tunnel: bool,
}

/// One job of an instruction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobOf {
    /// Its id.
    pub id: JobId,
    /// The kind of work that the agent is to do.
    pub kind: JobKind,
    /// Step, task or order.
    pub input: JobInput,
    /// For a job that makes the certificates of a control plane. In a join only a rehearsal reads
    /// them: kubeadm has them from its own configuration.
    pub certificates: Option<RenewalSettings>,
    /// The agent may run it now; a closed job waits for an earlier one, a permit, or the node's
    /// unlocking. What it needs is released when it is open, and not before.
    pub open: bool,
    /// Its success is committed.
    pub done: bool,
}

impl JobOf {
    /// Something has to be sent along: files, objects, secrets.
    pub fn needs_payload(&self) -> bool {
        super::payload::is_needed(self.kind) && self.open && !self.done
    }
}

/// The instruction for a node; `None` if there is no such node.
pub fn of(state: &State, id: &NodeId) -> Option<Instruction> {
    let node = state.nodes.get(id)?;
    let place = node.placement();
    let cluster = place.and_then(|place| state.clusters.get(&place.cluster));
    let spec = cluster.map(|cluster| &cluster.spec);
    let complete = !node.steps.is_empty() && node.steps.iter().all(|step| step.state == JobState::Done);
    let checks = cluster.zip(place).filter(|_| !complete && !node.rehearsed);
    let makes_certificates =
        |kind: JobKind| kind == JobKind::RenewCertificates || (kind.ends_join() && node.is_control_plane());
    let told = |job: &Job| JobOf {
        id: job.id.clone(),
        kind: job.kind,
        input: job.input.clone(),
        certificates: cluster.filter(|_| makes_certificates(job.kind)).map(renewal_settings),
        open: state.is_due(node, job),
        done: job.state == JobState::Done,
    };
    Some(Instruction {
        attempt: node.attempt,
        node_name: place.map(|place| place.name.to_string()).unwrap_or_default(),
        cluster: spec.map(|spec| spec.name.clone()).unwrap_or_default(),
        kubernetes_version: spec.map(|spec| spec.kubernetes.version.clone()).unwrap_or_default(),
        phase: node.phase,
        message: node.message.clone(),
        hold: node.locked.is_some(),
        complete,
        jobs: node.steps.iter().chain(node.open_jobs()).map(told).collect(),
        wants_firmware_key: state.wants_firmware_key(node),
        wants_tunnel: node.may_tunnel(),
        removed_servers: state.removed_servers().collect(),
        requirements: checks.map(|(cluster, place)| super::requirements::with_peers(state, cluster, node, place)),
    })
}

/// What the cluster file says about new certificates. An imported cluster may have settings that
/// its file does not repeat, so nothing is assumed for it.
fn renewal_settings(cluster: &Cluster) -> RenewalSettings {
    let fields = &cluster.spec.kubeadm;
    let life_ms = certificate_lifetime(fields).and_then(|life| u64::try_from(life.as_millis()).ok());
    // For kubeadm this feature gate wins over `encryptionAlgorithm`.
    let by_gate = (fields.cluster["featureGates"]["PublicKeysECDSA"] == true).then_some(KeyAlgorithm::EcdsaP256);
    RenewalSettings {
        key_algorithm: by_gate.or(cluster.spec.key_algorithm),
        life_ms: life_ms.or((cluster.origin == Origin::Created).then_some(DEFAULT_LIFE_MS)),
    }
}
