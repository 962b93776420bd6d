//! Fetches the container images of the target Kubernetes version. They are imported from
//! a bundle or user-provided archives, or pulled by the container runtime.

use muster_model::Cause;
use muster_model::drift::{Addon, foreign_installer};
use serde_json::Value;
use tokio::time::sleep;

use super::archives::is_archive;
use super::binaries::KUBEADM;
use super::{MAX_ATTEMPTS, RETRY_DELAY, Upgrade};
use crate::clients::api::{self, Request};
use crate::host::ImageState;
use crate::host::static_pods::ETCD;
use crate::jobs::configuration::render::{self, CONFIG};
use crate::jobs::{done, failed};
use crate::report::{JobResult, Observations};

/// Substrings of image names that identify the images that a worker needs. A drain can move
/// CoreDNS to any worker.
const WORKER_IMAGES: [&str; 3] = ["/pause:", "/kube-proxy", "/coredns"];

impl Upgrade<'_> {
    /// Returns the kubeadm add-ons that the cluster lacks or has replaced, so that the upgrade does not
    /// install them. A control-plane node asks the API server. A worker lacks permission for that,
    /// so it looks for a kube-proxy Pod, and assumes that CoreDNS exists.
    pub(super) async fn unused_addons(&self) -> Result<Vec<Addon>, JobResult> {
        let mut unused = Vec::new();
        for (addon, resource) in [(Addon::Proxy, "daemonsets"), (Addon::Dns, "deployments")] {
            let is_present = if self.target.control_plane {
                let path = format!("/apis/apps/v1/namespaces/kube-system/{resource}/{}", addon.name());
                self.request(&Request::get(path)).await?.is_some_and(|workload| {
                    let entries = api::items(&workload["metadata"]["managedFields"]);
                    foreign_installer(&Vec::from_iter(entries.iter().filter_map(|it| it["manager"].as_str()))).is_none()
                })
            } else {
                addon == Addon::Dns || self.has_pod_of(addon)
            };
            unused.extend((!is_present || self.target.excluded.contains(&addon)).then_some(addon));
        }
        Ok(unused)
    }

    /// Checks whether `/var/log/pods` shows a Pod of `addon` on this machine.
    pub(super) fn has_pod_of(&self, addon: Addon) -> bool {
        let pods = self.host.entries("/var/log/pods").unwrap_or_default();
        pods.iter().any(|pod| pod.name.starts_with("kube-system_") && pod.name.contains(addon.name()))
    }

    /// Checks whether the job may succeed without `image`. This applies to CoreDNS on a worker of
    /// an imported cluster, which may not have CoreDNS.
    pub(super) fn is_optional(&self, image: &str) -> bool {
        let is_dns = image.contains(&format!("/{}", Addon::Dns.name()));
        is_dns && self.target.imported && !self.target.control_plane && !self.has_pod_of(Addon::Dns)
    }

    /// Returns the images that this machine needs for the target version, as listed by that
    /// version's kubeadm.
    pub(super) async fn target_images(&self, cluster: &Value, excluded: &[Addon]) -> Result<Vec<String>, JobResult> {
        self.write_config(cluster)?;
        let mut images =
            self.run(self.target_binary(KUBEADM).await, &["config", "images", "list", "--config", CONFIG]).await?;
        images.retain(|image| {
            (self.target.control_plane || WORKER_IMAGES.iter().any(|name| image.contains(name)))
                && !excluded.iter().any(|addon| image.contains(&format!("/{}", addon.name())))
        });
        Ok(images)
    }

    /// Returns the etcd image that the `upgrade-etcd` job installs, or `None` if the upgrade has no
    /// such job or this machine has no etcd manifest.
    pub(super) fn image_of_etcd_step(&self) -> Option<String> {
        let (present, tag) = (render::current_image(self.host, ETCD)?, &self.target.etcd_tag);
        (!tag.is_empty()).then(|| format!("{}:{tag}", render::name_and_tag(&present).0))
    }

    /// Ensures that the container runtime has `images`. An image fetched by an earlier job may be
    /// gone, because the kubelet deletes unused images under disk pressure.
    pub(in crate::jobs) async fn ensure_images(&self, images: &[String]) -> Result<(), JobResult> {
        let pulls = self.kubeadm.image_pulls().await;
        pulls.begin(|image| images.iter().any(|needed| needed == image), self.reporter).await;
        let fetched = self.fetch_missing(&pulls.socket, images).await;
        pulls.end(fetched.is_ok()).await;
        fetched
    }

    /// Runs the `import-images` job. It leaves the staging directory as it is, which may belong to an
    /// upgrade that has stopped.
    pub(super) async fn import_images(&self) -> Result<Observations, JobResult> {
        self.phase("import");
        self.ensure_images(&[]).await?;
        Ok(done(format!("imported the images of the bundle {}", self.target.version)))
    }

    async fn fetch_missing(&self, socket: &str, images: &[String]) -> Result<(), JobResult> {
        self.remove_unflushed_images(socket).await?;
        let mut missing = self.missing(socket, images).await?;
        for archive in self.files().filter(|file| is_archive(file)) {
            if (self.uses_bundle() || !missing.is_empty()) && !self.is_imported(socket, archive).await {
                Box::pin(self.import_archive(socket, archive)).await?;
                missing = self.missing(socket, &missing).await?;
            }
        }
        for image in missing {
            let pulled = self.pull(socket, &image).await;
            if let Err(JobResult::Failed(failure)) = &pulled
                && self.is_optional(&image)
            {
                self.reporter.line(format!("[fetch] warning: if the cluster runs CoreDNS, {}", failure.message));
                continue;
            }
            if pulled != Err(JobResult::Stopped)
                && let ImageState::WrongArchitecture(other) = self.image_state(socket, &image).await?
            {
                let own = std::env::consts::ARCH;
                let message = format!(
                    "{image} is for {other}, but this machine is {own}: put a matching image into the registry or an \
                     archive"
                );
                return Err(failed(Cause::ImagePull, message));
            }
            pulled?;
        }
        Ok(())
    }

    pub(super) async fn image_state(&self, socket: &str, image: &str) -> Result<ImageState, JobResult> {
        let silent = |error| failed(Cause::ContainerRuntime, format!("the container runtime is unreachable: {error}"));
        self.host.image_state(socket, image).await.map_err(silent)
    }

    pub(super) async fn missing(&self, socket: &str, images: &[String]) -> Result<Vec<String>, JobResult> {
        let mut missing = Vec::new();
        for image in images {
            if self.image_state(socket, image).await? != ImageState::Present {
                missing.push(image.clone());
            }
        }
        Ok(missing)
    }

    pub(super) async fn pull(&self, socket: &str, image: &str) -> Result<(), JobResult> {
        self.reporter.line(format!("[fetch] {image}"));
        let pull = async {
            for _ in 1..MAX_ATTEMPTS {
                if self.host.pull_image(socket, image).await.is_ok() {
                    return Ok(());
                }
                sleep(RETRY_DELAY).await;
            }
            self.host.pull_image(socket, image).await
        };
        let pull = Box::pin(async { self.job.stop.run_until_cancelled(pull).await.ok_or(JobResult::Stopped) });
        let activity = format!("pulling {image}");
        self.deadline().interrupt(&activity, pull).await?.map_err(|error| {
            let why = self.scrubber.foreign_line(&error.to_string());
            failed(Cause::ImagePull, format!("{image} can't be pulled; put it into the registry or an archive: {why}"))
        })
    }
}
