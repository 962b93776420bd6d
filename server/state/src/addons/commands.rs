//! State machine commands for add-ons.

use muster_model::{
    addon::{ADDONS_MAX, FILES_MAX},
    enums::AddonMode,
};
use serde::{Deserialize, Serialize};

use super::record::{Addon, AddonContent, AddonInputs, AddonPhase};
use crate::{
    Change, ClusterId, Reason, Refusal, State, limits,
    message::{Message, msg},
    state::Context,
};

/// Sets the list of a cluster's add-ons, and the content of one of them. Several would not fit into
/// one log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetAddons {
    /// The cluster.
    pub cluster: ClusterId,
    /// The new [`addons_revision`](crate::record::Cluster::addons_revision), which must be one higher
    /// than the current one.
    pub revision: u64,
    /// The names of all add-ons, in order. Others are forgotten, and their objects stay in the cluster.
    pub names: Vec<String>,
    /// The name and the content of a new or changed add-on. Its secret must have `revision`.
    pub changed: Option<(String, Box<AddonContent>)>,
}

impl AddonContent {
    fn is_within_limits(&self) -> bool {
        let fits = |all: &[String], count| all.len() <= count && all.iter().all(|it| it.len() <= limits::CLAIM_MAX);
        fits(&self.sources, FILES_MAX)
            && [&self.images, &self.node_images].iter().all(|all| fits(all, limits::ADDON_IMAGES_MAX))
            && [&self.workloads, &self.kubeadm_objects, &self.prune, &self.recreate]
                .iter()
                .all(|all| all.len() <= limits::ADDON_LIST_MAX)
    }
}

impl SetAddons {
    pub(crate) fn describe(&self, cluster: &Message) -> Message {
        let all = msg::addons_of_cluster(&Message::list(self.names.iter().map(String::as_str)), cluster);
        self.changed.as_ref().map_or_else(|| all.clone(), |(name, _)| msg::addon_revision(&all, name, &self.revision))
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { cluster: id, revision, names, changed } = self;
        let cluster = state.cluster(&id)?;
        let content = changed.as_ref().map(|(_, content)| content);
        if revision != cluster.addons_revision + 1 || content.is_some_and(|it| it.secret.revision != revision) {
            let (name, now) = (cluster.spec.name.clone(), cluster.addons_revision);
            return Err(Refusal::Changed { kind: msg::kind_addons(), name, now });
        }
        state.check_sealed(content.map(|it| &it.secret))?;
        if names.len() > ADDONS_MAX || content.is_some_and(|it| !it.is_within_limits()) {
            return Err(Refusal::invalid("spec.addons", msg::addons_too_large()));
        }
        let cluster = state.cluster_mut(&id)?;
        let (mut former, mut events) = (std::mem::take(&mut cluster.addons), Vec::new());
        for name in names {
            let old = former.iter().position(|it| it.name == name).map(|at| former.remove(at));
            // The hand-over may have happened after the change was planned.
            let is_final = |mode| mode == AddonMode::Bootstrap && old.as_ref().is_some_and(|old| old.is_handed_over);
            let Some((_, content)) = changed.as_ref().filter(|(own, it)| *own == name && !is_final(it.mode)) else {
                cluster.addons.extend(old);
                continue;
            };
            events.push(msg::addon_changed(&name, &revision, &content.objects));
            let (installed_ms, applied_ms) = old.map_or((0, 0), |old| (old.installed_ms, old.applied_ms));
            cluster.addons.push(Addon {
                name,
                content: (**content).clone(),
                phase: AddonPhase::Pending,
                message: String::new(),
                since_ms: context.now_ms,
                inputs: AddonInputs::default(),
                installed_ms,
                applied_ms,
                is_handed_over: false,
                may_be_outdated: false,
            });
        }
        cluster.addons_revision = revision;
        for text in events.into_iter().chain(former.iter().map(|addon| msg::addon_removed(&addon.name))) {
            state.event(false, Reason::ClusterConfigured, text, Some(id.clone()), None);
        }
        state.touch_cluster(&id);
        Ok(())
    }
}

/// Records the result of applying an add-on, or of checking its workloads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordAddon {
    /// The cluster.
    pub cluster: ClusterId,
    /// The add-on's revision, which also identifies it. A result for an earlier one is ignored.
    pub revision: u64,
    /// The inputs with which the add-on was applied. `None` for a check of its workloads, which is
    /// ignored while the add-on must be applied.
    pub applied_with: Option<AddonInputs>,
    /// The resulting phase.
    pub phase: AddonPhase,
    /// The reason why the add-on is not ready.
    pub message: String,
}

impl RecordAddon {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let (id, now_ms, message) = (self.cluster, context.now_ms, limits::clip(&self.message));
        let cluster = state.cluster_mut(&id)?;
        let Some(at) = cluster.addons.iter().position(|addon| addon.revision() == self.revision) else { return Ok(()) };
        if cluster.is_addon_due(&cluster.addons[at]) != self.applied_with.is_some() {
            return Ok(());
        }
        let (addon, phase) = (&mut cluster.addons[at], self.phase);
        let before = addon.phase;
        if let Some(inputs) = self.applied_with {
            addon.inputs = inputs;
            if !matches!(phase, AddonPhase::Pending | AddonPhase::Failed) {
                (addon.applied_ms, addon.may_be_outdated) = (now_ms, false);
                (addon.content.prune, addon.content.recreate) = (Vec::new(), Vec::new());
                addon.installed_ms = if addon.installed_ms == 0 { now_ms } else { addon.installed_ms };
            }
        }
        addon.is_handed_over |= phase == AddonPhase::Ready && addon.content.mode == AddonMode::Bootstrap;
        let event = match (before <= AddonPhase::Degraded, phase) {
            (false, AddonPhase::Failed | AddonPhase::Degraded) => {
                Some((true, msg::addon_not_ready(&addon.name, &message)))
            }
            (true, AddonPhase::Ready) => Some((false, msg::addon_ready(&addon.name))),
            _ => None,
        };
        addon.enter(phase, message, now_ms);
        if let Some((is_warning, text)) = event {
            state.event(is_warning, Reason::ConditionChanged, text, Some(id.clone()), None);
        }
        // The advice for a node without a network plugin depends on whether the add-ons are applied.
        if [before, phase].iter().any(|it| matches!(it, AddonPhase::Pending | AddonPhase::Failed)) {
            state.touch_cluster(&id);
        }
        state.changes.push(Change::Cluster(id));
        Ok(())
    }
}
