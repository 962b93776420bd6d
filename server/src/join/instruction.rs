//! Computes the work that a node's agent must do now (its [`Instruction`]), as a pure function of
//! the state. The result contains no secrets.

use muster_kubeadm::config::certificate_lifetime;
use muster_model::certificates::{DEFAULT_LIFETIME_MS, RenewalSettings};
use muster_model::{JobArgument, Requirements};
use muster_state::{
    JobId, NodeId, Phase, State,
    record::{Cluster, Job, JobKind, JobState, KeyAlgorithm, Origin},
};

/// The current desired work for a node's agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Instruction {
    /// The number of the node's current attempt to join its cluster.
    pub attempt: u32,
    /// The node's name, which is assigned when the node is admitted to a cluster. Empty until then.
    pub node_name: String,
    /// Name of the node's cluster.
    pub cluster: String,
    /// The cluster's Kubernetes version.
    pub kubernetes_version: String,
    /// The node's lifecycle phase.
    pub phase: Phase,
    /// Description of what the node is waiting for.
    pub message: String,
    /// Whether the node is quarantined (locked), so the agent must start no new jobs.
    pub hold: bool,
    /// Whether all join steps have succeeded.
    pub complete: bool,
    /// The node's jobs. Its join steps come first, in order, followed by any other unfinished jobs.
    pub jobs: Vec<InstructionJob>,
    /// IDs of the Muster servers that have been removed.
    pub removed_servers: Vec<u64>,
    /// The cluster settings that the agent's preflight checks test the machine against, such as the
    /// Kubernetes version. `None` from the end of the join until the node is removed, and for
    /// simulated machines.
    pub requirements: Option<Requirements>,
    /// Whether the agent should create a key that identifies the machine across reboots, and store
    /// it in the firmware. Applies only to machines without a TPM.
    pub wants_firmware_key: bool,
    /// Whether the agent should relay connections from the Muster servers to the cluster's
    /// Kubernetes API.
    pub wants_tunnel: bool,
    /// Whether the agent must renew its keys now, because they may have been copied.
    pub wants_new_keys: bool,
    /// The virtual IPs for which the node must run keepalived.
    pub virtual_ips: Vec<muster_model::virtual_ip::Instance>,
}

/// One job of an [`Instruction`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InstructionJob {
    /// The job's ID.
    pub id: JobId,
    /// The kind of work to do.
    pub kind: JobKind,
    /// The job's non-secret input.
    pub argument: JobArgument,
    /// Whether the job has a payload.
    has_payload: bool,
    /// Whether the agent may run the job now. It is `false` while the job waits for an earlier job
    /// or a lock, while the node is quarantined, and while its payload is withheld.
    pub open: bool,
    /// Whether the job's success has been committed.
    pub done: bool,
}

impl InstructionJob {
    /// Checks whether the job is runnable and needs a payload (files, objects or secrets) sent with
    /// it.
    pub fn needs_payload(&self) -> bool {
        self.has_payload && self.open && !self.done
    }
}

/// Returns the job's argument without the permission to remove encryption keys. The job stays open, because
/// it may have to finish or roll back a change that it has begun.
fn without_cleared_keys(job: &Job) -> JobArgument {
    let mut target = job.argument().update_target().cloned().unwrap_or_default();
    target.cleared_keys.clear();
    JobArgument::Update(Box::new(target))
}

/// Returns the work that the agent of node `id` must do now, or `None` if the node does not exist.
pub fn for_node(state: &State, id: &NodeId) -> Option<Instruction> {
    let node = state.nodes.get(id)?;
    let placement = node.placement();
    let cluster = placement.and_then(|placement| state.clusters.get(&placement.cluster));
    let spec = cluster.map(|cluster| &cluster.spec);
    let complete = !node.steps.is_empty() && node.steps.iter().all(|step| step.state == JobState::Done);
    // A reset needs the container runtime's socket, the Pod subnet and the other etcd members.
    let is_removed = node.maintenance.removal.is_some();
    let checks = cluster.zip(placement).filter(|_| (!complete || is_removed) && !node.simulated);
    let makes_certificates = |kind: JobKind| {
        kind == JobKind::RenewCertificates || (kind.ends_join() && kind != JobKind::Restore && node.is_control_plane())
    };
    let restore = cluster.and_then(|cluster| cluster.restore.as_ref()).filter(|restore| restore.node == *id);
    let argument = |job: &Job| match (cluster, restore) {
        (Some(cluster), _) if makes_certificates(job.kind) => JobArgument::Renewal(renewal_settings(cluster)),
        (_, Some(restore)) if job.kind == JobKind::Restore => JobArgument::Restore(restore.target.clone()),
        (Some(cluster), _) if cluster.have_cleared_keys_expired(job, state.now_ms) => without_cleared_keys(job),
        _ if job.kind == JobKind::PreparePatch => state.patch_download_argument(node, job),
        _ => job.argument().clone(),
    };
    let may_receive = state.why_secrets_are_withheld(node).is_none();
    let to_instruction_job = |job: &Job| InstructionJob {
        id: job.id.clone(),
        kind: job.kind,
        argument: argument(job),
        has_payload: super::payload::is_needed(job),
        open: state.is_due(node, job) && (may_receive || !super::payload::is_needed(job)),
        done: job.state == JobState::Done,
    };
    Some(Instruction {
        attempt: node.attempt,
        node_name: placement.map(|placement| placement.name.to_string()).unwrap_or_default(),
        cluster: spec.map(|spec| spec.name.clone()).unwrap_or_default(),
        kubernetes_version: spec.map(|spec| spec.kubernetes.version.clone()).unwrap_or_default(),
        phase: node.phase,
        message: node.message.to_string(),
        hold: node.locked.is_some(),
        complete,
        jobs: node.steps.iter().chain(node.open_jobs()).map(to_instruction_job).collect(),
        wants_firmware_key: state.wants_firmware_key(node),
        wants_tunnel: node.wants_tunnel(),
        wants_new_keys: node.locked.is_none() && state.forced_renewals_left(node) > 0,
        virtual_ips: cluster.map(|cluster| state.virtual_ip_instances(cluster, node)).unwrap_or_default(),
        removed_servers: state.removed_servers().collect(),
        requirements: checks
            .map(|(cluster, placement)| super::requirements::with_peers(state, cluster, node, placement)),
    })
}

/// Returns the key algorithm and lifetime for new certificates, from the cluster file. If the file
/// sets no lifetime, the default is used for a cluster that Muster created. For an imported
/// cluster, the lifetime is left unset.
fn renewal_settings(cluster: &Cluster) -> RenewalSettings {
    let fields = &cluster.spec.kubeadm;
    let life_ms = certificate_lifetime(fields).and_then(|life| u64::try_from(life.as_millis()).ok());
    // In kubeadm, this feature gate overrides `encryptionAlgorithm`.
    let by_gate = (fields.cluster["featureGates"]["PublicKeysECDSA"] == true).then_some(KeyAlgorithm::EcdsaP256);
    RenewalSettings {
        key_algorithm: by_gate.or(cluster.spec.key_algorithm),
        life_ms: life_ms.or((cluster.origin == Origin::Created).then_some(DEFAULT_LIFETIME_MS)),
    }
}
