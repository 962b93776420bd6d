//! Checks a cluster's `after`, and updates the records of followed clusters and of withheld updates.

use std::collections::BTreeSet;

use muster_model::{
    ClusterSpec,
    maintenance::{
        order::SELECTOR_FIELD,
        patch::{Package, PatchResult, WITHHELD_MAX},
    },
};

use super::record::WithheldUpdate;
use crate::{
    Change, ClusterId, Refusal, State,
    command::StartRollout,
    message::{Message, msg},
    operation::Kind,
    record::{Cluster, Outcome, UserScope},
};

/// Returns the `NAME:ARCHITECTURE` of a package.
fn without_version(package: &str) -> &str {
    package.split_once('=').map_or(package, |(name, _)| name)
}

impl StartRollout {
    /// Appends to `target`, the command's text in the audit log, that it overrides the order in `spec`, if it does.
    pub(crate) fn note_overridden_order(&self, state: &State, spec: &ClusterSpec, target: Message) -> Message {
        // The options of a request without releases also apply to a running upgrade.
        let running = state.clusters.get(&self.cluster).and_then(|cluster| cluster.maintenance.running());
        let upgrades = !self.releases.is_empty() || running.is_some_and(|rollout| !rollout.releases.is_empty());
        match spec.after.as_ref().filter(|_| upgrades && self.options.ignores_window) {
            Some(after) => msg::concat(&target, &msg::overriding_order(&after.clusters.as_str())),
            None => target,
        }
    }
}

impl State {
    /// Rejects a new or changed `spec` whose labels and `after` would make a cluster follow itself.
    pub(crate) fn check_order(&self, spec: &ClusterSpec) -> Result<(), Refusal> {
        match &spec.after {
            Some(after) if spec.closes_order_cycle(self.clusters.values().map(|cluster| &cluster.spec)) => {
                Err(Refusal::invalid(SELECTOR_FIELD, msg::order_cycle(&after.clusters.as_str())))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Checks that a user with this `scope` may give the cluster `id` the `after` of `spec`.
    ///
    /// # Errors
    /// Returns [`Refusal::NeedsAdministrator`] if the scope is limited, and a new selector matches a cluster outside it
    /// or none. Both cases have one message, so that it does not show which labels other clusters have.
    pub fn check_order_scope(&self, scope: &UserScope, id: &ClusterId, spec: &ClusterSpec) -> Result<(), Refusal> {
        let stored = self.clusters.get(id).and_then(|cluster| cluster.spec.after.as_ref()).map(|after| &after.clusters);
        if scope.is_fleet() || spec.after.as_ref().is_none_or(|after| Some(&after.clusters) == stored) {
            return Ok(());
        }
        let mut selected = self.clusters.values().filter(|other| spec.follows(&other.spec)).peekable();
        let is_allowed = selected.peek().is_some() && selected.all(|other| scope.includes(Some(&other.id)));
        is_allowed.then_some(()).ok_or_else(|| Refusal::NeedsAdministrator(msg::order_outside_scope()))
    }

    /// Gives exactly the followed clusters a record. Call this when a cluster is created or deleted, or its labels or
    /// its `after` have changed.
    pub(crate) fn update_followed_clusters(&mut self) {
        let orders = self.clusters.values().filter_map(|cluster| cluster.spec.after.as_ref());
        let selectors: BTreeSet<_> = orders.map(|after| after.clusters.clone()).collect();
        for cluster in self.clusters.values_mut() {
            let is_followed = selectors.iter().any(|selector| selector.matches(&cluster.spec.labels));
            if is_followed != cluster.maintenance.soak.is_some() {
                cluster.maintenance.soak = is_followed.then(Box::default);
                self.changes.push(Change::Cluster(cluster.id.clone()));
            }
            if cluster.spec.after.is_none() {
                cluster.maintenance.withheld.clear();
            }
        }
    }

    /// Records what a followed cluster shows now, unless its record already does.
    pub(crate) fn observe_soak(&mut self, id: &ClusterId) {
        let now_ms = self.now_ms;
        let Some(cluster) = self.clusters.get(id) else { return };
        let Some(soak) = cluster.maintenance.soak.as_deref() else { return };
        let observation = self.soak_observation(cluster, soak, now_ms);
        if !observation.differs_from(soak) && !soak.needs_confirmation(now_ms) {
            return;
        }
        if let Some(soak) = self.clusters.get_mut(id).and_then(|cluster| cluster.maintenance.soak.as_mut()) {
            soak.note_observation(observation.health, observation.version, now_ms);
            self.changes.push(Change::Cluster(id.clone()));
        }
    }

    /// Observes the followed clusters whose record the current command has changed, or in which a node has failed.
    /// The leader's next plan could miss a failure, because a retry or `maxFailed` ends it.
    pub(crate) fn track_soaks(&mut self) {
        let mut changed = BTreeSet::new();
        for change in &self.changes {
            let mut cluster = None;
            if let Change::Cluster(id) = change {
                cluster = self.clusters.get(id);
            } else if let Change::Node(id) = change {
                let failed = self.nodes.get(id).filter(|node| node.maintenance.failure.is_some());
                cluster = failed.and_then(|node| self.cluster_of(node));
            }
            changed.extend(cluster.filter(|it| it.maintenance.soak.is_some()).map(|it| it.id.clone()));
        }
        for id in &changed {
            self.observe_soak(id);
        }
    }

    /// Records the installed and the withheld packages that a download of patch `operation` has reported.
    pub(crate) fn record_package_report(&mut self, id: &ClusterId, operation: u64, result: &PatchResult) {
        let now_ms = self.now_ms;
        let Some(Cluster { spec, maintenance, .. }) = self.clusters.get_mut(id) else { return };
        let is_valid = |packages: &[String]| !packages.is_empty() && Package::parse_all(packages).is_some();
        if let Some(soak) = maintenance.soak.as_mut().filter(|_| is_valid(&result.installed)) {
            soak.note_packages(&result.installed, operation, now_ms);
        }
        if spec.after.is_none() || !is_valid(&result.withheld) {
            return;
        }
        for package in &result.withheld {
            let name = without_version(package);
            let since_ms = maintenance.withheld.get(name).map(|update| update.since_ms);
            if since_ms.is_some() || maintenance.withheld.len() < WITHHELD_MAX {
                let update =
                    WithheldUpdate { package: package.clone(), since_ms: since_ms.unwrap_or(now_ms), operation };
                maintenance.withheld.insert(name.to_owned(), update);
            }
        }
    }

    /// Records what an operation has installed, if it is a patch. Call this before it ends with `outcome`.
    pub(crate) fn record_patch_end(&mut self, id: &ClusterId, number: u64, outcome: &Outcome) -> Option<()> {
        let patch = self.operations.get(id)?.iter().find(|it| it.number == number && it.kind == Kind::Patch)?;
        let record = &mut self.clusters.get_mut(id)?.maintenance;
        if record.soak.is_none() && record.withheld.is_empty() {
            return None;
        }
        let has_succeeded = matches!(outcome, Outcome::Succeeded(_));
        let inputs = patch.groups.iter().filter(|_| has_succeeded).filter_map(|group| group.input.patch.as_ref());
        let installed: Vec<String> = inputs.flat_map(|input| input.packages.clone()).collect();
        if let Some(soak) = &mut record.soak {
            soak.note_packages(&installed, number, self.now_ms);
        }
        // An automatic patch reports all that is still withheld. Another one may have installed it.
        let is_complete = patch.is_automatic && patch.groups.iter().all(|group| group.resolved_by.is_some());
        let names: BTreeSet<&str> = installed.iter().map(|package| without_version(package)).collect();
        record.withheld.retain(|name, it| it.operation == number || !(is_complete || names.contains(name.as_str())));
        self.changes.push(Change::Cluster(id.clone()));
        Some(())
    }
}
