//! The leader's credentials for a cluster's API server and etcd. They are a certificate from
//! the cluster's CA, whose key is decrypted only for this and then wiped, or the credentials in an
//! imported cluster's kubeconfig.

use anyhow::Context as _;
use muster_kubeadm::link_rbac::GROUP;
use muster_secrets::pki::{
    ClientTerms, LINK_LIFETIME_MS, file, issue_until,
    kubeconfig::{Kubeconfig, Login},
};
use muster_secrets::seal::SecretText;
use muster_state::record::{Cluster, Credentials};
use muster_trust::TlsIdentity;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};

use super::{Server, sealed_secret::Secret};

/// The lifetime of an administrator certificate.
const ADMINISTRATOR_LIFETIME_MS: u64 = 5 * 60 * 1000;
/// The only group whose rights do not depend on RBAC, which may be what needs repair.
const ADMINISTRATORS: &str = "system:masters";

/// Credentials for an API server, held in memory only.
#[derive(Debug)]
pub enum LinkCredential {
    /// By a client certificate.
    Certificate(TlsIdentity),
    /// By a bearer token.
    Token(SecretText),
}

/// The credentials for the API server; `None` if there is neither a kubeconfig nor the CA's key.
///
/// # Errors
/// If this server has no keys, or what is stored of the cluster does not fit together.
pub fn issue(server: &Server, cluster: &Cluster) -> anyhow::Result<Option<LinkCredential>> {
    if let Some(credentials) = &cluster.credentials {
        return Ok(Some(shown(&open(server, cluster, credentials)?.login)?));
    }
    Ok(certified_by(server, cluster, (file::CA_CRT, file::CA_KEY), GROUP, LINK_LIFETIME_MS)?
        .map(LinkCredential::Certificate))
}

/// Issues a five-minute administrator certificate, and logs its purpose. Without the CA's key it
/// returns the credentials of the kubeconfig, if there is one.
///
/// # Errors
/// As [`issue`].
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

/// A one-hour client certificate for the cluster's etcd, which accepts any certificate from its CA.
/// Held in memory only. `None` if Muster does not have that CA's key.
///
/// # Errors
/// If this server has no keys, or what is stored of the authority does not fit together.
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
    let authority = pem(cluster, crt).with_context(|| format!("the cluster has no {crt}"))?;
    let key = Secret::ClusterKey(&cluster.id, key).open(&server.keys()?.sealer, sealed)?;
    let user = format!("muster:server:{}", server.id);
    let terms = ClientTerms { user: &user, group };
    let now_ms = server.ledger.clock_ms();
    Ok(Some(issue_until(authority, &key, terms, now_ms, now_ms.saturating_add(lifetime_ms))?))
}

fn open(server: &Server, cluster: &Cluster, credentials: &Credentials) -> anyhow::Result<Kubeconfig> {
    let text = Secret::Credentials(&cluster.id).open_text(&server.keys()?.sealer, &credentials.secret)?;
    Ok(Kubeconfig::parse(&text)?)
}

/// The credentials in a kubeconfig.
///
/// # Errors
/// If its certificate or key cannot be parsed. Both were checked when the kubeconfig was read.
pub fn shown(login: &Login) -> anyhow::Result<LinkCredential> {
    match login {
        Login::Token(token) => Ok(LinkCredential::Token(token.clone())),
        Login::Certificate { chain, key } => {
            let chain = CertificateDer::pem_slice_iter(chain.as_bytes()).collect::<Result<_, _>>();
            let chain = chain.ok().context("its client certificate can't be read")?;
            let key = PrivateKeyDer::from_pem_slice(key.expose().as_bytes()).ok().context("its key can't be read")?;
            Ok(LinkCredential::Certificate(TlsIdentity { chain, key }))
        }
    }
}

/// The authorities that the API server's certificate may come from, PEM.
#[must_use]
pub fn authority(cluster: &Cluster) -> Option<&str> {
    pem(cluster, file::CA_CRT)
}

/// The authorities that the certificates of etcd's members may come from, PEM.
#[must_use]
pub fn etcd_authority(cluster: &Cluster) -> Option<&str> {
    pem(cluster, file::ETCD_CA_CRT)
}

/// Whether the leader can certify itself for the cluster's etcd: it is the cluster's own, and its
/// authority's key is here.
#[must_use]
pub fn has_etcd_key(cluster: &Cluster) -> bool {
    cluster.keys.contains_key(file::ETCD_CA_KEY) && etcd_authority(cluster).is_some()
}

fn pem<'a>(cluster: &'a Cluster, name: &str) -> Option<&'a str> {
    cluster.certificates.iter().find(|certificate| certificate.name == name).map(|found| found.pem.as_str())
}
