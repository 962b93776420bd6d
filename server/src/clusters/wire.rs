//! Parses cluster specs and renders clusters for the admin API.

pub mod condition;
pub mod etcd;

use muster_kubeadm::cross_field_validation::check_node_name;
use muster_proto::admin::v1::{
    CertificateExpiry, Cluster as Wire, ClusterCredentials, ClusterSpec as WireSpec, EtcdMajority,
};
use muster_proto::cluster::v1::Kubernetes as WireKubernetes;
use muster_secrets::pki::file::CA_CRT;
use muster_state::{
    ClusterId, NodeName, Refusal, State,
    limits::POOLS_MAX,
    record::{Cluster, ClusterSpec, Credentials, Node, Role},
};

use super::spec;
use crate::api::wire::{count, time::timestamp};
use crate::store::StateStore;
use crate::{certificate_renewal, etcd_backup, maintenance};
use crate::{context::OperationError, maintenance::cluster_version};

/// Parses a cluster spec from a request. Checks that depend on Kubernetes or on other records run
/// later.
pub fn parse_spec(wire: Option<WireSpec>) -> Result<ClusterSpec, OperationError> {
    let wire = wire.filter(|spec| *spec != WireSpec::default());
    // Some checks are repeated for each pool.
    if wire.as_ref().is_some_and(|spec| spec.pools.len() > POOLS_MAX) {
        return Err(OperationError::invalid("spec.pools", format!("exceeds the limit of {POOLS_MAX} pools")));
    }
    let json = wire.ok_or_else(|| OperationError::invalid("spec", "is required"))?.to_json();
    let spec = ClusterSpec::from_value(json).map_err(|fault| OperationError::invalid(fault.field, fault.problem))?;
    // An imported cluster's stored feature gates are merged into these before the spec is checked.
    let gates = &spec.kubeadm.cluster["featureGates"];
    if !gates.is_null() && !gates.is_object() {
        return Err(OperationError::invalid(
            "spec.kubeadm.cluster.featureGates",
            "must be a mapping of names to values",
        ));
    }
    Ok(spec)
}

/// Parses and validates a node name. Errors refer to the request field `field`.
pub fn parse_node_name(field: &str, text: &str) -> Result<NodeName, OperationError> {
    let checked = NodeName::parse(text).and_then(|name| check_node_name(&name).map(|()| name));
    checked.map_err(|problem| OperationError::invalid(field, problem))
}

/// Reads a cluster as [`render`] does, but converts its spec outside the state's lock.
///
/// # Errors
/// Returns [`Refusal::NotFound`] if the cluster does not exist.
pub fn read(store: &StateStore, id: &ClusterId) -> Result<Wire, Refusal> {
    let now_ms = store.now_ms();
    let found = store.read(|state| state.cluster(id).map(|it| (render_status(state, it, now_ms), it.spec.clone())));
    found.map(|(status, spec)| with_spec(status, &spec))
}

/// Converts a cluster to its API message. The message never contains private keys, even in
/// encrypted form.
pub fn render(state: &State, cluster: &Cluster, now_ms: u64) -> Wire {
    with_spec(render_status(state, cluster, now_ms), &cluster.spec)
}

/// Renders what [`muster_health::FleetView`] needs of a cluster.
pub fn for_verdict(state: &State, cluster: &Cluster, now_ms: u64) -> Wire {
    let (version, endpoint) = (cluster.spec.kubernetes.version.clone(), cluster.spec.kubernetes.endpoint.clone());
    let kubernetes = Some(WireKubernetes { version, endpoint, ..WireKubernetes::default() });
    let spec = WireSpec { name: cluster.spec.name.clone(), kubernetes, ..WireSpec::default() };
    let mut wire = Wire { spec: Some(spec), ..render_status(state, cluster, now_ms) };
    // The verdict would attribute the failure to a running rollout.
    if cluster.maintenance.running().is_none()
        && wire.maintenance.as_ref().is_none_or(|it| it.stopped.is_none())
        && let Some(work) = crate::operations::wire::stopped_alone(state, cluster, now_ms)
    {
        wire.maintenance.get_or_insert_default().stopped = Some(work);
    }
    wire
}

fn with_spec(status: Wire, spec: &ClusterSpec) -> Wire {
    let warnings = [spec::cross_field_warnings(spec), status.warnings].concat();
    Wire { spec: Some(spec.into()), warnings, ..status }
}

fn render_status(state: &State, cluster: &Cluster, now_ms: u64) -> Wire {
    let ca = cluster.certificates.iter().find(|certificate| certificate.name == CA_CRT);
    let expiry = cluster.certificates.iter().map(|certificate| CertificateExpiry {
        name: certificate.name.clone(),
        not_after: timestamp(certificate.not_after_ms),
    });
    let of_values = spec::value_warnings(state, &cluster.spec, Some(&cluster.id));
    let warnings = spec::warnings(cluster, now_ms).into_iter().chain(of_values);
    Wire {
        id: cluster.id.to_string(),
        spec: None,
        running_version: cluster_version::observed(cluster).map(|it| it.to_string()).unwrap_or_default(),
        revision: cluster.revision,
        resource_version: super::api::apply::resource_version(cluster),
        origin: cluster.origin.to_string(),
        ca_pins: ca.map(|ca| ca.pins.clone()).unwrap_or_default(),
        ca_certificate_pem: ca.map(|ca| ca.pem.clone()).unwrap_or_default(),
        certificates: expiry.collect(),
        created: timestamp(cluster.created_ms),
        conditions: condition::of_cluster(state, cluster, now_ms),
        api_server_versions: cluster.health.api_server_versions.clone(),
        initialised: cluster.initialised,
        control_planes_ready: nodes(state, cluster, Role::ControlPlane, Node::counts_as_ready),
        control_planes_disconnected: nodes(state, cluster, Role::ControlPlane, |node| node.disconnection().is_some()),
        control_planes_desired: desired_count(state, cluster, Role::ControlPlane),
        workers_ready: nodes(state, cluster, Role::Worker, Node::counts_as_ready),
        workers_disconnected: nodes(state, cluster, Role::Worker, |node| node.disconnection().is_some()),
        workers_desired: desired_count(state, cluster, Role::Worker),
        warnings: warnings
            .chain(cluster_version::spec_lag_warning(cluster))
            .chain(spec::unmanaged_kubelet_warning(cluster))
            .chain(maintenance::wire::skipped(state, cluster))
            .chain(maintenance::wire::outdated_runtimes(state, cluster))
            .chain(state.probe_warning(cluster).map(|warning| warning.to_string()))
            .collect(),
        cluster_info: match cluster.link.as_ref().and_then(|link| link.cluster_info_public) {
            Some(true) => "public".into(),
            Some(false) => "closed".into(),
            None => String::new(),
        },
        etcd: cluster.etcd.as_ref().map(etcd::render),
        user_bindings_failed: cluster.user_bindings == Some(muster_state::users::bindings::BoundUsers::FAILED),
        etcd_majority: state.etcd_majority(cluster).map(|majority| EtcdMajority {
            domain: format!("{}={}", cluster.spec.maintenance_domain, majority.domain),
            nodes: majority.nodes,
            voters: count(majority.voters),
        }),
        credentials: cluster.active_credentials().map(credentials),
        needs_muster_for_renewals: cluster.needs_muster_for_renewals(),
        renewals_restored: false,
        spec_with_local_changes: None,
        workers_only: cluster.workers_only.clone(),
        addons: cluster.addons.iter().map(|addon| crate::addons::wire::render(state, cluster, addon)).collect(),
        issues_certificates: cluster.issues_certificates(),
        configuration: cluster.initialised.then(|| maintenance::wire::configuration(state, cluster)),
        maintenance: maintenance::wire::of_cluster(state, cluster, now_ms),
        control_plane_certificates: certificate_renewal::wire::render(state, cluster, now_ms),
        restore: crate::restore::wire::status(state, cluster, now_ms),
        snapshots: etcd_backup::wire::render_all(state, cluster),
    }
}

/// Converts an imported cluster's stored credentials to their API message: the API server address,
/// user and expiry, but no secret.
fn credentials(stored: &Credentials) -> ClusterCredentials {
    let not_after = stored.not_after_ms.and_then(timestamp);
    ClusterCredentials { server: stored.server.clone(), user: stored.user.clone(), not_after }
}

fn nodes(state: &State, cluster: &Cluster, role: Role, counts: fn(&Node) -> bool) -> u32 {
    let of_role =
        state.nodes_of(&cluster.id).filter(|node| node.placement().is_some_and(|placement| placement.role == role));
    count(of_role.filter(|node| counts(node)).count())
}

/// Returns the desired number of nodes with `role`. Each pool contributes its `count` or the number
/// of nodes that it lists by name, whichever is larger. Without a `count`, all of its joined nodes
/// that are not being removed are desired.
fn desired_count(state: &State, cluster: &Cluster, role: Role) -> u32 {
    let of_pool = |pool: &muster_model::Pool| {
        let stays = |node: &&Node| {
            node.placement().is_some_and(|place| place.pool == pool.name)
                && node.has_joined()
                && node.maintenance.removal.is_none()
        };
        let wanted = if pool.count > 0 { pool.count } else { count(state.nodes_of(&cluster.id).filter(stays).count()) };
        wanted.max(count(pool.nodes.len()))
    };
    cluster.spec.pools.iter().filter(|pool| pool.role == role).map(of_pool).fold(0, u32::saturating_add)
}

#[cfg(test)]
mod tests;
