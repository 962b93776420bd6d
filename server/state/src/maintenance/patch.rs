//! OS updates as operations (docs/clusters/os-updates.md).
//!
//! A patch divides its nodes into groups that can install the same packages. In each group, the first node to
//! download resolves the versions, and the others then download exactly those. Nodes that need updates of further
//! packages form another group. Each node then installs its downloads in a maintenance cycle.

use muster_model::{
    JobArgument,
    artifact::ArtifactKind,
    claim,
    enums::{OsUpdates, SoftwareSource},
    maintenance::{
        patch::{KERNEL_BOOT_FAILED, Patch, PatchResult},
        upgrade::Target,
    },
};

use super::record::{Cycle, Step};
use crate::{
    State, limits,
    message::{Message, msg},
    operation::Kind,
    record::{Cluster, Group, Job, JobKind, Node, Operation, Outcome, StoredArtifact},
};

/// Returns the argument that the record of a job of patch `operation` stores. It omits the packages and the files,
/// which only the group stores.
pub(crate) fn stored_argument(operation: u64, group: &Group, job: JobKind) -> JobArgument {
    let mut patch = Patch { operation, ..Patch::default() };
    if let Some(of_group) = group.input.patch.as_ref().filter(|_| job == JobKind::PreparePatch) {
        patch.updates = of_group.updates;
        patch.canary = group.resolved_by.is_none();
    }
    JobArgument::Update(Box::new(Target { patch: Some(patch), ..Target::default() }))
}

impl Cycle {
    /// Records that the job of an operation's step has succeeded. The reboot job follows if the node needs it.
    pub(super) fn note_step_job(&mut self, summary: &Message, result: &PatchResult, now_ms: u64) {
        let Some(work) = &mut self.work else { return };
        work.summary = Some(summary.clone());
        work.reboot_to = result.needs_reboot.then(|| limits::clip_to(&result.kernel, limits::CLAIM_MAX));
        if result.needs_reboot { self.enter(Step::Working, now_ms) } else { self.leave(now_ms) }
    }
}

impl Node {
    /// Records that the node is back from the reboot of its patch, if it has one. Fails if the node runs
    /// another kernel than the new one.
    pub(super) fn note_patch_reboot(&mut self) -> Result<(), Message> {
        let Some(work) = self.maintenance.cycle.as_mut().and_then(|it| it.work.as_mut()) else { return Ok(()) };
        let running = self.preflight.as_ref().map_or("", |report| &report.kernel);
        let failed_boot = self.preflight.as_ref().and_then(|report| report.finding(KERNEL_BOOT_FAILED));
        if let Some(kernel) = work.reboot_to.as_ref().filter(|it| !it.is_empty() && *it != running) {
            return Err(msg::kernel_fell_back(&claim::word(kernel), &claim::word(running)));
        } else if let Some(finding) = failed_boot {
            // A new initramfs can break the kernel that ran before.
            return Err(msg::quote(&KERNEL_BOOT_FAILED, &finding.to_string()));
        }
        work.reboot_to = None;
        Ok(())
    }
}

impl State {
    pub(crate) fn pending_patch<'a>(&'a self, node: &'a Node) -> Option<&'a Operation> {
        self.pending_operations(node).find(|operation| operation.kind == Kind::Patch)
    }

    /// Returns the last automatic patch that has failed on `node`, with its error, unless a later patch has
    /// succeeded there or its pool no longer has `osUpdates`.
    pub fn failed_automatic_patch(&self, cluster: &Cluster, node: &Node) -> Option<(&Operation, &Message)> {
        cluster.pool_of(node).filter(|pool| pool.os_updates != OsUpdates::None)?;
        let patches = self.operations.get(&cluster.id)?.iter().filter(|operation| operation.kind == Kind::Patch);
        for patch in patches.rev() {
            match patch.targets.get(&node.id).and_then(|target| target.outcome.as_ref()) {
                Some(Outcome::Succeeded(_)) => return None,
                // A user withdraws a patch, for example with an uncordon or a restore.
                Some(Outcome::Failed(why)) if patch.is_automatic && *why != msg::target_withdrawn() => {
                    return Some((patch, why));
                }
                Some(Outcome::Failed(_) | Outcome::Cancelled(_) | Outcome::Aborted(_)) | None => {}
            }
        }
        None
    }

    /// Returns the whole argument of `node`'s job `prepare-patch`.
    pub fn patch_download_argument(&self, node: &Node, job: &Job) -> JobArgument {
        let mut target = job.argument().update_target().cloned().unwrap_or_default();
        if let Some((patch, operation)) = target.patch.as_mut().zip(self.pending_patch(node))
            && let Some(Group { input, .. }) = operation.group_of(&node.id)
            && patch.operation == operation.number
        {
            let resolved = input.patch.as_ref().filter(|_| !patch.canary);
            patch.packages = resolved.map(|resolved| resolved.packages.clone()).unwrap_or_default();
            if let Some(cluster) = self.cluster_of(node) {
                self.add_order_to_patch(cluster, operation, patch);
            }
            target.files.clone_from(&input.files);
            target.software = (!input.files.is_empty()).then_some(SoftwareSource::Bundle);
        }
        JobArgument::Update(Box::new(target))
    }

    /// Returns the bundle of the Kubernetes version that `node` runs, if its runtime is from a bundle.
    pub(crate) fn runtime_bundle(&self, cluster: &Cluster, node: &Node) -> Option<&StoredArtifact> {
        let report = node.preflight.as_ref().filter(|report| !report.runtime_files.is_empty())?;
        cluster.pool_of(node).filter(|pool| pool.install.software == Some(SoftwareSource::Bundle))?;
        self.stored_artifact(ArtifactKind::Bundle, &report.kubelet_version, &node.facts.architecture)
    }
}
