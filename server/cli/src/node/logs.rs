//! Reads the logs of a machine.

use muster_proto::admin::v1::{FollowLogsRequest, LogLine, ReadUnitLogRequest};

use crate::client::Session;
use crate::exit::Failure;

/// Opens the log of a unit on a machine, or the output of its jobs if `request` names no unit.
pub async fn open_log(request: ReadUnitLogRequest, session: &Session) -> Result<tonic::Streaming<LogLine>, Failure> {
    if !request.unit.is_empty() {
        return session.call(async |client| client.nodes().read_unit_log(request.clone()).await).await;
    }
    let request = FollowLogsRequest { node: request.node, no_follow: !request.follow };
    session.call(async |client| client.nodes().follow_logs(request.clone()).await).await
}
