//! Tests for downloads, the package repository of the cluster file, and the `check-update` job.

use muster_model::release::repository::{PackageRepository, SigningKey};

use super::*;
use crate::jobs::update::binaries;

#[tokio::test(start_paused = true)]
async fn endless_download_stops_at_size_or_disk_limit() {
    for (name, disk_mib, words, mib_max) in [
        ("kubeadm", 100_000, "larger than 512 MiB", 528),
        ("a.tar", 100_000, "larger than 4096 MiB", 4112),
        ("a.tar", 1000, "less than 100 MiB free", 916),
    ] {
        let (host, mut target) = mk_machine(false);
        host.world().disk_bytes = Some(disk_mib << 20);
        target.files = vec![mk_file(name, "endless")];
        let failure = execute(&host, PrepareUpdate, &target).await.unwrap_err();
        assert!(failure.message.contains(words), "{failure:?}");
        assert!(host.world().download_bytes <= mib_max << 20 && !host.exists(binaries::PARTIAL));
    }
}

#[tokio::test(start_paused = true)]
async fn preparing_images_pulls_kube_proxy_and_finds_that_the_kubelet_is_unavailable() {
    let (host, mut target) = mk_machine(false);
    execute(&host, JobKind::PrepareImages, &target).await.unwrap();
    assert!(!calls(&host, &["PULL r/kube-proxy"]).is_empty() && !host.exists(binaries::KUBELET.staged));
    target.files = vec![mk_file("kubeadm", NEW)];
    let failure = execute(&host, JobKind::PrepareImages, &target).await.unwrap_err();
    assert!(failure.message.contains("have no kubelet"), "{failure:?}");
}

#[tokio::test(start_paused = true)]
async fn partial_download_is_deleted_at_startup() {
    let (host, _) = mk_machine(false);
    host.world().write(binaries::PARTIAL, "half");
    take_over(host.as_ref()).await;
    assert!(!host.exists(binaries::PARTIAL));
}

#[tokio::test(start_paused = true)]
async fn preparing_an_upgrade_fails_if_a_required_image_is_for_another_architecture() {
    let (host, mut target) = mk_machine(false);
    host.world().foreign_images.insert("r/pause:3".to_owned());
    let failure = execute(&host, PrepareUpdate, &target).await.unwrap_err();
    assert!(failure.message.contains("r/pause:3 is for s390x"), "{failure:?}");
    target.files = vec![mk_file("a.tar", "pause:3")];
    execute(&host, PrepareUpdate, &target).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn worker_without_a_dns_pod_loads_coredns_from_an_image_archive_instead_of_pulling_it() {
    let (host, mut target) = mk_machine(false);
    target.excluded.clear();
    target.files = vec![mk_file("a.tar", "pause:3"), mk_file("b.tar", "kube-proxy:1"), mk_file("c.tar", "coredns:1")];
    execute(&host, PrepareUpdate, &target).await.unwrap();
    assert!(host.world().images.contains("r/coredns:1") && calls(&host, &["PULL"]).is_empty());
}

#[tokio::test(start_paused = true)]
async fn missing_coredns_image_is_tolerated_only_on_an_imported_worker_without_a_dns_pod() {
    for (imported, has_pod, succeeds) in [(false, false, false), (true, true, false), (true, false, true)] {
        let (host, target) = mk_machine(false);
        host.world().refusal = Some(("PULL r/coredns", "not found"));
        if has_pod {
            host.world().write("/var/log/pods/kube-system_coredns-a_1/0.log", "");
        }
        let target = Target { excluded: Vec::new(), imported, ..target };
        assert_eq!(execute(&host, PrepareUpdate, &target).await.is_ok(), succeeds, "{imported} {has_pod}");
    }
}

#[tokio::test(start_paused = true)]
async fn apt_uses_the_configured_package_repository_only_if_its_signing_key_has_the_expected_digest() {
    let (host, mut target) = mk_machine(false);
    let (url, sha256) = (mk_file("key", "key").url, mk_file("key", scripted::SIGNING_KEY).sha256);
    let repository = |url: String| PackageRepository {
        url: "http://packages/v{minor}/{format}/".to_owned(),
        signing_key: Some(SigningKey { url, sha256: sha256.clone() }),
    };
    target.package_repository = Some(repository(format!("{url}x")));
    let failure = execute(&host, PrepareUpdate, &target).await.unwrap_err();
    assert!(failure.message.contains("has the SHA-256") && calls(&host, &["apt-get"]).is_empty(), "{failure:?}");
    target.package_repository = Some(repository(url));
    execute(&host, PrepareUpdate, &target).await.unwrap();
    assert_eq!(
        host.world().file("/var/cache/muster-packages/muster.list"),
        "deb [signed-by=/var/cache/muster-packages/key.gpg] http://packages/v1.34/deb/ /\n"
    );
    assert!(calls(&host, &["apt-get", "apt-cache"]).iter().all(|call| call.contains("muster.list")));
    assert!(!host.world().files.keys().any(|path| path.starts_with("/etc/apt")));
}

#[tokio::test(start_paused = true)]
async fn update_check_reports_all_problems_at_once_and_changes_nothing() {
    let (host, mut target) = mk_machine(false);
    let before = host.world().files.clone();
    execute(&host, JobKind::CheckUpdate, &target).await.unwrap();

    target.version = "v1.35.0".to_owned();
    let failure = execute(&host, JobKind::CheckUpdate, &target).await.unwrap_err();
    assert!(failure.message.contains("error: apt has no kubeadm 1.35.0"), "{failure:?}");

    target.files = vec![mk_file("kubeadm", "present"), mk_file("a.tar", "gone")];
    host.world().refusal = Some(("files/gone", "curl: (22) The requested URL returned error: 404"));
    host.world().disk_bytes = Some(100 << 20);
    let failure = execute(&host, JobKind::CheckUpdate, &target).await.unwrap_err();
    for words in ["have no kubelet", "a.tar cannot be fetched", "need 210 MiB free", "cgroup-v1: "] {
        assert!(failure.message.contains(words), "{words}: {failure:?}");
    }
    assert_eq!(host.world().files, before);
    assert!(calls(&host, &["PULL", "--download-only"]).is_empty());
}
