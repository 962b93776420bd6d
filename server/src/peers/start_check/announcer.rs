//! Announces a start to all peers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use muster_consensus::{Machine, Member, Peer, PeerHandle, ReadError, ServerId};
use muster_state::version;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep, sleep_until};

use super::{Announcement, Refused, Start, StartAnswer};
use crate::peers::client::Client;
use crate::peers::raft_access::RaftAccess;

/// How long one peer may take to answer. Before it does, it may look whether another process is
/// this server.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// Before a peer that did not answer is asked again. A server that was down waits so long at most
/// until those that started before it speak to it.
const PAUSE: Duration = Duration::from_millis(300);
/// How long the others may still object once no more answers are needed. Whoever is up answers
/// within milliseconds.
const OBJECTIONS_WITHIN: Duration = Duration::from_millis(500);
/// How often a server that waits for an answer says so.
const SAY_EVERY: Duration = Duration::from_secs(10);

/// Announces this start to each peer until it has answered, and allows Raft's messages with those
/// that accept it.
pub struct Announcer<M: Machine> {
    context: Context<M>,
    /// The group, as the log had it at the start.
    members: BTreeMap<ServerId, Member>,
    /// Whom a task asks, or has asked.
    asked: BTreeSet<ServerId>,
    /// The tasks; each ends with its answer.
    answers: JoinSet<Result<AnnouncementOutcome, StartError>>,
    /// Find out who is at the addresses that were written down. They end with this.
    searches: JoinSet<()>,
}

/// What each announcement needs. Cheap to clone.
struct Context<M: Machine> {
    id: ServerId,
    start: Start,
    place: Peer,
    client: Client,
    access: RaftAccess,
    consensus: PeerHandle<M>,
    /// Why peers were not reached, the last time that each was tried. Held for a map operation.
    failures: Arc<Mutex<BTreeMap<ServerId, String>>>,
}

/// What a task came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AnnouncementOutcome {
    /// That peer accepts this start, or has left the group.
    Accepted(ServerId),
    /// No other process is this server, as far as one can ask.
    Alone,
}

/// Why a server does not get to take part.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A peer said so: this server must stop.
    #[error(transparent)]
    Refused(#[from] Refused),
    /// Consensus has stopped meanwhile.
    #[error(transparent)]
    Stopped(#[from] ReadError),
}

impl<M: Machine> Announcer<M> {
    /// Prepares the announcement to all members that this server's log knows, for server `id` whose
    /// listener for peers is reached at `place`. No message of Raft's is exchanged with them until
    /// they have answered.
    #[must_use]
    pub fn new(
        client: Client,
        access: RaftAccess,
        consensus: PeerHandle<M>,
        (id, start, place): (ServerId, Start, Peer),
    ) -> Self {
        let members = consensus.members();
        access.require(members.keys().copied().filter(|member| *member != id));
        let context = Context { id, start, place, client, access, consensus, failures: Arc::default() };
        let (asked, answers, searches) = (BTreeSet::new(), JoinSet::new(), JoinSet::new());
        Self { context, members, asked, answers, searches }
    }

    /// Looks for other servers at these addresses, too: all may have moved at once.
    pub fn search(&mut self, places: impl IntoIterator<Item = Peer>) {
        for place in places {
            self.searches.spawn(self.context.clone().search(place));
        }
    }

    /// Returns, with Raft's messages allowed, when one other voter has answered: without any there
    /// is no majority, so there is nothing to hurry for. Where no other server votes, this one is
    /// the majority and waits for nobody. Those that are up get a moment to object in any case.
    /// Propose nothing before.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn until_accepted(&mut self) -> Result<(), StartError> {
        if let Some(own) = self.members.get(&self.context.id) {
            self.answers.spawn(self.context.clone().alone(own.peer.clone()));
        }
        let mut objections_until = None;
        let mut say_at = Instant::now() + SAY_EVERY;
        let mut needs_voter = self.members.iter().any(|(id, member)| *id != self.context.id && member.voter);
        loop {
            self.ask_all();
            let until = match objections_until {
                None if needs_voter => say_at,
                None => *objections_until.insert(Instant::now() + OBJECTIONS_WITHIN),
                Some(until) => until,
            };
            let is_enough = tokio::select! {
                biased;
                answered = self.answers.join_next() => match answered.map(answer).transpose()? {
                    None => true,
                    Some(AnnouncementOutcome::Accepted(id)) => {
                        needs_voter &= !self.may_vote(id);
                        false
                    }
                    Some(AnnouncementOutcome::Alone) => false,
                },
                () = self.context.access.called() => false,
                () = sleep_until(until) => {
                    if needs_voter {
                        self.say_who_is_missing();
                        say_at = Instant::now() + SAY_EVERY;
                    }
                    !needs_voter
                }
            };
            // Whoever has called since all were asked prevents it, and is asked now.
            if is_enough && self.context.access.allow(&self.asked) {
                return Ok(());
            }
        }
    }

    /// Ends when each peer has answered, or left the group; run it beside the server.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn until_answered(mut self) -> Result<(), StartError> {
        while let Some(answered) = self.answers.join_next().await {
            answer(answered)?;
        }
        Ok(())
    }

    /// Has a task ask each peer that none has asked yet.
    fn ask_all(&mut self) {
        for id in self.context.access.unconfirmed() {
            if self.asked.insert(id) {
                self.answers.spawn(self.context.clone().until_accepted(id));
            }
        }
    }

    /// Whoever this server's log does not know came later, and may be a voter by now.
    fn may_vote(&self, id: ServerId) -> bool {
        self.members.get(&id).is_none_or(|member| member.voter)
    }

    fn say_who_is_missing(&self) {
        let failures = self.context.failures.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let others = self.members.iter().filter(|(id, member)| **id != self.context.id && member.voter);
        let others: Vec<_> = others
            .map(|(id, member)| match failures.get(id) {
                Some(why) => format!("server {id} ({why})"),
                None => format!("server {id} at {}", member.peer.address),
            })
            .collect();
        tracing::warn!(
            "this server waits for the word of one other voter: {}. Are they up? If all have moved, write down where one is now in \
             server.peer_addresses of this server's settings, and restart it",
            others.join(", ")
        );
    }
}

/// What a task came to.
fn answer(
    ended: Result<Result<AnnouncementOutcome, StartError>, JoinError>,
) -> Result<AnnouncementOutcome, StartError> {
    // Nobody aborts these tasks, so one that is gone has panicked, and so does this.
    ended.unwrap_or_else(|gone| std::panic::resume_unwind(gone.into_panic()))
}

impl<M: Machine> Clone for Context<M> {
    fn clone(&self) -> Self {
        let Self { id, start, place, client, access, consensus, failures } = self;
        let (place, client, access, consensus) = (place.clone(), client.clone(), access.clone(), consensus.clone());
        Self { id: *id, start: *start, place, client, access, consensus, failures: failures.clone() }
    }
}

impl<M: Machine> Context<M> {
    /// Asks one peer until it accepts this start or has left the group.
    async fn until_accepted(self, id: ServerId) -> Result<AnnouncementOutcome, StartError> {
        let was_member = self.logged(id).is_some();
        loop {
            let logged = self.logged(id);
            let has_left = was_member && logged.is_none();
            if has_left || self.is_accepted_by(id, logged.as_ref()).await? {
                self.access.accepted_by(id);
                return Ok(AnnouncementOutcome::Accepted(id));
            }
            sleep(PAUSE).await;
        }
    }

    /// Announces this start to a peer at each address where it may be, until it answers.
    async fn is_accepted_by(&self, id: ServerId, logged: Option<&Peer>) -> Result<bool, StartError> {
        let addresses = self.client.addresses();
        for place in addresses.to_try(id, logged) {
            match self.client.announce_start(id, &place, &self.announcement().await?, ANSWER_WITHIN).await {
                Ok((StartAnswer::Accepted, others)) => {
                    addresses.found(id, logged, &place);
                    others.into_iter().for_each(|(other, place)| addresses.hint(other, place));
                    return Ok(true);
                }
                Ok((StartAnswer::Refused(refused), _)) if self.must_obey(id, &place) => return Err(refused.into()),
                Ok((StartAnswer::Refused(refused), _)) => {
                    let why = format!("it does not vote, and does not want this server to take part: {refused}");
                    let before = self.failures.lock().unwrap_or_else(PoisonError::into_inner).insert(id, why.clone());
                    if before.as_ref() != Some(&why) {
                        tracing::warn!(
                            server = id,
                            why,
                            "this server takes part all the same if another voter accepts it"
                        );
                    }
                }
                Err(error) => {
                    self.failures.lock().unwrap_or_else(PoisonError::into_inner).insert(id, error.to_string());
                }
            }
        }
        Ok(false)
    }

    /// Whether this server must stop if the other refuses it. Whoever took a relay over must not
    /// keep voters from starting: where others vote, they know all that a relay can know.
    fn must_obey(&self, id: ServerId, at: &Peer) -> bool {
        !self.consensus.others_vote() || self.client.has_announced_to_voter(id, at)
    }

    async fn announcement(&self) -> Result<Announcement, StartError> {
        let (last_index, vote) = self.consensus.promised().await?;
        // Nothing is proposed before Raft's messages are allowed.
        let fresh = !self.access.is_allowed();
        Ok(Announcement { start: self.start, fresh, last_index, vote: Some(vote), knows: version::newest() })
    }

    /// Asks where this server was last whether another process is there, and runs on the data of
    /// which this one has a copy.
    async fn alone(self, logged: Peer) -> Result<AnnouncementOutcome, StartError> {
        match self.client.confirm_start(self.id, &logged, (self.start, &self.place)).await {
            Ok(false) => Err(Refused::Running { address: logged.address }.into()),
            Ok(true) | Err(_) => Ok(AnnouncementOutcome::Alone),
        }
    }

    /// Finds out who is at an address. Whether that one may be spoken to is for its own answer to
    /// say.
    async fn search(self, place: Peer) {
        loop {
            match self.client.identify(&place).await {
                Ok(id) if id == self.id => return,
                Ok(id) => return self.client.addresses().hint(id, place),
                Err(why) => tracing::debug!(at = place.address, why, "no server of this fleet answers there"),
            }
            sleep(PAUSE).await;
        }
    }

    fn logged(&self, id: ServerId) -> Option<Peer> {
        self.consensus.members().remove(&id).map(|member| member.peer)
    }
}
