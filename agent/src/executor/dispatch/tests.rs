mod config_validation;
mod existing_cluster;
mod image_pulls;
mod jobs;
mod leftovers;
mod readiness;
mod reboot;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use muster_model::{Cause, JobArgument};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use super::*;
use crate::clients::etcd::EtcdError;
use crate::clients::{ClusterHost, api};
use crate::host::{self, Call, Entry, EntryKind, Exit, Host, OnLine, Output};
use crate::instruction::{Key, Mode, Payload, PayloadFile};
use crate::jobs::JobEvent;
use crate::jobs::join::seen;
use crate::report::{EtcdMember, EtcdMembers, Failure, Observations, Progress};

const CONFIG: &str = "/etc/muster/kubeadm.yaml";
const YAML: &str = "kind: JoinConfiguration\nskipPhases: [control-plane-join/mark-control-plane]\n";

/// An in-memory host with scripted command output.
#[derive(Default)]
struct FakeHost {
    files: Mutex<BTreeMap<String, Vec<u8>>>,
    calls: Mutex<Vec<String>>,
    synchronised: Mutex<Vec<String>>,
    /// The status and body of every API response; `None`: 200 with an empty object.
    api: Option<(u16, String)>,
    /// Scripted results: command-line prefix, exit code and output lines. The first match wins.
    answers: Vec<(&'static str, i32, Vec<String>)>,
    /// A file that every kubeadm command creates, except `kubeadm reset`, which deletes it.
    leaves: Option<&'static str>,
    members: Mutex<Vec<EtcdMembers>>,
    missing: &'static str,
    locked: &'static str,
    /// Unresponsive etcd members. If there are any, the local member counts as running.
    silent: Vec<String>,
    /// The static Pods that have a process.
    running: Mutex<Vec<&'static str>>,
    /// The runtime's images. `None` if the container runtime is unreachable.
    images: Mutex<Option<Vec<String>>>,
    /// The clock. Every file was written at 0.
    now_ms: u64,
}

const RESET: &str = "kubeadm reset -f --skip-phases=remove-etcd-member";
const VALIDATE: &str = "kubeadm config validate";

impl FakeHost {
    /// Returns the recorded commands, excluding `kubeadm config validate` and `journalctl`.
    fn calls(&self) -> Vec<String> {
        let calls = self.calls.lock().unwrap();
        calls.iter().filter(|call| !call.starts_with(VALIDATE) && !call.starts_with("journalctl")).cloned().collect()
    }

    fn has(&self, path: &str) -> bool {
        self.files.lock().unwrap().contains_key(path)
    }
}

#[async_trait]
impl Host for FakeHost {
    fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        self.files.lock().unwrap().get(path).cloned().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
    fn exists(&self, path: &str) -> bool {
        self.has(path)
    }
    fn is_nonempty_dir(&self, _: &str) -> bool {
        false
    }
    fn files(&self, dir: &str) -> io::Result<Vec<String>> {
        Ok(self.entries(dir)?.into_iter().filter(|it| it.kind == EntryKind::File).map(|it| it.name).collect())
    }
    fn entries(&self, dir: &str) -> io::Result<Vec<Entry>> {
        let files = self.files.lock().unwrap();
        let below = files.keys().filter_map(|path| path.strip_prefix(dir)?.strip_prefix('/'));
        let kind = |path: &str| if path.contains('/') { EntryKind::Directory } else { EntryKind::File };
        let entry = |path: &str| Entry { name: path.split('/').next().unwrap().to_owned(), kind: kind(path) };
        Ok(below.map(entry).collect())
    }
    async fn answers(&self, _: &str) -> bool {
        false
    }
    fn write_atomic(&self, path: &str, _: u32, content: &[u8]) -> io::Result<()> {
        self.files.lock().unwrap().insert(path.to_owned(), content.to_vec());
        Ok(())
    }
    fn sync_dirs(&self, dirs: &[&str]) -> io::Result<()> {
        self.synchronised.lock().unwrap().extend(dirs.iter().map(|dir| (*dir).to_owned()));
        Ok(())
    }
    fn remove(&self, path: &str) -> io::Result<()> {
        self.files.lock().unwrap().remove(path);
        Ok(())
    }
    async fn images(&self, _: &str) -> io::Result<Vec<String>> {
        self.images.lock().unwrap().clone().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
    async fn image_state(&self, socket: &str, image: &str) -> io::Result<host::ImageState> {
        let is_present = self.images(socket).await?.iter().any(|it| it == image);
        Ok(if is_present { host::ImageState::Present } else { host::ImageState::Absent })
    }
    /// Fails for an image named `private`, and never ends for one named `slow`.
    async fn pull_image(&self, _: &str, image: &str) -> io::Result<()> {
        match image {
            "private" => return Err(io::ErrorKind::PermissionDenied.into()),
            "slow" => std::future::pending().await,
            _ => self.images.lock().unwrap().iter_mut().for_each(|images| images.push(image.to_owned())),
        }
        Ok(())
    }
    async fn remove_image(&self, _: &str, image: &str) -> io::Result<()> {
        self.images.lock().unwrap().iter_mut().for_each(|images| images.retain(|other| other != image));
        Ok(())
    }
    fn has_program(&self, program: &str) -> bool {
        program != self.missing
    }
    fn is_locked(&self, path: &str) -> bool {
        path == self.locked
    }
    fn pod_processes(&self, names: &[&'static str]) -> Vec<host::PodProcess> {
        let running = self.running.lock().unwrap();
        let programs =
            running.iter().copied().filter(|it| names.contains(it)).chain(self.silent.iter().map(|_| "etcd"));
        programs.map(|program| host::PodProcess { program, pid: 1, started_ms: 0 }).collect()
    }
    fn end_pod_process(&self, process: &host::PodProcess, _: bool) -> io::Result<()> {
        self.running.lock().unwrap().retain(|program| *program != process.program);
        Ok(())
    }
    fn port_in_use(&self, _: u16) -> bool {
        false
    }
    fn unix_ms(&self) -> u64 {
        self.now_ms
    }
    async fn run(&self, call: Call, on_line: OnLine<'_>) -> io::Result<Output> {
        let line = format!("{} {}", call.program, call.arguments.join(" "));
        self.calls.lock().unwrap().push(line.clone());
        if let Some(path) = self.leaves {
            if line.starts_with("kubeadm reset") {
                self.files
                    .lock()
                    .unwrap()
                    .retain(|file, _| file != path && !file.starts_with("/etc/kubernetes/manifests/"));
            } else if call.program == "kubeadm" && !line.starts_with(VALIDATE) {
                self.files.lock().unwrap().insert(path.to_owned(), Vec::new());
            }
        }
        let answer = self.answers.iter().find(|(start, _, _)| line.starts_with(start));
        let (code, lines) = answer.map_or((0, Vec::new()), |(_, code, lines)| (*code, lines.clone()));
        lines.iter().for_each(|line| on_line(line));
        Ok(Output { exit: Exit::Code(Some(code)), stdout: lines.clone(), lines })
    }
    async fn end_orphans(&self) {}
}

#[async_trait]
impl ClusterHost for FakeHost {
    async fn silent_etcd_members(&self) -> Result<Vec<String>, EtcdError> {
        Ok(self.silent.clone())
    }
    async fn api_request(&self, kubeconfig: &str, request: &api::Request) -> Result<api::Response, Failure> {
        let api::Request { method, path, body } = request;
        self.calls.lock().unwrap().push(format!("{kubeconfig} {method} {path} {body}"));
        let (status, body) = self.api.clone().unwrap_or((200, "{}".to_owned()));
        Ok(api::Response { status, body: body.into() })
    }
    async fn etcd_members(&self, _: bool) -> Result<EtcdMembers, EtcdError> {
        let mut members = self.members.lock().unwrap();
        let next = if members.len() > 1 { Some(members.remove(0)) } else { members.first().cloned() };
        next.ok_or_else(|| EtcdError::Unreachable("no etcd".to_owned()))
    }
}

fn mk_members(learner: bool) -> EtcdMembers {
    let own = EtcdMember { id: "a1".to_owned(), name: "n1".to_owned(), peer_urls: Vec::new(), learner };
    EtcdMembers { members: vec![own], self_id: "a1".to_owned() }
}

fn mk_payload() -> Payload {
    let file = |path: &str, content: &str| PayloadFile {
        path: path.to_owned(),
        mode: 0o600,
        content: Zeroizing::new(content.as_bytes().to_vec()),
        transient: true,
    };
    Payload {
        files: vec![file(CONFIG, YAML), file("/etc/kubernetes/pki/ca.key", "KEY")],
        config_path: Some(CONFIG.to_owned()),
        scrub: vec![Zeroizing::new("hunter2-hunter2".to_owned())],
        ..Payload::default()
    }
}

fn mk_job(kind: JobKind, mode: Mode, payload: Payload) -> Job {
    Job {
        key: Key { attempt: 1, step: "step".to_owned() },
        kind,
        mode,
        node_name: "n1".to_owned(),
        kubernetes_version: String::new(),
        payload,
        argument: JobArgument::None,
        config_path: None,
        limit: None,
        state_dir: PathBuf::from("/nowhere"),
        stop: CancellationToken::new(),
    }
}

async fn execute(host: &Arc<FakeHost>, job: Job) -> (JobResult, Vec<String>, Vec<Progress>) {
    let (events_tx, mut events_rx) = mpsc::channel(256);
    let reporter = JobReporter::new(job.key.clone(), events_tx);
    let outcome = Kubeadm::new(host.clone()).execute(job, &reporter).await;
    drop(reporter);
    let (mut lines, mut progress) = (Vec::new(), Vec::new());
    while let Some(events_tx) = events_rx.recv().await {
        match events_tx {
            JobEvent::Line(_, line) => lines.push(line),
            JobEvent::Progress(_, one, _) => progress.push(one),
            JobEvent::Ended(..)
            | JobEvent::Probed(_)
            | JobEvent::Inspected(_)
            | JobEvent::Reconnect(_)
            | JobEvent::UpdateStaged(_) => {}
        }
    }
    (outcome, lines, progress)
}

fn failing(phase: &str, message: &str) -> (&'static str, i32, Vec<String>) {
    ("kubeadm join", 1, vec![format!("error: error execution phase {phase}: {message}")])
}

#[tokio::test]
async fn successful_join_reports_each_kubeadm_phase_and_redacts_secrets_in_the_output() {
    let lines = ["[preflight] Running pre-flight checks", "[kubelet-start] hunter2-hunter2 abcdef.0123456789abcdef"];
    let host = Arc::new(FakeHost {
        answers: vec![("kubeadm join", 0, lines.map(str::to_owned).to_vec())],
        ..FakeHost::default()
    });
    let (outcome, lines, progress) = execute(&host, mk_job(JobKind::JoinWorker, Mode::Fresh, mk_payload())).await;
    assert_eq!(outcome, JobResult::Succeeded(Observations::default()));
    assert_eq!(host.calls(), [format!("kubeadm join --config {CONFIG}")]);
    assert_eq!(host.synchronised.lock().unwrap()[1..], ["/etc/kubernetes", "/var/lib/kubelet"]);
    assert_eq!(lines[3], "[kubelet-start] [redacted] abcdef.[redacted]");
    assert_eq!(progress, ["preflight", "kubelet-start"].map(|phase| Progress::Phase(phase.to_owned())));
    assert!(host.has(CONFIG) && host.has("/etc/kubernetes/pki/ca.key"));
}

#[tokio::test]
async fn configured_skip_phases_are_merged_into_the_skip_phases_flag() {
    let host = Arc::new(FakeHost::default());
    execute(&host, mk_job(JobKind::JoinFinish, Mode::Fresh, mk_payload())).await;
    assert!(host.calls()[0].ends_with("etcd-join,control-plane-join/mark-control-plane"), "{:?}", host.calls());
}

#[tokio::test]
async fn preflight_failure_deletes_the_ca_key_but_does_not_reset_the_machine() {
    let host = Arc::new(FakeHost { answers: vec![failing("preflight", "connection refused")], ..FakeHost::default() });
    let (outcome, ..) = execute(&host, mk_job(JobKind::JoinWorker, Mode::Fresh, mk_payload())).await;
    let JobResult::Failed(failure) = outcome else { panic!("{outcome:?}") };
    assert_eq!((failure.cause, failure.clean), (Cause::ApiServerUnreachable, true));
    assert_eq!(host.calls().len(), 1);
    assert!(!host.has("/etc/kubernetes/pki/ca.key"));
}

#[tokio::test]
async fn machine_is_reset_if_the_join_fails_after_preflight() {
    let host = Arc::new(FakeHost {
        answers: vec![failing("kubelet-wait-bootstrap", "failed while waiting for TLS bootstrap: hunter2-hunter2")],
        leaves: Some("/etc/kubernetes/bootstrap-kubelet.conf"),
        ..FakeHost::default()
    });
    let (outcome, ..) = execute(&host, mk_job(JobKind::JoinWorker, Mode::Fresh, mk_payload())).await;
    let JobResult::Failed(failure) = outcome else { panic!("{outcome:?}") };
    assert_eq!((failure.cause, failure.clean), (Cause::CsrNotApproved, true));
    assert!(!failure.message.contains("hunter2"));
    assert_eq!(host.calls()[1], RESET);
}

#[tokio::test]
async fn machine_is_not_reported_as_clean_after_a_failed_or_incomplete_reset() {
    let mut host = FakeHost {
        answers: vec![failing("kubelet-start", "x"), ("kubeadm reset", 1, Vec::new())],
        ..FakeHost::default()
    };
    let (outcome, ..) = execute(&Arc::new(host), mk_job(JobKind::JoinWorker, Mode::Fresh, mk_payload())).await;
    assert!(matches!(outcome, JobResult::Failed(Failure { clean: false, .. })), "{outcome:?}");
    host = FakeHost { answers: vec![failing("kubelet-start", "x")], ..FakeHost::default() };
    host.files.lock().unwrap().insert("/etc/kubernetes/admin.conf".to_owned(), Vec::new());
    let (outcome, ..) = execute(&Arc::new(host), mk_job(JobKind::JoinFinish, Mode::Fresh, mk_payload())).await;
    assert!(matches!(outcome, JobResult::Failed(Failure { clean: false, .. })), "{outcome:?}");
}

#[tokio::test]
async fn machine_is_reset_if_preflight_fails_in_the_final_join_step() {
    let host = Arc::new(FakeHost { answers: vec![failing("preflight", "x")], ..FakeHost::default() });
    execute(&host, mk_job(JobKind::JoinFinish, Mode::Fresh, mk_payload())).await;
    assert_eq!(host.calls().last().unwrap(), RESET);
}

#[tokio::test(start_paused = true)]
async fn etcd_join_succeeds_once_local_member_is_voter() {
    let host = FakeHost {
        members: Mutex::new(vec![mk_members(true), mk_members(true), mk_members(false)]),
        ..FakeHost::default()
    };
    host.files.lock().unwrap().insert("/etc/kubernetes/manifests/etcd.yaml".to_owned(), Vec::new());
    let (outcome, ..) = execute(&Arc::new(host), mk_job(JobKind::JoinEtcd, Mode::Fresh, mk_payload())).await;
    assert_eq!(outcome, JobResult::Succeeded(seen(mk_members(false))));
}

#[tokio::test(start_paused = true)]
async fn join_step_fails_without_a_reset_if_the_etcd_learner_is_not_promoted() {
    let host = FakeHost { members: Mutex::new(vec![mk_members(true)]), ..FakeHost::default() };
    host.files.lock().unwrap().insert("/etc/kubernetes/manifests/etcd.yaml".to_owned(), Vec::new());
    let host = Arc::new(host);
    let (outcome, ..) = execute(&host, mk_job(JobKind::JoinEtcd, Mode::Fresh, mk_payload())).await;
    assert!(
        matches!(outcome, JobResult::Failed(Failure { cause: Cause::LearnerNotInSync, clean: false, .. })),
        "{outcome:?}"
    );
    assert!(!host.calls().iter().any(|call| call == RESET));
}

#[tokio::test]
async fn later_join_step_reuses_the_kubeadm_config_written_by_an_earlier_step() {
    let host = Arc::new(FakeHost::default());
    host.write_atomic(CONFIG, 0o600, YAML.as_bytes()).unwrap();
    let job =
        Job { config_path: Some(CONFIG.to_owned()), ..mk_job(JobKind::JoinEtcd, Mode::Fresh, Payload::default()) };
    assert!(matches!(execute(&host, job).await.0, JobResult::Succeeded(_)));
    let without = mk_job(JobKind::JoinWorker, Mode::Fresh, Payload::default());
    let (outcome, ..) = execute(&Arc::new(FakeHost::default()), without).await;
    assert!(
        matches!(outcome, JobResult::Failed(Failure { cause: Cause::PayloadUnreadable, clean: true, .. })),
        "{outcome:?}"
    );
}

#[tokio::test]
async fn resumed_join_runs_only_the_remaining_kubeadm_phases() {
    let calls = async |kind, mode| {
        let host = Arc::new(FakeHost::default());
        let (outcome, ..) = execute(&host, mk_job(kind, mode, mk_payload())).await;
        (outcome, host.calls())
    };
    let (outcome, rest) = calls(JobKind::Init, Mode::Remainder).await;
    assert!(
        matches!(outcome, JobResult::Succeeded(_)) && rest.iter().all(|call| call.starts_with("kubeadm init phase "))
    );
    let (_, rest) = calls(JobKind::JoinWhole, Mode::Remainder).await;
    assert!(rest[0].contains("--skip-phases=preflight"), "{rest:?}");
    let (outcome, given_up) = calls(JobKind::JoinEtcd, Mode::GiveUp).await;
    assert!(matches!(outcome, JobResult::Failed(Failure { cause: Cause::Interrupted, clean: true, .. })));
    assert_eq!(given_up, [RESET]);
}

#[tokio::test(start_paused = true)]
async fn command_arguments_never_contain_secrets() {
    for kind in JobKind::ALL.iter().copied().filter(|kind| *kind != JobKind::WaitReady) {
        let host = Arc::new(FakeHost { members: Mutex::new(vec![mk_members(false)]), ..FakeHost::default() });
        execute(&host, mk_job(kind, Mode::Fresh, mk_payload())).await;
        assert!(
            !host.calls().iter().any(|call| call.contains("hunter2") || call.contains("KEY")),
            "{:?}",
            host.calls()
        );
    }
}

#[tokio::test(start_paused = true)]
async fn unchanged_node_status_is_reported_only_once_while_waiting_for_readiness() {
    let json = r#"{"metadata":{"uid":"u"},"status":{"conditions":[{"type":"Ready","status":"False","reason":"KubeletNotReady","message":"cni"}]}}"#;
    let host = Arc::new(FakeHost { api: Some((200, json.to_owned())), missing: "kubectl", ..FakeHost::default() });
    let job = mk_job(JobKind::WaitReady, Mode::Fresh, Payload::default());
    let limited = Job { limit: Some(Duration::from_secs(60)), ..job };
    let (outcome, _, progress) = execute(&host, limited).await;
    assert!(matches!(outcome, JobResult::Failed(Failure { cause: Cause::NotReady, .. })));
    assert_eq!(progress.len(), 1);
    assert!(host.calls().len() > 3);
    let stopped = mk_job(JobKind::WaitReady, Mode::Fresh, Payload::default());
    stopped.stop.cancel();
    assert_eq!(execute(&host, stopped).await.0, JobResult::Stopped);
}

#[tokio::test(start_paused = true)]
async fn waiting_for_node_readiness_reports_an_api_error_without_resetting_the_machine() {
    let host = Arc::new(FakeHost { api: Some((401, r#"{"message":"Unauthorized"}"#.into())), ..FakeHost::default() });
    let job = mk_job(JobKind::WaitReady, Mode::Fresh, Payload::default());
    let (outcome, lines, _) = execute(&host, Job { limit: Some(Duration::from_secs(60)), ..job }).await;
    let JobResult::Failed(failure) = outcome else { panic!("{outcome:?}") };
    assert!(failure.cause == Cause::NotReady && failure.message.contains("401: Unauthorized"), "{failure:?}");
    assert_eq!(lines.iter().filter(|line| line.contains("401: Unauthorized")).count(), 1);
    assert!(!host.calls().iter().any(|call| call == RESET));
}

#[tokio::test(start_paused = true)]
async fn kubelet_of_a_joining_control_plane_is_restarted_once_when_its_api_server_responds() {
    for (kind, status, expected) in
        [(JobKind::JoinFinish, 404, 1), (JobKind::JoinFinish, 503, 0), (JobKind::JoinWorker, 404, 0)]
    {
        let host =
            Arc::new(FakeHost { api: Some((status, r#"{"reason": "NotFound"}"#.to_owned())), ..FakeHost::default() });
        let (kubeadm, job) = (Kubeadm::new(host.clone()), mk_job(kind, Mode::Fresh, Payload::default()));
        let reporter = JobReporter::new(job.key.clone(), mpsc::channel(1).0);
        tokio::time::timeout(Duration::from_secs(10), kubeadm.end_kubelet_backoff(&job, &reporter)).await.unwrap_err();
        let calls = host.calls.lock().unwrap();
        assert_eq!(calls.iter().filter(|call| *call == "systemctl try-restart kubelet").count(), expected, "{calls:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn api_server_is_restarted_for_etcd_only_if_it_blocks_the_kubelets_volumes() {
    const VOLUME: &str = "/var/lib/kubelet/pods/1/volumes/kubernetes.io~projected/token";
    const MANIFEST: &str = "/etc/kubernetes/manifests/etcd.yaml";
    for (files, running, restarts) in [
        (&[VOLUME, MANIFEST][..], &["kube-apiserver"][..], true),
        (&[VOLUME, MANIFEST], &["kube-apiserver", "etcd"], false),
        (&[VOLUME, MANIFEST], &[], false),
        (&[VOLUME], &["kube-apiserver"], false),
        (&["/var/lib/kubelet/pods/1/etc-hosts", MANIFEST], &["kube-apiserver"], false),
    ] {
        let files = Mutex::new(files.iter().map(|path| ((*path).to_owned(), Vec::new())).collect());
        let host = Arc::new(FakeHost { files, running: Mutex::new(running.to_vec()), ..FakeHost::default() });
        let (kubeadm, job) = (Kubeadm::new(host.clone()), mk_job(JobKind::JoinEtcd, Mode::Fresh, Payload::default()));
        let reporter = JobReporter::new(job.key.clone(), mpsc::channel(1).0);
        tokio::time::timeout(Duration::from_secs(10), kubeadm.unblock_etcd_volumes(&job, &reporter)).await.unwrap_err();
        let has_ended = host.running.lock().unwrap().len() < running.len();
        assert_eq!((has_ended, host.calls() == ["systemctl try-restart kubelet"]), (restarts, restarts), "{running:?}");
    }
}
