//! What the peer service needs from this server: looking up servers, reporting on the group, and
//! work that needs the fleet's keys, which relays do not have.
//!
//! A relay only passes messages on. A voter signs a machine's instructions and seals its secrets to
//! the node's key. The machine itself signs its identity and where it is attached.

use std::io;

use muster_consensus::{MembershipError, ServerId};
use muster_state::command::{Enrolled, RecordHello, ServerRequested};
use muster_state::record::{AuditRecord, Certificate};
use muster_state::version::Version;
use muster_state::{Bytes, Digest, NodeId, Refusal};
use muster_trust::TokenProof;
use muster_trust::signed::ServerSignature;
use serde::{Deserialize, Serialize};

use super::leader::Progress;

/// What is known of a server at this moment, from Raft's membership and from the state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServerInfo {
    /// It belongs to the Raft group.
    pub member: bool,
    /// It votes in Raft, so it is no relay.
    pub votes: bool,
    /// It was taken out for good.
    pub removed: bool,
    /// The latest generation (start count) that it has registered; 0 if none.
    pub generation: u64,
    /// The version of the fleet's state, which its program has to know.
    pub state_version: Version,
}

/// The signed request of a machine that enrols, or of a host that wants to become a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProofAsk {
    /// The signed bytes, as they came.
    pub statement: Bytes,
    /// The signature over them, by the key of the certificate request in them.
    pub signature: Bytes,
    /// A token that it holds.
    pub token: Option<TokenProof>,
    /// Address it came from.
    pub from: String,
}

/// Asks for a certificate of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateAsk {
    /// The node, which was admitted.
    pub node: NodeId,
    /// Its next key; absent for the one with which it enrolled.
    pub renewal: Option<Renewal>,
}

/// A node's request to have a new key certified in place of its current one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renewal {
    /// Fingerprint of the identity key that the node showed.
    pub key: Digest,
    /// Generation that is being renewed.
    pub generation: u64,
    /// PKCS#10, DER, of the new key.
    pub csr: Bytes,
    /// The current key's signature over `csr`.
    pub signature: Bytes,
    /// The lasting key's signature of the new key, and the current key's of that lasting key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lasting_key: Option<(muster_trust::lasting::LastingKeyProof, Bytes)>,
}

/// Requests the client certificate of a node's kubelet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KubeletCertificateAsk {
    /// The node.
    pub node: NodeId,
    /// Fingerprint of the identity key that the node presented.
    pub key: Digest,
    /// The join attempt.
    pub attempt: u32,
    /// PKCS#10, DER, of the kubelet's key.
    pub csr: Bytes,
    /// The identity key's signature over `csr`.
    pub signature: Bytes,
}

/// Says that a machine has attached to the relay that asks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttachmentAsk {
    /// The first message of its agent.
    pub hello: RecordHello,
    /// The machine's signature over [`muster_trust::signed::attachment`].
    pub signature: Bytes,
}

/// Asks for the instruction of a node that is attached to the relay that asks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstructionAsk {
    /// The node.
    pub node: NodeId,
    /// Fingerprint of the identity key that it showed.
    pub key: Digest,
}

/// A signed instruction for one node. A relay cannot change it or read its secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedInstruction {
    /// The message for the node, as bytes.
    pub instruction: Bytes,
    /// The signature and certificates of the voter that made it.
    pub by: ServerSignature,
}

/// A question about a snapshot of etcd.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SnapshotAsk {
    /// Asks for the next bytes of a stored one; at its end there are none.
    Read {
        /// The id of its key.
        id: String,
        /// From which byte on.
        offset: u64,
    },
}

/// A piece of an encrypted snapshot, as its custodian has sent it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotPiece {
    /// The custodian.
    pub node: NodeId,
    /// Fingerprint of the identity key that it showed.
    pub key: Digest,
    /// The id of the snapshot's key.
    pub id: String,
    /// Bytes of all pieces before this one.
    pub offset: u64,
    /// Bytes of all pieces together.
    pub total_bytes: u64,
    /// The piece.
    pub data: Bytes,
    /// The revision of etcd.
    pub revision: u64,
    /// A rehearsed machine made it up.
    pub rehearsed: bool,
    /// In the last piece: the custodian's signature over [`muster_trust::snapshot::statement`].
    pub signature: Bytes,
}

/// Why a voter did not do it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum SignError {
    /// The state refused.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The signed statement is invalid. Holds the reason.
    #[error("{0}")]
    Statement(String),
    /// The token is invalid, or the sender did not prove that it holds it. Holds the reason.
    #[error("{0}")]
    Token(String),
    /// The certificate request asks for more than its owner's identity; a sentence.
    #[error("{0}")]
    Request(String),
    /// A temporary failure: retry later or on another voter. Holds the reason.
    #[error("{0}")]
    Unavailable(String),
    /// The state has moved on: there is nothing to release to that node.
    #[error("there is nothing to release to it")]
    Moved,
    /// A fault of the voter's; its log says which.
    #[error("the voter could not do this; its log says why")]
    Failed,
}

/// The server behind the service. `from` is a member of the group, as its certificate has proved.
#[async_trait::async_trait]
pub trait Backend: Send + Sync + 'static {
    /// What is known of a server. Called for each announcement, proposal and relayed question: it
    /// must be quick.
    fn standing(&self, id: ServerId) -> ServerInfo;

    /// Returns whether this server follows a leader that is a member in its own log, or leads with
    /// a quorum. A learner cannot tell whether its leader is alive, and returns false.
    fn has_known_leader(&self) -> bool;

    /// How the group is doing; `Err` with who leads, as far as this server knows, if it does not.
    fn progress(&self) -> Result<Progress, Option<ServerId>>;

    /// Steps down for another voter, and returns when that leads.
    async fn hand_over(&self, to: ServerId) -> Result<(), MembershipError>;

    /// Lets a machine in, or puts it into the queue.
    async fn enrol(&self, from: ServerId, proof: ProofAsk) -> Result<Enrolled, SignError>;

    /// A nonce that this server knows again when a relay brings it back in a statement.
    ///
    /// # Errors
    /// [`SignError::Unavailable`] if this server lets no machines in.
    fn nonce(&self) -> Result<[u8; 32], SignError>;

    /// Takes the request of a host that is to become a server.
    async fn request_server(&self, from: ServerId, proof: ProofAsk) -> Result<ServerRequested, SignError>;

    /// The generation of a node's key, and its certificate.
    async fn certify(&self, from: ServerId, ask: CertificateAsk) -> Result<(u64, Certificate), SignError>;

    /// Issues a kubelet's client certificate, and returns it in DER.
    async fn certify_kubelet(&self, ask: KubeletCertificateAsk) -> Result<Bytes, SignError>;

    /// Records that a machine has attached to server `from`, if the machine has signed that.
    async fn attach(&self, from: ServerId, ask: AttachmentAsk) -> Result<(), SignError>;

    /// Whether this node is a worker attached to server `from`:
    /// only then does a relay speak for it.
    async fn is_attached(&self, from: ServerId, node: &NodeId) -> bool;

    /// Some records of the audit log after that one, oldest first; none if there are none, or they
    /// are lost here. An error if the disk refuses.
    async fn audit_records(&self, after: u64) -> io::Result<Vec<AuditRecord>>;

    /// Takes or gives a piece of a snapshot of etcd.
    async fn snapshot(&self, from: ServerId, ask: SnapshotAsk) -> Result<Bytes, SignError>;

    /// The instruction of a node that is attached to server `from`.
    async fn instruct(&self, from: ServerId, ask: InstructionAsk) -> Result<SignedInstruction, SignError>;
}
