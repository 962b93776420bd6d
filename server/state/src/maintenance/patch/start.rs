//! Starts patches: at a user's request, and for pools with `osUpdates`.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use muster_cluster::{
    artifact::{ArtifactKind, CONTAINERD, RUNC},
    enums::{OsUpdates, SoftwareSource},
    maintenance::drain::DrainOptions,
};

use super::{Group, Patch, PatchStage};
use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    disruption::{Disruption, rules},
    maintenance::commands::advance_maintenance::require,
    message::{Message, msg},
    operation::Kind,
    record::{Cluster, JobKind, Node, StoredArtifact},
};

/// The minimum time between a cluster's automatic patches. It is less than a day, so that a daily
/// maintenance window never comes too early.
const AUTOMATIC_INTERVAL_MS: u64 = 20 * 3_600_000;

impl Node {
    fn why_not_patchable(&self) -> Option<Message> {
        let refusals: [(bool, fn() -> Message); 4] = [
            (self.maintenance.removal.is_some(), msg::removal_excludes_action),
            (!self.has_joined(), msg::node_not_joined),
            (self.facts.runs_from_memory || self.facts.ephemeral_state, msg::diskless_not_patched),
            (!self.job_kinds.contains(JobKind::Patch), msg::agent_too_old_to_reboot),
        ];
        refusals.into_iter().find_map(|(applies, why)| applies.then(why))
    }
}

impl State {
    /// Returns why a user cannot request these `updates` for `node`, if there is a reason.
    pub(crate) fn patch_refusal(&self, cluster: &Cluster, node: &Node, updates: OsUpdates) -> Option<Message> {
        let other = self.patch_member(node).filter(|it| it.patch.is_automatic || it.group.updates != updates);
        (cluster.is_restoring().then(msg::cluster_is_restored))
            .or_else(|| node.why_not_patchable())
            .or_else(|| node.maintenance.failure.is_some().then(msg::last_job_failed))
            .or_else(|| other.map(|it| msg::other_patch_pending(&it.operation.id())))
    }

    /// Returns the bundle of the Kubernetes version that `node` runs, if its runtime is from a bundle.
    fn runtime_bundle(&self, cluster: &Cluster, node: &Node) -> Option<&StoredArtifact> {
        let report = node.preflight.as_ref().filter(|report| !report.runtime_files.is_empty())?;
        cluster.pool_of(node).filter(|pool| pool.install.software == Some(SoftwareSource::Bundle))?;
        self.stored_artifact(ArtifactKind::Bundle, &report.kubelet_version, &node.facts.architecture)
    }

    /// Returns the joined nodes whose bundle was replaced by one with another containerd or runc.
    pub fn nodes_with_outdated_runtime<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = &'a Node> {
        self.nodes_of(&cluster.id).filter(move |node| {
            let Some((bundle, report)) = self.runtime_bundle(cluster, node).zip(node.preflight.as_ref()) else {
                return false;
            };
            let is_bundled = |digest: &String| {
                bundle.artifact.files.iter().any(|file| file.sha256 == *digest || file.uncompressed_sha256 == *digest)
            };
            node.why_not_patchable().is_none() && !report.runtime_files.iter().all(is_bundled)
        })
    }

    /// Records that the current command requests a patch of `nodes`.
    pub(crate) fn request_patch(&mut self, nodes: &BTreeSet<NodeId>, updates: OsUpdates, drain: &DrainOptions) {
        self.request_node_operations(Kind::Patch, nodes);
        self.record_patches(&Patch { drain: drain.clone(), ..Patch::default() }, |_| updates);
    }

    /// Gives each patch operation that the current command has opened a copy of `empty`, with its groups.
    fn record_patches(&mut self, empty: &Patch, updates: impl Fn(&NodeId) -> OsUpdates) {
        let requested = self.requested.iter().filter_map(|number| self.operation(*number));
        let new = requested.filter(|operation| operation.kind == Kind::Patch && operation.patch.is_none());
        let mut patches = BTreeMap::new();
        for (operation, cluster) in new.filter_map(|it| Some((it, self.clusters.get(&it.cluster)?))) {
            let (mut patch, mut indexes) = (empty.clone(), BTreeMap::new());
            let mut nodes: Vec<_> = self.pending_nodes(operation).collect();
            // The versions that the most outdated node resolves cover the other nodes best.
            nodes.sort_by_cached_key(|node| {
                let pending = node.preflight.as_ref().and_then(|it| it.pending_updates.get(updates(&node.id).word()));
                (node.maintenance.cycle.is_some(), Reverse(pending.copied().unwrap_or(0)), node.label())
            });
            for node in nodes {
                let bundle = self.runtime_bundle(cluster, node).map(|stored| &stored.artifact);
                let os = node.preflight.as_ref().map(|report| &report.os);
                let key = (cluster.pool_index(node), os, &node.facts.architecture, bundle.map(|it| &it.name));
                let index = *indexes.entry((key, updates(&node.id))).or_insert_with(|| {
                    let mut files = bundle.map(|bundle| bundle.named_files()).unwrap_or_default();
                    files.retain(|file| file.provides(CONTAINERD) || file.provides(RUNC));
                    patch.groups.push(Group { updates: updates(&node.id), files, ..Group::default() });
                    patch.groups.len() - 1
                });
                patch.groups[index].candidates.push(node.id.clone());
                patch.nodes.insert(node.id.clone(), (index, PatchStage::Download));
            }
            patches.insert(operation.number, Box::new(patch));
        }
        for operation in self.operations.values_mut().flatten().filter(|operation| operation.patch.is_none()) {
            operation.patch = patches.remove(&operation.number);
        }
    }

    /// Returns the nodes whose automatic patch must start now, each with its updates.
    pub(crate) fn due_patches(&self, cluster: &Cluster, now_ms: u64) -> BTreeMap<NodeId, OsUpdates> {
        let record = &cluster.maintenance;
        let is_time = record.patched_ms == 0 || now_ms.saturating_sub(record.patched_ms) >= AUTOMATIC_INTERVAL_MS;
        let due = |node: &Node| {
            let updates = cluster.pool_of(node)?.os_updates;
            (updates != OsUpdates::None && node.why_not_patchable().is_none() && self.patch_member(node).is_none())
                .then(|| (node.id.clone(), updates))
        };
        let mut rules = rules(Disruption::Evict, &[]);
        if !is_time
            || record.running().is_some()
            || rules.any(|rule| self.violation(rule, cluster, None, now_ms).is_some())
        {
            return BTreeMap::new();
        }
        self.nodes_of(&cluster.id).filter_map(due).collect()
    }

    /// Opens the operation for the cluster's [`Self::due_patches`].
    pub(crate) fn start_automatic_patch(&mut self, id: &ClusterId) -> Result<(), Refusal> {
        let due = self.due_patches(self.cluster(id)?, self.now_ms);
        require(!due.is_empty())?;
        self.request_operation(Kind::Patch, id, due.keys().cloned().collect());
        let updates = |node: &NodeId| due.get(node).copied().unwrap_or_default();
        self.record_patches(&Patch { is_automatic: true, ..Patch::default() }, updates);
        self.cluster_mut(id)?.maintenance.patched_ms = self.now_ms;
        self.event(false, Reason::MaintenanceRequested, msg::automatic_patch(&due.len()), Some(id.clone()), None);
        self.record_maintenance_progress(id);
        Ok(())
    }
}
