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
    /// The member is listed and votes.
    Voter,
    /// It is listed and does not vote yet.
    Learner,
    /// It is not listed, or its etcd does not run.
    #[default]
    Absent,
}

/// What the machine shows of the call.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Evidence {
    /// `/etc/kubernetes/admin.conf` exists.
    pub admin_conf: bool,
    /// `/etc/kubernetes/kubelet.conf` exists, and the kubelet's own certificate is whole.
    pub kubelet_conf: bool,
    /// The API server's manifest exists.
    pub manifests: bool,
    /// Any file that kubeadm or the kubelet leaves exists, the above among them.
    pub traces: bool,
    /// The API server answers ready, asked with `admin.conf`.
    pub api_ready: Tristate,
    /// The `kubeadm-config` ConfigMap exists.
    pub kubeadm_config: Tristate,
    /// The own Node exists, asked with `kubelet.conf`.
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
    /// Reset the machine, then make it again.
    ResetThenAgain,
    /// The call depends on an earlier one whose work is gone: reset, and report the failure.
    GiveUp,
    /// Ask again later.
    Unclear,
}

/// The verdict on an interrupted call of `kind`. If `patient`, a missing answer is waited for;
/// otherwise it counts as no.
pub fn judge(kind: JobKind, evidence: &Evidence, patient: bool) -> Verdict {
    match kind {
        JobKind::Init => judge_init(evidence, patient),
        JobKind::JoinPrepare => unless_traces(evidence, Verdict::ResetThenAgain),
        JobKind::JoinEtcd => judge_etcd(evidence),
        JobKind::JoinFinish if evidence.admin_conf => Verdict::Again,
        JobKind::JoinFinish => Verdict::GiveUp,
        JobKind::JoinWhole => judge_whole(evidence, patient),
        JobKind::JoinWorker => judge_worker(evidence, patient),
        // Every other kind is safe to repeat.
        _ => Verdict::Again,
    }
}

fn unless_traces(evidence: &Evidence, otherwise: Verdict) -> Verdict {
    if evidence.traces { otherwise } else { Verdict::Again }
}

/// Once the control plane answers, every later phase of init can be repeated. Before that, nothing
/// that init did can be trusted.
fn judge_init(evidence: &Evidence, patient: bool) -> Verdict {
    if !evidence.admin_conf || !evidence.manifests {
        return unless_traces(evidence, Verdict::ResetThenAgain);
    }
    match (evidence.api_ready, evidence.kubeadm_config) {
        (Tristate::Yes, Tristate::Yes) if evidence.node != Tristate::No => Verdict::Remainder,
        // The static pods may be starting still: a reboot is not a failure.
        (Tristate::Unknown | Tristate::No, _) | (_, Tristate::Unknown) if patient => Verdict::Unclear,
        _ => Verdict::ResetThenAgain,
    }
}

/// kubeadm recognises its own peer URL and continues, so the phase can be repeated as long as the
/// files of the earlier phases exist.
fn judge_etcd(evidence: &Evidence) -> Verdict {
    if evidence.membership == Membership::Voter {
        Verdict::Completed
    } else if evidence.admin_conf && evidence.manifests {
        Verdict::Again
    } else {
        Verdict::GiveUp
    }
}

fn judge_whole(evidence: &Evidence, patient: bool) -> Verdict {
    if !evidence.traces {
        return Verdict::Again;
    }
    let member = evidence.membership == Membership::Voter && evidence.kubelet_conf && evidence.manifests;
    match evidence.node {
        // Labels and taints may be missing still. Only phases that may be repeated set them.
        Tristate::Yes if member && evidence.admin_conf => Verdict::Remainder,
        Tristate::Unknown if member && patient => Verdict::Unclear,
        _ => Verdict::ResetThenAgain,
    }
}

/// `kubelet.conf` appears when the certificate has been signed, which is all that kubeadm waits
/// for.
fn judge_worker(evidence: &Evidence, patient: bool) -> Verdict {
    match evidence.node {
        _ if !evidence.traces => Verdict::Again,
        Tristate::Yes if evidence.kubelet_conf => Verdict::Completed,
        Tristate::Unknown if evidence.kubelet_conf && patient => Verdict::Unclear,
        _ => Verdict::ResetThenAgain,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn none() -> Evidence {
        Evidence::default()
    }

    fn traces() -> Evidence {
        Evidence { traces: true, ..none() }
    }

    fn control_plane() -> Evidence {
        Evidence { admin_conf: true, manifests: true, ..traces() }
    }

    fn answering() -> Evidence {
        Evidence { api_ready: Tristate::Yes, kubeadm_config: Tristate::Yes, node: Tristate::Yes, ..control_plane() }
    }

    fn voter() -> Evidence {
        Evidence { membership: Membership::Voter, kubelet_conf: true, ..control_plane() }
    }

    fn worker(node: Tristate) -> Evidence {
        Evidence { kubelet_conf: true, node, ..traces() }
    }

    #[test]
    fn every_verb_is_judged_by_its_evidence() {
        use Verdict::{Again, Completed, GiveUp, Remainder, ResetThenAgain, Unclear};
        let no_config = Evidence { kubeadm_config: Tristate::No, ..answering() };
        let learner = Evidence { membership: Membership::Learner, ..control_plane() };
        let no_node = Evidence { node: Tristate::No, ..answering() };
        // kind, evidence, verdict with patience, verdict without
        let table = [
            (JobKind::Init, none(), Again, Again),
            (JobKind::Init, traces(), ResetThenAgain, ResetThenAgain),
            (JobKind::Init, control_plane(), Unclear, ResetThenAgain),
            (JobKind::Init, no_config, ResetThenAgain, ResetThenAgain),
            (JobKind::Init, no_node, ResetThenAgain, ResetThenAgain),
            (JobKind::Init, answering(), Remainder, Remainder),
            (JobKind::JoinPrepare, none(), Again, Again),
            (JobKind::JoinPrepare, traces(), ResetThenAgain, ResetThenAgain),
            (JobKind::JoinPrepare, control_plane(), ResetThenAgain, ResetThenAgain),
            (JobKind::JoinEtcd, none(), GiveUp, GiveUp),
            (JobKind::JoinEtcd, control_plane(), Again, Again),
            (JobKind::JoinEtcd, learner, Again, Again),
            (JobKind::JoinEtcd, voter(), Completed, Completed),
            (JobKind::JoinFinish, voter(), Again, Again),
            (JobKind::JoinFinish, traces(), GiveUp, GiveUp),
            (JobKind::JoinWhole, none(), Again, Again),
            (JobKind::JoinWhole, control_plane(), ResetThenAgain, ResetThenAgain),
            (JobKind::JoinWhole, voter(), Unclear, ResetThenAgain),
            (JobKind::JoinWhole, Evidence { node: Tristate::Yes, ..voter() }, Remainder, Remainder),
            (JobKind::JoinWorker, none(), Again, Again),
            (JobKind::JoinWorker, traces(), ResetThenAgain, ResetThenAgain),
            (JobKind::JoinWorker, worker(Tristate::Yes), Completed, Completed),
            (JobKind::JoinWorker, worker(Tristate::Unknown), Unclear, ResetThenAgain),
            (JobKind::JoinWorker, worker(Tristate::No), ResetThenAgain, ResetThenAgain),
            (JobKind::WaitReady, none(), Again, Again),
            (JobKind::Reset, traces(), Again, Again),
            (JobKind::ApplyTokens, none(), Again, Again),
            (JobKind::DeleteTokens, none(), Again, Again),
            (JobKind::UploadCertificates, none(), Again, Again),
            (JobKind::ListEtcdMembers, none(), Again, Again),
        ];
        for (kind, evidence, patient, impatient) in table {
            assert_eq!(judge(kind, &evidence, true), patient, "{kind:?} {evidence:?}");
            assert_eq!(judge(kind, &evidence, false), impatient, "{kind:?} {evidence:?}, impatient");
        }
    }

    #[test]
    fn without_patience_there_is_always_a_verdict() {
        let answers = [Tristate::Yes, Tristate::No, Tristate::Unknown];
        for kind in JobKind::ALL.iter().copied() {
            for bits in 0..16_u8 {
                for node in answers {
                    for api_ready in answers {
                        let evidence = Evidence {
                            admin_conf: bits & 1 != 0,
                            kubelet_conf: bits & 2 != 0,
                            manifests: bits & 4 != 0,
                            traces: bits & 8 != 0,
                            api_ready,
                            kubeadm_config: api_ready,
                            node,
                            ..Evidence::default()
                        };
                        assert_ne!(judge(kind, &evidence, false), Verdict::Unclear, "{kind:?} {evidence:?}");
                    }
                }
            }
        }
    }
}
