//! The end of every history: all faults end, and a user runs the commands that Muster prints.

use muster_state::{maintenance::record::Step, restore::RestoreProgress};

use super::*;

/// The number of times that the user looks at the status. They outlast a machine's time to boot.
const ROUNDS: usize = 10;
/// The time between two looks, which lets the longest backoff of a job expire.
const ROUND_MS: u64 = 300_000;

fn asks_for_file(node: &Node) -> bool {
    node.maintenance.failure.as_ref().is_some_and(|why| why.to_string().contains("apply the cluster file again"))
}

impl Model {
    /// Ends all faults, and checks that all work ends and that the records can be made to match the cluster.
    pub(super) fn recover(mut self) -> Self {
        self.run_ops(&[Op::Deliver(Delivery::InOrder), Op::Heal, Op::Settle]);
        let mut updates = self.adopt();
        self.finish();
        if updates.is_none() && !self.is_applied() {
            updates = self.adopt();
            self.finish();
        }
        if let Some(updates) = updates {
            self.require(self.is_applied(), Invariant::Adoption, "a file that is never applied");
            let is_unchanged = self.machines.iter().zip(updates).all(|(it, before)| it.disk.updates <= before);
            self.require(is_unchanged, Invariant::Adoption, "an update");
        }
        self
    }

    /// Applies the file that describes what runs, and returns each machine's number of updates. Returns
    /// `None` if there is no such file, or if Muster has a reason to refuse any change.
    fn adopt(&mut self) -> Option<Vec<u32>> {
        let disk = &self.members().next()?.disk;
        let file = ClusterFile { sysctl: disk.host.0, ..disk.content.clone() };
        let is_upgrading = self.cluster().maintenance.running().is_some_and(|it| !it.releases.is_empty());
        let has_failure = self.world.state.nodes.values().any(|node| node.maintenance.failure.is_some());
        let is_healthy = self.has_quorum() && self.members().all(|it| it.has(&file) && it.is_up() && !it.disk.has_left);
        let is_blocked = is_upgrading
            // A skip lasts until the rollout ends, whatever file is applied.
            || self.memory.nodes.iter().any(|it| it.is_skipped)
            || self.cluster().pki.rotation.is_some()
            || self.cluster().configuration.conversion.is_some()
            || (has_failure && self.cluster().maintenance.running().is_none())
            || self.cluster().is_restoring();
        if self.violation.is_some() || is_blocked || !is_healthy || self.healthy_members() < self.world.etcd.len() {
            return None;
        }
        if let Err(why) = self.apply(&file) {
            self.require(false, Invariant::Adoption, &why);
        }
        Some(self.machines.iter().map(|it| it.disk.updates).collect())
    }

    fn finish(&mut self) {
        for round in 0..ROUNDS {
            // A power-off that was still queued may have happened since.
            self.heal();
            let advice = self.advice();
            if self.violation.is_some() || (advice.is_empty() && self.is_idle()) {
                return;
            }
            self.run_ops(&advice);
            if round > 0 {
                self.unblock_cluster();
                self.world.now_ms += ROUND_MS;
            }
            self.run_op(Op::Settle);
        }
        if !self.is_idle() {
            self.require(false, Invariant::Liveness, &format!("work that never ends, after:\n{}", self.printed()));
        }
    }

    /// Returns those of the printed commands that a user chooses. Cancelling work would hide a deadlock, so this
    /// cancels only a removal that the user has made impossible, and releases only a place that nothing will fill.
    fn advice(&self) -> Vec<Op> {
        let cluster = self.cluster();
        let holds_joins = cluster.restore.as_ref().is_some_and(|it| it.holds_joins);
        let mut all = vec![
            (self.memory.is_window_closed, Op::OpenWindow),
            (self.memory.follows_staging && cluster.maintenance.running().is_some(), Op::Follow(Staging::Upgraded)),
            (cluster.has_changed_data(), Op::AcceptData),
            (cluster.configuration.conversion.is_some() && cluster.maintenance.running().is_none(), Op::Convert),
            (self.world.state.why_keys_are_stale(cluster).is_some(), Op::RotateCa(Mode::Compromised)),
            (cluster.pki.rotation.is_some(), Op::RotateCa(Mode::Unspecified)),
            (cluster.maintenance.paused || cluster.safety_pause().is_some() || holds_joins, Op::Resume),
        ];
        for (at, node) in (0..MACHINES).filter_map(|at| Some((at, self.node(at)?))) {
            let (own, machine) = (&node.maintenance, &self.machines[at]);
            let is_held = own.cycle.as_ref().is_some_and(|cycle| cycle.step == Step::Held);
            all.extend([
                (own.failure.as_ref().is_some_and(|why| why.to_string().contains("kubectl replace")), Op::Rewrite),
                ((own.failure.is_some() && !asks_for_file(node)) || node.failure.is_some(), Op::Retry(at)),
                (is_held && own.request.is_none() && own.removal.is_none(), Op::Uncordon(at)),
                (self.world.state.is_node_fenced(node), Op::Power(at, PowerAction::Unfence, Urgency::Normal)),
                (machine.runs_from_memory && self.is_etcd_member(at), Op::RemoveMember(at)),
                (machine.runs_from_memory && machine.disk.has_joined && !self.is_etcd_member(at), Op::Wipe(at)),
            ]);
            let state = &self.world.state;
            let wait = muster_planner::removal::wait(state, node).map(|why| why.to_string()).unwrap_or_default();
            let offers_cancellation = wait.contains("only voter") && wait.contains("muster node uncordon");
            all.push((offers_cancellation && self.has_control_plane_without_member(), Op::Uncordon(at)));
            for operation in state.pending_operations(node).filter(|it| it.kind.job().is_some()) {
                let has_failed = operation.targets[&node.id].has_failed_job();
                all.push((has_failed, Op::RetryOperation(operation.number)));
            }
        }
        // The member of a machine that was forgotten stays in etcd.
        let is_forgotten = |at: &usize| self.node(*at).is_none() && self.is_etcd_member(*at);
        all.extend((0..MACHINES).filter(is_forgotten).map(|at| (true, Op::RemoveMember(at))));
        for (name, _) in cluster.places().filter(|(name, _)| self.world.state.power_task(&cluster.id, name).is_none()) {
            let at = self.machines.iter().position(|it| it.name == name.as_str()).unwrap();
            all.push((self.node(at).is_none(), Op::Power(at, PowerAction::Release, Urgency::Normal)));
        }
        let chosen: Vec<Op> = all.into_iter().filter_map(|(is_chosen, op)| is_chosen.then_some(op)).collect();
        let printed = if chosen.is_empty() { String::new() } else { self.printed() };
        chosen.into_iter().filter_map(|op| self.as_printed(op, &printed)).collect()
    }

    /// Repeats a blocked restore, restores a cluster that has lost its quorum for good, or applies the file
    /// that a join or a rollout waits for.
    fn unblock_cluster(&mut self) {
        let (state, cluster) = (&self.world.state, self.cluster());
        let progress = muster_planner::restore::progress(state, cluster, self.world.now_ms);
        // Muster renews no certificates on a control plane that a removal has stopped.
        let can_return = |host: &&Machine| !(host.disk.has_left && host.disk.certificates == Certificates::Expired);
        let is_lost =
            |it: &&EtcdMember| !self.members().filter(can_return).any(|host| host.disk.member.as_ref() == Some(&it.id));
        let has_lost_quorum = 2 * self.world.etcd.iter().filter(is_lost).count() >= self.world.etcd.len();
        let waits_for_file = state.nodes_ahead(cluster).next().is_some()
            || state.nodes.values().any(asks_for_file)
            || (cluster.maintenance.running().is_none() && state.why_control_planes_wait(cluster).is_some());
        let printed = self.printed();
        let may_restore = printed.contains("muster cluster restore");
        if let Some((restore, RestoreProgress::Blocked(_))) =
            cluster.restore.as_ref().zip(progress).filter(|_| may_restore)
        {
            let snapshot = restore.target.snapshot;
            let is_full = |it: &Machine| it.id == restore.node && it.runs_from_memory && it.disk.has_joined;
            self.machines.iter().position(is_full).into_iter().for_each(|at| self.empty_disk(at));
            let forgotten = (0..MACHINES).filter(|at| self.node(*at).is_none());
            self.run_ops(&forgotten.map(|at| Op::Inject(at, Fault::PoweredOff)).collect::<Vec<Op>>());
            self.restore_cluster(snapshot);
        } else if has_lost_quorum && !cluster.is_restoring() && may_restore {
            self.run_op(Op::RestoreCluster(0));
        } else if waits_for_file && printed.contains("muster cluster apply") {
            let mut files = self.files.clone().into_iter().rev().chain([self.newest_file_with_running_keys()]);
            // The manual asks for the newest file. A rejection names the keys that it must still list.
            files.any(|file| self.apply(&file).map_err(|why| self.last_refusal = why).is_ok());
        }
    }

    /// Asks Muster to wipe the disk of machine `at`, and erases it by hand if the refusal says so.
    fn empty_disk(&mut self, at: usize) {
        self.last_refusal.clear();
        self.run_op(Op::Wipe(at));
        if self.last_refusal.contains("erase the disk yourself") {
            self.machines[at].disk = Disk::default();
        }
    }

    /// Checks whether the user has removed the etcd member of a control plane that is to stay.
    fn has_control_plane_without_member(&self) -> bool {
        (0..MACHINES).any(|at| {
            let stays = self.node(at).is_some_and(|node| node.maintenance.removal.is_none());
            stays && self.machines[at].has_api_server() && !self.is_etcd_member(at)
        })
    }

    /// Returns the newest file, with the other keys of the API servers listed after its own.
    pub(super) fn newest_file_with_running_keys(&self) -> ClusterFile {
        let newest = self.files.last().unwrap();
        let mut keys = newest.keys();
        for key in self.members().filter(|it| it.is_control_plane).flat_map(|it| it.disk.content.keys()) {
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
        newest.with_keys(&keys)
    }

    /// Describes the unfinished work of machine `at`.
    pub(super) fn work_of(&self, at: usize) -> Vec<String> {
        let Some(node) = self.node(at) else { return Vec::new() };
        let (own, disk) = (&node.maintenance, &self.machines[at].disk);
        let work = [
            own.request.as_ref().map(|it| format!("requested {}", it.purpose)),
            own.cycle.as_ref().map(|it| format!("{} {:?}", it.purpose, it.step)),
            own.removal.as_ref().map(|it| format!("removal {}", it.stage)),
            own.failure.as_ref().map(|_| "failed".to_owned()),
            node.open_jobs().next().map(|job| job.kind.to_string()),
            (node.phase != Phase::Ready).then(|| node.phase.to_string()),
            self.world.state.renewal(node).map(|_| "renewal".to_owned()),
            (disk.certificates != Certificates::Valid).then(|| format!("{:?}", disk.certificates)),
            disk.kubelet_expired.then(|| "its kubelet's certificate".to_owned()),
            (disk.has_joined && !disk.trust.is_current(self.cluster(), node)).then(|| "other CAs".to_owned()),
            disk.lacks_ca.then(|| "lacks a CA".to_owned()),
        ];
        work.into_iter().flatten().collect()
    }

    fn is_idle(&self) -> bool {
        let cluster = self.cluster();
        // Muster leaves the Node of a forgotten machine as it is, until that machine returns.
        let is_forgotten =
            |it: &Machine| it.is_off() && cluster.maintenance.left_cycles.keys().any(|name| name.as_str() == it.name);
        cluster.maintenance.running().is_none()
            && cluster.pki.rotation.is_none()
            && cluster.places().next().is_none()
            && self.world.state.open_operations(&cluster.id).next().is_none()
            && !cluster.restore.as_ref().is_some_and(|it| it.is_running())
            && (0..MACHINES).all(|at| self.work_of(at).is_empty())
            && self.members().all(Machine::is_ready)
            && self.has_quorum()
            && (0..MACHINES).all(|at| !self.is_cordoned(at) || is_forgotten(&self.machines[at]))
    }
}
