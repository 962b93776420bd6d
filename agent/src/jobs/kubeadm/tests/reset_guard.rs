//! Tests for resetting a machine with etcd data when no other member can confirm that it is safe.

use super::failures::{failing, run, run_with_argument};
use super::*;
use crate::instruction::JobKind;
use crate::report::{Failure, JobResult};

const DATABASE: &str = "/var/lib/etcd/member/snap/db";
const BACKUPS: &str = "/var/lib/muster-etcd-backup";
const OWN: &str = "https://192.0.2.12:2380";

fn member(initial_cluster: &str) -> Arc<TestHost> {
    let host = failing();
    let manifest =
        format!("- --name=n2\n- --initial-advertise-peer-urls={OWN}\n- --initial-cluster={initial_cluster}\n");
    host.write("/etc/kubernetes/manifests/etcd.yaml", &manifest);
    host.write("/etc/kubernetes/pki/ca.key", "the cluster's");
    host.write(DATABASE, "data");
    host
}

fn backed_up(host: &TestHost) -> Vec<String> {
    let backups = host.entries(BACKUPS).unwrap().into_iter().filter(|entry| entry.kind == EntryKind::Directory);
    backups.map(|entry| host.text(&format!("{BACKUPS}/{}/snap/db", entry.name))).collect()
}

#[track_caller]
fn assert_unchanged(host: &TestHost, outcome: &JobResult, reason: &str) {
    assert!(matches!(outcome, JobResult::Failed(failure) if failure.message.contains(reason)), "{outcome:?}");
    assert!(!host.calls.lock().unwrap().iter().any(|call| call.starts_with("kubeadm reset")));
    assert_eq!(host.text(DATABASE), "data");
}

#[tokio::test(start_paused = true)]
async fn etcd_member_is_not_reset_while_peers_are_unreachable() {
    for kind in [JobKind::JoinEtcd, JobKind::JoinFinish, JobKind::Reset] {
        let host = member(&format!("n1=https://192.0.2.11:2380,n2={OWN}"));
        host.stub("kubeadm join", 1, "error: error execution phase etcd-join: context deadline exceeded");
        let (outcome, _) = run(&host, &control_plane(), kind).await;
        assert_unchanged(&host, &outcome, "no other etcd member answered with a quorum (192.0.2.11:2379");
        assert!(matches!(outcome, JobResult::Failed(Failure { clean: false, .. })));
    }
}

#[tokio::test]
async fn joining_a_machine_that_is_already_a_member_leaves_its_files_untouched() {
    for kind in [JobKind::Init, JobKind::JoinPrepare, JobKind::JoinWhole, JobKind::JoinWorker] {
        let host = member(&format!("n2={OWN}"));
        let (outcome, _) = run(&host, &control_plane(), kind).await;
        assert_unchanged(&host, &outcome, "files from an earlier join");
        assert_eq!(host.text("/etc/kubernetes/pki/ca.key"), "the cluster's");
    }
}

#[tokio::test]
async fn resetting_the_last_etcd_member_requires_force_and_backs_up_its_data() {
    for is_own_disk in [false, true] {
        let host = member(&format!("n2={OWN}"));
        host.volumes.lock().unwrap().extend(is_own_disk.then(|| ("/var/lib/etcd/", Volume::default())));
        let (outcome, _) = run(&host, &control_plane(), JobKind::Reset).await;
        assert_unchanged(&host, &outcome, "`muster-agent reset --force`");
        let (outcome, _) =
            run_with_argument(&host, &control_plane(), JobKind::Reset, JobArgument::Text("uid 0".into())).await;
        assert!(matches!(&outcome, JobResult::Succeeded(seen) if seen.summary.contains(BACKUPS)), "{outcome:?}");
        assert_eq!((backed_up(&host), host.is_nonempty_dir("/var/lib/etcd")), (vec!["data".to_owned()], false));
        assert!(host.text(&format!("{BACKUPS}/audit.log")).contains("uid 0 forced a reset"));
    }
}

#[tokio::test(start_paused = true)]
async fn forced_reset_is_refused_while_kubeadm_is_running() {
    let host = member(&format!("n2={OWN}"));
    host.running.lock().unwrap().push("kubeadm");
    let (outcome, _) =
        run_with_argument(&host, &control_plane(), JobKind::Reset, JobArgument::Text("uid 0".into())).await;
    assert_unchanged(&host, &outcome, "kubeadm is still running");
}

#[tokio::test]
async fn etcd_data_is_backed_up_when_the_machine_is_reset_after_a_failed_kubeadm_init() {
    let host = failing();
    host.stub_with("kubeadm init --config", |host, _| {
        host.write(DATABASE, "data");
        (1, "error: error execution phase wait-control-plane: timed out".to_owned())
    });
    let (outcome, _) = run(&host, &control_plane(), JobKind::Init).await;
    assert!(
        matches!(&outcome, JobResult::Failed(failure) if failure.clean && failure.message.contains(BACKUPS)),
        "{outcome:?}"
    );
    assert_eq!(backed_up(&host), ["data"]);
}
