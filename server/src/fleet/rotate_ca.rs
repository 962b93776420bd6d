//! Rotates the fleet's root and intermediate CAs. This is needed after removing a compromised
//! voter, because every voter has the CA keys.

use anyhow::Context as _;
use muster_secrets::pki::Successor;
use muster_state::{
    Bytes, Request, State,
    command::{FinishCaRotation, RotateCa},
    record::Node,
};
use muster_trust::{Anchor, ServerVerifier};

use crate::context::{OperationError, Server, keyring};

/// Maximum number of node names in the status of a CA rotation. Further nodes are only counted.
const NAMED_MAX: usize = 20;

/// The progress of a CA rotation.
#[derive(Debug, Default)]
pub struct RotationStatus {
    /// Start time of the rotation in Unix milliseconds, or `None` if no rotation is in progress.
    pub since_ms: Option<u64>,
    /// Pin of the previous root CA.
    pub previous_pin: String,
    /// Servers that do not present a certificate from the new CAs yet, or are unreachable.
    pub servers_behind: Vec<u64>,
    /// The number of machines that still have a certificate from the old CAs, and the names of the
    /// first few.
    pub nodes_behind: (usize, Vec<String>),
}

/// Starts a CA rotation by creating new CAs, which are trusted alongside the current ones.
///
/// # Errors
/// Returns [`OperationError::NotAVoter`] on a learner, or a refusal if a rotation is already in
/// progress.
pub async fn run(server: &Server, request: Request) -> Result<(), OperationError> {
    let (keys, now_ms) = (server.keys()?, server.store.clock_ms());
    let fleet = server.store.read(|state| state.fleet.clone()).context("the fleet has not been created")?;
    let revision = |role: &str| fleet.keys.get(role).map_or(1, |key| key.revision + 1);
    let root_key = keyring::root_key(&fleet, &keys.sealer)?;
    let Successor { fleet: new, crossing } = keys.pki.successor(&root_key, now_ms).context("generating the new CAs")?;
    let (intermediates, sealed) = super::create::stored(&new.pki, &new.root_key, &keys.sealer, revision)?;
    let (root, crossing) = (Bytes(new.pki.root().to_vec()), crossing.iter().map(|der| Bytes(der.to_vec())).collect());
    server.store.propose_for(request, RotateCa { root, intermediates, keys: sealed, crossing }).await?;
    Ok(())
}

/// Finishes a CA rotation, after which certificates from the previous CAs are no longer accepted.
///
/// # Errors
/// Returns [`OperationError::FailedPrecondition`] if a server or machine would be locked out, unless `force` is
/// set.
pub async fn finish(server: &Server, request: Request, force: bool) -> Result<(), OperationError> {
    if !force {
        let RotationStatus { servers_behind, nodes_behind: (nodes, names), .. } = rotation_status(server).await?;
        if !servers_behind.is_empty() {
            let why = format!(
                "servers {servers_behind:?} have not presented a certificate from the new CAs yet, and would be \
                 locked out: start or remove them"
            );
            return Err(OperationError::FailedPrecondition(why));
        }
        if nodes > 0 {
            let why = format!(
                "{nodes} machines have not switched to the new CAs ({}): any that are offline would need the new \
                 CA pin to reconnect; --force finishes the rotation anyway",
                names.join(", ")
            );
            return Err(OperationError::FailedPrecondition(why));
        }
    }
    server.store.propose_for(request, FinishCaRotation {}).await?;
    Ok(())
}

/// Returns the progress of the CA rotation, based on the state and on the certificates that the
/// other servers present.
///
/// # Errors
/// Currently never fails: an unreachable server is reported in `servers_behind`.
pub async fn rotation_status(server: &Server) -> Result<RotationStatus, OperationError> {
    let anchors = server.anchors.get();
    let Some(former) = anchors.former() else { return Ok(RotationStatus::default()) };
    let (since_ms, nodes_behind) = server.store.read(|state: &State| {
        let since_ms = state.fleet.as_ref().and_then(|fleet| fleet.former.as_ref()).map(|former| former.since_ms);
        let names = state.nodes_on_previous_ca().take(NAMED_MAX).map(Node::label).collect();
        (since_ms, (state.nodes_on_previous_ca().count(), names))
    });
    let (status, mut servers_behind) = (server.store.status(), Vec::new());
    let new = ServerVerifier::new(Anchor::Root(anchors.root().clone())).expecting_fleet(server.fleet.as_str());
    for (id, member) in status.members.iter().filter(|(id, _)| **id != status.id) {
        if server.peers.certificate_under(*id, &member.peer, new.clone()).await.is_err() {
            servers_behind.push(*id);
        }
    }
    let previous_pin = former.pin().to_string();
    Ok(RotationStatus { since_ms, previous_pin, servers_behind, nodes_behind })
}

#[cfg(test)]
mod tests {
    use muster_secrets::pki::{CurrentAnchors, FleetPki};

    use super::*;
    use crate::context::{testing::TestServer, urls::UrlSettings};

    #[tokio::test(flavor = "multi_thread")]
    async fn new_server_keeps_its_trusted_cas_while_replaying_log_entries_from_before_it_joined() {
        let test_server = TestServer::start(UrlSettings::default()).await;
        let first_server = &test_server.server;
        let later = FleetPki::generate(first_server.fleet.as_str(), first_server.store.clock_ms())
            .unwrap()
            .pki
            .anchors()
            .unwrap();
        for (id, trusted) in [(2, later.pin()), (first_server.id, first_server.anchors.get().pin())] {
            let server = Server { id, anchors: CurrentAnchors::new(later.clone()), ..first_server.clone() };
            server.refresh_trust_anchors();
            assert_eq!(server.anchors.get().pin(), trusted, "server {id}");
        }
        test_server.stop().await;
    }
}
