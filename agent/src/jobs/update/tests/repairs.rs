//! Tests for returning a control plane that is down to its last applied files.

use super::configuration_changes::{Generation, KEYS, mk_adopted, mk_keys, report, take_signals};
use super::*;
use crate::host::static_pods::{API, Pod, SCHEDULER};
use crate::instruction::JobKind::RepairControlPlane;

type Damage = fn(&Scripted);

/// Returns a control plane with encryption keys, whose API no longer answers, and its generation.
async fn mk_applied() -> (Arc<Scripted>, Generation) {
    let ((host, _), generation) = (mk_adopted(), Generation::with_keys(1, &["identity", "a"]));
    generation.run(&host, UpdateControlPlane).await.unwrap();
    host.world().refusal = Some(("kubeadm", "error: a repair must not render anything"));
    take_signals(&host);
    (host, generation)
}

fn edit(host: &Scripted, path: &str, from: &str, to: &str) {
    let text = host.world().file(path);
    assert!(text.contains(from), "{text}");
    host.world().write(path, &text.replacen(from, to, 1));
}

fn stop(host: &Scripted, pod: Pod) {
    host.world().running.remove(pod.name);
}

#[tokio::test(start_paused = true)]
async fn repair_restores_a_misspelt_invalid_or_missing_file_of_a_stopped_component() {
    let damages: [Damage; 4] = [
        |host| edit(host, &API.manifest(), "provider-config", "provider-confg"),
        |host| edit(host, &API.manifest(), "{", "]"),
        |host| drop(host.world().files.remove(&API.manifest())),
        |host| edit(host, KEYS, "secretbox", "secretbx"),
    ];
    for damage in damages {
        let (host, generation) = mk_applied().await;
        let files = |host: &Scripted| [API.manifest().as_str(), KEYS].map(|path| host.world().file(path));
        let before = files(&host);
        damage(&host);
        stop(&host, API);
        assert_eq!(report(&host).await.drift_error, "");
        generation.run(&host, RepairControlPlane).await.unwrap();
        assert_eq!(files(&host), before);
        assert!(host.world().running.contains_key(API.name));
        assert_eq!(take_signals(&host), ["systemctl stop kubelet"]);
    }
}

#[tokio::test(start_paused = true)]
async fn repair_leaves_the_local_changes_of_running_components() {
    let (host, generation) = mk_applied().await;
    edit(&host, &SCHEDULER.manifest(), "\"name\"", "\"command\":[\"--v=4\"],\"name\"");
    generation.run(&host, RepairControlPlane).await.unwrap();
    assert!(host.world().file(&SCHEDULER.manifest()).contains("--v=4") && take_signals(&host).is_empty());
}

#[tokio::test(start_paused = true)]
async fn repair_removes_no_key_and_returns_to_no_other_etcd_data_or_minor_version() {
    let damages: [(Damage, Pod, &str); 3] = [
        (|host| host.world().write(KEYS, &mk_keys(&["b", "identity", "a"])), API, "could no longer read"),
        (|host| edit(host, &ETCD.manifest(), "3.5.21", "3.6.5"), ETCD, "later minor version"),
        (|host| edit(host, &ETCD.manifest(), "\"name\"", "\"command\":[\"--data-dir=/new\"],\"name\""), ETCD, "/new"),
    ];
    for (damage, pod, words) in damages {
        let (host, generation) = mk_applied().await;
        damage(&host);
        stop(&host, pod);
        let failure = generation.run(&host, RepairControlPlane).await.unwrap_err();
        assert!(failure.message.contains(words) && take_signals(&host).is_empty(), "{failure:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn repair_completes_after_a_crash_or_power_loss_at_any_point() {
    for (changes, is_power_cut) in (0..).flat_map(|changes| [(changes, false), (changes, true)]) {
        let (host, generation) = mk_applied().await;
        let before = host.world().file(&API.manifest());
        edit(&host, &API.manifest(), "provider-config", "provider-confg");
        stop(&host, API);
        host.world().crashes_on = Some("provider-confg");
        host.world().changes_until_crash = Some(changes);
        drop(generation.run(&host, RepairControlPlane).await);
        if host.world().changes_until_crash.take() != Some(0) {
            assert!(changes > 3);
            return;
        }
        if is_power_cut {
            host.world().files.retain(|path, _| !path.starts_with("/run/"));
            host.world().running.clear();
            host.world().start_kubelet();
        }
        generation.run(&host, RepairControlPlane).await.unwrap();
        let world = host.world();
        assert_eq!(world.file(&API.manifest()), before, "{changes} {is_power_cut}");
        assert!(world.kubelet.is_some() && world.running.contains_key(API.name), "{changes} {is_power_cut}");
    }
}

#[tokio::test(start_paused = true)]
async fn repair_restarts_a_running_etcd_member_that_the_quorum_needs_only_if_forced() {
    let (host, generation) = mk_applied().await;
    let before = host.world().file(&ETCD.manifest());
    edit(&host, &ETCD.manifest(), "\"name\"", "\"command\":[\"--heartbeat-interval=1\"],\"name\"");
    host.world().lacks_quorum = true;
    host.world().api_ready_at = Some(tokio::time::Instant::now() + std::time::Duration::from_secs(3600));
    let failure = generation.run(&host, RepairControlPlane).await.unwrap_err();
    assert!(failure.message.contains("--allow-quorum-loss") && take_signals(&host).is_empty(), "{failure:?}");

    Generation { force: true, ..generation }.run(&host, RepairControlPlane).await.unwrap();
    assert_eq!(host.world().file(&ETCD.manifest()), before);
    assert!(take_signals(&host).contains(&"TERM etcd".to_owned()));
}
