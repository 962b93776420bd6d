//! Why a command was not carried out. A refusal changes nothing and is the same on every replica.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;
use thiserror::Error;

use crate::{NodeName, Phase, TokenId, version::Version};

/// Why a command was not carried out.
#[derive(Clone, Debug, PartialEq, Eq, Error, Serialize, Deserialize, IntoStaticStr)]
#[serde(deny_unknown_fields)]
pub enum Refusal {
    /// A record that is named does not exist.
    #[error("there is no {kind} {name:?}")]
    NotFound {
        /// What was looked for: cluster, pool, node, token, …
        kind: String,
        /// The name or id given.
        name: String,
    },
    /// A record of that name exists already.
    #[error("{kind} {name:?} exists already")]
    Exists {
        /// cluster, token, …
        kind: String,
        /// Its name.
        name: String,
    },
    /// The record is at another revision than the caller saw.
    #[error("{kind} {name:?} has changed since you read it (revision {now}); look again and repeat")]
    Changed {
        /// cluster, node.
        kind: String,
        /// Its name.
        name: String,
        /// Its revision now.
        now: u64,
    },
    /// A field holds what it must not.
    #[error("{field}: {problem}")]
    Invalid {
        /// Path of the field.
        field: String,
        /// What is wrong and what would be right.
        problem: String,
    },
    /// A bound of the state is reached.
    #[error("{what}: the limit of {limit} is reached")]
    #[strum(serialize = "QueueFull")]
    Full {
        /// What there is too much of.
        what: String,
        /// The bound.
        limit: u64,
    },
    /// The state is too large for a command that adds to it.
    #[error(
        "the fleet's records have {} MiB, and this is not taken above {}: take out what nobody needs any more, with `muster node remove` \
         or `muster cluster delete`",
        mebibytes(*bytes),
        mebibytes(*limit)
    )]
    NoRoom {
        /// How large it is.
        bytes: u64,
        /// Up to which size the command is taken.
        limit: u64,
    },
    /// The enrolment token is not known (or its secret part is wrong: the two are not told apart).
    #[error("the enrolment token is not known; make a new one with `muster token create`")]
    TokenUnknown,
    /// The enrolment token has been used up.
    #[error("enrolment token {0} has been used already; make a new one with `muster token create`")]
    TokenSpent(TokenId),
    /// The enrolment token has run out.
    #[error("enrolment token {0} has expired; make a new one with `muster token create`")]
    TokenExpired(TokenId),
    /// The enrolment token was revoked.
    #[error("enrolment token {0} was revoked; make a new one with `muster token create`")]
    TokenRevoked(TokenId),
    /// The token is for another cluster, pool, node or machine than asked for.
    #[error("enrolment token {token} does not fit: {problem}")]
    #[strum(serialize = "NotYourToken")]
    TokenMismatch {
        /// The token.
        token: TokenId,
        /// What does not fit.
        problem: String,
    },
    /// That key belongs to a node that is attached from other hardware.
    #[error(
        "this key belongs to {node}, which runs on other hardware ({differs}): this disk is a copy, and its machine enrols as a new one"
    )]
    KeyOfAnother {
        /// Name or id of the node.
        node: String,
        /// A mark of this machine and the one that was known.
        differs: String,
    },
    /// The machine was denied.
    #[error("an operator denied this machine: {0}; `muster node remove` lets it ask again")]
    Denied(String),
    /// A locked node gets nothing.
    #[error("the node is locked: {0}; an operator must look and `muster node unlock` it")]
    Locked(String),
    /// A record of the same hardware is enrolled under another key.
    #[error(
        "another machine with the same {what} is enrolled as {other}; if this is the same machine with new keys, approve it with --replace; if both exist, with --beside"
    )]
    DuplicateHardware {
        /// UUID, serial, …
        what: String,
        /// Name or id of the other one.
        other: String,
    },
    /// The node name belongs to another node.
    #[error("node name {name} belongs to node {holder}; give another name or remove that node first")]
    NameTaken {
        /// The name.
        name: NodeName,
        /// Name or id of the node that has it.
        holder: String,
    },
    /// What was seen by the approver is not what is there.
    #[error("{what} changed since you looked; look again with `muster describe node` and repeat")]
    SeenDiffers {
        /// The key fingerprint, the facts.
        what: String,
    },
    /// The node is not in a phase in which that can be done.
    #[error("node is {phase}: {problem}")]
    WrongPhase {
        /// The node's phase.
        phase: Phase,
        /// Why it is not possible.
        problem: String,
    },
    /// Another node holds the permit.
    #[error("permit {kind} is held by node {holder}")]
    PermitHeld {
        /// init or etcd-join.
        kind: String,
        /// The holder.
        holder: String,
    },
    /// The permit can't be passed on: there is no evidence of what became of it.
    #[error("permit {kind} is not passed on: {problem}")]
    NoEvidence {
        /// init or etcd-join.
        kind: String,
        /// What there is no evidence of, as a sentence.
        problem: String,
    },
    /// The same request id with another body.
    #[error("request id {0:?} was used before with a different body; use a new one")]
    RequestReused(String),
    /// The fleet is founded already, or not yet.
    #[error("{0}")]
    Fleet(String),
    /// The generation of the identity is not the current one.
    #[error("generation {given} is not current ({current})")]
    WrongGeneration {
        /// The generation that the caller names.
        given: u64,
        /// The generation that the fleet knows.
        current: u64,
    },
    /// The server token is not known (or its secret part is wrong: the two are not told apart), or
    /// none was shown.
    #[error("the server token is not known; make one with `muster server token create`")]
    ServerTokenUnknown,
    /// The server token has been used.
    #[error("server token {0} has been used already; make a new one with `muster server token create`")]
    ServerTokenSpent(TokenId),
    /// The server token has run out.
    #[error("server token {0} has expired; make a new one with `muster server token create`")]
    ServerTokenExpired(TokenId),
    /// The server was taken out of the fleet.
    #[error(
        "server {0} was removed from the fleet for good; to use this machine again wipe its data directory, then `muster server join`"
    )]
    ServerRemoved(u64),
    /// The server is not in a standing in which that can be done.
    #[error("server {server}: {problem}")]
    ServerStanding {
        /// Its number.
        server: u64,
        /// Why it is not possible.
        problem: String,
    },
    /// The keys are not those that an operator approved or compared.
    #[error(
        "server {server} has other keys than these; compare the fingerprint on the machine with `muster describe server {server}`"
    )]
    FingerprintDiffers {
        /// Its number.
        server: u64,
    },
    /// The server's data directory was put back to an earlier time.
    #[error(
        "server {server} says that its data directory was opened {given} times, but {current} times have been seen: it was put back to an earlier time. On another server `muster server remove {server}`; then wipe the directory and `muster server join`"
    )]
    ServerWentBack {
        /// Its number.
        server: u64,
        /// How often it was opened, by the server's own count.
        given: u64,
        /// The highest count that the fleet has seen.
        current: u64,
    },
    /// The data keys or their epochs are not what the proposer saw.
    #[error("data keys: {0}")]
    Epoch(String),
    /// Not all servers can apply it yet.
    #[error(
        "this needs version {needed} of the state, and the fleet has {in_force} until the upgrade of its servers is finished: see `muster \
         server list`"
    )]
    NotYet {
        /// The version that it came with.
        needed: Version,
        /// The fleet's.
        in_force: Version,
    },
    /// These servers run a program that does not know the new version of the state.
    #[error(
        "the upgrade can't be finished while server {} runs an earlier program: replace it there, or take the server out with `muster server \
         remove`", list(.0)
    )]
    UpgradeWaits(BTreeSet<u64>),
    /// The server's program can't apply what the log holds by now.
    #[error(
        "the fleet's state has version {in_force}, and this server's program knows {knows} at most: install the one that the other servers \
         run (`muster server list`), or a later one"
    )]
    ProgramTooOld {
        /// The newest version that it knows.
        knows: Version,
        /// The fleet's.
        in_force: Version,
    },
    /// What is asked for can't be done to a cluster's etcd.
    #[error("etcd: {0}")]
    Etcd(String),
    /// The cluster is in use: agents of its nodes are attached.
    #[error(
        "cluster {name:?} is at work: agents of its machines are attached ({node}{}); with --force Muster leaves it, and it goes on by itself",
        and_more(*attached)
    )]
    ClusterInUse {
        /// The cluster's name.
        name: String,
        /// One of those nodes.
        node: String,
        /// How many there are.
        attached: u64,
    },
    /// It would end something that works, and the operator has not said that this is meant.
    #[error("{0}")]
    NeedsForce(String),
    /// The operator's role is not enough for what this gives or takes.
    #[error("{0}: that takes an operator with the role administer")]
    NeedsAdministrator(String),
}

fn list(servers: &BTreeSet<u64>) -> String {
    servers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn mebibytes(bytes: u64) -> u64 {
    bytes / 1024 / 1024
}

/// How many there are besides the one that is named.
fn and_more(all: u64) -> String {
    if all > 1 { format!(" and {} more", all - 1) } else { String::new() }
}

impl Refusal {
    pub(crate) fn full(what: &str, limit: usize) -> Self {
        Self::Full { what: what.to_owned(), limit: limit as u64 }
    }

    /// A named record does not exist.
    pub fn not_found(kind: &str, name: impl ToString) -> Self {
        // The name is the caller's text, and a refusal is stored in the state for retries.
        Self::NotFound { kind: kind.into(), name: crate::limits::clip_to(&name.to_string(), crate::limits::CLAIM_MAX) }
    }

    /// A field is wrong.
    pub fn invalid(field: &str, problem: impl Into<String>) -> Self {
        Self::Invalid { field: field.into(), problem: problem.into() }
    }

    /// A server that only asked to join so far.
    pub fn not_approved(server: u64) -> Self {
        let problem = format!("an operator has not approved it yet (`muster server approve {server} --fingerprint …`)");
        Self::ServerStanding { server, problem }
    }

    /// The reason as one of a fixed set of words, for programs (gRPC metadata `muster-reason`, the
    /// agent's `Refused.reason`).
    pub fn word(&self) -> &'static str {
        self.into()
    }
}
