//! Generates the keys of a rotation, and inspects the old ones.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use muster_kubeadm::config::ca_lifetime;
use muster_model::{KeyAlgorithm, ca_rotation::SigningKey};
use muster_secrets::pki::{ClusterPki, cross_sign, file};
use muster_state::{ca_rotation::record::KeyPair, record::Cluster};
use muster_trust::Pin;
use rustls_pki_types::{CertificateDer, pem::PemObject as _};

use crate::{
    clusters::{client_identity, pki},
    context::{Server, sealed_secret::Secret},
};

/// Generates and seals a new version of each of `keys`.
pub(crate) async fn generate(
    server: &Server,
    cluster: &Cluster,
    keys: &BTreeSet<SigningKey>,
    algorithm: KeyAlgorithm,
) -> anyhow::Result<BTreeMap<SigningKey, KeyPair>> {
    let now_ms = server.store.clock_ms();
    let lifetime_ms = ca_lifetime(&cluster.spec.kubeadm).map(|it| u64::try_from(it.as_millis()).unwrap_or(u64::MAX));
    let new =
        tokio::task::spawn_blocking(move || ClusterPki::generate_successor(algorithm, now_ms, lifetime_ms)).await??;
    let file =
        |name| new.files.get(name).map(|file| file.expose()).with_context(|| format!("{name} was not generated"));
    let pair = |key: &SigningKey| {
        let secret = Secret::ClusterKey(&cluster.id, key.private_file());
        let private = secret.seal(&server.keys()?.sealer, now_ms, file(key.private_file())?.as_bytes())?;
        Ok((*key, KeyPair { public: pki::certificate(key.public_file(), file(key.public_file())?)?, private }))
    };
    keys.iter().map(pair).collect()
}

/// Signs the new cluster CA with the current one, and returns the certificate as PEM.
pub(super) fn cross_certificate(server: &Server, cluster: &Cluster, new: &KeyPair) -> anyhow::Result<String> {
    let (ca, sealed) =
        client_identity::ca(cluster).zip(cluster.keys.get(file::CA_KEY)).context("the CA is not stored")?;
    let key = Secret::ClusterKey(&cluster.id, file::CA_KEY).open(&server.keys()?.sealer, sealed)?;
    Ok(cross_sign((ca, &key), &new.public.pem, server.store.clock_ms())?)
}

/// Checks whether the cluster CA has a path length of 0, so that clients reject its cross-certificate.
pub(super) fn forbids_cross_signing(cluster: &Cluster) -> bool {
    CertificateDer::from_pem_slice(client_identity::ca(cluster).unwrap_or_default().as_bytes()).is_ok_and(|der| {
        let Ok((_, ca)) = x509_parser::parse_x509_certificate(&der) else { return false };
        ca.basic_constraints().ok().flatten().is_some_and(|it| it.value.path_len_constraint == Some(0))
    })
}

/// Checks whether the bundle `pem` has a CA that a rotation of `cluster` has retired.
pub(crate) fn has_retired_ca(cluster: &Cluster, pem: &[u8]) -> bool {
    // An imported cluster may use one CA in two roles, of which only one was rotated.
    let is_retired = |pin: String| {
        cluster.pki.retired.contains(&pin) && cluster.certificates.iter().all(|ca| !ca.pins.contains(&pin))
    };
    CertificateDer::pem_slice_iter(pem)
        .flatten()
        .flat_map(|der| Pin::of_certificate(&der))
        .any(|pin| is_retired(pin.to_string()))
}
