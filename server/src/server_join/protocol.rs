//! Client side of the server join protocol: a server proves possession of its keys to the fleet and
//! waits for its certificate.

use std::{collections::BTreeMap, error::Error as StdError, sync::Arc, time::Duration};

use muster_common::{errors::format_chain, program};
use muster_proto::Connector;
use muster_proto::enrolment::v1::{
    Challenge, EnrolRequest, Hello, Proof, ServerAdmitted, ServerPending, ServerStatement, TokenProof,
    enrol_request::Message as RequestMessage, enrolment_service_client::EnrolmentServiceClient,
    join_server_response::Message as ResponseMessage,
};
use muster_state::{Bytes, Digest, record::ServerUrls, version};
use muster_trust::{
    Anchor, IdentityCell, Pin, Role, ServerVerifier, VerifyError, client_config_with, sealing::SealingPublicKey,
    statement::Purpose,
};
use prost::Message as _;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use tokio::sync::mpsc;
use tokio_rustls::TlsConnector;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{Channel, Endpoint, Uri};
use zeroize::Zeroizing;

use crate::{
    clock::now_ms,
    identity::{KnownServer, Membership, keys::IdentityKey},
};

/// Version of the join protocol.
const PROTOCOL: u32 = 2;
/// The error message for connecting to a port other than the enrolment port. The other listeners
/// require a client certificate, and close the connection after the handshake.
const WRONG_PORT_ERROR: &str =
    "the server closed the connection immediately; check that this is the enrolment port (default 9443)";
/// Connect timeout. A healthy server responds within milliseconds, or within seconds on a poor
/// network.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// HTTP/2 keep-alive interval, which detects a dead server while waiting for approval.
const KEEP_ALIVE: Duration = Duration::from_secs(20);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// Capacity of the queue of outgoing messages. Only two are ever sent: the opening message and the
/// proof of key possession.
const REQUEST_QUEUE_CAPACITY: usize = 2;

/// The keys, addresses and token of a server that requests to join a fleet.
pub struct Applicant<'a> {
    /// Pin of the fleet's root CA. No other fleet is trusted.
    pub pin: Pin,
    /// Identity key that authenticates the joining server.
    pub key: &'a IdentityKey,
    /// Public key to which the fleet later seals the data keys.
    pub sealing: SealingPublicKey,
    /// Server join token, or `None` if the fleet already has this server's request.
    pub token: Option<Zeroizing<String>>,
    /// `HOST:PORT` of the joining server's peer listener.
    pub address: String,
    /// URLs at which machines and users reach the joining server.
    pub urls: ServerUrls,
}

/// The fleet's response while a join request awaits approval.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    /// Server ID assigned by the fleet.
    pub server: u64,
    /// Fingerprint of the key that the fleet received.
    pub fingerprint: String,
}

/// An error that ended a join request without a certificate.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The fleet rejected the request, permanently or temporarily.
    #[error("{message}")]
    Refused {
        /// A machine-readable reason from a fixed set.
        reason: String,
        /// Human-readable message.
        message: String,
        /// Whether a retry may succeed, later or on another server.
        retryable: bool,
    },
    /// The remote server does not belong to the pinned fleet.
    #[error("{server} is not trusted: {why}")]
    Untrusted {
        /// URL of the server that was called.
        server: String,
        /// The certificate verification error.
        why: String,
    },
    /// The connection could not be established or was lost.
    #[error("{server}: {why}")]
    Unreachable {
        /// URL of the server that was called.
        server: String,
        /// The cause, as a sentence.
        why: String,
    },
    /// The server violated the protocol.
    #[error("{0}")]
    Protocol(&'static str),
    /// A local error on the joining host.
    #[error(transparent)]
    Own(#[from] anyhow::Error),
}

impl JoinError {
    /// Returns whether a retry may succeed.
    pub const fn is_retryable(&self) -> bool {
        match self {
            Self::Refused { retryable, .. } => *retryable,
            Self::Unreachable { .. } => true,
            Self::Untrusted { .. } | Self::Protocol(_) | Self::Own(_) => false,
        }
    }
}

impl Applicant<'_> {
    /// Sends the join request to the server at `url` (`https://host:port`) and waits for a
    /// certificate. Calls `pending` when the server reports that the request awaits approval.
    ///
    /// # Errors
    /// Returns a [`JoinError`] if the server is unreachable or untrusted, rejects the request, or
    /// violates the protocol.
    pub async fn request_join(
        &self,
        url: &Uri,
        pending: &mut (dyn FnMut(Pending) + Send),
    ) -> Result<Membership, JoinError> {
        let unreachable = |why: String| JoinError::Unreachable { server: url.to_string(), why };
        let channel = self.connect(url).await?;
        let (request_tx, request_rx) = mpsc::channel(REQUEST_QUEUE_CAPACITY);
        let send = |message| {
            let closed = |_| unreachable("the stream ended".to_owned());
            request_tx.try_send(EnrolRequest { message: Some(message) }).map_err(closed)
        };
        send(RequestMessage::Hello(Hello { agent_version: program::version(), protocol: PROTOCOL }))?;
        let opened = EnrolmentServiceClient::new(channel).join_server(ReceiverStream::new(request_rx)).await;
        let mut stream = opened.map_err(|status| unreachable(status.message().to_owned()))?.into_inner();
        let mut fleet = None;
        loop {
            let answer = stream.message().await.map_err(|status| unreachable(status.message().to_owned()))?;
            let answer = answer.ok_or_else(|| unreachable("the stream ended".to_owned()))?;
            match answer.message {
                Some(ResponseMessage::Challenge(challenge)) if fleet.is_none() => {
                    fleet = Some(challenge.fleet.clone());
                    send(RequestMessage::Proof(self.proof(challenge)?))?;
                }
                Some(ResponseMessage::Challenge(_)) => {
                    return Err(JoinError::Protocol("the server sent a second challenge"));
                }
                Some(ResponseMessage::Pending(ServerPending { server_id, key_fingerprint })) => {
                    pending(Pending { server: server_id, fingerprint: key_fingerprint });
                }
                Some(ResponseMessage::Refused(refused)) => {
                    let (reason, message, retryable) =
                        (refused.reason().as_str_name().to_owned(), refused.message, refused.retryable);
                    return Err(JoinError::Refused { reason, message, retryable });
                }
                Some(ResponseMessage::Admitted(admitted)) => {
                    let expected_fleet =
                        fleet.ok_or(JoinError::Protocol("the server sent a certificate without a challenge"))?;
                    return self.accept(admitted, &expected_fleet);
                }
                // Ignore unknown messages from newer servers.
                None => {}
            }
        }
    }

    fn proof(&self, challenge: Challenge) -> Result<Proof, JoinError> {
        let own = |err: &dyn std::fmt::Display| JoinError::Own(anyhow::anyhow!("{err}"));
        let ServerUrls { enrolment, nodes, users } = self.urls.clone();
        let statement = ServerStatement {
            nonce: challenge.nonce,
            fleet: challenge.fleet,
            csr_der: self.key.request_der().map_err(|err| own(&err))?,
            sealing_public_key: self.sealing.as_bytes().to_vec(),
            peer_address: self.address.clone(),
            enrolment_urls: enrolment,
            node_urls: nodes,
            user_urls: users,
            version: program::version(),
            max_state_version: version::newest().0.into(),
        }
        .encode_to_vec();
        let signature = self.key.sign(&statement).map_err(|err| own(&err))?;
        let token = self.token.as_ref().map(|token| {
            let muster_trust::TokenProof { id, public_key, signature } =
                muster_trust::TokenProof::new(token, Purpose::Server, &statement);
            TokenProof { id, public_key, signature }
        });
        Ok(Proof { statement, signature, token })
    }

    /// Verifies the response to an approved join request before it is stored. The fleet ID must be
    /// `expected_fleet`, the root CA must match the pin, and the certificate must be a server
    /// certificate for this host's key.
    fn accept(&self, admitted: ServerAdmitted, expected_fleet: &str) -> Result<Membership, JoinError> {
        let root = CertificateDer::from(admitted.fleet_root.clone());
        if admitted.fleet != expected_fleet || Pin::of_certificate(&root).ok() != Some(self.pin) {
            return Err(JoinError::Protocol(
                "the join response has an unexpected fleet ID, or a root CA that does not match the pin",
            ));
        }
        let membership = Membership {
            server: admitted.server_id,
            fleet: admitted.fleet,
            root: Bytes(admitted.fleet_root),
            intermediates: admitted.intermediates.into_iter().map(|(role, der)| (role, Bytes(der))).collect(),
            chain: admitted.certificate_chain.into_iter().map(Bytes).collect(),
            servers: servers_by_id(admitted.servers),
        };
        let anchors =
            membership.anchors().map_err(|_| JoinError::Protocol("the fleet's CA certificates are invalid"))?;
        let fits = || {
            let verifier = anchors.role_verifier(Role::Server).ok()?;
            let chain = membership.chain();
            let peer =
                verifier.check(chain.first()?, UnixTime::since_unix_epoch(Duration::from_millis(now_ms()))).ok()?;
            let is_own = Digest(*peer.spki_fingerprint.as_bytes()) == self.key.fingerprint();
            let is_it = is_own && peer.spiffe.id() == membership.server.to_string();
            IdentityCell::new(self.key.with_chain(chain)).ok().filter(|_| is_it)
        };
        match fits() {
            Some(_) => Ok(membership),
            None => {
                Err(JoinError::Protocol("the certificate is not valid for this server (or this host's clock is wrong)"))
            }
        }
    }

    async fn connect(&self, url: &Uri) -> Result<Channel, JoinError> {
        // Accept only voters: a learner cannot sign, and must not control which servers this one
        // discovers.
        let verifier = ServerVerifier::new(Anchor::Pin(self.pin)).voters_only();
        let tls = client_config_with(verifier, None).map_err(|err| JoinError::Own(err.into()))?;
        let failed = |error: &(dyn StdError + 'static)| match VerifyError::find(error) {
            Some(why @ VerifyError::NotAVoter) => {
                JoinError::Unreachable { server: url.to_string(), why: why.to_string() }
            }
            Some(why) => JoinError::Untrusted { server: url.to_string(), why: why.to_string() },
            None => JoinError::Unreachable { server: url.to_string(), why: format_chain(error) },
        };
        let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
        // The host name is not trusted: a server is authenticated by its certificate's identity and
        // the pin.
        let name = ServerName::try_from(host.to_owned()).map_err(|err| failed(&err))?;
        let authority = muster_dial::authority(host, url.port_u16().unwrap_or_default());
        let dialled = muster_dial::tls(&authority, name, &TlsConnector::from(Arc::new(tls)), CONNECT_TIMEOUT).await;
        let stream = dialled.map_err(|err| failed(&err))?;
        let endpoint = Endpoint::from(url.clone())
            .http2_keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
            .keep_alive_while_idle(true);
        Connector::once(stream, WRONG_PORT_ERROR).connect(endpoint).await.map_err(|err| failed(&err))
    }
}

fn servers_by_id(servers: Vec<muster_proto::enrolment::v1::KnownServer>) -> BTreeMap<u64, KnownServer> {
    let one = |server: muster_proto::enrolment::v1::KnownServer| {
        (server.id, KnownServer { address: server.peer_address, enrolment_urls: server.enrolment_urls })
    };
    servers.into_iter().map(one).collect()
}
