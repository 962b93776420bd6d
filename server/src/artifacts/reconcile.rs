//! Keeps the artifacts' files on this voter's disk in sync with the replicated state. Deletes
//! unneeded files, copies missing and damaged ones from other voters, and reports what is stored here.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Context as _, anyhow, ensure};
use muster_cluster::artifact::ArtifactFile;
use muster_state::{Change, State, command::RecordArtifactCopies, record::ServerStatus};
use tokio::time::sleep;

use super::{
    owners, reserved_bytes,
    store::{LastUse, VERIFY_EVERY},
};
use crate::{
    context::{Server, files::read_from_peer},
    peers::backend::FileRequest,
};

/// Interval between reconciliations while the state is unchanged.
const RESYNC_INTERVAL: Duration = Duration::from_secs(15);
/// Minimum delay between reconciliations, because each server's report is a change of the state.
const DEBOUNCE: Duration = Duration::from_millis(200);

/// Reconciles this server's files with the state until the server stops.
pub async fn reconcile(server: Server) {
    let mut watch = server.store.watch(|change| matches!(change, Change::Fleet | Change::Server(_)));
    let mut problem = String::new();
    loop {
        if server.store.is_voter() {
            let found = Box::pin(reconcile_once(&server)).await.err().map(|err| format!("{err:#}")).unwrap_or_default();
            if !found.is_empty() && found != problem {
                tracing::warn!(err = found, "failed to sync bundles and OS images to this server; retrying");
            }
            problem = found;
        }
        tokio::select! {
            changed = watch.changed() => if changed.is_err() { return },
            () = server.artifacts.damage_found() => {}
            () = sleep(RESYNC_INTERVAL) => {}
        }
        sleep(DEBOUNCE).await;
    }
}

async fn reconcile_once(server: &Server) -> anyhow::Result<()> {
    let mut outcome = delete_unneeded(server).await;
    for file in report_copies(server).await? {
        outcome = outcome.and(fetch(server, &file).await);
        report_copies(server).await?;
    }
    outcome
}

/// Deletes the files that belong to neither an artifact nor an unfinished upload.
async fn delete_unneeded(server: &Server) -> anyhow::Result<()> {
    for sha256 in server.artifacts.list().await? {
        let is_needed = |state: &State| owners(state, &sha256).next().is_some();
        if server.store.read(is_needed) || server.artifacts.work(&sha256, |file| Ok(file.is_awaiting_record())).await? {
            continue;
        }
        // This server's state may be older than its files, for example while it replays the log.
        if !server.store.linearizable_read(is_needed).await? {
            server
                .artifacts
                .work(&sha256, |file| if file.is_awaiting_record() { Ok(()) } else { file.remove() })
                .await?;
        }
    }
    Ok(())
}

/// Verifies this server's files, and updates the replicated state if its record of them is wrong.
/// Returns the missing files.
pub(super) async fn report_copies(server: &Server) -> anyhow::Result<Vec<ArtifactFile>> {
    let (mut missing, mut complete, mut is_wrong) = (Vec::new(), BTreeSet::new(), false);
    for stored in server.store.read(|state| state.artifacts.clone()) {
        let missing_before = missing.len();
        for file in &stored.artifact.files {
            let check = server.artifacts.work(&file.sha256, |file| {
                file.last_use = LastUse::Artifact;
                file.is_intact(VERIFY_EVERY)
            });
            if !check.await? {
                missing.push(file.clone());
            }
        }
        let is_complete = missing.len() == missing_before;
        complete.extend(is_complete.then(|| stored.artifact.digest()));
        is_wrong |= is_complete != stored.servers.contains(&server.id);
    }
    if is_wrong {
        server.store.propose(RecordArtifactCopies { server: server.id, complete }).await?;
    }
    Ok(missing)
}

/// Copies a file from the first voter that has it. A voter that lacks other files of the artifact may
/// still have this one, so all are asked, starting with those that have reported a complete copy.
async fn fetch(server: &Server, file: &ArtifactFile) -> anyhow::Result<()> {
    let found = server.store.read(|state| {
        let owner = owners(state, &file.sha256).next()?;
        let voters = state.servers_with_approval_status(ServerStatus::Voter).map(|it| it.id);
        let mut others: Vec<u64> = voters.filter(|id| *id != server.id).collect();
        others.sort_by_key(|id| !owner.servers.contains(id));
        Some((owner.artifact.clone(), others))
    });
    let Some((artifact, others)) = found else { return Ok(()) };
    let mut first_error = None;
    for other in others {
        match copy(server, file, other).await {
            Ok(()) => return Ok(()),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    let alone = || anyhow!("there is no other voter: upload it again with `{}`", artifact.kind.upload_command());
    Err(first_error.unwrap_or_else(alone)).with_context(|| format!("copying {} of {artifact}", file.name))
}

/// Copies the part of a file that this server lacks from the server `holder`.
async fn copy(server: &Server, file: &ArtifactFile, holder: u64) -> anyhow::Result<()> {
    let (size, reserved, mut offset, mut chunk) = (file.size, reserved_bytes(server), 0, Vec::new());
    loop {
        let append = server.artifacts.work(&file.sha256, move |file| {
            file.last_use = LastUse::Artifact;
            file.append((offset, size), &chunk, reserved)
        });
        offset = append.await?;
        if offset == size {
            return Ok(());
        }
        chunk = read_from_peer(server, holder, FileRequest::Artifact { sha256: file.sha256.clone(), offset }).await?;
        ensure!(!chunk.is_empty(), "the copy on server {holder} is truncated");
    }
}
