//! Imports an existing cluster from its PKI, a kubeconfig, or both. The cluster's own configuration
//! is authoritative; a spec that contradicts it is refused.

use muster_kubeadm::{
    cluster_configuration::ClusterConfiguration, config::has_feature_gate, version::KubernetesVersion,
};
use muster_secrets::pki::{file, kubeconfig::Kubeconfig};
use muster_state::{
    ClusterId, NodeTokens, Request,
    record::{Access, Certificates, ClusterSpec, Pool, Role},
};

use super::{
    OperationError, Server,
    create_cluster::{self, Brought, Pki, PkiFiles},
};

/// What an operator brings.
pub struct Import {
    /// What was written. Without pools, there are two: one of control planes, where those can be
    /// added, and one of workers.
    pub spec: ClusterSpec,
    /// The PKI, or nothing.
    pub files: PkiFiles,
    /// The way to the cluster's API.
    pub kubeconfig: Option<Kubeconfig>,
    /// What the cluster says of itself, if it was asked and lets its configuration be read.
    pub found: Option<ClusterConfiguration>,
}

/// Creates the record.
///
/// # Errors
/// If what was brought does not fit together, or the cluster says otherwise.
pub async fn run(server: &Server, request: Request, import: Import) -> Result<ClusterId, OperationError> {
    let Import { mut spec, mut files, kubeconfig, found } = import;
    let mut workers_only = String::new();
    if let Some(kubeconfig) = &kubeconfig {
        kubeconfig.check_dates(server.ledger.clock_ms()).map_err(|err| OperationError::invalid("kubeconfig", err))?;
        settle(&mut spec, kubeconfig, found.as_ref())?;
        workers_only = why_workers_only(&files, found.as_ref());
        authority(&mut files, kubeconfig)?;
        spec.kubernetes.access.get_or_insert(Access::Linked);
    }
    if spec.pools.is_empty() {
        spec.pools = pools(workers_only.is_empty());
    }
    let brought = Brought { files, kubeconfig, workers_only };
    create_cluster::run(server, request, spec, NodeTokens::default(), Pki::Imported(brought)).await
}

/// Fills in missing fields from the cluster's configuration, and refuses fields that contradict it.
fn settle(
    spec: &mut ClusterSpec,
    kubeconfig: &Kubeconfig,
    found: Option<&ClusterConfiguration>,
) -> Result<(), OperationError> {
    if let Some(found) = found {
        let endpoint = found.endpoint().unwrap_or_default();
        let networking = &found.networking;
        for (field, own, theirs) in [
            ("spec.kubernetes.version", &mut spec.kubernetes.version, &found.kubernetes_version),
            ("spec.kubernetes.endpoint", &mut spec.kubernetes.endpoint, &endpoint),
            ("spec.kubernetes.podSubnet", &mut spec.kubernetes.pod_subnet, &networking.pod_subnet),
            ("spec.kubernetes.serviceSubnet", &mut spec.kubernetes.service_subnet, &networking.service_subnet),
            ("spec.kubernetes.dnsDomain", &mut spec.kubernetes.dns_domain, &networking.dns_domain),
        ] {
            if theirs.is_empty() || is_same(own, theirs) {
                continue;
            }
            if !own.is_empty() {
                let problem = format!("is {own:?} here, but the cluster itself says {theirs:?}: leave it out");
                return Err(OperationError::invalid(field, problem));
            }
            own.clone_from(theirs);
        }
        if !found.etcd.external.is_null() && spec.kubeadm.cluster["etcd"].is_null() {
            spec.kubeadm.cluster["etcd"] = serde_json::json!({ "external": found.etcd.external });
        }
        feature_gates(spec, found);
    }
    if spec.kubernetes.endpoint.is_empty() {
        spec.kubernetes.endpoint.clone_from(&kubeconfig.server);
    }
    if spec.kubernetes.version.is_empty() {
        let problem = "is needed: the kubeconfig's user can't read it from the cluster (ConfigMap kubeadm-config)";
        return Err(OperationError::invalid("spec.kubernetes.version", problem));
    }
    Ok(())
}

/// Copies the cluster's kubeadm feature gates, which decide how its control planes join. Gates that
/// its version no longer knows are ignored.
fn feature_gates(spec: &mut ClusterSpec, found: &ClusterConfiguration) {
    let Ok(version) = KubernetesVersion::parse(&spec.kubernetes.version) else { return };
    for (name, is_on) in found.feature_gates.iter().filter(|(name, _)| has_feature_gate(&version, name)) {
        if spec.kubeadm.feature_gate(name).is_none() {
            spec.kubeadm.cluster["featureGates"][name] = (*is_on).into();
        }
    }
}

fn is_same(own: &str, theirs: &str) -> bool {
    let parsed = [own, theirs].map(|text| KubernetesVersion::parse(text).ok());
    own == theirs || (parsed[0].is_some() && parsed[0] == parsed[1])
}

fn why_workers_only(files: &PkiFiles, found: Option<&ClusterConfiguration>) -> String {
    if found.is_some_and(|found| found.endpoint().is_none()) {
        "the cluster has no controlPlaneEndpoint, without which kubeadm adds no control plane to it".into()
    } else if !files.0.contains_key(file::SA_KEY) {
        "the keys of its PKI were not brought in, which a control plane needs".into()
    } else {
        String::new()
    }
}

/// Checks that the kubeconfig's CA is in the PKI's `ca.crt`. Without that file, the kubeconfig's CA
/// is used.
fn authority(files: &mut PkiFiles, kubeconfig: &Kubeconfig) -> Result<(), OperationError> {
    let known = files.0.entry(file::CA_CRT.to_owned()).or_insert_with(|| kubeconfig.authority.clone().into_bytes());
    if kubeconfig.is_of(&String::from_utf8_lossy(known)) {
        return Ok(());
    }
    let problem = "its certificate-authority-data is not in the PKI's ca.crt: the two are of different clusters";
    Err(OperationError::invalid("kubeconfig", problem))
}

/// The default pools of an imported cluster. An operator approves every machine. Control planes get
/// the PKI over their stream, so that no further copy of the keys is stored in the cluster.
fn pools(control_planes: bool) -> Vec<Pool> {
    let pool = |role: Role| Pool {
        certificates: if role == Role::ControlPlane { Certificates::Direct } else { Certificates::default() },
        ..Pool::new(role.word(), role)
    };
    let control_planes = control_planes.then(|| pool(Role::ControlPlane));
    control_planes.into_iter().chain([pool(Role::Worker)]).collect()
}

#[cfg(test)]
mod tests;
