//! Records the results of upgrade and reboot jobs, drains and cluster inspections.

use muster_model::{
    JobArgument, claim,
    maintenance::{
        drain::{Drain, DrainOptions, Drained, PodsLeft},
        patch::PatchResult,
        upgrade::Inspection,
    },
};

use crate::{
    Change, ClusterId, NodeId, NodeName, Reason, State,
    maintenance::record::{Cycle, Purpose, Restored, Step},
    message::{Message, msg},
    record::{Job, JobInput, JobKind, JobState, Node, Restore, RestoreStage},
};

/// The maximum number of items kept in each list of a stored cluster inspection result.
const LISTED_MAX: usize = 64;
/// The maximum number of drain-blocking Pods that are stored from a cluster inspection. It allows a
/// full list for each reason that a Pod can block a drain.
const BLOCKING_PODS_LISTED_MAX: usize = 5 * muster_model::maintenance::drain::BLOCKING_PODS_MAX;
/// The maximum number of unfinished maintenance operations that a cluster keeps for its removed
/// nodes.
const LEFT_CYCLES_MAX: usize = 1_000;

impl State {
    /// Records the result of a node's upgrade or reboot job.
    pub(crate) fn record_maintenance_result(&mut self, job: &Job, patch: &PatchResult) {
        let now_ms = self.now_ms;
        let Some(node) = self.nodes.get_mut(&job.node) else { return };
        node.job_mut(&job.id).into_iter().for_each(|job| job.input = JobInput::Maintenance(JobArgument::None));
        let Some(cluster) = node.placement().and_then(|place| self.clusters.get_mut(&place.cluster)) else { return };
        cluster.maintenance.moved_ms = now_ms;
        self.changes.push(Change::Cluster(cluster.id.clone()));
        if job.state == JobState::Failed {
            cluster.maintenance.discard_stage_timing();
        }
        // Such a run was not allowed to remove the keys. The next job follows a new scan.
        let lacked_proof = cluster.have_cleared_keys_expired(job, now_ms.saturating_sub(job.elapsed_ms));
        if job.state == JobState::Failed && lacked_proof {
            return self.node_event(true, Reason::JobFailed, msg::key_check_expired(&job.id), &job.node);
        } else if job.state == JobState::Failed && job.has_attempts_left() {
            let why = msg::maintenance_job_failed(&job.kind, &job.evidence.message);
            return self.node_event(true, Reason::JobFailed, why, &job.node);
        } else if job.state == JobState::Failed {
            return self.fail_maintenance(&job.node, msg::maintenance_job_failed(&job.kind, &job.evidence.message));
        }
        if job.kind.removes_node() {
            return self.note_removal_job(job);
        }
        let after_reboot = node.step_after_reboot();
        let is_of_operation = node.has_step_cycle_for(job.kind);
        if let Some(cycle) = node.maintenance.cycle.as_mut().filter(|cycle| cycle.step == Step::Working) {
            if job.kind == JobKind::Reboot {
                cycle.enter(after_reboot, now_ms);
            } else if job.kind == JobKind::UpdateKubelet {
                cycle.leave(now_ms);
            } else if is_of_operation {
                cycle.note_step_job(&job.evidence.message, patch, now_ms);
            }
        }
        let release = cluster.maintenance.rollout.as_ref().and_then(|rollout| rollout.release());
        if let Some(release) = release.filter(|_| job.kind == JobKind::UpdateKubelet) {
            node.maintenance.upgraded_to = release.version.clone();
        }
        if job.kind == JobKind::UpdateControlPlane && release.is_some() {
            (cluster.drift.settings.changed_ms, cluster.drift.upgraded_ms) = (now_ms, now_ms);
        }
        if let Some(upgrade) =
            cluster.maintenance.running_mut().filter(|_| job.kind != JobKind::Reboot && !is_of_operation)
        {
            node.note_done(upgrade.run, job.kind);
            if job.kind == JobKind::UpgradeEtcd {
                upgrade.inspection_from_ms = now_ms;
            }
        }
        if matches!(
            job.kind,
            JobKind::UpgradeEtcd
                | JobKind::UpdateControlPlane
                | JobKind::UpdateKubeconfigs
                | JobKind::UpdateHost
                | JobKind::UpdateControlPlanePki
                | JobKind::RepairControlPlane
                | JobKind::ConvertEtcd
                | JobKind::ConvertKubelet
        ) {
            let text = msg::maintenance_job_done(&job.id, &job.kind, &job.elapsed_ms);
            self.node_event(false, Reason::JobDone, text, &job.node);
        }
        if job.kind == JobKind::UpdateKubelet && job.argument().update_target().is_some_and(|it| it.generation != 0) {
            self.complete_move(&job.node);
        } else if job.kind == JobKind::UpdateKubelet {
            self.drop_patch_runtime(&job.node);
        }
        self.note_trial_start(job);
    }

    /// Records that this node's maintenance failed, which halts maintenance in its cluster. If the
    /// failed job belongs to a cancelled upgrade, nothing is halted, but the node stays cordoned.
    pub(crate) fn fail_maintenance(&mut self, id: &NodeId, why: Message) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        let cluster = node.placement().and_then(|place| self.clusters.get(&place.cluster));
        let is_upgraded = cluster.is_some_and(|cluster| cluster.maintenance.running().is_some());
        // The snapshot may lack the cordon that the node now keeps.
        let began_ms = node.maintenance.cycle.as_ref().map_or(u64::MAX, |cycle| cycle.began_ms);
        let is_later =
            |it: &Restore| matches!(it.stage, RestoreStage::Rejoin | RestoreStage::Done) && it.stage_ms >= began_ms;
        let restored = cluster.filter(|it| it.restore.as_ref().is_some_and(is_later)).map(|it| it.id.clone());
        match &mut node.maintenance.cycle {
            Some(cycle) if cycle.purpose == Purpose::Update && !is_upgraded => cycle.enter(Step::Held, self.now_ms),
            cycle if is_upgraded || cycle.as_ref().is_some_and(|cycle| cycle.is_at_work()) => {
                cycle
                    .iter_mut()
                    .filter(|cycle| cycle.is_at_work())
                    .for_each(|cycle| cycle.enter(Step::Working, self.now_ms));
                node.maintenance.failure = Some(why.clone());
            }
            Some(_) | None => {}
        }
        self.node_event(true, Reason::MaintenanceFailed, why, id);
        restored.iter().for_each(|cluster| self.request_cordon_check(cluster, Restored::Cluster));
        // The rollout may stay stopped for long, with some nodes already changed.
        if is_upgraded {
            self.request_backup();
        }
    }

    /// Retries the node's failed maintenance job or drain, without resetting the node.
    pub(crate) fn retry_maintenance(&mut self, id: &NodeId) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        node.maintenance.failure = None;
        let is_worker = !node.is_control_plane() && !node.has_left();
        if let Some(cycle) = node.maintenance.cycle.as_mut().filter(|cycle| cycle.is_at_work()) {
            // Drain a worker again, because it may have been uncordoned since. A failed control
            // plane may have left no API server to drain it with.
            cycle.enter(if is_worker { Step::Draining } else { Step::Working }, self.now_ms);
            cycle.boot_id = None;
            // The job `patch` checks whether the cause of a failed boot is gone.
            cycle.work.iter_mut().for_each(|work| (work.summary, work.reboot_to) = (None, None));
        } else if let Some(cycle) = node.maintenance.cycle.as_mut().filter(|cycle| cycle.step == Step::Draining) {
            // The drain has timed out, and gets its full time again.
            cycle.enter(Step::Draining, self.now_ms);
        }
        node.placement()
            .map(|place| place.cluster.clone())
            .iter()
            .for_each(|cluster| self.record_maintenance_progress(cluster));
        self.node_event(false, Reason::NodeRetried, msg::maintenance_retried(), id);
        self.refresh_node(id);
    }

    /// Records that the cluster's maintenance has progressed, or that a user has changed it.
    pub(crate) fn record_maintenance_progress(&mut self, id: &ClusterId) {
        self.clusters.get_mut(id).into_iter().for_each(|cluster| cluster.maintenance.moved_ms = self.now_ms);
        self.changes.push(Change::Cluster(id.clone()));
    }

    /// Records whether a cluster inspection or a node sync failed.
    pub(crate) fn note_attempt(&mut self, id: &ClusterId, problem: Option<Message>) {
        let Some(record) = self.clusters.get_mut(id).map(|cluster| &mut cluster.maintenance) else { return };
        record.failures = if problem.is_none() { 0 } else { record.failures.saturating_add(1) };
        record.failed_ms = if problem.is_none() { 0 } else { self.now_ms };
        record.problem = problem.unwrap_or_default();
        self.changes.push(Change::Cluster(id.clone()));
    }

    pub(crate) fn note_inspection(&mut self, id: &ClusterId, started_ms: u64, mut inspection: Inspection) {
        let Some(cluster) = self.clusters.get_mut(id) else { return };
        // Sort control planes first, so that truncation keeps their names.
        inspection.not_ready.sort_by_key(|name| !inspection.control_planes.contains(name));
        inspection.etcd.truncate(LISTED_MAX);
        inspection.deprecated.truncate(LISTED_MAX);
        inspection.webhooks.truncate(LISTED_MAX);
        inspection.kubelets.truncate(LISTED_MAX);
        inspection.blocking_pods.truncate(BLOCKING_PODS_LISTED_MAX);
        for names in [&mut inspection.control_planes, &mut inspection.not_ready] {
            names.truncate(LISTED_MAX);
        }
        (cluster.maintenance.inspection, cluster.maintenance.inspection_ms) =
            (serde_json::json!(inspection).to_string(), started_ms);
    }

    /// Records the result of one pass of draining and uncordoning Nodes. A Node's result is ignored
    /// if the Node is not in `sync`, or has since moved to another maintenance step.
    pub(crate) fn note_sync(&mut self, id: &ClusterId, sync: &Drain, found: &Drained, started_ms: u64) {
        let known = |state: &Self, name: &str| state.index.by_name(id, &NodeName::parse(name).ok()?).cloned();
        let covered = |state: &Self, name: &str| {
            let is_earlier = |id: &NodeId| Some(state.nodes.get(id)?.maintenance.cycle.as_ref()?.step_ms <= started_ms);
            known(state, name).filter(|id| is_earlier(id) == Some(true))
        };
        for drained in &sync.drain {
            let left = found.nodes.iter().find(|left| left.node == drained.name);
            covered(self, &drained.name).into_iter().for_each(|node| self.note_pods(&node, left, &drained.options));
        }
        self.note_gate(id, found, started_ms);
        for name in sync.verify.iter().map(|check| &check.name) {
            if let Some((node, pod)) = covered(self, name).zip(found.verified.get(name)) {
                self.note_verification(id, &node, pod.as_deref());
            }
        }
        for name in &sync.uncordon {
            let lifted = found.uncordoned.contains(name).then(|| found.still_cordoned.contains(name));
            covered(self, name).into_iter().for_each(|node| self.note_uncordon(&node, lifted));
        }
        self.note_cordons(id, found, started_ms);
        // A node in maintenance already counts against the budget, and a cordon must not keep its reboot from completing.
        let has_cycle = |id: NodeId| self.nodes.get(&id).is_some_and(|node| node.maintenance.cycle.is_some());
        let cordoned = found.cordoned_by_others.iter().filter(|name| !known(self, name).is_some_and(has_cycle));
        let names = found.not_ready.iter().chain(cordoned).filter_map(|name| NodeName::parse(name).ok());
        let unavailable = names.filter(|name| self.index.by_name(id, name).is_some()).collect();
        if let Some(cluster) = self.clusters.get_mut(id) {
            (cluster.maintenance.unavailable, cluster.maintenance.sync_ms) = (unavailable, self.now_ms);
            cluster.maintenance.sync_started_ms = started_ms.min(self.now_ms);
        }
    }

    fn note_pods(&mut self, id: &NodeId, left: Option<&PodsLeft>, options: &DrainOptions) {
        let now_ms = self.now_ms;
        let own = self.nodes.get_mut(id).map(|node| &mut node.maintenance);
        let Some(own) = own.filter(|own| own.failure.is_none()) else { return };
        let Some(cycle) = own.cycle.as_mut().filter(|cycle| cycle.step == Step::Draining) else { return };
        self.changes.push(Change::Node(id.clone()));
        cycle.sync_ms = now_ms;
        let Some(left) = left else { return };
        cycle.drained_ms = if left.pods == 0 { now_ms } else { 0 };
        left.daemons.iter().for_each(|daemons| cycle.note_daemons(daemons));
        let elapsed_ms = cycle.elapsed_ms(now_ms);
        let exceeded = options.timeout.filter(|timeout| timeout.0 > 0 && elapsed_ms >= timeout.as_millis());
        let is_removal_queued = own.request.as_ref().is_some_and(|request| request.purpose == Purpose::Remove);
        if is_removal_queued && left.pods > 0 {
            // The Node is now known to be cordoned, and the removal has a drain of its own.
            cycle.enter(Step::Held, now_ms);
        } else if let Some(timeout) = exceeded.filter(|_| left.pods > 0) {
            let why = msg::drain_timed_out(&timeout.to_string(), &left.waits_for);
            own.failure = Some(why.clone());
            self.node_event(true, Reason::MaintenanceFailed, why, id);
            self.refresh_node(id);
        } else if left.pods > 0 {
            cycle.waits_for = msg::detail(&msg::pods_to_evict(&left.pods), &left.waits_for);
            if cycle.is_slow(now_ms) && !std::mem::replace(&mut cycle.is_wait_reported, true) {
                let text = cycle.waits_for.clone();
                self.node_event(true, Reason::MaintenanceWaiting, text, id);
            }
        } else if cycle.purpose == Purpose::Drain {
            cycle.hold.iter_mut().for_each(|hold| hold.drain = cycle.drain.clone());
            cycle.enter(Step::Held, now_ms);
            let text = if cycle.only_cordons() { msg::node_cordoned() } else { msg::node_drained() };
            self.node_event(false, Reason::MaintenanceEnded, text, id);
        } else {
            cycle.enter(Step::Drained, now_ms);
        }
    }

    /// Records the result of uncordoning a Node. `lifted` is `Some(false)` on success, `Some(true)`
    /// if someone else has also cordoned the Node, and `None` if Muster's cordon is still in place.
    fn note_uncordon(&mut self, id: &NodeId, lifted: Option<bool>) {
        let now_ms = self.now_ms;
        let Some(own) = self.nodes.get_mut(id).map(|node| &mut node.maintenance) else { return };
        let Some(cycle) = own.cycle.as_mut().filter(|cycle| cycle.step == Step::Uncordoning) else { return };
        self.changes.push(Change::Node(id.clone()));
        cycle.sync_ms = now_ms;
        let Some(is_cordoned) = lifted else { return };
        cycle.still_cordoned = is_cordoned;
        if cycle.verifies { cycle.enter(Step::Verifying, now_ms) } else { self.end_cycle(id) }
    }

    /// Ends the maintenance operation of a node that has been uncordoned.
    pub(crate) fn end_cycle(&mut self, id: &NodeId) {
        let Some(cycle) = self.nodes.get_mut(id).and_then(|node| node.maintenance.cycle.take()) else { return };
        self.complete_cycle_timing(id, &cycle);
        let Some(node) = self.nodes.get_mut(id) else { return };
        let is_cordoned = cycle.still_cordoned;
        let cordon = if is_cordoned { msg::cordoned_by_other() } else { msg::node_uncordoned() };
        let text = if cycle.purpose == Purpose::Return {
            msg::return_verified()
        } else {
            msg::maintenance_finished(&cycle.purpose, &((self.now_ms - cycle.began_ms) / 1000), &cordon)
        };
        node.maintenance.last = Some(Cycle { daemons: None, waits_for: Message::default(), ..cycle });
        let cluster = node.placement().map(|place| place.cluster.clone());
        cluster.iter().for_each(|cluster| self.record_maintenance_progress(cluster));
        self.node_event(is_cordoned, Reason::MaintenanceEnded, text, id);
    }

    /// Saves the unfinished maintenance operation of a node that is being removed, because its Node
    /// object stays cordoned and the machine may enrol again.
    pub(crate) fn keep_cycle_of(&mut self, node: &Node) {
        let (Some(cycle), Some(place)) = (node.maintenance.cycle.clone(), node.placement()) else { return };
        let Some(left) = self.clusters.get_mut(&place.cluster).map(|it| &mut it.maintenance.left_cycles) else {
            return;
        };
        left.insert(place.name.clone(), cycle);
        if left.len() > LEFT_CYCLES_MAX {
            let oldest = left.iter().min_by_key(|(_, cycle)| cycle.began_ms).map(|(name, _)| name.clone());
            left.retain(|name, _| Some(name) != oldest.as_ref());
        }
    }

    /// Suspends all maintenance after a restore or a rollback. The records are stale, so a machine
    /// that is recorded as drained may be running Pods.
    pub(crate) fn hold_maintenance(&mut self) {
        for cluster in self.clusters.values_mut() {
            // A machine may have joined again under one of these names.
            if !std::mem::take(&mut cluster.nodes_to_delete).is_empty() {
                cluster.maintenance.deletion_problem = Message::default();
                self.changes.push(Change::Cluster(cluster.id.clone()));
            }
            let record = &mut cluster.maintenance;
            record.gate.objects.clear();
            if record.running().is_some() || !std::mem::take(&mut record.left_cycles).is_empty() {
                record.paused = true;
                record.left_cycles.clear();
                self.changes.push(Change::Cluster(cluster.id.clone()));
            }
        }
        let has_work = |node: &&mut Node| {
            node.maintenance.cycle.is_some() || node.maintenance.request.is_some() || node.maintenance_job().is_some()
        };
        let mut with_removals = std::collections::BTreeSet::new();
        for node in self.nodes.values_mut().filter(has_work) {
            with_removals.extend(node.maintenance.removal.as_ref().and(node.placement()).map(|it| it.cluster.clone()));
            (node.maintenance.request, node.maintenance.removal) = (None, None);
            node.hold(msg::records_may_be_outdated(), self.now_ms);
            self.changes.push(Change::Node(node.id.clone()));
        }
        with_removals.iter().for_each(|cluster| self.refresh_cluster(cluster));
        for id in self.clusters.keys().cloned().collect::<Vec<ClusterId>>() {
            self.request_cordon_check(&id, Restored::Records);
        }
    }

    /// Requires etcd to be inspected again, because a member has joined.
    pub(crate) fn note_new_member(&mut self, id: &ClusterId) {
        if let Some(upgrade) = self.clusters.get_mut(id).and_then(|cluster| cluster.maintenance.running_mut()) {
            upgrade.inspection_from_ms = self.now_ms;
            self.changes.push(Change::Cluster(id.clone()));
        }
    }

    /// Records that a machine is back after its reboot.
    pub(crate) fn note_return(&mut self, id: &NodeId) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        let cluster = node.placement().and_then(|place| self.clusters.get(&place.cluster));
        let is_upgrade = node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.purpose == Purpose::Update);
        if let Some(upgrade) = cluster.and_then(|cluster| cluster.maintenance.running()).filter(|_| is_upgrade) {
            if !node.runs_at_least(muster_model::release::VersionNumbers::of(upgrade.version())) {
                let runs = claim::word(node.preflight.as_ref().map_or("", |report| &report.kubelet_version));
                let why = msg::booted_old_version(&runs, &upgrade.version());
                return self.fail_maintenance(id, why);
            }
            node.note_done(upgrade.run, JobKind::UpdateKubelet);
        } else if let Err(why) = node.note_patch_reboot() {
            return self.fail_maintenance(id, why);
        }
        node.maintenance.cycle.iter_mut().for_each(|cycle| cycle.leave(self.now_ms));
    }
}

impl Node {
    /// Checks whether a job of this kind belongs to the node's cycle for an operation's step.
    pub(crate) fn has_step_cycle_for(&self, kind: JobKind) -> bool {
        self.maintenance.cycle.as_ref().and_then(|cycle| cycle.work.as_ref()).is_some_and(|work| work.job == kind)
    }

    fn note_done(&mut self, run: u64, kind: JobKind) {
        let own = &mut self.maintenance;
        if std::mem::replace(&mut own.run, run) != run {
            own.done.clear();
        }
        own.done.extend((!own.done.contains(&kind)).then_some(kind));
    }
}
