//! Issues short-lived client certificates with which users access a cluster's Kubernetes API.

use std::{ops::RangeInclusive, time::Duration};

use anyhow::Context as _;
use muster_kubeadm::user_rbac;
use muster_secrets::pki::{
    CertificateRequest, ClientTerms, certificates_to_pem, file, issue_for_request, not_after_ms,
};
use muster_state::{
    ClusterId, Digest,
    command::ReleaseClusterCertificate,
    record::{Cluster, Origin, UserRole},
};

use crate::clusters::client_identity;
use crate::context::{OperationError, Server, sealed_secret::Secret};

/// Waits at most `limit` until a cluster shows the role bindings of exactly its current users. Returns
/// whether it does.
pub(crate) async fn wait_for_bindings(server: &Server, id: &ClusterId, limit: Duration) -> bool {
    let current = server.store.until_in_cluster(id, |state| state.are_bindings_current(id).then_some(()));
    matches!(tokio::time::timeout(limit, current).await, Ok(Ok(())))
}

/// Returns the Kubernetes user name and group of a Muster user.
pub(crate) fn subject(server: &Server, user: &str, key: &Digest) -> (String, String) {
    (user_rbac::user(&server.store.read(|state| state.principal_of(user))), user_rbac::group(user, &key.0))
}

/// Returns the ClusterRoleBinding for a Muster role.
pub(crate) const fn binding(role: UserRole) -> user_rbac::Binding {
    match role {
        UserRole::Viewer | UserRole::Approver => user_rbac::VIEWERS,
        UserRole::Admin => user_rbac::ADMINISTRATORS,
    }
}

/// Allowed certificate lifetimes, in seconds. Kubernetes cannot revoke certificates, so the upper
/// bound is how long a revoked user may keep access to a cluster that Muster cannot reach.
const TTL_SECONDS: RangeInclusive<u32> = 5..=3600;

/// A user's request for a Kubernetes client certificate.
#[derive(Debug)]
pub struct ClientCertificateParams {
    /// The user's SPIFFE ID.
    pub caller: String,
    /// The user's name.
    pub user: String,
    /// SHA-256 of the SPKI of the key that the user authenticated with.
    pub user_key: Digest,
    /// The user's role.
    pub role: UserRole,
    /// Certificate signing request, in PKCS#10 DER.
    pub csr: Vec<u8>,
    /// Requested lifetime in seconds, or 0 for the maximum.
    pub ttl_seconds: u32,
}

/// Commits an audit record, then signs a Kubernetes client certificate. Returns the certificate in
/// PEM and its expiry in Unix milliseconds.
///
/// # Errors
/// Returns [`OperationError::Invalid`] for a bad lifetime or CSR, and [`OperationError::FailedPrecondition`] if
/// Muster cannot sign for this cluster.
pub async fn issue(
    server: &Server,
    cluster: &Cluster,
    params: ClientCertificateParams,
) -> Result<(String, u64), OperationError> {
    let ClientCertificateParams { caller, user, user_key, role, csr, ttl_seconds } = params;
    let keys = server.keys()?;
    let sealed = cluster.keys.get(file::CA_KEY).filter(|_| cluster.issues_certificates());
    let sealed = sealed.ok_or_else(|| OperationError::FailedPrecondition(cannot_sign_reason(cluster)))?;
    let ttl_seconds = if ttl_seconds == 0 { *TTL_SECONDS.end() } else { ttl_seconds };
    if !TTL_SECONDS.contains(&ttl_seconds) {
        return Err(OperationError::invalid("ttl", "must be between 5 seconds and one hour"));
    }
    let request = CertificateRequest::parse(&csr).map_err(|error| OperationError::invalid("csr_der", error))?;
    request
        .check_nameless()
        .map_err(|_| OperationError::invalid("csr_der", "must not contain a common name or URI SAN"))?;
    let (kubernetes_user, group) = subject(server, &user, &user_key);
    let now_ms = server.store.clock_ms();
    let user_expires_ms = server.store.read(|state| state.users.get(&user)?.expires_ms).unwrap_or(u64::MAX);
    let until_ms = now_ms.saturating_add(u64::from(ttl_seconds) * 1000).min(user_expires_ms);
    let key = Digest(*request.pin().as_bytes());
    let id = cluster.id.clone();
    let release = ReleaseClusterCertificate { cluster: id, caller, user, user_key, role, key, not_after_ms: until_ms };
    // Propose without a request ID: a deduplicated retry would get a certificate without an audit
    // record of its own.
    server.store.propose(release).await?;
    let ca = client_identity::ca(cluster).context("Muster has no CA certificate (ca.crt) for the cluster")?;
    let ca_key = Secret::ClusterKey(&cluster.id, file::CA_KEY).open(&keys.sealer, sealed)?;
    let terms = ClientTerms { user: &kubernetes_user, group: &group };
    let certificate = issue_for_request((ca, ca_key.as_slice()), &request, terms, now_ms, until_ms)
        .map_err(|error| OperationError::FailedPrecondition(format!("cluster {}: {error}", cluster.spec.name)))?;
    let end_ms = not_after_ms(&certificate).context("failed to read the expiry of the new certificate")?;
    Ok((certificates_to_pem(&[certificate]), end_ms))
}

fn cannot_sign_reason(cluster: &Cluster) -> String {
    let name = &cluster.spec.name;
    if cluster.origin == Origin::Created && !cluster.initialised {
        return format!(
            "cluster {name} has no control plane yet; `muster get nodes` shows the progress of its machines"
        );
    }
    format!(
        "Muster does not have the key of the CA of cluster {name}, so it can't sign a certificate for you. Ask the \
         cluster's administrator for a kubeconfig: on a control plane that has ca.key, `kubeadm kubeconfig user \
         --client-name NAME` prints one, and /etc/kubernetes/admin.conf is the administrator's own"
    )
}
