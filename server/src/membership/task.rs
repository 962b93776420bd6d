//! Runs the membership plan on the leader: after every change to a server's record, and several
//! times a second for changes that are visible only in Raft.

use std::{collections::BTreeSet, time::Duration};

use muster_state::{Change, command::EndEpoch};
use tokio::time::Instant;

use super::{
    catch_up::CatchUpTracker,
    plan::{MembershipStep, View, plan, uncertified_learners},
};
use crate::fleet::data_keys::{self, distribute, reseal};
use crate::{
    context::{OperationError, Server},
    store::Peer,
};

/// The polling interval. Servers' lag and responsiveness do not appear as changes in the state.
const TICK: Duration = Duration::from_millis(250);
/// Backoff after a failed step, for example because another change is in progress or a peer is
/// unreachable.
const FAILURE_BACKOFF: Duration = Duration::from_secs(3);

/// Reconciles the Raft membership with the desired state whenever this server is the leader. A
/// learner is promoted after it has been up to date for `promote_after`.
pub async fn run(server: Server, promote_after: Duration) {
    server.store.while_leading(|store| reconcile(Server { store, ..server.clone() }, promote_after)).await;
}

async fn reconcile(server: Server, promote_after: Duration) {
    let mut watch = server.store.watch(|change| matches!(change, Change::Server(_)));
    let (started, mut tracker, mut last_error) = (Instant::now(), CatchUpTracker::default(), String::new());
    let mut certified = BTreeSet::new();
    loop {
        let status = server.store.status();
        tracker.observe(&status, started.elapsed());
        let caught_up = tracker.caught_up_for(promote_after, started.elapsed());
        let has_keys = server.keyring.keys().is_some();
        let (status, caught_up) = (&status, &caught_up);
        let waiting = server
            .store
            .read(|state| uncertified_learners(View { state, status, caught_up, certified: &certified, has_keys }));
        for (id, address) in waiting {
            // A server that does not respond stays uncertified.
            let presented = server.peers.certificate(id, &Peer { address }).await;
            if presented.is_ok_and(|presented| presented.votes) {
                certified.insert(id);
            }
        }
        let steps = server.store.read(|state| plan(View { state, status, caught_up, certified: &certified, has_keys }));
        let pause = if execute_steps(&server, steps, &mut last_error).await { TICK } else { FAILURE_BACKOFF };
        let Ok(()) = watch.changed_or_elapsed(pause).await else { return };
    }
}

/// Runs the steps and returns whether all succeeded. An error is logged only if it differs from
/// `last_error`, the last one logged: it may repeat every few seconds for days.
async fn execute_steps(server: &Server, steps: Vec<MembershipStep>, last_error: &mut String) -> bool {
    for step in steps {
        if let Err(error) = execute_step(server, &step).await {
            let why = format!("{step:?}: {error:#}");
            if why != *last_error {
                tracing::warn!(?step, err = %format!("{error:#}"), "membership change failed; retrying");
                *last_error = why;
            }
            return false;
        }
        tracing::info!(?step, "membership step completed");
        last_error.clear();
    }
    true
}

async fn execute_step(server: &Server, step: &MembershipStep) -> Result<(), OperationError> {
    let store = &server.store;
    let peer = |address: &String| Peer { address: address.clone() };
    match step {
        MembershipStep::FinishJoint => store.finish_joint().await?,
        MembershipStep::TransferLeadership { to } => store.transfer_leadership(*to).await?,
        MembershipStep::AddLearner { server, address } => store.add_learner(*server, peer(address)).await?,
        MembershipStep::SetAddress { server, address } => store.set_peer(*server, peer(address)).await?,
        MembershipStep::ChangeVoters(voters) => store.change_voters(voters.clone()).await?,
        MembershipStep::RemoveMember(server) => store.remove(*server).await?,
        MembershipStep::DistributeDataKeys(to) => distribute::run(server, *to).await?,
        MembershipStep::StartEpoch => drop(data_keys::run(server, None).await?),
        MembershipStep::ResealSecrets => reseal::run(server).await?,
        MembershipStep::EndEpoch(epoch) => store.propose(EndEpoch { epoch: *epoch }).await?,
    }
    Ok(())
}
