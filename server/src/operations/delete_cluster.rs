//! Deletes a cluster from Muster and leaves the cluster itself working.

use muster_state::{Refusal, Request, command::DeleteCluster, record::Task};

use super::{Server, ask_custodian};
use crate::ledger::ProposeError;

/// Deletes a cluster's record. If Muster had disabled the cluster's automatic approval of kubelet
/// renewals, a custodian first restores it. Returns whether that happened; the record is deleted
/// either way.
///
/// # Errors
/// [`ProposeError`].
pub async fn run(server: &Server, request: Request, command: DeleteCluster) -> Result<bool, ProposeError> {
    let is_due = server.ledger.read(|state| {
        command.check(state)?;
        Ok::<_, Refusal>(state.cluster(&command.id)?.needs_muster_for_renewals())
    });
    let mut is_restored = false;
    if is_due == Ok(true) {
        match ask_custodian::run(server, &command.id, Task::RestoreRenewals).await {
            Ok(()) => is_restored = true,
            Err(why) => {
                tracing::warn!(cluster = %command.id, why, "a cluster is left that approves no renewals of kubelets")
            }
        }
    }
    server.ledger.propose_for(request, command).await?;
    Ok(is_restored)
}
