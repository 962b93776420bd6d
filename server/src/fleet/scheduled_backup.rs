//! On the leader, writes backups to the configured destination and deletes old ones.

use std::num::NonZeroUsize;
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use muster_backup_store::{Author, Destination, Location, S3Access};
use muster_secrets::backup::{Recipient, SignedReceipt};
use muster_state::command::{BeginBackup, RecordBackup, RecordBackupSchedule};
use muster_state::record::{BackupSchedule, Backups, StoredBackup};
use muster_state::{Change, Digest, State};
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep, timeout};

use super::backup;
use crate::context::Server;

/// The time after a failed attempt until the next one, unless the interval is shorter.
const RETRY_AFTER_FAILURE: Duration = Duration::from_secs(300);
/// The pause after the replicated state could not be read or changed.
const RETRY_WITHOUT_QUORUM: Duration = Duration::from_secs(1);
/// The longest time between checks of the schedule, so that a step of the clock is noticed.
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(60);
/// The timeout of a whole attempt, which a network file system could otherwise block forever.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(6 * 3600);

/// A server's validated `[backups]` settings.
#[derive(Debug)]
pub struct Settings {
    /// The destination.
    pub location: Location,
    /// The files that give access to S3. They are read again for each backup.
    pub access: S3Access,
    /// The public key that backups are encrypted to.
    pub recipient: Recipient,
    /// The time between backups.
    pub interval: Duration,
    /// The number of backups to keep.
    pub keep: NonZeroUsize,
}

impl Settings {
    fn schedule(&self) -> BackupSchedule {
        let interval_ms = u64::try_from(self.interval.as_millis()).unwrap_or(u64::MAX);
        let shared = format!("{}\n{}\n{interval_ms}\n{}", self.location, self.recipient, self.keep);
        BackupSchedule { settings: Digest(Sha256::digest(shared).into()), interval_ms }
    }

    /// Returns the time until the next backup is due. Changed settings make it due immediately.
    fn time_until_due(&self, backups: &Backups, now_ms: u64) -> Duration {
        let BackupSchedule { settings, interval_ms } = self.schedule();
        let last = backups.last.as_ref().filter(|last| last.settings == settings);
        Duration::from_millis(last.map_or(0, |last| last.taken_ms.saturating_add(interval_ms).saturating_sub(now_ms)))
    }
}

/// Records this server's schedule, then takes backups whenever this server leads. `settings` is
/// `None` if the server has no destination.
pub async fn run(server: Server, settings: Option<Settings>) {
    let settings = settings.as_ref();
    record_schedule(&server, settings.map(Settings::schedule)).await;
    server.store.while_leading(|store| Box::pin(lead(Server { store, ..server.clone() }, settings))).await;
}

/// Makes the replicated state show `schedule` for this server. The state accepts it only after the
/// server has registered.
async fn record_schedule(server: &Server, schedule: Option<BackupSchedule>) {
    let is_recorded = |state: &State| state.backups.schedules.get(&server.id) == schedule.as_ref();
    let is_registered = |state: &State| state.servers.contains_key(&server.id).then_some(());
    if server.store.until(|change| matches!(change, Change::Server(_)), is_registered).await.is_err() {
        return;
    }
    loop {
        let is_done = match server.store.linearizable_read(is_recorded).await {
            Ok(true) => true,
            Ok(false) => server.store.propose(RecordBackupSchedule { server: server.id, schedule }).await.is_ok(),
            Err(_) => false,
        };
        if is_done {
            return;
        }
        sleep(RETRY_WITHOUT_QUORUM).await;
    }
}

async fn lead(server: Server, settings: Option<&Settings>) {
    let (mut watch, mut not_before) = (server.store.watch(|change| *change == Change::Fleet), Instant::now());
    // A new leader may not yet have applied its predecessor's last result.
    while server.store.linearizable_read(|_| ()).await.is_err() {
        sleep(RETRY_WITHOUT_QUORUM).await;
    }
    loop {
        let before = server.store.read(|state| state.backups.clone());
        let wait = settings.map_or(Duration::MAX, |settings| settings.time_until_due(&before, server.store.now_ms()));
        let wait = wait.max(not_before.saturating_duration_since(Instant::now()));
        if before.requested == before.answered && !wait.is_zero() {
            let Ok(()) = watch.changed_or_elapsed(wait.min(CHECK_INTERVAL_MAX)).await else { return };
            continue;
        }
        let mut stored = None;
        let outcome = timeout(ATTEMPT_TIMEOUT, Box::pin(attempt(&server, settings, &before, &mut stored))).await;
        let outcome = outcome.unwrap_or_else(|_| Err(anyhow!("the backup did not finish within 6 hours")));
        let error = outcome.err().map(|error| format!("server {}: {error:#}", server.id));
        if let Some(err) = &error {
            tracing::warn!(err, "a scheduled backup failed or is incomplete");
        }
        let pause = settings.filter(|_| stored.is_none()).map(|settings| settings.interval.min(RETRY_AFTER_FAILURE));
        not_before = Instant::now() + pause.unwrap_or_default();
        let result = RecordBackup { answers: before.requested, stored, error };
        while let Err(err) = server.store.propose(result.clone()).await {
            tracing::warn!(%err, "failed to record the result of a backup; retrying");
            sleep(RETRY_WITHOUT_QUORUM).await;
        }
    }
}

/// Takes one backup and applies the retention. Sets `stored` as soon as the backup is verified, so
/// that it counts even if a later step fails.
async fn attempt(
    server: &Server,
    settings: Option<&Settings>,
    before: &Backups,
    stored: &mut Option<StoredBackup>,
) -> anyhow::Result<()> {
    let settings = settings.context("it leads, but has no destination under [backups] in its settings")?;
    let (destination, fleet) = (Destination::open(&settings.location, &settings.access)?, server.fleet.as_str());
    let discard = async |taken_ms| {
        if let Err(err) = destination.discard_unfinished(fleet, taken_ms).await {
            tracing::warn!(err = %format!("{err:#}"), "failed to delete an unfinished backup");
        }
    };
    // The previous attempt may have been interrupted by a crash or a change of leader.
    if before.started_ms > before.last.as_ref().map_or(0, |last| last.taken_ms) {
        discard(before.started_ms).await;
    }
    let taken_ms = server.store.propose(BeginBackup { key: backup::key_digest(&settings.recipient) }).await?;
    let verified = match Box::pin(store(server, settings, &destination, taken_ms)).await {
        Ok(done) => done,
        Err(error) => {
            discard(taken_ms).await;
            return Err(error);
        }
    };
    let (name, bytes, sha256) = (verified.receipt.name.clone(), verified.receipt.bytes, verified.receipt.sha256);
    tracing::info!(name, bytes, destination = %settings.location, "stored and verified a backup");
    let missing = &verified.receipt.missing_snapshots;
    let (location, digest) = (settings.location.to_string(), settings.schedule().settings);
    *stored = Some(StoredBackup {
        destination: location,
        name,
        taken_ms,
        bytes,
        sha256,
        settings: digest,
        is_complete: missing.is_empty(),
    });
    ensure!(
        missing.is_empty(),
        "the backup has no etcd snapshot of {}, because no reachable server has one; older backups were not deleted",
        missing.join(", ")
    );
    destination.prune(&verified, settings.keep).await.context("the backup was stored, but old ones were not deleted")
}

/// Builds and stores a backup.
async fn store(
    server: &Server,
    settings: &Settings,
    destination: &Destination,
    taken_ms: u64,
) -> anyhow::Result<SignedReceipt> {
    let backup::Backup { content, missing, root_key } = backup::build(server, settings.recipient.clone(), true).await?;
    let fleet_created_ms = server.store.read(|state| state.fleet.as_ref().map_or(0, |fleet| fleet.created_ms));
    let author = Author {
        fleet: server.fleet.as_str(),
        fleet_created_ms,
        root_key: root_key.expose(),
        missing_snapshots: &missing,
    };
    destination.store(&author, taken_ms, content).await
}
