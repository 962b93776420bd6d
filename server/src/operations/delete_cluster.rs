//! Muster leaves a cluster, and the cluster stays well.

use muster_state::{Refusal, Request, command::DeleteCluster, record::TaskKind};

use super::{Unsealed, ask_custodian};
use crate::ledger::ProposeError;

/// Forgets a cluster. Before that, a custodian gives it back its own approval of renewals, where Muster had taken that away.
/// Returns whether one did; if none could, the cluster is forgotten all the same.
///
/// # Errors
/// [`ProposeError`].
pub async fn run(server: &Unsealed, request: Request, verb: DeleteCluster) -> Result<bool, ProposeError> {
    let is_due = server.ledger.read(|state| {
        verb.check(state)?;
        Ok::<_, Refusal>(state.cluster(&verb.id)?.needs_muster_for_renewals())
    });
    let mut is_restored = false;
    if is_due == Ok(true) {
        match ask_custodian::run(server, &verb.id, TaskKind::RestoreRenewals).await {
            Ok(()) => is_restored = true,
            Err(why) => {
                tracing::warn!(cluster = %verb.id, why, "a cluster is left that approves no renewals of kubelets")
            }
        }
    }
    server.ledger.propose_for(request, verb).await?;
    Ok(is_restored)
}
