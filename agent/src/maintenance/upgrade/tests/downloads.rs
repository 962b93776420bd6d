//! Tests for oversized, partial and wrong-architecture downloads.

use super::*;
use crate::maintenance::upgrade::binaries;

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
        let failure = execute(&host, FetchBinaries, &target).await.unwrap_err();
        assert!(failure.message.contains(words), "{failure:?}");
        assert!(host.world().download_bytes <= mib_max << 20 && !host.exists(binaries::PARTIAL));
    }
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
    let failure = execute(&host, FetchBinaries, &target).await.unwrap_err();
    assert!(failure.message.contains("r/pause:3 is for s390x"), "{failure:?}");
    target.files = vec![mk_file("a.tar", "pause:3")];
    execute(&host, FetchBinaries, &target).await.unwrap();
}
