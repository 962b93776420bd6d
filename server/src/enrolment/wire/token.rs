//! Parses token requests and renders tokens. Rendered tokens contain only the public part, never
//! the secret or its hash.

use muster_model::{Selector, check::Faults};
use muster_proto::admin::v1::{
    ApplyClusterRequest, CreateServerTokenRequest, CreateTokenRequest, Token as Wire, token::State as TokenState,
};
use muster_state::{
    ClusterId, Digest, NodeName, NodeToken, NodeTokens, State, TokenId,
    command::{CreateEnrolmentToken, CreateServerToken},
    record::{
        BootstrapToken, BootstrapTokenState, Cluster, EnrolmentToken, LinkCondition, Node, ServerToken,
        TokenDifference, TokenStatus,
    },
};

use crate::api::wire::time::timestamp;
use crate::clusters;
use crate::context::OperationError;

/// The length of an enrolment token's public id, in characters.
const ID_LENGTH: usize = 8;
/// The default lifetime of an enrolment token.
const TTL_DEFAULT_MS: u64 = 24 * 3600 * 1000;
/// The maximum lifetime of an enrolment token, so that a forgotten token eventually expires.
const TTL_MAX_MS: u64 = 365 * 24 * 3600 * 1000;
/// The default lifetime of a token with which a new server joins the fleet.
const SERVER_TTL_DEFAULT_MS: u64 = 3600 * 1000;
/// The maximum lifetime of a token with which a new server joins the fleet.
const SERVER_TTL_MAX_MS: u64 = 7 * 24 * 3600 * 1000;

/// Parses a request to create an enrolment token for `cluster`.
pub fn parse_create(wire: CreateTokenRequest, cluster: ClusterId) -> Result<CreateEnrolmentToken, OperationError> {
    let CreateTokenRequest { request_id: _, id, key_sha256, cluster: _, pool, node_name, ttl_seconds, uses, selector } =
        wire;
    let (id, key_sha256) = parse_public(id, key_sha256)?;
    let name = |text: &str| clusters::wire::parse_node_name("node_name", text);
    Ok(CreateEnrolmentToken {
        id,
        key_sha256,
        cluster,
        pool,
        node_name: (!node_name.is_empty()).then(|| name(&node_name)).transpose()?,
        selector: parse_selector(&selector)?,
        ttl_ms: parse_ttl(ttl_seconds)?,
        uses: uses.max(1),
    })
}

fn parse_selector(terms: &[String]) -> Result<Selector, OperationError> {
    let selector = Selector::from_terms(terms).map_err(|err| OperationError::invalid("selector", err))?;
    let mut faults = Faults::default();
    selector.check("selector", &mut faults);
    faults.0.into_iter().next().map_or(Ok(selector), |fault| Err(OperationError::invalid(fault.field, fault.problem)))
}

/// Takes the per-node enrolment tokens out of an `ApplyClusterRequest` and parses them.
pub fn parse_node_tokens(wire: &mut ApplyClusterRequest) -> Result<NodeTokens, OperationError> {
    let tokens = std::mem::take(&mut wire.tokens).into_iter().map(|token| {
        let node = NodeName::parse(&token.node).map_err(|err| OperationError::invalid("tokens.node", err))?;
        let (id, key_sha256) = parse_public(token.id, token.key_sha256)?;
        Ok(NodeToken { node, id, key_sha256 })
    });
    let tokens = tokens.collect::<Result<_, OperationError>>()?;
    Ok(NodeTokens { tokens, ttl_ms: parse_ttl(wire.token_ttl_seconds)?, replace: wire.replace_tokens })
}

/// Parses a request to create a server join token.
pub fn parse_create_server(wire: CreateServerTokenRequest) -> Result<CreateServerToken, OperationError> {
    let CreateServerTokenRequest { request_id: _, id, key_sha256, ttl_seconds } = wire;
    let (id, key_sha256) = parse_public(id, key_sha256)?;
    Ok(CreateServerToken {
        id,
        key_sha256,
        ttl_ms: bounded_ttl(ttl_seconds, SERVER_TTL_DEFAULT_MS, SERVER_TTL_MAX_MS)?,
    })
}

/// Validates a token's public id and the hash of its public key.
fn parse_public(id: String, key_sha256: Vec<u8>) -> Result<(TokenId, Digest), OperationError> {
    let is_id = id.len() == ID_LENGTH && id.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
    if !is_id {
        return Err(OperationError::invalid("id", format!("must be {ID_LENGTH} characters of a-z and 0-9")));
    }
    let key_sha256 = key_sha256.try_into().map_err(|_| {
        OperationError::invalid(
            "sha256",
            "must be the 32 bytes of the SHA-256 of the token's public key; never send the token itself",
        )
    })?;
    Ok((TokenId(id), Digest(key_sha256)))
}

/// Converts an enrolment token's TTL from seconds to milliseconds. 0 selects the default.
pub fn parse_ttl(seconds: u64) -> Result<u64, OperationError> {
    bounded_ttl(seconds, TTL_DEFAULT_MS, TTL_MAX_MS)
}

/// Converts a TTL from seconds to milliseconds. 0 selects `default_ms`, and a value above `max_ms`
/// is rejected.
pub fn bounded_ttl(seconds: u64, default_ms: u64, max_ms: u64) -> Result<u64, OperationError> {
    match seconds.saturating_mul(1000) {
        0 => Ok(default_ms),
        ms if ms <= max_ms => Ok(ms),
        _ => Err(OperationError::invalid(
            "ttl_seconds",
            format!("is {seconds}; at most {} seconds are allowed", max_ms / 1000),
        )),
    }
}

/// Renders an enrolment token as its API message.
pub fn enrolment(state: &State, token: &EnrolmentToken, now_ms: u64) -> Wire {
    let spec = state.clusters.get(&token.cluster).map(|cluster| &cluster.spec);
    let role = spec.and_then(|spec| spec.pool(&token.pool)).map(|pool| pool.role);
    let used = u32::try_from(token.used_by.len()).unwrap_or(u32::MAX);
    Wire {
        id: token.id.to_string(),
        // If its cluster was deleted, the token is revoked and shows that cluster's id.
        cluster: spec.map_or_else(|| token.cluster.to_string(), |spec| spec.name.clone()),
        pool: token.pool.clone(),
        role: role.map(|role| role.to_string()).unwrap_or_default(),
        node_name: token.node_name.as_ref().map(ToString::to_string).unwrap_or_default(),
        created: timestamp(token.created_ms),
        expires: timestamp(token.expires_ms),
        uses_left: token.uses.saturating_sub(used),
        uses: token.uses,
        state: match token.approval_status(now_ms) {
            TokenStatus::Live => TokenState::Live,
            TokenStatus::Spent => TokenState::Spent,
            TokenStatus::Expired => TokenState::Expired,
            TokenStatus::Revoked => TokenState::Revoked,
        }
        .into(),
        kind: "enrolment".into(),
        node_id: String::new(),
        selector: token.selector.terms(),
        in_cluster: String::new(),
    }
}

/// Renders a server token as its API message.
pub fn server(token: &ServerToken, now_ms: u64) -> Wire {
    let state = match token.used_by {
        Some(_) => TokenState::Spent,
        None if token.is_live(now_ms) => TokenState::Live,
        None => TokenState::Expired,
    };
    Wire {
        id: token.id.to_string(),
        created: timestamp(token.created_ms),
        expires: timestamp(token.expires_ms),
        uses_left: u32::from(token.used_by.is_none()),
        uses: 1,
        state: state.into(),
        kind: "server".into(),
        ..Wire::default()
    }
}

/// Renders a bootstrap token as its API message.
pub fn bootstrap(state: &State, token: &BootstrapToken, now_ms: u64) -> Wire {
    let cluster = state.clusters.get(&token.cluster);
    let node = token.purpose.node().and_then(|id| state.nodes.get(id));
    let placement = node.and_then(Node::placement);
    let name = placement.map(|placement| &placement.name).or(token.purpose.join_command_name());
    let role = token.purpose.join_command_role().or(placement.map(|placement| placement.role));
    Wire {
        id: token.id.to_string(),
        cluster: cluster.map(|cluster| cluster.spec.name.clone()).unwrap_or_default(),
        pool: placement.map(|placement| placement.pool.clone()).unwrap_or_default(),
        role: role.map(|role| role.to_string()).unwrap_or_default(),
        node_name: name.map(ToString::to_string).unwrap_or_default(),
        created: timestamp(token.created_ms),
        // The token's lifetime starts only when it is created in the cluster.
        expires: if token.state == BootstrapTokenState::Minted { None } else { timestamp(token.expires_ms) },
        uses_left: 0,
        uses: 0,
        state: bootstrap_state(token, now_ms).into(),
        kind: "bootstrap".into(),
        node_id: token.purpose.node().map(ToString::to_string).unwrap_or_default(),
        selector: Vec::new(),
        in_cluster: in_cluster(cluster, token, now_ms).into(),
    }
}

/// Returns the status of a bootstrap token in the Kubernetes cluster, as the leader last observed
/// it through the cluster's API.
fn in_cluster(cluster: Option<&Cluster>, token: &BootstrapToken, now_ms: u64) -> &'static str {
    let link = cluster.and_then(|cluster| cluster.link.as_ref());
    match (token.differs, link.map(|link| link.condition)) {
        (Some(TokenDifference::Missing), _) => "missing",
        (Some(TokenDifference::Foreign), _) => "foreign",
        (Some(TokenDifference::Unsigned), _) => "unsigned",
        (Some(TokenDifference::Unreadable), _) => "unreadable",
        (Some(TokenDifference::LeftOver) | None, Some(LinkCondition::Connected)) => match token.state {
            BootstrapTokenState::Minted => "not yet",
            // The cluster deletes an expired token immediately, but Muster observes that only at
            // the next check.
            BootstrapTokenState::Present if !token.is_live(now_ms) => "ending",
            BootstrapTokenState::Present => "there",
            BootstrapTokenState::Ending => "ending",
            BootstrapTokenState::Deleted => "gone",
        },
        (Some(TokenDifference::LeftOver) | None, Some(_) | None) => "unknown",
    }
}

/// Converts a bootstrap token's state to the admin API's `TokenState`.
fn bootstrap_state(token: &BootstrapToken, now_ms: u64) -> TokenState {
    let expired = token.expires_ms != 0 && now_ms >= token.expires_ms;
    match token.state {
        BootstrapTokenState::Present if expired => TokenState::Expired,
        BootstrapTokenState::Minted => TokenState::Minted,
        BootstrapTokenState::Present => TokenState::Present,
        BootstrapTokenState::Ending => TokenState::Ending,
        BootstrapTokenState::Deleted => TokenState::Deleted,
    }
}

#[cfg(test)]
mod tests;
