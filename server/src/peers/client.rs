//! The client for calls to other servers. It picks a connection for each kind of message.

mod members;
mod raft;

use std::collections::BTreeMap;
use std::error::Error as StdError;
use std::sync::Arc;
use std::time::Duration;

use muster_consensus::transport::TransportError;
use muster_consensus::types::{Peer, ServerId};
use muster_proto::internal::raft::v1::{Envelope, InvokeRequest, InvokeResponse};
use muster_proto::internal::raft::v1::{TunnelRequest, peer_service_client::PeerServiceClient};
use muster_proto::tunnel::{self, Tunnel};
use muster_state::NodeId;
use muster_trust::ServerVerifier;
use parking_lot::{Mutex, RwLock};
use prost::Message as _;
use serde::de::DeserializeOwned;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tonic::metadata::MetadataValue;
use tonic::{Code, Request, Status, TimeoutExpired};

use super::addresses::PeerAddresses;
use super::connection::Connection;
use super::dial::{self, Credentials, Target, describe_error};
use super::raft_access::RaftAccess;
use super::rpc::{self, PeerRequest};
use super::start_check::PeerHistories;
use super::{MESSAGE_BYTES_MAX, PROCESS_REPLACED};
use crate::telemetry::metrics::{PeerCall, PeerFailure};

/// A connection is closed after being unused for this long: its server may have left.
const IDLE_MAX: Duration = Duration::from_secs(300);

/// Calls other servers. Cheap to clone; all clones share their connections.
///
/// It cannot connect until [`Client::set_credentials`] has given it this server's credentials. It sends
/// Raft messages only where [`RaftAccess`] allows them.
#[derive(Clone)]
pub struct Client {
    inner: Arc<Inner>,
}

struct Inner {
    access: RaftAccess,
    memory: PeerHistories,
    addresses: PeerAddresses,
    /// Set once a peer reports that another process has taken over this server's id.
    replaced: watch::Sender<ReplacedReports>,
    // Each lock is held only for a map operation, never across an await.
    credentials: RwLock<Option<Arc<Credentials>>>,
    connections: Mutex<BTreeMap<(ServerId, Lane, String), CachedConnection>>,
}

/// Whether a voter or a learner has reported that another process has taken over this server's id.
#[derive(Clone, Copy, Debug, Default)]
struct ReplacedReports {
    voter: bool,
    learner: bool,
}

/// A cached connection and the time of its last use.
struct CachedConnection {
    connection: Arc<Connection>,
    used: Instant,
}

/// The class of connection that a message uses. Separate connections keep bulk transfers from
/// delaying heartbeats, and keep slow requests such as log reads from delaying commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Lane {
    Steady,
    Bulk,
    Control,
    Logs,
    Files,
}

const fn lane(call: PeerCall) -> Lane {
    match call {
        PeerCall::Append | PeerCall::Vote | PeerCall::PreVote | PeerCall::ReadIndex | PeerCall::TransferLeader => {
            Lane::Steady
        }
        PeerCall::AnnounceStart | PeerCall::ConfirmStart | PeerCall::ReadClock => Lane::Steady,
        PeerCall::InstallSnapshot | PeerCall::Forward => Lane::Bulk,
        PeerCall::Progress | PeerCall::HandOver => Lane::Control,
        PeerCall::ReadLog | PeerCall::ReadAudit => Lane::Logs,
        PeerCall::EtcdSnapshot | PeerCall::Artifact => Lane::Files,
    }
}

impl Client {
    /// Creates a client without credentials. The client records in `memory` which Raft votes and
    /// log entries each peer acknowledges.
    #[must_use]
    pub fn new(access: RaftAccess, memory: PeerHistories) -> Self {
        let (addresses, replaced) = (PeerAddresses::default(), watch::Sender::default());
        let (credentials, connections) = (RwLock::default(), Mutex::default());
        Self { inner: Arc::new(Inner { access, memory, addresses, replaced, credentials, connections }) }
    }

    /// Returns the address overrides for servers that moved.
    #[must_use]
    pub fn addresses(&self) -> &PeerAddresses {
        &self.inner.addresses
    }

    /// Waits until a peer reports that another process has taken over this server's id. Reports
    /// from learners are ignored while the group has other voters, so that a compromised learner
    /// cannot shut down the voters.
    pub async fn until_replaced(&self, others_vote: impl Fn() -> bool + Send) {
        let counts = |replaced: &ReplacedReports| replaced.voter || (replaced.learner && !others_vote());
        // `self` holds a sender, so the channel cannot close during the wait.
        let _ = self.inner.replaced.subscribe().wait_for(counts).await;
    }

    /// Sets the credentials with which this server connects to its peers. Existing connections are
    /// replaced when they are next used.
    pub fn set_credentials(&self, credentials: Credentials) {
        *self.inner.credentials.write() = Some(Arc::new(credentials));
    }

    fn credentials(&self) -> Result<Arc<Credentials>, String> {
        self.inner.credentials.read().clone().ok_or_else(|| "this server has no certificate yet".to_owned())
    }

    /// Fetches the certificate that a server presents now. Existing connections may have seen an
    /// older one.
    ///
    /// # Errors
    /// Returns [`TransportError::Unreachable`] if the connection fails or another server responds
    /// at that address.
    pub async fn certificate(&self, to: ServerId, peer: &Peer) -> Result<muster_trust::Peer, TransportError> {
        let known = self.credentials().map_err(TransportError::Unreachable)?.servers.get();
        self.certificate_under(to, peer, known).await
    }

    /// Fetches the certificate that server `to` presents now, and checks it with `verifier` instead
    /// of this server's default verifier.
    ///
    /// # Errors
    /// Returns [`TransportError::Unreachable`] if the connection or the verification fails.
    pub async fn certificate_under(
        &self,
        to: ServerId,
        peer: &Peer,
        verifier: ServerVerifier,
    ) -> Result<muster_trust::Peer, TransportError> {
        let unreachable = |why| TransportError::Unreachable(why);
        let credentials = self.credentials().map_err(unreachable)?;
        let peer = self.inner.addresses.resolve(to, peer);
        dial::fetch_certificate(&Target { id: to, peer, credentials }, verifier).await.map_err(unreachable)
    }

    /// Takes over the idle tunnel that the agent on `node` has opened to server `to`. The tunnel
    /// gets its own connection, so that it delays no Raft message.
    ///
    /// # Errors
    /// Returns [`TransportError::Unreachable`] if the connection fails or that server has no such
    /// tunnel.
    pub async fn claim_tunnel(&self, to: ServerId, peer: &Peer, node: &NodeId) -> Result<Tunnel, TransportError> {
        let unreachable = TransportError::Unreachable;
        let credentials = self.credentials().map_err(unreachable)?;
        let envelope = Envelope { fleet: credentials.fleet.clone(), from: credentials.id, to, ..Envelope::default() };
        let encoded = TunnelRequest { envelope: Some(envelope), node: node.to_string() }.encode_to_vec();
        let target = Target { id: to, peer: self.inner.addresses.resolve(to, peer), credentials };
        let dialled = dial::dial(&target).await.map_err(unreachable)?;
        let (sender, frames) = tunnel::channel();
        let mut request = tonic::Request::new(frames);
        request.metadata_mut().insert_bin(super::TUNNEL_REQUEST, MetadataValue::from_bytes(&encoded));
        let response = PeerServiceClient::new(dialled.channel).tunnel(request).await;
        let frames = response.map_err(|status| unreachable(status.message().to_owned()))?.into_inner();
        Ok(Tunnel::new(
            sender,
            futures_util::StreamExt::take_until(frames, target.credentials.until_refused(dialled.certificates)),
        ))
    }

    /// Sends one request and waits for its response.
    async fn invoke<A: DeserializeOwned>(
        &self,
        target: (ServerId, &Peer, Duration),
        peer_request: &PeerRequest,
        attachments: Vec<Vec<u8>>,
    ) -> Result<A, TransportError> {
        self.invoke_for_attachment(target, peer_request, attachments).await.map(|(answer, _)| answer)
    }

    /// Sends one request, and returns its response and the response's attachment.
    async fn invoke_for_attachment<A: DeserializeOwned>(
        &self,
        (to, peer, within): (ServerId, &Peer, Duration),
        peer_request: &PeerRequest,
        attachments: Vec<Vec<u8>>,
    ) -> Result<(A, Vec<u8>), TransportError> {
        let (started, call) = (Instant::now(), peer_request.call());
        let (connection, envelope) = self.connection(peer_request, to, peer)?;
        let question = peer_request.to_wire(envelope, attachments);
        let sent_bytes = question.encoded_len();
        if sent_bytes > MESSAGE_BYTES_MAX {
            return Err(TransportError::TooLarge);
        }
        let sent = timeout(within, self.send(&connection, question, (call, within)));
        let result = sent.await.unwrap_or(Err(TransportError::TimedOut));
        let outcome = match &result {
            Ok(answer) => Ok((started.elapsed(), answer.encoded_len())),
            Err(error) => Err(failure(error)),
        };
        connection.metrics().record(call, sent_bytes, outcome);
        // If the response cannot be parsed, the peer runs another release or is broken.
        let unknown = |_| TransportError::Unreachable("cannot decode the response".to_owned());
        let response = result?;
        Ok((serde_json::from_slice(&response.json).map_err(unknown)?, response.attachment))
    }

    fn connection(
        &self,
        peer_request: &PeerRequest,
        to: ServerId,
        peer: &Peer,
    ) -> Result<(Arc<Connection>, Envelope), TransportError> {
        let unreachable = |why: &str| TransportError::Unreachable(why.to_owned());
        if matches!(peer_request, PeerRequest::Raft(_)) && !self.inner.access.allows(to) {
            return Err(unreachable("the peer has not yet answered this server's start announcement"));
        }
        let credentials = self.credentials().map_err(TransportError::Unreachable)?;
        if credentials.id == to && !matches!(peer_request, PeerRequest::ConfirmStart(..)) {
            return Err(TransportError::Refused("a server cannot send requests to itself".to_owned()));
        }
        // Requests about a start go to exactly the given address, even if the server is known to
        // have moved.
        let is_of_start = matches!(peer_request, PeerRequest::AnnounceStart(_) | PeerRequest::ConfirmStart(..));
        let peer = if is_of_start { peer.clone() } else { self.inner.addresses.resolve(to, peer) };
        let Credentials { fleet, id: from, start, advertised, .. } = credentials.as_ref();
        let (fleet, from, start) = (fleet.clone(), *from, Some(rpc::render_start(*start)));
        let envelope = Envelope { fleet, from, to, start, address: advertised.address.clone() };
        let now = Instant::now();
        let mut connections = self.inner.connections.lock();
        connections.retain(|_, cached| now.duration_since(cached.used) < IDLE_MAX);
        let key = (to, lane(peer_request.call()), peer.address.clone());
        let known = connections.get(&key).map(|cached| &cached.connection);
        let connection = match known.filter(|connection| Arc::ptr_eq(&connection.target().credentials, &credentials)) {
            Some(connection) => connection.clone(),
            None => Connection::new(Target { id: to, peer, credentials }),
        };
        connections.insert(key, CachedConnection { connection: connection.clone(), used: now });
        Ok((connection, envelope))
    }

    async fn send(
        &self,
        connection: &Arc<Connection>,
        question: InvokeRequest,
        (call, within): (PeerCall, Duration),
    ) -> Result<InvokeResponse, TransportError> {
        let up = connection.up().await.map_err(|why| TransportError::Unreachable(why.to_string()))?;
        let result = match call {
            // These are frequent, so they reuse a stream.
            PeerCall::Append | PeerCall::Forward => {
                up.streams.send(question, |questions| async { up.client().invoke_stream(questions).await }).await
            }
            _ => {
                let mut request = Request::new(question);
                request.set_timeout(within);
                up.client().invoke(request).await
            }
        };
        match result {
            Ok(response) => {
                connection.mark_proven(&up);
                Ok(response.into_inner())
            }
            Err(status) => match status.source() {
                // The gRPC deadline has its own timer, which may fire before ours.
                Some(cause) if is_timeout(cause) => Err(TransportError::TimedOut),
                // A transport error, not a status from the server: the connection broke or was
                // never accepted.
                Some(cause) => {
                    let why = describe_error(cause);
                    connection.mark_broken(up.since, &why);
                    Err(TransportError::Unreachable(why))
                }
                None => {
                    connection.mark_proven(&up);
                    if status.code() == PROCESS_REPLACED {
                        self.inner.replaced.send_modify(|replaced| {
                            *if up.to_voter { &mut replaced.voter } else { &mut replaced.learner } = true
                        });
                    }
                    Err(error_from_status(&status))
                }
            },
        }
    }
}

fn is_timeout(cause: &(dyn StdError + 'static)) -> bool {
    cause.is::<TimeoutExpired>() || cause.source().is_some_and(is_timeout)
}

/// Converts a gRPC status returned by another server to a transport error.
fn error_from_status(status: &Status) -> TransportError {
    let text = status.message().to_owned();
    match status.code() {
        Code::DeadlineExceeded | Code::Cancelled => TransportError::TimedOut,
        PROCESS_REPLACED
        | Code::Unauthenticated
        | Code::PermissionDenied
        | Code::InvalidArgument
        | Code::FailedPrecondition
        | Code::OutOfRange
        | Code::Unimplemented => TransportError::Refused(text),
        _ => TransportError::Unreachable(text),
    }
}

fn failure(error: &TransportError) -> PeerFailure {
    match error {
        TransportError::Unreachable(_) => PeerFailure::Unreachable,
        TransportError::TimedOut => PeerFailure::TimedOut,
        TransportError::TooLarge => PeerFailure::TooLarge,
        TransportError::Refused(_) => PeerFailure::Refused,
    }
}
