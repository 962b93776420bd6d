//! The fixed set of jobs that an agent can run, shared by the state machine, server, CLI and agent.
//! See CONTRIBUTING.md for how to add a kind.

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString, IntoStaticStr, VariantArray};

use crate::{
    certificates::RenewalSettings,
    install::OsInstall,
    maintenance::upgrade::Target,
    restore::{RestoreTarget, SnapshotJob},
    snapshot_copy::CopyJob,
    virtual_ip::Requirement,
};

/// The operation that a job performs. The wire format and the CLI use the kebab-case name. Add new
/// kinds at the end, because [`JobKinds`] stores kinds by position.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    Display,
    EnumString,
    IntoStaticStr,
    VariantArray,
)]
#[strum(serialize_all = "kebab-case")]
pub enum JobKind {
    /// Runs `kubeadm init`.
    Init,
    /// Runs the phases of a control plane `kubeadm join` that come before the etcd member is added.
    JoinPrepare,
    /// Runs the etcd phase of a control plane join.
    JoinEtcd,
    /// Runs the phases of a control plane `kubeadm join` that come after the etcd member is added.
    JoinFinish,
    /// Runs a complete control plane join in one kubeadm invocation.
    JoinWhole,
    /// Joins a worker.
    JoinWorker,
    /// Waits until the machine's Node is Ready.
    WaitReady,
    /// Runs `kubeadm reset` and removes the files that Muster wrote.
    Reset,
    /// Reruns the preflight checks and reports the current versions and findings.
    Inspect,
    /// Renews a control plane node's certificates and restarts the components that do not reload
    /// them.
    RenewCertificates,
    /// Takes a snapshot of the local etcd member, verifies it and uploads it to the servers.
    TakeSnapshot,
    /// Verifies that the machine already runs its Node in the cluster. Runs instead of a join.
    Adopt,
    /// Restores the CA certificates that kubeadm removed from a control plane node's kubeconfigs.
    ReconcileControlPlane,
    /// Downloads and verifies the binaries and images of an upgrade's target Kubernetes version,
    /// without changing running components.
    PrepareUpdate,
    /// Changes the image of the local etcd member without changing the Kubernetes version.
    UpgradeEtcd,
    /// Upgrades a control plane node's static Pods, but not its kubelet.
    UpdateControlPlane,
    /// Upgrades the kubelet and waits until the Node is Ready at the new version.
    UpdateKubelet,
    /// Reboots the machine.
    Reboot,
    /// Reports the problems that `PrepareUpdate` would have, without downloading binaries or images.
    /// Changes only the caches of package lists.
    CheckUpdate,
    /// Downloads and verifies an etcd snapshot, and restores it into a staging directory, without
    /// changing running components.
    PrepareRestore,
    /// Stops a control plane that a restore supersedes, and moves its etcd data and files aside.
    StopControlPlane,
    /// Starts a control plane on the data that `PrepareRestore` staged. Runs instead of a join.
    Restore,
    /// Restarts the kubelet. Containers keep running. In a restore, the kubelet must register its Node again.
    RestartKubelet,
    /// Deletes what `PrepareRestore` staged for a restore that was abandoned.
    DiscardRestore,
    /// Switches the node's kubeconfigs to a new control plane endpoint, and restarts the components
    /// that use them. Other containers keep running.
    UpdateKubeconfigs,
    /// Checks that a control plane node can hold a virtual IP, without changing the node.
    CheckVirtualIp,
    /// Takes a control plane node out of service: hands over etcd's leadership and the virtual IP,
    /// and stops the API server, the controller manager and the scheduler. etcd keeps running,
    /// unless the argument is [`RemovalMode::RemoveMember`].
    LeaveControlPlane,
    /// Resets a machine that is removed from its cluster, and deletes its Pod network's state.
    Decommission,
    /// Installs the container runtime, kubeadm, the kubelet and their images before a join.
    InstallSoftware,
    /// Writes an OS image to a disk, copies the agent and its identity there, and reboots.
    InstallOs,
    /// Returns the components of a control plane node that are down to the files that Muster last
    /// applied. Needs no API server.
    RepairControlPlane,
    /// Does the part of `PrepareUpdate` that cannot wait for a worker's turn: fetches kubeadm and the
    /// images, and runs the checks that need no other new binary.
    PrepareImages,
    /// Imports the images of a bundle that has changed since the node installed it.
    ImportImages,
    /// Replaces the kubelet's expired or damaged client certificate with one that a server signs,
    /// and the other credential files that keep the kubelet from starting.
    ReissueKubeletCertificate,
    /// Applies the host settings before a join.
    PrepareHost,
    /// Applies changed host settings to a node, and rolls them back if that fails. Containers keep running.
    UpdateHost,
    /// Downloads OS updates and a replaced bundle's runtime, without installing them.
    PreparePatch,
    /// Installs what `PreparePatch` has downloaded, and reports whether a reboot must follow.
    Patch,
    /// Gives a control plane the keys of a CA rotation, reissues its certificates and restarts its static Pods.
    UpdateControlPlanePki,
    /// Gives a kubelet the CAs of a rotation and a certificate from the current one, and restarts it.
    UpdateKubeletPki,
    /// Replaces the agent with a signed, newer release that has shown that it can connect.
    UpgradeAgent,
    /// Compacts etcd, defragments the local member, and clears the `NOSPACE` alarm once all members have room.
    DefragmentEtcd,
    /// Starts etcd and an API server on a stored etcd snapshot, isolated from the live cluster. Any other job on the
    /// machine ends it.
    RunSnapshotCopy,
    /// Replaces a control plane's etcd service with a static Pod that is the same member, and rolls back if that fails.
    ConvertEtcd,
    /// Gives a node kubeadm's PKI directory and kubelet unit, and rolls back if that fails. Containers keep running.
    ConvertKubelet,
}

/// The non-secret input of a job, from the replicated state to the agent. Secrets travel in the job's
/// sealed payload.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[serde(deny_unknown_fields)]
#[strum(serialize_all = "kebab-case")]
pub enum JobArgument {
    /// The job takes no argument, or has ended and no longer needs it.
    #[default]
    None,
    /// The argument of a user-requested job. For [`JobKind::Reset`], the user who forces the reset.
    /// For [`JobKind::ReissueKubeletCertificate`], the control plane endpoint.
    Text(String),
    /// The software and the configuration to check, install or update to.
    Update(Box<Target>),
    /// The restore that the job is a part of. The job's kind selects the part.
    Restore(RestoreTarget),
    /// The etcd snapshot to take.
    Snapshot(SnapshotJob),
    /// The settings for the certificates that the job issues. In a real join, kubeadm ignores them
    /// and reads its own configuration.
    Renewal(RenewalSettings),
    /// The virtual IP that the node must be able to hold.
    VirtualIp(Box<Requirement>),
    /// The OS image to install, and its disk.
    OsInstall(Box<OsInstall>),
    /// The argument of [`JobKind::Reboot`].
    Reboot {
        /// The boot ID to leave. A machine that has another one does not reboot again.
        boot_id: String,
        /// Set if the cluster's API is down. The job then ends without waiting for the Node.
        undrained: Option<UndrainedReboot>,
    },
    /// What a removal's job does about etcd. Without it, the job leaves the member to the leader.
    Removal(RemovalMode),
    /// The etcd snapshot to run a copy of, and the purpose.
    SnapshotCopy(Box<CopyJob>),
}

impl JobArgument {
    /// Returns the target if the argument is [`Self::Update`].
    pub fn update_target(&self) -> Option<&Target> {
        if let Self::Update(target) = self { Some(target) } else { None }
    }
}

/// How a reboot protects etcd while the cluster's API is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum UndrainedReboot {
    /// A running etcd member stops only if the other members respond.
    KeepQuorum,
    /// The node reboots even if etcd loses quorum.
    Force,
}

/// What the jobs of a node's removal do if the leader cannot remove the node's etcd member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum RemovalMode {
    /// [`JobKind::LeaveControlPlane`] also removes the member.
    RemoveMember,
    /// The cluster's etcd is external, so the job fails on a machine that runs a member.
    ExternalEtcd,
}

/// The path of the kubeadm configuration file used to resume an interrupted control plane join
/// ([`JobKind::JoinWhole`]). The file uses `admin.conf` for cluster discovery, because the
/// bootstrap token may have expired.
pub const RESUME_CONFIG: &str = "/run/muster/resume.yaml";

/// What the running system must show before a job succeeds. The agent reads it by another path than the one that
/// changed the machine. It is displayed as that observation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, VariantArray)]
pub enum Effect {
    /// The images of an update are on the node.
    #[strum(serialize = "the container runtime lists the images")]
    Images,
    /// The control plane runs with its manifests.
    #[strum(serialize = "the components' command lines match their manifests")]
    StaticPods,
    /// The local etcd member runs the requested version.
    #[strum(serialize = "the etcd member reports the version")]
    EtcdVersion,
    /// The control plane has loaded new keys. The leader then tests them on new connections.
    #[strum(serialize = "no component runs since before its keys changed")]
    ControlPlaneKeys,
    /// The kubelet runs the requested version or settings, and would also do so after a reboot.
    #[strum(serialize = "the kubelet reports the change")]
    Kubelet,
    /// The kubelet has loaded its kubeconfig again.
    #[strum(serialize = "a new kubelet process uses /etc/kubernetes/kubelet.conf")]
    Kubeconfig,
    /// The kubelet was restarted.
    #[strum(serialize = "the kubelet is a new process")]
    KubeletRestart,
    /// The host settings hold now, and would also hold after a reboot.
    #[strum(serialize = "the kernel and the container runtime have the settings, and nothing overrides them at boot")]
    HostSettings,
    /// The versions of a patch are downloaded or installed.
    #[strum(serialize = "the package manager lacks none of the versions")]
    Packages,
    /// The agent was replaced. Only the new agent can end the job, after its trial.
    #[strum(serialize = "an agent with the new version has connected")]
    AgentVersion,
    /// The local etcd member was defragmented.
    #[strum(serialize = "the etcd member serves reads, and reports little free space in its database")]
    EtcdDatabase,
    /// A copy of an etcd snapshot has run.
    #[strum(serialize = "an API server on the snapshot has answered")]
    SnapshotCopy,
    /// The etcd service was replaced, and would not start at the next boot.
    #[strum(serialize = "the same etcd member answers from a static Pod, and its service is masked")]
    EtcdPod,
    /// The kubelet reads the files that kubeadm writes, and would also do so after a reboot.
    #[strum(serialize = "the kubelet runs with kubeadm's files and reports the settings")]
    KubeletUnit,
}

/// The category of a job: a join step, cluster-wide work, or work that a user requests on one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobScope {
    /// A step in joining the machine to its cluster. Started by Muster's controller.
    Join,
    /// Work that one machine does on behalf of the whole cluster, such as an upgrade or etcd
    /// snapshot. Started by a server.
    Cluster,
    /// Work on a joined machine, requested by a user.
    Node(SubmissionRules),
}

/// The role that a user needs to submit a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SubmissionRules {
    /// Whether requesting the job always needs the `admin` role. If false, the `approver` role is
    /// enough to run the job on a worker.
    pub needs_administrator: bool,
}

/// A kind of work that only one node per cluster may perform at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Display, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum LockKind {
    /// The lock that a node holds to run `kubeadm init`.
    Init,
    /// The lock that a control plane node holds to add its etcd member.
    EtcdJoin,
    /// The lock that a control plane node holds during a job that may briefly stop its components,
    /// such as an upgrade. It cannot be held at the same time as [`Self::EtcdJoin`].
    ControlPlane,
}

impl JobKind {
    /// All job kinds.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// Returns how the goal of this job is observed. Only a job that has an effect can be a pass of a rollout or a
    /// step of an operation.
    #[must_use]
    pub const fn effect(self) -> Option<Effect> {
        Some(match self {
            Self::PrepareUpdate | Self::PrepareImages => Effect::Images,
            Self::UpdateControlPlane => Effect::StaticPods,
            Self::UpgradeEtcd => Effect::EtcdVersion,
            Self::UpdateControlPlanePki => Effect::ControlPlaneKeys,
            Self::UpdateKubelet => Effect::Kubelet,
            Self::UpdateKubeconfigs | Self::UpdateKubeletPki => Effect::Kubeconfig,
            Self::RestartKubelet => Effect::KubeletRestart,
            Self::PrepareHost | Self::UpdateHost => Effect::HostSettings,
            Self::PreparePatch | Self::Patch => Effect::Packages,
            Self::UpgradeAgent => Effect::AgentVersion,
            Self::DefragmentEtcd => Effect::EtcdDatabase,
            Self::RunSnapshotCopy => Effect::SnapshotCopy,
            Self::ConvertEtcd => Effect::EtcdPod,
            Self::ConvertKubelet => Effect::KubeletUnit,
            _ => return None,
        })
    }

    /// Returns the job kind's [`JobScope`] and its timeout in minutes.
    ///
    /// A join's timeout must be longer than the sum of kubeadm's own timeouts. That sum is 14
    /// minutes for a worker and 23 minutes for a control plane node.
    const fn scope_and_timeout(self) -> (JobScope, u64) {
        match self {
            Self::Init | Self::JoinPrepare | Self::JoinFinish | Self::JoinWhole | Self::Restore => (JobScope::Join, 30),
            Self::JoinEtcd | Self::JoinWorker => (JobScope::Join, 20),
            Self::Reset | Self::Adopt => (JobScope::Join, 5),
            Self::ReissueKubeletCertificate => (JobScope::Cluster, 5),
            // Allows several GB over a slow link, and still ends before the next snapshot is due.
            Self::TakeSnapshot => (JobScope::Cluster, 50),
            // The compaction and the defragmentation may take 10 minutes each.
            Self::DefragmentEtcd => (JobScope::Cluster, 30),
            // Each purpose has a shorter limit: see `CopyJob::limit`.
            Self::RunSnapshotCopy => (JobScope::Cluster, 5 * 60),
            // The download does not resume, and a user can cancel the restore.
            Self::PrepareRestore => (JobScope::Cluster, 6 * 60),
            Self::StopControlPlane | Self::RestartKubelet | Self::DiscardRestore => (JobScope::Cluster, 10),
            // A Node is not Ready until a network plugin is installed, which can take arbitrarily
            // long.
            Self::WaitReady => (JobScope::Join, 24 * 60),
            Self::ReconcileControlPlane | Self::UpgradeAgent => (JobScope::Cluster, 15),
            // Hundreds of machines may each download hundreds of MB from the same source.
            Self::PrepareImages
            | Self::PrepareUpdate
            | Self::ImportImages
            | Self::PreparePatch
            | Self::InstallSoftware
            | Self::InstallOs => (JobScope::Cluster, 60),
            // A user waits for the plan that needs the result.
            Self::CheckUpdate | Self::CheckVirtualIp => (JobScope::Cluster, 1),
            // kubeadm waits 5 minutes for each static Pod, and as long again during a rollback.
            Self::UpgradeEtcd | Self::UpdateControlPlane | Self::Patch | Self::ConvertEtcd => (JobScope::Cluster, 45),
            Self::ConvertKubelet => (JobScope::Cluster, 15),
            Self::UpdateKubelet | Self::UpdateKubeconfigs | Self::Reboot => (JobScope::Cluster, 15),
            Self::RepairControlPlane | Self::UpdateControlPlanePki | Self::UpdateKubeletPki => (JobScope::Cluster, 15),
            // A package may build a kernel module.
            Self::PrepareHost | Self::UpdateHost => (JobScope::Cluster, 45),
            // `kubeadm reset` may take 5 minutes, and is tried twice.
            Self::LeaveControlPlane | Self::Decommission => (JobScope::Cluster, 15),
            Self::Inspect => (JobScope::Node(SubmissionRules { needs_administrator: false }), 5),
            // The kubelet's container restart backoff is up to 5 minutes.
            Self::RenewCertificates => (JobScope::Node(SubmissionRules { needs_administrator: true }), 15),
        }
    }

    /// Returns the job's scope.
    pub const fn scope(self) -> JobScope {
        self.scope_and_timeout().0
    }

    /// Returns the timeout for one run of the job, in milliseconds.
    pub const fn limit_ms(self) -> u64 {
        self.scope_and_timeout().1 * 60_000
    }

    /// Returns the role that a user needs to submit this job, or `None` if users cannot submit it.
    pub const fn submission_rules(self) -> Option<SubmissionRules> {
        if let JobScope::Node(rules) = self.scope() { Some(rules) } else { None }
    }

    /// Returns the cluster-wide lock that a node must hold to run this job, or `None` if no lock is
    /// needed.
    pub const fn lock(self) -> Option<LockKind> {
        match self {
            Self::Init => Some(LockKind::Init),
            Self::JoinEtcd | Self::JoinWhole => Some(LockKind::EtcdJoin),
            Self::RenewCertificates | Self::ReconcileControlPlane | Self::UpdateKubeconfigs => {
                Some(LockKind::ControlPlane)
            }
            Self::LeaveControlPlane | Self::RepairControlPlane => Some(LockKind::ControlPlane),
            Self::DefragmentEtcd => Some(LockKind::ControlPlane),
            // Only control planes need the lock.
            Self::UpgradeEtcd
            | Self::UpdateControlPlane
            | Self::UpdateKubelet
            | Self::RestartKubelet
            | Self::UpdateHost
            | Self::Patch
            | Self::UpdateControlPlanePki
            | Self::UpdateKubeletPki
            | Self::UpgradeAgent
            | Self::ConvertEtcd
            | Self::ConvertKubelet
            | Self::Reboot => Some(LockKind::ControlPlane),
            _ => None,
        }
    }

    /// Returns the ID that identifies this job among the steps of a node's join, such as `prepare`
    /// or `etcd-join`.
    pub fn step_id(self) -> &'static str {
        match self {
            Self::JoinPrepare => "prepare",
            Self::JoinEtcd => "etcd-join",
            Self::JoinFinish => "finish",
            Self::JoinWhole | Self::JoinWorker => "join",
            Self::WaitReady => "ready",
            other => other.into(),
        }
    }

    /// Returns whether the job is one of the steps that join a machine to its cluster.
    pub const fn is_step(self) -> bool {
        matches!(self.scope(), JobScope::Join)
    }

    /// Returns whether the job runs `kubeadm init` or `kubeadm join`. Such jobs are not idempotent,
    /// so a partial run requires `kubeadm reset`. All other job kinds must be idempotent.
    pub const fn is_join_call(self) -> bool {
        self.begins_join() || matches!(self, Self::JoinEtcd | Self::JoinFinish)
    }

    /// Returns whether the job is the first step of a join, and therefore needs a clean machine.
    pub const fn begins_join(self) -> bool {
        matches!(self, Self::Init | Self::JoinPrepare | Self::JoinWhole | Self::JoinWorker)
    }

    /// Returns whether the machine is a cluster member once the job succeeds.
    pub const fn ends_join(self) -> bool {
        matches!(self, Self::Init | Self::JoinFinish | Self::JoinWhole | Self::JoinWorker | Self::Adopt | Self::Restore)
    }

    /// Returns whether the job is a join step that runs after the machine has become a cluster
    /// member. If such a step fails, nothing is rolled back and only that step is retried.
    pub const fn follows_join(self) -> bool {
        matches!(self, Self::WaitReady)
    }

    /// Returns whether a join that fails at this step can resume from this step, provided that the
    /// machine has not been reset. This is true for steps during which the machine may already be a
    /// voting etcd member.
    pub const fn is_resumable(self) -> bool {
        matches!(self, Self::Init | Self::JoinEtcd | Self::JoinFinish | Self::JoinWhole | Self::Restore)
    }

    /// Returns whether the job installs an operating system, its settings or the node software before a join.
    pub const fn is_install(self) -> bool {
        matches!(self, Self::InstallSoftware | Self::InstallOs | Self::PrepareHost)
    }

    /// Returns whether the job downloads and checks an update, without changing running components.
    pub const fn prepares_update(self) -> bool {
        matches!(self, Self::PrepareImages | Self::PrepareUpdate)
    }

    /// Returns whether the job applies a rotation of the cluster's CAs.
    pub const fn updates_pki(self) -> bool {
        matches!(self, Self::UpdateControlPlanePki | Self::UpdateKubeletPki)
    }

    /// Returns whether the job is part of a node's removal from its cluster.
    pub const fn removes_node(self) -> bool {
        matches!(self, Self::LeaveControlPlane | Self::Decommission)
    }

    /// Returns whether the job changes nothing on the machine. The agent can run one other job at
    /// the same time as such a job.
    pub const fn is_read_only(self) -> bool {
        matches!(self, Self::WaitReady)
    }
}

/// A set of job kinds, stored as one bit per kind. The bits of kinds that this version does not
/// know are preserved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct JobKinds(u64);

const _: () = assert!(JobKind::ALL.len() <= u64::BITS as usize);

impl JobKinds {
    /// The set of all kinds, including kinds added in later versions.
    pub const EVERY: Self = Self(u64::MAX);

    /// Returns whether the set contains `kind`.
    pub const fn contains(self, kind: JobKind) -> bool {
        self.0 & (1 << kind as u32) != 0
    }
}

impl FromIterator<JobKind> for JobKinds {
    fn from_iter<I: IntoIterator<Item = JobKind>>(kinds: I) -> Self {
        Self(kinds.into_iter().fold(0, |bits, kind| bits | (1 << kind as u32)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_job_kind_keeps_its_name_and_its_position_in_the_bit_set() {
        let known: JobKinds =
            ["init", "join-worker", "inspect"].iter().map(|word| word.parse::<JobKind>().unwrap()).collect();
        assert_eq!(known, JobKinds(1 | (1 << 5) | (1 << 8)));
        assert!(known.contains(JobKind::Inspect) && !known.contains(JobKind::Reset));
    }

    #[test]
    fn join_steps_never_use_the_same_cluster_lock_as_other_jobs() {
        assert!(JobKind::ALL.iter().all(|kind| match kind.lock() {
            Some(LockKind::Init | LockKind::EtcdJoin) => kind.is_step(),
            Some(LockKind::ControlPlane) => !kind.is_step(),
            None => true,
        }));
    }
}
