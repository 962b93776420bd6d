//! Detects feature gates that a Kubernetes version does not have. kubeadm rejects unknown kubeadm
//! gates, and other components fail to start with an unknown gate.

use std::collections::BTreeSet;

use muster_model::release::versions::{MinorVersion, Source};

/// Returns an error message if the given kubeadm minor version is known to reject the feature gate.
pub(super) fn unknown_kubeadm_gate_error(name: &str, minor: u32) -> Option<String> {
    if MinorVersion::known(minor).is_none_or(|row| row.source != Source::Code) {
        let since = MinorVersion::first_with(minor, |changes| changes.removed_kubeadm_gates.contains(&name))?;
        return Some(format!("kubeadm removed this feature gate after 1.{}: remove it", since - 1));
    }
    let mut gates = BTreeSet::<&str>::new();
    for row in MinorVersion::up_to(minor) {
        gates.extend(row.changes.added_kubeadm_gates);
        gates.retain(|gate| !row.changes.removed_kubeadm_gates.contains(gate));
    }
    (!gates.contains(name))
        .then(|| format!("kubeadm 1.{minor} has no such feature gate (it has {})", Vec::from_iter(gates).join(", ")))
}

/// Returns an error message if the feature gate was removed in or before the given minor version.
#[must_use]
pub fn removed_gate_error(name: &str, minor: u32) -> Option<String> {
    let since = MinorVersion::first_with(minor, |changes| changes.removed_gates.contains(&name))?;
    Some(format!(
        "this feature gate was removed in Kubernetes 1.{since}, and components fail to start with it: remove it"
    ))
}
