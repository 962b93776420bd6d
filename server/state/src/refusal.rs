//! The reasons for which a command is rejected. A rejected command changes nothing, and every
//! replica returns the same refusal.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use thiserror::Error;

use crate::{
    NodeName, Phase, TokenId,
    message::{Message, msg},
    version::Version,
};

/// The reason why a command was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Error, Serialize, Deserialize, IntoStaticStr)]
#[serde(deny_unknown_fields)]
pub enum Refusal {
    /// The named record does not exist.
    #[error("there is no {kind} {name:?}")]
    NotFound {
        /// The kind of record, such as cluster, pool, node or token.
        kind: Message,
        /// The name or ID that was given.
        name: String,
    },
    /// A record with that name already exists.
    #[error("{kind} {name:?} already exists")]
    Exists {
        /// The kind of record, such as cluster or token.
        kind: Message,
        /// The record's name.
        name: String,
    },
    /// The record has changed since the caller read it.
    #[error("{kind} {name:?} has changed since you read it (revision {now}); read it again and retry")]
    Changed {
        /// The kind of record, such as cluster or node.
        kind: Message,
        /// The record's name.
        name: String,
        /// The record's current revision.
        now: u64,
    },
    /// A field has an invalid value.
    #[error("{field}: {problem}")]
    Invalid {
        /// The path of the field.
        field: String,
        /// A description of the problem and of the valid values.
        problem: Message,
    },
    /// A limit on the number of stored items of some kind has been reached.
    #[error("{what}: the limit of {limit} is reached")]
    #[strum(serialize = "QueueFull")]
    Full {
        /// The resource that is limited.
        what: Message,
        /// The maximum number of items allowed.
        limit: u64,
    },
    /// The state is too large for a command that adds to it.
    #[error(
        "the fleet's state is {} MiB, above this operation's limit of {}: remove unused records with `muster node \
         remove` or `muster cluster delete`",
        mebibytes(*bytes),
        mebibytes(*limit)
    )]
    NoCapacity {
        /// The size of the state, in bytes.
        bytes: u64,
        /// The largest state size at which the command is accepted, in bytes.
        limit: u64,
    },
    /// The enrolment token is unknown, or its secret is wrong. The two cases are deliberately
    /// indistinguishable.
    #[error("the enrolment token is not known; create a new one with `muster token create`")]
    TokenUnknown,
    /// The enrolment token has no uses left.
    #[error("enrolment token {0} has already been used; create a new one with `muster token create`")]
    TokenSpent(TokenId),
    /// The enrolment token has expired.
    #[error("enrolment token {0} has expired; create a new one with `muster token create`")]
    TokenExpired(TokenId),
    /// The enrolment token was revoked.
    #[error("enrolment token {0} was revoked; create a new one with `muster token create`")]
    TokenRevoked(TokenId),
    /// The token is for a different cluster, pool, node or machine.
    #[error("enrolment token {token} does not match this machine: {problem}")]
    #[strum(serialize = "TokenNodeMismatch")]
    TokenMismatch {
        /// The ID of the token.
        token: TokenId,
        /// A description of the mismatch.
        problem: Message,
    },
    /// The machine's identity key belongs to a node that is connected from different hardware.
    #[error(
        "this machine's identity key belongs to {node}, which runs on other hardware ({differs}): this machine has a \
         copy of that node's disk, and will enrol as a new machine"
    )]
    KeyInUse {
        /// The name or ID of the node.
        node: String,
        /// A description of the hardware identifier that differs, with the connecting machine's
        /// value and the recorded value.
        differs: Message,
    },
    /// The node is locked because 2 machines hold its keys. An agent then enrols with new ones.
    #[error(
        "the node is locked, because 2 machines hold its keys: read the new fingerprint on the real machine's console, \
         and run `muster node unlock {node} --fingerprint FINGERPRINT`"
    )]
    KeyCopied {
        /// The name of the node.
        node: String,
    },
    /// A user denied the machine's request to enrol.
    #[error("a user denied this machine: {0}; `muster node remove` lets it enrol again")]
    Denied(Message),
    /// The node is locked (quarantined).
    #[error("the node is locked: {0}; a user must review it and run `muster node unlock`")]
    Locked(Message),
    /// A node with the same hardware is enrolled with another key.
    #[error(
        "another machine with the same {what} is enrolled as {other}; if this is the same machine with new keys, approve it with --replace; if both exist, with --alongside"
    )]
    DuplicateHardware {
        /// The kind of hardware identifier that matches, such as UUID or serial number.
        what: Message,
        /// The name or ID of the existing node.
        other: String,
    },
    /// The node name belongs to another node.
    #[error("node name {name} belongs to node {holder}; give another name or remove that node first")]
    NameTaken {
        /// The requested node name.
        name: NodeName,
        /// The name or ID of the node that has the name.
        holder: String,
    },
    /// A value that the command depends on, such as a node's key or reported facts, has changed
    /// since the caller read it.
    #[error("{what} changed since you last checked; review with `muster describe node` and retry")]
    FactsChanged {
        /// The value that changed, such as the node's key fingerprint or the facts that its machine
        /// reported.
        what: Message,
    },
    /// The operation is not possible in the node's current phase.
    #[error("node is {phase}: {problem}")]
    WrongPhase {
        /// The node's phase.
        phase: Phase,
        /// The reason why the operation is not possible.
        problem: Message,
    },
    /// Another node holds the lock.
    #[error("lock {kind} is held by node {holder}")]
    LockHeld {
        /// The kind of lock: `init` or `etcd-join`.
        kind: String,
        /// The node that holds the lock.
        holder: String,
    },
    /// The lock cannot be released, because its holder may still need it.
    #[error("lock {kind} cannot be released: {problem}")]
    NoEvidence {
        /// The kind of lock.
        kind: String,
        /// The reason why the lock cannot be released.
        problem: Message,
    },
    /// The request ID was already used with a different body.
    #[error("request id {0:?} was used before with a different body; use a new request id")]
    RequestReused(String),
    /// The operation is not possible in the fleet's current state, for example before the fleet is
    /// initialised.
    #[error("{0}")]
    Fleet(Message),
    /// A key renewal specified a key generation (the counter that each renewal increments) other
    /// than the node's current one.
    #[error("the renewal request is for key generation {given}, but the node's current key generation is {current}")]
    WrongGeneration {
        /// The key generation that the renewal request specified.
        given: u64,
        /// The node's current key generation, which each key renewal increments.
        current: u64,
    },
    /// The server token is missing or unknown, or its secret is wrong. These cases are deliberately
    /// indistinguishable.
    #[error("the server token is not known; create one with `muster server token create`")]
    ServerTokenUnknown,
    /// The server token has already been used.
    #[error("server token {0} has already been used; create a new one with `muster server token create`")]
    ServerTokenSpent(TokenId),
    /// The server token has expired.
    #[error("server token {0} has expired; create a new one with `muster server token create`")]
    ServerTokenExpired(TokenId),
    /// The server was removed from the fleet.
    #[error(
        "server {0} was removed from the fleet permanently; to reuse this machine, wipe its data directory, then \
         run `muster server join`"
    )]
    ServerRemoved(u64),
    /// The operation is not possible in the server's current role.
    #[error("server {server}: {problem}")]
    ServerStatus {
        /// The ID of the server.
        server: u64,
        /// The reason why the operation is not possible.
        problem: Message,
    },
    /// The server's keys differ from those that a user approved or verified.
    #[error(
        "server {server} is registered with different keys; compare the fingerprint on the machine with `muster \
         describe server {server}`"
    )]
    FingerprintMismatch {
        /// The ID of the server.
        server: u64,
    },
    /// The server's data directory was rolled back to an earlier state.
    #[error(
        "server {server} reports that its data directory was opened {given} times, but the fleet has recorded \
         {current}: the directory was rolled back. Run `muster server remove {server}` on another server, then wipe \
         the directory and run `muster server join`"
    )]
    ServerRolledBack {
        /// The ID of the server.
        server: u64,
        /// The number of times that the data directory was opened, according to the server.
        given: u64,
        /// The highest number of data directory opens that the server has previously reported.
        current: u64,
    },
    /// The data keys or their versions have changed since the command was built.
    #[error("data keys: {0}")]
    Epoch(Message),
    /// The command needs a state version that is not active yet.
    #[error(
        "this requires state version {needed}, but the fleet uses version {in_force} until the upgrade of its \
         servers is finished: see `muster get servers`"
    )]
    NotYet {
        /// The state version that the command needs.
        needed: Version,
        /// The fleet's active state version.
        in_force: Version,
    },
    /// The upgrade cannot be finished, because the listed servers do not support the new state
    /// version yet.
    #[error(
        "the upgrade can't be finished while server {} runs an older version: upgrade it, or remove it with \
         `muster server remove`", list(.0)
    )]
    UpgradeBlocked(BTreeSet<u64>),
    /// The server's binary is too old to support the fleet's active state version.
    #[error(
        "the fleet's state has version {in_force}, but this server's binary supports at most {knows}: install the \
         release that the other servers run (`muster get servers`), or a later one"
    )]
    VersionTooOld {
        /// The newest state version that the server supports.
        knows: Version,
        /// The fleet's active state version.
        in_force: Version,
    },
    /// The requested change to a cluster's etcd is not possible.
    #[error("etcd: {0}")]
    Etcd(Message),
    /// A node cannot be removed from its cluster. The message starts with the node's name.
    #[error("cannot remove {0}")]
    Removal(Message),
    /// The cluster is in use: agents of its nodes are connected.
    #[error(
        "cluster {name:?} is in use: agents of its machines are connected ({node}{}); with --force Muster stops \
         managing it, and it keeps running",
        and_more(*attached)
    )]
    ClusterInUse {
        /// The cluster's name.
        name: String,
        /// The name of one connected node.
        node: String,
        /// The number of connected nodes.
        attached: u64,
    },
    /// The operation would disrupt a working node, and the user did not set `force`.
    #[error("{0}")]
    NeedsForce(Message),
    /// The operation requires the role `admin`.
    #[error("{0}: that requires a user with the role admin")]
    NeedsAdministrator(Message),
}

fn list(servers: &BTreeSet<u64>) -> String {
    servers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn mebibytes(bytes: u64) -> u64 {
    bytes / 1024 / 1024
}

/// Returns the suffix " and N more" for a message that names one of `all` nodes. The suffix is
/// empty if there are no other nodes.
fn and_more(all: u64) -> Message {
    if all > 1 { msg::and_more(&(all - 1)) } else { Message::default() }
}

impl Refusal {
    pub(crate) fn full(what: impl Into<Message>, limit: usize) -> Self {
        Self::Full { what: what.into(), limit: limit as u64 }
    }

    /// Creates the refusal for a named record that does not exist.
    pub fn not_found(kind: impl Into<Message>, name: impl ToString) -> Self {
        // Truncate the caller's text, because refusals are stored in the state for retries.
        Self::NotFound { kind: kind.into(), name: crate::limits::clip_to(&name.to_string(), crate::limits::CLAIM_MAX) }
    }

    /// Creates the refusal for a field with an invalid value.
    pub fn invalid(field: &str, problem: impl Into<Message>) -> Self {
        Self::Invalid { field: field.into(), problem: problem.into() }
    }

    /// Creates the refusal for a server that is still pending approval.
    pub fn not_approved(server: u64) -> Self {
        let problem = msg::server_not_approved(&server);
        Self::ServerStatus { server, problem }
    }

    /// Returns the machine-readable reason code, as used in the gRPC metadata `muster-reason` and
    /// the agent's `Refused.reason`.
    pub fn reason_code(&self) -> &'static str {
        self.into()
    }
}
