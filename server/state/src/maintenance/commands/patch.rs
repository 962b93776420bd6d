//! Starts patches, and records their downloads.

use std::collections::BTreeSet;

use muster_model::{
    artifact::{CONTAINERD, RUNC},
    enums::OsUpdates,
    maintenance::{
        drain::DrainOptions,
        patch::{Package, Patch, PatchResult},
        upgrade::Target,
    },
};

use super::advance_maintenance::require;
use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    message::msg,
    operation::Kind,
    record::{Group, Job, JobState, Operation, OperationStep, Outcome, StepProgress},
};

impl Operation {
    /// Makes node `id` download again, in a group that has a canary and versions of its own.
    fn move_to_successor(&mut self, id: &NodeId) -> Option<()> {
        let (target, next) = (self.targets.get_mut(id)?, self.groups.len());
        let group = self.groups.get_mut(target.group)?;
        let mut input = group.input.clone();
        input.patch.as_mut()?.packages.clear();
        target.group = *group.successor.get_or_insert(next);
        target.progress = StepProgress::Queued;
        if target.group == next {
            self.groups.push(Group { input, ..Group::default() });
        }
        Some(())
    }
}

impl State {
    /// Records the end of a `prepare-patch` job. A node that has nothing to install is done.
    pub(crate) fn record_patch_download(&mut self, job: &Job, result: &PatchResult) -> Option<()> {
        let request = job.argument().update_target()?.patch.as_ref()?;
        let patch = self.operation(request.operation)?;
        let unsoaked = self.first_unsoaked(patch, &result.packages, self.now_ms);
        let operation = self.operation_at_step(&job.node, OperationStep::Job(job.kind));
        let operation = operation.filter(|operation| operation.number == request.operation)?;
        let target = operation.targets.get_mut(&job.node)?;
        let group = operation.groups.get_mut(target.group)?;
        if request.canary != group.resolved_by.is_none() {
            // Another node has resolved the versions first, so this one downloads again.
            return None;
        } else if job.state == JobState::Failed {
            return self.record_step_job(job);
        }
        if Package::parse_all(&result.packages).is_none() {
            target.outcome = Some(Outcome::Failed(msg::patch_packages_invalid()));
        } else if let Some(package) = unsoaked {
            target.outcome = Some(Outcome::Failed(msg::package_not_soaked(package)));
        } else if result.has_other_updates && !request.canary {
            operation.move_to_successor(&job.node)?;
        } else {
            if request.canary {
                group.resolved_by = Some(job.node.clone());
                group.input.patch.as_mut()?.packages.clone_from(&result.packages);
            }
            target.complete_step(&job.evidence.message);
            let has_work = result.has_downloads || result.needs_reboot;
            target.outcome = (!has_work).then(|| Outcome::Succeeded(msg::nothing_to_patch()));
        }
        let cluster = operation.cluster.clone();
        self.record_package_report(&cluster, request.operation, result);
        self.record_maintenance_progress(&cluster);
        Some(())
    }

    /// Removes the runtime from the pending patch of a node that has just been upgraded, and of its group.
    /// That runtime is from the former version's bundle, and would downgrade the node.
    pub(crate) fn drop_patch_runtime(&mut self, id: &NodeId) -> Option<()> {
        let pending = self.pending_patch(self.nodes.get(id)?)?;
        let operation = self.operation_mut(&pending.cluster.clone(), pending.number)?;
        let group = operation.targets.get(id)?.group;
        operation.groups.get_mut(group).filter(|group| !group.input.files.is_empty())?.input.files.clear();
        // An agent installs the files that its last download has named.
        for target in operation.targets.values_mut() {
            if target.group == group && target.outcome.is_none() && target.progress == StepProgress::Queued {
                target.steps = Kind::Patch.steps().to_vec();
            }
        }
        Some(())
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

    /// Opens the operation that gives `nodes` the updates of their pools.
    pub(crate) fn start_automatic_patch(&mut self, id: &ClusterId, nodes: &BTreeSet<NodeId>) -> Result<(), Refusal> {
        let cluster = self.cluster(id)?;
        let allowed =
            self.nodes_of(id).filter(|it| nodes.contains(&it.id) && self.may_patch_automatically(cluster, it)).count();
        require(!nodes.is_empty() && allowed == nodes.len())?;
        require(self.may_drain_automatically(cluster, self.now_ms))?;
        let is_ordered = cluster.spec.after.is_some();
        self.request_patch(nodes, None, &DrainOptions::default());
        if let Some(operation) = self.operation_mut(id, self.last_operation) {
            operation.is_automatic = true;
            // No other cluster has soaked the runtime of a replaced bundle.
            operation.groups.iter_mut().filter(|_| is_ordered).for_each(|group| group.input.files.clear());
        }
        self.cluster_mut(id)?.maintenance.patched_ms = self.now_ms;
        self.event(false, Reason::MaintenanceRequested, msg::automatic_patch(&nodes.len()), Some(id.clone()), None);
        self.record_maintenance_progress(id);
        Ok(())
    }
}
