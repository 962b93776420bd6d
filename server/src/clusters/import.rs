//! Imports an existing cluster from its PKI, a kubeconfig, or both. The cluster's own configuration
//! is authoritative: a spec that contradicts it is rejected.

use muster_kubeadm::{
    config::DEFAULT_CERTIFICATES_DIR,
    import_compatibility::{CompatibilityReport, Survey},
    pin::pins_of_pem,
    version::KubernetesVersion,
};
use muster_model::{KubeadmFields, claim::word};
use muster_secrets::pki::{file, kubeconfig::ClusterLogin};
use muster_state::{
    ClusterId, NodeTokens, Request, State,
    record::{CaCertificate, Certificates, ClusterSpec, Pool, Role},
};

use super::create;
use super::create::{ImportedCluster, PkiFiles, PkiSource};
use crate::{
    context::{OperationError, Server},
    maintenance::cluster_version::FIELD as VERSION,
};

/// A request to import an existing cluster.
pub struct Import {
    /// The cluster spec that the user supplied. If it has no pools, default pools are added that
    /// list the cluster's Nodes.
    pub spec: ClusterSpec,
    /// The cluster's PKI files. May be empty.
    pub files: PkiFiles,
    /// Credentials for the cluster's Kubernetes API.
    pub kubeconfig: Option<ClusterLogin>,
    /// The configuration that was read from the running cluster's Kubernetes API.
    pub found: Option<Survey>,
}

/// A hint that tells the user how to allow control-plane nodes to join an imported cluster that
/// accepts only workers.
const REIMPORT_HINT: &str = "existing control planes can still be adopted. To add new ones, \
     fix the reported problem, then delete the cluster in Muster and import it again, ideally before machines join";
/// The message shown to the user when a cluster is imported without a kubeconfig.
const WITHOUT_KUBECONFIG: &str = "without --kubeconfig, the cluster's settings and Nodes were not imported, \
     and Muster needs ca.key to reach the API. To import them, delete the cluster in Muster and import it \
     with --kubeconfig too";
/// The message shown to the user when a cluster is imported without its private keys.
const WITHOUT_PKI: &str = "without the keys from --pki, Muster can neither remove etcd members nor issue kubeconfigs, \
     and restoring a snapshot needs your own copy of /etc/kubernetes/pki. Adopted control planes still get etcd \
     snapshots, certificate renewals and upgrades";

/// Creates the record of an imported cluster. Returns its ID and messages for the user about the
/// cluster's current state. The messages are not stored.
///
/// # Errors
/// Fails if the cluster was not created by kubeadm, the PKI and kubeconfig do not match, or the
/// spec contradicts the cluster.
pub async fn run(
    server: &Server,
    request: Request,
    import: Import,
) -> Result<(ClusterId, Vec<String>), OperationError> {
    let Import { mut spec, mut files, kubeconfig, found } = import;
    let has_default_pools = spec.pools.is_empty();
    if has_default_pools {
        spec.pools = pools();
    }
    let mut verdict = CompatibilityReport::default();
    let lacks_endpoint = found.as_ref().is_some_and(Survey::lacks_endpoint);
    if let Some(kubeconfig) = &kubeconfig {
        kubeconfig.check_dates(server.store.clock_ms()).map_err(|err| OperationError::invalid("kubeconfig", err))?;
        let found = found.unwrap_or_default();
        if let Some(problem) = found.refusal() {
            return Err(OperationError::invalid("kubeconfig", problem));
        }
        let left_out = merge_cluster_config(&mut spec, kubeconfig, &found)?;
        verdict = assess_control_plane_support(&files, &found, &spec);
        verdict.notes.extend(left_out);
        if has_default_pools {
            verdict.notes.extend(found.list_nodes(&mut spec));
        }
        verdict.notes.extend(found.published_ca_mismatch(&kubeconfig.ca));
        ca(&mut files, kubeconfig)?;
    } else {
        verdict.notes.push(WITHOUT_KUBECONFIG.to_owned());
    }
    if !files.0.contains_key(file::SA_KEY) {
        verdict.notes.push(WITHOUT_PKI.to_owned());
    }
    let CompatibilityReport { workers_only, mut notes } = verdict;
    let name = spec.name.clone();
    notes.extend(server.store.read(|state| shared_ca_note(state, &name, &files)));
    let brought = ImportedCluster { files, kubeconfig, workers_only: workers_only.join("; "), lacks_endpoint };
    let id = create::run(server, request, spec, NodeTokens::default(), PkiSource::Imported(brought)).await?;
    Ok((id, notes))
}

/// Fills in the empty fields of `spec` from the running cluster's configuration, and returns a note
/// for each setting that a cluster file cannot hold. Fails if a field that is set differs from that
/// configuration.
fn merge_cluster_config(
    spec: &mut ClusterSpec,
    kubeconfig: &ClusterLogin,
    found: &Survey,
) -> Result<Vec<String>, OperationError> {
    let mut left_out = Vec::new();
    let differs = |field: &str, own: &str, theirs: &str| {
        OperationError::invalid(field, format!("is {own:?} here, but {theirs:?} in the cluster: omit it"))
    };
    if let Some((written, version)) = found.configuration.as_found().zip(found.cluster_version()) {
        let endpoint = found.endpoint().unwrap_or_default();
        let networking = &written.networking;
        for (field, own, theirs) in [
            (VERSION, &mut spec.kubernetes.version, version),
            ("spec.kubernetes.endpoint", &mut spec.kubernetes.endpoint, &endpoint),
            ("spec.kubernetes.podSubnet", &mut spec.kubernetes.pod_subnet, &networking.pod_subnet),
            ("spec.kubernetes.serviceSubnet", &mut spec.kubernetes.service_subnet, &networking.service_subnet),
            ("spec.kubernetes.dnsDomain", &mut spec.kubernetes.dns_domain, &networking.dns_domain),
        ] {
            if theirs.is_empty() {
                continue;
            }
            if !own.is_empty() && !is_same(own, theirs) {
                return Err(differs(field, own, theirs));
            }
            theirs.clone_into(own);
        }
        if spec.kubeadm != KubeadmFields::default() {
            return Err(OperationError::invalid("spec.kubeadm", "is read from the cluster: omit it"));
        }
        left_out = found.copy_settings(spec);
    }
    let own = &mut spec.kubernetes;
    if own.endpoint.is_empty() {
        // Prefer the published endpoint: a kubeconfig may point at a tunnel that only its owner can
        // use.
        own.endpoint = found.published_endpoint().unwrap_or_else(|| kubeconfig.server.clone());
    }
    if own.version.is_empty() || found.runs_other_release(&own.version) {
        let problem = format!(
            "must be set to the version that the API server runs, {}: the kubeconfig's user can't read it from \
             ConfigMap kubeadm-config",
            word(&found.version)
        );
        return Err(OperationError::invalid(VERSION, problem));
    }
    Ok(left_out)
}

/// Checks whether a value in the spec (`own`) equals the cluster's value (`theirs`). If both are
/// Kubernetes versions, pre-release and build suffixes are ignored.
fn is_same(own: &str, theirs: &str) -> bool {
    let parse = |text| KubernetesVersion::parse(text).ok();
    own == theirs || parse(own).zip(parse(theirs)).is_some_and(|(own, theirs)| own.is_same_release(&theirs))
}

/// Determines whether the imported PKI files are sufficient to add control-plane nodes to the
/// cluster.
fn assess_control_plane_support(files: &PkiFiles, found: &Survey, spec: &ClusterSpec) -> CompatibilityReport {
    let has_keys = files.0.contains_key(file::SA_KEY);
    let mut verdict = found.verdict(has_keys);
    let mut needed = vec![file::FRONT_PROXY_CA_CRT];
    needed.extend((!spec.has_external_etcd()).then_some(file::ETCD_CA_CRT));
    if !has_keys {
        verdict.workers_only.push("the cluster's PKI keys, which a control plane needs, were not imported".into());
        return verdict;
    }
    if let Some(name) = needed.into_iter().find(|name| !files.0.contains_key(*name)) {
        verdict.workers_only.push(format!("the PKI was imported without {name}, which a control plane needs"));
    }
    verdict.workers_only.extend(found.pki_mismatch(&files.0));
    if !verdict.workers_only.is_empty() {
        verdict.notes.push(control_plane_hint(found, spec));
    }
    verdict
}

/// Returns how an imported cluster that accepts only workers can come to accept control planes.
fn control_plane_hint(found: &Survey, spec: &ClusterSpec) -> String {
    let directory = found.configuration.as_found().and_then(|written| written.whole["certificatesDir"].as_str());
    match directory.map(|directory| directory.trim_end_matches('/')) {
        None | Some("" | DEFAULT_CERTIFICATES_DIR) => REIMPORT_HINT.to_owned(),
        Some(_) => format!(
            "to add control planes, adopt all machines, and run `muster cluster convert {}`, which gives them \
             kubeadm's layout (docs/provisioning/kubespray.md)",
            spec.name
        ),
    }
}

/// Returns a note if another cluster in the fleet has the same CA.
fn shared_ca_note(state: &State, name: &str, files: &PkiFiles) -> Option<String> {
    let pins = pins_of_pem(files.0.get(file::CA_CRT)?).ok()?;
    let pins: Vec<String> = pins.iter().map(ToString::to_string).collect();
    let is_same = |ca: &CaCertificate| ca.name == file::CA_CRT && ca.pins.iter().any(|pin| pins.contains(pin));
    let mut others = state.clusters.values().filter(|cluster| cluster.spec.name != name);
    let other = &others.find(|cluster| cluster.certificates.iter().any(is_same))?.spec.name;
    Some(format!(
        "cluster {other} has the same CA: either it is the same cluster, or each trusts the other's administrators \
         and nodes"
    ))
}

/// Checks that the imported `ca.crt` contains the kubeconfig's CA. If `files` has no `ca.crt`, adds
/// the kubeconfig's CA under that name.
fn ca(files: &mut PkiFiles, kubeconfig: &ClusterLogin) -> Result<(), OperationError> {
    let known = files.0.entry(file::CA_CRT.to_owned()).or_insert_with(|| kubeconfig.ca.clone().into_bytes());
    if kubeconfig.trusts_only_cas_in(&String::from_utf8_lossy(known)) {
        return Ok(());
    }
    let problem = "its certificate-authority-data is not in the PKI's ca.crt: they are from different clusters, or it has \
         more CAs than ca.crt. Take admin.conf and the PKI from the same control plane";
    Err(OperationError::invalid("kubeconfig", problem))
}

/// Returns the default pools of an imported cluster: a control-plane pool and a worker pool. Both
/// require manual approval of each machine.
///
/// New control-plane nodes get the PKI directly from Muster, so no keys are uploaded to the
/// cluster.
fn pools() -> Vec<Pool> {
    let pool = |role: Role| Pool {
        certificates: if role == Role::ControlPlane { Certificates::Direct } else { Certificates::default() },
        ..Pool::new(role.word(), role)
    };
    vec![pool(Role::ControlPlane), pool(Role::Worker)]
}

#[cfg(test)]
mod tests;
