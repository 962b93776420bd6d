//! The numbered versions (generations) of a cluster's configuration.

use std::collections::BTreeMap;

use muster_model::{
    ClusterSpec, NodeName,
    configuration::{Settings, config_map::ConfigMapChange, difference::Difference, encryption::KeyFingerprint},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{conversion::Conversion, record::SealedSecret};

/// The configuration that a cluster runs, and the generations that are still to be rolled out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Configuration {
    /// The last configuration generation that was fully rolled out. kubeadm's ConfigMaps contain
    /// it, and joining nodes receive it.
    pub published: Generation,
    /// The generations to roll out, in order.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub pending: Vec<Generation>,
    /// The generations that were replaced after their rollout had started, oldest first. Some nodes
    /// may still run them.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub superseded: Vec<Generation>,
    /// How kubeadm's ConfigMaps differ from the last configuration that was fully rolled out.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub config_map_drift: Vec<Difference>,
    /// Whether the cluster was imported without a `controlPlaneEndpoint`, which kubeadm needs to add
    /// a control plane. The first change of the endpoint sets one.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub lacks_endpoint: bool,
    /// Whether a restore has made an earlier generation the published one. The pending generations
    /// were planned for another starting point, so they need a new plan before they are rolled out.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub rolled_back: bool,
    /// Whether the pending generations were stored while no rollout could start, and none has started since.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_deferred: bool,
    /// The pool in which the cluster file lists each node that is still in another pool of that role.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub moves: BTreeMap<NodeName, String>,
    /// The conversion to kubeadm's layout that the first pending generation makes.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub conversion: Option<Box<Conversion>>,
    /// When a conversion last changed the layout that `kubeadm-config` describes, in Unix milliseconds. 0 if none has.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub converted_ms: u64,
}

/// One version of a cluster's settings and managed files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Generation {
    /// The generation number, starting at 1.
    pub number: u64,
    /// The settings.
    pub settings: Settings,
    /// The contents of the managed files, sealed: a JSON object that maps each path to its content.
    /// `None` if there are no files.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub files: Option<SealedSecret>,
    /// The keys that the API servers get: empty if this generation disables encryption. `None` if
    /// Muster does not manage their encryption configuration.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub encryption_keys: Option<Vec<KeyFingerprint>>,
    /// Whether the rollout of this configuration generation has started, so that some nodes may
    /// already run it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub started: bool,
}

impl Configuration {
    /// Creates a new cluster's configuration, as generation 1. This generation does not store the
    /// contents of the managed files; the next one adds them.
    pub fn new(spec: &ClusterSpec) -> Self {
        let published = Generation {
            number: 1,
            settings: Settings::from_spec(spec, |_| 0),
            files: None,
            encryption_keys: None,
            started: true,
        };
        Self {
            published,
            pending: Vec::new(),
            superseded: Vec::new(),
            config_map_drift: Vec::new(),
            lacks_endpoint: false,
            rolled_back: false,
            is_deferred: false,
            moves: BTreeMap::new(),
            conversion: None,
            converted_ms: 0,
        }
    }

    /// Returns the newest configuration generation, which corresponds to the last applied cluster
    /// file.
    pub fn desired(&self) -> &Generation {
        self.pending.last().unwrap_or(&self.published)
    }

    /// Returns all stored generations, oldest first.
    pub fn generations(&self) -> impl Iterator<Item = &Generation> {
        [&self.published].into_iter().chain(&self.superseded).chain(&self.pending)
    }

    /// Returns the stored generation with this number.
    pub fn generation(&self, number: u64) -> Option<&Generation> {
        self.generations().find(|generation| generation.number == number)
    }

    pub(crate) fn generation_mut(&mut self, number: u64) -> Option<&mut Generation> {
        let mut all = [&mut self.published].into_iter().chain(&mut self.superseded).chain(&mut self.pending);
        all.find(|generation| generation.number == number)
    }

    /// Checks whether a change of the control plane endpoint was requested or has begun, and is
    /// neither published nor reverted.
    pub fn is_changing_endpoint(&self) -> bool {
        self.generations().any(|it| it.settings.endpoint != self.published.settings.endpoint)
    }

    /// Checks whether nodes or ConfigMaps may name another control plane endpoint than generation
    /// `to`, because an earlier generation did.
    pub fn switches_endpoint(&self, to: &Generation) -> bool {
        self.generations().any(|it| it.started && it.number < to.number && it.settings.endpoint != to.settings.endpoint)
    }

    /// Checks whether nodes or ConfigMaps may name an address that generation `to` no longer uses, such as a proxy on
    /// each node.
    pub fn retires_address(&self, to: &Generation) -> bool {
        self.switches_endpoint(to) || !to.settings.former_endpoints.is_subset(&self.published.settings.former_endpoints)
    }

    /// Replaces the configuration generations that are waiting to be rolled out. Those whose
    /// rollout had already started are kept in `superseded`.
    pub fn supersede(&mut self, generations: Vec<Generation>) {
        self.rolled_back = false;
        let replaced = std::mem::replace(&mut self.pending, generations);
        self.superseded.extend(replaced.into_iter().filter(|generation| generation.started));
    }

    /// Makes the generation of a restored snapshot the published one. The desired generation stays
    /// the same, and becomes pending.
    pub(crate) fn roll_back(&mut self, generation: Generation) {
        // A restore does not revert the hosts.
        let is_equivalent = generation.settings.equals_except_host(&self.published.settings);
        if generation.number == self.published.number || (generation.number < self.published.number && is_equivalent) {
            return;
        }
        let mut later: Vec<Generation> =
            self.generations().filter(|it| it.number > generation.number).cloned().collect();
        self.pending = Vec::from_iter(later.pop());
        self.superseded = later.into_iter().filter(|it| it.started).collect();
        (self.published, self.rolled_back) = (generation, !self.pending.is_empty());
        self.is_deferred &= self.rolled_back;
        // It was planned from the former generation.
        self.conversion = None;
    }

    /// Marks the pending configuration generation `number` as fully rolled out, and drops all older
    /// generations.
    pub(crate) fn publish(&mut self, number: u64) {
        if let Some(generation) = self.pending.iter().find(|generation| generation.number == number) {
            self.lacks_endpoint &= !self.switches_endpoint(generation);
            self.published = Generation { started: true, ..generation.clone() };
            self.pending.retain(|generation| generation.number > number);
            self.superseded.clear();
        }
    }

    /// Returns the change that brings a ConfigMap to generation `to`. `fields` selects the settings
    /// that the ConfigMap holds, and `overwrite` also reverts manual edits.
    pub fn change(&self, to: &Generation, fields: fn(&Settings) -> &Value, overwrite: bool) -> ConfigMapChange {
        let earlier = self.generations().filter(|it| it.started && it.number < to.number);
        let desired = fields(&to.settings).clone();
        let previous = earlier.map(|it| fields(&it.settings)).filter(|it| **it != desired).cloned().collect();
        ConfigMapChange { previous, desired, overwrite }
    }
}
