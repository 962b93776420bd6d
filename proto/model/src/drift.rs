//! Settings that `kubeadm upgrade` reverts and that Muster then restores. See
//! docs/concepts/drift-correction.md.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{ClusterSpec, Labelling, Relabel};

/// The ClusterRoleBinding that auto-approves the initial CSR of any token in kubeadm's bootstrap
/// group (kubeadm cmd/phases/bootstraptoken/node).
pub const APPROVES_TOKENS: &str = "kubeadm:node-autoapprove-bootstrap";
/// The ClusterRoleBinding that auto-approves kubelet certificate renewals.
pub const APPROVES_RENEWALS: &str = "kubeadm:node-autoapprove-certificate-rotation";
/// The RoleBinding in `kube-public` that allows anonymous access to `cluster-info`.
pub const OPENS_CLUSTER_INFO: &str = "kubeadm:bootstrap-signer-clusterinfo";

/// The name of the [preflight check](crate::facts::Finding::check) that fails when kubeadm has
/// removed a trusted CA certificate from a kubeconfig.
pub const CA_LOST: &str = "CaLost";

/// Substrings of the keys of startup taints, such as `node.cilium.io/agent-not-ready`. A controller
/// removes these taints once a new Node is ready.
const STARTUP_TAINT_KEYWORDS: [&str; 4] = ["not-ready", "uninitialized", "startup", "readiness"];

/// An add-on that kubeadm installs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::Display, strum::EnumString)]
pub enum Addon {
    /// kube-proxy.
    Proxy,
    /// CoreDNS.
    Dns,
}

/// The names under which kubeadm, Kubespray and the CoreDNS chart install the cluster's DNS in `kube-system`. They are
/// the names of its Service, and the values of its label `k8s-app`.
pub const DNS_NAMES: [&str; 2] = ["kube-dns", "coredns"];

/// Returns the tool that has installed an add-on's workload instead of kubeadm, given the object's field managers.
/// `kubeadm upgrade` would replace such an object with its own.
#[must_use]
pub fn foreign_installer<'a>(managers: &[&'a str]) -> Option<&'a str> {
    // A manager is named after its binary, which installers may extend with a version.
    let is_kubeadms = managers.iter().any(|manager| manager.starts_with("kubeadm"));
    managers.iter().copied().find(|manager| !is_kubeadms && *manager != "kube-controller-manager")
}

impl Addon {
    /// Returns the name used for the add-on's kubeadm phase and its Kubernetes objects.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Proxy => "kube-proxy",
            Self::Dns => "coredns",
        }
    }

    /// Returns the add-on's field name in `ClusterConfiguration`.
    pub const fn field(self) -> &'static str {
        match self {
            Self::Proxy => "proxy",
            Self::Dns => "dns",
        }
    }
}

/// The cluster-wide settings that drift correction enforces through the Kubernetes API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterSettings {
    /// Whether kubeadm's two ClusterRoleBindings that auto-approve kubelet CSRs must stay disabled.
    pub no_approvals: bool,
    /// Whether anonymous access to `cluster-info` must stay disabled.
    pub closed: bool,
    /// The add-ons that `kubeadm init` skipped.
    pub excluded: Vec<Addon>,
    /// Whether an API server has changed version since the last drift check. If true, Muster may
    /// delete the add-ons in `excluded`, because `kubeadm upgrade` may have installed them.
    pub upgraded: bool,
}

impl ClusterSpec {
    /// Returns the add-ons that the cluster file skips or disables.
    pub fn excluded(&self) -> Vec<Addon> {
        let skipped = self.kubeadm.init["skipPhases"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let is_left_out = |addon: &Addon| {
            skipped.clone().any(|phase| phase == "addon" || phase.strip_prefix("addon/") == Some(addon.name()))
                || self.kubeadm.cluster[addon.field()]["disabled"] == true
        };
        [Addon::Proxy, Addon::Dns].into_iter().filter(is_left_out).collect()
    }
}

impl Labelling {
    /// Returns a [`Relabel`] request that restores these labels and taints on Nodes, or `None` if
    /// there is nothing to restore. The request's list of Nodes is empty, and the caller must fill
    /// it in.
    ///
    /// `NoExecute` taints and startup taints, such as `node.cilium.io/agent-not-ready`, are never
    /// restored.
    pub fn restoring(&self) -> Option<Relabel> {
        let stays_off = |taint: &&String| {
            let key = taint.split(['=', ':']).next().unwrap_or_default();
            taint.ends_with(":NoExecute") || STARTUP_TAINT_KEYWORDS.iter().any(|word| key.contains(word))
        };
        let from = Self { taints: self.taints.iter().filter(stays_off).cloned().collect(), ..Self::default() };
        (from != *self).then(|| Relabel { nodes: Vec::new(), from, to: self.clone() })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn drift_repair_does_not_restore_noexecute_taints_or_startup_taints() {
        let taints = ["team=not-ready:NoSchedule", "gpu:NoExecute", "node.cilium.io/agent-not-ready=true:NoSchedule"];
        let all = Labelling { labels: [("rack".into(), "7".into())].into(), taints: taints.map(Into::into).to_vec() };
        let patch = all.restoring().unwrap().patch(&json!({ "metadata": { "labels": { "rack": "8" } } })).unwrap();
        assert_eq!(patch["metadata"]["labels"], json!({ "rack": "7" }));
        assert_eq!(patch["spec"]["taints"], json!([{ "key": "team", "value": "not-ready", "effect": "NoSchedule" }]));
        assert_eq!(Labelling { taints: vec!["gpu:NoExecute".into()], ..Labelling::default() }.restoring(), None);
    }

    #[test]
    fn addon_counts_as_disabled_if_the_kubeadm_config_skips_its_phase_or_disables_it() {
        let excluded = |init, cluster| {
            let kubeadm = crate::KubeadmFields { init, cluster, ..crate::KubeadmFields::default() };
            ClusterSpec { kubeadm, ..ClusterSpec::default() }.excluded()
        };
        assert_eq!(excluded(json!({ "skipPhases": ["addon"] }), Value::Null), [Addon::Proxy, Addon::Dns]);
        assert_eq!(excluded(json!({ "skipPhases": ["addon/kube-proxy"] }), Value::Null), [Addon::Proxy]);
        assert_eq!(
            excluded(json!({ "skipPhases": ["preflight"] }), json!({ "dns": { "disabled": true } })),
            [Addon::Dns]
        );
    }
}
