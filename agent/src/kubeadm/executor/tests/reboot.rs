//! Reboots, and machines that want one.

use muster_cluster::drain::REBOOT_REQUIRED;

use super::*;
use crate::kubeadm::reboot::{Asked, finding};

/// Orders a reboot of the boot `b1`, and stops the agent after that many seconds. Gives the end,
/// and how often the machine was told to reboot.
async fn reboot(boot_id: &str, host: &Arc<FakeHost>, stop_after: u64) -> (Ended, usize) {
    host.lay("/proc/sys/kernel/random/boot_id", 0, boot_id.as_bytes()).unwrap();
    let job = Job { argument: "b1".to_owned(), ..mk_job(JobKind::Reboot, Mode::Fresh, Payload::default()) };
    let (stop, after) = (job.stop.clone(), Duration::from_secs(stop_after));
    tokio::spawn(async move { tokio::time::timeout(after, stop.cancelled()).await.map_err(|_| stop.cancel()) });
    let ended = execute(host, job).await.0;
    (ended, host.calls().iter().filter(|call| call.trim().ends_with("reboot")).count())
}

fn saying(call: &'static str, code: i32, line: &str) -> Arc<FakeHost> {
    Arc::new(FakeHost { answers: vec![(call, code, vec![line.to_owned()])], ..FakeHost::default() })
}

fn with_node(boot_id: &str, ready: &str) -> Arc<FakeHost> {
    let node = serde_json::json!({
        "status": { "nodeInfo": { "bootID": boot_id }, "conditions": [{ "type": "Ready", "status": ready }] },
    });
    Arc::new(FakeHost { api: Some((200, node.to_string())), missing: "kubectl", ..FakeHost::default() })
}

#[track_caller]
fn assert_fails((ended, reboots): (Ended, usize), words: &str, expected: usize) {
    assert!(
        matches!(&ended, Ended::Failed(it) if it.message.contains(words)) && reboots == expected,
        "{ended:?} {reboots}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_machine_is_told_once_to_reboot_and_one_that_does_not_has_failed() {
    assert_eq!(reboot("b1\n", &Arc::default(), 1).await, (Ended::Stopped, 1));
    assert_fails(reboot("", &Arc::default(), 1).await, "can't be told", 0);
    assert_fails(
        reboot("b1", &Arc::new(FakeHost { missing: "systemctl", ..FakeHost::default() }), 3600).await,
        "still runs",
        1,
    );
    assert_fails(reboot("b1", &saying("systemctl reboot", 1, "Operation inhibited"), 1).await, "inhibited", 1);
}

#[tokio::test(start_paused = true)]
async fn no_machine_reboots_beside_a_package_manager_or_a_silent_member_of_etcd_or_with_a_disabled_kubelet() {
    let installing = FakeHost { locked: "/var/lib/dpkg/lock-frontend", ..FakeHost::default() };
    assert_fails(reboot("b1", &Arc::new(installing), 3600).await, "packages are being installed", 0);
    let alone = FakeHost { silent: vec!["cp2".to_owned()], ..FakeHost::default() };
    assert_fails(reboot("b1", &Arc::new(alone), 3600).await, "etcd on cp2 does not answer", 0);
    assert_fails(reboot("b1", &saying("systemctl is-enabled", 1, "disabled"), 1).await, "systemctl enable kubelet", 0);
}

#[tokio::test(start_paused = true)]
async fn a_reboot_is_over_only_when_the_kubelet_of_the_new_boot_says_ready() {
    for (boot_id, ready) in [("b1", "True"), ("b2", "False")] {
        assert_fails(reboot("b2", &with_node(boot_id, ready), 3600).await, "not Ready", 0);
    }
    assert!(matches!(reboot("b2", &with_node("b2", "True"), 1).await, (Ended::Succeeded(_), 0)));
}

#[tokio::test(start_paused = true)]
async fn a_reason_that_has_outlived_a_reboot_asks_for_no_other_until_it_changes() {
    let host = with_node("b2", "True");
    host.lay("/run/reboot-required", 0, b"").unwrap();
    reboot("b2", &host, 1).await;
    assert_eq!(finding(&*host, &Asked::default()).await.unwrap().check, "RebootDidNotHelp");
    host.lay("/run/reboot-required.pkgs", 0, b"libc6\n").unwrap();
    assert_eq!(finding(&*host, &Asked::default()).await.unwrap().check, REBOOT_REQUIRED);
}

#[tokio::test]
async fn a_file_that_asks_for_a_reboot_changes_the_stamp_and_is_reported_with_its_packages() {
    let host = Arc::new(FakeHost { missing: "needs-restarting", ..FakeHost::default() });
    let kubeadm = Kubeadm::new(host.clone());
    let before = kubeadm.stamp();
    assert!(finding(&*host, &Asked::default()).await.is_none());
    host.lay("/run/reboot-required", 0, b"").unwrap();
    host.lay("/run/reboot-required.pkgs", 0, b"libc6\n").unwrap();
    let found = finding(&*host, &Asked::default()).await.unwrap();
    assert!(found.check == REBOOT_REQUIRED && !found.fatal && found.message.contains("libc6"), "{found:?}");
    assert!(kubeadm.stamp() != before && host.calls().is_empty());
}

#[tokio::test]
async fn needs_restarting_runs_once_for_each_change_of_packages_and_its_failure_asks_for_no_reboot() {
    let (host, asked) = (saying("needs-restarting -r", 1, "  * kernel"), Asked::default());
    for (database, calls) in [(b"1", 1), (b"1", 1), (b"2", 2)] {
        host.lay("/var/lib/rpm/rpmdb.sqlite", 0, database).unwrap();
        assert!(finding(&*host, &asked).await.unwrap().message.contains("kernel"));
        assert_eq!(host.calls().len(), calls);
    }
    assert!(finding(&*saying("needs-restarting", 1, "Error: rpmdb open failed"), &Asked::default()).await.is_none());
}
