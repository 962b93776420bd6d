//! RPCs for enrolment and bootstrap tokens, and for plain `kubeadm join` commands.

use muster_proto::admin::v1::{
    CreateJoinCommandRequest, CreateTokenRequest, GeneratedToken, JoinCommand, ListTokensRequest, RenewTokenRequest,
    RevokeTokenRequest, Token, TokenList,
};
use muster_state::{
    ClusterId, State, TokenId,
    command::{RenewEnrolmentToken, RevokeToken},
    record::{Role, UserScope},
};
use muster_trust::{TOKEN_ID_LENGTH, TOKEN_PREFIX, TOKEN_SECRET_LENGTH, token_key_sha256};
use tonic::{Code, Request, Response};

use crate::api::admin::{
    RpcResult,
    call::{read_mutation, read_request},
    confine::scope,
    page::ListRequest as _,
    resolve,
};
use crate::{
    api::{status::with_reason, wire::time::timestamp},
    clusters::wire::parse_node_name,
    context::{OperationError, Server},
    enrolment::wire::token,
    join::join_command as join,
};

/// The default lifetime of a join command.
const JOIN_TTL_DEFAULT_MS: u64 = 2 * 3600 * 1000;
/// The maximum lifetime of a join command, equal to kubeadm's default token TTL. It is limited
/// because anyone who sees the terminal can use the command.
const JOIN_TTL_MAX_MS: u64 = 24 * 3600 * 1000;

pub(crate) async fn create(server: &Server, request: Request<CreateTokenRequest>) -> RpcResult<Token> {
    let (request, body) = read_mutation(server, request)?;
    let cluster = resolve::existing_cluster_id(server, &body.cluster)?;
    let command = token::parse_create(body, cluster)?;
    let id = command.id.clone();
    server.store.propose_for(request, command).await?;
    Ok(Response::new(view(server, &id)))
}

/// Creates an enrolment token for a client that does not derive the token's key itself.
pub(crate) async fn generate(server: &Server, request: Request<CreateTokenRequest>) -> RpcResult<GeneratedToken> {
    let (request, body) = read_mutation(server, request)?;
    if !body.id.is_empty() || !body.key_sha256.is_empty() {
        return Err(OperationError::invalid("id", "must be empty, like key_sha256; or call CreateToken").into());
    }
    let cluster = resolve::existing_cluster_id(server, &body.cluster)?;
    let id = random_text::<TOKEN_ID_LENGTH>()?;
    let secret = format!("{TOKEN_PREFIX}{id}-{}", random_text::<TOKEN_SECRET_LENGTH>()?);
    let body = CreateTokenRequest { id, key_sha256: token_key_sha256(&secret).to_vec(), ..body };
    let command = token::parse_create(body, cluster)?;
    let id = command.id.clone();
    server.store.propose_for(request, command).await?;
    // A retry gets the reply of the first attempt, which created another token.
    let token = find(server, &id).ok_or_else(|| {
        let why = "this request has already created a token, whose secret is not stored; use a new request_id";
        with_reason(Code::AlreadyExists, why.to_owned(), "Exists")
    })?;
    Ok(Response::new(GeneratedToken { token: Some(token), secret }))
}

/// Returns `N` characters of a token, with 5 random bits each.
fn random_text<const N: usize>() -> Result<String, OperationError> {
    const ALPHABET: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";
    let mut bytes = zeroize::Zeroizing::new([0; N]);
    aws_lc_rs::rand::fill(bytes.as_mut_slice()).map_err(|_| anyhow::anyhow!("the random number generator failed"))?;
    Ok(bytes.iter().map(|byte| char::from(ALPHABET[usize::from(byte % 32)])).collect())
}

pub(crate) fn list(server: &Server, request: Request<ListTokensRequest>) -> RpcResult<TokenList> {
    let (scope, body) = (scope(server, &request)?, read_request(request)?);
    let (pager, cluster) =
        (body.pager()?, server.store.read(|state| resolve::optional_cluster_id(state, &body.cluster))?);
    let (page, next_page_token) = server.store.read(|state| {
        // Enrolment tokens come first, then bootstrap tokens, then server tokens.
        let key = |id: &TokenId| {
            format!("{}/{}/{id}", state.server_tokens.contains_key(id), state.bootstrap_tokens.contains_key(id))
        };
        pager.select(ids(state, cluster.as_ref(), &scope), key)
    });
    Ok(Response::new(TokenList { items: page.iter().filter_map(|id| find(server, id)).collect(), next_page_token }))
}

/// Returns the ids of a cluster's tokens, or of all tokens in `scope` if `cluster` is `None`.
pub(crate) fn ids(state: &State, cluster: Option<&ClusterId>, scope: &UserScope) -> Vec<TokenId> {
    let of_cluster = |id: &ClusterId| cluster.is_none_or(|cluster| cluster == id) && scope.includes(Some(id));
    let enrolment = state.enrolment_tokens.values().filter(|token| of_cluster(&token.cluster));
    let bootstrap = state.bootstrap_tokens.values().filter(|token| of_cluster(&token.cluster));
    let tokens = enrolment.map(|token| &token.id).chain(bootstrap.map(|token| &token.id));
    // Server tokens do not belong to a cluster.
    let servers = state.server_tokens.keys().filter(|_| cluster.is_none() && scope.is_fleet());
    tokens.chain(servers).cloned().collect()
}

pub(crate) async fn revoke(server: &Server, request: Request<RevokeTokenRequest>) -> RpcResult<Token> {
    let (request, body) = read_mutation(server, request)?;
    let id = TokenId(body.id);
    server.store.propose_for(request, RevokeToken { id: id.clone() }).await?;
    Ok(Response::new(view(server, &id)))
}

pub(crate) async fn renew(server: &Server, request: Request<RenewTokenRequest>) -> RpcResult<Token> {
    let (request, body) = read_mutation(server, request)?;
    let id = TokenId(body.id);
    let ttl_ms = token::parse_ttl(body.ttl_seconds)?;
    let bootstrap = server.store.read(|state| state.bootstrap_tokens.contains_key(&id));
    if bootstrap {
        let why = format!(
            "{id} is a bootstrap token and cannot be renewed: Muster creates one when a node needs it; for a \
             machine without an agent, run `muster node join-command`"
        );
        return Err(OperationError::FailedPrecondition(why).into());
    }
    server.store.propose_for(request, RenewEnrolmentToken { id: id.clone(), ttl_ms }).await?;
    Ok(Response::new(view(server, &id)))
}

/// Handles the RPC that creates a `kubeadm join` command. The response contains a secret, so it is
/// not cached for retries. Instead, a retry reuses the bootstrap token that the first request
/// created.
pub(crate) async fn join_command(
    server: &Server,
    request: Request<CreateJoinCommandRequest>,
) -> RpcResult<JoinCommand> {
    let (request, body) = read_mutation(server, request)?;
    let id = resolve::existing_cluster_id(server, &body.cluster)?;
    let line = join::run(server, &id, join_params(&body, request.caller)?).await?;
    Ok(Response::new(JoinCommand {
        line: line.text.expose().to_owned(),
        expires: line.expires_ms.and_then(timestamp),
        token_id: line.token.to_string(),
        approval: line.approval.to_string(),
        ttl_seconds: line.ttl_ms / 1000,
        embeds_root_ca: line.embeds_root_ca,
        replaced_token_ids: line.replaced.iter().map(ToString::to_string).collect(),
    }))
}

fn join_params(body: &CreateJoinCommandRequest, caller: String) -> Result<join::JoinCommandParams, OperationError> {
    let name = |text: &str| parse_node_name("node_name", text);
    Ok(join::JoinCommandParams {
        role: join_role(&body.role)?,
        node_name: (!body.node_name.is_empty()).then(|| name(&body.node_name)).transpose()?,
        discovery: join_discovery(&body.discovery)?,
        ttl_ms: join_ttl(body.ttl_seconds)?,
        caller,
    })
}

fn join_role(text: &str) -> Result<Option<Role>, OperationError> {
    let parse = || text.parse().map_err(|err| OperationError::invalid("role", err));
    (!text.is_empty()).then(parse).transpose()
}

fn join_discovery(text: &str) -> Result<join::Discovery, OperationError> {
    match text {
        "" | "token" => Ok(join::Discovery::Token),
        "https" => Ok(join::Discovery::Https),
        "https-embedded" => Ok(join::Discovery::HttpsEmbedded),
        _ => Err(OperationError::invalid("discovery", format!("{text:?} is not one of token, https, https-embedded"))),
    }
}

fn join_ttl(seconds: u64) -> Result<u64, OperationError> {
    token::bounded_ttl(seconds, JOIN_TTL_DEFAULT_MS, JOIN_TTL_MAX_MS)
}

/// Renders the token's current state, or only its id if the token no longer exists.
pub(crate) fn view(server: &Server, id: &TokenId) -> Token {
    find(server, id).unwrap_or_else(|| Token { id: id.to_string(), ..Token::default() })
}

/// Returns the token's API message, or `None` if the token does not exist. Reads only this token,
/// so that listing many tokens does not block the state machine.
pub(crate) fn find(server: &Server, id: &TokenId) -> Option<Token> {
    let now_ms = server.store.now_ms();
    server.store.read(|state| {
        let enrolment = state.enrolment_tokens.get(id).map(|found| token::enrolment(state, found, now_ms));
        let bootstrap = || Some(token::bootstrap(state, state.bootstrap_tokens.get(id)?, now_ms));
        let server = || Some(token::server(state.server_tokens.get(id)?, now_ms));
        enrolment.or_else(bootstrap).or_else(server)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::join::join_command;

    #[test]
    fn join_command_request_with_an_unknown_role_is_rejected() {
        assert_eq!(join_role("").unwrap(), None);
        assert_eq!(join_role("control-plane").unwrap(), Some(Role::ControlPlane));
        assert!(join_role("master").unwrap_err().to_string().contains("control-plane, worker"));
    }

    #[test]
    fn join_command_uses_token_discovery_by_default() {
        assert_eq!(join_discovery("").unwrap(), join_command::Discovery::Token);
        assert_eq!(join_discovery("https-embedded").unwrap(), join_command::Discovery::HttpsEmbedded);
        assert!(join_discovery("http").unwrap_err().to_string().contains("token, https, https-embedded"));
    }

    #[test]
    fn join_command_ttl_defaults_to_2_hours_and_is_rejected_above_24_hours() {
        assert_eq!(join_ttl(0).unwrap(), 2 * 3600 * 1000);
        assert_eq!(join_ttl(24 * 3600).unwrap(), 24 * 3600 * 1000);
        for long in [24 * 3600 + 1, u64::MAX] {
            assert!(join_ttl(long).unwrap_err().to_string().starts_with("ttl_seconds: "), "{long}");
        }
    }
}
