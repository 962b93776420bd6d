//! Tests for the reboot job and for detecting that a reboot is required.

use muster_model::maintenance::drain::REBOOT_REQUIRED;

use super::*;
use crate::jobs::kubeadm::caches::NeedsRestartingCache;
use crate::jobs::reboot::{finding, kernel};

/// Runs a reboot job for boot ID `b1` and stops the agent after `stop_after` seconds. Returns the
/// outcome and the number of reboot commands issued.
async fn reboot(boot_id: &str, host: &Arc<FakeHost>, stop_after: u64) -> (JobResult, usize) {
    host.write_atomic("/proc/sys/kernel/random/boot_id", 0, boot_id.as_bytes()).unwrap();
    let argument = JobArgument::Reboot { boot_id: "b1".to_owned(), undrained: None };
    let job = Job { argument, ..mk_job(JobKind::Reboot, Mode::Fresh, Payload::default()) };
    let (stop, after) = (job.stop.clone(), Duration::from_secs(stop_after));
    tokio::spawn(async move { tokio::time::timeout(after, stop.cancelled()).await.map_err(|_| stop.cancel()) });
    let outcome = execute(host, job).await.0;
    (outcome, host.calls().iter().filter(|call| call.trim().ends_with("reboot")).count())
}

#[tokio::test]
async fn reboot_without_its_argument_fails_and_runs_no_command() {
    let host = Arc::<FakeHost>::default();
    host.write_atomic("/proc/sys/kernel/random/boot_id", 0, b"b1").unwrap();
    let outcome = execute(&host, mk_job(JobKind::Reboot, Mode::Fresh, Payload::default())).await.0;
    let message = "the server sent the wrong type of argument for reboot: none";
    assert_eq!(outcome, JobResult::Failed(Failure::untouched(Cause::PayloadUnreadable, message)));
    assert!(host.calls().is_empty());
}

fn host_with_output(call: &'static str, code: i32, line: &str) -> Arc<FakeHost> {
    Arc::new(FakeHost { answers: vec![(call, code, vec![line.to_owned()])], ..FakeHost::default() })
}

fn with_node(boot_id: &str, ready: &str) -> Arc<FakeHost> {
    let node = serde_json::json!({
        "status": { "nodeInfo": { "bootID": boot_id }, "conditions": [{ "type": "Ready", "status": ready }] },
    });
    Arc::new(FakeHost { api: Some((200, node.to_string())), missing: "kubectl", ..FakeHost::default() })
}

#[track_caller]
fn assert_fails((outcome, reboots): (JobResult, usize), words: &str, expected: usize) {
    assert!(
        matches!(&outcome, JobResult::Failed(it) if it.message.contains(words)) && reboots == expected,
        "{outcome:?} {reboots}"
    );
}

#[tokio::test(start_paused = true)]
async fn reboot_job_fails_if_the_machine_does_not_reboot_when_asked() {
    assert_eq!(reboot("b1\n", &Arc::default(), 1).await, (JobResult::Stopped, 1));
    assert_fails(reboot("", &Arc::default(), 1).await, "cannot detect a reboot", 0);
    assert_fails(
        reboot("b1", &Arc::new(FakeHost { missing: "systemctl", ..FakeHost::default() }), 3600).await,
        "still running",
        1,
    );
    assert_fails(
        reboot("b1", &host_with_output("systemctl reboot", 1, "Operation inhibited"), 1).await,
        "inhibited",
        1,
    );
}

#[tokio::test(start_paused = true)]
async fn reboot_is_blocked_by_a_package_lock_an_unresponsive_etcd_or_a_disabled_kubelet() {
    let installing = FakeHost { locked: "/var/lib/dpkg/lock-frontend", ..FakeHost::default() };
    assert_fails(reboot("b1", &Arc::new(installing), 3600).await, "packages are being installed", 0);
    let alone = FakeHost { silent: vec!["cp2".to_owned()], ..FakeHost::default() };
    assert_fails(reboot("b1", &Arc::new(alone), 3600).await, "etcd on cp2 does not answer", 0);
    assert_fails(
        reboot("b1", &host_with_output("systemctl is-enabled", 1, "disabled"), 1).await,
        "systemctl enable kubelet",
        0,
    );
}

#[tokio::test(start_paused = true)]
async fn reboot_is_blocked_while_a_file_of_the_new_kernel_is_missing() {
    let (host, content) = (Arc::new(FakeHost::default()), "x".repeat(512));
    for (path, text) in [
        ("/proc/sys/kernel/osrelease", "6.1"),
        ("/boot/vmlinuz-6.1", ""),
        ("/boot/vmlinuz-6.2", ""),
        ("/boot/efi/loader/entries/debian-6.2+1.conf", "linux      /6.2/linux\ninitrd     /6.2/initrd\n"),
        ("/boot/efi/6.2/linux", &content),
    ] {
        host.write_atomic(path, 0, text.as_bytes()).unwrap();
    }
    assert_fails(reboot("b1", &host, 3600).await, "/boot/efi/6.2/initrd is missing or incomplete", 0);
    host.write_atomic("/boot/efi/6.2/initrd", 0, content.as_bytes()).unwrap();
    assert_fails(reboot("b1", &host, 3600).await, "still running", 1);
}

#[tokio::test(start_paused = true)]
async fn reboot_completes_when_node_is_ready_with_new_boot_id() {
    for (boot_id, ready) in [("b1", "True"), ("b2", "False")] {
        assert_fails(reboot("b2", &with_node(boot_id, ready), 3600).await, "not Ready", 0);
    }
    assert!(matches!(reboot("b2", &with_node("b2", "True"), 1).await, (JobResult::Succeeded(_), 0)));
}

#[tokio::test(start_paused = true)]
async fn reboot_is_not_requested_again_after_a_reboot_unless_more_packages_require_one() {
    let host = with_node("b2", "True");
    host.write_atomic("/run/reboot-required", 0, b"").unwrap();
    reboot("b2", &host, 1).await;
    assert_eq!(finding(&*host, &NeedsRestartingCache::default()).await.unwrap().check, "RebootDidNotHelp");
    host.write_atomic("/run/reboot-required.pkgs", 0, b"libc6\n").unwrap();
    assert_eq!(finding(&*host, &NeedsRestartingCache::default()).await.unwrap().check, REBOOT_REQUIRED);
}

#[tokio::test]
async fn agent_reports_which_packages_require_a_reboot() {
    let host = Arc::new(FakeHost { missing: "needs-restarting", ..FakeHost::default() });
    let kubeadm = Kubeadm::new(host.clone());
    let before = kubeadm.stamp();
    assert!(finding(&*host, &NeedsRestartingCache::default()).await.is_none());
    host.write_atomic("/run/reboot-required", 0, b"").unwrap();
    host.write_atomic("/run/reboot-required.pkgs", 0, b"libc6\n").unwrap();
    let found = finding(&*host, &NeedsRestartingCache::default()).await.unwrap();
    assert!(found.check == REBOOT_REQUIRED && !found.fatal && found.message.contains("libc6"), "{found:?}");
    assert!(kubeadm.stamp() != before && host.calls().is_empty());
}

#[tokio::test]
async fn result_of_the_needs_restarting_command_is_cached_and_its_errors_are_ignored() {
    let (host, cache) = (host_with_output("needs-restarting -r", 1, "  * kernel"), NeedsRestartingCache::default());
    for (database, calls) in [(b"1", 1), (b"1", 1), (b"2", 2)] {
        host.write_atomic("/var/lib/rpm/rpmdb.sqlite", 0, database).unwrap();
        assert!(finding(&*host, &cache).await.unwrap().message.contains("kernel"));
        assert_eq!(host.calls().len(), calls);
    }
    assert!(
        finding(
            &*host_with_output("needs-restarting", 1, "Error: rpmdb open failed"),
            &NeedsRestartingCache::default()
        )
        .await
        .is_none()
    );
}

fn host_with_files(files: &[(&str, &str)]) -> FakeHost {
    let host = FakeHost::default();
    files.iter().for_each(|(path, text)| host.write_atomic(path, 0, text.as_bytes()).unwrap());
    host
}

#[tokio::test]
async fn newer_kernel_of_the_running_flavour_requires_a_reboot_unless_it_has_failed_to_boot() {
    for (running, installed, entry, expected) in [
        ("6.12.9+deb13-amd64", "6.12.10+deb13-amd64", "+1", (true, false)),
        ("6.12.9+deb13-amd64", "6.12.10+deb13-amd64", "+0-1", (false, true)),
        ("6.12.10+deb13-amd64", "6.12.9+deb13-amd64", "", (false, false)),
        ("6.12.9+deb13-amd64", "6.12.10+deb13-rt-amd64", "", (false, false)),
        ("6.1.0-9-amd64", "6.12.9+deb12-amd64", "", (true, false)),
        ("6.8.0-45-generic", "6.8.0-101-generic", "", (true, false)),
        ("5.14.0-427.13.1.el9_4.x86_64", "5.14.0-503.11.1.el9_5.x86_64", "", (true, false)),
        ("5.14.0-427.13.1.el9_4.x86_64", "0-rescue-99ab", "", (false, false)),
    ] {
        let paths = [running, installed].map(|release| format!("/boot/vmlinuz-{release}"));
        let entry = format!("/boot/efi/loader/entries/debian-{installed}{entry}.conf");
        let files = [("/proc/sys/kernel/osrelease", running), (&paths[0], ""), (&paths[1], ""), (&entry, "")];
        let host = host_with_files(&files);
        let required = finding(&host, &NeedsRestartingCache::default()).await;
        assert_eq!((required.is_some(), kernel::failed_boot(&host).is_some()), expected, "{running} {entry}");
        host.remove(&paths[0]).unwrap();
        assert_eq!(kernel::pending(&host), None, "a container does not run the kernels in its /boot");
    }
}
