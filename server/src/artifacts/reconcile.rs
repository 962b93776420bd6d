//! Keeps the artifacts' files on this voter's disk in sync with the replicated state. Deletes
//! unneeded files, copies missing and damaged ones from other voters, and reports what is stored here.

use std::collections::BTreeSet;

use anyhow::Context as _;
use muster_model::artifact::ArtifactFile;
use muster_state::{Change, State, command::RecordArtifactCopies, record::ServerStatus};

use super::{owners, reserved_bytes};
use crate::{
    context::{
        Server,
        files::{Content, LastUse, MissingFile, Pacer, VERIFY_EVERY},
    },
    peers::backend::FileRequest,
};

/// Reconciles this server's files with the state until the server stops.
pub async fn reconcile(server: Server) {
    let watch = server.store.watch(|change| matches!(change, Change::Fleet | Change::Server(_)));
    let mut pacer = Pacer::new("bundles and OS images", &server.artifacts.files, watch);
    // Raft's membership follows this record later, and its change would not wake the watch.
    let is_voter = |state: &State| state.servers_with_approval_status(ServerStatus::Voter).any(|it| it.id == server.id);
    loop {
        if server.store.read(is_voter) {
            pacer.record(Box::pin(reconcile_once(&server)).await);
        }
        if !pacer.wait().await {
            return;
        }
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
    let files = &server.artifacts.files;
    for sha256 in files.list().await?.all {
        let is_needed = |state: &State| owners(state, &sha256).next().is_some();
        if server.store.read(is_needed) || files.work(&sha256, |file| Ok(file.is_awaiting_record())).await? {
            continue;
        }
        // This server's state may be older than its files, for example while it replays the log.
        if !server.store.linearizable_read(is_needed).await? {
            files.work(&sha256, |file| if file.is_awaiting_record() { Ok(()) } else { file.remove() }).await?;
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
            let sha256 = file.sha256.clone();
            let check = server.artifacts.files.work(&file.sha256, move |file| {
                file.last_use = LastUse::Record;
                file.is_intact(&sha256, VERIFY_EVERY)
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
    let missing = MissingFile {
        store: &server.artifacts.files,
        name: &file.sha256,
        content: Content { size: file.size, sha256: file.sha256.clone() },
        request: |sha256, offset| FileRequest::Artifact { sha256, offset },
        reserved: reserved_bytes(server),
    };
    let alone = format!("there is no other voter: upload it again with `{}`", artifact.kind.upload_command());
    missing.fetch(server, &others, alone).await.with_context(|| format!("copying {} of {artifact}", file.name))
}
