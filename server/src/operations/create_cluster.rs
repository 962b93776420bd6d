//! Makes, or takes over, everything a cluster needs before any of its machines exists.

use std::collections::BTreeMap;

use anyhow::{Context as _, anyhow};
use muster_kubeadm::{certificate_key::CertificateKey, config::authority_lifetime, subnets, token::BootstrapToken};
use muster_secrets::pki::{ClusterPki, import, kubeconfig::Kubeconfig};
use muster_state::{
    ClusterId, NodeTokens, Request, TokenId,
    command::CreateCluster,
    record::{ClusterSpec, Origin},
};
use zeroize::Zeroize;

use super::{OperationError, Server, cluster_pki, cluster_spec, sealed_secret::Secret, set_credentials};

/// Lifetime of the token that `kubeadm init` creates: kubeadm's own default.
const FIRST_TOKEN_TTL_MS: u64 = 24 * 3600 * 1000;

/// Where the PKI comes from.
pub enum Pki {
    /// It is made now.
    Made,
    /// It is brought in.
    Imported(Brought),
}

/// What a cluster that exists brings with it.
pub struct Brought {
    /// Its PKI, or its `ca.crt` alone.
    pub files: PkiFiles,
    /// The way to its API.
    pub kubeconfig: Option<Kubeconfig>,
    /// Why no control plane can be added to it; empty: they can.
    pub workers_only: String,
}

/// Files of a kubeadm pki directory by name, private keys among them: wiped when dropped.
#[derive(Default)]
pub struct PkiFiles(pub BTreeMap<String, Vec<u8>>);

impl Drop for PkiFiles {
    fn drop(&mut self) {
        self.0.values_mut().for_each(Zeroize::zeroize);
    }
}

/// Creates the cluster's record, with a PKI, a certificate key and a first token. A retry returns
/// the cluster of the first request; its newly generated secrets are dropped.
pub async fn run(
    server: &Server,
    request: Request,
    mut spec: ClusterSpec,
    tokens: NodeTokens,
    pki: Pki,
) -> Result<ClusterId, OperationError> {
    cluster_spec::check(&mut spec)?;
    if matches!(pki, Pki::Made) {
        subnets::add_default_of_pods(&mut spec);
        // An imported cluster runs as it is, and gets warnings instead.
        cluster_spec::check_together(&spec, None)?;
    }
    let Ready { pki, origin, kubeconfig, workers_only } = ready(&spec, pki, server.ledger.clock_ms()).await?;
    let id = ClusterId(uuid::Uuid::new_v4().to_string());
    let keys = server.keys()?;
    let credentials =
        kubeconfig.map(|kubeconfig| set_credentials::seal(&keys.sealer, &id, 1, &kubeconfig)).transpose()?;
    let stored = cluster_pki::store(&keys.sealer, &id, &pki)?;
    let key = CertificateKey::generate().map_err(|err| anyhow!(err))?;
    let certificate_key = Secret::CertificateKey(&id).seal(&keys.sealer, 1, key.expose().expose().as_bytes())?;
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
        first_token,
        first_token_ttl_ms: FIRST_TOKEN_TTL_MS,
        credentials,
        workers_only,
    };
    Ok(server.ledger.propose_for(request, command).await?)
}

struct Ready {
    pki: ClusterPki,
    origin: Origin,
    kubeconfig: Option<Kubeconfig>,
    workers_only: String,
}

async fn ready(spec: &ClusterSpec, pki: Pki, now_ms: u64) -> Result<Ready, OperationError> {
    match pki {
        Pki::Imported(Brought { files, kubeconfig, workers_only }) => {
            let imported = import(&files.0, now_ms).map_err(|err| OperationError::invalid("pki", err))?;
            Ok(Ready { pki: imported.pki, origin: Origin::Imported, kubeconfig, workers_only })
        }
        Pki::Made => {
            let algorithm = spec.key_algorithm.unwrap_or_default();
            let lifetime = authority_lifetime(&spec.kubeadm).map(|lifetime| u64::try_from(lifetime.as_millis()));
            // RSA-4096 takes seconds: not on a thread that serves streams.
            let made = tokio::task::spawn_blocking(move || match lifetime {
                None => ClusterPki::generate(algorithm, now_ms),
                Some(lifetime) => ClusterPki::generate_for(algorithm, now_ms, lifetime.unwrap_or(u64::MAX)),
            });
            let made = made.await.context("making the cluster's PKI")?.context("making the cluster's PKI")?;
            Ok(Ready { pki: made, origin: Origin::Created, kubeconfig: None, workers_only: String::new() })
        }
    }
}
