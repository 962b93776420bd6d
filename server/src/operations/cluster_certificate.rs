//! Issues the short-lived certificates with which operators use a cluster's API.

use std::ops::RangeInclusive;

use anyhow::Context as _;
use muster_kubeadm::operator_rbac;
use muster_secrets::pki::{
    CertificateRequest, ClientTerms, certificates_to_pem, file, issue_for_request, not_after_ms,
};
use muster_state::{
    Digest,
    command::ReleaseClusterCertificate,
    record::{Cluster, OperatorRole, Origin},
};

use super::{OperationError, Server, link_identity, sealed_secret::Secret};

/// How long a certificate may live, in seconds. Kubernetes can't revoke one, so the upper bound is
/// how long a revoked operator may still reach a cluster.
const TTL_SECONDS: RangeInclusive<u32> = 5..=3600;

/// Who asks for which certificate.
#[derive(Debug)]
pub struct Order {
    /// SPIFFE id of the operator.
    pub caller: String,
    /// The operator's name.
    pub operator: String,
    /// SHA-256 of the SPKI of the key with which the operator has called.
    pub operator_key: Digest,
    /// The operator's role.
    pub role: OperatorRole,
    /// PKCS#10 in DER.
    pub csr: Vec<u8>,
    /// The certificate's lifetime; 0: the longest.
    pub ttl_seconds: u32,
    /// The caller goes on to make the bindings, which the audit record is to say.
    pub binds: bool,
}

/// Commits the audit record, then signs. Returns the certificate in PEM, and its end in
/// milliseconds since 1970.
///
/// # Errors
/// [`OperationError::NotNow`] with what to do instead, if Muster can't sign for this cluster.
pub async fn issue(server: &Server, cluster: &Cluster, order: Order) -> Result<(String, u64), OperationError> {
    let Order { caller, operator, operator_key, role, csr, ttl_seconds, binds } = order;
    let keys = server.keys()?;
    let sealed = cluster.keys.get(file::CA_KEY).filter(|_| cluster.issues_certificates());
    let sealed = sealed.ok_or_else(|| OperationError::NotNow(why_not(cluster)))?;
    let ttl_seconds = if ttl_seconds == 0 { *TTL_SECONDS.end() } else { ttl_seconds };
    if !TTL_SECONDS.contains(&ttl_seconds) {
        return Err(OperationError::invalid("ttl", "must be between 5 seconds and one hour"));
    }
    let request = CertificateRequest::parse(&csr).map_err(|error| OperationError::invalid("csr_der", error))?;
    request.check_nameless().map_err(|_| OperationError::invalid("csr_der", "must name nobody"))?;
    let (user, group) = (operator_rbac::user(&operator), operator_rbac::group(role).name);
    let now_ms = server.ledger.clock_ms();
    let until_ms = now_ms.saturating_add(u64::from(ttl_seconds) * 1000);
    let key = Digest(*request.pin().as_bytes());
    let id = cluster.id.clone();
    let release = ReleaseClusterCertificate {
        cluster: id,
        caller,
        operator,
        operator_key,
        role,
        key,
        not_after_ms: until_ms,
        binds,
    };
    // Without a request id: a stored reply to a repeated call would allow a certificate that has no
    // audit record of its own.
    server.ledger.propose(release).await?;
    let authority = link_identity::authority(cluster).context("the cluster has no ca.crt")?;
    let ca_key = Secret::ClusterKey(&cluster.id, file::CA_KEY).open(&keys.sealer, sealed)?;
    let terms = ClientTerms { user: &user, group };
    let certificate = issue_for_request((authority, ca_key.as_slice()), &request, terms, now_ms, until_ms)
        .map_err(|error| OperationError::NotNow(format!("cluster {}: {error}", cluster.spec.name)))?;
    let end_ms = not_after_ms(&certificate).context("reading the new certificate")?;
    Ok((certificates_to_pem(&[certificate]), end_ms))
}

fn why_not(cluster: &Cluster) -> String {
    let name = &cluster.spec.name;
    if cluster.origin == Origin::Created && !cluster.initialised {
        return format!("cluster {name} has no control plane yet; `muster get nodes` shows how far its machines are");
    }
    format!(
        "Muster does not have the key of the CA of cluster {name}, so it can't sign a certificate for you. Ask the \
         cluster's administrator for a kubeconfig: on a control plane that has ca.key, `kubeadm kubeconfig user \
         --client-name NAME` prints one, and /etc/kubernetes/admin.conf is the administrator's own"
    )
}
