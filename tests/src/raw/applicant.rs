//! A raw enrolment client that performs each protocol step separately.

use anyhow::{Context as _, Result, bail};
use muster_proto::enrolment::v1::enrol_request::Message as Outgoing;
use muster_proto::enrolment::v1::enrol_response::Message as Incoming;
use muster_proto::enrolment::v1::enrolment_service_client::EnrolmentServiceClient;
use muster_proto::enrolment::v1::{Challenge, EnrolRequest, EnrolResponse, Hello, Proof, Statement, TokenProof};
use muster_proto::enrolment::v1::{Issued, Pending, Refused};
use muster_state::facts::Facts;
use muster_trust::sealing::SealingPrivateKey;
use muster_trust::{Pin, statement, statement::Purpose};
use prost::Message as _;
use rcgen::{CertificateParams, DistinguishedName, KeyPair, PublicKeyData as _};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::{Certified, Listener, connect, with_timeout};
use crate::Server;

/// The keys and hardware facts of a machine that enrols without the real agent.
pub struct Applicant {
    /// The machine's identity key.
    pub key: KeyPair,
    /// The private key with which the machine decrypts the secrets sent to it.
    pub sealing: SealingPrivateKey,
    /// The hardware facts that the machine claims.
    pub facts: Facts,
    /// The kinds of tasks and orders that the machine claims to support.
    pub job_kinds: &'static [&'static str],
}

/// The server's response to a signed enrolment request.
#[derive(Clone, Debug, PartialEq)]
pub enum EnrolmentOutcome {
    /// The machine awaits approval by an administrator.
    Pending(Pending),
    /// The machine was enrolled and received its certificate.
    Issued(Issued),
    /// The enrolment was refused, with a reason.
    Refused(Refused),
}

impl EnrolmentOutcome {
    /// Returns the reason code of a refusal, or else `(pending)` or `(issued)`.
    pub fn word(&self) -> &str {
        match self {
            EnrolmentOutcome::Pending(_) => "(pending)",
            EnrolmentOutcome::Issued(_) => "(issued)",
            EnrolmentOutcome::Refused(refused) => refused.reason().as_str_name(),
        }
    }
}

impl Applicant {
    /// Generates new keys, and fake hardware facts derived from `name`.
    ///
    /// # Errors
    /// Fails if key generation fails.
    pub fn new(name: &str) -> Result<Self> {
        let invented = muster_agent::facts::simulated(name);
        let facts = Facts {
            uuid: invented.uuid,
            serial: invented.serial,
            product: invented.product,
            macs: invented.macs,
            hostname: invented.hostname,
            addresses: invented.addresses,
            ..Facts::default()
        };
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        Ok(Self { key, sealing: SealingPrivateKey::generate()?, facts, job_kinds: &[] })
    }

    /// Returns the SHA-256 fingerprint of the identity key's SPKI.
    pub fn fingerprint(&self) -> String {
        Pin::from_spki(&self.key.subject_public_key_info()).to_string()
    }

    /// Returns a certificate signing request with an empty subject, as the agent sends it.
    ///
    /// # Errors
    /// Fails if signing fails.
    pub fn request(&self) -> Result<Vec<u8>> {
        self.request_with(|_| ())
    }

    /// Returns a certificate signing request whose parameters are modified by `change`.
    ///
    /// # Errors
    /// Fails if signing fails.
    pub fn request_with(&self, change: impl FnOnce(&mut CertificateParams)) -> Result<Vec<u8>> {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        change(&mut params);
        Ok(params.serialize_request(&self.key)?.der().to_vec())
    }

    /// Returns a correctly signed enrolment request that answers the server's `challenge`.
    ///
    /// # Errors
    /// Fails if signing fails.
    pub fn proof(&self, challenge: &Challenge, token: &str) -> Result<Proof> {
        self.proof_for(challenge, self.request()?, token)
    }

    /// Returns a correctly signed proof for `challenge` that carries the signing request `csr_der`.
    ///
    /// # Errors
    /// Fails if signing fails.
    pub fn proof_for(&self, challenge: &Challenge, csr_der: Vec<u8>, token: &str) -> Result<Proof> {
        let statement = Statement {
            nonce: challenge.nonce.clone(),
            fleet: challenge.fleet.clone(),
            csr_der,
            sealing_public_key: self.sealing.public().as_bytes().to_vec(),
            facts: Some(self.facts.clone().into()),
            certificate: Vec::new(),
            device_key: None,
        }
        .encode_to_vec();
        let signature = statement::sign(self.key.serialized_der(), &statement)?;
        let token = (!token.is_empty()).then(|| {
            let muster_trust::TokenProof { id, public_key, signature } =
                muster_trust::TokenProof::new(token, Purpose::Machine, &statement);
            TokenProof { id, public_key, signature }
        });
        Ok(Proof { statement, signature, token })
    }

    /// Enrols with a valid proof and returns the server's first response.
    ///
    /// # Errors
    /// Fails if the enrolment stream fails.
    pub async fn enrol(&self, server: &Server, token: &str) -> Result<EnrolmentOutcome> {
        let mut stream = EnrolmentStream::open(server).await?;
        let proof = self.proof(&stream.challenge, token)?;
        stream.prove(proof).await
    }

    /// Enrols with `token` and returns the issued credentials.
    ///
    /// # Errors
    /// Fails if the enrolment is refused or left pending.
    pub async fn admitted(&self, server: &Server, token: &str) -> Result<Certified> {
        match self.enrol(server, token).await? {
            EnrolmentOutcome::Issued(issued) => Ok(Certified::new(&self.key, &issued)),
            other => bail!("not admitted: {other:?}"),
        }
    }
}

/// An open enrolment stream on which the challenge has been received.
pub struct EnrolmentStream {
    /// The server's challenge, which the proof must sign.
    pub challenge: Challenge,
    tx: mpsc::Sender<EnrolRequest>,
    inbound: Streaming<EnrolResponse>,
}

impl EnrolmentStream {
    /// Opens an enrolment stream, sends the hello and receives the challenge.
    ///
    /// # Errors
    /// Fails if the server is unreachable or does not send a challenge.
    pub async fn open(server: &Server) -> Result<Self> {
        let channel = connect(server, Listener::Enrolment, None).await?;
        let (tx, rx) = mpsc::channel(2);
        let hello = Hello { agent_version: "0.0.0".to_owned(), protocol: 2 };
        tx.send(EnrolRequest { message: Some(Outgoing::Hello(hello)) }).await?;
        let mut client = EnrolmentServiceClient::new(channel);
        let mut inbound = with_timeout("an enrolment", client.enrol(ReceiverStream::new(rx))).await??.into_inner();
        match with_timeout("a challenge", inbound.message()).await??.and_then(|answer| answer.message) {
            Some(Incoming::Challenge(challenge)) => Ok(Self { challenge, tx, inbound }),
            other => bail!("no challenge: {other:?}"),
        }
    }

    /// Sends `proof` and returns the first response.
    ///
    /// # Errors
    /// Fails if the stream ends or fails.
    pub async fn prove(&mut self, proof: Proof) -> Result<EnrolmentOutcome> {
        self.tx.send(EnrolRequest { message: Some(Outgoing::Proof(proof)) }).await?;
        self.next().await
    }

    /// Returns the next response.
    ///
    /// # Errors
    /// Fails if the stream ends, fails or times out.
    pub async fn next(&mut self) -> Result<EnrolmentOutcome> {
        let answer = with_timeout("an answer to a proof", self.inbound.message()).await??;
        match answer.and_then(|answer| answer.message).context("the stream ended")? {
            Incoming::Pending(pending) => Ok(EnrolmentOutcome::Pending(pending)),
            Incoming::Issued(issued) => Ok(EnrolmentOutcome::Issued(issued)),
            Incoming::Refused(refused) => Ok(EnrolmentOutcome::Refused(refused)),
            Incoming::Challenge(_) => bail!("the server sent a second challenge"),
            Incoming::Superseded(it) => bail!("the server reports node {} as superseded", it.node_id),
        }
    }
}
