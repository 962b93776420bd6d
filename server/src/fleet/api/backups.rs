//! Reports the state of scheduled backups, and takes one on request.

use muster_proto::admin::v1::{RunScheduledBackupRequest, ScheduledBackups, StoredBackup};
use muster_state::{Change, State, command::RequestBackup};
use tonic::Request;

use crate::api::admin::stream::{self, ResponseStream};
use crate::api::admin::{RpcResult, call::read_mutation};
use crate::api::wire::time::timestamp;
use crate::context::Server;

/// Asks the leader for a backup, and sends the result when the attempt has finished.
pub(crate) async fn run(
    server: &Server,
    request: Request<RunScheduledBackupRequest>,
) -> RpcResult<ResponseStream<ScheduledBackups>> {
    let (request, _) = read_mutation(server, request)?;
    let number = server.store.propose_for(request, RequestBackup {}).await?;
    let store = server.store.clone();
    // A backup can exceed the RPC timeout, so the wait runs inside the stream.
    Ok(stream::start(&server.stopping, move |reader| async move {
        let result = |state: &State| (state.backups.answered >= number).then(|| render(state, state.now_ms));
        let Ok(result) = store.until(|change| *change == Change::Fleet, result).await else { return Ok(()) };
        reader.send(result).await
    }))
}

/// Renders the state of scheduled backups at `now_ms`, in Unix milliseconds.
pub(super) fn render(state: &State, now_ms: u64) -> ScheduledBackups {
    let mut schedules = state.backup_schedules().filter_map(|(_, schedule)| schedule);
    let first = schedules.next();
    let unconfigured = state.backup_schedules().filter(|(_, schedule)| schedule.is_none());
    ScheduledBackups {
        last: state.backups.last.as_ref().map(|last| StoredBackup {
            destination: last.destination.clone(),
            name: last.name.clone(),
            taken: timestamp(last.taken_ms),
            bytes: last.bytes,
            sha256: hex::encode(last.sha256.0),
        }),
        error: state.backups.error.clone().unwrap_or_default(),
        overdue: state.are_backups_overdue(now_ms) == Some(true),
        unconfigured_servers: unconfigured.map(|(id, _)| id).collect(),
        settings_differ: schedules.any(|other| Some(other) != first),
    }
}
