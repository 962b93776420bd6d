//! The leader's credentials for a cluster's API server and etcd. They are either a certificate
//! issued by the cluster's CA, or the credentials in an imported cluster's kubeconfig. The CA key
//! is decrypted only to sign, and is then zeroed.

use anyhow::Context as _;
use muster_kubeadm::controller_rbac::GROUP;
use muster_secrets::pki::{
    ClientTerms, LINK_LIFETIME_MS, file, issue_until,
    kubeconfig::{ClusterLogin, KubeconfigCredentials},
};
use muster_secrets::seal::SecretText;
use muster_state::record::{Cluster, Credentials};
use muster_trust::TlsIdentity;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};

use crate::context::{Server, sealed_secret::Secret};

/// Lifetime of an administrator certificate, in milliseconds.
const ADMINISTRATOR_LIFETIME_MS: u64 = 5 * 60 * 1000;
/// The Kubernetes group of administrator certificates. It is the only group that bypasses RBAC, so
/// it works even if the cluster's RBAC rules are broken.
const ADMINISTRATORS: &str = "system:masters";

/// Credentials for an API server, held in memory only.
#[derive(Debug)]
pub enum LinkCredential {
    /// A TLS client certificate and its key.
    Certificate(TlsIdentity),
    /// A bearer token.
    Token(SecretText),
}

/// Returns the leader's credentials for the cluster's API server, or `None` if Muster has neither a
/// kubeconfig nor the CA key.
///
/// # Errors
/// Returns an error if this server has no data keys, or the cluster's stored credentials or CA are
/// invalid.
pub fn issue(server: &Server, cluster: &Cluster) -> anyhow::Result<Option<LinkCredential>> {
    if let Some(credentials) = cluster.active_credentials() {
        return Ok(Some(from_login(&open(server, cluster, credentials)?.login)?));
    }
    Ok(certified_by(server, cluster, (file::CA_CRT, file::CA_KEY), GROUP, LINK_LIFETIME_MS)?
        .map(LinkCredential::Certificate))
}

/// Issues a `system:masters` client certificate that is valid for 5 minutes, and logs `purpose`.
/// Falls back to the imported kubeconfig's credentials if Muster does not have the cluster's CA
/// key.
///
/// # Errors
/// Returns the same errors as [`issue`].
pub fn issue_for_administrator(
    server: &Server,
    cluster: &Cluster,
    purpose: &str,
) -> anyhow::Result<Option<LinkCredential>> {
    let files = (file::CA_CRT, file::CA_KEY);
    let Some(identity) = certified_by(server, cluster, files, ADMINISTRATORS, ADMINISTRATOR_LIFETIME_MS)? else {
        return issue(server, cluster);
    };
    tracing::info!(cluster = %cluster.id, purpose, "issued an administrator certificate");
    Ok(Some(LinkCredential::Certificate(identity)))
}

/// Issues an etcd client certificate that is valid for 1 hour and is kept only in memory. Returns
/// `None` if Muster does not have the cluster's etcd CA key.
///
/// # Errors
/// Returns an error if this server has no data keys, or the stored etcd CA is invalid.
pub fn issue_for_etcd(server: &Server, cluster: &Cluster) -> anyhow::Result<Option<TlsIdentity>> {
    certified_by(server, cluster, (file::ETCD_CA_CRT, file::ETCD_CA_KEY), GROUP, LINK_LIFETIME_MS)
}

fn certified_by(
    server: &Server,
    cluster: &Cluster,
    (crt, key): (&str, &str),
    group: &str,
    lifetime_ms: u64,
) -> anyhow::Result<Option<TlsIdentity>> {
    let Some(sealed) = cluster.keys.get(key) else { return Ok(None) };
    let ca = pem(cluster, crt).with_context(|| format!("the cluster's stored PKI has no {crt}"))?;
    let key = Secret::ClusterKey(&cluster.id, key).open(&server.keys()?.sealer, sealed)?;
    let user = format!("muster:server:{}", server.id);
    let terms = ClientTerms { user: &user, group };
    let now_ms = server.store.clock_ms();
    Ok(Some(issue_until(ca, &key, terms, now_ms, now_ms.saturating_add(lifetime_ms))?))
}

fn open(server: &Server, cluster: &Cluster, credentials: &Credentials) -> anyhow::Result<ClusterLogin> {
    let text = Secret::Credentials(&cluster.id).open_text(&server.keys()?.sealer, &credentials.secret)?;
    Ok(ClusterLogin::parse(&text)?)
}

/// Converts a kubeconfig's user credentials into a [`LinkCredential`].
///
/// # Errors
/// Returns an error if the certificate or key cannot be parsed. Both were validated when the
/// kubeconfig was read.
pub fn from_login(login: &KubeconfigCredentials) -> anyhow::Result<LinkCredential> {
    match login {
        KubeconfigCredentials::Token(token) => Ok(LinkCredential::Token(token.clone())),
        KubeconfigCredentials::Certificate { chain, key } => {
            let chain = CertificateDer::pem_slice_iter(chain.as_bytes()).collect::<Result<_, _>>();
            let chain = chain.ok().context("cannot parse the kubeconfig's client certificate")?;
            let key = PrivateKeyDer::from_pem_slice(key.expose().as_bytes())
                .ok()
                .context("cannot parse the kubeconfig's client key")?;
            Ok(LinkCredential::Certificate(TlsIdentity { chain, key }))
        }
    }
}

/// Returns the PEM bundle of CAs that may sign the API server's certificate.
#[must_use]
pub fn ca(cluster: &Cluster) -> Option<&str> {
    pem(cluster, file::CA_CRT)
}

/// Returns the PEM bundle of CAs that may sign the certificates of etcd members.
#[must_use]
pub fn etcd_ca(cluster: &Cluster) -> Option<&str> {
    pem(cluster, file::ETCD_CA_CRT)
}

/// Checks whether Muster has the cluster's etcd CA certificate and key, so that the leader can
/// issue itself an etcd client certificate.
#[must_use]
pub fn has_etcd_key(cluster: &Cluster) -> bool {
    cluster.keys.contains_key(file::ETCD_CA_KEY) && etcd_ca(cluster).is_some()
}

fn pem<'a>(cluster: &'a Cluster, name: &str) -> Option<&'a str> {
    cluster.certificates.iter().find(|certificate| certificate.name == name).map(|found| found.pem.as_str())
}
