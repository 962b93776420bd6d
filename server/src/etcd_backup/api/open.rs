//! RPCs that start the copy of an etcd snapshot, and read it through its agent's tunnel.

use std::time::Duration;

use muster_model::{
    claim,
    open_snapshot::{EXPIRED, FIELD_BYTES_MAX, Head, LIFETIME, MESSAGE_BYTES_MAX, Query},
    snapshot_copy::CopyPurpose,
};
use muster_proto::{
    admin::v1::{GetSnapshotResourceRequest, OpenEtcdSnapshotRequest, OperationList, SnapshotResourcePart},
    join::v1::TunnelTarget,
};
use muster_state::{NodeId, State, command::OpenSnapshot, operation::Kind, record::Operation};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, DuplexStream},
    time::timeout,
};
use tonic::{Code, Request, Status};

use crate::{
    api::{
        admin::{
            RpcResult,
            call::{read_mutation, read_request},
            confine::scope,
            stream::{self, ResponseStream, StreamSender},
        },
        caller,
        status::with_reason,
    },
    context::{OperationError, Server},
    kubernetes::route::open_tunnel,
    operations,
};

/// How long an agent may take to begin its answer. An API server ends a request after 60 seconds.
const HEAD_TIMEOUT: Duration = Duration::from_secs(70);

/// Starts the operation that runs a copy of a snapshot.
pub(crate) async fn start(server: &Server, request: Request<OpenEtcdSnapshotRequest>) -> RpcResult<OperationList> {
    let (request, OpenEtcdSnapshotRequest { cluster, number, .. }) = read_mutation(server, request)?;
    let command = OpenSnapshot { cluster: super::cluster(server, &cluster)?, number };
    server.store.propose_for(request.clone(), command).await?;
    Ok(operations::api::response(server, &request))
}

/// Sends a GET request to the copy that the caller has opened, and streams the response.
pub(crate) async fn get(
    server: &Server,
    request: Request<GetSnapshotResourceRequest>,
) -> RpcResult<ResponseStream<SnapshotResourcePart>> {
    let (user, scope) = (caller::user(&request)?.name, scope(server, &request)?);
    let GetSnapshotResourceRequest { operation, path, accept } = read_request(request)?;
    let number = operations::api::find(server, scope, &operation).await?;
    if !path.starts_with('/') || path.len().max(accept.len()) > FIELD_BYTES_MAX {
        let problem = format!("must start with a slash; it and accept can each have {FIELD_BYTES_MAX} bytes");
        return Err(OperationError::invalid("path", problem).into());
    }
    let now_ms = server.store.now_ms();
    let (copy, own) = (server.store.read(|state| readable_copy(state, number, &user, now_ms))?, server.clone());
    Ok(stream::start_transfer(&server.stopping, move |reader| async move {
        let tunnel = Box::pin(open_tunnel(&own, &copy.node, &copy.node_name, TunnelTarget::SnapshotCopy)).await;
        let tunnel = tunnel.map_err(|error| Status::failed_precondition(error.message))?;
        let query = Query { job: copy.job, path, accept };
        timeout(copy.time_left, relay(tunnel, &query, &copy.node_name, &reader)).await.map_err(|_| expired())?
    }))
}

/// Where a copy runs, and for how long it may be read.
struct ReadableCopy {
    node: NodeId,
    node_name: String,
    job: String,
    time_left: Duration,
}

/// Finds the copy of an operation. Only its requester may read it, because the audit log names that user.
fn readable_copy(state: &State, operation: u64, user: &str, now_ms: u64) -> Result<ReadableCopy, Status> {
    let is_own = |it: &&Operation| it.kind == Kind::SnapshotOpen && it.requester.as_deref() == Some(user);
    let operation = state.operation(operation).filter(is_own);
    let operation = operation.ok_or_else(|| Status::permission_denied("you have opened no snapshot with this ID"))?;
    let age = Duration::from_millis(now_ms.saturating_sub(operation.created_ms));
    let time_left = LIFETIME.checked_sub(age).ok_or_else(expired)?;
    let found = state.pending_nodes(operation).filter(|_| operation.is_open()).find_map(|node| {
        let (job, _) = node.copy_job().filter(|(_, copy)| copy.purpose == CopyPurpose::Open)?;
        Some(ReadableCopy { node: node.id.clone(), node_name: node.label(), job: job.id.to_string(), time_left })
    });
    found.ok_or_else(|| Status::failed_precondition("the copy is not running"))
}

fn expired() -> Status {
    let message = "the copy has expired; repeat the command to open the snapshot again";
    with_reason(Code::FailedPrecondition, message.to_owned(), EXPIRED)
}

/// Sends the query, and passes on the response. The agent is not trusted to keep any limit.
async fn relay(
    tunnel: DuplexStream,
    query: &Query,
    node_name: &str,
    reader: &StreamSender<SnapshotResourcePart>,
) -> Result<(), Status> {
    let broken = || Status::failed_precondition(format!("the agent of {node_name} has not sent a complete response"));
    let (mut tunnel, mut line) = (BufReader::new(tunnel), String::new());
    tunnel.write_all(format!("{}\n", serde_json::json!(query)).as_bytes()).await.map_err(|_| broken())?;
    let read = timeout(HEAD_TIMEOUT, (&mut tunnel).take(MESSAGE_BYTES_MAX as u64).read_line(&mut line)).await;
    match read.ok().and_then(|_| serde_json::from_str(&line).ok()).ok_or_else(broken)? {
        Head::Response { status, content_type } => {
            reader.send(SnapshotResourcePart { status: status.into(), content_type, data: Vec::new() }).await?;
        }
        Head::Failed(why) => {
            let own = format!("cannot read the copy on {node_name}");
            return Err(Status::failed_precondition(claim::quote(&own, &muster_state::limits::clip(&why))));
        }
    }
    loop {
        let mut data = match tunnel.read_u32().await.map_err(|_| broken())? as usize {
            0 => return Ok(()),
            length @ 1..=MESSAGE_BYTES_MAX => vec![0; length],
            _ => return Err(broken()),
        };
        tunnel.read_exact(&mut data).await.map_err(|_| broken())?;
        reader.send(SnapshotResourcePart { data, ..SnapshotResourcePart::default() }).await?;
    }
}

#[cfg(test)]
mod tests {
    use tokio_stream::StreamExt as _;
    use tokio_util::sync::CancellationToken;

    use super::*;

    /// Returns the body that the user gets for an agent's answer, and the error if any.
    async fn relayed(answer: String) -> (Vec<u8>, Option<String>) {
        let (near, mut far) = tokio::io::duplex(1 << 20);
        tokio::spawn(async move {
            BufReader::new(&mut far).read_line(&mut String::new()).await.unwrap();
            far.write_all(answer.as_bytes()).await
        });
        let query = Query { job: "job-1".into(), path: "/api".into(), accept: String::new() };
        let feed = move |reader| async move { relay(near, &query, "cp1", &reader).await };
        let all: Vec<_> = stream::start(&CancellationToken::new(), feed).into_inner().collect().await;
        let body = all.iter().flatten().flat_map(|part| part.data.clone()).collect();
        (body, all.into_iter().find_map(Result::err).map(|it| it.message().to_owned()))
    }

    #[tokio::test]
    async fn answer_of_an_agent_is_bounded_and_must_be_complete() {
        let head = format!("{}\n", serde_json::json!(Head::Response { status: 200, content_type: String::new() }));
        let broken = Some("the agent of cp1 has not sent a complete response".to_owned());
        assert_eq!(relayed(format!("{head}\0\0\0\x02ok\0\0\0\0")).await, (b"ok".to_vec(), None));
        assert_eq!(relayed(format!("{head}\0\0\0\x02ok")).await, (b"ok".to_vec(), broken.clone()));
        let oversized = format!("{head}\0\x01\0\0{}\0\0\0\0", "x".repeat(1 << 16));
        assert_eq!(relayed(oversized).await, (Vec::new(), broken));
        let failure = relayed("{\"Failed\":\"gone\"}\n".into()).await.1;
        assert_eq!(failure.unwrap(), "cannot read the copy on cp1. Agent reported: gone");
    }
}
