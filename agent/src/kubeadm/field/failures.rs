//! Tests for the messages and cleanup of failed attempts.

use std::os::unix::fs::{PermissionsExt as _, symlink};

use zeroize::Zeroizing;

use super::*;
use crate::executor::{Job, JobEvent, JobReporter};
use crate::instruction::{JobKind, Key, Payload, PayloadFile};
use crate::phase::Mode;
use crate::report::{Failure, JobResult, MESSAGE_BYTES_MAX};

const SECRET: &str = "hunter2-hunter2";
const UNHEALTHY: &str =
    "error: error execution phase wait-control-plane: failed while waiting for the kubelet to start";

/// Runs a job and returns its outcome and the log lines sent to the server.
pub(super) async fn run(bench: &Arc<Bench>, needs: &Requirements, kind: JobKind) -> (JobResult, Vec<String>) {
    run_with_argument(bench, needs, kind, "").await
}

pub(super) async fn run_with_argument(
    bench: &Arc<Bench>,
    needs: &Requirements,
    kind: JobKind,
    argument: &str,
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
    run_with(bench, needs, kind, payload, argument).await
}

async fn run_with(
    bench: &Arc<Bench>,
    needs: &Requirements,
    kind: JobKind,
    payload: Payload,
    argument: &str,
) -> (JobResult, Vec<String>) {
    let job = Job {
        key: Key { attempt: 1, step: "step".to_owned() },
        kind,
        mode: Mode::Fresh,
        node_name: "n1".to_owned(),
        kubernetes_version: String::new(),
        payload,
        argument: argument.to_owned(),
        config_path: None,
        limit: None,
        state_dir: PathBuf::from("/nowhere"),
        stop: tokio_util::sync::CancellationToken::new(),
    };
    let (news, mut told) = tokio::sync::mpsc::channel(1024);
    let feed = JobReporter::new(job.key.clone(), news);
    let ended = bench.kubeadm(needs).execute(job, &feed).await;
    let news = std::iter::from_fn(|| told.try_recv().ok());
    (ended, news.filter_map(|news| if let JobEvent::Line(_, line) = news { Some(line) } else { None }).collect())
}

/// Creates a host on which kubeadm writes its files and then fails. Its reset empties the same
/// directories as kubeadm 1.33 and 1.34.
pub(super) fn failing() -> Arc<Bench> {
    let bench = Bench::new();
    for start in ["kubeadm init --config", "kubeadm join --config"] {
        bench.does(start, |bench, _| {
            let pki =
                ["apiserver.key", "etcd/ca.crt", "etcd/peer.key"].map(|name| format!("/etc/kubernetes/pki/{name}"));
            let others =
                ["/etc/kubernetes/manifests/kube-apiserver.yaml", "/var/lib/kubelet/config.yaml"].map(str::to_owned);
            pki.iter().chain(&others).for_each(|path| bench.write(path, "kubeadm's"));
            (1, UNHEALTHY.to_owned())
        });
    }
    bench.does("kubeadm reset", |bench, line| {
        let of_etcd = (!line.contains("remove-etcd-member")).then_some("/var/lib/etcd");
        for dir in ["/etc/kubernetes/manifests", "/etc/kubernetes/pki", "/var/lib/kubelet"].into_iter().chain(of_etcd) {
            bench
                .entries(dir)
                .unwrap()
                .iter()
                .for_each(|entry| bench.remove_all(&format!("{dir}/{}", entry.name)).unwrap());
        }
        (0, String::new())
    });
    bench
}

pub(super) async fn fail(bench: &Arc<Bench>) -> (Failure, Vec<String>) {
    let (JobResult::Failed(failure), lines) = run(bench, &control_plane(), JobKind::Init).await else {
        panic!("it worked")
    };
    assert!(failure.clean, "{failure:?} {lines:#?}");
    (failure, lines)
}

/// Lists every file and symlink on the host, with mode, size and target.
fn listing(bench: &Bench) -> Vec<String> {
    let arguments = ["(", "-type", "f", "-o", "-type", "l", ")", "-printf", "%P %m %s %l\\n"];
    let found = std::process::Command::new("find").arg(bench.root.path()).args(arguments).output().unwrap();
    let mut lines: Vec<String> = String::from_utf8(found.stdout).unwrap().lines().map(str::to_owned).collect();
    lines.sort_unstable();
    lines
}

#[tokio::test]
async fn preexisting_files_are_restored_after_automatic_reset() {
    let bench = failing();
    let own = ["/etc/kubernetes/pki/oidc-ca.crt", "/etc/kubernetes/pki/encryption.yaml"];
    own.iter().for_each(|path| bench.write(path, "the image's"));
    for _ in 0..3 {
        fail(&bench).await;
        assert_eq!(own.map(|path| bench.text(path)), ["the image's"; 2]);
        assert!(!bench.exists("/etc/kubernetes/pki/ca.key"));
    }
}

#[tokio::test]
async fn failed_attempt_leaves_files_unchanged() {
    for (kind, is_refused) in [(JobKind::Init, false), (JobKind::Init, true), (JobKind::JoinWorker, false)] {
        let bench = failing();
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
            bench.write(path, path);
        }
        bench.lay("/var/lib/kubelet/bin/provider", 0o750, &vec![0; 2 << 20]).unwrap();
        symlink("/etc/ssl/site.crt", bench.at("/etc/kubernetes/pki/site.crt")).unwrap();
        let folder = bench.at("/etc/kubernetes/pki/webhook");
        fs::set_permissions(&folder, fs::Permissions::from_mode(0o710)).unwrap();
        if is_refused {
            bench.says("kubeadm init --config", 1, "error: error execution phase preflight: no");
        }
        let before = listing(&bench);
        let (ended, _) = run(&bench, &control_plane(), kind).await;
        assert!(matches!(ended, JobResult::Failed(Failure { clean: true, .. })), "{ended:?}");
        assert_eq!(listing(&bench), before, "{kind:?}");
        assert_eq!(fs::metadata(folder).unwrap().permissions().mode() & 0o777, 0o710);
    }
}

#[tokio::test]
async fn reset_keeps_user_files_and_deletes_cluster_key_copies() {
    let bench = failing();
    bench.says("kubeadm init --config", 0, "");
    bench.write("/etc/kubernetes/pki/oidc/ca.crt", "old");
    assert!(matches!(run(&bench, &control_plane(), JobKind::Init).await.0, JobResult::Succeeded(_)));
    assert!(!bench.exists("/var/lib/muster-agent-kept"));
    let stay = ["/etc/kubernetes/pki/oidc/ca.crt", "/var/lib/kubelet/config.json"];
    let go = [
        "/etc/kubernetes/pki/ca.key.old",
        "/etc/kubernetes/pki/muster-before-renewal.json",
        "/etc/kubernetes/pki/backup/sa.key",
        "/var/lib/kubelet/cpu_manager_state",
    ];
    stay.iter().chain(&go).for_each(|path| bench.write(path, "new"));
    run(&bench, &control_plane(), JobKind::Reset).await;
    assert_eq!(
        (stay.map(|path| bench.text(path)), go.map(|path| bench.exists(path))),
        (["new"; 2].map(String::from), [false; 4])
    );
}

#[tokio::test]
async fn failure_message_includes_last_kubelet_error() {
    let bench = failing();
    let error =
        "\"command failed\" err=\"failed to run Kubelet: kubelet is configured to not run on a host using cgroup v1\"";
    let early =
        "E1223 10:00:09.000001 1 run.go:72] \"command failed\" err=\"open /var/lib/kubelet/config.yaml: no such file\"";
    let rest = "I1223 10:00:10.000001 2 server.go:1] starting\n".repeat(40);
    bench.says("journalctl -u kubelet", 0, &format!("E1223 10:00:00.000001 4242 run.go:72] {error}\n{early}\n{rest}"));
    let (failure, lines) = fail(&bench).await;
    assert!(
        failure.message.contains(&format!("kubelet to start; log of kubelet: {error}. Fix: boot with")),
        "{failure:?}"
    );
    assert!(lines.iter().any(|line| line.contains("cgroup v1")));
}

#[tokio::test]
async fn log_excerpts_are_found_redacted_and_truncated() {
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
        let bench = failing();
        bench.write(path, log);
        bench.write("/var/log/pods/shop_web-1_4/web/0.log", "T stderr F panic: of a user");
        if !path.contains("kubelet") {
            bench.says("journalctl -u kubelet", 0, noise);
        }
        let (failure, lines) = fail(&bench).await;
        let first = failure.message.split_once("; log of").map(|(_, rest)| rest.split("; log of").next().unwrap());
        assert!(format!("log of{}", first.unwrap()).contains(reason), "{}", failure.message);
        let all = lines.concat() + &failure.message;
        assert!(!all.contains(SECRET) && !all.contains("pa55") && !all.contains("of a user"), "{all}");
        assert!(failure.message.len() < MESSAGE_BYTES_MAX / 2);
    }
}

#[tokio::test]
async fn symlink_out_of_host_root_blocks_join() {
    for link in ["/etc/kubernetes/pki", "/var/lib/kubelet"] {
        let bench = failing();
        bench.write("/data-disk/brought/oidc-ca.crt", "of the image");
        fs::create_dir_all(bench.at(link).parent().unwrap()).unwrap();
        symlink("/data-disk/brought", bench.at(link)).unwrap();
        let (ended, _) = run(&bench, &control_plane(), JobKind::Init).await;
        let JobResult::Failed(Failure { message, .. }) = ended else { panic!("{ended:?}") };
        assert!(message.contains(link) && message.contains("make the link relative"), "{message}");
        assert!(!bench.calls.lock().unwrap().iter().any(|call| call.starts_with("kubeadm reset")));
    }
}

#[tokio::test]
async fn renewal_is_refused_while_kubeadm_is_running() {
    let bench = Bench::new();
    bench.running.lock().unwrap().push("kubeadm");
    let (ended, _) = run(&bench, &control_plane(), JobKind::RenewCertificates).await;
    assert!(
        matches!(&ended, JobResult::Failed(failure) if failure.message.contains("kubeadm is running on")),
        "{ended:?}"
    );
}

#[tokio::test]
async fn adopt_requires_reachable_etcd_without_alarms() {
    let bench = Bench::new();
    for name in ["admin.conf", "kubelet.conf", "manifests/kube-apiserver.yaml", "manifests/etcd.yaml"] {
        bench.write(&format!("/etc/kubernetes/{name}"), "");
    }
    let adopt = async || Box::pin(run_with(&bench, &control_plane(), JobKind::Adopt, Payload::default(), "")).await.0;
    assert!(matches!(adopt().await, JobResult::Failed(it) if it.message.contains("does not answer")));
    bench.write("/alarms", "NOSPACE");
    assert!(matches!(adopt().await, JobResult::Failed(it) if it.message.contains("the alarm NOSPACE")));
    bench.write("/alarms", "");
    assert!(matches!(adopt().await, JobResult::Succeeded(_)));
}
