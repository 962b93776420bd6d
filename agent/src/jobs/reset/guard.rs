//! Decides whether a machine may be reset. A reset needs a [`ResetProof`], and only this module can
//! construct one.
//!
//! `kubeadm reset` alone is unsafe: it removes the etcd member only if it can read the Node object,
//! but deletes the data either way (kubeadm `cmd/phases/reset/removeetcdmember.go`). A two-member
//! cluster would lose quorum permanently.

use std::time::Duration;

use muster_model::JobArgument;
use muster_planted_bugs::{Bug, is_planted};
use tokio::time::{Instant, sleep};

use crate::instruction::{JobKind, Mode};
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::kubeadm::membership::{LocalMember, MembershipError};
use crate::jobs::{Job, JobReporter};

/// How long to keep retrying the check that a reset is safe. Retries are needed because etcd
/// rejects membership changes during an election, and for 5 s after a member connects.
const PROOF_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Proof that resetting this machine does not destroy a voting etcd member.
#[derive(Debug)]
pub(super) struct ResetProof(SafetyReason);

#[derive(Debug)]
enum SafetyReason {
    /// The machine has neither an etcd manifest nor etcd data.
    NoEtcd,
    /// This machine is not an etcd member, according to a linearizable member list from another
    /// member.
    NotAMember,
    /// `kubeadm init` did not complete, so no other node or user has credentials for this cluster.
    NeverServed,
    /// The named user forced the reset.
    Confirmed(String),
}

impl ResetProof {
    /// Returns whether the local etcd data can be deleted because other members have a copy. If
    /// not, the reset must back it up.
    pub(super) const fn data_is_replicated(&self) -> bool {
        matches!(self.0, SafetyReason::NotAMember)
    }

    /// Returns the user who forced the reset, if any.
    pub(super) fn confirmed_by(&self) -> Option<&str> {
        if let SafetyReason::Confirmed(user) = &self.0 { Some(user) } else { None }
    }
}

/// The reason why a reset could not be proven safe.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unproven {
    #[error("kubeadm is still running, and may promote this machine's etcd member")]
    KubeadmRunning,
    #[error(transparent)]
    Membership(#[from] MembershipError),
    #[error("etcd member {id} could not be removed: {cause}")]
    NotRemoved { id: String, cause: String },
    #[error("the other etcd members do not list this machine, but this machine's own etcd has a quorum")]
    SeparateQuorum,
}

impl Unproven {
    /// Returns a hint on how to make the reset possible. It never suggests `--force` if forcing the
    /// reset would make etcd lose quorum.
    pub(super) const fn advice(&self) -> &'static str {
        match self {
            Self::KubeadmRunning => "Retry when kubeadm has exited",
            Self::Membership(MembershipError::NoPeers) => {
                "To discard this cluster, run `muster-agent reset --force` on the machine"
            }
            Self::Membership(_) | Self::NotRemoved { .. } | Self::SeparateQuorum => {
                "Restore the connection and etcd's quorum, then retry. If the member is beyond repair, first remove it \
                 from etcd on another control plane, and only then run `muster-agent reset --force` on this machine"
            }
        }
    }

    const fn is_permanent(&self) -> bool {
        matches!(self, Self::Membership(error) if !matches!(error, MembershipError::Unreachable(_)))
    }
}

impl Kubeadm {
    /// Removes this machine's etcd member, if any, and returns proof that a reset is safe.
    ///
    /// If a user forced the [`JobKind::Reset`] job, a proof is returned even if the member cannot
    /// be removed. No proof is returned while kubeadm is running.
    pub(super) async fn prove_reset_safe(&self, job: &Job, reporter: &JobReporter) -> Result<ResetProof, Unproven> {
        if is_planted(Bug::NoResetGuard) {
            return Ok(ResetProof(SafetyReason::NotAMember));
        }
        let deadline = Instant::now() + PROOF_TIMEOUT;
        let unproven = loop {
            match self.find_safety_reason(job, reporter).await {
                Ok(safety_reason) => return Ok(ResetProof(safety_reason)),
                Err(error) if error.is_permanent() || Instant::now() >= deadline || job.stop.is_cancelled() => {
                    break error;
                }
                Err(_) => sleep(RETRY_INTERVAL).await,
            }
        };
        if let (JobKind::Reset, JobArgument::Text(user)) = (job.kind, &job.argument)
            && !user.is_empty()
            && !matches!(unproven, Unproven::KubeadmRunning)
        {
            return Ok(ResetProof(SafetyReason::Confirmed(user.clone())));
        }
        Err(unproven)
    }

    async fn find_safety_reason(&self, job: &Job, reporter: &JobReporter) -> Result<SafetyReason, Unproven> {
        // Wait for preflight, which also runs kubeadm, but harmlessly.
        let _no_checks = self.checking.lock().await;
        if self.host.is_running("kubeadm") {
            return Err(Unproven::KubeadmRunning);
        }
        let local = self.local_member();
        if !local.exists() {
            return Ok(SafetyReason::NoEtcd);
        }
        // A fresh init started on a clean machine and has just failed. An interrupted one may have
        // completed long ago, unless etcd never started.
        if job.kind == JobKind::Init && (job.mode == Mode::Fresh || !local.has_data) {
            return Ok(SafetyReason::NeverServed);
        }
        self.leave_etcd(&local, reporter).await.map(|()| SafetyReason::NotAMember)
    }

    /// Removes this machine's member from etcd and verifies that it is gone.
    ///
    /// Even a learner is removed, because a pending promotion could still make it a voter. etcd
    /// rejects any removal that would break its quorum (`--strict-reconfig-check`).
    async fn leave_etcd(&self, local: &LocalMember, reporter: &JobReporter) -> Result<(), Unproven> {
        let listing = self.list_through_peer(local).await?;
        if let Some(member) = listing.own {
            reporter.line(format!("removing etcd member {} through {}", member.id, listing.endpoint));
            // A timed-out removal may have succeeded, so rely only on the next member list.
            let removed = self.host.remove_etcd_member(&listing.endpoint, &member.id).await;
            if self.list_through_peer(local).await?.own.is_some() {
                let cause = removed.map_or_else(|error| error.to_string(), |()| "it is still listed".to_owned());
                return Err(Unproven::NotRemoved { id: member.id, cause });
            }
        }
        // After a restore, members of the old cluster keep their own quorum.
        if self.local_voter().await.is_some() { Err(Unproven::SeparateQuorum) } else { Ok(()) }
    }
}
