//! Tests for image removal after a reboot. `tests/lab/matrix.sh` covers a power loss with real
//! containerd.

use super::*;

const PRELOADED: &str = "k8s/etcd:1";
const PULLED: &str = "k8s/kube-apiserver:1";
const WORKLOAD: &str = "other/app:1";

fn reporter() -> JobReporter {
    JobReporter::new(Key { attempt: 1, step: "step".to_owned() }, mpsc::channel(1).0)
}

/// Returns the images that the next attempt finds. `end` is the outcome of the step, if it ended before the reboot.
async fn images_after(end: Option<bool>, next_boot: &str, resumed: Option<bool>) -> Vec<String> {
    let host = Arc::new(FakeHost { images: Mutex::new(Some(vec![PRELOADED.to_owned()])), ..FakeHost::default() });
    let boot = |id: &str| host.write_atomic("/proc/sys/kernel/random/boot_id", 0, id.as_bytes()).unwrap();
    let (kubeadm, reporter) = (Kubeadm::new(host.clone()), reporter());
    let (pulls, will_fetch) = (kubeadm.image_pulls().await, |image: &str| image.starts_with("k8s/"));
    boot("first");
    pulls.begin(will_fetch, &reporter).await;
    host.images.lock().unwrap().as_mut().unwrap().extend([PULLED, WORKLOAD].map(str::to_owned));
    if let Some(has_succeeded) = end {
        pulls.end(has_succeeded).await;
    }
    boot(next_boot);
    if let Some(has_succeeded) = resumed {
        pulls.end(has_succeeded).await;
    }
    pulls.begin(will_fetch, &reporter).await;
    host.images("").await.unwrap()
}

#[tokio::test]
async fn newly_pulled_images_are_removed_if_the_machine_rebooted_before_they_were_synced_to_disk() {
    assert_eq!(images_after(None, "second", None).await, [PRELOADED, WORKLOAD]);
    assert_eq!(images_after(None, "second", Some(false)).await, [PRELOADED, WORKLOAD]);
}

#[tokio::test]
async fn pulled_images_are_kept_if_they_were_synced_to_disk_or_the_machine_did_not_reboot() {
    for (end, next_boot, resumed) in [
        (Some(true), "second", None),
        (Some(false), "second", None),
        (None, "second", Some(true)),
        (None, "first", None),
    ] {
        assert_eq!(images_after(end, next_boot, resumed).await, [PRELOADED, PULLED, WORKLOAD]);
    }
}

#[tokio::test]
async fn existing_images_are_kept_after_a_reboot_if_the_runtime_was_unreachable_before_it() {
    let host = Arc::new(FakeHost::default());
    let (kubeadm, reporter) = (Kubeadm::new(host.clone()), reporter());
    kubeadm.image_pulls().await.begin(|_| true, &reporter).await;
    host.write_atomic("/proc/sys/kernel/random/boot_id", 0, b"second").unwrap();
    *host.images.lock().unwrap() = Some(vec![PRELOADED.to_owned()]);
    kubeadm.image_pulls().await.begin(|_| true, &reporter).await;
    assert_eq!(host.images("").await.unwrap(), [PRELOADED]);
}
