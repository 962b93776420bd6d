//! Pulls images ahead of kubeadm and the kubelet, so that a join waits for as few of them as possible.

use futures_util::{StreamExt as _, stream};
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use crate::host::{self, Call, ImageState};
use crate::jobs::Job;
use crate::jobs::kubeadm::image_pulls::ImagePulls;
use crate::jobs::kubeadm::{Kubeadm, SHORT_TIMEOUT};
use crate::preflight::Requirements;

/// The number of pulls at a time. With two, one image downloads while the other is unpacked.
const CONCURRENCY: usize = 2;

impl Kubeadm {
    /// Pulls the images that the machine lacks, until `stop` is cancelled. Only logs failures, because
    /// kubeadm and the kubelet pull whatever is still missing, and report their own errors.
    pub(crate) async fn prefetch_images(&self, stop: CancellationToken) {
        let Some(requirements) = self.requirements().filter(|it| !it.image_repository.is_empty()) else { return };
        let Some(images) = stop.run_until_cancelled(self.needed_images(&requirements, &stop)).await else { return };
        let Some(pulls) = stop.run_until_cancelled(self.image_pulls()).await else { return };
        let _guard = self.prefetching.lock().await;
        // The join replaces damaged images, and it knows of more images than this function.
        if stop.is_cancelled() || pulls.may_be_damaged() {
            return;
        }
        pulls.record_present().await;
        stop.run_until_cancelled(self.pull_missing(&pulls, images)).await;
        pulls.end(false).await;
    }

    /// Pulls the images of the static Pods for the init `job`, and keeps kubeadm from waiting for those
    /// of the add-ons, which it would pull first. Returns the images to pull while kubeadm runs.
    ///
    /// Returns `None`, and leaves all pulls and their errors to kubeadm, if a pull fails or the user
    /// has set an `imagePullPolicy`.
    pub(crate) async fn pull_for_init(&self, job: &Job, pulls: &ImagePulls<'_>) -> Option<Vec<String>> {
        let requirements = self.requirements().filter(|it| !it.image_repository.is_empty())?;
        let path = job.payload.config_path.as_ref()?;
        let config = without_pulls(str::from_utf8(&Zeroizing::new(self.host.read(path).ok()?)).ok()?)?;
        let (mut proxy, mut dns, mut static_pods) = (Vec::new(), Vec::new(), Vec::new());
        for image in self.list_images(&["--config", path], &job.stop).await {
            match image.rsplit('/').next().and_then(|name| name.split(':').next()) {
                Some("kube-proxy") => proxy.push(image),
                Some("coredns") => dns.push(image),
                _ => static_pods.push(image),
            }
        }
        if static_pods.is_empty() || !self.pull_missing(pulls, static_pods).await {
            return None;
        }
        self.host.write_atomic(path, 0o600, config.as_bytes()).ok()?;
        // CoreDNS cannot start before the network plugin.
        Some([proxy, requirements.images, dns].concat())
    }

    /// Pulls those of `images` that are absent, in order. Returns whether all are then present.
    pub(super) async fn pull_missing(&self, pulls: &ImagePulls<'_>, images: Vec<String>) -> bool {
        let pull = |image: String| async move {
            match self.host.image_state(&pulls.socket, &image).await {
                Ok(ImageState::Absent) => {}
                state => return state.is_ok_and(|state| state == ImageState::Present),
            }
            let outcome = self.host.pull_image(&pulls.socket, &image).await;
            match &outcome {
                Ok(()) => tracing::info!(image, "pulled an image in advance"),
                Err(error) => tracing::warn!(image, %error, "cannot pull an image in advance"),
            }
            outcome.is_ok()
        };
        let outcomes: Vec<bool> = stream::iter(images).map(pull).buffer_unordered(CONCURRENCY).collect().await;
        !outcomes.contains(&false)
    }

    async fn needed_images(&self, requirements: &Requirements, stop: &CancellationToken) -> Vec<String> {
        let Requirements { kubernetes_version: version, image_repository: repository, .. } = requirements;
        let flags = ["--kubernetes-version", version, "--image-repository", repository];
        let mut images = self.list_images(&flags, stop).await;
        images.retain(|image| requirements.components.iter().any(|name| image.contains(&format!("/{name}:"))));
        images.extend(requirements.images.iter().cloned());
        images
    }

    async fn list_images(&self, flags: &[&str], stop: &CancellationToken) -> Vec<String> {
        let arguments = ["config", "images", "list"].iter().chain(flags).map(ToString::to_string).collect();
        let call = Call { program: "kubeadm", arguments, stdin: None, limit: SHORT_TIMEOUT, stop: stop.child_token() };
        let output = self.host.run(call, &mut |_| {}).await.ok().filter(host::Output::succeeded);
        output.map(|output| output.stdout).unwrap_or_default()
    }
}

/// Adds `imagePullPolicy: Never`, which affects only kubeadm's preflight phase, to an init
/// configuration that the server rendered. Returns `None` if it has a policy, or predates the field.
fn without_pulls(config: &str) -> Option<Zeroizing<String>> {
    const SECTION: &str = "\nnodeRegistration:\n";
    let (before, after) = config.split_once(SECTION)?;
    let may_change = !config.contains("imagePullPolicy") && !config.contains("kubeadm.k8s.io/v1beta2");
    may_change.then(|| Zeroizing::new([before, SECTION, "  imagePullPolicy: Never\n", after].concat()))
}
