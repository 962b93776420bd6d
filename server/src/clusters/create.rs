//! Creates or imports a cluster's record and secrets, before any of its machines has enrolled.

use std::collections::BTreeMap;

use anyhow::{Context as _, anyhow};
use muster_kubeadm::{certificate_key::CertificateKey, config::ca_lifetime, subnets, token::BootstrapToken};
use muster_secrets::pki::{ClusterPki, import, kubeconfig::ClusterLogin};
use muster_state::{
    ClusterId, NodeTokens, Request, TokenId,
    command::CreateCluster,
    record::{ClusterSpec, Origin},
};
use zeroize::Zeroize;

use super::set_credentials;
use super::{pki, spec};
use crate::context::{OperationError, Server, sealed_secret::Secret};
use crate::maintenance::generations;

/// Lifetime of the bootstrap token that `kubeadm init` creates. It matches kubeadm's default.
const FIRST_TOKEN_TTL_MS: u64 = 24 * 3600 * 1000;

/// The source of a new cluster's PKI.
pub enum PkiSource {
    /// Generate a new PKI.
    Generated,
    /// Import the PKI of an existing cluster.
    Imported(ImportedCluster),
}

/// The PKI and credentials of an existing cluster that is being imported.
pub struct ImportedCluster {
    /// The cluster's PKI files, or only its `ca.crt`.
    pub files: PkiFiles,
    /// Credentials for the cluster's Kubernetes API.
    pub kubeconfig: Option<ClusterLogin>,
    /// The reason why control-plane nodes cannot be added to the imported cluster. Empty if they
    /// can be added.
    pub workers_only: String,
    /// Whether the cluster's `kubeadm-config` has no `controlPlaneEndpoint`.
    pub lacks_endpoint: bool,
}

/// The files of a kubeadm PKI directory, by name. They include private keys and are zeroed on drop.
#[derive(Default)]
pub struct PkiFiles(pub BTreeMap<String, Vec<u8>>);

impl Drop for PkiFiles {
    fn drop(&mut self) {
        self.0.values_mut().for_each(Zeroize::zeroize);
    }
}

/// Creates a cluster's record, with its PKI, kubeadm certificate key and first bootstrap token. A
/// retried request returns the cluster that was already created.
pub async fn run(
    server: &Server,
    request: Request,
    mut spec: ClusterSpec,
    tokens: NodeTokens,
    pki: PkiSource,
) -> Result<ClusterId, OperationError> {
    spec::check(&mut spec)?;
    if matches!(pki, PkiSource::Generated) {
        subnets::apply_default_pod_subnet(&mut spec);
        // Imported clusters are already running, so they get warnings instead.
        spec::check_cross_field(&spec, None)?;
    }
    let lacks_endpoint = matches!(&pki, PkiSource::Imported(cluster) if cluster.lacks_endpoint);
    let now_ms = server.store.clock_ms();
    let (pki, origin, kubeconfig, workers_only) = match pki {
        PkiSource::Generated => (generate_pki(&spec, now_ms).await?, Origin::Created, None, String::new()),
        PkiSource::Imported(ImportedCluster { files, kubeconfig, workers_only, .. }) => {
            let imported = import(&files.0, now_ms).map_err(|err| OperationError::invalid("pki", err))?;
            (imported.pki, Origin::Imported, kubeconfig, workers_only)
        }
    };
    let id = ClusterId(uuid::Uuid::new_v4().to_string());
    let keys = server.keys()?;
    let mut credentials =
        kubeconfig.map(|kubeconfig| set_credentials::seal(&keys.sealer, &id, 1, &kubeconfig)).transpose()?;
    let stored = pki::store(&keys.sealer, &id, &pki)?;
    if let Some(credentials) = &mut credentials {
        // A copy of admin.conf expires, and makes Muster's requests look like a person's.
        credentials.is_superseded = stored.keys.contains_key(muster_secrets::pki::file::CA_KEY);
    }
    let key = CertificateKey::generate().map_err(|err| anyhow!(err))?;
    let certificate_key = Secret::CertificateKey(&id).seal(&keys.sealer, 1, key.expose().expose().as_bytes())?;
    let file_hash_key = generations::new_hash_key(&keys.sealer, &id)?;
    let first_token = match origin {
        Origin::Imported => None,
        Origin::Created => {
            let token = BootstrapToken::generate().map_err(|err| anyhow!(err))?;
            let public = TokenId(token.id().to_owned());
            let secret =
                Secret::BootstrapToken(&id, &public).seal(&keys.sealer, 1, token.expose_secret().as_bytes())?;
            Some((public, secret))
        }
    };
    let command = CreateCluster {
        id,
        spec,
        tokens,
        origin,
        certificates: stored.certificates,
        service_account_public: stored.service_account_public,
        keys: stored.keys,
        certificate_key,
        file_hash_key,
        first_token,
        first_token_ttl_ms: FIRST_TOKEN_TTL_MS,
        credentials,
        workers_only,
        lacks_endpoint,
    };
    Ok(server.store.propose_for(request, command).await?)
}

/// Generates a cluster's PKI on a blocking thread, because RSA keys are slow to generate.
async fn generate_pki(spec: &ClusterSpec, now_ms: u64) -> anyhow::Result<ClusterPki> {
    let algorithm = spec.key_algorithm.unwrap_or_default();
    let lifetime = ca_lifetime(&spec.kubeadm).map(|lifetime| u64::try_from(lifetime.as_millis()));
    let generated = tokio::task::spawn_blocking(move || match lifetime {
        None => ClusterPki::generate(algorithm, now_ms),
        Some(lifetime) => ClusterPki::generate_for(algorithm, now_ms, lifetime.unwrap_or(u64::MAX)),
    });
    generated.await.context("generating the cluster's PKI")?.context("generating the cluster's PKI")
}
