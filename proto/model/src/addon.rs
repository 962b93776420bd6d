//! Add-ons: sets of Kubernetes objects that Muster applies to a cluster, such as its network plugin.
//! See docs/clusters/add-ons.md.

use std::{collections::BTreeSet, fmt};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{check::Faults, drift::Addon, enums::AddonMode, names::check_label};

/// The maximum number of add-ons in a cluster.
pub const ADDONS_MAX: usize = 32;
/// The maximum number of files in an add-on.
pub const FILES_MAX: usize = 64;
/// The maximum number of entries in an add-on's `apiVersions`. Each becomes an argument of `helm`.
const API_VERSIONS_MAX: usize = 256;
/// The namespace of an add-on that names none.
pub const DEFAULT_NAMESPACE: &str = "default";

/// The objects that kubeadm replaces in each upgrade (`phases/addons`), each as an [`ObjectId::key`].
pub const KUBEADM_OBJECTS: [(Addon, [&str; 4]); 4] = [
    (Addon::Proxy, ["apps", "DaemonSet", "kube-system", "kube-proxy"]),
    (Addon::Dns, ["apps", "Deployment", "kube-system", "coredns"]),
    (Addon::Dns, ["", "Service", "kube-system", "kube-dns"]),
    (Addon::Dns, ["rbac.authorization.k8s.io", "ClusterRole", "", "system:coredns"]),
];

/// An add-on in a cluster file. Paths are relative to that file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct AddonSpec {
    /// The name, a DNS-1123 label that is unique in the cluster. It is also a chart's release name.
    pub name: String,
    /// The namespace of the objects that name none. Muster creates it. The default is `default`.
    #[serde(default)]
    pub namespace: String,
    /// The YAML or JSON manifests, in the order in which they are applied.
    #[serde(default)]
    pub files: Vec<String>,
    /// A Helm chart's archive or directory, instead of `files`.
    #[serde(default)]
    pub chart: String,
    /// The chart's values file.
    #[serde(default)]
    pub values: String,
    /// The APIs that the chart sees in addition to those of Kubernetes and of the add-ons' CRDs, such as
    /// `monitoring.coreos.com/v1/ServiceMonitor`.
    #[serde(default)]
    pub api_versions: Vec<String>,
    /// Whether Muster also applies later changes.
    #[serde(default)]
    pub mode: AddonMode,
}

impl AddonSpec {
    /// Returns the effective namespace.
    #[must_use]
    pub fn namespace(&self) -> &str {
        if self.namespace.is_empty() { DEFAULT_NAMESPACE } else { &self.namespace }
    }

    /// Returns the paths that the add-on is read from.
    pub fn paths(&self) -> impl Iterator<Item = &String> {
        self.files.iter().chain([&self.chart, &self.values]).filter(|path| !path.is_empty())
    }
}

/// Validates an API as Helm names it: `[GROUP/]VERSION[/KIND]`.
///
/// # Errors
/// Returns a message with the expected form.
pub fn check_api_version(api: &str) -> Result<(), String> {
    let is_part = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c));
    let is_valid = match api.split('/').collect::<Vec<_>>()[..] {
        [version] | [version @ "v1", _] => version == "v1",
        [_, version] | [_, version, _] => version.starts_with(|c: char| c.is_ascii_lowercase()),
        _ => false,
    };
    if is_valid && api.split('/').all(is_part) {
        return Ok(());
    }
    Err("must be GROUP/VERSION or GROUP/VERSION/KIND, such as monitoring.coreos.com/v1/ServiceMonitor".to_owned())
}

/// Validates the add-ons of a cluster file, and records errors in `faults`.
pub fn check(addons: &[AddonSpec], faults: &mut Faults) {
    if addons.len() > ADDONS_MAX {
        return faults.add("spec.addons", format!("must list at most {ADDONS_MAX} add-ons"));
    }
    let mut names = BTreeSet::new();
    for (at, addon) in addons.iter().enumerate() {
        let field = format!("spec.addons[{at}]");
        faults.check(&format!("{field}.name"), check_label(&addon.name));
        faults.check_unique(&format!("{field}.name"), &addon.name, &mut names, "add-on");
        faults.check(&format!("{field}.namespace"), check_label(addon.namespace()));
        if addon.files.is_empty() == addon.chart.is_empty() {
            faults.add(&field, "needs either files or a chart");
        } else if addon.files.len() > FILES_MAX {
            faults.add(&format!("{field}.files"), format!("must list at most {FILES_MAX} files"));
        } else if addon.chart.is_empty() && !addon.values.is_empty() {
            faults.add(&format!("{field}.values"), "applies only to a chart: remove this field");
        } else if addon.chart.is_empty() && !addon.api_versions.is_empty() {
            faults.add(&format!("{field}.apiVersions"), "applies only to a chart: remove this field");
        } else if addon.api_versions.len() > API_VERSIONS_MAX {
            faults.add(&format!("{field}.apiVersions"), format!("must list at most {API_VERSIONS_MAX} APIs"));
        } else {
            for (index, api) in addon.api_versions.iter().enumerate() {
                faults.check(&format!("{field}.apiVersions[{index}]"), check_api_version(api));
            }
        }
        if addon.paths().any(|path| path.contains("://")) {
            faults.add(&field, "URLs are not supported: download the file or the chart, and use its local path");
        }
    }
}

/// The identity of a Kubernetes object.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ObjectId {
    /// The group and version, such as `apps/v1`.
    pub api_version: String,
    /// The kind, such as `DaemonSet`.
    pub kind: String,
    /// The namespace. Empty if the kind is known to be cluster-scoped.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl ObjectId {
    /// Returns the API group, which is empty for the core group.
    #[must_use]
    pub fn group(&self) -> &str {
        self.api_version.split_once('/').map_or("", |(group, _)| group)
    }

    /// Returns a value that is equal for the same object in all API versions.
    #[must_use]
    pub fn key(&self) -> [&str; 4] {
        [self.group(), &self.kind, &self.namespace, &self.name]
    }

    /// Checks whether this is one of the objects of kube-proxy and CoreDNS that kubeadm replaces in each
    /// upgrade.
    #[must_use]
    pub fn is_replaced_by_kubeadm(&self) -> bool {
        KUBEADM_OBJECTS.iter().any(|(_, key)| *key == self.key())
    }
}

/// Formats the identity, such as `DaemonSet kube-system/kube-proxy`.
impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.namespace.is_empty() { "" } else { "/" };
        write!(f, "{} {}{separator}{}", self.kind, self.namespace, self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn api_versions_need_a_chart_and_a_version() {
        let fields = |chart: &str, apis: &[&str]| {
            let files = Vec::from_iter(chart.is_empty().then(|| "a.yaml".to_owned()));
            let api_versions = apis.iter().map(|api| (*api).to_owned()).collect();
            let addon = AddonSpec { name: "a".into(), chart: chart.into(), files, api_versions, ..Default::default() };
            let mut faults = Faults::default();
            check(&[addon], &mut faults);
            Vec::from_iter(faults.0.into_iter().map(|fault| fault.field))
        };
        assert!(fields("chart", &["a.org/v1", "a.org/v1beta1/Pool", "v1/Pod"]).is_empty());
        assert_eq!(fields("", &["a.org/v1"]), ["spec.addons[0].apiVersions"]);
        for api in ["a.org", "a.org/Pool", "a.org/v1/", "a.org/v1,b.org/v1", "a/v1/Pool/status"] {
            assert_eq!(fields("chart", &[api]), ["spec.addons[0].apiVersions[0]"], "{api}");
        }
    }
}
