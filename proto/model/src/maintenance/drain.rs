//! Drain options, and the input and result of one sync of cordons, evictions and health checks. See
//! docs/reference/maintenance.md.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::gates::{AddonProblem, DaemonPod, Lease, NodeCheck};
use super::{label_selector::LabelSelector, seconds::Seconds};
use crate::condition::ClusterCondition;

/// The annotation that marks a Node as cordoned by Muster. Muster uncordons only Nodes that have
/// it.
pub const CORDONED_BY: &str = "muster/cordoned";

/// The name of the preflight check that reports that a package update requires a reboot. The check
/// is only a warning.
pub const REBOOT_REQUIRED: &str = "RebootRequired";

/// The options of a drain, which match those of `kubectl drain`. DaemonSet Pods are always ignored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct DrainOptions {
    /// Whether to cordon the Node without evicting any Pod.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skip: Option<bool>,
    /// Whether to also evict Pods that have no controller. Such Pods are not recreated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub force: Option<bool>,
    /// Whether to delete Pods instead of evicting them, which bypasses PodDisruptionBudgets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disable_eviction: Option<bool>,
    /// Whether to evict Pods that have emptyDir volumes. The default is true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delete_emptydir_data: Option<bool>,
    /// The termination grace period that overrides each Pod's own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grace_period: Option<Seconds>,
    /// The time after which an unfinished drain fails the node's maintenance. 0 means no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout: Option<Seconds>,
    /// The time past its deletion timestamp after which a Pod is ignored. 0 means never.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skip_wait_for_delete_timeout: Option<Seconds>,
    /// The selector of the Pods to evict. The default is all Pods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod_selector: Option<LabelSelector>,
}

impl DrainOptions {
    /// Returns these options, with each unset one taken from `fallback`.
    #[must_use]
    pub fn or(&self, fallback: &Self) -> Self {
        Self {
            skip: self.skip.or(fallback.skip),
            force: self.force.or(fallback.force),
            disable_eviction: self.disable_eviction.or(fallback.disable_eviction),
            delete_emptydir_data: self.delete_emptydir_data.or(fallback.delete_emptydir_data),
            grace_period: self.grace_period.or(fallback.grace_period),
            timeout: self.timeout.or(fallback.timeout),
            skip_wait_for_delete_timeout: self.skip_wait_for_delete_timeout.or(fallback.skip_wait_for_delete_timeout),
            pod_selector: self.pod_selector.as_ref().or(fallback.pod_selector.as_ref()).cloned(),
        }
    }

    /// Returns whether these options let a drain proceed despite `obstacle`.
    #[must_use]
    pub fn bypasses(&self, obstacle: Obstacle) -> bool {
        self.skip == Some(true)
            || match obstacle {
                Obstacle::SeveralBudgets | Obstacle::ExhaustedBudget => self.disable_eviction == Some(true),
                Obstacle::NoController => self.force == Some(true),
                Obstacle::EmptyDir => self.delete_emptydir_data != Some(false),
                Obstacle::StuckTerminating => self.skip_wait_for_delete_timeout.is_some_and(|limit| limit.0 > 0),
            }
    }
}

/// A property of a Pod that blocks a drain, unless a drain option bypasses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Obstacle {
    /// More than one PodDisruptionBudget selects the Pod, so the API server refuses every eviction.
    SeveralBudgets,
    /// The Pod's PodDisruptionBudget currently allows no eviction.
    ExhaustedBudget,
    /// No controller would recreate the Pod.
    NoController,
    /// An eviction would delete the data in the Pod's emptyDir volume.
    EmptyDir,
    /// The Pod still exists long after the end of its termination grace period.
    StuckTerminating,
}

impl Obstacle {
    /// Returns the command-line option that bypasses this obstacle.
    #[must_use]
    pub const fn option(self) -> &'static str {
        match self {
            Self::SeveralBudgets | Self::ExhaustedBudget => "--disable-eviction",
            Self::NoController => "--force",
            Self::EmptyDir => "--delete-emptydir-data",
            Self::StuckTerminating => "--skip-wait-for-delete-timeout",
        }
    }
}

/// The maximum number of [`BlockingPod`]s that a cluster inspection lists for each [`Obstacle`]. The
/// list is stored in the replicated state.
pub const BLOCKING_PODS_MAX: usize = 50;
/// The maximum number of Node names in each list of a [`Drained`], such as the list of NotReady Nodes.
pub const NAMES_MAX: usize = 1000;

/// A Pod that can block the drain of its Node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BlockingPod {
    /// The Pod, as `namespace/name`.
    pub pod: String,
    /// The name of the Pod's Node.
    pub node: String,
    /// The reason why the Pod blocks a drain.
    pub obstacle: Obstacle,
    /// The PodDisruptionBudgets that cause the obstacle, as `namespace/name`.
    pub budgets: Vec<String>,
}

/// A request to cordon Nodes and try once to evict their Pods, which takes a few seconds at most.
/// Muster's leader repeats the request until all Pods are evicted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Drain {
    /// The Nodes to cordon and drain.
    pub drain: Vec<DrainedNode>,
    /// The names of the Nodes to uncordon, provided that Muster cordoned them.
    pub uncordon: Vec<String>,
    /// The Nodes whose health gates to check.
    pub verify: Vec<NodeCheck>,
    /// Whether to read the Leases of the controller manager and the scheduler.
    pub reads_leases: bool,
    /// The workloads of the add-ons that the running rollout waits for.
    pub workloads: Vec<crate::addon::ObjectId>,
}

/// A Node to drain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DrainedNode {
    /// The Node's name.
    pub name: String,
    /// The human-readable reason stored in [`CORDONED_BY`], such as `upgrade to v1.34.3`.
    pub why: String,
    /// The effective drain options.
    pub options: DrainOptions,
    /// Whether this is the drain's first sync, in which the Node's DaemonSet Pods are recorded.
    pub is_first_sync: bool,
}

/// The result of one [`Drain`] request, which cordons Nodes and tries once to evict their Pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Drained {
    /// One entry for each Node in [`Drain::drain`].
    pub nodes: Vec<PodsLeft>,
    /// The Nodes in [`Drain::uncordon`] that no longer have a cordon set by Muster.
    pub uncordoned: Vec<String>,
    /// The Nodes in `uncordoned` that remain unschedulable because someone other than Muster
    /// cordoned them.
    pub still_cordoned: Vec<String>,
    /// The names of all Nodes in the cluster that are not Ready.
    pub not_ready: Vec<String>,
    /// The names of all Nodes in the cluster that were cordoned by someone other than Muster.
    pub cordoned_by_others: Vec<String>,
    /// The names of the Nodes that have Muster's cordon, up to [`NAMES_MAX`].
    pub cordoned_by_muster: Vec<String>,
    /// For each Node in [`Drain::verify`], a message that names the Pod that it waits for, or `None`
    /// if all its Pods are Ready.
    pub verified: BTreeMap<String, Option<String>>,
    /// The leader election Leases, keyed by the cluster condition that each determines, or the
    /// error from reading them. `None` unless [`Drain::reads_leases`] is set.
    pub leases: Option<Result<BTreeMap<ClusterCondition, Lease>, String>>,
    /// The reason why the rollout of kube-proxy, CoreDNS or one of [`Drain::workloads`] could not be
    /// confirmed. `None` if all have rolled out.
    pub addons: Option<AddonProblem>,
    /// While kubelets restart without a drain, the names of the Nodes that run a DNS replica.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dns_nodes: Vec<String>,
    /// What those restarts must wait for until the replicas are spread, if anything.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns_wait: Option<String>,
}

/// The Pods that remain on a draining Node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PodsLeft {
    /// The Node's name.
    pub node: String,
    /// The number of Pods still to be evicted, excluding DaemonSet and static Pods. 0 means that
    /// the Node is drained.
    pub pods: u32,
    /// A message naming the first remaining Pod, why it remains, and its PodDisruptionBudget. Empty
    /// if no Pod remains.
    pub waits_for: String,
    /// The Node's DaemonSet Pods. Listed only in the first sync, and once the Node is drained.
    pub daemons: Option<Vec<DaemonPod>>,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn options(fields: serde_json::Value) -> DrainOptions {
        serde_json::from_value(fields).unwrap()
    }

    #[test]
    fn explicit_drain_option_overrides_the_pool_default_even_if_it_is_false_or_zero() {
        let pool = options(json!({ "force": true, "timeout": "10m", "podSelector": "app=web" }));
        let merged = options(json!({ "force": false, "timeout": "0s" })).or(&pool);
        assert_eq!(json!(merged), json!({ "force": false, "timeout": "0s", "podSelector": "app=web" }));
    }

    #[test]
    fn default_drain_options_ignore_empty_dir_volumes_but_no_other_drain_blocker() {
        use Obstacle::*;
        let all = [SeveralBudgets, ExhaustedBudget, NoController, EmptyDir, StuckTerminating];
        assert_eq!(all.map(|it| DrainOptions::default().bypasses(it)), [false, false, false, true, false]);
        assert_eq!(all.map(|it| options(json!({ "skip": true })).bypasses(it)), [true; 5]);
    }
}
