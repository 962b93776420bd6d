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
    let since_ms = wire::time::millis(read_request(request)?.since);
    server.keys()?;
    // Wait for a linearizable read, so that the export includes every write acknowledged before
    // this call.
    server
        .store
        .linearizable_read(|_| ())
        .await
        .map_err(|error| OperationError::FailedPrecondition(error.to_string()))?;
    let feeding = server.clone();
    Ok(stream::start(&server.stopping, move |reader| feed(feeding, since_ms, reader)))
}

async fn feed(server: Server, since_ms: u64, reader: StreamSender<AuditLine>) -> Result<(), Status> {
    let mut export = AuditExport::default();
    loop {
        let unreadable =
            |error| OperationError::FailedPrecondition(format!("cannot read this server's audit log: {error}"));
        let page = log::after(&server, export.head().0).await.map_err(unreadable)?;
        if page.is_empty() {
            break;
        }
        for record in page.iter().map(|record| export.render(record)).filter(|record| record.at_ms >= since_ms) {
            reader.send(AuditLine { line: record.line() }).await?;
        }
    }
    reader.send(AuditLine { line: log::sign_head(&server, export.head())?.line() }).await
}
