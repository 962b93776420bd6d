//! OS updates as operations (docs/clusters/os-updates.md).
//!
//! A patch divides its nodes into groups that can install the same packages. In each group, a canary
//! resolves the versions, and the others then download exactly those. The downloads are tasks, and the
//! installations are maintenance cycles, of which the canary's comes first.
//!
//! The [`Patch`] is a part of its operation's record, so it ends with the operation. A cycle that has
//! begun needs only its own [`PatchProgress`].

mod operation;
mod start;

use std::collections::BTreeMap;

use muster_cluster::{
    JobArgument, claim,
    enums::{OsUpdates, SoftwareSource},
    maintenance::{
        drain::DrainOptions,
        patch::{self, KERNEL_BOOT_FAILED, Package, PatchResult},
        upgrade::{NamedFile, Target},
    },
};
use serde::{Deserialize, Serialize};

use super::{
    Request,
    commands::advance_maintenance::require,
    record::{Cycle, Purpose, Step},
};
use crate::{
    NodeId, Refusal, State,
    disruption::{Override, control_planes::why_unable},
    limits,
    message::{Message, msg},
    operation::Kind,
    record::{Cluster, Job, JobInput, JobKind, JobState, Node, Operation, Outcome},
};

pub(crate) use operation::PatchWork;

/// The record of an open patch operation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Patch {
    /// Whether Muster has started the operation, which then keeps to the maintenance windows.
    pub is_automatic: bool,
    /// The drain options, which override those of the pools.
    pub drain: DrainOptions,
    /// The groups.
    pub groups: Vec<Group>,
    /// The index of each node's group, and how far the node is.
    pub nodes: BTreeMap<NodeId, (usize, PatchStage)>,
}

/// The nodes of a patch that have the same pool, operating system, architecture and bundle.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Group {
    /// The updates to install.
    pub updates: OsUpdates,
    /// containerd and runc of the nodes' bundle. Empty if they use none.
    pub files: Vec<NamedFile>,
    /// The nodes, in the order in which they are asked to be the canary.
    pub candidates: Vec<NodeId>,
    /// The node that has resolved `packages`. `None` until one has.
    pub canary: Option<NodeId>,
    /// The versions to install, each as `NAME:ARCHITECTURE=VERSION`.
    pub packages: Vec<String>,
}

/// How far a node of a patch is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PatchStage {
    /// The node has not downloaded the updates yet.
    Download,
    /// The node waits for its maintenance cycle.
    Queued,
    /// The node's maintenance cycle has begun.
    Begun,
}

/// The part of a maintenance cycle's record that belongs to a patch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PatchProgress {
    /// The number of the operation.
    pub operation: u64,
    /// The summary of the job `patch`. `None` until it has succeeded.
    pub installed: Option<Message>,
    /// Set while the node must still reboot: the kernel that it must run then, or empty for any.
    pub reboot_to: Option<String>,
}

/// A node's place in the patch that is pending for it.
#[derive(Clone, Copy)]
struct Member<'a> {
    operation: &'a Operation,
    patch: &'a Patch,
    group: &'a Group,
    stage: PatchStage,
}

impl Member<'_> {
    /// Returns the canary if it is another node than `id`, and has not been patched.
    fn awaited_canary(&self, id: &NodeId) -> Option<(&NodeId, &crate::record::Target)> {
        let (canary, target) = self.operation.targets.get_key_value(self.group.canary.as_ref()?)?;
        (canary != id && !matches!(target.outcome, Some(Outcome::Succeeded(_)))).then_some((canary, target))
    }
}

impl Node {
    fn is_downloading_patch(&self) -> bool {
        self.open_jobs().any(|job| job.kind == JobKind::PreparePatch)
    }

    fn can_download_patch(&self) -> bool {
        self.has_joined()
            && why_unable(self, JobKind::PreparePatch).is_none()
            && self.maintenance.removal.is_none()
            && !self.maintenance.cycle.as_ref().is_some_and(Cycle::is_active)
    }
}

impl Cycle {
    /// Records that the job `patch` has succeeded. The reboot job follows if the node needs it.
    pub(super) fn note_patch(&mut self, summary: &Message, result: &PatchResult, now_ms: u64) {
        let Some(progress) = &mut self.patch else { return };
        progress.installed = Some(summary.clone());
        progress.reboot_to = result.needs_reboot.then(|| limits::clip_to(&result.kernel, limits::CLAIM_MAX));
        if result.needs_reboot { self.enter(Step::Working, now_ms) } else { self.leave(now_ms) }
    }

    /// Returns the job that a patch's cycle needs next.
    pub(super) fn patch_job(&self) -> JobKind {
        if self.patch.as_ref().is_some_and(|it| it.reboot_to.is_some()) { JobKind::Reboot } else { JobKind::Patch }
    }
}

impl Node {
    /// Records that the node is back from the reboot of its patch, if it has one. Fails if the node runs
    /// another kernel than the new one.
    pub(super) fn note_patch_reboot(&mut self) -> Result<(), Message> {
        let Some(progress) = self.maintenance.cycle.as_mut().and_then(|it| it.patch.as_mut()) else { return Ok(()) };
        let running = self.preflight.as_ref().map_or("", |report| &report.kernel);
        let failed_boot = self.preflight.as_ref().and_then(|report| report.finding(KERNEL_BOOT_FAILED));
        if let Some(kernel) = progress.reboot_to.as_ref().filter(|it| !it.is_empty() && *it != running) {
            return Err(msg::kernel_fell_back(&claim::word(kernel), &claim::word(running)));
        } else if let Some(finding) = failed_boot {
            // A new initramfs can break the kernel that ran before.
            return Err(msg::quote(&KERNEL_BOOT_FAILED, &finding.message));
        }
        progress.reboot_to = None;
        Ok(())
    }

    /// Returns the argument of the job `patch`.
    pub(super) fn patch_argument(&self) -> JobArgument {
        let progress = self.maintenance.cycle.as_ref().and_then(|cycle| cycle.patch.as_ref());
        let patch = progress.map(|it| patch::Patch { operation: it.operation, ..patch::Patch::default() });
        JobArgument::Update(Box::new(Target { patch, ..Target::default() }))
    }
}

impl State {
    fn patch_member<'a>(&'a self, node: &'a Node) -> Option<Member<'a>> {
        let operation = self.pending_operations(node).find(|operation| operation.kind == Kind::Patch)?;
        let patch = operation.patch.as_deref()?;
        let (group, stage) = *patch.nodes.get(&node.id)?;
        Some(Member { operation, patch, group: patch.groups.get(group)?, stage })
    }

    fn pending_patch_mut(&mut self, id: &NodeId) -> Option<&mut Operation> {
        let all = self.operations.get_mut(&self.nodes.get(id)?.placement()?.cluster)?;
        all.iter_mut().find(|operation| operation.kind == Kind::Patch && operation.is_pending(id))
    }

    /// Returns the first node of a group that can resolve the versions now.
    fn next_canary<'a>(&self, member: &Member<'a>) -> Option<&'a NodeId> {
        let is_able = |id: &&NodeId| self.nodes.get(id).is_some_and(Node::can_download_patch);
        member.group.candidates.iter().filter(|id| member.operation.is_pending(id)).find(is_able)
    }

    /// Checks whether `node` needs the job `prepare-patch` now. A rollout goes first, because both may
    /// stage a runtime.
    pub(crate) fn is_patch_download_due(&self, node: &Node) -> bool {
        let Some(member) = self.patch_member(node).filter(|it| it.stage == PatchStage::Download) else { return false };
        let cluster = self.clusters.get(&member.operation.cluster);
        cluster.is_some_and(|it| it.safety_pause().is_none() && it.maintenance.running().is_none())
            && node.can_download_patch()
            && !node.is_downloading_patch()
            && (member.group.canary.is_some() || self.next_canary(&member) == Some(&node.id))
    }

    /// Gives a node the job that downloads its updates.
    pub(crate) fn start_patch_download(&mut self, id: &NodeId) -> Result<(), Refusal> {
        let node = self.node(id)?;
        let Some(Member { operation, group, .. }) =
            self.patch_member(node).filter(|_| self.is_patch_download_due(node))
        else {
            return require(false);
        };
        let (operation, updates, canary) = (operation.number, group.updates, group.canary.is_none());
        let patch = Some(patch::Patch { operation, updates, canary, packages: Vec::new() });
        let argument = JobArgument::Update(Box::new(Target { patch, ..Target::default() }));
        let permit = self.permit(id, JobKind::PreparePatch, &[])?;
        self.add_job(permit, |job| Job { input: JobInput::Task(argument), ..job });
        Ok(())
    }

    /// Returns the whole argument of `node`'s job `prepare-patch`. The job's record omits the packages and
    /// the files, which only the group stores.
    pub fn patch_download_argument(&self, node: &Node, job: &Job) -> JobArgument {
        let mut target = job.argument().update_target().cloned().unwrap_or_default();
        if let Some((patch, Member { operation, group, .. })) = target.patch.as_mut().zip(self.patch_member(node))
            && patch.operation == operation.number
        {
            patch.packages = if patch.canary { Vec::new() } else { group.packages.clone() };
            target.files.clone_from(&group.files);
            target.software = (!group.files.is_empty()).then_some(SoftwareSource::Bundle);
        }
        JobArgument::Update(Box::new(target))
    }

    /// Records the end of a `prepare-patch` job. A node that has failed, or has nothing to do, is done.
    pub(crate) fn record_patch_download(&mut self, job: &Job, result: &PatchResult) -> Option<()> {
        let request = job.argument().update_target()?.patch.as_ref()?;
        let operation = self.pending_patch_mut(&job.node).filter(|it| it.number == request.operation)?;
        let patch = operation.patch.as_deref_mut()?;
        let (group, stage) = patch.nodes.get_mut(&job.node)?;
        // If another canary was faster, the node downloads again.
        let group = patch.groups.get_mut(*group).filter(|it| request.canary == it.canary.is_none())?;
        operation.targets.get_mut(&job.node)?.outcome = if job.state == JobState::Failed {
            Some(Outcome::Failed(msg::maintenance_job_failed(&job.kind, &job.evidence.message)))
        } else if Package::parse_all(&result.packages).is_none() {
            Some(Outcome::Failed(msg::patch_packages_invalid()))
        } else {
            if request.canary {
                (group.canary, group.packages) = (Some(job.node.clone()), result.packages.clone());
            }
            *stage = PatchStage::Queued;
            (!result.has_downloads && !result.needs_reboot).then(|| Outcome::Succeeded(msg::nothing_to_patch()))
        };
        let cluster = operation.cluster.clone();
        self.record_maintenance_progress(&cluster);
        Some(())
    }

    /// Removes the runtime from the pending patch of a node that has just been upgraded, and of its group.
    /// That runtime is from the former version's bundle, and would downgrade the node.
    pub(super) fn drop_patch_runtime(&mut self, id: &NodeId) -> Option<()> {
        let patch = self.pending_patch_mut(id)?.patch.as_deref_mut()?;
        let (index, _) = *patch.nodes.get(id)?;
        patch.groups.get_mut(index).filter(|group| !group.files.is_empty())?.files.clear();
        // An agent installs the files that its last download has named.
        for (_, stage) in patch.nodes.values_mut().filter(|it| **it == (index, PatchStage::Queued)) {
            *stage = PatchStage::Download;
        }
        Some(())
    }

    /// Returns the request for the cycle that installs `node`'s updates, if it is that node's turn.
    pub(super) fn patch_request(&self, cluster: &Cluster, node: &Node) -> Option<Request> {
        let member = self.patch_member(node).filter(|it| it.stage == PatchStage::Queued)?;
        let overrides: &[Override] = match member.operation.targets.get(&node.id)?.is_urgent {
            // A user may be working on a drained machine.
            _ if member.patch.is_automatic => node.maintenance.cycle.is_none().then_some(&[])?,
            true => &[Override::Now],
            false => &[Override::Requested],
        };
        let is_free = cluster.maintenance.running().is_none() && node.maintenance.removal.is_none();
        (is_free && member.awaited_canary(&node.id).is_none()).then_some(Request { purpose: Purpose::Patch, overrides })
    }

    /// Completes the record of the cycle that has just begun for the patch of node `id`.
    pub(super) fn begin_patch(&mut self, id: &NodeId) -> Option<()> {
        let operation = self.pending_patch_mut(id)?;
        let (number, is_urgent) = (operation.number, operation.targets.get(id)?.is_urgent);
        let patch = operation.patch.as_deref_mut()?;
        let (group, stage) = patch.nodes.get_mut(id)?;
        *stage = PatchStage::Begun;
        let (is_canary, drain) = (patch.groups.get(*group)?.canary.as_ref() == Some(id), patch.drain.clone());
        let cycle = self.nodes.get_mut(id)?.maintenance.cycle.as_mut()?;
        (cycle.drain, cycle.now) = (drain, is_urgent);
        cycle.patch = Some(Box::new(PatchProgress { operation: number, ..PatchProgress::default() }));
        if is_canary {
            self.begin_probe(id);
        }
        Some(())
    }
}
