//! Test helpers for Muster's own servers. The keys of server `n` are numbered `100 + n`.

use std::collections::BTreeMap;

use muster_state::{
    Bytes, Command, CommandEnvelope, Digest, Sealed, State,
    command::{
        ApproveServer, CompareState, CreateServerToken, DistributeDataKeys, IssueServerCertificate, PromoteServer,
        RecordServer, RequestServer, ResealSecrets, Resealed, StartEpoch,
    },
    record::{Certificate, SealedSecret, ServerRecord, ServerStatus, ServerUrls},
    version,
};

use sha2::{Digest as _, Sha256};

use super::{HOUR_MS, World, digest, token_proof};

pub(crate) fn server_token(id: &str) -> CreateServerToken {
    CreateServerToken { id: id.into(), key_sha256: token_proof(id).1, ttl_ms: HOUR_MS }
}

fn urls(server: u8) -> ServerUrls {
    let url = |port: u16| vec![format!("https://10.0.1.{server}:{port}")];
    ServerUrls { enrolment: url(9443), nodes: url(9444), users: url(9445) }
}

pub(crate) fn request_server(server: u8, token: Option<&str>) -> RequestServer {
    RequestServer {
        token: token.map(token_proof),
        key: digest(100 + server),
        csr: Bytes(vec![server]),
        sealing_key: Bytes(vec![server; 32]),
        address: format!("10.0.1.{server}:9446"),
        urls: urls(server),
        version: "0.2.0".into(),
        knows: version::newest(),
        from: format!("10.0.1.{server}"),
    }
}

pub(crate) fn record_server(server: u8) -> RecordServer {
    RecordServer {
        server: server.into(),
        key: digest(100 + server),
        sealing_key: Bytes(vec![server; 32]),
        address: format!("10.0.1.{server}:9446"),
        urls: urls(server),
        version: "0.2.0".into(),
        knows: version::newest(),
        generation: 1,
    }
}

impl World {
    /// Adds a pending server with its own token. `server` must be the next server ID.
    #[track_caller]
    pub(crate) fn applicant(&mut self, server: u8) -> u64 {
        let token = format!("s{server}");
        self.done(server_token(&token));
        let requested = self.done(request_server(server, Some(&token)));
        assert_eq!((requested.server, requested.admitted), (server.into(), false));
        requested.server
    }

    /// Adds an approved, started learner with a certificate.
    #[track_caller]
    pub(crate) fn learner(&mut self, server: u8) -> u64 {
        let id = self.applicant(server);
        self.done(ApproveServer { server: id, fingerprint: digest(100 + server) });
        let certificate = certificate(&self.state);
        self.done(IssueServerCertificate { server: id, key: digest(100 + server), certificate });
        self.done(record_server(server));
        id
    }

    /// Adds a voter that holds the data keys of all epochs.
    #[track_caller]
    pub(crate) fn voter(&mut self, server: u8) -> u64 {
        let id = self.learner(server);
        self.done(PromoteServer { server: id });
        let hand = hand_over(&self.state, id);
        self.done(hand);
        id
    }
}

fn certificate(state: &State) -> Certificate {
    Certificate { chain: vec![Bytes(vec![9])], not_after_ms: state.now_ms + 86_400_000 }
}

fn copy(server: u64, epoch: u32) -> Bytes {
    Bytes(vec![2, u8::try_from(server % 256).unwrap_or(0), u8::try_from(epoch % 256).unwrap_or(0)])
}

pub(crate) fn hand_over(state: &State, server: u64) -> DistributeDataKeys {
    let epochs = state.fleet.iter().flat_map(|fleet| fleet.epochs.keys());
    DistributeDataKeys { server, keys: epochs.map(|epoch| (*epoch, copy(server, *epoch))).collect() }
}

pub(crate) fn compare(server: u64, index: u64, digest: u8) -> CompareState {
    CompareState { server, index, seen: super::digest(digest) }
}

/// Returns a command that reseals some secrets of older epochs with the current data key.
pub(crate) fn reseal(state: &State, by: u8) -> ResealSecrets {
    let epoch = state.fleet.as_ref().map_or(1, |fleet| fleet.epoch);
    let old = state.secrets().filter(|(_, secret)| secret.sealed.epoch != epoch);
    let resealed = old.take(usize::from(by % 40)).map(|(name, secret)| Resealed {
        name,
        seen: Digest(Sha256::digest(&secret.sealed.bytes.0).into()),
        secret: SealedSecret { sealed: Sealed { epoch, ..secret.sealed.clone() }, ..secret.clone() },
    });
    ResealSecrets { secrets: resealed.collect() }
}

pub(crate) fn next_epoch(state: &State) -> StartEpoch {
    let epoch = state.fleet.as_ref().map_or(1, |fleet| fleet.epoch + 1);
    let keys: BTreeMap<_, _> = state.epoch_holders().into_iter().map(|server| (server, copy(server, epoch))).collect();
    StartEpoch { epoch, keys }
}

/// Returns the next server management commands: approvals, certificates, data key handovers and new
/// epochs.
pub(super) fn next(state: &State) -> Vec<Command> {
    let founder = state.servers.is_empty().then(|| record_server(1).into());
    let epoch = (state.is_epoch_due() && !state.epoch_holders().is_empty()).then(|| next_epoch(state).into());
    let each = state.servers.values().filter_map(|server| next_for(state, server));
    founder.into_iter().chain(epoch).chain(each).collect()
}

fn next_for(state: &State, server: &ServerRecord) -> Option<Command> {
    let id = server.id;
    match server.approval_status {
        ServerStatus::Pending => Some(ApproveServer { server: id, fingerprint: server.key }.into()),
        ServerStatus::Learner | ServerStatus::Voter if server.certificate.is_none() && server.token.is_some() => {
            let certificate = certificate(state);
            Some(IssueServerCertificate { server: id, key: server.key, certificate }.into())
        }
        ServerStatus::Voter if !state.holds_data_keys(id) => Some(hand_over(state, id).into()),
        ServerStatus::Learner | ServerStatus::Voter | ServerStatus::Removed { .. } => None,
    }
}

impl World {
    /// Applies a command and returns whether it succeeded.
    pub(crate) fn tried(&mut self, command: impl Into<Command>) -> bool {
        self.command(CommandEnvelope { request: None, command: command.into() }).reply.is_ok()
    }
}
