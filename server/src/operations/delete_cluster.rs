//! Muster leaves a cluster, and the cluster stays well.

use muster_state::{Refusal, Request, command::DeleteCluster, record::Task};

use super::{Server, ask_custodian};
use crate::ledger::ProposeError;

/// Forgets a cluster. Before that, a custodian gives it back its own approval of renewals, where
/// Muster had taken that away. Returns whether one did; if none could, the cluster is forgotten all
/// the same.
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
