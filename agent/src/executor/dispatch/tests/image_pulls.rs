//! Tests for image removal after a reboot. `tests/lab/features/joins/matrix.sh` covers a power loss
//! with real containerd.

use super::*;
use crate::preflight::Requirements;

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

#[tokio::test]
async fn layers_of_an_unfinished_pull_are_discarded_only_after_a_reboot() {
    for (next_boot, deletions) in [("", 0), ("second", 1)] {
        let answers = vec![("ctr --address  --namespace=k8s.io leases list", 0, vec!["pull-1".to_owned()])];
        let host = Arc::new(FakeHost { images: Mutex::new(Some(Vec::new())), answers, ..FakeHost::default() });
        let kubeadm = Kubeadm::new(host.clone());
        kubeadm.image_pulls().await.begin(|_| true, &reporter()).await;
        host.write_atomic("/proc/sys/kernel/random/boot_id", 0, next_boot.as_bytes()).unwrap();
        kubeadm.image_pulls().await.begin(|_| true, &reporter()).await;
        let calls = host.calls();
        assert_eq!(calls.iter().filter(|it| it.ends_with("leases delete --sync -- pull-1")).count(), deletions);
    }
}

#[tokio::test]
async fn images_count_as_damaged_until_the_unfinished_pulls_are_discarded() {
    for (exit_code, may_be_damaged) in [(0, false), (1, true)] {
        let answers = vec![("ctr --address  --namespace=k8s.io leases list", exit_code, Vec::new())];
        let host = Arc::new(FakeHost { images: Mutex::new(Some(Vec::new())), answers, ..FakeHost::default() });
        let kubeadm = Kubeadm::new(host.clone());
        let pulls = kubeadm.image_pulls().await;
        pulls.begin(|_| true, &reporter()).await;
        host.write_atomic("/proc/sys/kernel/random/boot_id", 0, b"second").unwrap();
        pulls.begin(|_| true, &reporter()).await;
        assert_eq!(pulls.may_be_damaged(), may_be_damaged);
    }
}

/// Returns a waiting machine that has [`PRELOADED`], and whose cluster's manifests have `images`.
fn waiting_machine(images: &[&str]) -> (Arc<FakeHost>, Kubeadm) {
    let listed = [PULLED, "k8s/coredns:1", PRELOADED].map(str::to_owned).to_vec();
    let answers = vec![("kubeadm config images list", 0, listed)];
    let host =
        Arc::new(FakeHost { images: Mutex::new(Some(vec![PRELOADED.to_owned()])), answers, ..FakeHost::default() });
    let kubeadm = Kubeadm::new(host.clone());
    kubeadm.require(Some(Requirements {
        image_repository: "k8s".to_owned(),
        components: ["etcd", "kube-apiserver"].map(str::to_owned).to_vec(),
        images: images.iter().map(ToString::to_string).collect(),
        ..Requirements::default()
    }));
    (host, kubeadm)
}

#[tokio::test]
async fn waiting_machine_pulls_the_images_that_it_lacks_and_skips_those_that_fail() {
    let (host, kubeadm) = waiting_machine(&["private", WORKLOAD]);
    kubeadm.prefetch_images(CancellationToken::new()).await;
    assert_eq!(host.images("").await.unwrap(), [PRELOADED, PULLED, WORKLOAD]);
}

#[tokio::test(start_paused = true)]
async fn slow_pull_ends_when_the_join_begins() {
    let ((host, kubeadm), stop) = (waiting_machine(&["slow", "slow", WORKLOAD]), CancellationToken::new());
    let begin_join = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        stop.cancel();
    };
    tokio::join!(kubeadm.prefetch_images(stop.clone()), begin_join);
    assert_eq!(host.images("").await.unwrap(), [PRELOADED, PULLED]);
}

#[tokio::test(start_paused = true)]
async fn image_that_a_waiting_machine_pulled_just_before_a_power_loss_is_replaced() {
    let (host, kubeadm) = waiting_machine(&["slow"]);
    tokio::time::timeout(Duration::from_secs(1), kubeadm.prefetch_images(CancellationToken::new())).await.unwrap_err();
    host.write_atomic("/proc/sys/kernel/random/boot_id", 0, b"second").unwrap();
    kubeadm.prefetch_images(CancellationToken::new()).await;
    kubeadm.image_pulls().await.begin(|_| true, &reporter()).await;
    assert_eq!(host.images("").await.unwrap(), [PRELOADED]);
}

#[tokio::test]
async fn init_waits_only_for_the_images_of_static_pods() {
    const INIT: &str = "kind: InitConfiguration\nnodeRegistration:\n  name: n1\n";
    let with_policy = format!("{INIT}  imagePullPolicy: Always\n");
    for (config, first_image, is_deferred) in
        [(INIT, PULLED, true), (INIT, "private", false), (&with_policy, PULLED, false)]
    {
        let listed = [first_image, "k8s/coredns/coredns:1", "k8s/kube-proxy:1"].map(str::to_owned).to_vec();
        let answers = vec![("kubeadm config images list --config", 0, listed)];
        let host = Arc::new(FakeHost { images: Mutex::new(Some(Vec::new())), answers, ..FakeHost::default() });
        let kubeadm = Kubeadm::new(host.clone());
        kubeadm.require(waiting_machine(&[WORKLOAD]).1.requirements());
        host.write_atomic(CONFIG, 0, config.as_bytes()).unwrap();
        let job = mk_job(JobKind::Init, Mode::Fresh, mk_payload());
        let later = kubeadm.pull_for_init(&job, &kubeadm.image_pulls().await).await;
        let written = String::from_utf8(host.read(CONFIG).unwrap()).unwrap();
        if is_deferred {
            assert_eq!(later.unwrap(), ["k8s/kube-proxy:1", WORKLOAD, "k8s/coredns/coredns:1"]);
            assert_eq!(host.images("").await.unwrap(), [PULLED]);
            assert_eq!(written, "kind: InitConfiguration\nnodeRegistration:\n  imagePullPolicy: Never\n  name: n1\n");
        } else {
            assert_eq!((later, written.as_str()), (None, config));
        }
    }
}
