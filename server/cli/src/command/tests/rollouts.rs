//! Tests of the commands that start, retry and wait for rollouts and reboots.

use muster_proto::admin::v1::condition::Status::{False, True};
use muster_proto::admin::v1::{
    ApplyClusterResponse, ClusterConfiguration, ClusterMaintenance, NodeMaintenance, Operation, Rollout, RolloutPlan,
    node_maintenance::Step, operation::Outcome,
};
use muster_proto::admin::v1::{Problem, problem::Kind};

use super::*;
use muster_health::testing::{mk_condition, mk_conditions};

const FILE: &str = "
apiVersion: muster/v1
kind: Cluster
metadata: { name: prod }
spec:
  kubernetes: { version: v1.36.2, endpoint: 'k8s.prod:6443' }
  files: [{ path: /etc/kubernetes/files/key, source: key.txt }]
";
const SECRET: &str = "correct horse battery staple";
const CHANGE: &str = "spec.files: /etc/kubernetes/files/key added (control-plane restart)";
const PROGRESS: &str = "generation 2: kubelets";
const KEEP: &str = "kubeadm:\n  kubelet:\n    maxPods: 200";

/// Writes the cluster file and the source of its managed file. Returns the `apply` command line.
fn mk_apply(source: &[u8]) -> (tempfile::TempDir, String) {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("cluster.yaml"), FILE).unwrap();
    std::fs::write(directory.path().join("key.txt"), source).unwrap();
    let line = format!("cluster apply -f {}", directory.path().join("cluster.yaml").display());
    (directory, line)
}

/// Creates a world with a running cluster, in which applying a file returns `plan`.
fn mk_running(plan: RolloutPlan) -> World {
    let mut world = mk_world();
    let cluster = &mut world.clusters[0];
    (cluster.initialised, cluster.running_version, cluster.conditions) = (true, "v1.36.2".into(), mk_conditions(&[]));
    world.nodes.iter_mut().for_each(|node| node.cluster = "prod".into());
    world.applied = ApplyClusterResponse {
        outcome: "configured".into(),
        changes: vec![CHANGE.into()],
        notes: vec!["a note".into()],
        plan: Some(plan),
        ..ApplyClusterResponse::default()
    };
    world
}

fn disruptive() -> RolloutPlan {
    RolloutPlan { disruptive: true, warnings: vec![Problem::of(Kind::Downtime, "a warning")], ..RolloutPlan::default() }
}

#[tokio::test]
async fn disruptive_apply_needs_confirmation_and_prints_its_plan_once() {
    let (_directory, line) = mk_apply(SECRET.as_bytes());
    let refused = run(&line, mk_running(disruptive())).await;
    assert_eq!(refused.failure().exit, Exit::Usage);
    assert_eq!(refused.fake.world().changes, ["apply dry_run=true"]);
    let (review, apply) = ("apply dry_run=true", "apply dry_run=false");
    for (option, answer, requests) in [("", Some("y\n"), &[review, apply][..]), ("--yes", None, &[apply][..])] {
        let result = run_with(&format!("{line} {option}"), mk_running(disruptive()), answer).await;
        let printed = format!("{}{}", result.out, result.err);
        for text in [CHANGE, "a note", "a warning", "prod configured", "Next: muster wait cluster/prod --for ready\n"] {
            assert_eq!(printed.matches(text).count(), 1, "{text}: {printed}");
        }
        assert!(!printed.contains(SECRET), "{printed}");
        let world = result.fake.world();
        assert_eq!(world.changes, requests);
        let request = world.apply_requests.last().unwrap();
        let file = &request.files[0];
        assert!(request.force && request.releases.is_empty());
        assert_eq!((file.name.as_str(), file.content.as_str()), ("/etc/kubernetes/files/key", SECRET));
    }
}

#[tokio::test]
async fn repeated_apply_needs_no_confirmation_while_its_rollout_runs() {
    let (_directory, line) = mk_apply(b"");
    let result = run(&line, mk_running(RolloutPlan { unchanged: true, ..disruptive() })).await;
    assert_eq!(result.outcome, Ok(Exit::Done));
}

#[tokio::test]
async fn apply_blocked_by_drift_changes_nothing_and_prints_a_snippet_that_preserves_local_changes() {
    let (_directory, line) = mk_apply(b"");
    for option in ["--yes", "--dry-run"] {
        let plan = RolloutPlan {
            blockers: vec![Problem::of(Kind::LocalChanges, "w1 has drifted")],
            keep: KEEP.into(),
            ..disruptive()
        };
        let result = run(&format!("{line} {option}"), mk_running(plan)).await;
        let Failure { exit, message, .. } = result.failure();
        assert!(*exit == Exit::Invalid && message.contains("w1 has drifted") && message.ends_with(KEEP), "{message}");
        assert_eq!(result.fake.world().changes, ["apply dry_run=true"]);
    }
}

#[tokio::test]
async fn apply_request_lists_the_releases_to_upgrade_through_if_the_file_has_a_newer_version() {
    let (_directory, line) = mk_apply(b"");
    let mut world = mk_running(disruptive());
    world.clusters[0].running_version = "v1.34.3".into();
    let result = run(&format!("{line} --yes --via 1.35.1"), world).await;
    let world = result.fake.world();
    let versions: Vec<&str> = world.apply_requests[0].releases.iter().map(|it| it.version.as_str()).collect();
    assert_eq!(versions, ["v1.35.1", "v1.36.2"]);
}

#[tokio::test]
async fn managed_file_must_be_text_within_the_size_limit() {
    for (source, why) in [(vec![0xff], "is not UTF-8"), (vec![b'a'; 300_000], "is longer than")] {
        let (_directory, line) = mk_apply(&source);
        let result = run(&line, mk_world()).await;
        let Failure { exit, message, .. } = result.failure();
        assert!(*exit == Exit::Invalid && message.starts_with("spec.files[0]") && message.contains(why), "{message}");
    }
}

#[tokio::test]
async fn retrying_all_nodes_sends_one_request_for_all_nodes_whose_maintenance_failed() {
    let mut world = mk_running(disruptive());
    let failed = Some(NodeMaintenance { step: Step::Failed.into(), ..NodeMaintenance::default() });
    let nodes = [("a1", "Ready", &failed), ("a2", "Ready", &None), ("a3", "Failed", &None), ("a4", "Ready", &failed)];
    let node = |(id, phase, maintenance): (&str, &str, &Option<NodeMaintenance>)| Node {
        cluster: "prod".into(),
        maintenance: maintenance.clone(),
        ..mk_node(id, id, phase)
    };
    world.nodes = nodes.map(node).to_vec();
    assert_eq!(run("node retry --all", world).await.fake.world().changes, ["Retry a1 a4", "retry a3"]);
    assert_eq!(run("node retry --all", mk_world()).await.outcome, Ok(Exit::Done));
}

#[tokio::test]
async fn reboot_prompt_warns_if_the_cluster_endpoint_points_directly_at_the_node_being_rebooted() {
    for (host, warns) in [("192.0.2.11", true), ("n1.example.org", true), ("192.0.2.100", false), ("k8s", false)] {
        let (mut world, mut spec) = (mk_running(disruptive()), mk_spec("prod"));
        spec.kubernetes.endpoint = format!("{host}:6443");
        (world.clusters[0].spec, world.clusters[0].control_planes_ready) = (Some((&spec).into()), 3);
        let facts = Facts { addresses: vec!["192.0.2.11".into(), "192.0.2.100".into()], ..Facts::default() };
        (world.nodes[0].role, world.nodes[0].facts) = ("control-plane".into(), Some(facts.into()));
        let result = run("node reboot n1", world).await;
        assert_eq!(result.failure().message.contains("API is unavailable while n1 is down"), warns, "{host}");
    }
}

#[tokio::test]
async fn waiting_for_a_ready_cluster_shows_rollout_progress_and_fails_if_it_stops_or_is_cancelled() {
    let world = |stopped: &str| {
        let mut world = mk_running(disruptive());
        let rollout = Some(Rollout { generation: 2, ..Rollout::default() });
        world.clusters[0].maintenance = Some(ClusterMaintenance { rollout, ..Default::default() });
        let problem =
            Problem::of(Kind::MaintenanceStopped, stopped).with_fix(muster_proto::fix!["" => "muster node retry w1"]);
        let (stage, stopped) = (PROGRESS.into(), (!stopped.is_empty()).then_some(problem));
        let (id, r#type) = ("op-1".into(), "configuration-change".into());
        world.operations = vec![Operation { id, r#type, stage, stopped, ..Operation::default() }];
        world
    };
    run_until("wait cluster/prod --for ready", world(""), |written| written.err().contains(PROGRESS)).await;
    assert_eq!(run("wait cluster/prod --for workers=0", world("")).await.outcome, Ok(Exit::Done));

    let stopped = run("wait cluster/prod --for ready", world("w1 failed")).await;
    let expected = Failure::new(Exit::Failed, "w1 failed").with_next("`muster node retry w1`");
    assert_eq!(stopped.failure(), &expected);

    let mut cancelled = mk_running(disruptive());
    let condition = mk_condition("ConfigurationApplied", False, "RolloutCancelled", &[]);
    cancelled.clusters[0].conditions = mk_conditions(&[condition]);
    assert_eq!(run("wait cluster/prod --for ready", cancelled).await.failure().exit, Exit::Failed);
}

#[tokio::test]
async fn drifted_cluster_is_not_ready_and_its_description_shows_how_to_preserve_local_changes() {
    let world = || {
        let mut world = mk_running(disruptive());
        world.clusters[0].conditions = mk_conditions(&[mk_condition("Drifted", True, "LocalChanges", &["n1"])]);
        let (drift, keep) = (vec!["n1: maxPods is 200".to_owned()], KEEP.to_owned());
        world.clusters[0].configuration = Some(ClusterConfiguration { drift, keep, ..Default::default() });
        world
    };
    for goal in ["ready", "condition=Drifted"] {
        let line = format!("wait cluster/prod --for {goal}");
        run_until(&line, world(), |written| written.err().contains("waiting: Drifted is True")).await;
        assert_eq!(run(&line, mk_running(disruptive())).await.outcome, Ok(Exit::Done));
    }
    let described = run("describe cluster prod", world()).await.out;
    assert!(described.contains("n1: maxPods is 200") && described.contains("\n      maxPods: 200\n"), "{described}");
}

#[tokio::test]
async fn waiting_for_a_version_requires_a_successful_upgrade_and_the_running_version() {
    let world = |outcome: Outcome, running: &str| {
        let mut world = mk_running(disruptive());
        let rollout = Some(Rollout { to: "v1.37.0".into(), ended: ago(1), ..Rollout::default() });
        world.clusters[0].maintenance = Some(ClusterMaintenance { rollout, ..Default::default() });
        world.clusters[0].running_version = running.into();
        let (id, r#type, outcome) = ("op-1".into(), "upgrade".into(), outcome.into());
        world.operations = vec![Operation { id, r#type, done: true, outcome, ..Operation::default() }];
        world
    };
    let line = "wait cluster/prod --for version=v1.37.0";
    assert_eq!(run(line, world(Outcome::Succeeded, "v1.37.0")).await.outcome, Ok(Exit::Done));
    assert_eq!(run(line, world(Outcome::Failed, "v1.37.0")).await.failure().exit, Exit::Failed);
    let mut repaired = world(Outcome::Failed, "v1.37.0");
    repaired
        .nodes
        .iter_mut()
        .for_each(|node| node.preflight.get_or_insert_default().kubelet_version = "v1.37.0".into());
    assert_eq!(run(line, repaired).await.outcome, Ok(Exit::Done), "no node is left behind any more");
    run_until(line, world(Outcome::Succeeded, "v1.36.2"), |written| written.err().contains("runs v1.36.2")).await;
}
