//! Exports the audit log. The export ends with the sequence number and digest of the last record,
//! signed by this server.

use muster_proto::admin::v1::{AuditLine, ExportAuditRequest};
use muster_state::record::AuditExport;
use tonic::{Request, Status};

use super::log;
use crate::api::admin::{
    RpcResult,
    call::read_request,
    stream::{self, ResponseStream, StreamSender},
};
use crate::{
    api::wire,
    context::{OperationError, Server},
};

pub(crate) async fn export(
    server: &Server,
    request: Request<ExportAuditRequest>,
) -> RpcResult<ResponseStream<AuditLine>> {
    let ExportAuditRequest { since, last, before } = read_request(request)?;
    let since_ms = wire::time::millis(since);
    server.keys()?;
    // Wait for a linearizable read, so that the export includes every write acknowledged before
    // this call.
    let newest = server
        .store
        .linearizable_read(|state| state.audit.last)
        .await
        .map_err(|error| OperationError::FailedPrecondition(error.to_string()))?;
    let end = before.checked_sub(1).map_or(newest, |end| end.min(newest));
    let excerpt = (last > 0).then(|| (end.saturating_sub(last.into()), end));
    let feeding = server.clone();
    Ok(stream::start(&server.stopping, move |reader| feed(feeding, since_ms, excerpt, reader)))
}

/// Sends the whole log and its signature, or the `excerpt` after one sequence number and up to another.
async fn feed(
    server: Server,
    since_ms: u64,
    excerpt: Option<(u64, u64)>,
    reader: StreamSender<AuditLine>,
) -> Result<(), Status> {
    let mut export = AuditExport::default();
    let (mut position, end) = excerpt.unwrap_or((0, u64::MAX));
    while position < end {
        let unreadable =
            |error| OperationError::FailedPrecondition(format!("cannot read this server's audit log: {error}"));
        let mut page = log::after(&server, position).await.map_err(unreadable)?;
        page.retain(|record| record.sequence <= end);
        let Some(last) = page.last() else { break };
        position = last.sequence;
        for record in page.iter().map(|record| export.render(record)).filter(|record| record.at_ms >= since_ms) {
            reader.send(AuditLine { line: record.line() }).await?;
        }
    }
    if excerpt.is_some() {
        return Ok(());
    }
    reader.send(AuditLine { line: log::sign_head(&server, export.head())?.line() }).await
}
