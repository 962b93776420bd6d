//! Tells all peers that this server has started, so that they can verify that it has lost no
//! acknowledged data.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use muster_consensus::{Member, Peer, PeerHandle, ReadError, ReplicatedState, ServerId};
use muster_state::version;
use parking_lot::Mutex;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep, sleep_until};

use super::{Announcement, StartAnswer, StartId, StartRejection};
use crate::peers::client::Client;
use crate::peers::raft_access::RaftAccess;

/// Timeout for one peer's response. The peer may first have to check whether another process runs
/// as this server.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause before retrying a peer that did not respond to the startup announcement.
const RETRY_INTERVAL: Duration = Duration::from_millis(300);
/// Extra time for the remaining peers to reject this starting server after enough peers have
/// accepted it. A running peer responds within milliseconds.
const REJECTION_GRACE_PERIOD: Duration = Duration::from_millis(500);
/// How often a server logs that it is still waiting for a response.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Asks each peer at startup to verify that this server has lost no acknowledged data, retrying
/// until the peer responds. Enables Raft messages with the peers that confirm it.
pub struct Announcer<M: ReplicatedState> {
    context: Context<M>,
    /// The members according to the log at startup.
    members: BTreeMap<ServerId, Member>,
    /// The peers for which a task was started.
    contacted: BTreeSet<ServerId>,
    /// The tasks that announce this server's startup, one per peer. Each ends when its peer
    /// responds.
    answers: JoinSet<Result<AnnouncementOutcome, StartError>>,
    /// Tasks that find out which server listens at each address in the configuration. They are
    /// aborted on drop.
    searches: JoinSet<()>,
}

/// The shared inputs of the tasks that send the startup announcement to each peer. Cheap to clone.
#[derive(Clone)]
struct Context<M: ReplicatedState> {
    id: ServerId,
    start: StartId,
    peer_address: Peer,
    client: Client,
    access: RaftAccess,
    consensus: PeerHandle<M>,
    /// The latest error for each peer that was not reached. Locked only for a map operation.
    failures: Arc<Mutex<BTreeMap<ServerId, String>>>,
}

/// The result of one task of the startup check, in which peers verify that this server has lost no
/// data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AnnouncementOutcome {
    /// The peer allows this server to take part in Raft, or has left the group.
    Accepted(ServerId),
    /// No other process was found running as this server.
    NoDuplicate,
}

/// An error that prevents a starting server from taking part in Raft.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A peer refused to let this server take part in Raft; this server must stop.
    #[error(transparent)]
    Refused(#[from] StartRejection),
    /// The local Raft instance stopped while this server was announcing its startup to its peers.
    #[error(transparent)]
    Stopped(#[from] ReadError),
}

impl<M: ReplicatedState> Announcer<M> {
    /// Prepares the startup announcement to all members in this server's Raft log. `id` and
    /// `peer_address` are this server's own. No Raft message is exchanged with a member until it
    /// has responded.
    #[must_use]
    pub fn new(
        client: Client,
        access: RaftAccess,
        consensus: PeerHandle<M>,
        (id, start, peer_address): (ServerId, StartId, Peer),
    ) -> Self {
        let members = consensus.members();
        access.require(members.keys().copied().filter(|member| *member != id));
        let context = Context { id, start, peer_address, client, access, consensus, failures: Arc::default() };
        let (contacted, answers, searches) = (BTreeSet::new(), JoinSet::new(), JoinSet::new());
        Self { context, members, contacted, answers, searches }
    }

    /// Starts looking for other servers at the addresses in `candidates`, in case all servers have
    /// changed address at once.
    pub fn search(&mut self, candidates: impl IntoIterator<Item = Peer>) {
        for peer_address in candidates {
            self.searches.spawn(self.context.clone().search(peer_address));
        }
    }

    /// Waits until one other voter has verified that this server lost no acknowledged data, then
    /// enables Raft messages. A sole voter does not wait for that. In both cases, other running
    /// peers get a short time to object. Do not propose commands before this returns.
    ///
    /// # Errors
    /// Returns a [`StartError`] if a peer rejects this server or consensus stops.
    pub async fn until_accepted(&mut self) -> Result<(), StartError> {
        if let Some(own) = self.members.get(&self.context.id) {
            self.answers.spawn(self.context.clone().check_no_duplicate(own.peer.clone()));
        }
        let mut objections_until = None;
        let mut next_log_at = Instant::now() + LOG_INTERVAL;
        let mut needs_voter = self.members.iter().any(|(id, member)| *id != self.context.id && member.voter);
        loop {
            self.announce_to_all();
            let until = match objections_until {
                None if needs_voter => next_log_at,
                None => *objections_until.insert(Instant::now() + REJECTION_GRACE_PERIOD),
                Some(until) => until,
            };
            let is_enough = tokio::select! {
                biased;
                completed = self.answers.join_next() => match completed.map(answer).transpose()? {
                    None => true,
                    Some(AnnouncementOutcome::Accepted(id)) => {
                        needs_voter &= !self.may_vote(id);
                        false
                    }
                    Some(AnnouncementOutcome::NoDuplicate) => false,
                },
                () = self.context.access.called() => false,
                () = sleep_until(until) => {
                    if needs_voter {
                        self.log_missing_voters();
                        next_log_at = Instant::now() + LOG_INTERVAL;
                    }
                    !needs_voter
                }
            };
            // `allow` fails if a new peer has called meanwhile. The next iteration asks it.
            if is_enough && self.context.access.allow(&self.contacted) {
                return Ok(());
            }
        }
    }

    /// Waits until every peer has responded to the startup announcement or left the group. Run this
    /// concurrently with the server.
    ///
    /// # Errors
    /// Returns a [`StartError`] if a peer rejects this server or consensus stops.
    pub async fn until_answered(mut self) -> Result<(), StartError> {
        while let Some(completed) = self.answers.join_next().await {
            answer(completed)?;
        }
        Ok(())
    }

    /// Spawns a task to send the startup announcement to each peer that has neither responded nor
    /// been contacted yet.
    fn announce_to_all(&mut self) {
        for id in self.context.access.unconfirmed() {
            if self.contacted.insert(id) {
                self.answers.spawn(self.context.clone().until_accepted(id));
            }
        }
    }

    /// Returns whether the peer may be a voter. A peer that is not in this server's log joined
    /// later, so it may be one.
    fn may_vote(&self, id: ServerId) -> bool {
        self.members.get(&id).is_none_or(|member| member.voter)
    }

    fn log_missing_voters(&self) {
        let failures = self.context.failures.lock().clone();
        let others = self.members.iter().filter(|(id, member)| **id != self.context.id && member.voter);
        let others: Vec<_> = others
            .map(|(id, member)| match failures.get(id) {
                Some(why) => format!("server {id} ({why})"),
                None => format!("server {id} at {}", member.peer.address),
            })
            .collect();
        tracing::warn!(
            "waiting for another voter to accept this server's start: {}. Check that they are running. If all have \
             changed address, add the new address of one to server.peer_addresses in this server's settings, and \
             restart it",
            others.join(", ")
        );
    }
}

/// Returns the result of a task that announced this server's startup to a peer. Propagates the
/// panic if the task panicked.
fn answer(
    joined: Result<Result<AnnouncementOutcome, StartError>, JoinError>,
) -> Result<AnnouncementOutcome, StartError> {
    // These tasks are never aborted, so a `JoinError` is a panic. Propagate it.
    joined.unwrap_or_else(|join_error| std::panic::resume_unwind(join_error.into_panic()))
}

impl<M: ReplicatedState> Context<M> {
    /// Repeats the startup announcement to one peer until that peer allows this server to take part
    /// in Raft, or has left the group.
    async fn until_accepted(self, id: ServerId) -> Result<AnnouncementOutcome, StartError> {
        let was_member = self.logged_address(id).is_some();
        loop {
            let logged = self.logged_address(id);
            let has_left = was_member && logged.is_none();
            if has_left || self.is_accepted_by(id, logged.as_ref()).await? {
                self.access.accepted_by(id);
                return Ok(AnnouncementOutcome::Accepted(id));
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Sends the startup announcement to each possible address of a peer. Returns whether the peer
    /// allows this server to take part in Raft.
    async fn is_accepted_by(&self, id: ServerId, logged: Option<&Peer>) -> Result<bool, StartError> {
        let addresses = self.client.addresses();
        for peer_address in addresses.to_try(id, logged) {
            match self.client.announce_start(id, &peer_address, &self.announcement().await?, RESPONSE_TIMEOUT).await {
                Ok((StartAnswer::Accepted, others)) => {
                    addresses.confirm(id, logged, &peer_address);
                    others.into_iter().for_each(|(other, peer_address)| addresses.hint(other, peer_address));
                    return Ok(true);
                }
                Ok((StartAnswer::Refused(refused), _)) if self.is_rejection_binding(id, &peer_address) => {
                    return Err(refused.into());
                }
                Ok((StartAnswer::Refused(refused), _)) => {
                    let why = format!("a non-voter rejected this server's start: {refused}");
                    let before = self.failures.lock().insert(id, why.clone());
                    if before.as_ref() != Some(&why) {
                        tracing::warn!(
                            server = id,
                            why,
                            "ignoring a learner's rejection; this server starts if another voter accepts it"
                        );
                    }
                }
                Err(error) => {
                    self.failures.lock().insert(id, error.to_string());
                }
            }
        }
        Ok(false)
    }

    /// Returns whether this server must stop if peer `id` rejects it at startup. A learner's
    /// rejection counts only if there are no other voters, so that a compromised learner cannot
    /// keep voters from starting.
    fn is_rejection_binding(&self, id: ServerId, at: &Peer) -> bool {
        !self.consensus.others_vote() || self.client.has_announced_to_voter(id, at)
    }

    async fn announcement(&self) -> Result<Announcement, StartError> {
        let (last_index, vote) = self.consensus.last_index_and_vote().await?;
        // Nothing is proposed before Raft messages are enabled.
        let fresh = !self.access.is_allowed();
        Ok(Announcement { start: self.start, fresh, last_index, vote: Some(vote), knows: version::newest() })
    }

    /// Checks that no other process is running with this server's id. Looks for one at `logged`,
    /// the address that the Raft log has for this server.
    async fn check_no_duplicate(self, logged: Peer) -> Result<AnnouncementOutcome, StartError> {
        match self.client.confirm_start(self.id, &logged, (self.start, &self.peer_address)).await {
            Ok(false) => Err(StartRejection::Running { address: logged.address }.into()),
            Ok(true) | Err(_) => Ok(AnnouncementOutcome::NoDuplicate),
        }
    }

    /// Finds out which server listens at `peer_address`, and records that as an unconfirmed address
    /// of that server.
    async fn search(self, peer_address: Peer) {
        loop {
            match self.client.identify(&peer_address).await {
                Ok(id) if id == self.id => return,
                Ok(id) => return self.client.addresses().hint(id, peer_address),
                Err(why) => {
                    tracing::debug!(at = peer_address.address, why, "no server of this fleet responds at this address")
                }
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    fn logged_address(&self, id: ServerId) -> Option<Peer> {
        self.consensus.members().remove(&id).map(|member| member.peer)
    }
}
