//! What to do with a call that an earlier run of the agent left unfinished. The decision rests only
//! on evidence from the machine.

use crate::instruction::JobKind;
use crate::report::EtcdMembers;

/// Yes, no, or no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Tristate {
    /// The question was answered, and the answer is yes.
    Yes,
    /// It is not so.
    No,
    /// Nobody could be asked, for now.
    #[default]
    Unknown,
}

/// This machine's place in etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Membership {
    /// The member votes, and its etcd answers with a quorum.
    Voter,
    /// It is listed and does not vote yet.
    Learner,
    /// The machine has no etcd, or another member's list does not contain it.
    Absent,
    /// Its etcd does not answer, and it may be a voter.
    #[default]
    Unknown,
}

/// What the machine shows of the call.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Evidence {
    /// `/etc/kubernetes/admin.conf` exists.
    pub admin_conf: bool,
    /// `/etc/kubernetes/kubelet.conf` exists, and the kubelet's own certificate is whole.
    pub kubelet_conf: bool,
    /// `/etc/kubernetes/bootstrap-kubelet.conf` exists. kubeadm removes it last on a worker.
    pub bootstrap_conf: bool,
    /// The API server's manifest exists.
    pub manifests: bool,
    /// Any file that kubeadm or the kubelet leaves exists, the above among them.
    pub traces: bool,
    /// The API server answers ready, asked with `admin.conf`.
    pub api_ready: Tristate,
    /// A worker's own Node exists, asked with `kubelet.conf`.
    pub node: Tristate,
    /// Place in etcd.
    pub membership: Membership,
    /// What the own etcd answered.
    pub members: Option<EtcdMembers>,
}

/// What the agent does about an interrupted call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The call had done its work.
    Completed,
    /// Make it again: it changed nothing, or may be repeated.
    Again,
    /// Only the rest is to be made, which may be repeated.
    Remainder,
    /// The call cannot be resumed: reset the machine if that is safe, and report the failure.
    GiveUp,
    /// Ask again later.
    Unclear,
}

/// Decides what to do about an unfinished call of `kind`. While `patient`, a missing answer is
/// waited for. [`Verdict::GiveUp`] permits no reset by itself: the executor needs a proof for that.
pub fn judge(kind: JobKind, evidence: &Evidence, patient: bool) -> Verdict {
    let unknown = if patient { Verdict::Unclear } else { Verdict::GiveUp };
    let is_prepared = evidence.admin_conf && evidence.manifests;
    match (kind, evidence.membership) {
        _ if !kind.is_join_call() || (kind.begins_join() && !evidence.traces) => Verdict::Again,
        (JobKind::JoinWorker, _) => match evidence.node {
            Tristate::Yes if evidence.kubelet_conf && evidence.bootstrap_conf => Verdict::Remainder,
            Tristate::Yes if evidence.kubelet_conf => Verdict::Completed,
            Tristate::Unknown if evidence.kubelet_conf => unknown,
            _ => Verdict::GiveUp,
        },
        _ if !is_prepared => Verdict::GiveUp,
        // Once the API server answers, every later phase of init can be repeated.
        (JobKind::Init, _) if evidence.api_ready == Tristate::Yes => Verdict::Remainder,
        // After a reboot, the static Pods may still be starting.
        (JobKind::Init, _) | (JobKind::JoinEtcd | JobKind::JoinFinish | JobKind::JoinWhole, Membership::Unknown) => {
            unknown
        }
        (JobKind::JoinEtcd, Membership::Voter) => Verdict::Completed,
        (JobKind::JoinWhole, Membership::Voter) => Verdict::Remainder,
        // kubeadm recognises its own peer URL and continues. An external etcd has no member here.
        (JobKind::JoinEtcd | JobKind::JoinFinish, _) => Verdict::Again,
        _ => Verdict::GiveUp,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_step_is_judged_by_its_evidence() {
        use Verdict::{Again, Completed, GiveUp, Remainder, Unclear};
        let none = || Evidence { membership: Membership::Absent, ..Evidence::default() };
        let traces = || Evidence { traces: true, ..none() };
        let control_plane = |membership| Evidence { admin_conf: true, manifests: true, membership, ..traces() };
        let answering = Evidence { api_ready: Tristate::Yes, ..control_plane(Membership::Voter) };
        let worker = |node| Evidence { kubelet_conf: true, node, ..traces() };
        // kind, evidence, verdict while waiting, verdict after the last probe
        let table = [
            (JobKind::Init, none(), Again, Again),
            (JobKind::Init, traces(), GiveUp, GiveUp),
            (JobKind::Init, control_plane(Membership::Unknown), Unclear, GiveUp),
            (JobKind::Init, answering, Remainder, Remainder),
            (JobKind::JoinPrepare, none(), Again, Again),
            (JobKind::JoinPrepare, traces(), GiveUp, GiveUp),
            (JobKind::JoinPrepare, control_plane(Membership::Absent), GiveUp, GiveUp),
            (JobKind::JoinEtcd, none(), GiveUp, GiveUp),
            (JobKind::JoinEtcd, control_plane(Membership::Absent), Again, Again),
            (JobKind::JoinEtcd, control_plane(Membership::Learner), Again, Again),
            (JobKind::JoinEtcd, control_plane(Membership::Unknown), Unclear, GiveUp),
            (JobKind::JoinEtcd, control_plane(Membership::Voter), Completed, Completed),
            (JobKind::JoinFinish, control_plane(Membership::Voter), Again, Again),
            (JobKind::JoinFinish, control_plane(Membership::Unknown), Unclear, GiveUp),
            (JobKind::JoinFinish, traces(), GiveUp, GiveUp),
            (JobKind::JoinWhole, none(), Again, Again),
            (JobKind::JoinWhole, control_plane(Membership::Absent), GiveUp, GiveUp),
            (JobKind::JoinWhole, control_plane(Membership::Learner), GiveUp, GiveUp),
            (JobKind::JoinWhole, control_plane(Membership::Unknown), Unclear, GiveUp),
            (JobKind::JoinWhole, control_plane(Membership::Voter), Remainder, Remainder),
            (JobKind::JoinWorker, none(), Again, Again),
            (JobKind::JoinWorker, traces(), GiveUp, GiveUp),
            (JobKind::JoinWorker, worker(Tristate::Yes), Completed, Completed),
            (JobKind::JoinWorker, Evidence { bootstrap_conf: true, ..worker(Tristate::Yes) }, Remainder, Remainder),
            (JobKind::JoinWorker, worker(Tristate::Unknown), Unclear, GiveUp),
            (JobKind::JoinWorker, worker(Tristate::No), GiveUp, GiveUp),
            (JobKind::WaitReady, none(), Again, Again),
            (JobKind::Reset, traces(), Again, Again),
            (JobKind::KeepWorker, none(), Again, Again),
        ];
        for (kind, evidence, patient, impatient) in table {
            assert_eq!(judge(kind, &evidence, true), patient, "{kind:?} {evidence:?}");
            assert_eq!(judge(kind, &evidence, false), impatient, "{kind:?} {evidence:?}, impatient");
        }
    }

    #[test]
    fn the_last_probe_always_gives_a_verdict() {
        let answers = [Tristate::Yes, Tristate::No, Tristate::Unknown];
        let memberships = [Membership::Voter, Membership::Learner, Membership::Absent, Membership::Unknown];
        for kind in JobKind::ALL.iter().copied() {
            for bits in 0..16 * 3 * 3 * 4_usize {
                let evidence = Evidence {
                    admin_conf: bits & 1 != 0,
                    kubelet_conf: bits & 2 != 0,
                    manifests: bits & 4 != 0,
                    traces: bits & 8 != 0,
                    api_ready: answers[bits / 16 % 3],
                    node: answers[bits / 48 % 3],
                    membership: memberships[bits / 144],
                    ..Evidence::default()
                };
                assert_ne!(judge(kind, &evidence, false), Verdict::Unclear, "{kind:?} {evidence:?}");
            }
        }
    }
}
