//! What Muster has set in a cluster and on its machines, and checks again later, because `kubeadm
//! upgrade` undoes it. docs/clusters.md has the rules.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{ClusterSpec, JobKind, Labelling, Relabel};

/// The ClusterRoleBinding by which a cluster approves the first certificate of any token of
/// kubeadm's own group (kubeadm cmd/phases/bootstraptoken/node).
pub const APPROVES_TOKENS: &str = "kubeadm:node-autoapprove-bootstrap";
/// The one by which it approves the renewals of its kubelets.
pub const APPROVES_RENEWALS: &str = "kubeadm:node-autoapprove-certificate-rotation";
/// The RoleBinding in `kube-public` that lets everybody read `cluster-info`.
pub const OPENS_CLUSTER_INFO: &str = "kubeadm:bootstrap-signer-clusterinfo";

/// The [`check`](crate::facts::Finding::check) of a machine whose kubeconfigs have lost a second
/// authority.
pub const AUTHORITY_LOST: &str = "AuthorityLost";

/// Words in the keys of taints that a controller takes off once a new Node is fit, such as
/// `node.cilium.io/agent-not-ready`.
const OF_STARTUP: [&str; 4] = ["not-ready", "uninitialized", "startup", "readiness"];

/// An add-on that kubeadm installs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Addon {
    /// kube-proxy.
    Proxy,
    /// CoreDNS.
    Dns,
}

impl Addon {
    /// Its name in kubeadm's phases, and that of its objects.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Proxy => "kube-proxy",
            Self::Dns => "coredns",
        }
    }

    /// Its field in a `ClusterConfiguration`.
    pub const fn field(self) -> &'static str {
        match self {
            Self::Proxy => "proxy",
            Self::Dns => "dns",
        }
    }
}

/// What is to stay as it was set in a cluster's API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterSettings {
    /// The cluster approves no certificate request by kubeadm's two bindings.
    pub no_approvals: bool,
    /// `cluster-info` is closed.
    pub closed: bool,
    /// The add-ons that `kubeadm init` left out.
    pub left_out: Vec<Addon>,
    /// An API server has got another version since the last check.
    pub upgraded: bool,
}

/// What is to stay as it was set on one machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MachineSettings {
    /// The folder with kubeadm's patches on the machine; empty if it joined without.
    pub patches: String,
    /// It has static Pods, which may be restarted.
    pub control_plane: bool,
}

impl MachineSettings {
    /// The kind of the job that keeps them.
    pub const fn kind(&self) -> JobKind {
        if self.control_plane { JobKind::KeepControlPlane } else { JobKind::KeepWorker }
    }
}

impl ClusterSpec {
    /// The add-ons that the cluster file leaves out.
    pub fn left_out(&self) -> Vec<Addon> {
        let skipped = self.kubeadm.init["skipPhases"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let is_left_out = |addon: &Addon| {
            skipped.clone().any(|phase| phase == "addon" || phase.strip_prefix("addon/") == Some(addon.name()))
                || self.kubeadm.cluster[addon.field()]["disabled"] == true
        };
        [Addon::Proxy, Addon::Dns].into_iter().filter(is_left_out).collect()
    }

    /// The folder of patches on the machine that ran `kubeadm init`, or on one that ran `kubeadm
    /// join`; empty if there is none.
    pub fn patches(&self, ran_init: bool) -> &str {
        let fields = if ran_init { &self.kubeadm.init } else { &self.kubeadm.join };
        fields["patches"]["directory"].as_str().unwrap_or_default()
    }
}

impl Labelling {
    /// The change that gives a Node back what it lacks of these, still without Nodes; `None` if
    /// there is nothing to give back. A taint is left off if it would evict Pods, or if it is meant
    /// to be taken off.
    pub fn restoring(&self) -> Option<Relabel> {
        let stays_off = |taint: &&String| {
            let key = taint.split(['=', ':']).next().unwrap_or_default();
            taint.ends_with(":NoExecute") || OF_STARTUP.iter().any(|word| key.contains(word))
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
    fn labels_and_taints_come_back_but_for_those_that_evict_or_are_meant_to_go() {
        let taints = ["team=not-ready:NoSchedule", "gpu:NoExecute", "node.cilium.io/agent-not-ready=true:NoSchedule"];
        let all = Labelling { labels: [("rack".into(), "7".into())].into(), taints: taints.map(Into::into).to_vec() };
        let patch = all.restoring().unwrap().patch(&json!({ "metadata": { "labels": { "rack": "8" } } })).unwrap();
        assert_eq!(patch["metadata"]["labels"], json!({ "rack": "7" }));
        assert_eq!(patch["spec"]["taints"], json!([{ "key": "team", "value": "not-ready", "effect": "NoSchedule" }]));
        assert_eq!(Labelling { taints: vec!["gpu:NoExecute".into()], ..Labelling::default() }.restoring(), None);
    }

    #[test]
    fn an_add_on_is_left_out_by_its_phase_by_the_phase_of_all_or_by_its_field() {
        let left_out = |init, cluster| {
            let kubeadm = crate::KubeadmFields { init, cluster, ..crate::KubeadmFields::default() };
            ClusterSpec { kubeadm, ..ClusterSpec::default() }.left_out()
        };
        assert_eq!(left_out(json!({ "skipPhases": ["addon"] }), Value::Null), [Addon::Proxy, Addon::Dns]);
        assert_eq!(left_out(json!({ "skipPhases": ["addon/kube-proxy"] }), Value::Null), [Addon::Proxy]);
        assert_eq!(
            left_out(json!({ "skipPhases": ["preflight"] }), json!({ "dns": { "disabled": true } })),
            [Addon::Dns]
        );
    }
}
