use serde::{Deserialize, Serialize};

use crate::{
    Bytes, Digest, Reason, Refusal, State, TokenId, limits,
    message::msg,
    record::{Certificate, ServerRecord, ServerStatus, ServerUrls},
    state::{Change, Context},
    version::Version,
};

/// Records a server's request to join. In one atomic step, redeems the server token and assigns an
/// ID that is bound to the server's keys. A repeated request with the same key gets the same reply,
/// even without a token, so an interrupted join can resume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RequestServer {
    /// The ID of the server token, and the SHA-256 of the token's public key.
    pub token: Option<(TokenId, Digest)>,
    /// The SHA-256 of the identity key's SPKI.
    pub key: Digest,
    /// The PKCS#10 request, as DER. The API layer has verified its signature.
    pub csr: Bytes,
    /// The HPKE public key to which data keys are sealed.
    pub sealing_key: Bytes,
    /// The `host:port` of the server's peer listener.
    pub address: String,
    /// The URLs of the server's listeners for enrolment, node agents and users.
    pub urls: ServerUrls,
    /// The version of the server's binary.
    pub version: String,
    /// The newest state version that the server supports.
    pub knows: Version,
    /// The source address of the request.
    pub from: String,
}

/// The result of a join request, as returned to the requesting server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerRequested {
    /// The server's ID.
    pub server: u64,
    /// Whether a user has approved the server, so that a certificate may be issued.
    pub admitted: bool,
    /// The server's certificate, if one was already issued and has not expired.
    pub certificate: Option<Certificate>,
}

impl RequestServer {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<ServerRequested, Refusal> {
        if self.csr.0.len() > limits::CSR_MAX {
            return Err(Refusal::invalid("csr", msg::too_long(&limits::CSR_MAX)));
        }
        check_sealing_key(&self.sealing_key)?;
        check_addresses(&self.address, &self.urls)?;
        check_supported_version(state, self.knows)?;
        let id = match state.server_by_key(&self.key).map(|server| server.id) {
            Some(id) => self.update_existing(state, context, id)?,
            None => self.register_new(state, context)?,
        };
        let server = state.server(id)?;
        let certificate = server.certificate.clone().filter(|issued| context.now_ms < issued.not_after_ms);
        Ok(ServerRequested { server: id, admitted: server.approval_status.is_member(), certificate })
    }

    fn update_existing(self, state: &mut State, context: Context, id: u64) -> Result<u64, Refusal> {
        let Some(server) = state.servers.get_mut(&id) else { return Err(Refusal::not_found("server", id)) };
        match server.approval_status {
            ServerStatus::Removed { .. } => return Err(Refusal::ServerRemoved(id)),
            // Both keys are generated together, so a mismatch means that part of a data directory
            // was replaced.
            _ if server.sealing_key != self.sealing_key => {
                let problem = msg::server_sealing_key_changed();
                return Err(Refusal::ServerStatus { server: id, problem });
            }
            // A member records its own addresses and version when it starts.
            ServerStatus::Learner | ServerStatus::Voter => return Ok(id),
            ServerStatus::Pending => {}
        }
        server.seen_ms = context.now_ms;
        let before = (server.csr.clone(), server.address.clone(), server.urls.clone(), server.version.clone());
        server.csr = self.csr;
        server.address = self.address;
        server.urls = self.urls;
        server.version = limits::clip_to(&self.version, limits::CLAIM_MAX);
        server.knows = self.knows;
        // A repeated request without changes wakes no watcher.
        if before != (server.csr.clone(), server.address.clone(), server.urls.clone(), server.version.clone()) {
            state.changes.push(Change::Server(id));
        }
        Ok(id)
    }

    fn register_new(self, state: &mut State, context: Context) -> Result<u64, Refusal> {
        let token = self.check_token(state, context)?;
        let waiting = state.servers_with_approval_status(ServerStatus::Pending).count();
        if waiting >= limits::PENDING_SERVERS_MAX {
            return Err(Refusal::full(msg::pending_servers(), limits::PENDING_SERVERS_MAX));
        }
        let living = state.servers.values().filter(|server| !server.approval_status.is_removed()).count();
        if living >= limits::SERVERS_MAX {
            return Err(Refusal::full("servers", limits::SERVERS_MAX));
        }
        let id = state.unused_server_id();
        if let Some(token) = state.server_tokens.get_mut(&token) {
            token.used_by = Some(id);
        }
        state.last_server = id;
        let record = self.record(context, id, token);
        let text = msg::server_requested(&id, &record.address, &record.key);
        state.servers.insert(id, record);
        state.server_event(false, Reason::ServerRequested, text, id);
        state.changes.push(Change::Server(id));
        Ok(id)
    }

    fn check_token(&self, state: &State, context: Context) -> Result<TokenId, Refusal> {
        let shown = self.token.as_ref();
        let record = shown
            .and_then(|(id, key_sha256)| state.server_tokens.get(id).filter(|token| token.key_sha256 == *key_sha256));
        let Some(token) = record else { return Err(Refusal::ServerTokenUnknown) };
        if token.used_by.is_some() {
            return Err(Refusal::ServerTokenSpent(token.id.clone()));
        }
        if context.now_ms >= token.expires_ms {
            return Err(Refusal::ServerTokenExpired(token.id.clone()));
        }
        Ok(token.id.clone())
    }

    fn record(self, context: Context, id: u64, token: TokenId) -> ServerRecord {
        ServerRecord {
            id,
            key: self.key,
            csr: self.csr,
            sealing_key: self.sealing_key,
            address: self.address,
            urls: self.urls,
            version: limits::clip_to(&self.version, limits::CLAIM_MAX),
            knows: self.knows,
            generation: 0,
            approval_status: ServerStatus::Pending,
            requested_ms: context.now_ms,
            seen_ms: context.now_ms,
            since_ms: context.now_ms,
            from: limits::clip_to(&self.from, limits::CLAIM_MAX),
            token: Some(token),
            certificate: None,
            knew_epoch: 0,
        }
    }
}

/// Rejects a server whose newest supported state version, `knows`, is older than the fleet's active
/// state version.
pub(super) fn check_supported_version(state: &State, knows: Version) -> Result<(), Refusal> {
    if knows < state.version { Err(Refusal::VersionTooOld { knows, in_force: state.version }) } else { Ok(()) }
}

pub(super) fn check_sealing_key(key: &Bytes) -> Result<(), Refusal> {
    if key.0.len() == limits::SEALING_KEY_BYTES {
        return Ok(());
    }
    Err(Refusal::invalid("sealing_key", msg::exact_size(&limits::SEALING_KEY_BYTES)))
}

/// Checks that addresses contain only a host and a port, because they are used in shell commands
/// and boot scripts.
pub(super) fn check_addresses(address: &str, urls: &ServerUrls) -> Result<(), Refusal> {
    let is_fit = |text: &str| text.len() <= limits::CLAIM_MAX && muster_model::names::is_host_and_port(text);
    if !is_fit(address) {
        return Err(Refusal::invalid("peer_address", msg::invalid_host_port()));
    }
    let ServerUrls { enrolment, nodes, users } = urls;
    for (field, urls) in [("enrolment", enrolment), ("nodes", nodes), ("users", users)] {
        if urls.len() > limits::SERVER_URLS_MAX
            || !urls.iter().all(|url| url.strip_prefix("https://").is_some_and(is_fit))
        {
            let problem = msg::invalid_urls(&limits::SERVER_URLS_MAX);
            return Err(Refusal::invalid(&format!("urls.{field}"), problem));
        }
    }
    Ok(())
}
