//! The changes to the records that each stage of a restore makes.

use muster_model::{JobArgument, claim, configuration::difference::Component};

use crate::{
    Change, ClusterId, NodeId, NodeName, PauseReason, Reason, State,
    disruption::Override,
    maintenance::record::{Purpose, Restored},
    message::{Message, msg},
    record::{Job, JobInput, JobKind, JobState, Labelling, LockKind, Node, RemovalStage, Restore, RestoreStage},
    restore::RestoreAction,
};

impl State {
    pub(crate) fn restore_mut(&mut self, id: &ClusterId) -> Option<&mut Restore> {
        self.clusters.get_mut(id)?.restore.as_mut()
    }

    /// Makes a running restore wait for a control plane that is about to be forgotten, until a user
    /// confirms that it is powered off. Forgetting a node does not stop its machine.
    pub(crate) fn require_stop_for_restore(&mut self, id: &NodeId) {
        let cluster = self.nodes.get(id).and_then(|node| self.clusters.get(&node.placement()?.cluster));
        let cluster = cluster.filter(|it| it.is_restoring() && self.old_control_planes(it).any(|node| node.id == *id));
        if let Some(restore) = cluster.map(|it| it.id.clone()).and_then(|cluster| self.restore_mut(&cluster)) {
            restore.stopping.insert(id.clone());
        }
    }

    pub(crate) fn apply_restore_action(&mut self, id: &ClusterId, action: RestoreAction) {
        match action {
            RestoreAction::Open(node, kind) => self.open_restore_job(id, &node, kind),
            RestoreAction::Instruct => self.instruct_restore(id),
            RestoreAction::Enter(stage, problem) => self.enter_restore_stage(id, stage, problem),
            RestoreAction::DeleteNode(former) => {
                self.restore_mut(id).into_iter().for_each(|restore| _ = restore.powered_off.remove(&former));
                let name = self.removed_nodes.get(&former).and_then(|it| NodeName::parse(&it.label).ok());
                self.delete_stale_nodes(id, name);
            }
        }
        self.refresh_cluster(id);
    }

    fn open_restore_job(&mut self, id: &ClusterId, node: &NodeId, kind: JobKind) {
        let Some(restore) = self.restore_mut(id).map(|restore| restore.clone()) else { return };
        // The count of earlier failures sets the backoff.
        let failures = self.nodes.get(node).and_then(|node| restore.job(node, kind)).map_or(0, |job| job.failures);
        let input = JobInput::Task(JobArgument::Restore(restore.target));
        // The agent may be one attempt ahead, to repeat the results of a join that this restore makes obsolete.
        if let Some(node) = self.nodes.get_mut(node) {
            node.attempt = node.attempt.max(node.facts.join_attempt.into());
        }
        if let Ok(permit) = self.permit(node, kind, &[Override::Restore]) {
            self.add_job(permit, |job| Job { input, failures, ..job });
        }
    }

    /// Asks the target of an abandoned restore to delete its copy of the snapshot.
    pub(crate) fn discard_staged_data(&mut self, id: &ClusterId) {
        let Some(target) = self.restore_mut(id).map(|restore| restore.node.clone()) else { return };
        let is_able = |node: &&Node| node.has_verified_key() && node.locked.is_none();
        if self.nodes.get(&target).filter(is_able).is_some_and(|node| node.job_kinds.contains(JobKind::DiscardRestore))
        {
            self.open_restore_job(id, &target, JobKind::DiscardRestore);
        }
    }

    fn instruct_restore(&mut self, id: &ClusterId) {
        let Some(target) = self.restore_mut(id).map(|restore| restore.node.clone()) else { return };
        let labelling = self.nodes.get(&target).and_then(|node| self.clusters.get(id)?.labelling_of(node));
        let labelling = labelling.map(Labelling::at_registration).unwrap_or_default();
        let Some(node) = self.nodes.get_mut(&target) else { return };
        node.attempt += 1;
        node.steps = Job::steps(&target, &[JobKind::Restore, JobKind::WaitReady], self.now_ms);
        // The preflight checks of a join need a running cluster. `prepare-restore` has replaced them.
        (node.preflight_passed, node.labelling, node.observation) = (true, labelling, None);
        let text = msg::attempt_started(&node.attempt);
        self.node_event(false, Reason::JoinStarted, text, &target);
        self.refresh_node(&target);
    }

    pub(crate) fn enter_restore_stage(&mut self, id: &ClusterId, stage: RestoreStage, problem: Message) {
        let now_ms = self.now_ms;
        let Some(restore) = self.restore_mut(id) else { return };
        (restore.stage, restore.stage_ms, restore.problem) = (stage, now_ms, problem.clone());
        let number = restore.target.snapshot;
        let (reason, text) = match stage {
            RestoreStage::Prepare => (Reason::RestoreStarted, msg::restore_started(&number)),
            RestoreStage::Stop => (Reason::RestoreAdvanced, msg::restore_stage_stop(&number)),
            RestoreStage::Start => (Reason::RestoreAdvanced, msg::restore_stage_start()),
            RestoreStage::Rejoin => (Reason::RestoreAdvanced, msg::restore_stage_rejoin(&number)),
            RestoreStage::Done if problem.is_empty() => (Reason::RestoreEnded, msg::restore_completed(&number)),
            RestoreStage::Done => (Reason::RestoreEnded, msg::restore_completed_except(&number, &problem)),
            RestoreStage::Aborted => (Reason::RestoreEnded, msg::restore_aborted(&number, &problem)),
        };
        self.event(stage == RestoreStage::Prepare || !problem.is_empty(), reason, text, Some(id.clone()), None);
        match stage {
            RestoreStage::Prepare => {
                // The restore ends the operations of these jobs, so nothing would report their results.
                self.update_nodes_of(id, |node| {
                    node.withdraw_jobs(Job::is_whole_operation, msg::cluster_is_restored(), now_ms)
                });
                self.pause(id, PauseReason::Restoring);
            }
            RestoreStage::Stop => self.supersede_control_planes(id),
            RestoreStage::Start => {
                self.replace_stale_keys(id);
                self.revert_cluster_records(id);
            }
            RestoreStage::Rejoin => self.reconcile_nodes(id),
            RestoreStage::Done => {}
            RestoreStage::Aborted => {
                self.restore_mut(id).into_iter().for_each(Restore::discard_pending_keys);
                self.drop_tasks(id, |job, _| matches!(job.kind, JobKind::PrepareRestore | JobKind::StopControlPlane));
                self.discard_staged_data(id);
            }
        }
        if stage >= RestoreStage::Rejoin {
            self.end_pause(id, PauseReason::Restoring);
        }
        self.touch_cluster(id);
    }

    /// Ends all work on the old control planes, and marks them as nodes that must stop.
    fn supersede_control_planes(&mut self, id: &ClusterId) {
        self.abort_removals(id);
        let (now_ms, why) = (self.now_ms, msg::cluster_is_restored());
        let Some(cluster) = self.clusters.get(id) else { return };
        let old: Vec<NodeId> = self.old_control_planes(cluster).map(|node| node.id.clone()).collect();
        self.update_nodes_of(id, |node| {
            node.maintenance.request = None;
            let is_held = node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.hold.is_some());
            // Nothing has changed on a node that Muster has only drained, so it needs no cordon.
            let cycle =
                node.maintenance.cycle.as_mut().filter(|it| it.hold.is_none() && !it.is_at_work() && !it.is_ending());
            cycle.into_iter().filter(|it| it.is_active()).for_each(|it| it.leave(now_ms));
            let is_updating =
                node.maintenance.cycle.as_ref().is_some_and(|it| it.purpose == Purpose::Update && it.is_at_work());
            if is_updating && !old.contains(&node.id) {
                // Its agent continues the job anyway, and would roll it back for lack of the leader's probe Pod.
                node.leave_upgrade(why.clone(), now_ms);
            } else {
                node.hold(why.clone(), now_ms);
            }
            if old.contains(&node.id) {
                node.withdraw_jobs(|_| true, why.clone(), now_ms);
                // A user's drain is repeated once the machine has joined again.
                node.maintenance.cycle.take_if(|_| !is_held);
            }
            // A worker's removal continues if it cannot be cancelled, even if it has had to start again.
            if node.maintenance.removal.as_ref().is_some_and(|it| it.stage == RemovalStage::Drain) {
                node.queue_removal_drain(now_ms);
            }
        });
        let joining = old.iter().filter(|node| self.nodes.get(node).is_some_and(|node| !node.has_joined()));
        joining.cloned().collect::<Vec<NodeId>>().iter().for_each(|node| self.forget_join(node));
        self.release_control_plane_places(id);
        let Some(cluster) = self.clusters.get_mut(id) else { return };
        if let Some(rollout) = cluster.maintenance.running_mut() {
            (rollout.ended_ms, rollout.cancelled) = (now_ms, true);
        }
        cluster.maintenance.left_cycles.clear();
        cluster.renewals.clear();
        cluster.snapshots.pending = None;
        cluster.etcd.iter_mut().for_each(|view| view.removals.clear());
        if let Some(lock) = cluster.locks.get_mut(&LockKind::EtcdJoin) {
            (lock.holder, lock.etcd_check_requested) = (None, false);
        }
        let Some(restore) = &mut cluster.restore else { return };
        restore.stopping.extend(old);
        self.mark_superseded(id);
    }

    /// Records that the powered-off control planes must stop if they are ever powered on.
    pub(crate) fn mark_superseded(&mut self, id: &ClusterId) {
        for former in self.restore_mut(id).map(|restore| restore.powered_off.clone()).unwrap_or_default() {
            let Some(removed) = self.removed_nodes.get_mut(&former) else { continue };
            // Undoing the removal would bring an old etcd member back.
            (removed.superseded, removed.record) = (true, None);
            let keys = removed.keys.clone();
            let returned: Vec<NodeId> = keys.iter().filter_map(|key| Some(self.node_of_key(key)?.id.clone())).collect();
            returned.iter().for_each(|node| self.refresh_node(node));
        }
    }

    /// Resets the node's record to that of an approved machine that has not begun to join.
    pub(crate) fn forget_join(&mut self, id: &NodeId) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        node.steps.clear();
        (node.failure, node.failures, node.observation, node.api) = (None, 0, None, None);
        (node.preflight_passed, node.preflight_judged) = (false, 0);
        let token = node.bootstrap_token.take();
        token.iter().for_each(|token| self.revoke_bootstrap_token(token));
        self.refresh_node(id);
    }

    /// Records the end of one of a restore's jobs.
    pub(crate) fn record_restore_job(&mut self, id: &ClusterId, job: &Job) {
        if job.kind == JobKind::StopControlPlane && job.state == JobState::Done {
            self.restore_mut(id).into_iter().for_each(|restore| _ = restore.stopping.remove(&job.node));
            self.forget_join(&job.node);
            // The summary names the directories to which the data was moved.
            let text = msg::detail(&msg::control_plane_stopped(), &job.evidence.message);
            self.node_event(false, Reason::RestoreAdvanced, text, &job.node);
        } else if job.kind == JobKind::RestartKubelet {
            // The kubelet has registered a new Node, which has no cordon.
            self.request_cordon_check(id, Restored::Cluster);
        }
        self.refresh_cluster(id);
    }

    /// Discards what Muster knows about the old cluster, and makes the snapshot's version and
    /// configuration those that joining nodes get.
    fn revert_cluster_records(&mut self, id: &ClusterId) {
        self.reset_etcd_data(id);
        let now_ms = self.now_ms;
        let Some(cluster) = self.clusters.get_mut(id) else { return };
        let Some(snapshot) = cluster.restored_snapshot().cloned() else { return };
        (cluster.etcd, cluster.link, cluster.rbac_installed) = (None, None, false);
        (cluster.certificates_uploaded_ms, cluster.snapshots.failures) = (0, 0);
        cluster.health = Default::default();
        // A pending check would copy the snapshot's cordons into the records.
        (cluster.maintenance.gate, cluster.maintenance.cordon_check) = Default::default();
        cluster.drift.settings.changed_ms = now_ms;
        cluster.configuration.config_map_drift.clear();
        cluster.revert_addons(snapshot.taken_ms, now_ms);
        if let Some(generation) = cluster.snapshot_generation(&snapshot).cloned() {
            cluster.configuration.roll_back(generation);
        }
        let version = claim::word(&snapshot.content.kubernetes_version);
        if !version.is_empty() && version != cluster.spec.kubernetes.version {
            cluster.spec.kubernetes.version = version;
            cluster.revision += 1;
        }
        // The restored cluster lacks the Secrets of their bootstrap tokens.
        let waiting = self.nodes_of(id).filter(|node| node.steps.is_empty()).map(|node| node.id.clone());
        waiting.collect::<Vec<NodeId>>().iter().for_each(|node| self.forget_join(node));
        self.changes.push(Change::InCluster(id.clone()));
    }

    /// Makes the restored cluster's Nodes match the machines that exist now.
    fn reconcile_nodes(&mut self, id: &ClusterId) {
        let Some(cluster) = self.clusters.get(id) else { return };
        let taken_ms = cluster.restored_snapshot().map_or(0, |snapshot| snapshot.taken_ms);
        let mut own_keys = cluster.restored_snapshot().into_iter().flat_map(|snapshot| &snapshot.content.stale_pki);
        // The target has replaced the snapshot's copies of rotated keys.
        let has_own_keys = own_keys.any(|file| cluster.pki.rotated.iter().all(|key| key.public_file() != file));
        let drift = cluster.restore.iter().filter_map(|it| self.nodes.get(&it.node)).flat_map(Node::local_changes);
        let has_own_flags = drift
            .into_iter()
            .any(|it| matches!(it.component, Component::ApiServer | Component::Etcd | Component::File));
        let stopped = self.control_planes(id).filter(|node| node.attempt > 0).filter_map(Node::placement);
        let removed = cluster.deleted_nodes.iter().filter(|(_, at_ms)| **at_ms >= taken_ms).map(|(name, _)| name);
        let powered_off = cluster.restore.iter().flat_map(|restore| &restore.powered_off_names);
        let stale: Vec<NodeName> =
            stopped.map(|place| &place.name).chain(removed).chain(powered_off).cloned().collect();
        // A kubelet registers its Node only when it starts.
        let is_unknown = |node: &&Node| {
            let has_joined_since = node.steps.iter().any(|step| step.kind.ends_join() && step.finished_ms >= taken_ms);
            // The job of a node whose key is unverified, as after a fleet restore, waits for its approval.
            let is_able = node.has_joined() && node.locked.is_none();
            // Such a kubelet cannot register yet, and is restarted when it gets its certificate.
            let is_able =
                is_able && !(cluster.has_keys_from_restore() && cluster.lacks_keys(node, JobKind::UpdateKubeletPki));
            has_joined_since && is_able && !node.is_control_plane() && node.job_kinds.contains(JobKind::RestartKubelet)
        };
        for node in self.nodes_of(id).filter(is_unknown).map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
            self.open_restore_job(id, &node, JobKind::RestartKubelet);
        }
        self.delete_stale_nodes(id, stale);
        self.revert_labellings(id, taken_ms);
        self.request_cordon_check(id, Restored::Cluster);
        // The snapshot's Leases name holders that no longer run, so nothing would replace evicted Pods yet.
        self.await_leases(id);
        self.restore_mut(id).into_iter().for_each(|restore| restore.holds_joins = has_own_keys || has_own_flags);
    }

    /// Asks the leader to delete these Nodes, except those whose machine has begun to join.
    fn delete_stale_nodes(&mut self, id: &ClusterId, names: impl IntoIterator<Item = NodeName>) {
        let is_stale = |name: &NodeName| self.node_named(id, name).is_none_or(|node| node.steps.is_empty());
        let stale: Vec<NodeName> = names.into_iter().filter(is_stale).collect();
        self.clusters.get_mut(id).into_iter().for_each(|cluster| cluster.nodes_to_delete.extend(stale.clone()));
    }
}
