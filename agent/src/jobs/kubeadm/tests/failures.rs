//! Tests for the messages and cleanup of failed attempts.

use std::os::unix::fs::{PermissionsExt as _, symlink};

use zeroize::Zeroizing;

use super::*;
use crate::instruction::{JobKind, Key, Mode, Payload, PayloadFile};
use crate::jobs::{Job, JobEvent, JobReporter};
use crate::report::{Failure, JobResult, MESSAGE_BYTES_MAX};

const SECRET: &str = "hunter2-hunter2";
const UNHEALTHY: &str =
    "error: error execution phase wait-control-plane: failed while waiting for the kubelet to start";

/// Runs a job and returns its outcome and the log lines sent to the server.
pub(super) async fn run(host: &Arc<TestHost>, requirements: &Requirements, kind: JobKind) -> (JobResult, Vec<String>) {
    run_with_argument(host, requirements, kind, JobArgument::None).await
}

pub(super) async fn run_with_argument(
    host: &Arc<TestHost>,
    requirements: &Requirements,
    kind: JobKind,
    argument: JobArgument,
) -> (JobResult, Vec<String>) {
    let config = "/run/muster/init.yaml";
    let file = |path: &str| {
        let content = Zeroizing::new(b"kind: OfMuster".to_vec());
        PayloadFile { path: path.to_owned(), mode: 0o600, content, transient: false }
    };
    let payload = Payload {
        files: [config, "/etc/kubernetes/pki/ca.key", "/etc/kubernetes/pki/sa.pub"].map(file).into(),
        config_path: Some(config.to_owned()),
        scrub: vec![Zeroizing::new(SECRET.to_owned())],
        ..Payload::default()
    };
    run_with(host, requirements, kind, payload, argument).await
}

pub(super) async fn run_with(
    host: &Arc<TestHost>,
    requirements: &Requirements,
    kind: JobKind,
    payload: Payload,
    argument: JobArgument,
) -> (JobResult, Vec<String>) {
    let job = Job {
        key: Key { attempt: 1, step: "step".to_owned() },
        kind,
        mode: Mode::Fresh,
        node_name: "n1".to_owned(),
        kubernetes_version: String::new(),
        payload,
        argument,
        config_path: None,
        limit: None,
        state_dir: PathBuf::from("/nowhere"),
        stop: tokio_util::sync::CancellationToken::new(),
    };
    let (events_tx, mut events_rx) = tokio::sync::mpsc::channel(1024);
    let reporter = JobReporter::new(job.key.clone(), events_tx);
    let outcome = host.kubeadm(requirements).execute(job, &reporter).await;
    let events_tx = std::iter::from_fn(|| events_rx.try_recv().ok());
    (
        outcome,
        events_tx
            .filter_map(|events_tx| if let JobEvent::Line(_, line) = events_tx { Some(line) } else { None })
            .collect(),
    )
}

/// Creates a host on which kubeadm writes its files and then fails. Its reset empties the same
/// directories as kubeadm 1.33 and 1.34.
pub(super) fn failing() -> Arc<TestHost> {
    let host = TestHost::new();
    for start in ["kubeadm init --config", "kubeadm join --config"] {
        host.stub_with(start, |host, _| {
            let pki =
                ["apiserver.key", "etcd/ca.crt", "etcd/peer.key"].map(|name| format!("/etc/kubernetes/pki/{name}"));
            let others =
                ["/etc/kubernetes/manifests/kube-apiserver.yaml", "/var/lib/kubelet/config.yaml"].map(str::to_owned);
            pki.iter().chain(&others).for_each(|path| host.write(path, "kubeadm's"));
            (1, UNHEALTHY.to_owned())
        });
    }
    host.stub_with("kubeadm reset", |host, line| {
        let of_etcd = (!line.contains("remove-etcd-member")).then_some("/var/lib/etcd");
        for dir in ["/etc/kubernetes/manifests", "/etc/kubernetes/pki", "/var/lib/kubelet"].into_iter().chain(of_etcd) {
            host.entries(dir)
                .unwrap()
                .iter()
                .for_each(|entry| host.remove_all(&format!("{dir}/{}", entry.name)).unwrap());
        }
        (0, String::new())
    });
    host
}

pub(super) async fn fail(host: &Arc<TestHost>) -> (Failure, Vec<String>) {
    let (JobResult::Failed(failure), lines) = run(host, &control_plane(), JobKind::Init).await else {
        panic!("it worked")
    };
    assert!(failure.clean, "{failure:?} {lines:#?}");
    (failure, lines)
}

/// Lists every file and symlink on the host, with mode, size and target.
fn listing(host: &TestHost) -> Vec<String> {
    let arguments = ["(", "-type", "f", "-o", "-type", "l", ")", "-printf", "%P %m %s %l\\n"];
    let found = std::process::Command::new("find").arg(host.root.path()).args(arguments).output().unwrap();
    let mut lines: Vec<String> = String::from_utf8(found.stdout).unwrap().lines().map(str::to_owned).collect();
    lines.sort_unstable();
    lines
}

#[tokio::test]
async fn files_that_existed_before_a_failed_join_are_restored_after_the_reset() {
    let host = failing();
    let own = ["/etc/kubernetes/pki/oidc-ca.crt", "/etc/kubernetes/pki/encryption.yaml"];
    own.iter().for_each(|path| host.write(path, "the image's"));
    for _ in 0..3 {
        fail(&host).await;
        assert_eq!(own.map(|path| host.text(path)), ["the image's"; 2]);
        assert!(!host.exists("/etc/kubernetes/pki/ca.key"));
    }
}

#[tokio::test]
async fn failed_join_attempt_leaves_the_machines_files_unchanged() {
    for (kind, is_refused) in [(JobKind::Init, false), (JobKind::Init, true), (JobKind::JoinWorker, false)] {
        let host = failing();
        for path in [
            "/etc/kubernetes/pki/etcd/ca.crt",
            "/etc/kubernetes/pki/apiserver-etcd-client.key",
            "/etc/kubernetes/pki/sa.pub",
            "/etc/kubernetes/pki/webhook/deep/config.yaml",
            "/etc/kubernetes/manifests/kube-vip.yaml",
            "/etc/kubernetes/manifests/disabled/haproxy.yaml",
            "/var/lib/kubelet/config.json",
            "/var/lib/kubelet/seccomp/profiles/audit.json",
            "/var/lib/kubelet/pki/kubelet.crt",
            "/var/lib/etcd/default/data",
        ] {
            host.write(path, path);
        }
        host.write_atomic("/var/lib/kubelet/bin/provider", 0o750, &vec![0; 2 << 20]).unwrap();
        symlink("/etc/ssl/site.crt", host.at("/etc/kubernetes/pki/site.crt")).unwrap();
        let directory = host.at("/etc/kubernetes/pki/webhook");
        fs::set_permissions(&directory, fs::Permissions::from_mode(0o710)).unwrap();
        if is_refused {
            host.stub("kubeadm init --config", 1, "error: error execution phase preflight: no");
        }
        let before = listing(&host);
        let (outcome, _) = run(&host, &control_plane(), kind).await;
        assert!(matches!(outcome, JobResult::Failed(Failure { clean: true, .. })), "{outcome:?}");
        assert_eq!(listing(&host), before, "{kind:?}");
        assert_eq!(fs::metadata(directory).unwrap().permissions().mode() & 0o777, 0o710);
    }
}

#[tokio::test]
async fn reset_keeps_user_files_but_deletes_copies_of_the_clusters_keys() {
    let host = failing();
    host.stub("kubeadm init --config", 0, "");
    host.write("/etc/kubernetes/pki/oidc/ca.crt", "old");
    assert!(matches!(run(&host, &control_plane(), JobKind::Init).await.0, JobResult::Succeeded(_)));
    assert!(!host.exists("/var/lib/muster-agent-kept"));
    let preserved = ["/etc/kubernetes/pki/oidc/ca.crt", "/var/lib/kubelet/config.json"];
    let go = [
        "/etc/kubernetes/pki/ca.key.old",
        "/etc/kubernetes/pki/muster-before-renewal.json",
        "/etc/kubernetes/pki/backup/sa.key",
        "/var/lib/kubelet/cpu_manager_state",
    ];
    preserved.iter().chain(&go).for_each(|path| host.write(path, "new"));
    run(&host, &control_plane(), JobKind::Reset).await;
    assert_eq!(
        (preserved.map(|path| host.text(path)), go.map(|path| host.exists(path))),
        (["new"; 2].map(String::from), [false; 4])
    );
}

#[tokio::test]
async fn failure_message_includes_last_kubelet_error() {
    let host = failing();
    let error =
        "\"command failed\" err=\"failed to run Kubelet: kubelet is configured to not run on a host using cgroup v1\"";
    let early =
        "E1223 10:00:09.000001 1 run.go:72] \"command failed\" err=\"open /var/lib/kubelet/config.yaml: no such file\"";
    let rest = "I1223 10:00:10.000001 2 server.go:1] starting\n".repeat(40);
    let repaired = "E1223 09:00:00.000001 1 run.go:72] \"command failed\" err=\"running with swap on\"";
    // The newest entry comes first.
    let journal = format!("{rest}{early}\nE1223 10:00:00.000001 4242 run.go:72] {error}\n{repaired}");
    host.stub("journalctl -u kubelet", 0, &journal);
    let (failure, lines) = fail(&host).await;
    assert!(
        failure.message.contains(&format!("kubelet to start; log of kubelet: {error}. Fix: boot with")),
        "{failure:?}"
    );
    assert!(lines.iter().any(|line| line.contains("cgroup v1")));
}

#[tokio::test]
async fn failure_message_quotes_the_relevant_log_error_redacted_and_truncated() {
    const API: &str = "/var/log/pods/kube-system_kube-apiserver-n1_1/kube-apiserver/3.log";
    const ETCD: &str = "/var/log/pods/kube-system_etcd-n1_2/etcd/0.log";
    let noise = "E1223 10:00:00.1 1 pod_workers.go:1] \"Error syncing pod, skipping\" err=\"CrashLoopBackOff\"";
    let long = format!(
        "E1223 10:00:00.1 1 a.go:1] \"Failed to create sandbox for pod\" {} pause: no such host",
        "é".repeat(3000)
    );
    let table = [
        (API, "T stderr F Error: unknown flag: --oidc-url\n", "log of kube-apiserver: Error: unknown flag: --oidc-url"),
        (
            API,
            "T stderr F E1223 10:00:00.1 1 run.go:72] \"command failed\" err=\"open audit.yaml\"\n",
            "open audit.yaml",
        ),
        (ETCD, "T stderr F {\"level\":\"fatal\",\"error\":\"cannot assign requested address\"}\n", "cannot assign"),
        ("/var/log/pods/kube-system_vip-n1_3/kube-vip/0.log", "T stderr F level=fatal msg=\"no eth0\"", "no eth0"),
        ("/var/log/kubelet/kubelet.log", long.as_str(), "pause: no such host"),
        ("/var/log/containerd.log", "time=\"1\" level=error msg=\"RunPodSandbox: runc not found\"", "runc not found"),
        (
            API,
            "T stderr F Error: hunter2-hunter2 https://ann:pa55@proxy/a password=\"pa55\"",
            "https://[redacted]@proxy/a",
        ),
    ];
    for (path, log, reason) in table {
        let host = failing();
        host.write(path, log);
        host.write("/var/log/pods/shop_web-1_4/web/0.log", "T stderr F panic: of a user");
        if !path.contains("kubelet") {
            host.stub("journalctl -u kubelet", 0, noise);
        }
        let (failure, lines) = fail(&host).await;
        let first = failure.message.split_once("; log of").map(|(_, rest)| rest.split("; log of").next().unwrap());
        assert!(format!("log of{}", first.unwrap()).contains(reason), "{}", failure.message);
        let all = lines.concat() + &failure.message;
        assert!(!all.contains(SECRET) && !all.contains("pa55") && !all.contains("of a user"), "{all}");
        assert!(failure.message.len() < MESSAGE_BYTES_MAX / 2);
    }
}

#[tokio::test]
async fn join_is_refused_if_a_symlink_points_outside_the_host_root() {
    for link in ["/etc/kubernetes/pki", "/var/lib/kubelet"] {
        let host = failing();
        host.write("/data-disk/brought/oidc-ca.crt", "of the image");
        fs::create_dir_all(host.at(link).parent().unwrap()).unwrap();
        symlink("/data-disk/brought", host.at(link)).unwrap();
        let (outcome, _) = run(&host, &control_plane(), JobKind::Init).await;
        let JobResult::Failed(Failure { message, .. }) = outcome else { panic!("{outcome:?}") };
        assert!(message.contains(link) && message.contains("make the link relative"), "{message}");
        assert!(!host.calls.lock().unwrap().iter().any(|call| call.starts_with("kubeadm reset")));
    }
}

#[tokio::test]
async fn certificate_renewal_is_refused_while_kubeadm_is_running() {
    let host = TestHost::new();
    host.running.lock().unwrap().push("kubeadm");
    let (outcome, _) = run(&host, &control_plane(), JobKind::RenewCertificates).await;
    assert!(
        matches!(&outcome, JobResult::Failed(failure) if failure.message.contains("kubeadm is running on")),
        "{outcome:?}"
    );
}
