//! Resolves names, ids and unique id prefixes in user input to clusters and nodes.

use muster_state::{
    ClusterId, NodeId, NodeName, State,
    record::{Cluster, Node, UserScope},
};

use crate::context::{OperationError, Server};

/// The maximum number of candidates listed in an ambiguity error.
const LISTED_CANDIDATES_MAX: usize = 8;
/// The minimum length of an id prefix. Without a minimum, a short name such as `a1` or `db01` could
/// match the hexadecimal id of another node or cluster. The CLI repeats this length in
/// `client/find.rs`.
const PREFIX_MIN: usize = 8;

/// Finds a cluster by name, id or unique id prefix. Returns `None` if nothing matches.
pub(crate) fn find_cluster<'a>(
    state: &'a State,
    field: &str,
    text: &str,
) -> Result<Option<&'a Cluster>, OperationError> {
    let exact = state.cluster_named(text).or_else(|| state.clusters.get(&ClusterId::from(text)));
    if exact.is_some() || text.len() < PREFIX_MIN {
        return Ok(exact);
    }
    let from = state.clusters.range(ClusterId::from(text)..);
    let starting = from.map(|(_, cluster)| cluster).take_while(|cluster| cluster.id.as_str().starts_with(text));
    let name = |cluster: &&Cluster| format!("{} ({})", cluster.id, cluster.spec.name);
    at_most_one(field, text, starting.collect(), name)
}

/// Resolves `text` to a cluster. An empty string selects the only cluster, if there is exactly one.
pub(crate) fn cluster<'a>(state: &'a State, field: &str, text: &str) -> Result<&'a Cluster, OperationError> {
    if text.is_empty() {
        let mut clusters = state.clusters.values();
        return match (clusters.next(), clusters.next()) {
            (Some(only), None) => Ok(only),
            (Some(_), Some(_)) => Err(OperationError::invalid(field, "is required: there are several clusters")),
            (None, _) => {
                Err(OperationError::NotFound("there is no cluster yet; create one with `muster cluster create`".into()))
            }
        };
    }
    find_cluster(state, field, text)?
        .ok_or_else(|| OperationError::NotFound(format!("there is no cluster {text:?}; see `muster get clusters`")))
}

/// Returns the id of the cluster that the request field `cluster` names. See [`cluster`].
pub(crate) fn existing_cluster_id(server: &Server, text: &str) -> Result<ClusterId, OperationError> {
    server.store.read(|state| cluster(state, "cluster", text).map(|cluster| cluster.id.clone()))
}

/// Resolves the request field `cluster` where it is optional. Returns `None` if `text` is empty.
pub(crate) fn optional_cluster_id(state: &State, text: &str) -> Result<Option<ClusterId>, OperationError> {
    (!text.is_empty()).then(|| cluster(state, "cluster", text).map(|cluster| cluster.id.clone())).transpose()
}

/// Resolves a cluster's name, id or id prefix to its id. `text` must not be empty.
///
/// A full id is accepted even if the cluster no longer exists, so that a retried delete request can
/// return its original response.
pub(crate) fn cluster_id(state: &State, field: &str, text: &str) -> Result<ClusterId, OperationError> {
    if text.is_empty() {
        return Err(OperationError::invalid(field, "is required: a cluster's name or id"));
    }
    match cluster(state, field, text) {
        Ok(cluster) => Ok(cluster.id.clone()),
        Err(OperationError::NotFound(_)) if uuid::Uuid::try_parse(text).is_ok() => Ok(text.into()),
        Err(error) => Err(error),
    }
}

/// Finds nodes by id, name or unique id prefix. Several nodes can match, because names are unique
/// only within a cluster. A name outside `scope` hides no id prefix.
pub(super) fn find_nodes<'a>(
    state: &'a State,
    scope: &UserScope,
    field: &str,
    text: &str,
) -> Result<Vec<&'a Node>, OperationError> {
    if let Some(node) = state.nodes.get(&NodeId::from(text)) {
        return Ok(vec![node]);
    }
    let is_visible = |node: &&Node| scope.includes_node(state, node);
    let is_named = |node: &&Node| node.placement().is_some_and(|placement| placement.name.as_str() == text);
    let named: Vec<&Node> = state.nodes.values().filter(is_named).filter(is_visible).collect();
    if !named.is_empty() || text.len() < PREFIX_MIN {
        return Ok(named);
    }
    let starting = state.nodes.values_from(NodeId::from(text)).take_while(|node| node.id.as_str().starts_with(text));
    let mut found: Vec<&Node> = starting.filter(is_visible).collect();
    if let [only] = found[..] {
        // The prefix is ambiguous if it is also another node's hostname or serial number.
        found.extend(
            state
                .nodes
                .values()
                .filter(is_visible)
                .filter(|other| other.id != only.id && reports_hostname_or_serial(other, text)),
        );
    }
    Ok(at_most_one(field, text, found, describe)?.into_iter().collect())
}

/// Resolves `text` to exactly one node.
pub(crate) fn node<'a>(state: &'a State, field: &str, text: &str) -> Result<&'a Node, OperationError> {
    if text.is_empty() {
        return Err(OperationError::invalid(field, "is required: a node's name, id or unique id prefix"));
    }
    at_most_one(field, text, find_nodes(state, &UserScope::Fleet, field, text)?, describe)?
        .ok_or_else(|| OperationError::NotFound(format!("there is no node {text:?}; see `muster get nodes`")))
}

/// Resolves a node's name, id or id prefix to its id.
///
/// A full id is accepted even if the node no longer exists, so that a retried removal request can
/// return its original response.
pub(crate) fn node_id(state: &State, field: &str, text: &str) -> Result<NodeId, OperationError> {
    match node(state, field, text) {
        Ok(node) => Ok(node.id.clone()),
        Err(OperationError::NotFound(_)) if uuid::Uuid::try_parse(text).is_ok() => Ok(text.into()),
        Err(error) => Err(error),
    }
}

/// The nodes that a request's node filter selects. The filter text is resolved to node ids once,
/// when the request is parsed.
#[derive(Debug)]
pub(crate) enum NodeSelector {
    /// The ids of the matching nodes.
    Known(Vec<NodeId>),
    /// A node filter that matched no existing node. It is kept because it may match a future node
    /// or the events of a removed one.
    Unknown(String),
}

impl NodeSelector {
    /// Parses a node filter. Returns `None` if `text` is empty.
    ///
    /// If no node has that name or id, `text` is matched against the hostnames and serial numbers
    /// that nodes report. A node can falsify these, so use the result only in read-only requests.
    pub(crate) fn parse(
        state: &State,
        scope: &UserScope,
        field: &str,
        text: &str,
    ) -> Result<Option<Self>, OperationError> {
        if text.is_empty() {
            return Ok(None);
        }
        let mut found = find_nodes(state, scope, field, text)?;
        if found.is_empty() {
            let visible = state.nodes.values().filter(|node| scope.includes_node(state, node));
            found.extend(visible.filter(|node| reports_hostname_or_serial(node, text)));
        }
        let ids: Vec<_> = found.into_iter().map(|node| node.id.clone()).collect();
        Ok(Some(if ids.is_empty() { Self::Unknown(text.to_owned()) } else { Self::Known(ids) }))
    }

    /// Checks whether the selector matches the node with this id and name.
    pub(crate) fn matches(&self, id: &NodeId, name: Option<&NodeName>) -> bool {
        match self {
            Self::Known(ids) => ids.contains(id),
            Self::Unknown(text) => {
                (text.len() >= PREFIX_MIN && id.as_str().starts_with(text))
                    || name.is_some_and(|name| name.as_str() == text)
            }
        }
    }

    /// Checks whether the selector matches `node` by id, name, hostname or serial number.
    pub(crate) fn matches_node(&self, node: &Node) -> bool {
        let is_claimed = matches!(self, Self::Unknown(text) if reports_hostname_or_serial(node, text));
        is_claimed || self.matches(&node.id, node.placement().map(|placement| &placement.name))
    }
}

/// Checks whether the node reports `text` as its hostname or serial number. Serial numbers are
/// compared case-insensitively, because hardware labels use either case.
fn reports_hostname_or_serial(node: &Node, text: &str) -> bool {
    node.facts.hostname == text || node.facts.serial.eq_ignore_ascii_case(text)
}

fn describe(node: &&Node) -> String {
    match node.placement() {
        Some(placement) => format!("{} ({})", node.id, placement.name),
        None => node.id.to_string(),
    }
}

fn at_most_one<T>(
    field: &str,
    text: &str,
    found: Vec<T>,
    name: impl Fn(&T) -> String,
) -> Result<Option<T>, OperationError> {
    if found.len() > 1 {
        let mut candidates: Vec<String> = found.iter().take(LISTED_CANDIDATES_MAX).map(name).collect();
        if found.len() > LISTED_CANDIDATES_MAX {
            candidates.push("…".into());
        }
        let problem =
            format!("{text:?} has {} matches: {}; use a longer id prefix", found.len(), candidates.join(", "));
        return Err(OperationError::invalid(field, problem));
    }
    Ok(found.into_iter().next())
}

#[cfg(test)]
mod tests;
