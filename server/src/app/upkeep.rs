//! Small tasks that run while a server serves; each until it is dropped.

use std::time::{Duration, Instant};

use muster_state::{Change, command::RecordCopy, version::Version};
use tokio::{sync::mpsc, time::sleep};

use crate::{
    ledger::Ledger,
    operations::{Server, group, renew_authorities, reseal_secrets},
    peers::Peer,
};

/// Interval between checks of cluster CAs. A new machine takes longer than this until it needs
/// them.
const AUTHORITIES_EVERY: Duration = Duration::from_secs(30);
/// Minimum interval between reports of a copied server, whose supervisor will keep restarting it.
const COPIES_EVERY: Duration = Duration::from_secs(600);
/// How often the leader is asked whether a majority answers it.
const MAJORITY_EVERY: Duration = Duration::from_secs(1);
/// A voter answers several times a second; one that has not for so long does not count now.
const ANSWERS_WITHIN_MS: u64 = 1_000;
/// Between two attempts to replace data keys; without a leader there is nothing to hurry for.
const RESEAL_EVERY: Duration = Duration::from_secs(2);
/// Between two attempts to save a snapshot, which may have failed because of a full disk.
const SNAPSHOT_EVERY: Duration = Duration::from_secs(30);

/// On the leader, renews the CA certificates of clusters that have no machines yet, so that they
/// are valid when needed.
pub(super) async fn authorities(server: Server) {
    let lead = async |server: Server| {
        loop {
            if let Err(err) = renew_authorities::run(&server).await {
                tracing::warn!(err = %format!("{err:#}"), "authorities of clusters could not be certified anew");
            }
            sleep(AUTHORITIES_EVERY).await;
        }
    };
    server.ledger.while_leading(|ledger| lead(Server { ledger, ..server.clone() })).await;
}

/// Logs and records processes that claim to be an already running server, as on a cloned machine.
/// They are refused, but an operator should know of them.
pub(super) async fn copies(ledger: Ledger, mut seen: mpsc::Receiver<(u64, Peer)>) {
    while let Some((server, Peer { address })) = seen.recv().await {
        tracing::error!(
            server,
            at = address,
            "a second process says that it is this server: it has a copy of its data, and was refused. Stop it, wipe its data \
             directory, and bring it in as a new server with `muster server join`"
        );
        if let Err(err) = ledger.propose(RecordCopy { server, address }).await {
            tracing::warn!(err = %err, "the fleet was not told of it");
        }
        sleep(COPIES_EVERY).await;
    }
}

/// Checks regularly that a majority of the voters answers the leader, so that health checks and
/// responses to operators can report when none does. A partitioned leader and its followers do not
/// notice that by themselves.
pub(super) async fn majority(server: Server) {
    loop {
        let moment = Instant::now();
        if group::view(&server).await.is_ok_and(|seen| seen.has_majority(ANSWERS_WITHIN_MS)) {
            server.ledger.note_majority(moment);
        }
        sleep(MAJORITY_EVERY).await;
    }
}

/// Saves a snapshot as soon as the state's version changes. A later program then need not know the
/// old version, which it would otherwise meet in the log.
pub(super) async fn version(server: Server) {
    let mut watch = server.ledger.watch(|change| *change == Change::Fleet);
    // Start from the default, not the current version: the server may have stopped before that
    // snapshot was saved.
    let mut saved = Version::default();
    loop {
        let now = server.ledger.read(|state| state.version);
        if now == saved {
            if watch.changed().await.is_err() {
                return;
            }
            continue;
        }
        match group::take_snapshot(&server).await {
            Ok(_) => saved = now,
            Err(err) => {
                tracing::warn!(err = %format!("{err:#}"), "version {now} of the state is not in a snapshot yet");
                sleep(SNAPSHOT_EVERY).await;
            }
        }
    }
}

/// After this server's seal key has changed, re-wraps its data keys in the state with the new key,
/// and logs when that is done. Does nothing if the settings name no previous key.
pub(super) async fn reseal(server: Server) {
    while server.keyring.own().before.is_some() {
        match reseal_secrets::replace_copies(&server).await {
            Ok(true) => {
                tracing::info!(
                    "this server's seal key was changed: take seal.previous out of its settings, then destroy the key from before"
                );
                return;
            }
            Ok(false) => {}
            Err(err) => tracing::warn!(err = %format!("{err:#}"), "the data keys are not under the new seal key yet"),
        }
        sleep(RESEAL_EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;
    use crate::operations::{founded::Founded, urls::UrlSettings};

    #[tokio::test(flavor = "multi_thread")]
    async fn the_version_in_force_is_saved_though_it_was_put_in_force_before_this_start() {
        let founded = Founded::start(UrlSettings::default()).await;
        let server = founded.server.clone();
        assert_eq!(server.ledger.status().snapshot_index, None);
        let saved = async {
            while server.ledger.status().snapshot_index.is_none() {
                sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::select! {
            () = version(server.clone()) => panic!("it ended"),
            saved = timeout(Duration::from_secs(40), saved) => saved.expect("no snapshot came"),
        }
        founded.stop().await;
    }
}
