//! Turns the planner's moves into the commands that the leader proposes, with their job inputs.

use muster_cluster::{
    job::{JobArgument, UndrainedReboot},
    maintenance::upgrade::Target,
    release::EtcdStep,
};

use super::{MaintenancePlan, Move, probe::Probe};
use crate::{
    State,
    command::{AdvanceMaintenance, MaintenanceMove},
    record::{Cluster, JobKind, Node, Origin},
};

/// The maximum number of moves that are proposed together, so that they do not delay other commands.
/// The next plan has the rest.
const MOVES_MAX: usize = 500;

impl State {
    /// Returns the commands for a cluster's `plan`, which [`State::plan_maintenance`] made at `now_ms`.
    pub fn maintenance_commands(
        &self,
        cluster: &Cluster,
        plan: Option<&MaintenancePlan<'_>>,
        now_ms: u64,
    ) -> Vec<AdvanceMaintenance> {
        let command =
            |next| AdvanceMaintenance { cluster: cluster.id.clone(), position: cluster.maintenance.position(), next };
        let heirs = cluster.maintenance.left_cycles.keys().filter_map(|name| self.node_named(&cluster.id, name));
        let inherited: Vec<_> = heirs.map(|node| command(MaintenanceMove::InheritCycle(node.id.clone()))).collect();
        if inherited.is_empty() && !self.due_patches(cluster, now_ms).is_empty() {
            return vec![command(MaintenanceMove::StartPatch)];
        }
        // The plan does not know these cycles yet.
        let Some(MaintenancePlan { nodes, plan, .. }) = plan.filter(|_| inherited.is_empty()) else { return inherited };
        let id = |at: usize| nodes[at].id.clone();
        let explicit = |next: &Move| match *next {
            Move::EnterStage(stage) => MaintenanceMove::EnterStage(stage),
            Move::EndRun => MaintenanceMove::EndRun,
            Move::StartJob(at, kind) => {
                let argument = self.job_argument(cluster, nodes[at], kind, now_ms);
                MaintenanceMove::StartJob { node: id(at), kind, argument }
            }
            Move::RebootUndrained(at) => {
                let is_forced = nodes[at].maintenance.request.as_ref().is_some_and(|it| it.allows_quorum_loss);
                let mode = if is_forced { UndrainedReboot::Force } else { UndrainedReboot::KeepQuorum };
                let argument = JobArgument::Reboot { boot_id: nodes[at].boot_id.clone(), undrained: Some(mode) };
                MaintenanceMove::StartJob { node: id(at), kind: JobKind::Reboot, argument }
            }
            Move::StartCycle(at, purpose) => MaintenanceMove::StartCycle { node: id(at), purpose },
            Move::DrainAgain(at) => MaintenanceMove::DrainAgain(id(at)),
            Move::Return(at) => MaintenanceMove::Return(id(at)),
            Move::LeaveBehind(at) => MaintenanceMove::LeaveBehind(id(at)),
            Move::Remove(at, ref step) => MaintenanceMove::Remove { node: id(at), step: step.clone() },
        };
        plan.moves.iter().take(MOVES_MAX).map(explicit).map(command).collect()
    }

    fn job_argument(&self, cluster: &Cluster, node: &Node, kind: JobKind, now_ms: u64) -> JobArgument {
        if kind == JobKind::Reboot {
            JobArgument::Reboot { boot_id: node.boot_to_leave().to_owned(), undrained: None }
        } else if kind == JobKind::Patch {
            node.patch_argument()
        } else if kind.removes_node() {
            cluster.removal_argument(kind)
        } else if kind.updates_pki()
            || self.pending_operations(node).any(|it| it.kind.job() == Some(kind))
            || self.task(node, now_ms).is_some_and(|task| task.pass.job == Some(kind))
        {
            JobArgument::None
        } else {
            self.target(cluster, node, kind, now_ms).map(|it| JobArgument::Update(Box::new(it))).unwrap_or_default()
        }
    }

    /// Builds the input for a node's update job. The version to install comes from the cluster's
    /// latest rollout, even if that rollout was cancelled.
    fn target(&self, cluster: &Cluster, node: &Node, kind: JobKind, now_ms: u64) -> Option<Target> {
        let upgrade = cluster.maintenance.rollout.as_ref()?;
        let is_first = matches!(kind, JobKind::UpgradeEtcd | JobKind::UpdateControlPlane)
            && !self.control_planes(&cluster.id).any(|other| other.has_done(upgrade, kind));
        let etcd_step = EtcdStep::before(upgrade.version()).filter(|_| !upgrade.old_members.is_empty());
        let is_repair = kind == JobKind::RepairControlPlane;
        // A repair gets the managed files that the node last applied, if they are still stored.
        let applied = || {
            cluster.configuration.generation(cluster.generation_of(node)).unwrap_or(&cluster.configuration.published)
        };
        let generation = if is_repair { Some(applied().number) } else { upgrade.generation() };
        let clearance = cluster.key_clearance(node, now_ms).filter(|_| kind == JobKind::UpdateControlPlane);
        Some(Target {
            cleared_keys: clearance.map(|it| it.keys.clone()).unwrap_or_default(),
            version: upgrade.version().to_owned(),
            generation: generation.unwrap_or_default(),
            force: is_repair && upgrade.options.allows_quorum_loss,
            overwrite_drift: upgrade.options.overwrite_drift,
            etcd_tag: etcd_step.map(EtcdStep::image_tag).unwrap_or_default(),
            first: is_first,
            patches: cluster.patches_of(node),
            imported: cluster.origin != Origin::Created,
            ignored_checks: cluster.ignored_checks(node).into_iter().map(str::to_owned).collect(),
            probe: kind == JobKind::UpdateKubelet
                && node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.probe == Some(Probe::Passed)),
            ..self.software_target(cluster, node, upgrade.release())
        })
    }
}
