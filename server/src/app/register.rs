//! Records this server's addresses, keys, version and start count in the replicated state each time
//! it starts. For a fleet's first server, this also creates the server's record.

use std::time::Duration;

use anyhow::anyhow;
use muster_common::program;
use muster_state::{Bytes, Refusal, command::RecordServer, version};

use super::{certificate::LocalIdentity, threads::StopReason};
use crate::{
    config::Config,
    store::{ProposeError, StateStore},
};

/// The interval between attempts to submit this server's registration to Raft. Retrying faster is
/// useless while there is no leader.
const PAUSE: Duration = Duration::from_secs(1);

/// Builds the command that records this server's details in the replicated state at startup.
pub(super) fn start(
    config: &Config,
    own: &LocalIdentity,
    server: u64,
    sealing_key: Bytes,
    generation: u64,
) -> RecordServer {
    RecordServer {
        server,
        key: own.fingerprint(),
        sealing_key,
        address: config.server.peer_address(),
        urls: config.server.urls(),
        version: program::version(),
        knows: version::newest(),
        generation,
    }
}

/// Submits this server's registration to Raft, retrying until it is applied. A permanent rejection
/// stops the server.
pub(super) async fn run(store: StateStore, start: RecordServer, stop_reason: StopReason) {
    loop {
        match store.propose(start.clone()).await {
            Ok(()) => return,
            Err(ProposeError::Refused(refusal)) if is_final(&refusal) => {
                stop_reason.end(anyhow!("the fleet rejected this server: {refusal}"));
                return;
            }
            Err(err) => tracing::warn!(err = %err, "failed to register this start with the fleet; retrying"),
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Returns whether a rejection is permanent, so that retrying cannot help.
fn is_final(refusal: &Refusal) -> bool {
    matches!(
        refusal,
        Refusal::ServerRemoved(_)
            | Refusal::ServerStatus { .. }
            | Refusal::FingerprintMismatch { .. }
            | Refusal::ServerRolledBack { .. }
            | Refusal::VersionTooOld { .. }
            | Refusal::Invalid { .. }
    )
}
