//! The order of clusters: `after` in the cluster file. See docs/clusters/rollout-order.md.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{label_selector::LabelSelector, seconds::Seconds};
use crate::{ClusterSpec, check::Faults};

/// The path of the selector in the cluster file.
pub const SELECTOR_FIELD: &str = "spec.after.clusters";

/// The clusters that must run a version before this one gets it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct After {
    /// The selector of their `metadata.labels`, such as `env=staging`.
    pub clusters: LabelSelector,
    /// How long each of them must have run the version while it was healthy, such as `48h`.
    pub soak: Seconds,
}

impl ClusterSpec {
    /// Checks whether this cluster's `after` selects `other`.
    #[must_use]
    pub fn follows(&self, other: &Self) -> bool {
        self.after.as_ref().is_some_and(|after| after.clusters.matches(&other.labels))
    }

    /// Checks whether this cluster would follow itself through the specs of `fleet`. It replaces the one with its name.
    #[must_use]
    pub fn closes_order_cycle<'a>(&'a self, fleet: impl Iterator<Item = &'a Self>) -> bool {
        let Some(own) = &self.after else { return false };
        let others = fleet.filter(|other| other.name != self.name);
        let followers: Vec<_> = others.filter_map(|it| Some((&it.labels, &it.after.as_ref()?.clusters))).collect();
        let (mut seen, mut pending) = (BTreeSet::from([&own.clusters]), vec![&own.clusters]);
        while let Some(selector) = pending.pop() {
            if selector.matches(&self.labels) {
                return true;
            }
            for &(labels, next) in &followers {
                if !seen.contains(next) && selector.matches(labels) {
                    seen.insert(next);
                    pending.push(next);
                }
            }
        }
        false
    }

    pub(super) fn check_order(&self, faults: &mut Faults) {
        let Some(after) = &self.after else { return };
        if self.follows(self) {
            faults.add(
                SELECTOR_FIELD,
                "matches this cluster's own labels: select only other clusters, as in env=staging",
            );
        }
        if after.soak == Seconds(0) {
            faults.add("spec.after.soak", "must be longer than 0s, such as 48h");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_spec(name: &str, follows: Option<&str>) -> ClusterSpec {
        let after = |env| After { clusters: format!("env={env}").try_into().unwrap(), soak: Seconds(60) };
        let labels = [("env".to_owned(), name.to_owned())].into();
        ClusterSpec { name: name.to_owned(), labels, after: follows.map(after), ..ClusterSpec::default() }
    }

    #[test]
    fn cycle_is_found_through_other_clusters_and_after_a_change_of_labels() {
        let fleet = [mk_spec("dev", None), mk_spec("staging", Some("dev")), mk_spec("prod", Some("staging"))];
        assert!(fleet.iter().all(|spec| !spec.closes_order_cycle(fleet.iter())));
        assert!(mk_spec("dev", Some("prod")).closes_order_cycle(fleet.iter()));
        let relabelled = ClusterSpec { labels: fleet[0].labels.clone(), ..fleet[2].clone() };
        assert!(relabelled.closes_order_cycle(fleet.iter()));
    }

    #[test]
    fn cluster_cannot_follow_itself() {
        assert_eq!(mk_spec("prod", Some("prod")).faults()[0].field, SELECTOR_FIELD);
        assert_eq!(mk_spec("prod", Some("staging")).faults(), []);
    }
}
