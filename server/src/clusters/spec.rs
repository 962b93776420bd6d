//! Validates a cluster's spec and derives warnings for users.

use muster_kubeadm::{
    cluster_spec::faults,
    config::{certificate_lifetime, external_etcd_files},
    cross_field_validation,
    endpoint::Endpoint,
    node_addresses::AddressSelector,
    subnets,
    version::KubernetesVersion,
};
use muster_model::{claim::word, enums::SoftwareSource};
use muster_secrets::pki::file;
use muster_state::{
    ClusterId, State,
    csr::CsrDecision,
    record::{Cluster, ClusterSpec, Discovery, Node, Pool},
};

use crate::{clock::to_timestamp, context::OperationError, maintenance::rollout_plan::format_names};
use muster_kubeadm::controller_rbac;

/// Validates a cluster spec, then fills in defaults and normalises the endpoint.
///
/// # Errors
/// Returns [`OperationError::Invalid`] for the first invalid field.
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

/// Checks that the fields of a spec do not conflict with each other.
///
/// For an initialised cluster, pass its stored spec as `running`. Conflicts that already exist in
/// the stored spec are ignored.
///
/// # Errors
/// Returns [`OperationError::Invalid`] with all conflicts in one message.
pub fn check_cross_field(spec: &ClusterSpec, running: Option<&ClusterSpec>) -> Result<(), OperationError> {
    let refusals = cross_field_validation::refusals(spec, running);
    let Some((first, others)) = refusals.split_first() else { return Ok(()) };
    let all: Vec<String> =
        [first.problem.clone()].into_iter().chain(cross_field_validation::format_faults(others)).collect();
    Err(OperationError::invalid(&first.field, all.join(". ")))
}

/// Returns warnings about a cluster spec's values that conflict with each other. This reads the whole
/// spec, so do not hold the state's lock.
pub fn cross_field_warnings(spec: &ClusterSpec) -> Vec<String> {
    cross_field_validation::format_faults(&cross_field_validation::warnings(spec))
}

/// Returns warnings about a cluster spec's values that conflict with the fleet. An example is a subnet
/// that contains the address of a known machine or Muster server.
pub fn value_warnings(state: &State, spec: &ClusterSpec, id: Option<&ClusterId>) -> Vec<String> {
    let own = || id.into_iter().flat_map(|id| state.nodes_of(id));
    let is_new = !id.and_then(|id| state.clusters.get(id)).is_some_and(|cluster| cluster.initialised);
    // Users who are limited to this cluster must not learn the addresses of other machines.
    let has_own_users =
        id.is_some_and(|id| state.users.values().any(|user| user.scope.clusters().any(|own| own == id)));
    let is_visible = |node| !has_own_users || state.owner_of(node) == id;
    let waiting = is_new.then(|| state.nodes.values().filter(|node| node.placement().is_none() && is_visible(node)));
    // A machine's first address is that of its default route. Later ones may belong to the network
    // plugin.
    let machines = own().chain(waiting.into_iter().flatten());
    let machines = machines.filter_map(|node| node.facts.addresses.first()?.parse().ok());
    let servers = state.servers.values().filter_map(|server| server.address.parse::<Endpoint>().ok()?.address());
    let mut warnings = Vec::new();
    let uses_own_repositories = |pool: &&Pool| {
        pool.install.software == Some(SoftwareSource::Packages) && spec.kubernetes.package_repository.is_none()
    };
    warnings.extend(spec.pools.iter().filter(uses_own_repositories).map(|pool| {
        format!(
            "pool {}: the machines' own repositories must have the Kubernetes packages, because \
             spec.kubernetes.packageRepository is not set",
            pool.name
        )
    }));
    warnings.extend(subnets::node_cidr_shortage(spec, own().count()));
    warnings.extend(topology_warnings(spec, own()));
    warnings.extend(id.and_then(|id| serving_certificate_warning(state, state.clusters.get(id)?, spec)));
    warnings.extend(cross_field_validation::address_overlap_warning(spec, machines.chain(servers)));
    warnings
}

/// Returns a warning that names each node whose kubelet would get no serving certificate, with the `address` to add.
fn serving_certificate_warning(state: &State, cluster: &Cluster, spec: &ClusterSpec) -> Option<String> {
    let requests_certificate = |pool: &Pool| {
        [&pool.kubelet, &spec.kubeadm.kubelet].iter().find_map(|it| it["serverTLSBootstrap"].as_bool()) == Some(true)
    };
    if !spec.csr_approval().is_handled_by_muster() || !spec.pools.iter().any(requests_certificate) {
        return None;
    }
    let (known, selector) = (state.serving_addresses(cluster, spec), AddressSelector::new(spec));
    let named = spec.nodes_by_name();
    let missing_address = |node: &Node| {
        let place = node.placement().filter(|_| !node.has_left())?;
        let pool = spec.pool(&place.pool).filter(|pool| requests_certificate(pool))?;
        let is_declared = named.get(&place.name).is_some_and(|(_, entry)| !entry.address.is_empty());
        let addresses = selector.select(pool, &node.facts.addresses).ok().filter(|_| !is_declared)?;
        let is_approved = addresses.iter().all(|address| known.judge(place, *address) == CsrDecision::Approve);
        let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
        (!is_approved).then(|| format!("{} (address: {})", place.name, addresses.join(",")))
    };
    let names = format_names(state.nodes_of(&cluster.id).filter_map(missing_address))?;
    Some(format!(
        "with serverTLSBootstrap, `kubectl logs` and `exec` fail on nodes whose serving certificate Muster cannot \
         approve; list these in the cluster file with their address: {names}"
    ))
}

/// Returns warnings about the `nodes` that lack the label of the `maintenanceDomain`, or an address for
/// a dual-stack Node.
fn topology_warnings<'a>(spec: &ClusterSpec, nodes: impl Iterator<Item = &'a Node>) -> Vec<String> {
    let (key, selector) = (&spec.maintenance_domain, AddressSelector::new(spec));
    if key.is_empty() && selector.families.len() < 2 {
        return Vec::new();
    }
    let (named, mut unlabelled, mut single_stack) = (spec.nodes_by_name(), Vec::new(), Vec::new());
    for (node, place) in nodes.filter_map(|node| Some((node, node.placement()?))) {
        let (Some(pool), entry) = (spec.pool(&place.pool), named.get(&place.name).map(|(_, it)| it)) else { continue };
        if !(key.is_empty() || pool.labels.contains_key(key) || entry.is_some_and(|it| it.labels.contains_key(key))) {
            unlabelled.push(node.label());
        }
        let lacks_family = |found: Vec<_>| selector.families.len() > 1 && found.len() < 2;
        if entry.is_none_or(|it| it.address.is_empty())
            && selector.select(pool, &node.facts.addresses).is_ok_and(lacks_family)
        {
            single_stack.push(node.label());
        }
    }
    let unlabelled = format_names(unlabelled.into_iter())
        .map(|names| format!("nodes without the label {key} in the cluster file are each maintained alone: {names}"));
    let single_stack = format_names(single_stack.into_iter())
        .map(|names| format!("machines without an address of each IP family become single-stack Nodes: {names}"));
    unlabelled.into_iter().chain(single_stack).collect()
}

/// Returns warnings about a cluster, for example that a CA certificate expires soon or that the
/// Kubernetes version is untested.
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
    let ca = cluster.certificates.iter().find(|ca| ca.name == file::CA_CRT);
    let lifetime = certificate_lifetime(&cluster.spec.kubeadm);
    let outlives = |not_after_ms| {
        lifetime.is_some_and(|lifetime| u128::from(now_ms) + lifetime.as_millis() > u128::from(not_after_ms))
    };
    if ca.is_some_and(|ca| outlives(ca.not_after_ms)) {
        warnings.push(
            "certificateValidityPeriod exceeds the CA's remaining lifetime: certificates will expire with the CA"
                .into(),
        );
    }
    let missing = external_etcd_files(&cluster.spec.kubeadm);
    if let Some(files) = missing.filter(|_| !cluster.keys.contains_key(file::ETCD_CLIENT_KEY)) {
        warnings.push(format!("etcd is external: each control plane must have {files} before it joins"));
    }
    if KubernetesVersion::parse(&cluster.spec.kubernetes.version)
        .is_ok_and(|it| !controller_rbac::supports_admission_policies(&it))
    {
        warnings.push(
            "restricting Muster's writes to Secrets in kube-system by admission policy requires Kubernetes 1.30".into(),
        );
    }
    for pool in cluster.spec.pools.iter().filter(|pool| pool.discovery == Discovery::TokenUnsafe) {
        warnings.push(format!("pool {}: machines join without verifying the CA (unsafeSkipCAVerification)", pool.name));
    }
    for pool in cluster.spec.pools.iter().filter(|pool| pool.firmware_keys) {
        warnings.push(format!(
            "pool {}: root on a machine without a TPM can copy its device key (firmwareKeys)",
            pool.name
        ));
    }
    warnings.extend(shared_cas(cluster));
    warnings.extend(
        cluster.unfinished_rotation().filter(|_| cluster.rolling_rotation().is_none()).map(|why| why.to_string()),
    );
    warnings.extend(credentials_warning(cluster, now_ms));
    if !cluster.configuration.is_changing_endpoint() {
        warnings.extend(cluster.why_endpoint_is_needed().map(|why| why.to_string()));
    }
    if !cluster.workers_only.is_empty() {
        warnings.push(format!("only workers can be added: {}", cluster.workers_only));
    } else if !cluster.keys.contains_key("ca.key") {
        warnings.push(
            "Muster does not have the CA key (external CA): control plane and kubelet certificates must be signed \
             elsewhere"
                .into(),
        );
    }
    warnings.extend(version_warnings(&cluster.spec.kubernetes.version, now_ms));
    warnings
}

/// Returns warnings if Muster has never run the Kubernetes `version`, or if it has reached its end of
/// life at `now_ms`, in Unix milliseconds.
pub fn version_warnings(version: &str, now_ms: u64) -> impl Iterator<Item = String> {
    let end_of_life = to_timestamp(now_ms).and_then(|now| muster_health::end_of_life_warning(version, now));
    KubernetesVersion::support_warning(version).into_iter().chain(end_of_life)
}

/// Returns a warning if a Node that Muster cannot upgrade runs an older kubelet than the API
/// servers.
pub fn unmanaged_kubelet_warning(cluster: &Cluster) -> Option<String> {
    let (name, version) = cluster.health.outdated_unmanaged_node.as_ref()?;
    Some(format!(
        "Nodes that Muster does not manage run older kubelets than the API servers, such as {} on {}: adopt them \
         with `muster node adopt` and upgrade again, or upgrade them by hand",
        word(version),
        word(name)
    ))
}

/// Pairs of CA files that should contain different CAs, each with a description of the risk if they
/// contain the same one.
const SEPARATE: [(&str, &str, &str); 3] = [
    (
        file::CA_CRT,
        file::FRONT_PROXY_CA_CRT,
        "every client certificate can act as the front proxy and impersonate any user, unless \
         requestheader-allowed-names forbids it",
    ),
    (
        file::CA_CRT,
        file::ETCD_CA_CRT,
        "every client of the cluster, including each kubelet, may read and write all of etcd",
    ),
    (file::FRONT_PROXY_CA_CRT, file::ETCD_CA_CRT, "the front proxy may read and write all of etcd"),
];

fn shared_cas(cluster: &Cluster) -> impl Iterator<Item = String> + '_ {
    let pins = |name| cluster.certificates.iter().filter(move |ca| ca.name == name).flat_map(|ca| &ca.pins);
    let shared =
        SEPARATE.into_iter().filter(move |&(one, other, _)| pins(one).any(|pin| pins(other).any(|it| it == pin)));
    shared.map(|(one, other, risk)| format!("{one} and {other} share a CA: {risk}"))
}

/// The remaining lifetime at which Muster starts to warn that a kubeconfig's client certificate
/// will expire, in milliseconds.
const CREDENTIALS_SOON_MS: u64 = 30 * 86_400_000;

fn credentials_warning(cluster: &Cluster, now_ms: u64) -> Option<String> {
    let end_ms = cluster.active_credentials()?.not_after_ms?;
    let fix = format!("replace it with `muster cluster credentials {} --kubeconfig FILE`", cluster.spec.name);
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
