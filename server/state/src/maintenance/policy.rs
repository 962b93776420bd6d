//! The requests and tasks of nodes, each with its overrides of the disruption policy.

use muster_model::{JobArgument, enums::OsUpdates};

use super::{
    needs::{CycleView, Progress, TRUSTED_MS},
    record::{MaintenanceRequest, Purpose, Rollout, Step},
};
use crate::{
    State,
    conflict::NewWork,
    disruption::{Disruption, Override, Readiness, rules},
    message::{Message, msg},
    nodes::control_planes::why_unable,
    operation::{Kind, policy::why_refused},
    record::{Cluster, Job, JobKind, Node, Operation, OperationStep},
};

/// The overrides of the disruption policy for a repair.
pub const REPAIR_OVERRIDES: &[Override] = &[Override::Repair, Override::Recovery];

/// A drain, reboot, removal or step that has not begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    /// The purpose of the maintenance cycle that the request starts.
    pub purpose: Purpose,
    /// The overrides of the disruption policy. Empty for a reboot that the machine reports as required.
    pub overrides: &'static [Override],
}

impl State {
    /// Returns the drain, reboot, removal or patch that waits to begin on `node`, if any.
    pub fn request_of(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> Option<Request> {
        if let Some(request) = &node.maintenance.request {
            let overrides: &[Override] = if request.now {
                &[Override::Now]
            } else if self.takes_no_capacity(cluster, node, request.purpose) {
                &[Override::Requested, Override::NotReady]
            } else {
                &[Override::Requested]
            };
            return Some(Request { purpose: request.purpose, overrides });
        }
        let is_idle = NewWork::AutomaticDrain.may_start(cluster, Some(node)) && node.maintenance.cycle.is_none();
        let of_step = |operation: &Operation| {
            let target = operation.targets.get(&node.id)?;
            matches!(self.startable_step(cluster, operation, node)?, OperationStep::Cycle(_)).then(|| Request {
                purpose: Purpose::Operation(operation.kind),
                overrides: operation.overrides(target),
            })
        };
        self.pending_operations(node).find_map(of_step).or_else(|| {
            (is_idle && node.wants_reboot(cluster.pool_of(node), now_ms))
                .then_some(Request { purpose: Purpose::Reboot, overrides: &[] })
        })
    }

    /// Checks whether a drain with this purpose leaves the cluster all the capacity that it has now.
    fn takes_no_capacity(&self, cluster: &Cluster, node: &Node, purpose: Purpose) -> bool {
        // The others cannot restart until a failed member is gone. Its removal has etcd's own limit.
        let frees_peers = || node.is_control_plane() && self.absent_control_plane(cluster, node).is_none();
        (purpose == Purpose::Reboot || (purpose == Purpose::Remove && frees_peers()))
            && self.readiness(cluster, node) == Readiness::NotReady
    }

    /// Checks whether open work and the disruption policy let Muster begin drains in the cluster without a user's request.
    pub fn may_drain_automatically(&self, cluster: &Cluster, now_ms: u64) -> bool {
        NewWork::AutomaticDrain.may_start(cluster, None)
            && rules(Disruption::Evict, &[]).all(|rule| self.violation(rule, cluster, None, now_ms).is_none())
    }

    /// Returns the node's need for a task of this kind, unless it has none or already has that job.
    pub fn task_need<'a>(&self, node: &'a Node, kind: JobKind, now_ms: u64) -> Option<TaskNeed<'a>> {
        let cluster = self.clusters.get(&node.placement()?.cluster)?;
        #[expect(clippy::wildcard_enum_match_arm, reason = "no other kind is a task")]
        let need = match kind {
            JobKind::RenewCertificates => self.renewal_need(node, now_ms),
            JobKind::UpdateControlPlanePki | JobKind::UpdateKubeletPki => self.missed_keys_need(cluster, node, kind),
            JobKind::ReissueKubeletCertificate => self.kubelet_repair_need(cluster, node),
            JobKind::ReconcileControlPlane => Self::ca_repair_need(cluster, node),
            JobKind::ImportImages => self.import_need(cluster, node),
            _ => None,
        };
        need.filter(|_| why_unable(node, kind).is_none() && node.open_jobs().all(|job| job.kind != kind))
    }

    /// Checks whether `node` is being drained, and its Pods may be evicted now. Every eviction passes
    /// this check, however its cycle has returned to the drain.
    pub fn may_evict(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> bool {
        let own = &node.maintenance;
        own.cycle.as_ref().is_some_and(|cycle| {
            cycle.step == Step::Draining
                && own.failure.is_none()
                && self.blocker(node, Disruption::Evict, &[Override::Started], now_ms).is_none()
                && (cycle.now || self.are_leases_renewed(cluster) || self.may_repair(cluster, node, now_ms))
        })
    }

    /// Checks whether a drain is making progress, so that no control plane should be restarted now.
    pub fn is_evicting(&self, cluster: &Cluster, now_ms: u64) -> bool {
        self.active_nodes_of(&cluster.id).any(|node| {
            self.may_evict(cluster, node, now_ms)
                && node.maintenance.cycle.as_ref().is_some_and(|it| !it.is_slow(now_ms))
        })
    }

    /// Describes the node's maintenance cycle, if it has one.
    pub fn cycle_view(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> Option<CycleView> {
        let (cycle, job) = (node.maintenance.cycle.as_ref()?, cluster.cycle_job(node));
        let trusted_from_ms = now_ms.saturating_sub(TRUSTED_MS);
        // Update jobs check the other etcd members themselves.
        let awaits_etcd = || {
            node.is_control_plane()
                && job != Some(JobKind::UpdateKubelet)
                && !cluster.are_etcd_members_healthy(cycle.step_ms.max(trusted_from_ms), &[node.label()])
        };
        let progress = match cycle.step {
            Step::Draining if !self.may_evict(cluster, node, now_ms) => Progress::Pending,
            Step::Draining if cycle.is_slow(now_ms) => Progress::Slow,
            Step::Draining => Progress::Evicting,
            Step::Drained if cycle.awaits_probe() => Progress::AwaitsProbe,
            Step::Drained if cycle.step_ms < trusted_from_ms => Progress::Stale,
            Step::Drained | Step::Working if awaits_etcd() => Progress::AwaitsEtcd,
            Step::Drained | Step::Working => Progress::Ready,
            Step::Returning if self.is_back(cluster, node, now_ms) => Progress::Ready,
            Step::Returning | Step::Uncordoning | Step::Verifying | Step::Held => Progress::Pending,
        };
        Some(CycleView { purpose: cycle.purpose, job, step: cycle.step, progress, is_urgent: cycle.now })
    }

    /// Returns why a user cannot request these `updates` for `node`, if there is a reason.
    pub(crate) fn patch_refusal(&self, cluster: &Cluster, node: &Node, updates: OsUpdates) -> Option<Message> {
        let differs = |operation: &&Operation| {
            let patch = operation.group_of(&node.id).and_then(|group| group.input.patch.as_ref());
            operation.is_automatic || patch.is_some_and(|patch| patch.updates != updates)
        };
        let other = self.pending_patch(node).filter(differs);
        why_not_patchable(cluster, node).or_else(|| other.map(|operation| msg::other_patch_pending(&operation.id())))
    }

    /// Checks whether the pool of `node` has `osUpdates`, and a patch of the node would be accepted.
    pub fn may_patch_automatically(&self, cluster: &Cluster, node: &Node) -> bool {
        cluster.pool_of(node).is_some_and(|pool| pool.os_updates != OsUpdates::None)
            && why_not_patchable(cluster, node).is_none()
            && self.pending_patch(node).is_none()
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
}

impl Rollout {
    /// Returns the rollout's overrides of the disruption policy.
    pub const fn overrides(&self) -> &'static [Override] {
        if self.expects_outage() {
            &[Override::Now, Override::Repair]
        } else if self.options.skips_object_gates {
            &[Override::Requested, Override::Ungated]
        } else if self.options.ignores_window {
            &[Override::Requested]
        } else {
            &[]
        }
    }
}

impl MaintenanceRequest {
    /// Returns the overrides of the disruption policy for a reboot without a drain.
    pub const fn repair_overrides(&self) -> &'static [Override] {
        if self.now { &[Override::Repair, Override::Recovery, Override::Now] } else { REPAIR_OVERRIDES }
    }
}

/// A job that a node needs, and that is safe as far as its feature is concerned.
#[derive(Clone, Debug, Default)]
pub struct TaskNeed<'a> {
    /// The job's argument.
    pub argument: JobArgument,
    /// Its overrides of the disruption policy.
    pub overrides: Vec<Override>,
    /// The last attempt, if the need has outlasted it.
    pub previous: Option<&'a Job>,
}

pub(crate) fn why_not_patchable(cluster: &Cluster, node: &Node) -> Option<Message> {
    let is_diskless = node.facts.runs_from_memory || node.facts.ephemeral_state;
    why_refused(cluster, node, Kind::Patch).or_else(|| is_diskless.then(msg::diskless_not_patched))
}
