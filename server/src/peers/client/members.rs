//! Questions beside consensus: announcements of a start, a relay's to a voter, and those for an
//! operator.

use std::collections::BTreeMap;
use std::time::Duration;

use muster_consensus::{MembershipError, Peer, ServerId, TransportError};
use muster_state::record::AuditRecord;
use serde::de::DeserializeOwned;

use super::{Client, lane};
use crate::peers::ask::{Ask, MemberAsk};
use crate::peers::backend::SignError;
use crate::peers::dial;
use crate::peers::leader::Progress;
use crate::peers::logs::{LogAsk, LogPart, WAIT_MAX};
use crate::peers::start_check::{Announcement, Start, StartAnswer};
use crate::web::metrics::PeerCall;

/// How long a process may take to say who it is; one that is up takes milliseconds, and another
/// server waits for it to start.
const CONFIRM_WITHIN: Duration = Duration::from_secs(1);
/// What an answer with lines takes beyond what it waits for them.
const LOG_WITHIN: Duration = Duration::from_secs(2);

/// Some hundred KiB from a disk.
const AUDIT_WITHIN: Duration = Duration::from_secs(5);

/// All of them fail with [`TransportError`] without an answer; an inner error is the answer.
#[expect(clippy::missing_errors_doc, reason = "said once for all")]
impl Client {
    /// Says what this server remembers; the answer is whether it may take part, and if so, where
    /// other members are reached.
    pub async fn announce_start(
        &self,
        to: ServerId,
        peer: &Peer,
        announcement: &Announcement,
        within: Duration,
    ) -> Result<(StartAnswer, BTreeMap<ServerId, Peer>), TransportError> {
        self.ask((to, peer, within), &Ask::AnnounceStart(*announcement), Vec::new()).await
    }

    /// Whether the server that answered an announcement there showed a voter's certificate.
    #[must_use]
    pub fn has_announced_to_voter(&self, to: ServerId, at: &Peer) -> bool {
        self.is_connection_to_voter(&(to, lane(PeerCall::AnnounceStart), at.address.clone()))
    }

    /// Asks whether the process that is server `to` at `peer` is this start, whose listener for
    /// peers is reached at `place`.
    pub async fn confirm_start(
        &self,
        to: ServerId,
        peer: &Peer,
        (start, place): (Start, &Peer),
    ) -> Result<bool, TransportError> {
        self.ask((to, peer, CONFIRM_WITHIN), &Ask::ConfirmStart(start, place.clone()), Vec::new()).await
    }

    /// Says which server of this fleet answers at an address that somebody wrote down; a sentence,
    /// if none does.
    pub async fn identify(&self, peer: &Peer) -> Result<ServerId, String> {
        let credentials = self.credentials().ok_or("this server has no certificate yet")?;
        dial::identify(peer, &credentials).await
    }

    /// Asks a voter for what takes one. `A` is what the question's method of
    /// [`Backend`](crate::peers::backend::Backend) gives.
    pub async fn ask_voter<A: DeserializeOwned>(
        &self,
        to: ServerId,
        peer: &Peer,
        ask: &MemberAsk,
        within: Duration,
    ) -> Result<Result<A, SignError>, TransportError> {
        self.ask((to, peer, within), &Ask::Member(ask.clone()), Vec::new()).await
    }

    /// Asks for lines that another server keeps. Takes as long as the question lets it wait.
    pub async fn read_log(&self, to: ServerId, peer: &Peer, ask: &LogAsk) -> Result<LogPart, TransportError> {
        let within = ask.wait.min(WAIT_MAX) + LOG_WITHIN;
        self.ask((to, peer, within), &Ask::Member(MemberAsk::ReadLog(ask.clone())), Vec::new()).await
    }

    /// Asks for records of the audit log after that one.
    pub async fn read_audit(&self, to: ServerId, peer: &Peer, after: u64) -> Result<Vec<AuditRecord>, TransportError> {
        self.ask((to, peer, AUDIT_WITHIN), &Ask::Member(MemberAsk::ReadAudit(after)), Vec::new()).await
    }

    /// Asks a leader how the group is doing; the inner error is who leads, if that one does not.
    pub async fn progress(
        &self,
        to: ServerId,
        peer: &Peer,
        within: Duration,
    ) -> Result<Result<Progress, Option<ServerId>>, TransportError> {
        self.ask((to, peer, within), &Ask::Member(MemberAsk::Progress), Vec::new()).await
    }

    /// Asks a leader to step down for server `next`. Without an answer it may have happened.
    pub async fn hand_over(
        &self,
        to: ServerId,
        peer: &Peer,
        next: ServerId,
        within: Duration,
    ) -> Result<Result<(), MembershipError>, TransportError> {
        self.ask((to, peer, within), &Ask::Member(MemberAsk::HandOver(next)), Vec::new()).await
    }
}
