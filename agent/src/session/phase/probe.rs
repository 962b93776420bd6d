//! Decides how to recover a job that an earlier run of the agent left unfinished, based only on the
//! observed state of the machine.

use crate::instruction::JobKind;
use crate::report::{Evidence, Membership, Tristate};

/// The recovery decision for an interrupted job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The job had already completed.
    Completed,
    /// Run the job again: it changed nothing, or is idempotent.
    Again,
    /// Run only the remaining part of the job, which is idempotent.
    Remainder,
    /// The job cannot be resumed: reset the machine if that is safe, and report the failure.
    GiveUp,
    /// The machine's state is inconclusive: inspect it again later.
    Unclear,
}

/// Decides how to recover an interrupted job of `kind`, based on the machine's observed state. An
/// inconclusive state yields [`Verdict::Unclear`] when `may_retry` is set, and [`Verdict::GiveUp`]
/// otherwise.
///
/// [`Verdict::GiveUp`] alone does not authorise a reset: the executor separately verifies that a
/// reset is safe.
pub fn evaluate_evidence(kind: JobKind, evidence: &Evidence, may_retry: bool) -> Verdict {
    let unknown = if may_retry { Verdict::Unclear } else { Verdict::GiveUp };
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
    fn machine_state_determines_whether_an_interrupted_job_is_rerun_resumed_or_abandoned() {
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
            (JobKind::ReconcileControlPlane, none(), Again, Again),
        ];
        for (kind, evidence, may_retry, impatient) in table {
            assert_eq!(evaluate_evidence(kind, &evidence, true), may_retry, "{kind:?} {evidence:?}");
            assert_eq!(evaluate_evidence(kind, &evidence, false), impatient, "{kind:?} {evidence:?}, impatient");
        }
    }

    #[test]
    fn recovery_of_an_interrupted_job_is_always_decided_when_no_inspection_retries_remain() {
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
                assert_ne!(evaluate_evidence(kind, &evidence, false), Verdict::Unclear, "{kind:?} {evidence:?}");
            }
        }
    }
}
