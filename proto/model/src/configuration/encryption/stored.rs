//! Determines which encryption key a value in etcd needs.

use super::{Key, Pattern};

/// The prefix of all encrypted values.
const ENCRYPTED: &str = "k8s:enc:";
/// The directories of the API server's internal records, which are never encrypted.
const INTERNAL_DIRECTORIES: [&str; 3] = ["masterleases", "peerserverleases", "ranges"];
/// The etcd key directories whose names differ from those of the resources stored in them.
const ALIASES: [(&str, &str); 5] = [
    ("controllers", "replicationcontrollers"),
    ("ingress", "ingresses"),
    ("minions", "nodes"),
    ("services/endpoints", "endpoints"),
    ("services/specs", "services"),
];
/// The built-in resources of each API group. This table is needed because their etcd keys do not
/// include the group.
const GROUPS: [(&str, &str); 17] = [
    (
        "",
        "configmaps endpoints events limitranges namespaces nodes persistentvolumeclaims persistentvolumes pods \
         podtemplates replicationcontrollers resourcequotas secrets serviceaccounts services",
    ),
    (
        "admissionregistration.k8s.io",
        "mutatingadmissionpolicies mutatingadmissionpolicybindings mutatingwebhookconfigurations \
         validatingadmissionpolicies validatingadmissionpolicybindings validatingwebhookconfigurations",
    ),
    ("apps", "controllerrevisions daemonsets deployments replicasets statefulsets"),
    ("autoscaling", "horizontalpodautoscalers"),
    ("batch", "cronjobs jobs"),
    ("certificates.k8s.io", "certificatesigningrequests clustertrustbundles podcertificaterequests"),
    ("coordination.k8s.io", "leasecandidates leases"),
    ("discovery.k8s.io", "endpointslices"),
    ("flowcontrol.apiserver.k8s.io", "flowschemas prioritylevelconfigurations"),
    ("internal.apiserver.k8s.io", "storageversions"),
    ("networking.k8s.io", "ingressclasses ingresses ipaddresses networkpolicies servicecidrs"),
    ("node.k8s.io", "runtimeclasses"),
    ("policy", "poddisruptionbudgets"),
    ("rbac.authorization.k8s.io", "clusterrolebindings clusterroles rolebindings roles"),
    ("resource.k8s.io", "deviceclasses resourceclaims resourceclaimtemplates resourceslices"),
    ("scheduling.k8s.io", "priorityclasses"),
    (
        "storage.k8s.io",
        "csidrivers csinodes csistoragecapacities storageclasses volumeattachments volumeattributesclasses",
    ),
];

/// A resource that the API server stores in etcd.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredResource<'a> {
    /// The directory with the resource's objects, below the etcd prefix, such as `services/specs`.
    pub directory: &'a str,
    /// The plural name, such as `services`.
    pub resource: &'a str,
    /// The API group. `None` for a built-in resource that this release of Muster does not know.
    pub group: Option<&'a str>,
}

impl<'a> StoredResource<'a> {
    /// Returns the resource of the object at `path`, an etcd key without the prefix `/registry/`.
    #[must_use]
    pub fn of(path: &'a str) -> Self {
        let first_segments =
            |count: usize| path.match_indices('/').nth(count - 1).map_or(path, |(end, _)| &path[..end]);
        let first = first_segments(1);
        // Custom resources are stored under `GROUP/PLURAL`, and their groups contain a dot.
        let directory = if first.contains('.') || first == "services" { first_segments(2) } else { first };
        if let Some((group, resource)) = directory.split_once('/').filter(|_| first.contains('.')) {
            return Self { directory, resource, group: Some(group) };
        }
        let resource = ALIASES.iter().find(|(alias, _)| *alias == directory).map_or(directory, |(_, name)| *name);
        let group = GROUPS.iter().find(|(_, names)| names.split(' ').any(|name| name == resource));
        Self { directory, resource, group: group.map(|(group, _)| *group) }
    }

    /// Checks whether the resource matches `pattern`. Returns `None` if that depends on an unknown
    /// group.
    fn matches(&self, pattern: &str) -> Option<bool> {
        let Pattern { resource, group } = Pattern::new(pattern);
        if resource != "*" && resource != self.resource {
            return Some(false);
        }
        match self.group {
            _ if group == "*" => Some(true),
            Some(own) => Some(own == group),
            None if group.contains('.') && !group.ends_with(".k8s.io") => Some(false),
            None => None,
        }
    }
}

impl Key {
    /// Returns the prefix of the values that this key has encrypted, or `None` for `identity`.
    #[must_use]
    pub fn stored_prefix(&self) -> Option<String> {
        let Self { provider, name, .. } = self;
        let version = if provider.starts_with("kms") { "" } else { ":v1" };
        (!self.is_identity()).then(|| format!("{ENCRYPTED}{provider}{version}:{name}:"))
    }

    /// Checks whether this key may be configured for `stored`. Returns `true` if in doubt.
    #[must_use]
    pub fn applies_to(&self, stored: &StoredResource<'_>) -> bool {
        !INTERNAL_DIRECTORIES.contains(&stored.directory)
            && stored.matches(&self.resource) != Some(false)
            && !self.except.iter().any(|pattern| stored.matches(pattern) == Some(true))
    }

    /// Checks whether this key is needed to read `value`, which is an object of one of this key's
    /// resources as stored in etcd.
    #[must_use]
    pub fn is_needed_for(&self, value: &[u8]) -> bool {
        match self.stored_prefix() {
            Some(prefix) => value.starts_with(prefix.as_bytes()),
            None => !value.starts_with(ENCRYPTED.as_bytes()),
        }
    }
}
