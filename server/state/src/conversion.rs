//! The conversion of an adopted cluster to kubeadm's layout (docs/reference/conversion.md).
//!
//! A conversion is the rollout of one configuration generation, with its own passes. The cluster's spec describes the
//! old layout until that generation is published, so Muster treats etcd as external until every member is a static Pod.

pub(crate) mod commands;

use muster_model::{JobKinds, KubeadmFields, conversion::LayoutChange};
use serde::{Deserialize, Serialize};

use crate::{
    maintenance::record::Rollout,
    message::{Message, msg},
    record::{Cluster, ClusterSpec, Configuration, JobKind, Node},
};

/// A conversion whose generation has not been published.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Conversion {
    /// The number of the generation that converts the nodes. One more follows if they move to another endpoint.
    pub generation: u64,
    /// What changes in addition to the generation's settings.
    pub layout: LayoutChange,
    /// The `kubeadm` section of the spec afterwards.
    pub kubeadm: KubeadmFields,
    /// The [`Cluster::workers_only`] afterwards.
    pub workers_only: String,
}

impl Configuration {
    /// Returns the conversion that the generation with this number makes, if any.
    pub fn conversion_in(&self, generation: u64) -> Option<&Conversion> {
        self.conversion.as_deref().filter(|conversion| conversion.generation == generation)
    }

    /// Drops a conversion that has not changed any node, together with its generations.
    pub(crate) fn withdraw_conversion(&mut self) {
        if self.conversion.is_some() && !self.pending.iter().any(|generation| generation.started) {
            self.conversion = None;
            self.pending.clear();
        }
    }
}

impl Cluster {
    /// Returns the conversion that the current run of the cluster's rollout makes, if any.
    pub fn rolling_conversion(&self) -> Option<&Conversion> {
        self.configuration.conversion_in(self.maintenance.running()?.generation()?)
    }

    /// Returns the refusal of work that needs the nodes to have one layout, while a conversion is unfinished.
    pub fn unfinished_conversion(&self) -> Option<Message> {
        self.configuration.conversion.as_ref().map(|_| msg::conversion_unfinished(&self.spec.name))
    }

    /// Returns the spec that the cluster has after its unfinished conversion, or `None` if there is none.
    pub fn converted_spec(&self) -> Option<ClusterSpec> {
        let (conversion, settings) = (self.configuration.conversion.as_ref()?, &self.configuration.desired().settings);
        let mut spec = ClusterSpec { kubeadm: conversion.kubeadm.clone(), ..self.spec.clone() };
        spec.kubernetes.endpoint.clone_from(&settings.endpoint);
        spec.kubernetes.virtual_ip.clone_from(&settings.virtual_ip);
        for pool in &mut spec.pools {
            pool.kubelet = settings.pools.get(&pool.name).cloned().unwrap_or_default();
        }
        Some(spec)
    }
}

impl Conversion {
    /// Returns the jobs that `node` still needs in the current run of `rollout`.
    ///
    /// Every node runs every job of its role, because no report shows that a half-converted node is complete. On a node
    /// that has nothing left to do, a job only verifies that.
    pub(crate) fn needs_of(&self, rollout: &Rollout, node: &Node) -> JobKinds {
        let takes_part = node.has_joined() && node.maintenance.skipped_in != rollout.number;
        let jobs = [
            (JobKind::PrepareUpdate, true),
            (JobKind::ConvertEtcd, node.is_control_plane() && self.layout.etcd.is_some()),
            (JobKind::UpdateControlPlane, node.is_control_plane()),
            (JobKind::ConvertKubelet, true),
        ];
        let needed =
            jobs.into_iter().filter(|(kind, applies)| takes_part && *applies && !node.has_done(rollout, *kind));
        needed.map(|(kind, _)| kind).collect()
    }
}
