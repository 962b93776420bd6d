//! Issues a kubelet's client certificate in advance, so that `kubeadm join` does not have to wait
//! for a CSR to be approved. Also replaces one that has expired.

use std::time::Duration;

use muster_kubeadm::config::{parse_signing_duration, signing_duration};
use muster_secrets::pki::{CertificateRequest, ClientTerms, file, issue_for_request};
use muster_state::{
    Bytes, Digest, NodeId, Refusal, State,
    command::IssueKubeletCertificate,
    csr::{NODE_USER, NODES},
    record::Cluster,
};

use crate::clusters::client_identity;
use crate::context::{Server, sealed_secret::Secret};
use crate::peers::backend::SignError;

/// A node's request for its kubelet's client certificate.
pub struct KubeletCertificateParams {
    /// The requesting node's ID.
    pub node: NodeId,
    /// Fingerprint of the identity key that the node presented in TLS.
    pub key: Digest,
    /// Number of the join attempt.
    pub attempt: u32,
    /// Certificate signing request for the kubelet's key, in PKCS#10 DER.
    pub csr: Bytes,
}

/// Verifies the node's request, commits an audit record, then signs the kubelet's client
/// certificate and returns it in DER. Only the public key is taken from the request: the subject
/// comes from the node's record.
///
/// # Errors
/// Returns [`SignError::Refused`] if the node is neither starting a join nor being repaired, or if
/// a Ready Node already has the name of a joining one.
pub async fn issue(server: &Server, params: KubeletCertificateParams) -> Result<Bytes, SignError> {
    let keys = server.keys()?;
    let KubeletCertificateParams { node, key, attempt, csr } = params;
    let (cluster, ca, lifetime) = server.store.read(|state| {
        let record = state.node(&node)?;
        record.identity.request_of(&key).ok_or_else(|| Refusal::not_found("key", key))?;
        let placement = record.placement().ok_or_else(|| Refusal::not_found("approved node", &node))?;
        let cluster = state.cluster(&placement.cluster)?;
        let ca = client_identity::ca(cluster).map(ToOwned::to_owned).zip(cluster.keys.get(file::CA_KEY).cloned());
        Ok::<_, Refusal>((cluster.id.clone(), ca, lifetime(state, cluster)))
    })?;
    let invalid = |error: &dyn std::fmt::Display| SignError::Request(error.to_string());
    let request = CertificateRequest::parse(&csr.0).map_err(|error| invalid(&error))?;
    let (ca, sealed) = ca.ok_or_else(|| invalid(&"Muster does not have the key of this cluster's CA"))?;
    let now_ms = server.store.clock_ms();
    let not_after_ms = now_ms.saturating_add(u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX));
    let (kubelet_key, caller) = (Digest(*request.pin().as_bytes()), server.spiffe.clone());
    let command = IssueKubeletCertificate { node, attempt, identity_key: key, kubelet_key, not_after_ms, caller };
    let user = format!("{NODE_USER}{}", server.store.propose(command).await?);
    let sign = || {
        let ca_key = Secret::ClusterKey(&cluster, file::CA_KEY).open(&keys.sealer, &sealed)?;
        let terms = ClientTerms { user: &user, group: NODES };
        anyhow::Ok(issue_for_request((&ca, ca_key.as_slice()), &request, terms, now_ms, not_after_ms)?)
    };
    let certificate = sign().map_err(|error| SignError::Request(format!("cannot sign the certificate: {error:#}")))?;
    Ok(Bytes(certificate.to_vec()))
}

/// Returns the lifetime for a kubelet's client certificate. This is the shortest
/// kube-controller-manager signing duration found in the cluster file or reported by a
/// control-plane node.
fn lifetime(state: &State, cluster: &Cluster) -> Duration {
    let reports = state.control_planes(&cluster.id).filter_map(|node| node.preflight.as_ref());
    let observed = reports.filter_map(|report| parse_signing_duration(&report.signing_duration));
    observed.fold(signing_duration(&cluster.spec.kubeadm), Duration::min)
}
