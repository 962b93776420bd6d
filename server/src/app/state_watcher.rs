//! Applies changes in the replicated state to this server. Loads the fleet's keys when the server
//! becomes a voter or the data key is rotated, persists the peers' addresses, and stops the server
//! when it is removed.

use std::{collections::BTreeMap, time::Duration};

use anyhow::anyhow;
use muster_state::{Change, State, record::ServerStatus};
use tokio::{sync::watch, time::Instant};

use super::{certificate::LocalIdentity, threads::StopReason};
use crate::{context::Server, identity::KnownServer};

/// The interval at which this server polls for its own removal from the Raft group. Raft membership
/// changes send no notification.
const TICK: Duration = Duration::from_secs(1);
/// How long a voter that is marked as removed waits without a Raft leader before it shuts down.
const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(10);

/// Watches the replicated state and applies changes to this server. Returns when the server is
/// removed.
///
/// Signals `reverify` at the start and whenever the fleet's CAs or server keys change, so that peer
/// certificates are verified again.
///
/// Call this only after the state has caught up. Outdated CAs could make this server reject the
/// leader.
pub(super) async fn run(
    server: Server,
    own: LocalIdentity,
    id: u64,
    reverify: watch::Sender<()>,
    stop_reason: StopReason,
) {
    let mut watch = server.store.watch(|change| matches!(change, Change::Server(_) | Change::Fleet));
    let (mut leaving, mut signalled) = (RemovalProgress::default(), None);
    loop {
        load_keys(&server, &own);
        let trusted = (server.anchors.get(), super::group::identity_keys(&server.store));
        if signalled.replace(trusted.clone()) != Some(trusted) {
            reverify.send_replace(());
        }
        store_peer_addresses(&server, &own, id);
        if leaving.is_complete(&server, id) {
            stop_reason.end(anyhow!(
                "this server was removed from the fleet. Ids are never reused: to reuse this host, empty its data \
                 directory and add it as a new server with `muster server join`"
            ));
            return;
        }
        let Ok(()) = watch.changed_or_elapsed(TICK).await else { return };
    }
}

/// Reissues this server's certificate as needed while the server waits for its peers at startup.
/// This replaces a certificate that was issued while the clock was wrong. Never returns.
pub(super) async fn keep_certificate(server: &Server, own: &LocalIdentity) {
    loop {
        tokio::time::sleep(TICK).await;
        load_keys(server, own);
    }
}

/// Loads the fleet's data keys and CA keys from the replicated state, if this server has access to
/// them. Then issues this server a voter certificate if it needs one.
pub(super) fn load_keys(server: &Server, own: &LocalIdentity) {
    let Some(fleet) = server.store.read(|state| state.fleet.clone()) else { return };
    server.refresh_trust_anchors();
    if let Err(err) = own.store_ca_certificates(&server.anchors.get()) {
        tracing::warn!(err = %format!("{err:#}"), "failed to store the fleet's CA certificates");
    }
    let (had_keys, now_ms) = (server.keyring.keys().is_some(), server.store.clock_ms());
    match server.keyring.refresh(&fleet, now_ms) {
        Ok(true) => {
            let Some(keys) = server.keyring.keys().filter(|keys| !had_keys || !own.is_current(&keys.pki, now_ms))
            else {
                return;
            };
            match own.reissue(&keys.pki, now_ms) {
                Ok(()) => {
                    tracing::info!(epoch = fleet.epoch, "this server holds the fleet's keys, and has a new certificate")
                }
                Err(err) => tracing::error!(err = %format!("{err:#}"), "this server's certificate could not be issued"),
            }
        }
        Ok(false) if had_keys => tracing::warn!("this server no longer holds the fleet's keys"),
        Ok(false) => {}
        Err(err) => tracing::error!(err = %format!("{err:#}"), "failed to decrypt the fleet's keys for this server"),
    }
}

/// Persists the other servers' addresses, as a fallback for finding them after a restart.
fn store_peer_addresses(server: &Server, own: &LocalIdentity, id: u64) {
    let servers = server.store.read(|state| others(state, id));
    // Keep what is on disk: the state may not have caught up yet.
    if servers.is_empty() {
        return;
    }
    if let Err(err) = own.store_peer_addresses(servers) {
        tracing::warn!(err = %format!("{err:#}"), "failed to store the other servers' addresses");
    }
}

fn others(state: &State, id: u64) -> BTreeMap<u64, KnownServer> {
    let members = state.servers.values().filter(|server| server.id != id && server.approval_status.is_member());
    let known = members.map(|server| {
        let enrolment_urls = server.urls.enrolment.clone();
        (server.id, KnownServer { address: server.address.clone(), enrolment_urls })
    });
    known.collect()
}

/// Tracks the progress of this server's removal.
#[derive(Debug, Default)]
struct RemovalProgress {
    without_leader: Option<Instant>,
}

impl RemovalProgress {
    /// Returns whether the state lists this server as removed and the Raft group no longer needs
    /// its vote.
    fn is_complete(&mut self, server: &Server, id: u64) -> bool {
        let approval_status = server.store.read(|state| state.servers.get(&id).map(|record| record.approval_status));
        if !matches!(approval_status, Some(ServerStatus::Removed { .. })) {
            return false;
        }
        let status = server.store.status();
        if status.leader.is_some() {
            self.without_leader = None;
        } else if self.without_leader.is_none() {
            self.without_leader = Some(Instant::now());
        }
        let is_leaderless = self.without_leader.is_some_and(|since| since.elapsed() >= LEADERLESS_TIMEOUT);
        is_leaderless || !status.members.get(&id).is_some_and(|member| member.voter)
    }
}
