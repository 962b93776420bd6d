//! The client side of enrolment, in which a machine proves possession of its key and waits for a
//! certificate.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use muster_proto::enrolment::v1 as proto;
use muster_proto::enrolment::v1::enrol_request::Message as RequestMessage;
use muster_proto::enrolment::v1::enrol_response::Message as ResponseMessage;
use muster_proto::enrolment::v1::enrolment_service_client::EnrolmentServiceClient;
use muster_proto::enrolment::v1::refused::Reason;
use muster_trust::device_key::Subject;
use muster_trust::{Anchor, IdentityCell, Pin, ServerVerifier, client_config_with, statement};
use prost::Message;
use rustls::ClientConfig;
use rustls_pki_types::CertificateDer;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;

use super::backoff::{backoff_delay, random_byte};
use super::error::{Error, LinkError};
use super::{Agent, wire};
use crate::clients::connection;
use crate::device_key::SignResult;
use crate::facts::Facts;
use crate::identity::{Identity, IdentityKey};
use crate::settings::Token;
use crate::url::ServerUrl;

/// The version of the enrolment protocol.
const PROTOCOL: u32 = 2;

/// The number of times that the agent retries an unresponsive TPM during enrolment. After that, the
/// agent enrols without registering the TPM's key.
const TPM_RETRIES_MAX: u32 = 3;

/// Whether an enrolment request waits for a user to approve the machine.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WaitPolicy {
    /// Wait until a user approves or denies the machine.
    UntilDecided,
    /// Return as soon as the request is pending approval.
    None,
}

/// The server's response to an enrolment request.
pub(super) enum EnrolmentOutcome {
    /// The machine is enrolled, with this identity and certificate.
    Issued(Box<Identity>),
    /// The machine is waiting for a user's approval.
    Pending,
    /// The server rejected the enrolment request, but a later request may succeed.
    Refused(proto::Refused),
}

/// The client state of an enrolment.
pub(super) struct EnrolmentClient<'a> {
    agent: &'a Agent,
    servers: Vec<ServerUrl>,
    /// The SHA-256 of the public key of the fleet's root CA, used to verify servers.
    pin: Pin,
    token: Option<Token>,
    /// The public ID of an enrolment token that the server rejected. It is shown to the user who
    /// approves the machine.
    refused_token: String,
    /// The last certificate issued for this key, in DER.
    certificate: Vec<u8>,
    key: IdentityKey,
    number: u64,
    sealing_public_key: Vec<u8>,
    /// The number of attempts in which the TPM did not respond in time.
    tpm_timeouts: AtomicU32,
    tls: Arc<ClientConfig>,
    /// A TLS configuration that ignores certificate validity periods. It is used only to tell a
    /// server that this machine's clock is wrong.
    tls_at_any_time: Arc<ClientConfig>,
}

impl Drop for EnrolmentClient<'_> {
    fn drop(&mut self) {
        self.agent.device_key.release();
    }
}

impl<'a> EnrolmentClient<'a> {
    /// Creates an enrolment client. `identity` is the machine's identity from an earlier enrolment,
    /// whose key is reused. `token` is the enrolment token, if any.
    pub(super) fn new(agent: &'a Agent, identity: Option<&Identity>, token: Option<Token>) -> Result<Self, Error> {
        let removed = identity.into_iter().flat_map(|identity| &identity.removed_servers).map(ToString::to_string);
        // If the fleet has rotated its root, the configured pin is out of date: use the stored one.
        let known =
            identity.filter(|identity| identity.matches_pin(agent.settings.pin)).and_then(|known| known.pin().ok());
        let pin = known.unwrap_or(agent.settings.pin);
        let verifier = ServerVerifier::new(Anchor::Pin(pin)).refusing(removed).voters_only();
        let config = |verifier| {
            client_config_with(verifier, None).map(Arc::new).map_err(|error| Error::Identity(error.to_string()))
        };
        let number = identity.map_or(1, |identity| identity.key);
        let chain = identity.map(Identity::chain).transpose()?.unwrap_or_default();
        Ok(Self {
            agent,
            servers: agent.enrolment_urls(identity),
            pin,
            token,
            refused_token: String::new(),
            certificate: chain.first().map(|leaf| leaf.to_vec()).unwrap_or_default(),
            key: agent.keyring.key(number)?,
            number,
            sealing_public_key: agent.keyring.sealing(number)?.public().as_bytes().to_vec(),
            tpm_timeouts: AtomicU32::new(0),
            tls: config(verifier.clone())?,
            tls_at_any_time: config(verifier.at_any_time())?,
        })
    }

    pub(super) fn fingerprint(&self) -> Pin {
        self.key.fingerprint()
    }

    /// Asks each server in turn, starting at index `first`, and returns the first answer without
    /// waiting for approval. After a restore of the fleet, only one of the known servers exists.
    pub(super) async fn request_from_any(&self, first: usize) -> Result<EnrolmentOutcome, LinkError> {
        let mut asked = 0;
        loop {
            let outcome = self.request_enrolment(first.wrapping_add(asked), WaitPolicy::None).await;
            asked += 1;
            if outcome.is_ok() || asked >= self.servers.len() {
                return outcome;
            }
        }
    }

    /// Retries enrolment across all servers until a certificate is issued.
    ///
    /// Rejections are retried too, because an administrator may fix the cause. A rejected token is
    /// not used again; the machine waits for approval instead.
    ///
    /// # Errors
    /// Returns [`Error::Refused`] on a non-retryable rejection if the agent runs with `--once`,
    /// [`Error::Unreachable`] if no server responds within `connect_timeout`, or an error if the
    /// identity cannot be stored.
    pub(super) async fn until_issued(mut self) -> Result<Identity, Error> {
        let agent = self.agent;
        let settings = &agent.settings;
        let mut offset = usize::from(random_byte());
        let mut unreachable_since = Instant::now();
        let mut tries = 0_u32;
        loop {
            sleep(backoff_delay(tries, self.servers.len(), random_byte())).await;
            let at = offset.wrapping_add(usize::try_from(tries).unwrap_or(0));
            tries = tries.saturating_add(1);
            match self.request_enrolment(at, WaitPolicy::UntilDecided).await {
                Ok(EnrolmentOutcome::Issued(identity)) => {
                    agent.keyring.save_identity(&identity)?;
                    tracing::info!(node = %identity.node_id, fleet = %identity.fleet, "enrolled");
                    return Ok(*identity);
                }
                // The server is checking that the machine is alive. Respond by reconnecting to the
                // same server.
                Ok(EnrolmentOutcome::Refused(refused)) if refused.reason() == Reason::Probe => {
                    (offset, tries, unreachable_since) = (at.wrapping_sub(1), 1, Instant::now());
                }
                Ok(EnrolmentOutcome::Refused(refused)) if settings.once && !refused.retryable => {
                    return Err(Error::Refused {
                        reason: refused.reason().as_str_name().to_owned(),
                        message: refused.message,
                    });
                }
                Ok(EnrolmentOutcome::Refused(refused)) => {
                    unreachable_since = Instant::now();
                    tracing::warn!(reason = %refused.reason().as_str_name(), "enrolment refused, retrying: {}", refused.message);
                    agent.status.update(|now| now.message.clone_from(&refused.message));
                    self.after_refusal(&refused, at).await;
                }
                Ok(EnrolmentOutcome::Pending) => unreachable_since = Instant::now(),
                Err(error) => {
                    tracing::warn!(%error, "enrolment was interrupted; trying the next server");
                    agent.status.update(|now| now.message = error.to_string());
                    let after = unreachable_since.elapsed();
                    if settings.connect_timeout.is_some_and(|limit| after >= limit) {
                        return Err(Error::Unreachable { after, last: error.to_string() });
                    }
                }
            }
        }
    }

    /// Discards the enrolment token if the server rejected it, so that the next request asks for
    /// manual approval. If only the node name was taken, keeps the token and sends one request
    /// without it.
    async fn after_refusal(&mut self, refused: &proto::Refused, at: usize) {
        let waits_for_name = refused.reason() == Reason::NameTaken;
        let Some(token) = self.token.take_if(|_| is_token_rejection(refused) || waits_for_name) else { return };
        token.id().clone_into(&mut self.refused_token);
        if waits_for_name {
            // Enter the approval queue, but keep the token: it works once the name is free. The
            // next attempt observes this request's result.
            let _seen = Box::pin(self.request_enrolment(at, WaitPolicy::None)).await;
            self.token = Some(token);
        } else {
            tracing::warn!("continuing without the token; this machine now needs manual approval");
        }
    }

    /// Sends an enrolment request to the server at index `at`, modulo the number of servers.
    pub(super) async fn request_enrolment(&self, at: usize, policy: WaitPolicy) -> Result<EnrolmentOutcome, LinkError> {
        let server = self
            .servers
            .get(at % self.servers.len().max(1))
            .ok_or_else(|| protocol_error("no server is configured"))?;
        match connection::connect_server(server, Arc::clone(&self.tls)).await {
            Ok(channel) => {
                let outcome = self.run_exchange(channel, policy, None).await;
                if matches!(outcome, Err(_) | Ok(EnrolmentOutcome::Refused(proto::Refused { retryable: true, .. }))) {
                    connection::deprioritise_address(server);
                }
                outcome
            }
            Err(error) => match error.skewed_clock_date() {
                Some(day) => {
                    tracing::error!(%error, "cannot enrol until this machine's clock is corrected");
                    // Servers receive only the date. The local console also shows the time.
                    self.agent.status.update(|now| now.message = error.to_string());
                    self.report_wrong_clock(server, day).await
                }
                None => Err(error.into()),
            },
        }
    }

    /// Reports this machine's wrong date (`day`) to `server`, which shows it to users in the list
    /// of machines that await approval.
    ///
    /// The agent cannot check whether the server's certificate has expired, so it neither uses its
    /// enrolment token nor accepts a certificate.
    async fn report_wrong_clock(&self, server: &ServerUrl, day: String) -> Result<EnrolmentOutcome, LinkError> {
        let channel = connection::connect_server(server, Arc::clone(&self.tls_at_any_time)).await?;
        self.run_exchange(channel, WaitPolicy::None, Some(day)).await.map(|_| EnrolmentOutcome::Pending)
    }

    async fn run_exchange(
        &self,
        channel: Channel,
        mut policy: WaitPolicy,
        wrong_clock: Option<String>,
    ) -> Result<EnrolmentOutcome, LinkError> {
        // Only two messages are ever sent: hello and proof.
        let (request_tx, request_rx) = mpsc::channel(2);
        let hello = proto::Hello { agent_version: muster_common::program::version(), protocol: PROTOCOL };
        let send = |message| {
            request_tx.try_send(proto::EnrolRequest { message: Some(message) }).map_err(|_| LinkError::Closed)
        };
        send(RequestMessage::Hello(hello))?;
        let mut stream =
            EnrolmentServiceClient::new(channel).enrol(ReceiverStream::new(request_rx)).await?.into_inner();
        let mut fleet = None;
        while let Some(answer) = stream.message().await? {
            match answer.message {
                Some(ResponseMessage::Challenge(challenge)) if fleet.is_none() => {
                    fleet = Some(challenge.fleet.clone());
                    let (proof, is_late) = self.proof(challenge, wrong_clock.clone()).await?;
                    if is_late {
                        // Enter the queue without waiting, then retry: the TPM may have responded
                        // by then.
                        policy = WaitPolicy::None;
                    }
                    send(RequestMessage::Proof(proof))?;
                }
                Some(ResponseMessage::Pending(_)) if policy == WaitPolicy::None => {
                    return Ok(EnrolmentOutcome::Pending);
                }
                Some(ResponseMessage::Pending(pending)) => self.show(&pending),
                Some(ResponseMessage::Refused(refused)) => return Ok(EnrolmentOutcome::Refused(refused)),
                Some(ResponseMessage::Issued(_)) if wrong_clock.is_some() => return Ok(EnrolmentOutcome::Pending),
                Some(ResponseMessage::Issued(issued)) => {
                    let challenged_fleet =
                        fleet.ok_or_else(|| protocol_error("received a certificate before the enrolment challenge"))?;
                    return self
                        .accept(issued, &challenged_fleet)
                        .map(|identity| EnrolmentOutcome::Issued(Box::new(identity)));
                }
                // With a wrong clock, the server's certificate may have expired.
                Some(ResponseMessage::Superseded(_)) if wrong_clock.is_some() => {}
                Some(ResponseMessage::Superseded(superseded)) => {
                    // After a failure, the next enrolment request brings the message again.
                    let stopped = Box::pin(self.agent.stop_superseded(&superseded.node_id, superseded.removed_ms));
                    stopped.await.map_err(protocol_error)?;
                }
                Some(ResponseMessage::Challenge(_)) => return Err(protocol_error("received 2 enrolment challenges")),
                // An unknown message from a newer server is ignored.
                None => {}
            }
        }
        Err(LinkError::Closed)
    }

    /// Builds the signed response to the server's enrolment `challenge`. Also returns whether the
    /// TPM timed out. If `wrong_clock` is set, the response reports the machine's wrong date and
    /// uses neither the enrolment token nor the TPM.
    async fn proof(
        &self,
        challenge: proto::Challenge,
        wrong_clock: Option<String>,
    ) -> Result<(proto::Proof, bool), LinkError> {
        let csr_der = self.key.request().map_err(protocol_error)?;
        let (fleet, nonce) = (&challenge.fleet, &challenge.nonce);
        let subject = Subject::Enrolment { fleet, nonce, csr: &csr_der, sealing_key: &self.sealing_public_key };
        let device =
            if wrong_clock.is_none() { self.agent.device_key.sign(subject, false).await } else { SignResult::NoKey };
        let is_late = device == SignResult::Late;
        let waits_for_tpm = is_late && self.tpm_timeouts.fetch_add(1, Ordering::Relaxed) < TPM_RETRIES_MAX;
        let token = self.token.as_ref().filter(|_| wrong_clock.is_none() && !waits_for_tpm);
        let wrong_clock = wrong_clock.unwrap_or_default();
        let refused_token = if token.is_some() { String::new() } else { self.refused_token.clone() };
        let facts = Facts { wrong_clock, refused_token, ..self.agent.enrolment_facts().map_err(protocol_error)? };
        let statement = proto::Statement {
            nonce: challenge.nonce,
            fleet: challenge.fleet,
            csr_der,
            device_key: device.proof().map(wire::device_key),
            sealing_public_key: self.sealing_public_key.clone(),
            certificate: self.certificate.clone(),
            facts: Some(facts.into()),
        }
        .encode_to_vec();
        let signature = statement::sign(self.key.pkcs8(), &statement).map_err(protocol_error)?;
        let token = token.map(|token| wire::token_proof(token.prove(&statement)));
        Ok((proto::Proof { statement, signature, token }, is_late))
    }

    fn show(&self, pending: &proto::Pending) {
        let own = self.key.fingerprint().to_string();
        tracing::info!(node = %pending.node_id, key = %own, "waiting for approval: {}", pending.message);
        self.agent.status.update(|now| {
            now.phase = "PendingApproval".to_owned();
            now.message.clone_from(&pending.message);
        });
        if pending.key_fingerprint != own {
            tracing::error!(seen = %pending.key_fingerprint, "the server reports a different key fingerprint for this machine; do not approve it");
        }
    }

    /// Validates a newly issued certificate and returns the machine's new identity. The certificate
    /// must match this machine's key. The response must include the trusted root CA, and its fleet
    /// ID must equal `challenged_fleet`, the ID that the server sent at the start of enrolment.
    fn accept(&self, issued: proto::Issued, challenged_fleet: &str) -> Result<Identity, LinkError> {
        if issued.fleet != challenged_fleet {
            return Err(protocol_error("the server's fleet ID changed during enrolment"));
        }
        let is_pinned = |root: &&Vec<u8>| {
            Pin::of_certificate(&CertificateDer::from(root.as_slice())).is_ok_and(|pin| pin == self.pin)
        };
        let roots = [&issued.fleet_root, &issued.previous_root];
        let root = roots
            .into_iter()
            .find(is_pinned)
            .ok_or_else(|| protocol_error("the fleet's root CA does not match the configured CA hash"))?;
        let mut identity = Identity::new(
            &issued.node_id,
            &issued.fleet,
            issued.generation,
            self.number,
            &issued.certificate_chain,
            root,
        );
        identity.remember_pin(self.agent.settings.pin);
        identity.node_urls = issued.node_urls;
        identity.enrolment_urls = issued.enrolment_urls;
        let chain = identity.chain().map_err(protocol_error)?;
        IdentityCell::new(self.key.with_chain(chain)).map_err(protocol_error)?;
        Ok(identity)
    }
}

/// Returns whether a server rejected an enrolment request because of its enrolment token.
fn is_token_rejection(refused: &proto::Refused) -> bool {
    matches!(
        refused.reason(),
        Reason::TokenUnknown
            | Reason::TokenExpired
            | Reason::TokenSpent
            | Reason::TokenRevoked
            | Reason::TokenNodeMismatch
    )
}

fn protocol_error(what: impl std::fmt::Display) -> LinkError {
    LinkError::Protocol(what.to_string())
}
