//! Small background tasks that run while the server is serving. Each runs until its future is
//! dropped.

use std::time::{Duration, Instant};

use muster_backup_store::S3Access;
use muster_state::{Change, command::RecordCopy, version::Version};
use tokio::{sync::mpsc, time::sleep};

use crate::{clusters::renew_ca_certificates, context::Server, peers::Peer, store::StateStore};
use crate::{config::Backups, fleet::scheduled_backup};
use crate::{fleet::data_keys::reseal, servers::raft_group};

/// The interval between validity checks of the CA certificates of clusters that have not run
/// `kubeadm init` yet. It is short, so that an invalid certificate is reissued before it is needed.
const CA_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// The minimum interval between reports of a cloned server (a second process with the same
/// identity). It stops a clone in a restart loop from flooding the log.
const CLONE_REPORT_INTERVAL: Duration = Duration::from_secs(600);
/// The interval between checks that the leader has a quorum.
const QUORUM_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a voter may go without responding before it no longer counts towards the quorum. Voters
/// normally respond several times a second.
const VOTER_SILENCE_MAX_MS: u64 = 1_000;
/// The interval between attempts to re-encrypt the fleet's data keys with this server's new seal
/// key.
const RESEAL_RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// The retry interval for saving a Raft snapshot, which may have failed because the disk is full.
const SNAPSHOT_RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// On the leader, renews the CA certificates of clusters that have no machines yet, so that they
/// are valid when needed.
pub(super) async fn renew_unused_cluster_cas(server: Server) {
    let lead = async |server: Server| {
        loop {
            if let Err(err) = renew_ca_certificates::run(&server).await {
                tracing::warn!(err = %format!("{err:#}"), "failed to renew cluster CA certificates");
            }
            sleep(CA_CHECK_INTERVAL).await;
        }
    };
    server.store.while_leading(|store| lead(Server { store, ..server.clone() })).await;
}

/// On the leader, takes the backups that `config` schedules.
pub(super) async fn take_backups(server: Server, config: Backups) {
    let access = S3Access { credentials_file: config.s3_credentials_file, ca_file: config.s3_ca_file };
    let (interval, keep) = (config.interval.duration(), config.keep);
    // The recipient was validated when the settings were loaded.
    let target = config.destination.zip(config.recipient.and_then(|recipient| recipient.parse().ok()));
    let settings =
        target.map(|(location, recipient)| scheduled_backup::Settings { location, access, recipient, interval, keep });
    Box::pin(scheduled_backup::run(server, settings)).await;
}

/// Logs an error and records an event when a cloned server is detected. A clone is a second process
/// that uses the identity of a running server.
pub(super) async fn report_clones(store: StateStore, mut seen: mpsc::Receiver<(u64, Peer)>) {
    while let Some((server, Peer { address })) = seen.recv().await {
        tracing::error!(
            server,
            at = address,
            "rejected a second process that claims this server's identity with a copy of its data. Stop it, wipe \
             its data directory, and add it as a new server with `muster server join`"
        );
        if let Err(err) = store.propose(RecordCopy { server, address }).await {
            tracing::warn!(err = %err, "failed to record the cloned server");
        }
        sleep(CLONE_REPORT_INTERVAL).await;
    }
}

/// Periodically checks that the leader has a quorum, so that health checks and API responses can
/// report a lost quorum. Without this check, a leader and followers on the minority side of a
/// partition would not notice.
pub(super) async fn monitor_quorum(server: Server) {
    loop {
        let moment = Instant::now();
        if raft_group::view(&server).await.is_ok_and(|seen| seen.has_quorum(VOTER_SILENCE_MAX_MS)) {
            server.store.record_quorum_contact(moment);
        }
        sleep(QUORUM_CHECK_INTERVAL).await;
    }
}

/// Saves a Raft snapshot whenever the schema version of the replicated state changes. This way,
/// later Muster releases never have to replay log entries of the old version.
pub(super) async fn snapshot_on_version_change(server: Server) {
    let mut watch = server.store.watch(|change| *change == Change::Fleet);
    // Start from the default, not the current version: the server may have stopped before that
    // snapshot was saved.
    let mut saved = Version::default();
    loop {
        let now = server.store.read(|state| state.version);
        if now == saved {
            if watch.changed().await.is_err() {
                return;
            }
            continue;
        }
        match raft_group::take_snapshot(&server).await {
            Ok(_) => saved = now,
            Err(err) => {
                tracing::warn!(err = %format!("{err:#}"), "failed to save a Raft snapshot for state version {now}");
                sleep(SNAPSHOT_RETRY_INTERVAL).await;
            }
        }
    }
}

/// Re-encrypts this server's copies of the fleet's data keys with its new seal key, retrying until
/// it succeeds. Does nothing unless `seal.previous` is configured.
pub(super) async fn reseal(server: Server) {
    while server.keyring.own().before.is_some() {
        match reseal::replace_copies(&server).await {
            Ok(true) => {
                tracing::info!(
                    "this server's seal key was changed: remove seal.previous from its settings, then destroy the \
                     previous key"
                );
                return;
            }
            Ok(false) => {}
            Err(err) => {
                tracing::warn!(err = %format!("{err:#}"), "failed to re-wrap the data keys with the new seal key; retrying")
            }
        }
        sleep(RESEAL_RETRY_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;
    use crate::context::{testing::TestServer, urls::UrlSettings};

    #[tokio::test(flavor = "multi_thread")]
    async fn raft_snapshot_is_taken_at_startup_if_the_state_format_version_has_already_changed() {
        let test_server = TestServer::start(UrlSettings::default()).await;
        let server = test_server.server.clone();
        assert_eq!(server.store.status().snapshot_index, None);
        let saved = async {
            while server.store.status().snapshot_index.is_none() {
                sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::select! {
            () = snapshot_on_version_change(server.clone()) => panic!("it ended"),
            saved = timeout(Duration::from_secs(40), saved) => saved.expect("no snapshot came"),
        }
        test_server.stop().await;
    }
}
