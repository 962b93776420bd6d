//! RPCs for Muster's own servers: membership, leadership transfer, upgrades, Raft snapshots and
//! backups.

use futures_util::StreamExt as _;
use muster_proto::admin::v1::{
    ApproveServerRequest, BackupPart, CreateServerTokenRequest, FinishServerUpgradeRequest, ListServersRequest,
    RemoveServerRequest, Server as ServerView, ServerList, ServerRequest, TakeBackupRequest, TakeRaftSnapshotRequest,
    TakeRaftSnapshotResponse, Token, TransferLeaderRequest, TransferLeaderResponse, backup_part::Part,
};
use muster_secrets::backup::Recipient;
use muster_state::command::{ApproveServer, FinishServerUpgrade, PromoteServer, RemoveServer};
use tonic::{Request, Response};

use super::{raft_group, remove};
use super::{
    transfer_leader,
    wire::{self as wire, ServerSelection},
};
use crate::api::admin::{
    RpcResult,
    call::{read_mutation, read_request},
    stream::{self, ResponseStream, StreamSender},
};
use crate::{
    api::{caller, status::read_status},
    context::{OperationError, Server, files::Traffic},
    enrolment::{api::tokens, wire::token},
    fleet::backup,
    nodes::wire::parse_fingerprint,
    store::Status,
};

pub(crate) async fn list(server: &Server, request: Request<ListServersRequest>) -> RpcResult<ServerList> {
    let ListServersRequest { server: id, stale, removed } = read_request(request)?;
    let which = match (id, removed) {
        (0, false) => ServerSelection::Present,
        (0, true) => ServerSelection::All,
        (id, _) => ServerSelection::One(id),
    };
    let store = &server.store;
    let found = if stale {
        let own = store.status();
        store.read(|state| wire::list(state, &own, &own, which, true))
    } else {
        let (seen, confirmed) = raft_group::best_effort_status(server).await;
        confirmed.map_err(|error| read_status(&error))?;
        store.read(|state| wire::list(state, &store.status(), &seen, which, false))
    };
    if id != 0 && found.items.is_empty() {
        let why = format!("there is no server {id}; see `muster get servers`");
        return Err(OperationError::NotFound(why).into());
    }
    Ok(Response::new(found))
}

pub(crate) async fn create_token(server: &Server, request: Request<CreateServerTokenRequest>) -> RpcResult<Token> {
    let (request, body) = read_mutation(server, request)?;
    let command = token::parse_create_server(body)?;
    let id = command.id.clone();
    server.store.propose_for(request, command).await?;
    Ok(Response::new(tokens::view(server, &id)))
}

pub(crate) async fn approve(server: &Server, request: Request<ApproveServerRequest>) -> RpcResult<ServerView> {
    let (request, ApproveServerRequest { request_id: _, server: id, key_fingerprint }) =
        read_mutation(server, request)?;
    if key_fingerprint.is_empty() {
        let problem = "is required: check the fingerprint in `muster get servers -o wide` against the server's console, then \
             send it";
        return Err(OperationError::invalid("key_fingerprint", problem).into());
    }
    let fingerprint = parse_fingerprint("key_fingerprint", &key_fingerprint)?;
    server.store.propose_for(request, ApproveServer { server: id, fingerprint }).await?;
    Ok(Response::new(render_server(server, id)))
}

pub(crate) async fn promote(server: &Server, request: Request<ServerRequest>) -> RpcResult<ServerView> {
    let (request, ServerRequest { request_id: _, server: id }) = read_mutation(server, request)?;
    server.store.propose_for(request, PromoteServer { server: id }).await?;
    Ok(Response::new(render_server(server, id)))
}

pub(crate) async fn remove(server: &Server, request: Request<RemoveServerRequest>) -> RpcResult<ServerView> {
    let user = caller::user(&request)?.name;
    let (request, RemoveServerRequest { request_id: _, server: id, reason, force, dry_run }) =
        read_mutation(server, request)?;
    let command = RemoveServer { server: id, force, reason };
    // A forced removal ignores which servers are reachable, so the leader is not queried.
    let seen =
        if force { server.store.status() } else { raft_group::view(server).await.map_err(OperationError::from)? };
    if dry_run {
        remove::check(server, &seen, &user, &command)?;
        server.store.dry_run(request, command)?;
    } else {
        remove::run(server, &seen, (&user, request), command).await?;
    }
    Ok(Response::new(render_server(server, id)))
}

pub(crate) async fn transfer(
    server: &Server,
    request: Request<TransferLeaderRequest>,
) -> RpcResult<TransferLeaderResponse> {
    let (_, TransferLeaderRequest { request_id: _, server: to, from }) = read_mutation(server, request)?;
    let some = |id: u64| (id != 0).then_some(id);
    let done = |status: Status| {
        let leader_id = status.leader.unwrap_or_default();
        Ok(Response::new(TransferLeaderResponse { leader_id, raft_term: status.term }))
    };
    // Use the leader's view: this server may not have seen the last change yet.
    let seen = raft_group::view(server).await.map_err(OperationError::from)?;
    if transfer_leader::is_done(&seen, some(from), some(to)) {
        return done(seen);
    }
    let to = server.store.read(|state| transfer_leader::choose(state, &seen, some(to)))?;
    raft_group::transfer_leadership(server, to).await?;
    // This server may not have observed the new leader yet.
    done(Status { leader: Some(to), term: server.store.status().term.max(seen.term + 1), ..seen })
}

pub(crate) async fn finish_server_upgrade(
    server: &Server,
    request: Request<FinishServerUpgradeRequest>,
) -> RpcResult<ServerList> {
    let (request, FinishServerUpgradeRequest { request_id: _ }) = read_mutation(server, request)?;
    server.store.propose_for(request, FinishServerUpgrade {}).await?;
    let own = server.store.status();
    Ok(Response::new(server.store.read(|state| wire::list(state, &own, &own, ServerSelection::Present, false))))
}

pub(crate) async fn snapshot(
    server: &Server,
    request: Request<TakeRaftSnapshotRequest>,
) -> RpcResult<TakeRaftSnapshotResponse> {
    read_mutation(server, request)?;
    let snapshot_index = raft_group::take_snapshot(server).await?;
    Ok(Response::new(TakeRaftSnapshotResponse { server_id: server.store.status().id, snapshot_index }))
}

/// Renders the current state of server `id`.
fn render_server(server: &Server, id: u64) -> ServerView {
    server.store.read(|state| wire::render(state, &server.store.status(), id))
}

/// Commits a record of the backup to the Raft log, then streams the backup in chunks.
pub(crate) async fn take_backup(
    server: &Server,
    request: Request<TakeBackupRequest>,
) -> RpcResult<ResponseStream<BackupPart>> {
    let (request, body) = read_mutation(server, request)?;
    let recipient: Recipient = body.recipient.parse().map_err(|error| OperationError::invalid("recipient", error))?;
    backup::authorize(server, request, &recipient).await?;
    let own = server.clone();
    // Checking the etcd snapshots can exceed the RPC timeout, so it runs inside the stream.
    Ok(stream::start_transfer(&server.stopping, move |reader| async move {
        let backup = Box::pin(backup::build(&own, recipient, body.with_snapshots)).await?;
        Box::pin(feed(&own, backup, reader)).await
    }))
}

async fn feed(server: &Server, backup: backup::Backup, reader: StreamSender<BackupPart>) -> Result<(), tonic::Status> {
    let backup::Backup { mut content, missing, .. } = backup;
    for cluster in missing {
        reader.send(BackupPart { part: Some(Part::SnapshotMissing(cluster)) }).await?;
    }
    while let Some(chunk) = content.next().await {
        let chunk = chunk.map_err(|error| tonic::Status::data_loss(format!("{error:#}")))?;
        server.bandwidth.acquire(Traffic::Recovery, chunk.len()).await;
        reader.send(BackupPart { part: Some(Part::Chunk(chunk)) }).await?;
    }
    Ok(())
}
