use serde::{Deserialize, Serialize};

use super::request_server::{check_addresses, check_sealing_key, check_supported_version};
use crate::nodes::commands::forget_streams;
use crate::{
    Bytes, Digest, Reason, Refusal, State, limits,
    message::msg,
    record::{ServerRecord, ServerStatus, ServerUrls},
    state::{Change, Context},
    version::Version,
};

/// Records a server's addresses, version and start count when it starts. The first server also
/// registers itself this way. Rejected if the server's data directory was rolled back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordServer {
    /// The ID of the server.
    pub server: u64,
    /// The SHA-256 of the SPKI of the server's identity key.
    pub key: Digest,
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
    /// The number of times that the server's data directory has been opened.
    pub generation: u64,
}

impl RecordServer {
    pub(crate) fn apply(mut self, state: &mut State, context: Context) -> Result<(), Refusal> {
        check_sealing_key(&self.sealing_key)?;
        check_addresses(&self.address, &self.urls)?;
        check_supported_version(state, self.knows)?;
        self.version = limits::clip_to(&self.version, limits::CLAIM_MAX);
        match state.servers.get(&self.server) {
            Some(known) => self.check_known(known)?,
            None => self.register_founder(state, context)?,
        }
        let server = state.servers.get_mut(&self.server).ok_or_else(|| Refusal::not_found("server", self.server))?;
        let has_started = server.generation != self.generation;
        let before = server.clone();
        server.key = self.key;
        server.sealing_key = self.sealing_key;
        server.address = self.address;
        server.urls = self.urls;
        server.version = self.version;
        server.knows = self.knows;
        server.generation = self.generation;
        // A repeated report of the same start wakes no watcher.
        if *server == before {
            return Ok(());
        }
        server.seen_ms = context.now_ms;
        if has_started {
            forget_streams(state, self.server, self.generation, context);
            let server = state.server(self.server)?;
            let text = msg::server_started(&server.id, &server.address, &server.version);
            state.server_event(false, Reason::ServerStarted, text, self.server);
        }
        state.changes.push(Change::Server(self.server));
        Ok(())
    }

    fn check_known(&self, known: &ServerRecord) -> Result<(), Refusal> {
        match known.approval_status {
            ServerStatus::Removed { .. } => return Err(Refusal::ServerRemoved(self.server)),
            ServerStatus::Pending => return Err(Refusal::not_approved(self.server)),
            ServerStatus::Learner | ServerStatus::Voter => {}
        }
        // A user approved these keys. Only the first server, which signs its own certificate, may
        // change its identity key. No server may change its sealing key here, because data keys are
        // sealed to it.
        let is_founder = known.token.is_none();
        let is_sealing_key_new = !known.sealing_key.0.is_empty() && known.sealing_key != self.sealing_key;
        if is_sealing_key_new || (known.key != self.key && !is_founder) {
            return Err(Refusal::FingerprintMismatch { server: self.server });
        }
        if self.generation < known.generation {
            let (server, given, current) = (self.server, self.generation, known.generation);
            return Err(Refusal::ServerRolledBack { server, given, current });
        }
        Ok(())
    }

    /// Registers the fleet's first server. That server is recognised by already holding a data key,
    /// which other servers receive only after they have registered.
    fn register_founder(&self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let id = self.server;
        let epochs = state.fleet.as_ref().map(|fleet| &fleet.epochs);
        let knew_epoch = epochs
            .and_then(|epochs| epochs.iter().rev().find(|(_, copies)| copies.contains_key(&id)))
            .map(|(epoch, _)| *epoch);
        let Some(knew_epoch) = knew_epoch else { return Err(Refusal::not_found("server", id)) };
        let record = ServerRecord {
            id,
            key: self.key,
            csr: Bytes::default(),
            sealing_key: Bytes::default(),
            address: String::new(),
            urls: ServerUrls::default(),
            version: String::new(),
            knows: Version::default(),
            generation: 0,
            approval_status: ServerStatus::Voter,
            requested_ms: context.now_ms,
            seen_ms: context.now_ms,
            since_ms: context.now_ms,
            from: String::new(),
            token: None,
            certificate: None,
            knew_epoch,
        };
        state.last_server = state.last_server.max(id);
        state.servers.insert(id, record);
        Ok(())
    }
}
