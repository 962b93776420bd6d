//! Builds the two Secrets that control-plane nodes need to join a cluster. `kubeadm-certs` holds
//! the encrypted PKI files. A bootstrap token Secret is its owner, so that Kubernetes deletes both
//! when the token expires.

use anyhow::{Context as _, anyhow};
use muster_kubeadm::{
    certs_secret::{Files, OWNER_DESCRIPTION, Owner, generate_manifest},
    config::etcd_topology,
    redacted::SecretManifest,
    token::BootstrapToken,
    token_secret::{TokenSecret, Usages},
};
use muster_state::{ClusterId, record::Cluster};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::payload::open_certificate_key;
use crate::{
    clock::to_timestamp,
    context::{Server, sealed_secret::Secret},
};

/// Lifetime of an uploaded `kubeadm-certs` Secret, as in kubeadm (`DefaultCertTokenDuration`). The
/// Secret expires even if Muster is down.
const LIFETIME_MS: u64 = 2 * 60 * 60 * 1000;
/// Alphabet of a bootstrap token ID.
const SYMBOLS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";

/// Returns the ID of the bootstrap token that owns the `kubeadm-certs` Secret. It is derived from
/// the cluster ID, so every upload extends the same token and nothing has to be stored.
#[must_use]
pub fn owner_id(cluster: &ClusterId) -> String {
    let hash = Sha256::digest(format!("kubeadm-certs of {cluster}"));
    hash.iter().take(6).map(|byte| char::from(SYMBOLS[usize::from(*byte) % SYMBOLS.len()])).collect()
}

/// Builds the Secret of the bootstrap token that owns `kubeadm-certs`. The token has no usages or
/// groups, and expires 2 hours after `now_ms`. When the cluster's token cleaner deletes it, the
/// garbage collector deletes `kubeadm-certs` (kubeadm cmd/phases/copycerts).
///
/// # Errors
/// Returns an error if the random number generator fails or the expiry is out of range.
pub fn owner(cluster: &ClusterId, now_ms: u64) -> anyhow::Result<SecretManifest> {
    let random = BootstrapToken::generate().map_err(|err| anyhow!(err))?;
    let whole = Zeroizing::new(format!("{}.{}", owner_id(cluster), random.expose_secret()));
    let token = BootstrapToken::parse(&whole).map_err(|err| anyhow!(err))?;
    let expires = to_timestamp(now_ms.saturating_add(LIFETIME_MS)).context("bootstrap token expiry is out of range")?;
    let description = Some(OWNER_DESCRIPTION.to_owned());
    let secret = TokenSecret { usages: Usages::NONE, groups: Vec::new(), expires: Some(expires), description };
    Ok(secret.manifest(&token)?)
}

/// Builds the `kubeadm-certs` Secret with all files for the cluster's etcd topology. Files that
/// Muster does not have, such as an external CA's key, are left empty, as kubeadm does.
///
/// # Errors
/// Returns an error if this server has no data keys or a stored secret is corrupt.
pub fn render(server: &Server, cluster: &Cluster, owner: &Owner) -> anyhow::Result<Value> {
    let keys = server.keys()?;
    let topology = etcd_topology(&cluster.spec.kubeadm);
    let mut files = Files::new();
    for file in topology.shared_files() {
        let Some(path) = file.path else { continue };
        let certificate = cluster.certificates.iter().find(|certificate| certificate.name == path);
        let plain = match (path, certificate, cluster.keys.get(path)) {
            ("sa.pub", ..) => Zeroizing::new(cluster.service_account_public.clone().into_bytes()),
            (_, Some(certificate), _) => Zeroizing::new(certificate.pem.clone().into_bytes()),
            (_, None, Some(sealed)) => Secret::ClusterKey(&cluster.id, path).open(&keys.sealer, sealed)?,
            (_, None, None) => continue,
        };
        files.insert(file.data_key.to_owned(), plain);
    }
    let key = open_certificate_key(server, cluster)?;
    Ok(generate_manifest(topology, &files, &key, Some(owner))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_that_owns_the_kubeadm_certs_secret_cannot_be_used_to_authenticate() {
        let (one, other) = (ClusterId::from("c1"), ClusterId::from("c2"));
        assert_eq!(owner_id(&one), owner_id(&one));
        assert_ne!(owner_id(&one), owner_id(&other));
        let secret = owner(&one, 1_800_000_000_000).unwrap();
        assert_eq!(secret.name(), format!("bootstrap-token-{}", owner_id(&one)));
        let names: Vec<&String> = secret.expose()["data"].as_object().unwrap().keys().collect();
        assert!(names.iter().all(|name| !name.starts_with("usage-") && *name != "auth-extra-groups"), "{names:?}");
        assert!(names.iter().any(|name| *name == "expiration"));
    }
}
