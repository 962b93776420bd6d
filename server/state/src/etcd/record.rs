//! The members of a cluster's etcd as observed by the leader, and their scheduled removals.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::record::EtcdMember;
use crate::{
    is_default, limits,
    message::{Message, msg},
};

impl EtcdMember {
    /// Truncates the member's fields to the storage limits.
    pub(crate) fn bound(&mut self) {
        self.peer_urls.truncate(limits::ETCD_URLS_MAX);
        for text in self.peer_urls.iter_mut().chain([&mut self.id, &mut self.name]) {
            *text = limits::clip_to(text, limits::CLAIM_MAX);
        }
    }
}

/// An etcd member and its observed health.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WatchedMember {
    /// The member as etcd lists it.
    pub member: EtcdMember,
    /// Whether the member responds with its own ID and has a leader.
    pub healthy: bool,
    /// The version that the member reports. Empty if it is unreachable.
    pub version: String,
}

impl WatchedMember {
    /// Checks whether the member is a voter rather than a learner.
    pub fn is_voter(&self) -> bool {
        !self.member.learner
    }

    /// Checks whether the member has ever started. A member has no name until it first starts.
    pub fn is_started(&self) -> bool {
        !self.member.name.is_empty()
    }

    /// Checks whether the member is a learner that never started, as left behind by an unfinished
    /// join. Such a member has no data and no vote.
    pub fn is_unstarted_learner(&self) -> bool {
        self.member.learner && !self.is_started()
    }

    /// Checks whether the member counts towards quorum: it is a started, healthy voter.
    pub(crate) fn counts_towards_quorum(&self) -> bool {
        self.is_voter() && self.is_started() && self.healthy
    }

    /// Describes the member for messages, such as `unstarted learner 2f3e (https://…)`.
    pub fn describe(&self) -> Message {
        let started = (!self.is_started()).then(msg::unstarted);
        let role = if self.is_voter() { msg::voter() } else { msg::learner() };
        msg::etcd_member(&started, &role, &self.member.id, &Message::list(&self.member.peer_urls))
    }
}

/// The error that currently prevents listing the etcd members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdProblem {
    /// The error message.
    pub message: String,
    /// When the error first occurred, in Unix milliseconds.
    pub since_ms: u64,
}

/// A removal of an etcd member that is scheduled but not yet confirmed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdRemoval {
    /// The etcd member ID, in hex.
    pub member: String,
    /// Whether a user requested the removal. Otherwise the member was left behind by a failed join.
    pub by_user: bool,
    /// When the removal was scheduled, in Unix milliseconds.
    pub since_ms: u64,
}

/// What decides whether, and in which order, etcd's members are defragmented.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdDatabases {
    /// The ID of the leader, if it is known.
    pub leader: Option<String>,
    /// The IDs of the members whose databases are large and mostly free.
    pub fragmented: BTreeSet<String>,
}

impl EtcdDatabases {
    /// Drops the IDs that none of `members` has, which also bounds the record's size.
    pub(crate) fn among(mut self, members: &[WatchedMember]) -> Self {
        let is_member = |id: &String| members.iter().any(|watched| watched.member.id == *id);
        self.leader = self.leader.filter(is_member);
        self.fragmented.retain(is_member);
        self
    }
}

/// The last known state of a cluster's etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct EtcdView {
    /// The members as last observed, sorted by ID. Empty if they were never observed.
    pub members: Vec<WatchedMember>,
    /// When the member list last changed, in Unix milliseconds.
    pub since_ms: u64,
    /// The error, if the members cannot currently be listed.
    pub problem: Option<EtcdProblem>,
    /// The scheduled member removals.
    pub removals: Vec<EtcdRemoval>,
    /// The leader and the fragmented members, as last observed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub databases: EtcdDatabases,
}

impl EtcdView {
    /// Returns the member with the given ID.
    pub fn member(&self, id: &str) -> Option<&WatchedMember> {
        self.members.iter().find(|watched| watched.member.id == id)
    }

    /// Returns the scheduled removal of the member with the given ID, if any.
    pub fn removal(&self, id: &str) -> Option<&EtcdRemoval> {
        self.removals.iter().find(|removal| removal.member == id)
    }

    /// Checks whether the member list is known and up to date.
    pub fn is_current(&self) -> bool {
        self.problem.is_none() && !self.members.is_empty()
    }
}
