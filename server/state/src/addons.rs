//! Decides when a cluster's add-ons must be applied, and derives their condition
//! (docs/clusters/add-ons.md).

pub(crate) mod commands;
pub(crate) mod messages;
pub(crate) mod record;

use muster_model::{
    addon::ObjectId,
    condition::{
        ClusterCondition,
        ConditionStatus::{False, True, Unknown},
    },
};

use self::record::{Addon, AddonInputs, AddonPhase};
use crate::{
    State,
    conflict::NewWork,
    conflict::OpenWork,
    maintenance::record::Publication,
    message::{Message, msg},
    record::{Cluster, Condition},
};

impl Cluster {
    /// Returns the add-on called `name`.
    pub fn addon(&self, name: &str) -> Option<&Addon> {
        self.addons.iter().find(|addon| addon.name == name)
    }

    /// Returns the endpoint for placeholders. It changes when a rollout begins to publish a new one,
    /// which is before the old one may stop working.
    pub fn addon_endpoint(&self) -> &str {
        let is_publishing = self.maintenance.publication().is_some_and(|it| *it != Publication::default());
        let generation = self.rolling_generation().filter(|_| is_publishing);
        generation.map_or_else(|| self.endpoint(), |it| &it.settings.endpoint)
    }

    /// Returns the current values of what `addon` depends on.
    pub fn addon_inputs(&self, addon: &Addon) -> AddonInputs {
        let extends_kubeadm = !addon.content.kubeadm_objects.is_empty();
        AddonInputs {
            endpoint: if addon.content.uses_endpoint { self.addon_endpoint().to_owned() } else { String::new() },
            kubeadm_changed_ms: if extends_kubeadm { self.drift.settings.changed_ms } else { 0 },
        }
    }

    /// Returns the phase of `addon`, which is pending again once its inputs have changed.
    pub fn addon_phase(&self, addon: &Addon) -> AddonPhase {
        let is_outdated = !addon.is_handed_over && addon.inputs != self.addon_inputs(addon);
        if is_outdated { AddonPhase::Pending } else { addon.phase }
    }

    /// Checks whether `addon` must be applied.
    pub fn is_addon_due(&self, addon: &Addon) -> bool {
        matches!(self.addon_phase(addon), AddonPhase::Pending | AddonPhase::Failed)
    }

    /// Returns the add-ons that the running rollout waits for: the managed ones that were ready when it began.
    pub fn gating_addons(&self) -> impl Iterator<Item = &Addon> {
        let names = self.maintenance.running().into_iter().flat_map(|rollout| &rollout.addons);
        names.filter_map(|name| self.addon(name)).filter(|addon| addon.is_managed())
    }

    /// Returns the add-ons that are applied again after a restore to the data of `taken_ms`.
    pub fn addons_after(&self, taken_ms: u64) -> impl Iterator<Item = &Addon> {
        self.addons.iter().filter(move |addon| addon.applied_ms >= taken_ms || self.is_addon_due(addon))
    }

    /// Makes all add-ons pending that Muster still maintains, because the age of the cluster's data is unknown.
    pub(crate) fn recheck_addons(&mut self, now_ms: u64) {
        for addon in self.addons.iter_mut().filter(|addon| !addon.is_handed_over) {
            addon.enter(AddonPhase::Pending, String::new(), now_ms);
        }
    }

    /// Makes the leader compare the add-ons with the cluster, after Muster's own records were restored.
    pub(crate) fn distrust_addons(&mut self, now_ms: u64) {
        self.recheck_addons(now_ms);
        self.addons.iter_mut().for_each(|addon| addon.may_be_outdated = !addon.is_handed_over);
    }

    /// Returns the objects of kubeadm that a managed add-on changes, and applies again after an upgrade.
    pub fn extended_kubeadm_objects(&self) -> Vec<ObjectId> {
        self.addons.iter().filter(|it| it.is_managed()).flat_map(|it| it.content.kubeadm_objects.clone()).collect()
    }

    /// Makes the add-ons pending that the cluster's data from `taken_ms` may lack.
    pub(crate) fn revert_addons(&mut self, taken_ms: u64, now_ms: u64) {
        for addon in self.addons.iter_mut().filter(|addon| addon.applied_ms >= taken_ms) {
            addon.enter(AddonPhase::Pending, String::new(), now_ms);
            if addon.installed_ms >= taken_ms {
                addon.installed_ms = 0;
            }
        }
    }
}

impl State {
    /// Returns why the leader does not apply `addon` now, if it does not.
    pub fn why_addon_waits(&self, cluster: &Cluster, addon: &Addon) -> Option<Message> {
        if !cluster.initialised {
            return Some(msg::addon_needs_control_plane());
        }
        let only_reads = addon.may_be_outdated && addon.applied_ms > 0;
        match NewWork::ObjectUpdate.holder(cluster, None) {
            None | Some(OpenWork::OutdatedRecords) if only_reads => return None,
            Some(open) => return Some(open.describe(cluster)),
            None => {}
        }
        self.why_images_are_missing(cluster).filter(|_| !addon.content.images.is_empty())
    }

    /// Returns the add-on that a rollout must still switch to its new endpoint, if any, as a message.
    /// The old endpoint may stop working once the new one is published.
    pub fn why_endpoint_waits_for_addons(&self, cluster: &Cluster) -> Option<String> {
        let generation = cluster.rolling_generation().filter(|it| cluster.configuration.switches_endpoint(it))?;
        let endpoint = &generation.settings.endpoint;
        let is_switched = |addon: &Addon| {
            let needed = match cluster.gating_addons().any(|it| it.name == addon.name) {
                true => addon.phase == AddonPhase::Ready,
                false => !cluster.is_addon_due(addon),
            };
            addon.inputs.endpoint == *endpoint && needed
        };
        let addon =
            cluster.addons.iter().find(|it| it.content.uses_endpoint && !it.is_handed_over && !is_switched(it))?;
        let why = self.addon_message(cluster, addon);
        Some(format!("add-on {} switches to {endpoint}{}{why}", addon.name, if why.is_empty() { "" } else { ": " }))
    }

    /// Returns why `addon` is not ready. Empty if it is, or if nothing is known yet.
    pub fn addon_message(&self, cluster: &Cluster, addon: &Addon) -> String {
        let waits = cluster.is_addon_due(addon).then(|| self.why_addon_waits(cluster, addon)).flatten();
        waits.map_or_else(|| addon.message.clone(), |why| why.to_string())
    }

    /// Returns the cluster's `AddonsReady` condition, or `None` if it has no add-ons. The reason is the
    /// worst phase.
    pub fn addons_condition(&self, cluster: &Cluster) -> Option<Condition> {
        let worst = cluster.addons.iter().min_by_key(|addon| cluster.addon_phase(addon))?;
        let phase = cluster.addon_phase(worst);
        // The leader reads the workloads over the same connection as the Nodes.
        let nodes = cluster.condition(ClusterCondition::NodesReady);
        if nodes.status == Unknown && (phase != AddonPhase::Ready || cluster.addons.iter().any(Addon::is_managed)) {
            return Some(nodes);
        } else if phase == AddonPhase::Ready {
            let since_ms = cluster.addons.iter().map(|addon| addon.since_ms).max().unwrap_or_default();
            return Some(Condition { since_ms, ..Condition::new(True, "Ready", "") });
        }
        let describe = |addon: &Addon| match self.addon_message(cluster, addon).as_str() {
            "" => addon.name.clone(),
            why => format!("{}: {why}", addon.name),
        };
        let all = cluster.addons.iter().filter(|addon| cluster.addon_phase(addon) == phase);
        let message = all.map(describe).collect::<Vec<_>>().join("; ");
        Some(Condition { since_ms: worst.since_ms, ..Condition::new(False, phase.into(), message) })
    }
}
