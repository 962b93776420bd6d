//! Streams the log of a service or a static Pod from a machine, through its agent's tunnel.

use std::time::Duration;

use muster_model::{
    claim,
    unit_log::{LINES_MAX, MESSAGE_BYTES_MAX, Query, Record, Unit},
};
use muster_proto::{
    admin::v1::{LogLine, ReadUnitLogRequest},
    join::v1::TunnelTarget,
};
use muster_state::command::ReadUnitLog;
use strum::VariantArray as _;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, DuplexStream},
    time::timeout,
};
use tonic::{Request, Status};

use crate::{
    api::{
        admin::{
            RpcResult,
            call::{MutatingRequest, read_mutation},
            resolve,
            stream::{self, ResponseStream, StreamSender},
        },
        wire::time::{millis, timestamp},
    },
    context::{OperationError, Server},
    kubernetes::route::open_tunnel,
};

/// How long an agent may take for its next message, unless the log is followed. It gives
/// `journalctl` 20 seconds.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long one audit record allows a log to be read.
const STREAM_TIMEOUT: Duration = Duration::from_secs(3600);

impl MutatingRequest for ReadUnitLogRequest {
    const CALL: &'static str = "ReadUnitLogRequest";

    fn request_id(&self) -> &str {
        Self::CALL
    }
}

pub(crate) async fn read(server: &Server, request: Request<ReadUnitLogRequest>) -> RpcResult<ResponseStream<LogLine>> {
    let (mut request, ReadUnitLogRequest { node, unit, since, follow }) = read_mutation(server, request)?;
    // A deduplicated retry would read the log without an audit record of its own.
    request.id = uuid::Uuid::new_v4().to_string();
    let unit: Unit = unit.parse().map_err(|_| {
        let all: Vec<&str> = Unit::VARIANTS.iter().map(Into::into).collect();
        OperationError::invalid("unit", format!("must be one of {}", all.join(", ")))
    })?;
    let (id, node_name) =
        server.store.read(|state| resolve::node(state, "node", &node).map(|it| (it.id.clone(), it.label())))?;
    server.store.propose_for(request, ReadUnitLog { node: id.clone(), unit }).await?;
    let tunnel = Box::pin(open_tunnel(server, &id, &node_name, TunnelTarget::UnitLog)).await;
    let tunnel = tunnel.map_err(|error| Status::failed_precondition(error.message))?;
    let query = Query { unit, node_name, since_ms: millis(since), follow };
    Ok(stream::start(&server.stopping, move |reader| async move {
        let expired = |_| Status::failed_precondition("a log is followed for at most an hour; repeat the command");
        timeout(STREAM_TIMEOUT, relay(tunnel, &query, &reader)).await.map_err(expired)?
    }))
}

/// Sends the query, and passes on the lines of the response. The agent is not trusted to keep any limit.
async fn relay(tunnel: DuplexStream, query: &Query, reader: &StreamSender<LogLine>) -> Result<(), Status> {
    let Query { unit, node_name, follow, .. } = query;
    let broken = || Status::failed_precondition(format!("the agent of {node_name} has stopped sending the log"));
    let mut tunnel = BufReader::new(tunnel);
    tunnel.write_all(format!("{}\n", serde_json::json!(query)).as_bytes()).await.map_err(|_| broken())?;
    let (messages_max, message_timeout) =
        if *follow { (usize::MAX, STREAM_TIMEOUT) } else { (LINES_MAX + 1, MESSAGE_TIMEOUT) };
    for _ in 0..messages_max {
        let mut message = String::new();
        let read = timeout(message_timeout, (&mut tunnel).take(MESSAGE_BYTES_MAX as u64).read_line(&mut message)).await;
        match read.ok().and_then(|_| serde_json::from_str(&message).ok()).ok_or_else(broken)? {
            Record::Line { at_us, text } => {
                reader.send_or_cut_off(LogLine { at: timestamp(at_us / 1000), step: unit.to_string(), text }).await?;
            }
            Record::Failed(why) => {
                let own = format!("cannot read the log of {unit} on {node_name}");
                return Err(Status::failed_precondition(claim::quote(&own, &muster_state::limits::clip(&why))));
            }
            Record::End => return Ok(()),
        }
    }
    Err(Status::failed_precondition(format!("the agent of {node_name} has sent more than {LINES_MAX} lines")))
}

#[cfg(test)]
mod tests {
    use tokio_stream::StreamExt as _;
    use tokio_util::sync::CancellationToken;

    use super::*;

    /// Returns the number of lines that the user gets for an agent's response, and the error if any.
    async fn relayed(response: String) -> (usize, Option<String>) {
        let (near, mut far) = tokio::io::duplex(1 << 20);
        tokio::spawn(async move {
            BufReader::new(&mut far).read_line(&mut String::new()).await.unwrap();
            far.write_all(response.as_bytes()).await
        });
        let query = Query { unit: Unit::Kubelet, node_name: "w1".into(), since_ms: 0, follow: false };
        let feed = move |reader| async move { relay(near, &query, &reader).await };
        let all: Vec<_> = stream::start(&CancellationToken::new(), feed).into_inner().collect().await;
        (all.iter().flatten().count(), all.into_iter().find_map(Result::err).map(|it| it.message().to_owned()))
    }

    #[tokio::test]
    async fn response_of_an_agent_is_bounded_and_must_be_complete() {
        let line = |bytes| format!("{}\n", serde_json::json!(Record::Line { at_us: 1000, text: "x".repeat(bytes) }));
        let broken = Some("the agent of w1 has stopped sending the log".to_owned());
        assert_eq!(relayed(line(1) + "\"End\"\n").await, (1, None));
        assert_eq!(relayed(line(1)).await, (1, broken.clone()));
        assert_eq!(relayed(line(MESSAGE_BYTES_MAX)).await, (0, broken));
        assert_eq!(relayed(line(1).repeat(LINES_MAX) + "\"End\"\n").await, (LINES_MAX, None));
        let excess = Some(format!("the agent of w1 has sent more than {LINES_MAX} lines"));
        assert_eq!(relayed(line(1).repeat(2 * LINES_MAX)).await, (LINES_MAX + 1, excess));
        let failure = relayed("{\"Failed\":\"no journal\"}\n".into()).await.1;
        assert_eq!(failure.unwrap(), "cannot read the log of kubelet on w1. Agent reported: no journal");
    }
}
