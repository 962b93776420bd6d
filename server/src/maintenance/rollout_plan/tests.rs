//! Tests of the blockers and warnings of a rollout plan.

use muster_model::{
    ClusterSpec,
    condition::{ClusterCondition, ConditionStatus},
    configuration::{
        Settings,
        difference::{Component, Difference, Kind},
    },
    maintenance::upgrade::{EtcdStatus, Kubelets},
};
use muster_proto::admin::v1::problem::Kind as ProblemKind;
use muster_state::{
    facts::Preflight,
    maintenance::record::RolloutOptions,
    record::{Attachment, Condition, Generation, Job, JobKind, JobKinds, JobState},
    testing::{self, CLUSTER, NOW_MS},
};
use serde_json::json;

use super::*;

const OLD: &str = "v1.35.4";
const NEW: &str = "v1.36.2";
const NAMES: [&str; 3] = ["cp1", "cp2", "cp3"];

/// A recently inspected cluster of 3 healthy control planes that run generation 1.
struct Fixture {
    state: State,
    cluster: Cluster,
    options: RolloutOptions,
}

impl Fixture {
    fn new() -> Self {
        let mut state = testing::mk_state();
        for name in NAMES {
            let id = testing::control_plane(&mut state, name, name);
            let node = state.nodes.get_mut(&id).unwrap();
            node.steps = vec![Job { state: JobState::Done, ..Job::steps(&id, &[JobKind::Init], 0).remove(0) }];
            node.preflight = Some(Preflight { kubelet_version: OLD.into(), generation: 1, ..Preflight::default() });
            (node.attached, node.job_kinds) = (Some(Attachment { server: 1, start: 1, stream: 1 }), JobKinds::EVERY);
        }
        let mut cluster = state.clusters[&CLUSTER.into()].clone();
        (cluster.initialised, cluster.spec.kubernetes.version) = (true, OLD.into());
        let member = |name: &str| EtcdStatus { name: name.into(), version: "3.6.12".into(), ..EtcdStatus::default() };
        let inspection = Inspection { etcd: NAMES.map(member).into(), ..Inspection::default() };
        (cluster.maintenance.inspection, cluster.maintenance.inspection_ms) = (json!(inspection).to_string(), NOW_MS);
        Self { state, cluster, options: RolloutOptions::default() }
    }

    /// Changes the spec, and makes its settings the pending generation.
    fn configure(&mut self, change: impl FnOnce(&mut ClusterSpec)) {
        change(&mut self.cluster.spec);
        let settings = Settings::from_spec(&self.cluster.spec, |_| 0);
        self.cluster.configuration.supersede(vec![Generation {
            number: 2,
            settings,
            files: None,
            encryption_keys: None,
            started: false,
        }]);
    }

    fn set_api_server_flag(&mut self, name: &str, value: &str) {
        let fields = json!({ "apiServer": { "extraArgs": [{ "name": name, "value": value }] } });
        self.configure(|spec| spec.kubeadm.cluster = fields);
    }

    fn plan(&self, versions: &[&str]) -> RolloutPlan {
        self.plan_at(versions, NOW_MS)
    }

    fn plan_at(&self, versions: &[&str], now_ms: u64) -> RolloutPlan {
        let releases = versions.iter().map(|it| Release { version: (*it).into(), files: Vec::new() }).collect();
        let request =
            StartRollout { cluster: CLUSTER.into(), from: OLD.into(), releases, options: self.options.clone() };
        plan(&self.state, &self.cluster, &request, now_ms)
    }
}

fn flag(component: Component, name: &str, value: &str) -> Difference {
    Difference { component, kind: Kind::Flag, name: name.into(), value: Some(value.into()) }
}

#[track_caller]
fn assert_only_blocker(plan: &RolloutPlan, part: &str) {
    assert!(matches!(&plan.blockers[..], [blocker] if blocker.to_string().contains(part)), "{:?}", plan.blockers);
}

#[test]
fn rollout_plan_is_empty_if_all_nodes_already_have_the_desired_version_and_configuration() {
    let fixture = Fixture::new();
    for plan in [fixture.plan(&[]), fixture.plan(&[OLD])] {
        assert!(plan.unchanged && !plan.disruptive && plan.steps.is_empty() && plan.blockers.is_empty(), "{plan:?}");
    }
    let plan = fixture.plan(&[NEW]);
    assert!(!plan.unchanged && plan.disruptive && plan.blockers.is_empty(), "{plan:?}");
}

#[test]
fn manual_change_on_a_node_blocks_a_rollout_until_it_is_added_to_the_spec_or_overwritten() {
    let mut fixture = Fixture::new();
    let node = fixture.state.nodes.get_mut(&"cp2".into()).unwrap();
    node.preflight.as_mut().unwrap().drift.push(flag(Component::ApiServer, "event-ttl", "2h"));
    let plan = fixture.plan(&[NEW]);
    assert_only_blocker(&plan, "would discard local changes: cp2: kube-apiserver");
    let keep: serde_json::Value = serde_saphyr::from_str(&plan.keep).unwrap();
    let fields = json!({ "apiServer": { "extraArgs": [{ "name": "event-ttl", "value": "2h" }] } });
    assert_eq!(keep, json!({ "spec": { "kubeadm": { "cluster": fields } } }));

    fixture.options.overwrite_drift = true;
    let plan = fixture.plan(&[NEW]);
    assert!(
        plan.blockers.is_empty() && plan.warnings.iter().any(|it| it.to_string().contains("event-ttl")),
        "{plan:?}"
    );

    fixture.options.overwrite_drift = false;
    fixture.set_api_server_flag("event-ttl", "2h");
    let plan = fixture.plan(&[NEW]);
    assert!(plan.blockers.is_empty() && plan.keep.is_empty(), "{plan:?}");
}

#[test]
fn manual_config_map_edit_blocks_a_rollout_until_it_is_kept_or_overwritten() {
    let mut fixture = Fixture::new();
    let edit = flag(Component::KubeadmConfig, "apiServer.extraArgs.event-ttl", "2h");
    fixture.cluster.configuration.config_map_drift.push(edit);
    let plan = fixture.plan(&[NEW]);
    assert_only_blocker(&plan, "would apply manual ConfigMap edits");
    assert!(plan.keep.contains("event-ttl"), "{plan:?}");

    fixture.options.overwrite_drift = true;
    assert!(fixture.plan(&[NEW]).blockers.is_empty());
    fixture.options.overwrite_drift = false;
    fixture.set_api_server_flag("event-ttl", "2h");
    assert!(fixture.plan(&[NEW]).blockers.is_empty());
}

#[test]
fn manual_change_on_a_node_does_not_block_a_rollout_that_does_not_update_the_changed_component() {
    let mut fixture = Fixture::new();
    let node = fixture.state.nodes.get_mut(&"cp2".into()).unwrap();
    node.preflight.as_mut().unwrap().drift.push(flag(Component::ApiServer, "event-ttl", "2h"));
    fixture.configure(|spec| spec.kubeadm.kubelet = json!({ "maxPods": 50 }));
    let plan = fixture.plan(&[]);
    assert!(plan.disruptive && plan.blockers.is_empty(), "{plan:?}");
}

#[test]
fn removed_feature_gate_in_the_cluster_file_or_in_kubeadm_config_blocks_an_upgrade() {
    let gates = "CSIMigrationPortworx=true";
    let mut fixture = Fixture::new();
    fixture.set_api_server_flag("feature-gates", gates);
    assert!(fixture.plan(&[]).blockers.is_empty());
    assert_only_blocker(&fixture.plan(&[NEW]), "removed in Kubernetes 1.36");

    let mut fixture = Fixture::new();
    let drift = flag(Component::KubeadmConfig, "apiServer.extraArgs.feature-gates", gates);
    fixture.cluster.configuration.config_map_drift.push(drift);
    let blockers = refusal(&fixture.plan(&[NEW]).blockers);
    assert!(blockers.contains("ConfigMap kubeadm-config sets the feature gate CSIMigrationPortworx"), "{blockers}");
    fixture.options.overwrite_drift = true;
    assert!(fixture.plan(&[NEW]).blockers.is_empty());
}

#[test]
fn etcd_alarm_blocks_an_upgrade_but_not_a_configuration_change() {
    let mut fixture = Fixture::new();
    let alarm = Condition::new(ConditionStatus::False, "NoSpace", "the alarm NOSPACE is active");
    fixture.cluster.health.conditions.insert(ClusterCondition::EtcdWritable, alarm);
    assert_only_blocker(&fixture.plan(&[NEW]), "NOSPACE");
    let quota = json!({ "name": "quota-backend-bytes", "value": "8589934592" });
    fixture.configure(|spec| spec.kubeadm.cluster = json!({ "etcd": { "local": { "extraArgs": [quota] } } }));
    let plan = fixture.plan(&[]);
    assert!(plan.disruptive && plan.blockers.is_empty(), "{plan:?}");
}

#[test]
fn rollout_plan_warns_of_api_downtime_if_the_endpoint_points_to_a_single_control_plane() {
    let mut fixture = Fixture::new();
    fixture.set_api_server_flag("event-ttl", "2h");
    assert_eq!(fixture.plan(&[]).warnings, []);
    fixture.cluster.spec.kubernetes.endpoint = "cp2:6443".into();
    let stored = &mut fixture.cluster.configuration;
    for generation in stored.pending.iter_mut().chain([&mut stored.published]) {
        generation.settings.endpoint = "cp2:6443".into();
    }
    let warning = "the endpoint points only to control plane cp2, so the API is unavailable once, for 10 to 60 s; \
                   Pods keep running";
    assert_eq!(fixture.plan(&[]).warnings, [Problem::of(ProblemKind::Downtime, warning)]);
}

#[test]
fn upgrade_is_blocked_once_for_each_missing_bundle() {
    let mut fixture = Fixture::new();
    fixture.cluster.spec.pools[0].install.software = Some(SoftwareSource::Bundle);
    fixture.state.nodes.values_mut().for_each(|node| node.facts.architecture = "x86_64".into());
    assert_only_blocker(&fixture.plan(&[NEW]), "muster fleet bundle create v1.36.2 --arch x86_64");
    fixture.state.nodes.get_mut(&"cp2".into()).unwrap().facts.architecture = "aarch64".into();
    assert_eq!(fixture.plan(&[NEW]).blockers.len(), 2);
}

#[test]
fn plan_names_the_changes_to_an_addon_only_if_kubeadm_will_replace_it() {
    let mut fixture = Fixture::new();
    let mut inspection = json!(fixture.cluster.inspection_since(0).unwrap());
    inspection["addon_changes"] = json!([{ "addon": "Dns", "fields": ["spec.strategy"] }]);
    fixture.cluster.maintenance.inspection = inspection.to_string();
    let is_named = |fixture: &Fixture, versions: &[&str]| {
        fixture
            .plan(versions)
            .blockers
            .iter()
            .any(|it| it.to_string().contains("coredns") && it.to_string().contains("spec.strategy"))
    };
    assert!(is_named(&fixture, &[NEW]));
    fixture.set_api_server_flag("v", "2");
    assert!(!is_named(&fixture, &[]));
    fixture.cluster.spec.kubeadm.init = json!({ "skipPhases": ["addon/coredns"] });
    assert!(!is_named(&fixture, &[NEW]));
}

#[test]
fn worker_that_was_left_behind_blocks_an_upgrade_that_would_break_the_version_skew() {
    let is_blocked = |kubelet: &str, versions: &[&str]| {
        let mut fixture = Fixture::new();
        let id = testing::worker(&mut fixture.state, "w1");
        let node = fixture.state.nodes.get_mut(&id).unwrap();
        node.steps = vec![Job { state: JobState::Done, ..Job::steps(&id, &[JobKind::JoinWorker], 0).remove(0) }];
        node.preflight = Some(Preflight { kubelet_version: kubelet.into(), generation: 1, ..Preflight::default() });
        let kubelets = vec![Kubelets { version: kubelet.into(), count: 1, nodes: vec![node.label()] }];
        let inspection = Inspection { kubelets, ..fixture.cluster.inspection_since(0).unwrap() };
        fixture.cluster.maintenance.inspection = json!(inspection).to_string();
        fixture.plan(versions).blockers.iter().any(|it| it.to_string().contains("does not support kubelets"))
    };
    assert!(is_blocked("v1.32.9", &[NEW]));
    assert!(!is_blocked("v1.32.9", &[OLD]), "this rollout updates the worker");
    assert!(!is_blocked("v1.33.9", &[NEW]));
    assert!(is_blocked("v1.33.9", &[NEW, "v1.37.0"]), "the worker may fail again");
}

#[test]
fn etcd_tag_with_a_digest_is_still_a_pin() {
    let mut fixture = Fixture::new();
    let tag = format!("3.5.26-0@sha256:{}", "0".repeat(64));
    fixture.cluster.spec.kubeadm.cluster = json!({ "etcd": { "local": { "imageTag": tag } } });
    assert!(fixture.plan(&[NEW]).blockers.iter().any(|it| it.what.contains("pins etcd 3.5")));
}

#[test]
fn nodes_whose_containerd_would_ignore_registries_are_named_until_it_may_be_edited() {
    for (may_edit, expected) in [(false, &["cp1, cp3"][..]), (true, &[][..])] {
        let mut fixture = Fixture::new();
        let ids = Vec::from_iter(fixture.state.nodes.values().filter(|it| it.label() != "cp2").map(|it| it.id.clone()));
        for id in ids {
            fixture.state.nodes.get_mut(&id).unwrap().preflight.as_mut().unwrap().ignores_registries = true;
        }
        let host = json!({ "registries": [{ "name": "a.org" }], "editRuntimeConfig": may_edit });
        fixture.configure(|spec| spec.host = serde_json::from_value(host).unwrap());
        let warnings = fixture.plan(&[]).warnings;
        let named = warnings.iter().filter_map(|it| Some(it.what.split_once("stop the rollout, on ")?.1));
        assert_eq!(Vec::from_iter(named), expected);
    }
}

#[test]
fn addon_that_kubeadm_has_not_installed_is_left_alone() {
    let mut fixture = Fixture::new();
    let mut inspection = json!(fixture.cluster.inspection_since(0).unwrap());
    inspection["addon_changes"] = json!([{ "addon": "Dns", "fields": [], "installer": "helm" }]);
    fixture.cluster.maintenance.inspection = inspection.to_string();
    let plan = fixture.plan(&[NEW]);
    let is_named = |it: &Problem| it.kind() == ProblemKind::ComponentReplaced && it.what.contains("helm");
    assert!(plan.blockers.is_empty() && plan.warnings.iter().any(is_named), "{plan:?}");
}

#[test]
fn known_version_that_has_never_run_causes_a_warning_and_an_unknown_one_is_blocked() {
    let fixture = Fixture::new();
    let plan = fixture.plan(&[NEW, "v1.37.4", "v1.38.0"]);
    let never_run = plan.warnings.iter().filter(|it| it.what.contains("has never run"));
    assert!(plan.blockers.is_empty() && never_run.count() == 1, "{plan:?}");
    let blockers = fixture.plan(&["v1.99.0"]).blockers;
    assert!(refusal(&blockers).contains("--allow-unknown-version"), "{blockers:?}");
}

#[test]
fn plan_names_the_end_of_life_of_the_version_that_the_cluster_will_run() {
    // 2027-03-16: the old version has ended, and the new one has not.
    const LATER_MS: u64 = NOW_MS + 60 * 86_400_000;
    let mut fixture = Fixture::new();
    fixture.cluster.maintenance.inspection_ms = LATER_MS;
    fixture.set_api_server_flag("event-ttl", "2h");
    for (versions, count) in [(&[][..], 1), (&["v1.35.9"], 1), (&["v1.35.9", NEW], 0)] {
        let plan = fixture.plan_at(versions, LATER_MS);
        let ended = plan.warnings.iter().filter(|it| it.kind() == ProblemKind::EndOfLife);
        assert!(plan.blockers.is_empty() && ended.count() == count, "{versions:?}: {plan:?}");
    }
}

#[test]
fn plan_names_the_machines_whose_containerd_is_too_old_for_the_version_after_the_target() {
    let mut fixture = Fixture::new();
    for (name, runtime) in NAMES.into_iter().zip(["containerd 1.7.24~ds1", "containerd 2.1.9", "cri-o 1.35.0"]) {
        fixture.state.nodes.get_mut(&name.into()).unwrap().preflight.as_mut().unwrap().container_runtime =
            runtime.into();
    }
    let warnings = |versions| refusal(&fixture.plan(versions).warnings);
    assert!(!warnings(&[NEW]).contains("containerd"));
    let named = warnings(&[NEW, "v1.37.4"]);
    assert!(named.contains("1.38 needs containerd 2.0") && named.contains("on cp1 before"), "{named}");
}

#[test]
fn upgrade_is_blocked_by_a_pinned_etcd_that_the_target_cannot_start() {
    let mut fixture = Fixture::new();
    fixture.cluster.spec.kubeadm.cluster = json!({ "etcd": { "local": { "imageTag": "3.5.30-0" } } });
    assert_only_blocker(&fixture.plan(&[NEW]), "pins etcd 3.5");
}

#[test]
fn plan_names_the_trial_start_only_if_the_api_server_changes_and_nothing_skips_it() {
    let has_trial = |plan: RolloutPlan| {
        plan.steps.iter().any(|step| step.text.contains("trial start of the new API server on cp1"))
    };
    let mut fixture = Fixture::new();
    assert!(has_trial(fixture.plan(&[NEW])));
    let scheduler = json!({ "scheduler": { "extraArgs": [{ "name": "v", "value": "2" }] } });
    fixture.configure(|spec| spec.kubeadm.cluster = scheduler);
    assert!(!has_trial(fixture.plan(&[])));

    let mut fixture = Fixture::new();
    fixture.set_api_server_flag("event-ttl", "2h");
    assert!(has_trial(fixture.plan(&[])));
    fixture.options.no_trial_start = true;
    assert!(!has_trial(fixture.plan(&[])) && !has_trial(fixture.plan(&[NEW])));
}
