//! Tests of `muster wait`, including broken streams and timeouts.

use muster_proto::admin::v1::condition::Status::{False, True};

use super::*;
use muster_health::testing::{mk_condition, mk_conditions};

#[tokio::test]
async fn wait_returns_immediately_if_condition_already_holds() {
    let result = run("wait node/n1 --for phase=Ready", mk_world()).await;
    assert_eq!((result.outcome, result.out.as_str()), (Ok(Exit::Done), "node/7f3c is Ready\n"));
}

#[tokio::test]
async fn wait_with_json_output_prints_the_node() {
    let result = run("wait node/n1 --for phase=Ready -o json", mk_world()).await;
    let value: serde_json::Value = serde_json::from_str(&result.out).unwrap();
    assert_eq!((&value["kind"], &value["id"]), (&"Node".into(), &"7f3c".into()));
}

#[tokio::test]
async fn wait_prints_progress_until_phase_is_reached() {
    let mut world = mk_world();
    let simulated = Node { simulated: true, ..mk_node("7f99", "n2", "Ready") };
    let waiting = Node { message: "kubelet is not up".into(), ..mk_node("7f99", "n2", "WaitingForNodeReady") };
    world.node_updates = vec![waiting, mk_node("7f3c", "n1", "Failed"), simulated];
    let result = run("wait node/n2 --for phase=Ready", world).await;
    assert_eq!(result.out, "node/7f99 is Ready (simulated)\n");
    assert_eq!(result.err, "n2: Joining\nn2: WaitingForNodeReady (kubelet is not up)\n");
}

#[tokio::test]
async fn waiting_for_a_node_reports_its_last_observed_state_on_timeout() {
    let result = run("wait node/n2 --for phase=Ready --timeout 1500ms", mk_world()).await;
    assert_eq!(result.failure().exit, Exit::TimedOut);
    assert!(result.failure().message.ends_with("last seen: n2: Joining"), "{}", result.failure());
    assert_eq!(result.failure().next.as_deref(), Some("muster describe node n2"));
}

#[tokio::test]
async fn wait_keeps_waiting_for_a_node_that_has_not_enrolled_yet() {
    let (session, fake) = mk_session(mk_world()).await;
    let cli = parse("wait node/n7 --for phase=Ready");
    let (mut console, written) = mk_console(cli.globals.output);
    let running = Box::pin(call(cli.command, &session, &cli.globals, &mut console));
    let enrolling = async {
        while written.err().is_empty() {
            tokio::task::yield_now().await;
        }
        fake.world().nodes.push(mk_node("bb01", "n7", "Ready"));
        std::future::pending::<()>().await;
    };
    tokio::select! {
        outcome = running => assert_eq!(outcome, Ok(Exit::Done)),
        () = enrolling => {}
    }
    assert_eq!(written.out(), "node/bb01 is Ready\n");
    assert_eq!(written.err(), "no node \"n7\": waiting for it to enrol\n");
}

#[tokio::test]
async fn waiting_for_a_cluster_ends_when_the_requested_number_of_nodes_is_ready() {
    let (session, fake) = mk_session(mk_world()).await;
    let cli = parse("wait cluster/prod --for control-planes=1,workers=2");
    let (mut console, written) = mk_console(cli.globals.output);
    {
        let mut world = fake.world();
        world.nodes.iter_mut().for_each(|node| node.cluster = "prod".into());
        world.clusters[0].control_planes_ready = 1;
        world.clusters[0].workers_ready = 1;
        world.clusters[0].conditions = mk_conditions(&[]);
    }
    let running = Box::pin(call(cli.command, &session, &cli.globals, &mut console));
    let counting = async {
        while written.err().lines().count() < 3 {
            tokio::task::yield_now().await;
        }
        fake.world().clusters[0].workers_ready = 2;
        std::future::pending::<()>().await;
    };
    tokio::select! {
        outcome = running => assert_eq!(outcome, Ok(Exit::Done)),
        () = counting => {}
    }
    assert_eq!(written.out(), "cluster/prod is Ready: control planes 1/1, workers 2/2\n");
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn wait_survives_leader_election() {
    let (session, fake) = mk_session(mk_world()).await;
    let cli = parse("wait cluster/prod --for workers=1");
    let (mut console, written) = mk_console(cli.globals.output);
    let running = Box::pin(call(cli.command, &session, &cli.globals, &mut console));
    let electing = async {
        while written.err().is_empty() {
            tokio::task::yield_now().await;
        }
        let before = fake.world().calls;
        fake.world().refuse = Some(tonic::Status::unavailable("no leader"));
        while fake.world().calls < before + 2 {
            tokio::task::yield_now().await;
        }
        fake.world().refuse = None;
        fake.world().clusters[0].conditions = mk_conditions(&[]);
        fake.world().clusters[0].workers_ready = 1;
        std::future::pending::<()>().await;
    };
    fake.world().nodes[0].cluster = "prod".into();
    tokio::select! {
        outcome = running => assert_eq!(outcome, Ok(Exit::Done)),
        () = electing => {}
    }
}

#[tokio::test]
async fn wait_fails_when_cluster_is_deleted() {
    let (session, fake) = mk_session(mk_world()).await;
    let cli = parse("wait cluster/prod --for workers=1");
    let (mut console, written) = mk_console(cli.globals.output);
    let deleting = async {
        while written.err().is_empty() {
            tokio::task::yield_now().await;
        }
        fake.world().clusters.clear();
    };
    let (outcome, ()) = tokio::join!(Box::pin(call(cli.command, &session, &cli.globals, &mut console)), deleting);
    assert_eq!(outcome.unwrap_err().message, "cluster/prod was deleted");
}

#[tokio::test]
async fn waiting_for_a_cluster_times_out_if_too_few_nodes_are_ready() {
    let result = run("wait cluster/prod --for workers=5 --timeout 1500ms", mk_world()).await;
    assert_eq!(result.failure().exit, Exit::TimedOut);
    assert!(result.failure().message.ends_with("last seen: control planes 0/0, workers 0/5"), "{}", result.failure());
}

#[tokio::test]
async fn wait_rejects_a_condition_that_does_not_apply_to_the_resource_kind() {
    assert_eq!(run("wait node/n1 --for workers=1", mk_world()).await.failure().exit, Exit::Usage);
    assert_eq!(run("wait cluster/prod --for phase=Ready", mk_world()).await.failure().exit, Exit::Usage);
    assert_eq!(run("wait cluster/zz --for workers=1", mk_world()).await.failure().exit, Exit::Conflict);
}

#[tokio::test]
async fn wait_rejects_unknown_phase_with_suggestion() {
    let result = run("wait node/n1 --for phase=Redy", mk_world()).await;
    assert_eq!(result.failure().exit, Exit::Invalid);
    assert!(result.failure().message.contains("did you mean Ready?"), "{}", result.failure());
}

/// Creates a world whose cluster has its 1 desired control plane and the condition `kind` set to
/// False.
fn mk_world_with(kind: &str) -> World {
    let mut world = mk_world();
    let cluster = &mut world.clusters[0];
    (cluster.control_planes_ready, cluster.control_planes_desired) = (1, 1);
    cluster.conditions = mk_conditions(&[mk_condition(kind, False, "Down", &[])]);
    world
}

#[tokio::test]
async fn cluster_counts_as_ready_only_when_its_control_plane_and_dns_are_healthy() {
    for (goal, kind) in
        [("ready", "DNSReady"), ("control-planes=1", "EtcdQuorum"), ("condition=nodesready", "NodesReady")]
    {
        let (session, fake) = mk_session(mk_world_with(kind)).await;
        let cli = parse(&format!("wait cluster/prod --for {goal} --timeout 20s"));
        let (mut console, written) = mk_console(cli.globals.output);
        let repairing = async {
            while !written.err().contains(&format!("waiting: {kind} is False (Down)")) {
                assert_eq!(written.out(), "", "{goal} did not wait for {kind}");
                tokio::task::yield_now().await;
            }
            fake.world().clusters[0].conditions = mk_conditions(&[]);
        };
        let (outcome, ()) = tokio::join!(Box::pin(call(cli.command, &session, &cli.globals, &mut console)), repairing);
        assert_eq!(outcome, Ok(Exit::Done));
    }
    for kind in ["NodesReady", "CertificatesValid", "SnapshotRecent"] {
        let result = run("wait cluster/prod --for ready --timeout 20s", mk_world_with(kind)).await;
        assert_eq!(result.out, "cluster/prod is Ready: control planes 1/1, workers 0/0\n");
    }
}

#[tokio::test]
async fn wait_accepts_only_condition_types_defined_for_the_resource_kind() {
    let mut world = mk_world();
    world.nodes[0].conditions = vec![mk_condition("NodeReady", True, "Ready", &[])];
    assert_eq!(
        run("wait node/n1 --for condition=NodeReady", world).await.out,
        "node/7f3c: NodeReady is True (Ready)\n"
    );
    let result = run("wait node/n1 --for condition=DNSReady", mk_world()).await;
    assert!(
        result.failure().exit == Exit::Invalid && result.failure().message.contains("AgentConnected"),
        "{}",
        result.failure()
    );
}
