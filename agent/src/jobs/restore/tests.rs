//! Tests of the restore jobs. Files are real, in a temporary directory. Commands are scripted, except
//! in `real_etcd`.

mod real_etcd;
mod scripted;

use std::net::IpAddr;
use std::sync::Arc;

use muster_model::configuration::APPLIED_PATH;

use super::*;
use crate::host::static_pods::{API, ETCD, SCHEDULER};
use crate::jobs::configuration;
use crate::jobs::kubeadm::change_detection::KUBELET_CONFIG;
use scripted::{CA, DATA, Snapshot, TestHost, mk_ca, mk_job, mk_reporter};

const DB: &str = "/var/lib/etcd/member/snap/db";
const REPLACED: &str = "/var/lib/muster-restore/7/replaced";
const USER_FILES: [&str; 3] =
    ["/etc/kubernetes/manifests/proxy.yaml", "/etc/kubernetes/pki/oidc.crt", "/var/lib/kubelet/config.json"];

/// Runs the part of restore `id` that `prepare-restore` runs, with `snapshot` as the download.
async fn prepare(host: &Arc<TestHost>, snapshot: &Snapshot, id: u64) -> Result<Plan, JobResult> {
    let (kubeadm, job) = (Kubeadm::new(host.clone()), mk_job(JobKind::PrepareRestore, id));
    let reporter = mk_reporter(&job);
    Box::pin(Restore::new(&kubeadm, &job, &reporter)?.prepare(async { snapshot.unpack(host, id) })).await
}

async fn stop(host: &Arc<TestHost>) -> Result<String, JobResult> {
    let reporter = mk_reporter(&mk_job(JobKind::StopControlPlane, 7));
    Box::pin(Kubeadm::new(host.clone()).stop_control_plane("7", &reporter)).await
}

/// Prepares restore 7, stops the old control plane and installs the restored one.
async fn restore(host: &Arc<TestHost>, snapshot: &Snapshot) -> Result<(), JobResult> {
    let plan = prepare(host, snapshot, 7).await?;
    let (kubeadm, job) = (Kubeadm::new(host.clone()), mk_job(JobKind::Restore, 7));
    stop(host).await?;
    Box::pin(Restore::new(&kubeadm, &job, &mk_reporter(&job))?.install(&plan)).await
}

/// Creates a machine that runs an old member of the cluster, and has files of the user.
fn old_member() -> Arc<TestHost> {
    let host = TestHost::new();
    let snapshot = Snapshot::default();
    for (path, content) in &snapshot.files {
        host.put(path, content);
    }
    host.put("/etc/kubernetes/encryption.yaml", "newer key");
    for path in [DB, "/etc/kubernetes/admin.conf", "/etc/kubernetes/pki/muster-before-update.json"] {
        host.put(path, "old");
    }
    USER_FILES.iter().for_each(|path| host.put(path, "user's"));
    host.state().processes = vec!["etcd", "kube-apiserver"];
    host
}

#[track_caller]
fn message<T>(outcome: Result<T, JobResult>) -> String {
    match outcome {
        Err(JobResult::Failed(failure)) => failure.message,
        _ => panic!("the job did not fail"),
    }
}

#[tokio::test(start_paused = true)]
async fn refused_snapshot_leaves_the_control_plane_running_and_no_secrets_on_disk() {
    type Fault = fn(&TestHost, &mut Snapshot);
    let table: [(Fault, &str); 10] = [
        (|_, snapshot| snapshot.set("/etc/kubernetes/pki/ca.crt", &mk_ca()), "snapshot is from another cluster"),
        (|host, _| host.put("/etc/kubernetes/pki/ca.crt", &mk_ca()), "machine belongs to another cluster"),
        (|_, snapshot| snapshot.etcd_version = "3.7.0", "from etcd 3.7.0"),
        (|host, _| host.state().kubelet = "v1.35.0", "install kubelet v1.34.3"),
        (|host, _| host.state().kubeadm = "v1.33.4", "install kubeadm v1.34.3"),
        (|host, _| host.state().free_bytes = 1 << 20, "has 1 MiB free"),
        (|host, _| host.state().has_images = false, "cannot be pulled"),
        (|host, _| host.state().missing = "kubelet", "kubelet is not on this machine"),
        (|host, _| host.state().missing = "ctr", "install the etcdutl"),
        (|_, snapshot| snapshot.files.retain(|path, _| !path.ends_with("etcd/ca.key")), "etcd/ca.key"),
    ];
    for (fault, expected) in table {
        let (host, mut snapshot) = (old_member(), Snapshot::default());
        fault(&host, &mut snapshot);
        let message = message(prepare(&host, &snapshot, 7).await);
        assert!(message.contains(expected), "{message}");
        assert_eq!((host.text(DB).as_str(), host.state().processes.len()), ("old", 2), "{expected}");
        assert!(host.exists(&ETCD.manifest()) && !host.exists("/var/lib/muster-restore/7/snapshot"), "{expected}");
        assert_eq!(host.entries("/var/lib/etcd").unwrap().len(), 1, "{expected}");
    }
}

#[tokio::test(start_paused = true)]
async fn stopped_control_plane_is_moved_aside_and_leaves_a_clean_machine() {
    for is_mount_point in [false, true] {
        let host = old_member();
        host.state().is_data_dir_mounted = is_mount_point;
        let kubeadm = Kubeadm::new(host.clone());
        let summary = stop(&host).await.unwrap();
        assert!(summary.contains(REPLACED), "{summary}");
        assert!(host.state().processes.is_empty() && !kubeadm.is_member() && !host.is_nonempty_dir("/var/lib/etcd"));
        for path in [DB, "/etc/kubernetes/admin.conf", "/etc/kubernetes/pki/muster-before-update.json"] {
            assert_eq!(host.text(&format!("{REPLACED}{path}")), "old");
        }
        assert!(USER_FILES.iter().all(|path| host.exists(path)) && !host.exists(APPLIED_PATH));
    }
}

#[tokio::test(start_paused = true)]
async fn stopped_control_plane_keeps_the_delivered_files_that_its_flags_name_except_encryption_keys() {
    let host = old_member();
    let paths = ["scheduler", "audit", "encryption", "unused"].map(|name| format!("/etc/kubernetes/{name}.yaml"));
    let [scheduler, audit, keys, _] = &paths;
    let api_flags = vec![format!("--audit-policy-file={audit}"), format!("--encryption-provider-config={keys}")];
    for (pod, flags) in [(SCHEDULER, vec![format!("--config={scheduler}")]), (API, api_flags)] {
        let mounts = serde_json::json!([{ "name": "all", "mountPath": "/etc/kubernetes" }]);
        let manifest = serde_json::json!({ "spec": {
            "containers": [{ "name": pod.name, "args": flags, "volumeMounts": mounts }],
            "volumes": [{ "name": "all", "hostPath": { "path": "/etc/kubernetes" } }],
        } });
        host.put(&pod.manifest(), &manifest.to_string());
    }
    paths.iter().for_each(|path| host.put(path, "delivered"));
    let mut applied = muster_model::configuration::NodeConfiguration::default();
    applied.control_plane.files = paths.to_vec();
    host.put(APPLIED_PATH, &serde_json::to_string(&applied).unwrap());
    stop(&host).await.unwrap();
    assert_eq!(paths.map(|path| host.exists(&path)), [true, true, false, false]);
}

#[tokio::test(start_paused = true)]
async fn data_stays_in_place_while_a_process_that_the_agent_cannot_see_holds_the_etcd_port() {
    let host = old_member();
    host.state().hidden_port = 2379;
    let message = message(stop(&host).await);
    assert!(message.contains("port 2379 is still in use"), "{message}");
    assert!(host.exists(DB) && !host.exists(&ETCD.manifest()));
}

#[tokio::test(start_paused = true)]
async fn restored_control_plane_keeps_local_changes_and_gets_the_new_name_and_address() {
    let host = TestHost::new();
    restore(&host, &Snapshot::default()).await.unwrap();
    let (api, etcd) = (host.text(&API.manifest()), host.text(&ETCD.manifest()));
    for flag in ["--advertise-address=192.0.2.12", "issuer=https://192.0.2.11:6443", "--encryption-provider-config="] {
        assert!(api.contains(flag), "{flag} in {api}");
    }
    for flag in ["--name=n2\n", "--initial-cluster=n2=https://192.0.2.12:2380\n", "--force-new-cluster=false\n"] {
        assert!(etcd.contains(flag), "{flag} in {etcd}");
    }
    assert_eq!(host.text("/etc/kubernetes/encryption.yaml"), "key");
    assert_eq!(configuration::applied(host.as_ref()).unwrap().node_name, "n2");
    assert_eq!(host.text(KUBELET_CONFIG), "kind: KubeletConfiguration\nmaxPods: 7\nresolvConf: /new\n");
    assert!(!host.exists("/var/lib/muster-restore/7/snapshot") && host.entries("/var/lib/etcd").unwrap().len() == 1);
}

#[tokio::test(start_paused = true)]
async fn repeated_jobs_never_replace_data_that_has_served_writes() {
    let (host, snapshot) = (old_member(), Snapshot::default());
    restore(&host, &snapshot).await.unwrap();
    host.put(DB, "written since");
    restore(&host, &snapshot).await.unwrap();
    assert_eq!(host.text(DB), "written since");
    assert!(host.exists(&ETCD.manifest()));
    host.remove_all("/var/lib/etcd/member").unwrap();
    assert!(message(restore(&host, &snapshot).await).contains("start a new restore"));
}

#[tokio::test(start_paused = true)]
async fn restore_resumes_after_a_crash_at_every_write() {
    let snapshot = Snapshot::default();
    for writes in 0.. {
        let host = old_member();
        host.state().is_data_dir_mounted = true;
        host.state().writes_left = Some(writes);
        let has_finished = restore(&host, &snapshot).await.is_ok();
        if host.exists(KUBELET_CONFIG) && host.exists(&ETCD.manifest()) {
            // A reboot would start etcd, so the data must be complete and match the manifest.
            let expected = if host.text(&ETCD.manifest()).contains("--name=n2") { DATA } else { "old" };
            assert_eq!(host.text(DB), expected, "after {writes} writes");
        }
        host.state().writes_left = None;
        assert_eq!(restore(&host, &snapshot).await, Ok(()), "after {writes} writes");
        assert_eq!((host.text(DB), host.text(&format!("{REPLACED}{DB}"))), (DATA.to_owned(), "old".to_owned()));
        assert_eq!(host.text(&format!("{REPLACED}/etc/kubernetes/encryption.yaml")), "newer key");
        assert_eq!(host.text("/etc/kubernetes/pki/ca.crt"), *CA);
        assert!(host.text(&API.manifest()).contains("--encryption-provider-config"), "after {writes} writes");
        if has_finished {
            break;
        }
    }
}

#[test]
fn only_the_own_address_of_the_node_is_replaced() {
    let [old, new] = ["2001:db8::1", "2001:db8::2"].map(|address| address.parse::<IpAddr>().unwrap());
    let manifest = |own: &str| {
        format!(
            "host: {own}\n- --listen-client-urls=https://[::1]:2379,https://[{own}]:2379\n- \"--bind-address\"\n- {own}\n\
             - --etcd-servers=https://[2001:db8::11]:2379\n- --api-audiences=https://[2001:db8::1]:6443\n"
        )
    };
    assert_eq!(manifests::with_address(&manifest("2001:db8::1"), old, new), manifest("2001:db8::2"));
}

#[test]
fn image_names_are_normalised_for_containerd() {
    for (image, expected) in [
        ("example.org:5000/etcd:3.6.5-0", "example.org:5000/etcd:3.6.5-0"),
        ("example.org/etcd:3.6.5-0@sha256:ab", "example.org/etcd@sha256:ab"),
        ("vendor/etcd:3", "example.org/vendor/etcd:3"),
    ] {
        assert_eq!(etcdutl::containerd_name(image, &["example.org/vendor/etcd:3".to_owned()]), expected);
    }
}
