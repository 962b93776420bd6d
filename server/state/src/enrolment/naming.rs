//! Derives node names from the unverified facts that a machine reports
//! (docs/reference/node-names.md).
//!
//! A machine with a node's name gets access to that node's Secrets and volumes. A derived name
//! therefore needs a user's approval, unless the pool has a `names:` pattern and no other node has
//! ever had that name.

use muster_model::naming::{HOSTNAME, NAME_MAX, NameError, NamePattern, Source};

use crate::{
    Digest, NodeName, State,
    facts::Facts,
    message::{Message, ToMessage, msg},
    record::{Admission, ApprovalStatus, Cluster, Node, Origin, Pool, TokenStatus},
};

/// The decision on a node name that is derived from the facts that a machine reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClaimedName {
    /// The name is assigned automatically by the pool's `names:` pattern.
    Given(NodeName),
    /// The node name is only suggested, and needs a user's approval. The message gives the reason,
    /// and may be empty if the pool has no `names:` pattern.
    Offered(NodeName, Message),
    /// The name cannot be used, for the given reason.
    Refused(Message),
}

impl ToMessage for NameError<'_> {
    fn to_message(&self) -> Message {
        match self {
            Self::Missing(source) => msg::name_source_missing(source),
            Self::InvalidCharacters(source) => msg::name_source_invalid(source),
            Self::Mismatch(source, prefix, suffix) => msg::name_source_mismatch(source, prefix, suffix),
            Self::InvalidName => msg::derived_name_invalid(&NAME_MAX),
        }
    }
}

impl ToMessage for Source<'_> {
    fn to_message(&self) -> Message {
        match self {
            Self::Hostname => msg::host_name(),
            Self::Serial => msg::serial_number(),
            Self::Asset => msg::asset_tag(),
            Self::Label(key) => msg::label(key),
        }
    }
}

impl ClaimedName {
    /// Returns the name if it can be assigned without a user's approval.
    pub(crate) fn given(self) -> Option<NodeName> {
        if let Self::Given(name) = self { Some(name) } else { None }
    }
}

impl State {
    /// Derives a node name from a machine's facts and decides whether the machine may have it.
    /// Without a pool or a `names:` pattern, the name is the host name and always needs a user's
    /// approval.
    pub fn claimed_name(&self, cluster: &Cluster, pool: Option<&Pool>, key: &Digest, facts: &Facts) -> ClaimedName {
        let pattern = pool.map(|pool| pool.names.as_str()).filter(|names| !names.is_empty());
        let Ok(parsed) = NamePattern::parse(pattern.unwrap_or(HOSTNAME)) else {
            return ClaimedName::Refused(msg::invalid_name_pattern());
        };
        let name = match parsed.name(facts) {
            Ok(name) => name,
            Err(error) => return ClaimedName::Refused(error.to_message()),
        };
        if let Some(whose) = self.name_conflict(cluster, &name) {
            return ClaimedName::Refused(msg::name_unavailable(&name, &whose));
        }
        if cluster.past_names.names.contains(&name) {
            let was = self.removed_like(key, facts).and_then(|was| was.name.as_ref());
            return if was.is_some_and(|(there, had)| *there == cluster.id && *had == name) {
                ClaimedName::Offered(name.clone(), msg::may_be_removed_node(&name))
            } else {
                ClaimedName::Refused(msg::name_used_before(&name))
            };
        }
        match (self.why_approval_needed(cluster, facts), pattern) {
            (None, Some(_)) => ClaimedName::Given(name),
            (doubt, _) => ClaimedName::Offered(name, doubt.unwrap_or_default()),
        }
    }

    /// Returns why the name is taken or reserved, as a phrase such as "is taken", or `None` if it
    /// is free.
    fn name_conflict(&self, cluster: &Cluster, name: &NodeName) -> Option<Message> {
        let is_for_token = || {
            let mut for_name = self.enrolment_tokens_of(&cluster.id).filter(|it| it.node_name.as_ref() == Some(name));
            for_name.any(|token| token.approval_status(self.now_ms) == TokenStatus::Live)
        };
        if self.node_named(&cluster.id, name).is_some() {
            Some(msg::name_taken())
        } else if cluster.spec.is_api_server_name(name)
            || cluster.endpoint_hosts().iter().any(|host| muster_model::ClusterSpec::is_name_of(host, name))
        {
            Some(msg::name_of_api_server())
        } else if cluster.spec.named_node(name).is_some() {
            Some(msg::name_in_cluster_file())
        } else {
            is_for_token().then(msg::name_reserved_by_token)
        }
    }

    /// Returns why a name that appears to be free still needs a user's approval, if it does.
    fn why_approval_needed(&self, cluster: &Cluster, facts: &Facts) -> Option<Message> {
        let near = cluster.spec.near_matches(facts);
        if let Some(near) = near.iter().find(|near| self.node_named(&cluster.id, &near.node.name).is_none()) {
            Some(msg::may_be_listed_node(&near.node.name))
        } else if cluster.origin == Origin::Imported {
            Some(msg::imported_cluster_may_have_name())
        } else if cluster.past_names.incomplete || self.rollback.is_some() {
            Some(msg::past_names_incomplete())
        } else {
            None
        }
    }

    /// Returns why a machine with a valid token is still pending, if the cause is that its derived
    /// node name cannot be assigned.
    pub(crate) fn why_name_blocks_admission(&self, machine: &Node) -> Option<Message> {
        let ApprovalStatus::Pending { suggested: Some(to), .. } = &machine.approval_status else { return None };
        let cluster = self.clusters.get(&to.cluster).filter(|_| machine.enrolment_token.is_some())?;
        let pool = cluster.spec.pool(&to.pool).filter(|pool| to.name.is_none() && !pool.names.is_empty())?;
        if cluster.spec.admission(pool) != Admission::Token {
            return None;
        }
        match self.claimed_name(cluster, Some(pool), &machine.identity.key, &machine.facts) {
            ClaimedName::Given(_) => None,
            ClaimedName::Offered(_, why) | ClaimedName::Refused(why) => Some(why),
        }
    }
}
