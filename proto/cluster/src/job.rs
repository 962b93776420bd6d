//! The kinds of jobs: the closed list of what an agent can be asked to do. State, server, command
//! line and agent all use this one list. CONTRIBUTING.md says how to add a kind.

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString, IntoStaticStr, VariantArray};

/// What a job does. Its word, in kebab case, names it on the wire and on the command line. Add new
/// kinds at the end: [`JobKinds`] stores a kind by its place.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, Display, EnumString, IntoStaticStr, VariantArray,
)]
#[strum(serialize_all = "kebab-case")]
pub enum JobKind {
    /// `kubeadm init`.
    Init,
    /// A control-plane join up to, not including, etcd.
    JoinPrepare,
    /// The etcd phase of a control-plane join.
    JoinEtcd,
    /// The rest of a control-plane join.
    JoinFinish,
    /// A control-plane join in one call.
    JoinWhole,
    /// A worker join.
    JoinWorker,
    /// Watch the own Node until it is Ready.
    WaitReady,
    /// `kubeadm reset`, and removal of what was laid down.
    Reset,
    /// Run the preflight checks now, and report versions and findings anew.
    Inspect,
    /// Renew the certificates of a control plane, and restart the programs that do not read them
    /// again.
    RenewCertificates,
    /// Take a snapshot of the own etcd, check it, and send it to the servers.
    TakeSnapshot,
    /// Check that a control plane of the cluster runs here already. It takes the place of a join.
    Adopt,
    /// Give a control plane back its patches, and its kubeconfigs their second authority.
    KeepControlPlane,
    /// Give a worker's kubelet back its patches.
    KeepWorker,
    /// Get the programs and images of another version, and check them. Nothing that runs changes.
    FetchPrograms,
    /// Give the own member of etcd another image, within the same version of Kubernetes.
    UpgradeEtcd,
    /// Bring the static Pods of a control plane to another version. Its kubelet stays.
    UpgradeControlPlane,
    /// Bring the kubelet to another version, and wait until the own Node is Ready with it.
    UpgradeKubelet,
    /// Reboot the machine.
    Reboot,
}

/// The path of the kubeadm configuration that resumes a [`JobKind::JoinWhole`]. It discovers the
/// cluster through `admin.conf`, because the bootstrap token may have ended.
pub const RESUME_CONFIG: &str = "/run/muster/resume.yaml";

/// Whom a kind of job serves, and with that who starts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobScope {
    /// A step of the machine's own join. The conductor starts it.
    Join,
    /// Host work for the cluster, such as an upgrade or a snapshot. A server starts it.
    Cluster,
    /// Work on a machine that has joined. An operator orders it.
    Node(Orderable),
}

/// How an operator orders a kind of job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Orderable {
    /// True: it takes the role `administer`. False: the role `approve` is enough for a worker.
    pub needs_administrator: bool,
    /// What its one argument is, such as `VERSION`; `None` if it takes none.
    pub argument: Option<&'static str>,
}

/// Work that only one node of a cluster may do at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Display, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum PermitKind {
    /// `kubeadm init`.
    Init,
    /// Joining etcd.
    EtcdJoin,
    /// Work that may stop a control plane for a moment. A node holds it as long as it has an open
    /// order of such a kind. It is never held together with [`Self::EtcdJoin`].
    ControlPlane,
}

impl JobKind {
    /// Every kind.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// Its scope, and the minutes after which the agent ends it as failed. The limits of joins
    /// exceed kubeadm's own, added up: 14 minutes for a worker, 23 for a control plane.
    const fn row(self) -> (JobScope, u64) {
        match self {
            Self::Init | Self::JoinPrepare | Self::JoinFinish | Self::JoinWhole => (JobScope::Join, 30),
            Self::JoinEtcd | Self::JoinWorker => (JobScope::Join, 20),
            Self::Reset | Self::Adopt => (JobScope::Join, 5),
            // Some GB over a slow line, and still before the next one is due.
            Self::TakeSnapshot => (JobScope::Cluster, 50),
            // A Node waits for a network plugin as long as it takes.
            Self::WaitReady => (JobScope::Join, 24 * 60),
            Self::KeepControlPlane | Self::KeepWorker => (JobScope::Cluster, 5),
            // Some hundred MB for each of hundreds of machines, from one place.
            Self::FetchPrograms => (JobScope::Cluster, 60),
            // kubeadm waits five minutes for each static Pod, and as long again when it goes back.
            Self::UpgradeEtcd | Self::UpgradeControlPlane => (JobScope::Cluster, 45),
            Self::UpgradeKubelet | Self::Reboot => (JobScope::Cluster, 15),
            Self::Inspect => (JobScope::Node(Orderable { needs_administrator: false, argument: None }), 5),
            // A kubelet waits up to five minutes before it starts a container again.
            Self::RenewCertificates => (JobScope::Node(Orderable { needs_administrator: true, argument: None }), 15),
        }
    }

    /// Whom it serves.
    pub const fn scope(self) -> JobScope {
        self.row().0
    }

    /// How long one call may take, milliseconds.
    pub const fn limit_ms(self) -> u64 {
        self.row().1 * 60_000
    }

    /// How an operator orders it; `None` if none can.
    pub const fn orderable(self) -> Option<Orderable> {
        if let JobScope::Node(orderable) = self.scope() { Some(orderable) } else { None }
    }

    /// The permit that it needs, if it is exclusive in its cluster.
    pub const fn permit(self) -> Option<PermitKind> {
        match self {
            Self::Init => Some(PermitKind::Init),
            Self::JoinEtcd | Self::JoinWhole => Some(PermitKind::EtcdJoin),
            Self::RenewCertificates | Self::KeepControlPlane => Some(PermitKind::ControlPlane),
            // A worker needs no permit for the last two.
            Self::UpgradeEtcd | Self::UpgradeControlPlane | Self::UpgradeKubelet | Self::Reboot => {
                Some(PermitKind::ControlPlane)
            }
            _ => None,
        }
    }

    /// Its id as a step of a join.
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

    /// It is a step of the machine's own join.
    pub const fn is_step(self) -> bool {
        matches!(self.scope(), JobScope::Join)
    }

    /// It runs `kubeadm init` or `kubeadm join`: doing it twice does harm, and half of it must be
    /// reset. Every other kind must be safe to repeat.
    pub const fn is_join_call(self) -> bool {
        self.begins_join() || matches!(self, Self::JoinEtcd | Self::JoinFinish)
    }

    /// It is the first call of a join, and so needs a clean machine.
    pub const fn begins_join(self) -> bool {
        matches!(self, Self::Init | Self::JoinPrepare | Self::JoinWhole | Self::JoinWorker)
    }

    /// Once it is done, the machine is a member of its cluster.
    pub const fn ends_join(self) -> bool {
        matches!(self, Self::Init | Self::JoinFinish | Self::JoinWhole | Self::JoinWorker | Self::Adopt)
    }

    /// It is a step after the machine has become a member: its failure undoes nothing, and it alone
    /// is tried again.
    pub const fn follows_join(self) -> bool {
        matches!(self, Self::WaitReady)
    }

    /// Whether the machine's etcd member may vote during this step. If such a step fails and the
    /// machine was not reset, a retry resumes it instead of starting a new join.
    pub const fn is_resumable(self) -> bool {
        matches!(self, Self::Init | Self::JoinEtcd | Self::JoinFinish | Self::JoinWhole)
    }

    /// It only looks, perhaps for ever, so the agent runs it beside its one other job.
    pub const fn only_looks(self) -> bool {
        matches!(self, Self::WaitReady)
    }
}

impl Orderable {
    /// Checks an argument: none, or one word that no program takes for an option.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn check(self, argument: &str) -> Result<(), String> {
        let is_word = argument.starts_with(char::is_alphanumeric) && crate::claim::word(argument) == argument;
        match self.argument {
            None if !argument.is_empty() => Err("this kind of job takes none".to_owned()),
            Some(name) if !is_word || !argument.is_ascii() => {
                Err(format!("must be {name}: up to 64 letters, digits and -_.:+/, the first a letter or digit"))
            }
            None | Some(_) => Ok(()),
        }
    }
}

/// A set of kinds, one bit for each. A server can store it even if it does not know them all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct JobKinds(u64);

const _: () = assert!(JobKind::ALL.len() <= u64::BITS as usize);

impl JobKinds {
    /// Every kind, also those that are added later.
    pub const EVERY: Self = Self(u64::MAX);

    /// Whether that kind is in the set.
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
    fn a_kind_keeps_its_word_and_its_bit() {
        let known: JobKinds =
            ["init", "join-worker", "inspect"].iter().map(|word| word.parse::<JobKind>().unwrap()).collect();
        assert_eq!(known, JobKinds(1 | (1 << 5) | (1 << 8)));
        assert!(known.contains(JobKind::Inspect) && !known.contains(JobKind::Reset));
    }

    #[test]
    fn permits_that_are_granted_are_for_steps_and_that_of_control_planes_is_not() {
        assert!(JobKind::ALL.iter().all(|kind| match kind.permit() {
            Some(PermitKind::Init | PermitKind::EtcdJoin) => kind.is_step(),
            Some(PermitKind::ControlPlane) => !kind.is_step(),
            None => true,
        }));
    }

    #[test]
    fn an_argument_is_one_word_that_is_no_option() {
        let takes = Orderable { needs_administrator: true, argument: Some("VERSION") };
        assert_eq!(takes.check("v1.34.3+fips.1"), Ok(()));
        for bad in ["", "--force", "a b", "a;b", "a…", &"a".repeat(65)] {
            assert!(takes.check(bad).is_err(), "{bad}");
        }
        assert!(Orderable { argument: None, ..takes }.check("x").is_err());
    }
}
