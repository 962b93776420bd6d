//! Gates on a cluster's own objects, such as the volumes of a storage system (docs/clusters/protect-storage.md).
//!
//! `muster-kubeadm` checks and evaluates their expressions, so that the agent needs no CEL interpreter.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    ClusterSpec,
    check::Faults,
    is_default,
    names::{check_label, check_subdomain},
};

/// The maximum number of different gates in a cluster. Each costs at least one list request in every reading.
pub const OBJECT_GATES_MAX: usize = 8;

/// A condition on all objects of one resource. It holds if there is at least one object, and each satisfies it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ObjectGate {
    /// The resource's plural name and API group, such as `volumes.longhorn.io`.
    pub resource: String,
    /// The namespace of the objects. If empty, the objects of all namespaces count.
    #[serde(default, skip_serializing_if = "is_default")]
    pub namespace: String,
    /// The CEL expression that must be true for each object, such as `status.robustness == 'healthy'`.
    pub all: String,
}

impl ObjectGate {
    /// Returns the resource's plural name, and its API group. The core group is empty.
    #[must_use]
    pub fn plural_and_group(&self) -> (&str, &str) {
        self.resource.split_once('.').unwrap_or((&self.resource, ""))
    }

    pub(super) fn check(&self, field: &str, faults: &mut Faults) {
        // The name goes into a path and an RBAC rule, so it must be neither a wildcard nor a subresource.
        faults.check(&format!("{field}.resource"), check_subdomain(&self.resource));
        if self.plural_and_group().0 == "secrets" {
            faults.add(&format!("{field}.resource"), "a gate cannot read Secrets: name another resource");
        }
        if !self.namespace.is_empty() {
            faults.check(&format!("{field}.namespace"), check_label(&self.namespace));
        }
    }
}

impl ClusterSpec {
    /// Returns the different gates of all pools.
    #[must_use]
    pub fn object_gates(&self) -> BTreeSet<&ObjectGate> {
        self.pools.iter().flat_map(|pool| &pool.health_gate.objects).collect()
    }

    /// Returns the resources that the gates read, each as its plural name and API group.
    #[must_use]
    pub fn gated_resources(&self) -> BTreeSet<(String, String)> {
        let names = self.object_gates().into_iter().map(ObjectGate::plural_and_group);
        names.map(|(plural, group)| (plural.to_owned(), group.to_owned())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gate_names_one_resource_that_is_not_secrets() {
        let is_accepted = |resource: &str| {
            let mut faults = Faults::default();
            let gate = ObjectGate { resource: resource.to_owned(), namespace: String::new(), all: "true".to_owned() };
            gate.check("gate", &mut faults);
            faults.0.is_empty()
        };
        assert_eq!(["volumes.longhorn.io", "persistentvolumes"].map(is_accepted), [true; 2]);
        assert_eq!(["secrets", "secrets.", "Secrets", "*", "*.apps", "nodes/proxy", ""].map(is_accepted), [false; 7]);
    }
}
