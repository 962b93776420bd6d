//! The leader's work against the cluster's API and etcd. It proposes the same commands as
//! `muster_server::maintenance::kubernetes`.

use muster_model::{
    condition::ClusterCondition,
    configuration::encryption::Key,
    maintenance::{
        drain::{Drained, PodsLeft},
        gates::Lease,
        upgrade::{EtcdStatus, Inspection},
    },
};
use muster_planner::maintenance::Wait;
use muster_proto::admin::v1::{Problem, problem};
use muster_state::{
    command::{
        BeginSnapshot, KeyCheck, ObserveEtcdData, ObserveNodes, RecordAutomaticPlan, RecordDrain, RecordHealth,
        RecordInspection, RecordKeyCheck, RecordLabels, RecordNodeDeletion, RecordPublication, RecordSettings,
        StartRollout,
    },
    record::{ApiNode, ClusterHealth, Condition, SnapshotKey},
};
use strum::VariantArray as _;

use super::*;
use muster_server::maintenance::{
    cluster_version, encryption,
    kubernetes::encryption::Usage,
    rollout_plan::{self, RolloutPlan},
};

/// The planned batches that outlive a leader.
#[derive(Clone, Default)]
pub(super) struct Batches {
    /// The batch that was applied last.
    pub(super) last: Vec<PlannedAction>,
    /// Whether the next batch is held back.
    pub(super) holds_next: bool,
    pub(super) held: Vec<PlannedAction>,
}

impl Model {
    pub(super) fn lead(&mut self) {
        self.observe();
        let batch = self.world.plan();
        if !batch.is_empty() && std::mem::take(&mut self.batches.holds_next) {
            self.batches.held.extend(batch);
        } else if !batch.is_empty() {
            self.batches.last.clone_from(&batch);
            self.execute_batch(batch);
        }
        self.remove_members();
        self.operate_bmcs();
        if self.world.api_is_up && self.cluster().is_connected() {
            self.reconcile();
            self.plan_automatically();
            self.maintain();
            self.relabel();
        }
    }

    pub(super) fn execute_batch(&mut self, batch: Vec<PlannedAction>) {
        for planned in batch {
            match planned {
                PlannedAction::Snapshot { node, .. } => self.begin_snapshot(node),
                other => self.world.execute(other),
            }
            self.watch();
        }
    }

    pub(super) fn begin_snapshot(&mut self, node: NodeId) {
        let key = SnapshotKey { id: format!("{:064x}", self.next_serial()), secret: sealed() };
        self.propose(BeginSnapshot { cluster: self.world.cluster.clone(), node, key, without_quorum: false });
    }

    /// Asks etcd for its members, and the API server whether it answers. This is never late.
    pub(super) fn query_cluster(&mut self) {
        let down = self.world.etcd.iter().filter(|it| !self.is_healthy(it));
        self.world.etcd_down = down.map(|it| it.id.clone()).collect();
        self.world.api_is_up = self.has_quorum() && self.machines.iter().any(Machine::has_api_server);
        self.world.lead();
    }

    /// Records all that the agents and the leader's probes can see. Unless observations are late, this precedes
    /// each decision, so the invariants can demand that Muster has considered every fault.
    pub(super) fn observe(&mut self) {
        if self.observation_lag > 0 {
            self.world.api_is_up &= self.has_quorum() && self.machines.iter().any(Machine::has_api_server);
            return;
        }
        (0..MACHINES).for_each(|at| self.report(at));
        self.query_cluster();
        self.memory.has_unseen_fault = false;
        if self.cluster().initialised {
            self.probe_health();
        }
        if !self.world.api_is_up {
            return;
        }
        let object = |it: &Machine| ApiNode {
            uid: it.name.clone(),
            ready: it.is_ready(),
            message: if it.is_up() { "KubeletReports" } else { "NodeStatusUnknown" }.into(),
            kubelet_version: it.disk.kubelet_version.clone(),
        };
        let nodes = self
            .machines
            .iter()
            .map(|it| (NodeName::parse(&it.name).unwrap(), it.is_member().then(|| object(it))))
            .collect();
        let (cluster, resets) = (self.world.cluster.clone(), self.cluster().etcd_data.resets);
        self.propose(ObserveNodes { cluster: cluster.clone(), nodes });
        let data = ObserveEtcdData { cluster, resets, identity: self.data.identity(), revision: 0, floor: 0 };
        if data.is_due(&self.world.state, self.world.now_ms) {
            self.propose(data);
        }
    }

    fn probe_health(&mut self) {
        let condition = |is_true: bool| {
            let status = if is_true { ConditionStatus::True } else { ConditionStatus::False };
            Condition::new(status, "Probed", "")
        };
        let unless = |down: Vec<&String>| condition(down.is_empty()).on_nodes(down);
        let probed: Vec<&NodeId> =
            self.world.state.joined_control_planes(&self.world.cluster).map(|it| &it.id).collect();
        let servers = || self.machines.iter().filter(|it| probed.contains(&&it.id));
        let members = self.world.etcd.iter().filter(|it| !self.is_healthy(it));
        let kinds = ClusterCondition::VARIANTS.iter().filter(|kind| kind.is_probed());
        let mut conditions: BTreeMap<_, _> = kinds.map(|kind| (*kind, condition(true))).collect();
        conditions.extend([
            (ClusterCondition::EtcdQuorum, condition(self.has_quorum())),
            (ClusterCondition::EtcdMembersReady, unless(members.map(|it| &it.name).collect())),
            (
                ClusterCondition::ApiServersReady,
                unless(servers().filter(|it| !it.has_api_server()).map(|it| &it.name).collect()),
            ),
        ]);
        let version =
            |it: &Machine| if it.has_api_server() { it.disk.api_server_version.clone() } else { String::new() };
        let api_server_versions = servers().map(|it| (it.name.clone(), version(it))).collect();
        let health = ClusterHealth { conditions, api_server_versions, ..ClusterHealth::default() };
        let record = RecordHealth { cluster: self.world.cluster.clone(), health };
        if record.changes_state(&self.world.state) {
            self.propose(record);
        }
    }

    /// Sends the scheduled removal of a member to etcd.
    fn remove_members(&mut self) {
        if self.observation_lag > 0 && self.cluster().etcd.iter().any(|view| !view.removals.is_empty()) {
            self.query_cluster();
        }
        let scheduled = self.cluster().etcd.iter().filter(|view| view.is_current()).flat_map(|view| &view.removals);
        let Some(id) = scheduled.map(|it| it.member.clone()).next() else { return };
        self.world.etcd.retain(|it| it.id != id);
        self.require(self.has_quorum(), Invariant::Quorum, "a member's removal");
        self.observe();
    }

    fn reconcile(&mut self) {
        let (cluster, started_ms) = (self.world.cluster.clone(), self.world.now_ms);
        let gone = self.cluster().nodes_to_delete.clone();
        if !gone.is_empty() {
            gone.iter().for_each(|name| _ = self.data.cordons.remove(name.as_str()));
            self.propose(RecordNodeDeletion { cluster: cluster.clone(), gone, problem: String::new() });
        }
        let version = cluster_version::follow(&self.world.state, self.cluster(), &BTreeMap::new());
        version.into_iter().for_each(|command| _ = self.propose(command));
        if self.world.state.settings_due(self.cluster(), started_ms).is_some() {
            self.propose(RecordSettings { cluster, started_ms, corrected: String::new() });
        }
    }

    /// Applies the next change of labels. It takes some ticks, so that other work could overtake it.
    fn relabel(&mut self) {
        while (self.world.now_ms / TICK_MS).is_multiple_of(4)
            && let Some(relabel) = self.world.state.relabel_next(self.cluster(), None)
        {
            assert!(self.propose(RecordLabels { cluster: self.world.cluster.clone(), relabel }));
        }
    }

    /// Scans etcd for objects that need one of the `removed` keys.
    fn scan(&self, removed: &[Key]) -> KeyCheck {
        let mut usage = Usage::new(removed);
        for (name, _) in &self.data.objects {
            usage.record("secrets/default/s", format!("k8s:enc:aescbc:v1:{name}:").as_bytes());
        }
        usage.verdict().map_or_else(KeyCheck::Refused, |()| KeyCheck::Cleared(removed.to_vec()))
    }

    fn inspect(&mut self) {
        let member = |it: &EtcdMember| {
            let version = if self.is_healthy(it) { "3.6.5" } else { "" };
            EtcdStatus { name: it.name.clone(), version: version.into(), learner: false }
        };
        let result = Ok(Inspection { etcd: self.world.etcd.iter().map(member).collect(), ..Inspection::default() });
        self.propose(RecordInspection { cluster: self.world.cluster.clone(), started_ms: self.world.now_ms, result });
    }

    /// Plans `request` for `cluster`, whose spec may not be stored yet.
    pub(super) fn inspect_and_plan(
        &mut self,
        mut cluster: Cluster,
        request: &StartRollout,
        removed: &[Key],
    ) -> RolloutPlan {
        if self.world.api_is_up {
            self.inspect();
        }
        cluster.maintenance = self.cluster().maintenance.clone();
        let mut plan = rollout_plan::plan(&self.world.state, &cluster, request, self.world.now_ms);
        if let KeyCheck::Refused(why) = self.scan(removed) {
            plan.blockers.push(Problem::of(problem::Kind::SettingInvalid, why));
        }
        plan
    }

    fn plan_automatically(&mut self) {
        if !self.world.state.has_missed_generation(self.cluster()) {
            return;
        }
        let (cluster, request) = (self.cluster().clone(), StartRollout::automatic(self.cluster()));
        let blockers = match encryption::check_published(&self.world.state, &cluster) {
            KeyCheck::Cleared(keys) => self
                .inspect_and_plan(cluster.clone(), &request, &keys)
                .blockers
                .iter()
                .map(ToString::to_string)
                .collect(),
            KeyCheck::Refused(why) | KeyCheck::Unknown(why) => vec![why],
        };
        self.propose(RecordAutomaticPlan { cluster: cluster.id, revision: cluster.revision, blockers });
    }

    fn maintain(&mut self) {
        let (state, cluster, started_ms) = (&self.world.state, self.world.cluster.clone(), self.world.now_ms);
        let Some(due) = muster_planner::maintenance::plan(state, self.cluster(), started_ms) else { return };
        if !due.deadlock.is_empty() {
            return self.require(false, Invariant::Deadlock, &self.printed());
        }
        let key_check = due.plan.key_check.map(|at| {
            let result = match encryption::check_update(state, self.cluster(), due.nodes[at]) {
                KeyCheck::Cleared(removed) => self.scan(&removed),
                other => other,
            };
            RecordKeyCheck { cluster: cluster.clone(), node: due.nodes[at].id.clone(), started_ms, result }
        });
        let plan = due.plan;
        key_check.into_iter().for_each(|command| _ = self.propose(command));
        if plan.sync {
            self.drain();
        }
        if plan.reads_objects {
            self.read_objects();
        }
        if plan.inspection {
            self.inspect();
        }
        if let Some(rollout) = self.cluster().maintenance.running().filter(|_| plan.waits.contains(&Wait::Publication))
        {
            self.propose(RecordPublication { cluster, run: rollout.run, result: self.publication() });
        }
    }

    fn drain(&mut self) {
        let started_ms = self.world.now_ms;
        let sync = muster_planner::maintenance::node_sync(&self.world.state, self.cluster(), started_ms);
        let cordoned_by_muster = self.data.cordons.iter().cloned().collect();
        self.data.cordons.extend(sync.drain.iter().map(|node| node.name.clone()));
        self.data.cordons.retain(|name| !sync.uncordon.contains(name));
        let nodes = sync.drain.iter().map(|it| match it.options.skip {
            Some(true) => PodsLeft { node: it.name.clone(), ..PodsLeft::default() },
            Some(false) | None => self.evict(&it.name),
        });
        let nodes = nodes.collect();
        let not_ready = self.machines.iter().filter(|it| it.is_member() && !it.is_ready());
        let not_ready: Vec<String> = not_ready.map(|it| it.name.clone()).collect();
        let unready_pod = |name: &String| not_ready.contains(name).then(|| "kube-system/cni".to_owned());
        let leases = [ClusterCondition::ControllerManagerReady, ClusterCondition::SchedulerReady];
        let found = Drained {
            nodes,
            verified: sync.verify.iter().map(|check| (check.name.clone(), unready_pod(&check.name))).collect(),
            leases: sync.reads_leases.then(|| Ok(leases.map(|it| (it, Lease::Held(started_ms.to_string()))).into())),
            uncordoned: sync.uncordon.clone(),
            cordoned_by_muster,
            not_ready,
            dns_nodes: [0, WORKER].map(|at| self.machines[at].name.clone()).into(),
            ..Drained::default()
        };
        self.propose(RecordDrain { cluster: self.world.cluster.clone(), sync, started_ms, result: Ok(found) });
    }

    /// Evicts one Pod from the Node `name`.
    fn evict(&mut self, name: &str) -> PodsLeft {
        self.check_eviction(name);
        let at = self.machines.iter().position(|it| it.name == name).unwrap();
        let next = (at + 1) % MACHINES;
        let lacks_replica =
            self.node(next).is_some() && self.machines[next].is_member() && !self.machines[next].is_ready();
        let machine = &mut self.machines[at];
        let is_protected = machine.faults.contains(&Fault::BlockedDrain)
            || (machine.faults.contains(&Fault::NeedsNextNode) && lacks_replica);
        if machine.evicted < PODS && !is_protected {
            (machine.evicted, machine.evicted_ms) = (machine.evicted + 1, self.world.now_ms);
            self.degrade_replica(at);
        }
        PodsLeft { node: name.to_owned(), pods: PODS - self.machines[at].evicted, ..PodsLeft::default() }
    }
}
