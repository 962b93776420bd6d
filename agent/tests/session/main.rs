//! Integration tests of the agent's session against fake servers on loopback, with a simulated
//! kubeadm.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod fake;
mod machine;
mod stopping;
mod tunnel;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use muster_agent::{Cause, Error, Injection, Outcome, Settings};
use muster_model::JobKind;
use muster_proto::join::v1 as join;

use machine::MachineInMemory;

use fake::{Fleet, SECRET, endless, failing, log, must_be_ready, pin_of_another_fleet, quick};

const CONTROL_PLANE: [(&str, JobKind, bool); 4] = [
    ("prepare", JobKind::JoinPrepare, true),
    ("etcd-join", JobKind::JoinEtcd, true),
    ("finish", JobKind::JoinFinish, true),
    ("ready", JobKind::WaitReady, true),
];

#[tokio::test]
async fn machine_waits_for_approval_then_joins_and_exits() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    fleet.change(|world| world.approved = false);
    let agent = fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1"));
    fleet.until("a proof", |world| world.tokens_seen == 1).await;
    assert!(fleet.world().nodes.is_empty());
    fleet.change(|world| world.approved = true);
    let end = agent.end().await;
    assert!(matches!(&end, Ok(Outcome::Ready { node_name }) if node_name == "n1"), "{end:?}");
    assert_eq!(log(dir.path(), "n1"), ["1 join", "1 ready"]);
    let world = fleet.world();
    assert_eq!(world.reports_of("join", join::Outcome::Started).len(), 1);
    assert!(world.reports_of("join", join::Outcome::Progress).iter().any(|report| report.phase == "kubelet-start"));
    assert!(world.reports_of("ready", join::Outcome::Progress)[0].node.as_ref().is_some_and(|node| !node.ready));
    assert!(world.reports_of("ready", join::Outcome::Succeeded)[0].node.as_ref().is_some_and(|node| node.ready));
    assert!(world.lines.iter().any(|line| line.contains("[preflight]")));
}

#[tokio::test]
async fn control_plane_waits_for_permission_from_the_server_before_it_joins_etcd() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    fleet.change(|world| {
        world.steps = CONTROL_PLANE.to_vec();
        world.steps[1].2 = false;
    });
    let agent = fleet.agent(fleet.settings(dir.path(), "cp1"), quick("cp1"));
    fleet.until("prepared", |world| world.ended("prepare")).await;
    assert_eq!(log(dir.path(), "cp1"), ["1 prepare"]);
    fleet.change(|world| world.steps[1].2 = true);
    must_be_ready(agent.end().await);
    assert_eq!(log(dir.path(), "cp1"), ["1 prepare", "1 etcd-join", "1 finish", "1 ready"]);
    let world = fleet.world();
    let members = world.reports_of("etcd-join", join::Outcome::Succeeded)[0].etcd_members.clone().unwrap();
    assert!(members.members.iter().any(|member| member.id == members.self_id && !member.learner));
}

#[tokio::test]
async fn multiple_agents_run_in_one_process() {
    let (fleet, dir) = (Fleet::start(3).await, tempfile::tempdir().unwrap());
    let names: Vec<String> = (0..11).map(|number| format!("n{number}")).collect();
    let agents: Vec<_> = names.iter().map(|name| fleet.agent(fleet.settings(dir.path(), name), quick(name))).collect();
    for agent in agents {
        must_be_ready(agent.end().await);
    }
    for name in &names {
        assert_eq!(log(dir.path(), name), ["1 join", "1 ready"], "{name}");
    }
    assert_eq!(fleet.world().nodes.len(), 11);
}

#[tokio::test]
async fn wrong_token_is_rejected_permanently() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    fleet.change(|world| world.token = Some("another-token".to_owned()));
    let end = fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1")).end().await;
    let Err(error @ Error::Refused { .. }) = end else { panic!("{end:?}") };
    assert_eq!(error.exit_code(), 8);
    assert!(error.to_string().contains("TokenUnknown") && !error.to_string().contains("the-token"));
}

#[tokio::test]
async fn token_is_not_sent_to_server_with_wrong_root_ca() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    let settings = Settings {
        pin: pin_of_another_fleet(),
        connect_timeout: Some(Duration::from_millis(500)),
        ..fleet.settings(dir.path(), "n1")
    };
    let end = fleet.agent(settings, quick("n1")).end().await;
    let Err(error @ Error::Unreachable { .. }) = end else { panic!("{end:?}") };
    assert_eq!(error.exit_code(), 5);
    assert_eq!(fleet.world().tokens_seen, 0);
}

#[tokio::test]
async fn agent_refuses_to_enrol_with_a_server_that_is_a_raft_learner() {
    let (fleet, dir) = (Fleet::start_as(1, false).await, tempfile::tempdir().unwrap());
    let settings = Settings { connect_timeout: Some(Duration::from_millis(500)), ..fleet.settings(dir.path(), "n1") };
    let end = fleet.agent(settings, quick("n1")).end().await;
    let Err(Error::Unreachable { last, .. }) = end else { panic!("{end:?}") };
    assert!(last.contains("is a learner"), "{last}");
    assert!(fleet.world().nodes.is_empty() && log(dir.path(), "n1").is_empty());
}

#[tokio::test]
async fn agent_resends_its_report_after_a_lost_acknowledgement_without_rerunning_the_step() {
    let (fleet, dir) = (Fleet::start(2).await, tempfile::tempdir().unwrap());
    fleet.change(|world| world.forgotten_acks = 2);
    must_be_ready(fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1")).end().await);
    assert_eq!(log(dir.path(), "n1"), ["1 join", "1 ready"]);
    let world = fleet.world();
    let ends = world.reports_of("join", join::Outcome::Succeeded).len()
        + world.reports_of("ready", join::Outcome::Succeeded).len();
    assert!(ends >= 4, "each of two reports was sent again: {ends}");
}

#[tokio::test]
async fn agent_resends_a_result_that_the_server_lost_without_rerunning_the_step() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    let settings = Settings { once: false, ..fleet.settings(dir.path(), "n1") };
    let agent = fleet.agent(settings, quick("n1"));
    fleet.until("all done", |world| world.ended("join") && world.ended("ready")).await;
    fleet.change(|world| world.recorded.clear());
    fleet.until("told again", |world| world.ended("join") && world.ended("ready")).await;
    agent.shutdown.cancel();
    assert_eq!(agent.end().await.unwrap(), Outcome::Stopped);
    assert_eq!(log(dir.path(), "n1"), ["1 join", "1 ready"]);
}

#[tokio::test]
async fn job_interrupted_by_crash_completes_exactly_once() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    let agent = fleet.agent(fleet.settings(dir.path(), "n1"), endless("n1"));
    fleet.until("begun", |world| !world.reports_of("join", join::Outcome::Progress).is_empty()).await;
    agent.kill().await;
    assert!(log(dir.path(), "n1").is_empty());
    must_be_ready(fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1")).end().await);
    assert_eq!(log(dir.path(), "n1"), ["1 join", "1 ready"]);
    assert_eq!(fleet.world().nodes.len(), 1);
}

#[tokio::test]
async fn job_completed_before_crash_is_not_rerun() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    let agent = fleet.agent(fleet.settings(dir.path(), "n1"), endless("n1"));
    fleet.until("begun", |world| !world.reports_of("join", join::Outcome::Progress).is_empty()).await;
    agent.kill().await;
    // Simulate a power loss just after kubeadm finished.
    std::fs::write(dir.path().join("n1/simulator.log"), "1 join\n").unwrap();
    must_be_ready(fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1")).end().await);
    assert_eq!(log(dir.path(), "n1"), ["1 join", "1 ready"]);
}

#[tokio::test]
async fn agent_fails_over_when_server_dies_during_job() {
    let (mut fleet, dir) = (Fleet::start(2).await, tempfile::tempdir().unwrap());
    let options = muster_agent::SimulatorOptions {
        phase: (Duration::from_millis(300), Duration::from_millis(300)),
        ..quick("n1")
    };
    let agent = fleet.agent(fleet.settings(dir.path(), "n1"), options);
    fleet.until("begun", |world| !world.reports_of("join", join::Outcome::Started).is_empty()).await;
    // The stream may be on either server. The join must complete in both cases.
    fleet.stop(0).await;
    must_be_ready(agent.end().await);
    assert_eq!(log(dir.path(), "n1"), ["1 join", "1 ready"]);
}

#[tokio::test]
async fn job_with_an_unreadable_argument_fails_without_running() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    let settings = muster_proto::job::v1::RenewalSettings { key_algorithm: Some("DSA".to_owned()), life_ms: None };
    fleet.change(|world| world.argument = Some(join::step::Argument::Renewal(settings)));
    let agent = fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1"));
    fleet.until("failed", |world| !world.reports_of("join", join::Outcome::Failed).is_empty()).await;
    let failure = fleet.world().reports_of("join", join::Outcome::Failed)[0].failure.clone().unwrap();
    assert_eq!((failure.cause.as_str(), failure.clean), ("PayloadUnreadable", true));
    assert!(failure.message.contains(r#"key_algorithm: invalid value "DSA""#), "{}", failure.message);
    assert!(log(dir.path(), "n1").is_empty());
    fleet.change(|world| (world.attempt, world.argument) = (2, None));
    must_be_ready(agent.end().await);
}

#[tokio::test]
async fn failed_join_is_reported_and_retried_in_a_new_join_attempt() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    let failure = Injection { attempt: 1, step: "join".to_owned(), cause: Cause::TokenExpired, clean: true };
    let agent = fleet.agent(fleet.settings(dir.path(), "n1"), failing("n1", failure));
    fleet.until("failed", |world| !world.reports_of("join", join::Outcome::Failed).is_empty()).await;
    {
        let world = fleet.world();
        let failure = world.reports_of("join", join::Outcome::Failed)[0].failure.clone().unwrap();
        assert_eq!((failure.cause.as_str(), failure.clean), ("TokenExpired", true));
    }
    assert!(log(dir.path(), "n1").is_empty());
    fleet.change(|world| world.attempt = 2);
    must_be_ready(agent.end().await);
    assert_eq!(log(dir.path(), "n1"), ["2 join", "2 ready"]);
}

#[tokio::test]
async fn agent_starts_no_jobs_while_the_server_has_paused_the_node() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    fleet.change(|world| world.hold = true);
    let agent = fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1"));
    // A second preflight report shows that the agent has read the instruction and adopted the
    // cluster's version.
    fleet.until("read", |world| world.nodes.values().any(|node| node.preflights.len() > 1)).await;
    assert!(fleet.world().reports.is_empty());
    fleet.change(|world| world.hold = false);
    must_be_ready(agent.end().await);
}

#[tokio::test]
async fn simulated_machine_reports_the_cluster_version_as_its_kubelet_version() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    fleet.change(|world| world.hold = true);
    let agent = fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1"));
    let has_version =
        |node: &fake::NodeRecord| node.preflights.iter().any(|report| report.kubelet_version == "v1.35.1");
    fleet.until("its version", |world| world.nodes.values().any(has_version)).await;
    agent.shutdown.cancel();
    assert_eq!(agent.end().await.unwrap(), Outcome::Stopped);
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn certificate_is_renewed_with_new_key_before_expiry() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    // 70 of the certificate's 90 minutes have passed.
    fleet.change(|world| world.certificate_age = (Duration::from_secs(70 * 60), Duration::from_secs(90 * 60)));
    let settings = Settings { once: false, ..fleet.settings(dir.path(), "n1") };
    let agent = fleet.agent(settings, quick("n1"));
    fleet
        .until("a stream with the new certificate", |world| {
            world.nodes.values().any(|node| node.generation == 2 && node.attached >= 2)
        })
        .await;
    fleet.until("joined", |world| world.ended("ready")).await;
    // The results are resent on the new stream, which proves that the agent has processed that
    // stream's welcome message.
    fleet.change(|world| world.recorded.clear());
    fleet.until("told again", |world| world.ended("join") && world.ended("ready")).await;
    agent.shutdown.cancel();
    agent.end().await.unwrap();
    let state = dir.path().join("n1");
    assert!(state.join("identity-2.key").exists() && !state.join("identity-1.key").exists());
    assert_eq!(log(dir.path(), "n1"), ["1 join", "1 ready"]);
}

#[tokio::test]
async fn agent_enrols_again_with_the_same_key_if_its_certificate_has_expired() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    fleet.change(|world| world.certificate_age = (Duration::from_secs(7200), Duration::from_secs(3600)));
    let agent = fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1"));
    fleet.until("an expired certificate", |world| !world.nodes.is_empty()).await;
    fleet.change(|world| world.certificate_age = (Duration::ZERO, Duration::from_secs(3600)));
    must_be_ready(agent.end().await);
    let world = fleet.world();
    assert_eq!(world.nodes.len(), 1, "the same key is the same machine");
    assert!(world.nodes.values().all(|node| node.generation >= 2));
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn agent_enrols_again_if_the_server_rejects_its_certificate() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    fleet.change(|world| world.stranger = true);
    let agent = fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1"));
    fleet.until("a strange certificate", |world| !world.nodes.is_empty()).await;
    let tokens_seen = fleet.world().tokens_seen;
    fleet.change(|world| world.stranger = false);
    must_be_ready(agent.end().await);
    assert_eq!(fleet.world().nodes.len(), 1);
    assert_eq!(fleet.world().tokens_seen, tokens_seen, "a token that was used up is not shown again");
}

#[tokio::test]
async fn other_jobs_run_while_the_join_waits_for_the_node_to_become_ready() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    fleet.change(|world| {
        world.steps.push(("job-1", JobKind::ReconcileControlPlane, true));
        world.steps.push(("job-2", JobKind::ReconcileControlPlane, true));
    });
    must_be_ready(fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1")).end().await);
    let mut log = log(dir.path(), "n1");
    log.sort();
    assert_eq!(log, ["1 job-1", "1 job-2", "1 join", "1 ready"]);
}

#[tokio::test]
async fn payload_secrets_do_not_leak_to_disk_or_server() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    must_be_ready(fleet.agent(fleet.settings(dir.path(), "n1"), quick("n1")).end().await);
    for path in files(&dir.path().join("n1")) {
        let bytes = std::fs::read(&path).unwrap();
        let found = bytes.windows(SECRET.len()).any(|window| window == SECRET.as_bytes());
        assert!(!found, "{}", path.display());
    }
    let world = fleet.world();
    assert!(!world.lines.concat().contains(SECRET) && !format!("{:?}", world.reports).contains(SECRET));
}

fn files(dir: &Path) -> Vec<std::path::PathBuf> {
    std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect()
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn superseded_machine_stops_but_not_after_it_has_joined_again() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    let agent = fleet.agent(Settings { once: false, ..fleet.settings(dir.path(), "n1") }, quick("n1"));
    fleet.until("joined", |world| world.ended("ready")).await;
    fleet.change(|world| world.superseded = world.nodes.keys().next().cloned());
    // The simulator logs one reset for each new node ID, and one for each stop. A removed machine
    // sends 2 enrolment requests, and repeats the idempotent stop for each.
    for resets in [3, 4] {
        fleet.change(fake::World::remove_nodes);
        fleet.until("joined again", |world| world.ended("ready")).await;
        assert_eq!(log(dir.path(), "n1").iter().filter(|line| *line == "reset").count(), resets);
    }
    agent.shutdown.cancel();
    agent.end().await.unwrap();
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn removed_and_reapproved_machine_must_reset_and_rejoin() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    let machine = Arc::new(MachineInMemory::default());
    let settings = Settings { once: false, ..fleet.settings(dir.path(), "n1") };
    let agent = fleet.agent_on(settings.clone(), machine.clone());
    fleet.until("joined", |world| world.ended("join") && world.ended("ready")).await;
    assert_eq!(machine.joins(), 1);

    // A real server puts a machine with a fatal finding on hold.
    fleet.change(|world| {
        world.hold = true;
        world.remove_nodes();
    });
    let is_held = |node: &fake::NodeRecord| {
        let findings = node.preflights.iter().flat_map(|report| &report.findings);
        findings.filter(|finding| finding.fatal).any(|finding| finding.message.contains("`kubeadm reset -f`"))
    };
    fleet.until("what has to be cleaned", |world| world.nodes.values().any(is_held)).await;
    assert!(!fleet.world().ended("join"), "the join of the node that was removed counts for the new one");
    machine.reset();
    fleet.change(|world| world.hold = false);
    fleet.until("joined again", |world| world.ended("join") && world.ended("ready")).await;
    assert_eq!(machine.joins(), 2);
    agent.shutdown.cancel();
    agent.end().await.unwrap();
}

#[tokio::test]
async fn manual_reset_of_a_joined_machine_is_reported_as_a_preflight_finding() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    let machine = Arc::new(MachineInMemory::default());
    let settings = fleet.settings(dir.path(), "n1");
    must_be_ready(fleet.agent_on(settings.clone(), machine.clone()).end().await);
    machine.reset();
    let agent = fleet.agent_on(Settings { once: false, ..settings }, machine.clone());
    let is_reported = |node: &fake::NodeRecord| {
        node.preflights.iter().any(|report| report.findings.iter().any(|finding| finding.check == "WasReset"))
    };
    fleet.until("the finding", |world| world.nodes.values().any(is_reported)).await;
    assert_eq!(machine.joins(), 1, "a manually reset machine must not rejoin automatically");
    agent.shutdown.cancel();
    agent.end().await.unwrap();
}

#[tokio::test]
async fn simulated_agent_reports_the_faults_that_are_currently_injected() {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    let (faults, versions) = (dir.path().join("faults"), Some(dir.path().join("versions")));
    std::fs::write(&faults, " OldEtcd=n1\n\nDnsDown ").unwrap();
    fleet.change(|world| world.steps.push(("job-1", JobKind::UpgradeEtcd, false)));
    let options = muster_agent::SimulatorOptions { faults: Some(faults.clone()), versions, ..quick("n1") };
    let agent = fleet.agent(fleet.settings(dir.path(), "n1"), options);
    let reported = |world: &fake::World| Some(world.nodes.values().next()?.preflights.last()?.simulated_faults.clone());
    fleet.until("the faults", |world| reported(world).as_deref() == Some("OldEtcd=n1 DnsDown")).await;
    assert_eq!(fleet.world().nodes.values().next().unwrap().preflights[0].simulated_faults, "", "before the join");
    std::fs::write(&faults, "OldEtcd=n1 Approves").unwrap();
    fleet.until("the change", |world| reported(world).as_deref() == Some("OldEtcd=n1 Approves")).await;
    fleet.change(|world| world.steps[2].2 = true);
    must_be_ready(agent.end().await);
    assert_eq!(reported(&fleet.world()).unwrap(), "Approves");
}
