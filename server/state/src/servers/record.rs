//! The records of Muster's own servers: join requests, approvals, desired Raft roles, and the state
//! hashes that detect a diverged replica.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{Bytes, Digest, TokenId, record::Certificate, version::Version};

/// The state hashes that the voters reported for one range of Raft log entries. They are compared
/// to detect a diverged replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Comparison {
    /// Each server's hash of the state changes in the compared range of the Raft log, by server ID.
    /// The hash does not depend on the server's binary version.
    pub seen: BTreeMap<u64, Digest>,
    /// The hash that a quorum of voters reported, once there is one. It never changes afterwards.
    pub agreed: Option<Digest>,
    /// Whether all voters have reported and no hash has a quorum.
    pub disputed: bool,
}

impl Comparison {
    /// Checks whether a quorum has agreed on a hash other than `digest`.
    pub fn contradicts(&self, digest: &Digest) -> bool {
        self.agreed.as_ref().is_some_and(|agreed| agreed != digest)
    }

    /// Sets `agreed` if a majority of `voters` reported the same state hash, or `disputed` if all
    /// of them have reported and no hash has a majority.
    pub(crate) fn decide(&mut self, voters: &BTreeSet<u64>) {
        if self.agreed.is_some() {
            return;
        }
        let mut votes: BTreeMap<&Digest, usize> = BTreeMap::new();
        for (_, seen) in self.seen.iter().filter(|(server, _)| voters.contains(server)) {
            *votes.entry(seen).or_default() += 1;
        }
        self.agreed = votes.iter().find(|(_, count)| **count * 2 > voters.len()).map(|(seen, _)| **seen);
        let spoken: usize = votes.values().sum();
        self.disputed = self.agreed.is_none() && spoken == voters.len();
    }
}

/// A server's desired role. The leader changes the Raft membership to match it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[strum(serialize_all = "lowercase")]
#[serde(deny_unknown_fields)]
pub enum ServerStatus {
    /// The server has requested to join and is waiting for approval.
    Pending,
    /// The server replicates the log and serves agents, but holds no data keys.
    Learner,
    /// The server should be a voter and hold the data keys.
    Voter,
    /// The server is leaving or has left permanently. Its ID is never reused.
    Removed {
        /// Whether a user forced the server's removal, accepting that the remaining voters may not
        /// form a quorum.
        forced: bool,
    },
}

impl ServerStatus {
    /// Checks whether the server is, or is about to become, a member of the Raft group.
    pub fn is_member(self) -> bool {
        match self {
            Self::Learner | Self::Voter => true,
            Self::Pending | Self::Removed { .. } => false,
        }
    }

    /// Checks whether the server was removed from the fleet.
    pub fn is_removed(self) -> bool {
        match self {
            Self::Removed { .. } => true,
            Self::Pending | Self::Learner | Self::Voter => false,
        }
    }
}

/// The URLs at which clients reach each of a server's listeners.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerUrls {
    /// The URLs of the enrolment listener (port 9443).
    pub enrolment: Vec<String>,
    /// The URLs of the listener for node agents (port 9444).
    pub nodes: Vec<String>,
    /// The URLs of the listener for users (port 9445).
    pub users: Vec<String>,
}

/// One of Muster's servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerRecord {
    /// The server's ID in the Raft group.
    pub id: u64,
    /// The SHA-256 of the SPKI of the server's identity key. This is the fingerprint that a user
    /// verifies.
    pub key: Digest,
    /// The PKCS#10 request, as DER. Empty for the first server, which signed its own certificate.
    pub csr: Bytes,
    /// The HPKE public key to which data keys are sealed. Empty while it is unknown.
    pub sealing_key: Bytes,
    /// The `host:port` of the server's peer listener.
    pub address: String,
    /// The URLs of the server's listeners for enrolment, node agents and users.
    pub urls: ServerUrls,
    /// The version of the server's binary.
    pub version: String,
    /// The newest state version that the server supports.
    pub knows: Version,
    /// The last reported number of times that the server's data directory has been opened. 0 if the
    /// server has never run as a member.
    pub generation: u64,
    /// The server's desired role.
    pub approval_status: ServerStatus,
    /// When the server first requested to join, in Unix milliseconds.
    pub requested_ms: u64,
    /// When the server last requested to join or started, in Unix milliseconds.
    pub seen_ms: u64,
    /// When `approval_status` last changed, in Unix milliseconds.
    pub since_ms: u64,
    /// The source address of the join request. Empty for the first server.
    pub from: String,
    /// The server token that was used to join, if any.
    pub token: Option<TokenId>,
    /// The server's certificate, once issued. It is not secret, because its private key never
    /// leaves the server.
    pub certificate: Option<Certificate>,
    /// The newest data key version that the server was ever given, or 0 if none. Kept after the
    /// server is removed, to decide whether the data key must be rotated.
    pub knew_epoch: u32,
}

/// A token with which one server can request to join. Only the hash of its public key is stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerToken {
    /// The token's public ID.
    pub id: TokenId,
    /// The SHA-256 of the token's public key.
    pub key_sha256: Digest,
    /// When the token was created, in Unix milliseconds.
    pub created_ms: u64,
    /// When the token expires, in Unix milliseconds.
    pub expires_ms: u64,
    /// The ID of the server that used the token, if any.
    pub used_by: Option<u64>,
    /// The number of times that the token was presented after it was used or had expired.
    pub misuses: u32,
}

impl ServerToken {
    /// Checks whether the token is unused and has not expired.
    pub fn is_live(&self, now_ms: u64) -> bool {
        self.used_by.is_none() && now_ms < self.expires_ms
    }
}
