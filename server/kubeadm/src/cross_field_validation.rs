//! Cross-field validation of a cluster spec: finds values that are valid on their own but conflict
//! with each other.
//!
//! `kubeadm config validate` misses most of these conflicts. They show up later, when a component
//! fails to start or Pods have no network.
//!
//! The checks run only before a spec is stored. Adding a check cannot break an existing cluster,
//! because problems that are already in the stored spec are only warnings.

mod components;
mod kubelet;
mod networks;
mod nodes;
#[cfg(test)]
mod regression_tests;
mod values;

use std::{cell::LazyCell, collections::BTreeSet};

use muster_model::{ClusterSpec, Fault, KubeadmFields};

pub use networks::{address_overlap_warning, unusable_address};
pub use nodes::check_node_name;

use crate::{
    cluster_spec::kubelet_fields,
    config::unknown_fields,
    node_specific_flags::{self, ClusterHosts},
    version::KubernetesVersion,
};

/// The severity of a validation problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Severity {
    /// The configuration can't work and is rejected.
    Refused,
    /// The problem is an error before `kubeadm init`, while the cluster's subnets can still be
    /// changed. Afterwards it is only a warning.
    ErrorBeforeInit,
    /// Only a warning, because the value may be intentional.
    Warning,
}

#[derive(Debug, Default)]
struct Findings(Vec<(Severity, Fault)>);

impl Findings {
    /// Records a validation problem for `field`, a path relative to `spec:` in the cluster file.
    fn add(&mut self, severity: Severity, field: &str, problem: impl Into<String>) {
        self.0.push((severity, Fault { field: format!("spec.{field}"), problem: problem.into() }));
    }

    /// Records a validation error for the field at `path`, which is relative to `kubeadm:` in the
    /// cluster file.
    fn refuse(&mut self, path: &str, problem: impl Into<String>) {
        self.add(Severity::Refused, &format!("kubeadm.{path}"), problem);
    }

    /// Records a validation warning for the field at `path`, which is relative to `kubeadm:` in the
    /// cluster file.
    fn warn(&mut self, path: &str, problem: impl Into<String>) {
        self.add(Severity::Warning, &format!("kubeadm.{path}"), problem);
    }
}

fn findings(spec: &ClusterSpec) -> Vec<(Severity, Fault)> {
    let mut found = Findings::default();
    networks::check(spec, &mut found);
    nodes::check(spec, &mut found);
    let hosts = LazyCell::new(|| known(spec));
    check_values((&spec.kubeadm, &spec.kubernetes.version), &|| &hosts, &mut found);
    components::check(spec, &mut found);
    kubelet::check(spec, &mut found);
    check_pool_kubelets(spec, &|| &hosts, &mut found);
    found.0
}

/// Finds node-specific values, invalid values, and fields that Muster cannot validate.
fn check_values<'a>(
    (fields, version): (&KubeadmFields, &str),
    hosts: &dyn Fn() -> &'a ClusterHosts,
    found: &mut Findings,
) {
    if fields.trees().iter().all(|(_, tree)| tree.is_null()) {
        return;
    }
    for one in node_specific_flags::find(fields, hosts()) {
        let severity = if one.is_certain { Severity::Refused } else { Severity::Warning };
        found.add(severity, &format!("kubeadm.{}", one.path), one.reason);
    }
    values::check(fields, found);
    if let Ok(version) = KubernetesVersion::parse(version) {
        unknown_fields(&version, fields).into_iter().for_each(|field| found.warn(&field.path, field.reason));
    }
}

/// Validates each pool's effective kubelet settings. Records only the problems that the pool's
/// overrides introduce.
fn check_pool_kubelets<'a>(spec: &ClusterSpec, hosts: &dyn Fn() -> &'a ClusterHosts, found: &mut Findings) {
    let mut effective = None;
    let general: BTreeSet<_> = found.0.iter().map(|(_, it)| (it.field.clone(), it.problem.clone())).collect();
    for (at, pool) in spec.pools.iter().enumerate().filter(|(_, pool)| pool.kubelet.is_object()) {
        let effective = effective.get_or_insert_with(|| spec.clone());
        effective.kubeadm.kubelet = kubelet_fields(spec, pool);
        let mut own = Findings::default();
        // Only findings about the kubelet's fields are used.
        let fields = KubeadmFields { kubelet: effective.kubeadm.kubelet.clone(), ..KubeadmFields::default() };
        check_values((&fields, &spec.kubernetes.version), hosts, &mut own);
        kubelet::check(effective, &mut own);
        own.0.retain(|(_, it)| !general.contains(&(it.field.clone(), it.problem.clone())));
        for (severity, Fault { field, problem }) in own.0 {
            if let Some(rest) = field.strip_prefix("spec.kubeadm.kubelet") {
                found.add(severity, &format!("pools[{at}].kubelet{rest}"), problem);
            }
        }
    }
}

/// Collects the node names, node addresses and endpoint host from a spec.
pub(crate) fn known(spec: &ClusterSpec) -> ClusterHosts {
    let nodes = spec.named_nodes().map(|(_, node)| {
        node.address.split(',').chain([node.name.as_str()]).map(str::to_owned).collect::<Vec<String>>()
    });
    ClusterHosts::new(nodes.collect(), spec.endpoint_host().to_owned())
}

/// Returns the cross-field validation errors in `spec`.
///
/// When updating a running cluster, pass its stored spec as `running`. Errors that the stored spec
/// already has are then ignored.
#[must_use]
pub fn refusals(spec: &ClusterSpec, running: Option<&ClusterSpec>) -> Vec<Fault> {
    // List entries may be reordered, so ignore their indices.
    let key = |fault: &Fault| (fault.field.replace(|c: char| c.is_ascii_digit(), ""), fault.problem.clone());
    let before: BTreeSet<_> = running.map(findings).unwrap_or_default().iter().map(|(_, fault)| key(fault)).collect();
    let is_refused = |(severity, fault): &(Severity, Fault)| match severity {
        Severity::Refused => !before.contains(&key(fault)),
        Severity::ErrorBeforeInit => running.is_none(),
        Severity::Warning => false,
    };
    findings(spec).into_iter().filter(is_refused).map(|(_, fault)| fault).collect()
}

/// Returns all cross-field findings for a spec, both errors and warnings.
#[must_use]
pub fn warnings(spec: &ClusterSpec) -> Vec<Fault> {
    findings(spec).into_iter().map(|(_, fault)| fault).collect()
}

/// The maximum number of validation problems listed in one message.
const SHOWN_MAX: usize = 10;

/// Formats the first 10 validation problems as messages, followed by a count of the rest.
#[must_use]
pub fn format_faults(faults: &[Fault]) -> Vec<String> {
    let more = (faults.len() > SHOWN_MAX).then(|| format!("and {} more", faults.len() - SHOWN_MAX));
    faults.iter().take(SHOWN_MAX).map(ToString::to_string).chain(more).collect()
}
