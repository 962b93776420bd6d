//! RPCs with which users upload, list and delete artifacts, and with which agents download their files.

use std::{
    io::ErrorKind,
    path::PathBuf,
    time::{Duration, Instant},
};

use muster_model::artifact::FILE_BYTES_MAX;
use muster_proto::admin::v1::{
    AddArtifactRequest, Artifact, ArtifactList, DeleteArtifactRequest, ListArtifactsRequest, UploadArtifactFileRequest,
    UploadArtifactFileResponse,
};
use muster_proto::join::v1::{ArtifactChunk, GetArtifactFileRequest};
use muster_state::{
    ClusterId, State,
    command::{AddArtifact, DeleteArtifact},
    record::StoredArtifact,
};
use tokio::time::timeout;
use tonic::{Code, Request, Response, Status};

use super::{
    ServeError, owners,
    queue::{Permit, Rank},
    reconcile::report_copies,
    reserved_bytes, verified_path, wire,
};
use crate::api::{
    admin::{
        RpcResult,
        call::{read_mutation, read_request},
        stream::{self, ResponseStream, StreamSender},
    },
    caller::NodeCaller,
    status::{read_status, refusal_status, with_reason},
};
use crate::context::{
    OperationError, Server,
    files::{self, Content, LastUse, Traffic, VERIFY_EVERY},
};

/// How long one call may download. The agent then calls again and queues behind the others, so that
/// slow or stalled machines cannot hold all permits.
const TIME_SLICE: Duration = Duration::from_secs(30);
/// How long a download waits for a permit before it fails, and the agent tries another server. It is
/// longer than a time slice, and shorter than the agent's timeout.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(45);

pub(crate) async fn upload(
    server: &Server,
    request: Request<UploadArtifactFileRequest>,
) -> RpcResult<UploadArtifactFileResponse> {
    let UploadArtifactFileRequest { sha256, size, offset, data } = read_request(request)?;
    server.require_voter()?;
    if !(1..=FILE_BYTES_MAX).contains(&size) {
        return Err(OperationError::invalid("size", format!("must be 1 to {FILE_BYTES_MAX} bytes")).into());
    }
    let (content, reserved) = (Content { size, sha256: sha256.clone() }, reserved_bytes(server));
    let append = server.artifacts.files.work(&sha256, move |file| {
        file.last_use = LastUse::Upload(Instant::now());
        file.append(&content, offset, &data, reserved)
    });
    let offset = append.await.map_err(|error| {
        let (code, reason) = match error.kind() {
            ErrorKind::InvalidInput => (Code::InvalidArgument, "Invalid"),
            ErrorKind::InvalidData => (Code::DataLoss, "DigestMismatch"),
            ErrorKind::StorageFull => (Code::ResourceExhausted, "DiskFull"),
            _ => (Code::Internal, "Internal"),
        };
        with_reason(code, format!("server {}: {error}", server.id), reason)
    })?;
    Ok(Response::new(UploadArtifactFileResponse { offset }))
}

pub(crate) async fn add(server: &Server, request: Request<AddArtifactRequest>) -> RpcResult<Artifact> {
    let (key, AddArtifactRequest { artifact, replace, dry_run, .. }) = read_mutation(server, request)?;
    let artifact = wire::parse(artifact.unwrap_or_default())?;
    let command = AddArtifact { artifact: artifact.clone(), replace, server: server.id };
    if dry_run {
        let checked = server.store.linearizable_read(|state| command.check(state)).await;
        checked.map_err(|error| read_status(&error))?.map_err(|refusal| refusal_status(&refusal))?;
    } else {
        for file in &artifact.files {
            let content = Content { size: file.size, sha256: file.sha256.clone() };
            let check = server.artifacts.files.work(&file.sha256, move |file| file.has(&content, VERIFY_EVERY));
            if !check.await.map_err(|error| OperationError::Internal(error.into()))? {
                let why = format!("server {} does not have {}: upload it to this server first", server.id, file.name);
                return Err(with_reason(Code::FailedPrecondition, why, "FilesMissing"));
            }
        }
        server.store.propose_for(key, command).await?;
        // An upload of a recorded artifact changes no record, but may have restored lost files. If
        // this report fails, the next reconciliation repeats it.
        drop(Box::pin(report_copies(server)).await);
    }
    Ok(Response::new(server.store.read(|state| {
        let stored = state.stored_artifact(artifact.kind, &artifact.name, &artifact.architecture);
        match stored.filter(|stored| stored.artifact.digest() == artifact.digest()) {
            Some(stored) => wire::render(state, stored),
            None => wire::render(state, &StoredArtifact { artifact, uploaded_ms: 0, servers: [].into() }),
        }
    })))
}

pub(crate) fn list(server: &Server, request: Request<ListArtifactsRequest>) -> RpcResult<ArtifactList> {
    let kind = wire::parse_kind(read_request(request)?.kind()).ok();
    Ok(Response::new(select(server, |stored| kind.is_none_or(|kind| stored.artifact.kind == kind))))
}

pub(crate) async fn delete(server: &Server, request: Request<DeleteArtifactRequest>) -> RpcResult<ArtifactList> {
    let (key, body) = read_mutation(server, request)?;
    let kind = wire::parse_kind(body.kind())?;
    let command = DeleteArtifact { kind, name: body.name, architecture: body.architecture };
    server.store.confirm().await.map_err(|error| read_status(&error))?;
    let deleted = select(server, |stored| command.selects(&stored.artifact));
    server.store.propose_for(key, command).await?;
    Ok(Response::new(deleted))
}

fn select(server: &Server, is_selected: impl Fn(&StoredArtifact) -> bool) -> ArtifactList {
    server.store.read(|state| {
        let selected = state.artifacts.iter().filter(|stored| is_selected(stored));
        ArtifactList { items: selected.map(|stored| wire::render(state, stored)).collect() }
    })
}

/// Streams a file to the calling node, for at most [`TIME_SLICE`].
pub(crate) async fn download(
    server: &Server,
    caller: NodeCaller,
    GetArtifactFileRequest { sha256, offset }: GetArtifactFileRequest,
) -> RpcResult<ResponseStream<ArtifactChunk>> {
    let rank_if_allowed = |state: &State| {
        let node = state.nodes.get(&caller.id).filter(|it| it.locked.is_none() && it.owns_key(&caller.key));
        node.and_then(|node| Rank::of(state, node))
    };
    // The server that sent the machine its instruction may be ahead of this one.
    if !server.store.read(|state| rank_if_allowed(state).is_some() && owners(state, &sha256).next().is_some()) {
        server.store.confirm().await.map_err(|error| read_status(&error))?;
    }
    let Some(rank) = server.store.read(rank_if_allowed) else {
        return Err(Status::permission_denied("only an approved node that is not locked may download files"));
    };
    let own = server.clone();
    Ok(stream::start_transfer(&server.stopping, move |reader| async move {
        let Some(_permit) = own.artifacts.downloads.admit(caller.id).await else {
            return Err(Status::resource_exhausted("this node has too many open downloads"));
        };
        send_time_slice(&own, rank, &sha256, offset, &reader).await
    }))
}

async fn send_time_slice(
    server: &Server,
    rank: (ClusterId, Rank),
    sha256: &str,
    offset: u64,
    reader: &StreamSender<ArtifactChunk>,
) -> Result<(), Status> {
    let path = verified_path(server, sha256).await.map_err(|error| to_status(&error))?;
    let Ok(permit) = timeout(QUEUE_TIMEOUT, server.artifacts.downloads.acquire(rank)).await else {
        return Err(Status::resource_exhausted(format!("server {} is busy with other downloads", server.id)));
    };
    let sent = timeout(TIME_SLICE, send_from(server, &permit, path, offset, reader)).await;
    sent.unwrap_or(Ok(())).map_err(|error| to_status(&error))
}

async fn send_from(
    server: &Server,
    permit: &Permit<'_>,
    path: PathBuf,
    mut offset: u64,
    reader: &StreamSender<ArtifactChunk>,
) -> Result<(), ServeError> {
    loop {
        let data = files::read(path.clone(), offset).await?;
        offset += data.len() as u64;
        server.bandwidth.acquire(Traffic::Software, data.len()).await;
        // The agent takes a stream without data for a fault, so a call gets at least 1 chunk.
        if data.is_empty() || reader.send(ArtifactChunk { data }).await.is_err() || permit.must_yield() {
            return Ok(());
        }
    }
}

fn to_status(error: &ServeError) -> Status {
    let code = match error {
        ServeError::Unknown => Code::NotFound,
        ServeError::Lost { .. } => Code::FailedPrecondition,
        ServeError::NotHere(_) | ServeError::Io(_) => Code::Unavailable,
    };
    Status::new(code, error.to_string())
}
