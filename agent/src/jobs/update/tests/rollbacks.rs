//! Tests for crash loops, interrupted configuration changes and the release of Leases.

use serde_json::json;

use super::configuration_changes::{Generation, POLICY, mk_adopted, report};
use super::*;
use crate::host::static_pods::API;

#[tokio::test(start_paused = true)]
async fn crash_looping_pod_is_rolled_back_within_a_minute_and_its_own_error_is_shown_first() {
    let (host, _) = mk_adopted();
    let old_log = "/var/log/pods/kube-system_etcd-n1_a/etcd/3.log";
    host.world().write(old_log, "2027-01-01T00:00:00Z stderr F Error: database space exceeded");
    host.world().crashes_on = Some("--bad");
    let bad = Generation { files: vec![(POLICY, "one".to_owned())], ..Generation::with_flag(1, "bad", "1") };
    let started_at = Instant::now();
    let message = bad.run(&host, UpdateControlPlane).await.unwrap_err().message;
    assert!(message.starts_with("kube-apiserver is crash-looping: Error: unknown flag: --bad"), "{message}");
    assert!(message.ends_with("healthy again") && !message.contains("database space"), "{message}");
    assert!(started_at.elapsed() < Duration::from_secs(60));
    assert_eq!(host.world().crashes, 2);
    assert!(host.world().file(&API.manifest()) == mk_manifest(API.name, OLD) && !host.exists(POLICY));
    let seen = report(&host).await;
    assert_eq!((seen.generation, seen.control_plane_digest.as_str(), seen.drift.len()), (0, "", 0));
}

#[tokio::test(start_paused = true)]
async fn crashes_while_the_api_server_is_slow_to_start_are_not_a_crash_loop() {
    let (host, _) = mk_adopted();
    let ready_at = Instant::now() + Duration::from_secs(200);
    host.world().api_ready_at = Some(ready_at);
    host.world().crashes_on = Some("--needs-api");
    let cluster = json!({ "scheduler": { "extraArgs": [{ "name": "needs-api", "value": "1" }] } });
    let generation = Generation { number: 1, cluster, ..Generation::default() };
    let recovers = async {
        tokio::time::sleep_until(ready_at).await;
        host.world().crashes_on = None;
        host.world().start_kubelet();
    };
    tokio::join!(generation.run(&host, UpdateControlPlane), recovers).0.unwrap();
    assert!(host.world().crashes > 2);
}

#[tokio::test(start_paused = true)]
async fn crash_looping_kubelet_is_rolled_back_within_a_minute_and_its_error_is_shown_first() {
    let (host, _) = mk_adopted();
    host.world().crashes_on = Some("maxPods");
    let bad = Generation { number: 1, pool: json!({ "maxPods": -1 }), ..Generation::default() };
    let started_at = Instant::now();
    let message = bad.run(&host, UpdateKubelet).await.unwrap_err().message;
    assert!(message.starts_with("the kubelet is crash-looping: \"command failed\""), "{message}");
    assert!(message.ends_with("the kubelet is healthy again") && started_at.elapsed() < Duration::from_secs(60));
    assert_eq!(host.world().file(SETTINGS), "{}");
    assert!(calls(&host, &["TERM"]).is_empty());
    assert_eq!(report(&host).await.kubelet_digest, "");
}

#[tokio::test(start_paused = true)]
async fn configuration_can_be_changed_after_a_failed_upgrade_and_the_upgrade_can_then_be_retried() {
    let (host, target) = mk_adopted();
    host.world().crashes_on = Some("kube-apiserver:v1.34.3");
    execute(&host, UpdateControlPlane, &target).await.unwrap_err();
    assert!(report(&host).await.drift.is_empty());
    let fix = Generation::with_flag(1, "profiling", "false");
    fix.run(&host, UpdateControlPlane).await.unwrap();
    assert_eq!(running(&host), format!("3.6.5-0 {OLD} {OLD} {OLD}"));
    host.world().cluster = fix.cluster;
    host.world().crashes_on = None;
    execute(&host, UpdateControlPlane, &target).await.unwrap();
    assert_eq!(running(&host), format!("3.6.5-0 {NEW} {NEW} {NEW}"));
    assert!(host.world().file(&API.manifest()).contains("--profiling=false"));
}

#[tokio::test(start_paused = true)]
async fn configuration_change_is_all_or_nothing_after_a_crash_or_power_loss_at_any_point() {
    let generation = Generation::with_audit(1, "one");
    for (changes_until_crash, is_power_cut) in (0..).flat_map(|changes| [(changes, false), (changes, true)]) {
        let (host, _) = mk_adopted();
        report(&host).await;
        host.world().changes_until_crash = Some(changes_until_crash);
        drop(generation.run(&host, UpdateControlPlane).await);
        if host.world().changes_until_crash.take() != Some(0) {
            assert!(changes_until_crash > 10);
            return;
        }
        if is_power_cut {
            host.world().files.retain(|path, _| !path.starts_with("/run/"));
            host.world().running.clear();
            host.world().start_kubelet();
        }
        take_over(host.as_ref()).await;
        let at = format!("{changes_until_crash} {is_power_cut}");
        let has_flag = host.world().file(&API.manifest()).contains("audit-policy-file");
        let seen = report(&host).await;
        assert!(has_flag == host.exists(POLICY) && seen.drift.is_empty(), "{at}");
        assert!(seen.control_plane_digest != "1" || !Transaction::is_open(host.as_ref()), "{at}");
        generation.run(&host, UpdateControlPlane).await.unwrap();
        assert_eq!((report(&host).await.control_plane_digest.as_str(), host.exists(POLICY)), ("1", true), "{at}");
    }
}

#[tokio::test(start_paused = true)]
async fn leader_election_lease_is_released_only_if_a_terminated_process_on_this_machine_held_it() {
    for (holder, expected) in [("n1_abc", ""), ("n10_abc", "n10_abc")] {
        let (host, target) = mk_machine(true);
        host.world().write("/proc/sys/kernel/hostname", "n1\n");
        let spec = json!({ "holderIdentity": holder, "renewTime": "2027-01-01T00:00:00.000000Z" });
        host.world().lease = Some(json!({ "metadata": { "resourceVersion": "7" }, "spec": spec }));
        execute(&host, UpdateControlPlane, &target).await.unwrap();
        assert_eq!(host.world().lease.as_ref().unwrap()["spec"]["holderIdentity"], expected);
    }
}

#[tokio::test(start_paused = true)]
async fn restored_lease_is_released_unless_a_new_holder_has_written_it() {
    for (written, expected) in [("999", ""), ("1001", "n2_abc")] {
        let (host, _) = mk_machine(true);
        let spec = json!({ "holderIdentity": "n2_abc" });
        host.world().lease = Some(json!({ "metadata": { "resourceVersion": written }, "spec": spec }));
        crate::jobs::update::leases::release_restored(host.as_ref(), 1000).await;
        assert_eq!(host.world().lease.as_ref().unwrap()["spec"]["holderIdentity"], expected);
    }
}
