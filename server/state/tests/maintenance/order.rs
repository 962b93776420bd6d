//! Tests of the order of clusters. The fleet's cluster `c1` either follows `c2` or is followed by it.

use muster_model::{
    condition::{ClusterCondition, ConditionStatus},
    enums::OsUpdates,
    maintenance::{
        order::After,
        patch::{Patch, PatchResult},
        seconds::Seconds,
    },
    release::VersionNumbers,
};
use muster_state::{
    CommandEnvelope, Request,
    command::{AdvanceMaintenance, CreateCluster, DeleteCluster, MaintenanceMove},
    operation::Kind,
    order::record::{CONFIRMATION_INTERVAL_MS, Health, Soak, SoakedPackage},
    record::{Condition, UserScope},
};

use super::patches::{LIBC, downloaded, patch, result};
use super::*;
use crate::operations::{assert_failed, outcome};
use crate::world::{HOUR_MS, driver::planned_moves};

const NEWER_LIBC: &str = "libc6:amd64=2.41-3";

fn label(spec: &mut ClusterSpec, env: &str) {
    spec.labels = [("env".to_owned(), env.to_owned())].into();
}

fn follow(spec: &mut ClusterSpec, env: &str) {
    spec.after = Some(After { clusters: format!("env={env}").try_into().unwrap(), soak: Seconds(3_600) });
}

fn create(name: &str, change: impl FnOnce(&mut ClusterSpec)) -> CreateCluster {
    let mut command = world::create(name);
    change(&mut command.spec);
    command
}

fn update(world: &World, name: &str, change: impl FnOnce(&mut ClusterSpec)) -> UpdateCluster {
    let cluster = &world.state.clusters[&name.into()];
    let mut spec = cluster.spec.clone();
    change(&mut spec);
    UpdateCluster::new(cluster.id.clone(), cluster.revision, spec)
}

fn submit(world: &mut World, scope: UserScope, command: impl Into<muster_state::Command>) -> Result<(), String> {
    world.now_ms += 1;
    let caller = "spiffe://fleet/user/team".to_owned();
    let request = Request { caller, id: world.now_ms.to_string(), digest: world::digest(0), scope };
    let reply = world.command(CommandEnvelope { request: Some(request), command: command.into() }).reply;
    reply.map(drop).map_err(|refusal| refusal.to_string())
}

impl Fleet {
    /// Returns a healthy cluster that `c2` follows.
    fn staging() -> Self {
        let mut fleet = Self::new();
        fleet.connect();
        fleet.world.done(healthy());
        fleet.configure(|spec| label(spec, "staging"));
        assert_eq!(fleet.cluster().maintenance.soak, None);
        fleet.world.done(create("c2", |spec| follow(spec, "staging")));
        assert_eq!(fleet.soak().health, Health::Healthy);
        fleet
    }

    /// Returns a cluster that follows `c2`, which has soaked `packages` and no Kubernetes version.
    fn production(packages: &[&str]) -> Self {
        let mut fleet = Self::new();
        fleet.world.done(create("c2", |spec| label(spec, "staging")));
        fleet.configure(|spec| follow(spec, "staging"));
        let soak = fleet.world.state.clusters.get_mut(&"c2".into()).unwrap().maintenance.soak.as_mut().unwrap();
        soak.clock_ms = HOUR_MS;
        soak.packages = packages.iter().map(|it| ((*it).into(), SoakedPackage { since_ms: 0, operation: 0 })).collect();
        fleet
    }

    fn soak(&self) -> &Soak {
        self.cluster().maintenance.soak.as_deref().unwrap()
    }

    fn soaked_minutes(&self, version: &str) -> Option<u64> {
        Some(self.soak().version_time_ms(VersionNumbers::of(version)?, self.world.now_ms)? / 60_000)
    }

    fn pass_minutes(&mut self, minutes: u64) {
        for _ in 0..minutes * 60_000 / CONFIRMATION_INTERVAL_MS {
            self.world.now_ms += CONFIRMATION_INTERVAL_MS;
            self.advance();
        }
    }

    fn set_dns(&mut self, status: ConditionStatus) {
        let mut health = self.cluster().health.clone();
        health.conditions.insert(ClusterCondition::DnsReady, Condition::new(status, "Probed", ""));
        self.world.done(RecordHealth { cluster: "c1".into(), health });
    }

    /// Patches one worker with `package`.
    fn install(&mut self, package: &str) {
        self.world.done(patch(&[4]));
        let (job, request) = self.downloads().remove(0);
        assert!(request.reports_installed && !request.only_soaked);
        self.end(&job, downloaded(package));
        self.run();
        assert_eq!(outcome(&self.world, Kind::Patch), "Succeeded");
    }

    /// Starts the automatic patch of the workers, and returns the canary's download.
    fn start_automatic_patch(&mut self) -> (Job, Patch) {
        self.configure(|spec| spec.pools[1].os_updates = OsUpdates::All);
        self.advance();
        self.downloads().remove(0)
    }
}

#[test]
fn soak_time_stops_while_the_health_is_unknown_and_starts_again_after_ill_health() {
    let mut fleet = Fleet::staging();
    fleet.pass_minutes(30);
    fleet.set_dns(ConditionStatus::Unknown);
    fleet.pass_minutes(30);
    fleet.set_dns(ConditionStatus::True);
    assert_eq!([OLD, "v1.36.1", NEW].map(|it| fleet.soaked_minutes(it)), [Some(30), Some(30), None]);
    fleet.set_dns(ConditionStatus::False);
    fleet.set_dns(ConditionStatus::True);
    assert_eq!(fleet.soaked_minutes(OLD), Some(0));
}

#[test]
fn time_without_a_leader_does_not_count() {
    let mut fleet = Fleet::staging();
    fleet.pass_minutes(3);
    for outage_ms in [65_000, 48 * HOUR_MS] {
        fleet.world.now_ms += outage_ms;
        assert_eq!(fleet.soak().health_at(fleet.world.now_ms), Health::Unknown);
        fleet.advance();
        assert_eq!(fleet.soaked_minutes(OLD), Some(3));
    }
}

#[test]
fn outage_during_maintenance_keeps_the_soak_time_but_a_failed_job_does_not() {
    let mut fleet = Fleet::staging();
    fleet.pass_minutes(30);
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    let job = fleet.run_to(&id(4), JobKind::Reboot);
    fleet.set_dns(ConditionStatus::False);
    assert_eq!((fleet.soak().health, fleet.soaked_minutes(OLD)), (Health::InMaintenance, Some(30)));
    fleet.set_dns(ConditionStatus::True);
    fleet.end(&job, failed("no space left"));
    assert_eq!((fleet.soak().health, fleet.soaked_minutes(OLD)), (Health::Unhealthy, Some(0)));
}

#[test]
fn version_counts_only_once_the_last_node_runs_it() {
    let mut fleet = Fleet::staging();
    fleet.world.done(upgrade(&[NEW]));
    fleet.run_to(&id(5), JobKind::UpdateKubelet);
    assert_eq!(fleet.soaked_minutes(NEW), None);
    fleet.run();
    fleet.pass_minutes(30);
    assert_eq!(fleet.soaked_minutes(NEW), Some(30));
}

#[test]
fn package_keeps_soaking_after_a_newer_version_has_replaced_it() {
    let mut fleet = Fleet::staging();
    for package in [LIBC, NEWER_LIBC] {
        fleet.install(package);
        fleet.pass_minutes(40);
    }
    let has_soaked = |package| fleet.soak().package_time_ms(package, fleet.world.now_ms).unwrap() >= HOUR_MS;
    assert_eq!([LIBC, NEWER_LIBC].map(has_soaked), [true, false]);
    fleet.set_dns(ConditionStatus::False);
    assert!(fleet.soak().packages.is_empty());
}

#[test]
fn upgrade_waits_until_a_user_overrides_the_order_which_is_audited() {
    let mut fleet = Fleet::production(&[]);
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!((fleet.done.len(), fleet.waits()), (0, vec![Wait::Order]));
    let mut now = upgrade(&[NEW]);
    now.options.ignores_window = true;
    submit(&mut fleet.world, UserScope::Fleet, now).unwrap();
    let audit = serde_json::to_string(&fleet.world.state.audit).unwrap();
    assert_eq!(audit.matches("overriding_order").count(), 1, "{audit}");
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::UpdateKubelet).len(), 5);
}

#[test]
fn state_machine_refuses_a_planned_update_once_the_order_applies() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW]));
    let is_update = |command: &AdvanceMaintenance| {
        matches!(command.next, MaintenanceMove::StartJob { kind: JobKind::UpdateControlPlane, .. })
    };
    let command = loop {
        fleet.world.now_ms += 2_000;
        assert!(fleet.world.now_ms < world::START_MS + HOUR_MS, "{:?}", fleet.waits());
        if let Some(command) =
            planned_moves(&fleet.world.state, &"c1".into(), fleet.world.now_ms).into_iter().find(is_update)
        {
            break command;
        }
        fleet.advance();
        fleet.run_leader_work();
        let open: Vec<Job> = fleet.world.state.nodes.values().flat_map(|node| node.open_jobs()).cloned().collect();
        open.iter().for_each(|job| fleet.execute(job));
    };
    assert!(fleet.world.state.clone().apply_command(fleet.world.now_ms, command.clone()).is_ok());
    fleet.configure(|spec| follow(spec, "staging"));
    assert!(fleet.world.apply(command).is_err());
    let blocker = fleet.world.state.order_blocker(fleet.cluster(), fleet.world.now_ms).unwrap();
    assert!(blocker.to_string().contains("no cluster has such labels"), "{blocker}");
}

#[test]
fn automatic_patch_gets_only_soaked_versions_and_ends_if_they_no_longer_are() {
    let mut fleet = Fleet::production(&[LIBC]);
    let (job, request) = fleet.start_automatic_patch();
    assert_eq!((request.only_soaked, request.soaked), (true, vec![LIBC.to_owned()]));
    fleet.end(&job, downloaded(NEWER_LIBC));
    let (job, _) = fleet.downloads().remove(0);
    fleet.end(&job, downloaded(LIBC));
    fleet.world.done(DeleteCluster { id: "c2".into(), force: true, reason: String::new() });
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::Patch), []);
    assert_failed(&fleet.world, Kind::Patch, "have not soaked libc6:amd64=2.41-3");
    assert_failed(&fleet.world, Kind::Patch, "have not soaked libc6:amd64=2.41-2");
}

#[test]
fn update_is_overdue_after_twice_the_soak_time_until_a_user_installs_it() {
    let overdue = |fleet: &Fleet| fleet.world.state.overdue_updates(fleet.cluster(), fleet.world.now_ms).len();
    let mut fleet = Fleet::production(&[]);
    let (job, _) = fleet.start_automatic_patch();
    fleet.end(&job, result(PatchResult { withheld: vec![LIBC.to_owned()], ..PatchResult::default() }));
    fleet.run();
    for expected in [0, 1] {
        fleet.world.now_ms += HOUR_MS;
        assert_eq!(overdue(&fleet), expected);
    }
    fleet.world.done(patch(&[4]));
    let (job, request) = fleet.downloads().remove(0);
    assert!(!request.only_soaked);
    fleet.end(&job, downloaded(LIBC));
    fleet.run();
    assert_eq!(overdue(&fleet), 0);
}

#[test]
fn cycle_is_refused_also_if_a_label_closes_it() {
    let mut world = World::new();
    world.done(update(&world, "c1", |spec| follow(spec, "staging")));
    world.done(create("c2", |spec| follow(spec, "prod")));
    world.done(update(&world, "c2", |spec| label(spec, "staging")));
    let relabelled = world.apply(update(&world, "c1", |spec| label(spec, "prod"))).unwrap_err();
    let closing = create("c3", |spec| {
        label(spec, "prod");
        follow(spec, "staging");
    });
    let created = world.apply(closing).unwrap_err();
    for refusal in [relabelled, created] {
        assert!(refusal.to_string().contains("would follow this cluster"), "{refusal}");
    }
}

#[test]
fn limited_user_can_follow_only_own_clusters_and_learns_nothing_about_others() {
    let mut world = World::new();
    world.done(create("c2", |spec| label(spec, "own")));
    world.done(create("c3", |spec| label(spec, "foreign")));
    let mut follow_as_team = |env: &str| {
        let command = update(&world, "c1", |spec| follow(spec, env));
        submit(&mut world, UserScope::Clusters(["c1".into(), "c2".into()].into()), command)
    };
    assert_eq!(follow_as_team("foreign").unwrap_err(), follow_as_team("absent").unwrap_err());
    assert_eq!(follow_as_team("own"), Ok(()));
}
