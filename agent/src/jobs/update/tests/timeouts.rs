//! Tests for jobs that exceed their timeout.

use super::configuration_changes::{Generation, POLICY, mk_adopted};
use super::*;
use crate::host::static_pods::API;

const MINUTE: Duration = Duration::from_secs(60);

fn minutes_since(started_at: Instant) -> u64 {
    started_at.elapsed().as_secs() / 60
}

#[tokio::test(start_paused = true)]
async fn hanging_download_ends_at_the_timeout_of_its_job() {
    let (host, mut target) = mk_machine(false);
    target.files = vec![mk_file("kubeadm", NEW), mk_file("kubelet", NEW)];
    host.world().slow = Some(("http://files/", MINUTE * 30));
    let started_at = Instant::now();
    let failure = execute(&host, UpdateKubelet, &target).await.unwrap_err();
    assert_eq!(failure.message, "update-kubelet exceeded its timeout of 15 min while downloading kubeadm");
    assert_eq!((failure.cause, minutes_since(started_at)), (Cause::TimedOut, 15));
}

#[tokio::test(start_paused = true)]
async fn overdue_preparation_is_cancelled_at_once_and_can_be_repeated() {
    let (host, target) = mk_machine(false);
    host.world().slow = Some(("apt-get", MINUTE * 35));
    let started_at = Instant::now();
    let failure = execute(&host, PrepareUpdate, &target).await.unwrap_err();
    assert_eq!(failure.message, "prepare-update exceeded its timeout of 60 min in phase fetch");
    assert_eq!((failure.cause, minutes_since(started_at)), (Cause::TimedOut, 60));
    host.world().slow = None;
    execute(&host, PrepareUpdate, &target).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn overdue_update_lets_the_package_manager_finish_and_starts_no_further_step() {
    let (host, target) = mk_machine(false);
    host.world().slow = Some(("--download-only", MINUTE * 20));
    let started_at = Instant::now();
    let failure = execute(&host, UpdateKubelet, &target).await.unwrap_err();
    assert_eq!(failure.message, "update-kubelet exceeded its timeout of 15 min before installing the binaries");
    assert_eq!(minutes_since(started_at), 20);
    assert_eq!(host.world().file("/usr/bin/kubeadm"), OLD);
}

#[tokio::test(start_paused = true)]
async fn overdue_update_is_rolled_back_and_the_rollback_gets_its_full_time() {
    let (host, _) = mk_adopted();
    // Each restart takes 50 minutes. The update then waits for 3, and the rollback for 4.
    host.world().slow = Some(("daemon-reload", MINUTE * 50));
    host.world().api_ready_at = Some(Instant::now() + MINUTE * 107);
    let Failure { cause, message, .. } =
        Generation::with_audit(1, "one").run(&host, UpdateControlPlane).await.unwrap_err();
    let start = "update-control-plane exceeded its timeout of 45 min while waiting for the restarted components";
    assert!(cause == Cause::TimedOut && message.starts_with(start), "{message}");
    assert!(message.ends_with("the control plane is healthy again"), "{message}");
    assert_eq!(host.world().file(&API.manifest()), mk_manifest(API.name, OLD));
    assert!(!host.exists(POLICY) && !Transaction::is_open(host.as_ref()));
}

#[tokio::test(start_paused = true)]
async fn overdue_update_succeeds_if_its_components_become_healthy_soon_after_their_restart() {
    let (host, _) = mk_adopted();
    host.world().slow = Some(("daemon-reload", MINUTE * 50));
    host.world().api_ready_at = Some(Instant::now() + MINUTE * 52);
    Generation::with_audit(1, "one").run(&host, UpdateControlPlane).await.unwrap();
    assert!(host.exists(POLICY));
}

#[tokio::test(start_paused = true)]
async fn kubelet_upgrade_succeeds_if_it_becomes_overdue_after_the_new_kubelet_has_started() {
    let (host, target) = mk_machine(false);
    execute(&host, PrepareUpdate, &target).await.unwrap();
    host.world().slow = Some(("kubelet=1.34.3-1.1", MINUTE * 20));
    let started_at = Instant::now();
    execute(&host, UpdateKubelet, &target).await.unwrap();
    assert_eq!(minutes_since(started_at), 20);
    assert_eq!(host.world().file("/packages/kubelet"), NEW);
}
