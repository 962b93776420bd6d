//! The order of clusters: a cluster with `after` gets a version only once the clusters that it follows have soaked it
//! (docs/clusters/rollout-order.md).
//!
//! Each followed cluster has a [`Soak`], whose clock runs while the cluster is healthy. A follower reads only these
//! records, and stores nothing about the other clusters. A cluster that nobody follows has no such record.

pub(crate) mod commands;
pub(crate) mod messages;
mod observation;
pub mod record;

use muster_model::{
    maintenance::{order::After, patch::Patch},
    release::VersionNumbers,
};

use crate::{
    State,
    maintenance::record::Stage,
    message::{Message, msg},
    record::{Cluster, Group, Operation},
};
use record::{Soak, WithheldUpdate};

impl Cluster {
    /// Checks whether the cluster follows others, and has an upgrade that has changed nothing yet.
    pub(crate) fn has_unstarted_ordered_upgrade(&self) -> bool {
        self.spec.after.is_some()
            && self.maintenance.stage() == Some(Stage::Check)
            && self.maintenance.running().is_some_and(|rollout| rollout.release().is_some() && rollout.at == 0)
    }
}

impl Operation {
    /// Checks whether this patch of `cluster` may install only soaked versions.
    pub(crate) fn is_ordered_in(&self, cluster: &Cluster) -> bool {
        self.is_automatic && cluster.spec.after.is_some()
    }
}

/// The records of the clusters that one cluster follows.
struct Followed<'a> {
    after: &'a After,
    /// `None` for a cluster whose record cannot be trusted.
    soaks: Vec<Option<&'a Soak>>,
}

impl Followed<'_> {
    /// Checks whether there are such clusters, and `holds` for each.
    fn all(&self, holds: impl Fn(&Soak) -> bool) -> bool {
        !self.soaks.is_empty() && self.soaks.iter().copied().all(|soak| soak.is_some_and(&holds))
    }

    fn have_soaked_package(&self, package: &str, now_ms: u64) -> bool {
        self.all(|soak| soak.package_time_ms(package, now_ms) >= Some(self.after.soak.as_millis()))
    }
}

impl State {
    fn followed_by<'a>(&'a self, cluster: &'a Cluster) -> Option<Followed<'a>> {
        let after = cluster.spec.after.as_ref()?;
        let selected = self.clusters.values().filter(|other| cluster.spec.follows(&other.spec));
        // A restored fleet has old records, and pauses its clusters without a command that would update them.
        let soaks = selected.map(|other| other.maintenance.soak.as_deref().filter(|_| other.safety_pause().is_none()));
        Some(Followed { after, soaks: soaks.collect() })
    }

    /// Checks whether the cluster has an `after` that selects no cluster.
    pub fn follows_nothing(&self, cluster: &Cluster) -> bool {
        cluster.spec.after.is_some() && !self.clusters.values().any(|other| cluster.spec.follows(&other.spec))
    }

    /// Returns why the version of the cluster's running upgrade has not soaked, if it has not. The message names no
    /// other cluster, because its reader may not be allowed to see them.
    pub(crate) fn why_upgrade_is_unsoaked(&self, cluster: &Cluster, now_ms: u64) -> Option<Message> {
        let version = &cluster.maintenance.running()?.release()?.version;
        let followed = self.followed_by(cluster)?;
        let (selector, time) = (followed.after.clusters.as_str(), followed.after.soak);
        let has_soaked = |soak: &Soak| {
            let soaked_ms = VersionNumbers::of(version).and_then(|version| soak.version_time_ms(version, now_ms));
            soak.health_at(now_ms).allows_followers() && soaked_ms >= Some(time.as_millis())
        };
        if followed.soaks.is_empty() {
            Some(msg::order_matches_nothing(&selector))
        } else {
            (!followed.all(has_soaked)).then(|| msg::version_not_soaked(&selector, version, &time.to_string()))
        }
    }

    /// Checks whether the cluster's upgrade waits for other clusters, and no user has overridden that.
    pub(crate) fn awaits_other_clusters(&self, cluster: &Cluster) -> bool {
        cluster.maintenance.running().is_some_and(|rollout| !rollout.options.ignores_window)
            && self.why_upgrade_is_unsoaked(cluster, self.now_ms).is_some()
    }

    /// Adds to the input of a `prepare-patch` job of `operation` what the order of clusters needs.
    pub(crate) fn add_order_to_patch(&self, cluster: &Cluster, operation: &Operation, patch: &mut Patch) {
        patch.reports_installed = patch.canary && cluster.maintenance.soak.is_some();
        let Some(followed) = self.followed_by(cluster).filter(|_| operation.is_ordered_in(cluster)) else { return };
        let candidates = followed.soaks.first().copied().flatten().into_iter().flat_map(|soak| soak.packages.keys());
        patch.only_soaked = true;
        patch.soaked = candidates.filter(|it| followed.have_soaked_package(it, self.now_ms)).cloned().collect();
    }

    /// Returns the first of `packages` that the order does not let `operation` install.
    pub(crate) fn first_unsoaked<'a>(
        &self,
        operation: &Operation,
        packages: &'a [String],
        now_ms: u64,
    ) -> Option<&'a String> {
        let cluster = self.clusters.get(&operation.cluster).filter(|cluster| operation.is_ordered_in(cluster))?;
        let followed = self.followed_by(cluster)?;
        packages.iter().find(|package| !followed.have_soaked_package(package, now_ms))
    }

    /// Returns why no further node of a patch's `group` may install its versions, as after a failure in a followed
    /// cluster.
    pub fn why_patch_is_unsoaked(&self, operation: &Operation, group: &Group, now_ms: u64) -> Option<Message> {
        let packages = &group.input.patch.as_ref()?.packages;
        self.first_unsoaked(operation, packages, now_ms).map(|package| msg::package_not_soaked(package))
    }

    /// Returns the updates that the order has withheld from the cluster for twice its soak time, and still does.
    pub fn overdue_updates<'a>(&'a self, cluster: &'a Cluster, now_ms: u64) -> Vec<&'a WithheldUpdate> {
        let all = &cluster.maintenance.withheld;
        if all.is_empty() {
            return Vec::new();
        }
        let Some(followed) = self.followed_by(cluster) else { return Vec::new() };
        let is_overdue = |update: &&WithheldUpdate| {
            now_ms.saturating_sub(update.since_ms) >= 2 * followed.after.soak.as_millis()
                && !followed.have_soaked_package(&update.package, now_ms)
        };
        all.values().filter(is_overdue).collect()
    }
}
