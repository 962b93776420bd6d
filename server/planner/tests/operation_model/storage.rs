//! A storage system with a replica on each worker, and the gate on its objects. Its status is late, so only the
//! settling time protects it just after a drain.

use muster_model::maintenance::{gates::HealthGate, object_gate::ObjectGate, seconds::Seconds};
use muster_state::{command::RecordObjects, maintenance::record::Purpose};

use super::*;

/// How long a replica is degraded after an eviction from its node.
const REBUILD_MS: u64 = 60_000;
/// How long the status takes to show that. It is also the gate's settling time.
const STATUS_LAG: Seconds = Seconds(12);

#[derive(Clone, Debug, Default)]
pub(super) struct Storage {
    /// Whether the pools of workers have the gate. Without it, the cluster has no storage system.
    pub(super) has_gate: bool,
    /// When each machine's replica was last degraded.
    degraded_ms: [std::ops::Range<u64>; MACHINES],
}

impl Storage {
    pub(super) fn health_gate(&self) -> HealthGate {
        if !self.has_gate {
            return HealthGate::default();
        }
        let gate =
            ObjectGate { resource: "volumes.example.com".into(), namespace: String::new(), all: "status.ok".into() };
        HealthGate { objects: vec![gate], settle: Some(STATUS_LAG), ..HealthGate::default() }
    }

    pub(super) fn is_rebuilding(&self, now_ms: u64) -> bool {
        self.degraded_ms.iter().any(|span| span.contains(&now_ms))
    }
}

impl Model {
    /// Degrades the replica on machine `at`, which has just lost a Pod.
    pub(super) fn degrade_replica(&mut self, at: usize) {
        if self.storage.has_gate && !self.machines[at].is_control_plane {
            let (span, now_ms) = (&mut self.storage.degraded_ms[at], self.world.now_ms);
            let start_ms = if span.contains(&now_ms) { span.start } else { now_ms };
            *span = start_ms..now_ms + REBUILD_MS;
        }
    }

    pub(super) fn read_objects(&mut self) {
        let (cluster, started_ms) = (self.cluster(), self.world.now_ms);
        let is_reported =
            |span: &std::ops::Range<u64>| (span.start + STATUS_LAG.as_millis()..span.end).contains(&started_ms);
        let problem = self.storage.degraded_ms.iter().any(is_reported).then(|| "a volume is degraded".to_owned());
        let gated = cluster.spec.pools.iter().filter(|pool| pool.health_gate.has_objects());
        let problems = gated.map(|pool| (pool.name.clone(), problem.clone())).collect();
        let command = RecordObjects { cluster: cluster.id.clone(), revision: cluster.revision, started_ms, problems };
        self.propose(command);
    }

    /// Checks that the drain of machine `at` does not degrade a second replica, unless the machine is down already.
    pub(super) fn check_replicas(&self, at: usize, purpose: Purpose) -> (Invariant, bool) {
        let machine = &self.machines[at];
        let may_seem_down = !machine.is_ready() || !machine.is_member() || self.observation_lag > 0;
        let is_exempt = match purpose {
            Purpose::Update => self.memory.rollout_ignores_window,
            Purpose::Drain | Purpose::Reboot | Purpose::Remove => may_seem_down,
            Purpose::Operation(_) | Purpose::Return => false,
        };
        let is_degraded = |it: usize| it != at && self.storage.degraded_ms[it].contains(&self.world.now_ms);
        (Invariant::Replicas, machine.is_control_plane || is_exempt || !(0..MACHINES).any(is_degraded))
    }
}

#[test]
fn gated_rollout_and_patch_complete_across_pools_and_a_leader_change() {
    let gated = [Op::RelaxLimits, Op::Move(WORKER), Op::Settle, Op::SetGate];
    let change = [Op::Tick(20), Op::ChangeLeader, Op::Tick(6), Op::Deliver(Delivery::Twice), Op::Settle];
    let model = run(&[&gated[..], &[Op::Apply(Edit::Kubelet)], &change].concat());
    assert!(model.is_applied(), "{}", model.describe());
    run(&[&gated[..], &[Op::Patch(WORKER, Urgency::Normal)], &change].concat());
}
