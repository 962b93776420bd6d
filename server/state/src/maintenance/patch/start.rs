//! Starts patches: at a user's request, and for pools with `osUpdates`.

use std::collections::BTreeSet;

use muster_model::{
    artifact::{ArtifactKind, CONTAINERD, RUNC},
    enums::{OsUpdates, SoftwareSource},
    maintenance::{drain::DrainOptions, patch::Patch, upgrade::Target},
};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    conflict::NewWork,
    disruption::{Disruption, rules},
    maintenance::commands::advance_maintenance::require,
    message::{Message, msg},
    operation::{Kind, steps::why_refused},
    record::{Cluster, Node, Operation, StoredArtifact},
};

fn why_not_patchable(cluster: &Cluster, node: &Node) -> Option<Message> {
    let is_diskless = node.facts.runs_from_memory || node.facts.ephemeral_state;
    why_refused(cluster, node, Kind::Patch).or_else(|| is_diskless.then(msg::diskless_not_patched))
}

impl State {
    /// Returns why a user cannot request these `updates` for `node`, if there is a reason.
    pub(crate) fn patch_refusal(&self, cluster: &Cluster, node: &Node, updates: OsUpdates) -> Option<Message> {
        let differs = |operation: &&Operation| {
            let patch = operation.group_of(&node.id).and_then(|group| group.input.patch.as_ref());
            operation.is_automatic || patch.is_some_and(|patch| patch.updates != updates)
        };
        let other = self.pending_patch(node).filter(differs);
        why_not_patchable(cluster, node).or_else(|| other.map(|operation| msg::other_patch_pending(&operation.id())))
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
            why_not_patchable(cluster, node).is_none() && !report.runtime_files.iter().all(is_bundled)
        })
    }

    /// Records that the current command requests a patch of `nodes`. Without `updates`, each gets those of its pool.
    pub(crate) fn request_patch(&mut self, nodes: &BTreeSet<NodeId>, updates: Option<OsUpdates>, drain: &DrainOptions) {
        self.request_steps(Kind::Patch, nodes, drain, |state, cluster, node| {
            let updates = updates.or_else(|| Some(cluster.pool_of(node)?.os_updates)).unwrap_or_default();
            let bundle = state.runtime_bundle(cluster, node).map(|stored| &stored.artifact);
            let mut files = bundle.map(|bundle| bundle.named_files()).unwrap_or_default();
            files.retain(|file| file.provides(CONTAINERD) || file.provides(RUNC));
            let os = node.preflight.as_ref().map(|report| report.os.clone());
            let bundle_name = bundle.map(|bundle| bundle.name.clone());
            let key = (cluster.pool_index(node), os, node.facts.architecture.clone(), bundle_name);
            (key, Target { files, patch: Some(Patch { updates, ..Patch::default() }), ..Target::default() })
        });
    }

    /// Checks whether the pool of `node` has `osUpdates`, and a patch of the node would be accepted.
    pub fn may_patch_automatically(&self, cluster: &Cluster, node: &Node) -> bool {
        cluster.pool_of(node).is_some_and(|pool| pool.os_updates != OsUpdates::None)
            && why_not_patchable(cluster, node).is_none()
            && self.pending_patch(node).is_none()
    }

    /// Checks whether open work and the disruption policy let Muster begin drains in the cluster without a user's request.
    pub fn may_drain_automatically(&self, cluster: &Cluster, now_ms: u64) -> bool {
        NewWork::AutomaticDrain.may_start(cluster, None)
            && rules(Disruption::Evict, &[]).all(|rule| self.violation(rule, cluster, None, now_ms).is_none())
    }

    /// Opens the operation that gives `nodes` the updates of their pools.
    pub(crate) fn start_automatic_patch(&mut self, id: &ClusterId, nodes: &BTreeSet<NodeId>) -> Result<(), Refusal> {
        let cluster = self.cluster(id)?;
        let allowed =
            self.nodes_of(id).filter(|it| nodes.contains(&it.id) && self.may_patch_automatically(cluster, it)).count();
        require(!nodes.is_empty() && allowed == nodes.len())?;
        require(self.may_drain_automatically(cluster, self.now_ms))?;
        self.request_patch(nodes, None, &DrainOptions::default());
        if let Some(operation) = self.operation_mut(id, self.last_operation) {
            operation.is_automatic = true;
        }
        self.cluster_mut(id)?.maintenance.patched_ms = self.now_ms;
        self.event(false, Reason::MaintenanceRequested, msg::automatic_patch(&nodes.len()), Some(id.clone()), None);
        self.record_maintenance_progress(id);
        Ok(())
    }
}
