//! Validates a cluster's spec, and derives warnings for operators.

use muster_kubeadm::{
    cluster_spec::faults,
    config::{certificate_lifetime, external_etcd_files},
    endpoint::Endpoint,
    link_rbac,
    version::KubernetesVersion,
};
use muster_secrets::pki::file;
use muster_state::record::{Cluster, ClusterSpec, Discovery, ManifestsOutcome};

use super::OperationError;

/// Fills in defaults and checks.
///
/// # Errors
/// The first fault.
pub fn check(spec: &mut ClusterSpec) -> Result<(), OperationError> {
    if let Some(fault) = faults(spec).into_iter().next() {
        return Err(OperationError::invalid(fault.field, fault.problem));
    }
    spec.complete();
    if let Ok(endpoint) = spec.kubernetes.endpoint.parse::<Endpoint>() {
        spec.kubernetes.endpoint = endpoint.to_string();
    }
    Ok(())
}

/// Whether a custodian, not the link, creates a linked cluster's Secrets. That is so if its API
/// server had no admission policies when the cluster was created. An imported cluster gets its
/// rights from its kubeconfig.
pub fn needs_custodian_for_secrets(spec: &ClusterSpec, known: Option<&Cluster>) -> bool {
    match known.filter(|cluster| cluster.initialised) {
        Some(cluster) => cluster.custodian_secrets,
        None => {
            let version = KubernetesVersion::parse(&spec.kubernetes.version);
            spec.is_linked() && version.is_ok_and(|version| !link_rbac::is_possible(&version))
        }
    }
}

/// What an operator should read about a cluster: expiry, unverified discovery, versions beyond
/// those tried.
pub fn warnings(cluster: &Cluster, now_ms: u64) -> Vec<String> {
    const SOON_MS: u64 = muster_secrets::pki::EXPIRES_SOON_MS;
    let mut warnings = Vec::new();
    for ca in &cluster.certificates {
        if ca.not_after_ms <= now_ms {
            warnings.push(format!("{} has expired", ca.name));
        } else if ca.not_after_ms - now_ms < SOON_MS {
            warnings.push(format!("{} expires in {} days", ca.name, (ca.not_after_ms - now_ms) / 86_400_000));
        }
    }
    let authority = cluster.certificates.iter().find(|ca| ca.name == file::CA_CRT);
    let lifetime = certificate_lifetime(&cluster.spec.kubeadm);
    let outlives = |not_after_ms| {
        lifetime.is_some_and(|lifetime| u128::from(now_ms) + lifetime.as_millis() > u128::from(not_after_ms))
    };
    if authority.is_some_and(|ca| outlives(ca.not_after_ms)) {
        warnings.push("certificates that live for certificateValidityPeriod would outlive the authority that signs them, and end with it".into());
    }
    let missing = external_etcd_files(&cluster.spec.kubeadm);
    if let Some(files) = missing.filter(|_| !cluster.keys.contains_key(file::ETCD_CLIENT_KEY)) {
        warnings.push(format!("etcd is outside of the cluster: each control plane must have {files} before it joins"));
    }
    if cluster.custodian_secrets {
        warnings.push(
            "a custodian makes its Secrets, not the link: an API server before Kubernetes 1.30 can't hold the link to its own".into(),
        );
    }
    for pool in cluster.spec.pools.iter().filter(|pool| pool.discovery == Discovery::TokenUnsafe) {
        warnings.push(format!("pool {}: machines join without verifying the CA (unsafeSkipCAVerification)", pool.name));
    }
    warnings.extend(credentials_warning(cluster, now_ms));
    if cluster.manifests().is_some_and(|manifests| matches!(manifests.outcome, ManifestsOutcome::Failed(_))) {
        let name = &cluster.spec.name;
        warnings.push(format!("its manifests could not be applied: `muster describe cluster {name}` says why"));
    }
    if !cluster.workers_only.is_empty() {
        warnings.push(format!("only workers can be added: {}", cluster.workers_only));
    } else if !cluster.keys.contains_key("ca.key") {
        warnings.push(
            "the CA's key is not here (external CA): control planes and kubelets must be signed elsewhere".into(),
        );
    }
    if let Ok((_, Some(warning))) = KubernetesVersion::parse_supported(&cluster.spec.kubernetes.version) {
        warnings.push(warning.to_string());
    }
    warnings
}

/// How long before its expiry a kubeconfig's certificate causes a warning.
const CREDENTIALS_SOON_MS: u64 = 30 * 86_400_000;

fn credentials_warning(cluster: &Cluster, now_ms: u64) -> Option<String> {
    let end_ms = cluster.credentials.as_ref()?.not_after_ms?;
    let fix = format!("bring others with `muster cluster credentials {} --kubeconfig FILE`", cluster.spec.name);
    let left_ms = end_ms.saturating_sub(now_ms);
    match left_ms {
        0 => Some(format!("the kubeconfig's client certificate has expired: {fix}")),
        1..CREDENTIALS_SOON_MS => {
            let hours = left_ms / 3_600_000;
            Some(format!("the kubeconfig's client certificate expires in {} d {} h: {fix}", hours / 24, hours % 24))
        }
        CREDENTIALS_SOON_MS.. => None,
    }
}
