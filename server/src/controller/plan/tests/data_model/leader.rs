//! The leader's work against the cluster's API and etcd. It proposes the same commands as
//! `crate::maintenance::kubernetes`.

use muster_cluster::{
    condition::ClusterCondition,
    configuration::encryption::Key,
    maintenance::{
        drain::{Drained, PodsLeft},
        gates::Lease,
        upgrade::{EtcdStatus, Inspection},
    },
};
use muster_state::{
    command::{
        BeginSnapshot, KeyCheck, Publication, RecordAutomaticPlan, RecordDrain, RecordHealth, RecordInspection,
        RecordKeyCheck, RecordNodeDeletion, RecordPublication, RecordSettings, StartRollout,
    },
    maintenance::Wait,
    record::{ClusterHealth, Condition, SnapshotKey},
};
use strum::VariantArray as _;

use super::*;
use crate::maintenance::{
    encryption,
    kubernetes::encryption::Usage,
    rollout_plan::{self, RolloutPlan},
};

impl Model {
    pub(super) fn lead(&mut self) {
        for planned in self.world.plan() {
            match planned {
                PlannedAction::Snapshot { node, .. } => self.begin_snapshot(node),
                other => self.world.execute(other),
            }
        }
        self.world.api_is_up = self.machines.iter().any(Machine::has_api_server);
        self.world.lead();
        if self.world.api_is_up && self.cluster().is_connected() {
            self.observe();
            self.plan_automatically();
            self.maintain();
        }
    }

    pub(super) fn begin_snapshot(&mut self, node: NodeId) {
        let key = SnapshotKey { id: format!("{:064x}", self.next_serial()), secret: sealed() };
        self.propose(BeginSnapshot { cluster: self.world.cluster.clone(), node, key, without_quorum: false });
    }

    fn observe(&mut self) {
        let (cluster, started_ms) = (self.world.cluster.clone(), self.world.now_ms);
        if self.cluster().health.conditions.is_empty() {
            let probed = ClusterCondition::VARIANTS.iter().filter(|kind| kind.is_probed());
            let conditions = probed.map(|kind| (*kind, Condition::new(ConditionStatus::True, "Ready", ""))).collect();
            let health = ClusterHealth { conditions, ..ClusterHealth::default() };
            self.propose(RecordHealth { cluster: cluster.clone(), health });
        }
        let gone = self.cluster().nodes_to_delete.clone();
        if !gone.is_empty() {
            gone.iter().for_each(|name| _ = self.data.cordons.remove(name.as_str()));
            self.propose(RecordNodeDeletion { cluster: cluster.clone(), gone, problem: String::new() });
        }
        if self.world.state.settings_due(self.cluster(), started_ms).is_some() {
            self.propose(RecordSettings { cluster, started_ms, corrected: String::new() });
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
        let member =
            |it: &EtcdMember| EtcdStatus { name: it.name.clone(), version: "3.6.5".into(), ..EtcdStatus::default() };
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
            plan.blockers.push(why);
        }
        plan
    }

    fn plan_automatically(&mut self) {
        if !self.world.state.has_missed_generation(self.cluster()) {
            return;
        }
        let (cluster, request) = (self.cluster().clone(), StartRollout::automatic(self.cluster()));
        let blockers = match encryption::check_published(&self.world.state, &cluster) {
            KeyCheck::Cleared(keys) => self.inspect_and_plan(cluster.clone(), &request, &keys).blockers,
            KeyCheck::Refused(why) | KeyCheck::Unknown(why) => vec![why],
        };
        self.propose(RecordAutomaticPlan { cluster: cluster.id, revision: cluster.revision, blockers });
    }

    fn maintain(&mut self) {
        let (state, cluster, started_ms) = (&self.world.state, self.world.cluster.clone(), self.world.now_ms);
        let Some(due) = state.plan_maintenance(self.cluster(), started_ms) else { return };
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
        if plan.inspection {
            self.inspect();
        }
        if let Some(rollout) = self.cluster().maintenance.running().filter(|_| plan.waits.contains(&Wait::Publication))
        {
            self.propose(RecordPublication { cluster, run: rollout.run, result: Publication::Done });
        }
    }

    fn drain(&mut self) {
        let started_ms = self.world.now_ms;
        let sync = self.world.state.node_sync(self.cluster(), started_ms);
        let cordoned_by_muster = self.data.cordons.iter().cloned().collect();
        self.data.cordons.extend(sync.drain.iter().map(|node| node.name.clone()));
        self.data.cordons.retain(|name| !sync.uncordon.contains(name));
        let leases = [ClusterCondition::ControllerManagerReady, ClusterCondition::SchedulerReady];
        let found = Drained {
            nodes: sync.drain.iter().map(|it| PodsLeft { node: it.name.clone(), ..PodsLeft::default() }).collect(),
            verified: sync.verify.iter().map(|check| (check.name.clone(), None)).collect(),
            leases: sync.reads_leases.then(|| Ok(leases.map(|it| (it, Lease::Held(started_ms.to_string()))).into())),
            uncordoned: sync.uncordon.clone(),
            cordoned_by_muster,
            ..Drained::default()
        };
        self.propose(RecordDrain { cluster: self.world.cluster.clone(), sync, started_ms, result: Ok(found) });
    }
}
