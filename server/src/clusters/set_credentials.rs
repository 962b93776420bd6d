//! Replaces the kubeconfig of an imported cluster, for example before its credentials expire.

use muster_secrets::pki::kubeconfig::ClusterLogin;
use muster_secrets::seal::Sealer;
use muster_state::{
    ClusterId, Request,
    command::SetCredentials,
    record::{Cluster, Credentials, Origin},
};

use super::client_identity;
use crate::context::{OperationError, Server, sealed_secret::Secret};

/// Replaces the stored kubeconfig of imported cluster `id`.
///
/// # Errors
/// Returns [`OperationError::Invalid`] if the kubeconfig has expired or belongs to another cluster,
/// or if the cluster was not imported.
pub async fn run(
    server: &Server,
    request: Request,
    id: &ClusterId,
    kubeconfig: &ClusterLogin,
) -> Result<(), OperationError> {
    let cluster = server.cluster(id)?;
    check(server, &cluster, kubeconfig)?;
    let revision = cluster.credentials.map_or(0, |credentials| credentials.secret.revision) + 1;
    let credentials = seal(&server.keys()?.sealer, id, revision, kubeconfig)?;
    Ok(server.store.propose_for(request, SetCredentials { cluster: id.clone(), credentials }).await?)
}

/// Checks, without connecting to its server, that a kubeconfig may become that of `cluster`.
pub(crate) fn check(server: &Server, cluster: &Cluster, kubeconfig: &ClusterLogin) -> Result<(), OperationError> {
    let invalid = |problem: String| OperationError::invalid("kubeconfig", problem);
    if cluster.origin != Origin::Imported {
        return Err(invalid(
            "not needed: Muster created this cluster, and issues its own credentials from the cluster's CA".into(),
        ));
    }
    kubeconfig.check_dates(server.store.clock_ms()).map_err(|err| invalid(err.to_string()))?;
    if !kubeconfig.trusts_only_cas_in(client_identity::ca(cluster).unwrap_or_default()) {
        return Err(invalid(
            "its certificate-authority-data is not this cluster's: it belongs to another cluster".into(),
        ));
    }
    Ok(())
}

/// Encrypts a kubeconfig for storage in a cluster's record.
pub(crate) fn seal(
    sealer: &Sealer,
    cluster: &ClusterId,
    revision: u64,
    kubeconfig: &ClusterLogin,
) -> anyhow::Result<Credentials> {
    let secret = Secret::Credentials(cluster).seal(sealer, revision, kubeconfig.render().expose().as_bytes())?;
    let ClusterLogin { server, .. } = kubeconfig;
    Ok(Credentials {
        secret,
        server: server.clone(),
        user: kubeconfig.user(),
        not_after_ms: kubeconfig.not_after_ms(),
        is_superseded: false,
    })
}
