//! The lists of passes that make up upgrades, configuration changes, conversions and CA rotations.

use muster_state::{disruption::Disruption, maintenance::record::Stage, record::JobKind};

/// One job on a set of nodes, followed by a gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Pass {
    /// The nodes that run the job if they need it.
    pub nodes: Nodes,
    /// The job. `None` if the pass only waits for its gate.
    pub job: Option<JobKind>,
    /// The disruption with which the pass begins on each node. [`Disruption::Evict`] starts a
    /// maintenance cycle, which drains the node before the job.
    pub disruption: Option<Disruption>,
    /// What must hold once no node needs the job, before the next pass begins.
    pub gate: Option<Gate>,
    /// Whether a node that joins after the pass has ended must still run the job.
    pub includes_late_nodes: bool,
}

/// The nodes of a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Nodes {
    /// All nodes, as many at a time as the disruption policy allows.
    All,
    /// The control planes, one after another in the order of their domains and names. An interrupted
    /// one is therefore picked again.
    ControlPlanes,
    /// The workers, as many at a time as the disruption policy allows.
    Workers,
    /// One canary in each pool, one pool after another and workers first. The rest of a pool follows
    /// its canary, as many at a time as the disruption policy allows.
    CanariesFirst,
}

/// A condition that ends a pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gate {
    /// etcd is healthy and can be upgraded, and a virtual IP that the nodes will use is configured.
    Preconditions,
    /// The policy would let a control plane restart, as far as pauses and windows are concerned.
    Schedule,
    /// The cluster gate and the DNS gate hold.
    Cluster,
    /// An etcd snapshot has been taken.
    Snapshot,
    /// All etcd members are healthy, and compatible with the Kubernetes version.
    Etcd,
    /// The API servers report the new version, and settings that kubeadm reverted are restored.
    Settings,
    /// kubeadm's ConfigMaps and kube-proxy have the new configuration.
    Published,
}

impl Pass {
    /// Creates a pass that runs `job` on `nodes` without draining them. It does not compile unless the job declares
    /// how its goal is observed.
    const fn new(nodes: Nodes, job: JobKind) -> Self {
        assert!(job.effect().is_some(), "the job of a pass needs an effect");
        Self { nodes, job: Some(job), disruption: Disruption::of(job), gate: None, includes_late_nodes: false }
    }

    const fn wait_for(gate: Gate) -> Self {
        Self { nodes: Nodes::All, job: None, disruption: None, gate: Some(gate), includes_late_nodes: false }
    }

    const fn until(self, gate: Gate) -> Self {
        Self { gate: Some(gate), ..self }
    }

    const fn drained(self) -> Self {
        Self { disruption: Some(Disruption::Evict), ..self }
    }

    const fn with_late_nodes(self) -> Self {
        Self { includes_late_nodes: true, ..self }
    }
}

const PREPARE: Pass = Pass::new(Nodes::All, JobKind::PrepareUpdate).with_late_nodes().until(Gate::Schedule);
const CONTROL_PLANES: Pass = Pass::new(Nodes::ControlPlanes, JobKind::UpdateControlPlane).with_late_nodes();
const KUBELETS: Pass = Pass::new(Nodes::All, JobKind::UpdateKubelet).drained();
/// The part of a rotation's last job that may overlap the control planes' jobs.
pub(super) const WORKER_KEYS: Pass = Pass::new(Nodes::Workers, JobKind::UpdateKubeletPki);

/// The passes for one Kubernetes version, each with the stage that users see while it runs.
pub const UPGRADE: &[(Stage, Pass)] = &[
    (Stage::Check, Pass::wait_for(Gate::Preconditions)),
    (Stage::Prepare, PREPARE),
    (Stage::Snapshot, Pass::wait_for(Gate::Snapshot)),
    (Stage::Etcd, Pass::new(Nodes::ControlPlanes, JobKind::UpgradeEtcd).until(Gate::Etcd)),
    (Stage::ControlPlanes, CONTROL_PLANES),
    (Stage::Settings, Pass::wait_for(Gate::Settings)),
    (Stage::Kubelets, KUBELETS),
];

/// The passes for one configuration generation.
pub const CONFIGURATION: &[(Stage, Pass)] = &[
    (Stage::Check, Pass::wait_for(Gate::Preconditions)),
    (Stage::Hosts, Pass::new(Nodes::CanariesFirst, JobKind::UpdateHost).with_late_nodes()),
    (Stage::Prepare, PREPARE),
    (Stage::Snapshot, Pass::wait_for(Gate::Snapshot)),
    (Stage::Etcd, Pass::wait_for(Gate::Etcd)),
    (Stage::ControlPlanes, CONTROL_PLANES),
    (Stage::Settings, Pass::wait_for(Gate::Settings)),
    (Stage::Kubelets, Pass::new(Nodes::ControlPlanes, JobKind::UpdateKubeconfigs)),
    (Stage::Kubelets, Pass::new(Nodes::All, JobKind::UpdateKubeconfigs)),
    (Stage::Kubelets, KUBELETS),
    (Stage::Publish, Pass::wait_for(Gate::Published)),
];

/// The passes for the generation that converts a cluster to kubeadm's layout. The API servers move to their local etcd
/// members only once all members are static Pods. No node is drained.
pub const CONVERSION: &[(Stage, Pass)] = &[
    (Stage::Check, Pass::wait_for(Gate::Preconditions)),
    (Stage::Prepare, PREPARE),
    (Stage::Snapshot, Pass::wait_for(Gate::Snapshot)),
    (Stage::Etcd, Pass::new(Nodes::ControlPlanes, JobKind::ConvertEtcd).with_late_nodes()),
    (Stage::ControlPlanes, CONTROL_PLANES),
    (Stage::Kubelets, Pass::new(Nodes::CanariesFirst, JobKind::ConvertKubelet)),
    (Stage::Publish, Pass::wait_for(Gate::Published)),
];

/// The passes for one change of the cluster's signing keys. An undo and a replacement without an overlap
/// skip the first, because they may be what repairs the cluster.
pub const CA_ROTATION: &[(Stage, Pass)] = &[
    (Stage::Check, Pass::wait_for(Gate::Cluster)),
    (Stage::Check, Pass::wait_for(Gate::Schedule)),
    (Stage::ControlPlanes, Pass::new(Nodes::ControlPlanes, JobKind::UpdateControlPlanePki).with_late_nodes()),
    (Stage::Kubelets, Pass::new(Nodes::All, JobKind::UpdateKubeletPki).with_late_nodes()),
    (Stage::Publish, Pass::wait_for(Gate::Published)),
];
