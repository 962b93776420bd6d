//! A second cluster, `staging`, which the model's cluster follows. Muster manages none of its nodes, so it has only
//! its conditions and an API server.

use muster_model::{
    condition::ClusterCondition,
    maintenance::{order::After, seconds::Seconds},
};
use muster_state::{
    ClusterId, NodeTokens,
    command::{ControlMaintenance, CreateCluster, DeleteCluster, MaintenanceAction, RecordApiAccess, RecordHealth},
    record::{ClusterHealth, Condition, LinkCondition, Origin},
    testing::mk_spec,
};
use strum::VariantArray as _;

use super::user::NEXT_VERSION;
use super::*;

const STAGING: &str = "staging";
/// The soak time: 5 ticks, so that it passes before the model counts as settled.
const SOAK: Seconds = Seconds(20);

/// What the staging cluster does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Staging {
    /// It is healthy, and runs the version that the model's cluster starts with.
    Outdated,
    /// It is healthy, and runs the version of [`Op::Upgrade`].
    Upgraded,
    /// It runs that version, and its DNS is down.
    Broken,
    Deleted,
}

/// Returns the `after` of the model's cluster.
pub(super) fn after_staging() -> After {
    After { clusters: format!("env={STAGING}").try_into().unwrap(), soak: SOAK }
}

/// Returns the operations in which an upgrade meets the order.
pub(super) fn ordered_upgrades() -> [Vec<Op>; 4] {
    let upgrade = Op::Upgrade(Urgency::Normal);
    [
        vec![Op::Follow(Staging::Outdated), upgrade],
        vec![Op::Follow(Staging::Upgraded), upgrade],
        vec![Op::Follow(Staging::Broken)],
        vec![Op::Follow(Staging::Deleted)],
    ]
}

impl Model {
    /// Makes the cluster follow `staging`, and brings that into this state.
    pub(super) fn follow(&mut self, staging: Staging) {
        let (id, now_ms) = (ClusterId::from(STAGING), self.world.now_ms);
        self.memory.follows_staging = true;
        self.memory.staging_upgraded_ms =
            (staging == Staging::Upgraded).then(|| self.memory.staging_upgraded_ms.unwrap_or(now_ms));
        self.configure();
        if staging == Staging::Deleted {
            self.propose(DeleteCluster { id, force: true, reason: String::new() });
            return;
        } else if !self.world.state.clusters.contains_key(&id) {
            self.create_staging();
        }
        let probed = ClusterCondition::VARIANTS.iter().copied().filter(|kind| kind.is_probed());
        let condition = |kind| {
            let is_broken = staging == Staging::Broken && kind == ClusterCondition::DnsReady;
            (kind, Condition::new(if is_broken { ConditionStatus::False } else { ConditionStatus::True }, "Probed", ""))
        };
        let version = if staging == Staging::Outdated { VERSION } else { NEXT_VERSION };
        let health = ClusterHealth {
            conditions: probed.map(condition).collect(),
            api_server_versions: [("cp".to_owned(), version.to_owned())].into(),
            ..ClusterHealth::default()
        };
        let (condition, message) = (LinkCondition::Connected, String::new());
        self.propose(RecordApiAccess { cluster: id.clone(), condition, message, cluster_info_public: None });
        self.propose(RecordHealth { cluster: id.clone(), health });
        // A restore of the fleet pauses every cluster.
        self.propose(ControlMaintenance { cluster: id, action: MaintenanceAction::Resume });
    }

    fn create_staging(&mut self) {
        let (own, labels) = (self.cluster(), [("env".to_owned(), STAGING.to_owned())].into());
        let create = CreateCluster {
            id: STAGING.into(),
            spec: ClusterSpec { name: STAGING.to_owned(), labels, ..mk_spec() },
            tokens: NodeTokens::default(),
            origin: Origin::Imported,
            certificates: own.certificates.clone(),
            service_account_public: String::new(),
            keys: BTreeMap::new(),
            certificate_key: own.certificate_key.clone(),
            file_hash_key: own.file_hash_key.clone(),
            first_token: None,
            first_token_ttl_ms: 0,
            credentials: None,
            workers_only: String::new(),
            lacks_endpoint: false,
        };
        self.world.state.apply_command(self.world.now_ms, create).unwrap();
    }

    /// Checks that the version has soaked, if `what`, a disruption by the rollout, is a part of an upgrade.
    pub(super) fn check_order(&mut self, what: &str) {
        let upgrade = self.cluster().maintenance.running().filter(|rollout| rollout.release().is_some());
        // A restore of the fleet can bring back an upgrade with `--now` that the model has forgotten.
        let applies = self.memory.follows_staging && upgrade.is_some_and(|rollout| !rollout.options.ignores_window);
        let has_soaked = self.memory.staging_upgraded_ms.is_some_and(|at| self.world.now_ms >= at + SOAK.as_millis());
        self.require(!applies || has_soaked, Invariant::Order, what);
    }
}

fn is_upgraded(model: &Model) -> bool {
    model.members().all(|machine| machine.disk.kubelet_version == NEXT_VERSION)
}

#[test]
fn upgrade_follows_staging_and_stops_when_staging_breaks() {
    let waiting = [Op::Follow(Staging::Outdated), Op::Upgrade(Urgency::Normal), Op::Settle];
    let then = |ops: &[Op]| run(&[&waiting[..], ops, &[Op::Settle]].concat());
    assert!(is_upgraded(&then(&[Op::Follow(Staging::Upgraded)])));
    assert!(is_upgraded(&then(&[Op::Upgrade(Urgency::Now)])));
    for staging in [Staging::Broken, Staging::Deleted] {
        for ticks in [2, 12] {
            assert!(!is_upgraded(&then(&[Op::Follow(Staging::Upgraded), Op::Tick(ticks), Op::Follow(staging)])));
        }
    }
}

#[test]
fn renewals_and_repairs_do_not_wait_for_staging() {
    let waiting = [Op::Follow(Staging::Outdated), Op::Upgrade(Urgency::Normal), Op::Settle];
    let faults = [Op::Age(Some(0), Certificates::Due), Op::LoseCa(1), Op::ExpireKubelet(WORKER), Op::Settle];
    let model = run(&[&waiting[..], &faults].concat());
    let disk = |at: usize| &model.machines[at].disk;
    let is_repaired = matches!(disk(0).certificates, Certificates::Valid) && !disk(1).lacks_ca;
    assert!(is_repaired && !disk(WORKER).kubelet_expired, "{}", model.describe());
    assert!(model.cluster().maintenance.running().is_some() && !is_upgraded(&model));
}

#[test]
fn restore_does_not_wait_for_staging() {
    let waiting = [Op::Snapshot, Op::Settle, Op::Follow(Staging::Outdated), Op::Upgrade(Urgency::Normal), Op::Settle];
    let model = run(&[&waiting[..], &[Op::RestoreCluster(0), Op::Settle]].concat());
    assert!(model.cluster().restore.is_some() && !model.cluster().is_restoring(), "{}", model.describe());
}
