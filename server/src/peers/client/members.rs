//! Requests to other servers outside Raft: startup checks, stored files, and requests on behalf
//! of a user.

use std::collections::BTreeMap;
use std::time::Duration;

use muster_consensus::{MembershipError, Peer, ServerId, TransportError};
use muster_state::{Bytes, record::AuditRecord};

use super::{Client, lane};
use crate::peers::agent_logs::{LogPart, LogRequest, WAIT_MAX};
use crate::peers::backend::{FileRequest, SignError};
use crate::peers::dial;
use crate::peers::leader::Progress;
use crate::peers::rpc::{MemberRequest, PeerRequest};
use crate::peers::start_check::{Announcement, StartAnswer, StartId};
use crate::telemetry::metrics::PeerCall;

/// Timeout for asking whether a given server process is still running. It is short because a
/// running process responds in milliseconds, and a starting server waits for the result.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeout for reading agent log lines from a peer, in addition to the time that the request
/// may wait for new lines.
const LOG_TIMEOUT: Duration = Duration::from_secs(2);

/// Timeout for reading audit records: a few hundred KiB from disk.
const AUDIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Requests to other servers outside Raft. Each method fails with [`TransportError`] if there is no
/// response. In a nested `Result`, the inner error is the one that the other server returned.
#[expect(clippy::missing_errors_doc, reason = "documented once on the impl block")]
impl Client {
    /// Tells a peer that this server has started, so that the peer can check that this server has
    /// lost no acknowledged data. The response says whether this server may take part in Raft, and
    /// if so, lists the addresses of other members.
    pub async fn announce_start(
        &self,
        to: ServerId,
        peer: &Peer,
        announcement: &Announcement,
        within: Duration,
    ) -> Result<(StartAnswer, BTreeMap<ServerId, Peer>), TransportError> {
        self.invoke((to, peer, within), &PeerRequest::AnnounceStart(*announcement), Vec::new()).await
    }

    /// Returns whether server `to` at address `at` authenticated as a voter on the connection used
    /// for startup announcements.
    #[must_use]
    pub fn has_announced_to_voter(&self, to: ServerId, at: &Peer) -> bool {
        self.is_connection_to_voter(&(to, lane(PeerCall::AnnounceStart), at.address.clone()))
    }

    /// Asks the process at address `peer` whether it is the one that announced its startup with the
    /// ID `start` and the address `advertised`. If not, two processes are running as server `to`.
    pub async fn confirm_start(
        &self,
        to: ServerId,
        peer: &Peer,
        (start, advertised): (StartId, &Peer),
    ) -> Result<bool, TransportError> {
        self.invoke((to, peer, CONFIRM_TIMEOUT), &PeerRequest::ConfirmStart(start, advertised.clone()), Vec::new())
            .await
    }

    /// Returns the id of the fleet server at a configured address, or an error message if none
    /// responds there.
    pub async fn identify(&self, peer: &Peer) -> Result<ServerId, String> {
        let credentials = self.credentials()?;
        dial::identify(peer, &credentials).await
    }

    /// Reads a chunk of a stored file.
    pub async fn read_file(
        &self,
        to: ServerId,
        peer: &Peer,
        request: FileRequest,
        within: Duration,
    ) -> Result<Result<Bytes, SignError>, TransportError> {
        let request = PeerRequest::Member(MemberRequest::ReadFile(request));
        let (outcome, chunk): (Result<(), SignError>, _) =
            self.invoke_for_attachment((to, peer, within), &request, Vec::new()).await?;
        Ok(outcome.map(|()| Bytes(chunk)))
    }

    /// Reads agent log lines stored on another server. May wait for new lines for as long as the
    /// request allows.
    pub async fn read_log(&self, to: ServerId, peer: &Peer, request: &LogRequest) -> Result<LogPart, TransportError> {
        let within = request.wait.min(WAIT_MAX) + LOG_TIMEOUT;
        self.invoke((to, peer, within), &PeerRequest::Member(MemberRequest::ReadLog(request.clone())), Vec::new()).await
    }

    /// Reads the audit records with sequence numbers above `after`.
    pub async fn read_audit(&self, to: ServerId, peer: &Peer, after: u64) -> Result<Vec<AuditRecord>, TransportError> {
        self.invoke((to, peer, AUDIT_TIMEOUT), &PeerRequest::Member(MemberRequest::ReadAudit(after)), Vec::new()).await
    }

    /// Asks the leader for the members' replication status. If `to` is not the leader, the inner
    /// error holds the leader's id, if known.
    pub async fn progress(
        &self,
        to: ServerId,
        peer: &Peer,
        within: Duration,
    ) -> Result<Result<Progress, Option<ServerId>>, TransportError> {
        self.invoke((to, peer, within), &PeerRequest::Member(MemberRequest::Progress), Vec::new()).await
    }

    /// Asks the leader to transfer leadership to server `next`. Without a response, the transfer
    /// may still have happened.
    pub async fn request_leader_transfer(
        &self,
        to: ServerId,
        peer: &Peer,
        next: ServerId,
        within: Duration,
    ) -> Result<Result<(), MembershipError>, TransportError> {
        self.invoke((to, peer, within), &PeerRequest::Member(MemberRequest::HandOver(next)), Vec::new()).await
    }
}
