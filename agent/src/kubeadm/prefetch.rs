//! Pulls a machine's images while it waits to join, so that its join does not wait for them.

use tokio_util::sync::CancellationToken;

use super::Kubeadm;
use super::executor::SHORT_TIMEOUT;
use crate::host::{Call, ImageState};
use crate::preflight::Requirements;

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
        let pull = async {
            for image in &images {
                if self.host.image_state(&pulls.socket, image).await.is_ok_and(|state| state == ImageState::Absent) {
                    match self.host.pull_image(&pulls.socket, image).await {
                        Ok(()) => tracing::info!(image, "pulled an image before the join"),
                        Err(error) => tracing::info!(image, %error, "cannot pull an image before the join"),
                    }
                }
            }
        };
        stop.run_until_cancelled(pull).await;
        pulls.end(false).await;
    }

    async fn needed_images(&self, requirements: &Requirements, stop: &CancellationToken) -> Vec<String> {
        let Requirements { kubernetes_version: version, image_repository: repository, .. } = requirements;
        let arguments = ["config", "images", "list", "--kubernetes-version", version, "--image-repository", repository];
        let arguments = arguments.map(str::to_owned).to_vec();
        let call = Call { program: "kubeadm", arguments, stdin: None, limit: SHORT_TIMEOUT, stop: stop.child_token() };
        let mut images = self.host.run(call, &mut |_| {}).await.map(|output| output.stdout).unwrap_or_default();
        images.retain(|image| requirements.components.iter().any(|name| image.contains(&format!("/{name}:"))));
        images.extend(requirements.images.iter().cloned());
        images
    }
}
