use muster_model::JobArgument;
use muster_model::maintenance::upgrade::Target;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::instruction::{self, Payload};
use crate::jobs::JobEvent;
use crate::session::phase::{Verdict, evaluate_evidence};

fn mk_job(dir: &Path, attempt: u32, step: &str, kind: JobKind, mode: Mode) -> Job {
    Job {
        key: Key { attempt, step: step.to_owned() },
        kind,
        mode,
        node_name: "n1".to_owned(),
        kubernetes_version: String::new(),
        payload: Payload::default(),
        argument: JobArgument::None,
        config_path: None,
        limit: None,
        state_dir: dir.to_owned(),
        stop: CancellationToken::new(),
    }
}

async fn play(options: Options, job: Job) -> (JobResult, Vec<Progress>) {
    let (events_tx, mut events_rx) = mpsc::channel(64);
    let reporter = JobReporter::new(job.key.clone(), events_tx);
    let outcome =
        Simulator::new(Options { phase: (Duration::ZERO, Duration::ZERO), ..options }).execute(job, &reporter).await;
    drop(reporter);
    let mut progress = Vec::new();
    while let Some(events_tx) = events_rx.recv().await {
        if let JobEvent::Progress(_, one, _) = events_tx {
            progress.push(one);
        }
    }
    (outcome, progress)
}

fn logged(dir: &Path) -> String {
    std::fs::read_to_string(dir.join("simulator.log")).unwrap_or_default()
}

#[tokio::test]
async fn every_job_kind_succeeds_and_logs_one_line() {
    // Snapshots need a server, so the scenario tests cover them.
    for kind in JobKind::ALL
        .iter()
        .copied()
        .filter(|kind| !matches!(kind, JobKind::TakeSnapshot | JobKind::PrepareRestore | JobKind::RunSnapshotCopy))
    {
        let dir = tempfile::tempdir().unwrap();
        let (outcome, progress) = play(Options::default(), mk_job(dir.path(), 1, "step", kind, Mode::Fresh)).await;
        assert!(matches!(outcome, JobResult::Succeeded(_)), "{kind:?}: {outcome:?}");
        assert!(!progress.is_empty(), "{kind:?}");
        let cleaned = if kind == JobKind::StopControlPlane { "reset\n" } else { "" };
        assert_eq!(logged(dir.path()), format!("{cleaned}1 step\n"), "{kind:?}");
    }
}

#[tokio::test]
async fn simulator_reports_etcd_membership_and_node_readiness_during_a_join() {
    let dir = tempfile::tempdir().unwrap();
    let options = Options { seed: "n1".to_owned(), ..Options::default() };
    let (outcome, _) = play(options.clone(), mk_job(dir.path(), 1, "etcd-join", JobKind::JoinEtcd, Mode::Fresh)).await;
    let JobResult::Succeeded(Observations { members: Some(members), .. }) = outcome else { panic!("{outcome:?}") };
    assert!(members.self_is_voter());
    let (outcome, progress) = play(options, mk_job(dir.path(), 1, "ready", JobKind::WaitReady, Mode::Fresh)).await;
    assert!(matches!(&progress[0], Progress::Node(node) if node.found && !node.ready));
    assert!(matches!(outcome, JobResult::Succeeded(Observations { node: Some(node), .. }) if node.ready));
}

#[tokio::test]
async fn injected_failure_affects_only_the_specified_step_and_join_attempt() {
    let dir = tempfile::tempdir().unwrap();
    let failure = Injection { attempt: 1, step: "join".to_owned(), cause: Cause::TokenExpired, clean: true };
    let options = Options { failures: vec![failure], ..Options::default() };
    let (outcome, _) = play(options.clone(), mk_job(dir.path(), 1, "join", JobKind::JoinWorker, Mode::Fresh)).await;
    assert!(matches!(outcome, JobResult::Failed(Failure { cause: Cause::TokenExpired, clean: true, .. })));
    assert_eq!(logged(dir.path()), "");
    let (outcome, _) = play(options, mk_job(dir.path(), 2, "join", JobKind::JoinWorker, Mode::Fresh)).await;
    assert!(matches!(outcome, JobResult::Succeeded(_)));
}

#[tokio::test]
async fn interrupted_simulated_job_is_rerun_only_if_it_had_not_completed() {
    let dir = tempfile::tempdir().unwrap();
    let simulator = Simulator::new(Options::default());
    let key = Key { attempt: 1, step: "join".to_owned() };
    assert_eq!(
        evaluate_evidence(JobKind::JoinWorker, &simulator.evidence(&key, JobKind::JoinWorker, dir.path()), false),
        Verdict::Again
    );
    play(Options::default(), mk_job(dir.path(), 1, "join", JobKind::JoinWorker, Mode::Fresh)).await;
    assert_eq!(
        evaluate_evidence(JobKind::JoinWorker, &simulator.evidence(&key, JobKind::JoinWorker, dir.path()), false),
        Verdict::Completed
    );
    let etcd = Key { attempt: 1, step: "etcd-join".to_owned() };
    assert_eq!(
        evaluate_evidence(JobKind::JoinEtcd, &simulator.evidence(&etcd, JobKind::JoinEtcd, dir.path()), false),
        Verdict::Again
    );
}

#[tokio::test]
async fn simulator_logs_a_reset_but_does_not_log_a_step_again_when_it_is_resumed() {
    let dir = tempfile::tempdir().unwrap();
    play(Options::default(), mk_job(dir.path(), 1, "join", JobKind::JoinWorker, Mode::Fresh)).await;
    play(Options::default(), mk_job(dir.path(), 1, "join", JobKind::JoinWorker, Mode::GiveUp)).await;
    play(Options::default(), mk_job(dir.path(), 1, "join", JobKind::JoinWorker, Mode::Remainder)).await;
    assert_eq!(logged(dir.path()), "1 join\n1 join reset\n");
}

#[test]
fn simulated_phase_duration_is_determined_by_the_seed_and_within_the_configured_range() {
    let options = Options { seed: "a".to_owned(), ..Options::default() };
    let key = Key { attempt: 1, step: "join".to_owned() };
    let length = Simulator::new(options.clone()).phase_duration(&key, "certs");
    assert_eq!(length, Simulator::new(options.clone()).phase_duration(&key, "certs"));
    assert!(length >= options.phase.0 && length <= options.phase.1);
    assert_ne!(length, Simulator::new(Options { seed: "b".to_owned(), ..options }).phase_duration(&key, "certs"));
}

#[tokio::test]
async fn simulator_reports_the_last_applied_kubelet_configuration_and_keeps_its_kubelet_version() {
    use muster_model::configuration::{APPLIED_PATH, CHANGE_PATH};
    use serde_json::json;

    let dir = tempfile::tempdir().unwrap();
    let options = Options { versions: Some(dir.path().join("simulator.versions")), ..Options::default() };
    let node = |generation: u64, digest: &str| json!({ "kubelet": { "generation": generation, "digest": digest } });
    for (kind, path, content, expected) in [
        (JobKind::JoinWorker, APPLIED_PATH, node(1, "a"), (1, "a")),
        (JobKind::PrepareUpdate, CHANGE_PATH, json!({ "node": node(2, "b") }), (1, "a")),
        (JobKind::UpdateKubelet, CHANGE_PATH, json!({ "node": node(2, "b") }), (2, "b")),
    ] {
        let mut job = mk_job(dir.path(), 1, "step", kind, Mode::Fresh);
        let (path, content) = (path.to_owned(), content.to_string().into_bytes().into());
        job.payload.files.push(instruction::PayloadFile { path, mode: 0o600, content, transient: false });
        let target = Target { generation: 2, version: "v1.99.0".to_owned(), ..Target::default() };
        job.argument = JobArgument::Update(Box::new(target));
        play(options.clone(), job).await;
        let report = Simulator::new(options.clone()).preflight(true, Some("v1.34.3"));
        assert_eq!((report.generation, report.kubelet_digest.as_str()), expected, "{kind:?}");
        assert_eq!(report.kubelet_version, "v1.34.3");
    }
}
