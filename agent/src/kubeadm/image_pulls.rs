//! Protects the images of a join or an upgrade against power loss.
//!
//! By default containerd (1.7 and 2) commits an image to its database without flushing the unpacked
//! files (containerd/containerd#5854). After a power loss the image is listed but its files are
//! empty, and neither `kubeadm reset` nor another pull repairs it. So the agent records which
//! images were on disk before the pulls. If the machine rebooted before the pulls were flushed, the
//! agent removes the new images so that they are pulled again.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Kubeadm, preflight};
use crate::executor::JobReporter;
use crate::host::Host;
use crate::maintenance::reboot::boot_id;

/// A record of the images present before the pulls. Exists from [`ImagePulls::begin`] until the
/// pulled images are flushed.
const RECORD: &str = "/var/lib/muster-agent-pulls.json";

/// The interval between flushes. By default the kernel writes dirty pages only after 30 s.
const FLUSH_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Serialize, Deserialize)]
struct Record {
    boot_id: String,
    flushed_images: Vec<String>,
}

/// Tracks the image pulls of one container runtime. Errors are only logged, because the pull itself
/// fails if the runtime is down.
pub(crate) struct ImagePulls<'a> {
    host: &'a dyn Host,
    /// The path of the runtime's CRI socket.
    pub(crate) socket: String,
}

impl Kubeadm {
    /// Returns an [`ImagePulls`] for the container runtime whose socket is set in the cluster's
    /// configuration. If none is set, uses the first runtime that responds.
    pub(crate) async fn image_pulls(&self) -> ImagePulls<'_> {
        let host = self.host.as_ref();
        let socket =
            match self.requirements().map(|requirements| requirements.cri_socket).filter(|socket| !socket.is_empty()) {
                Some(socket) => socket,
                None => preflight::listening_sockets(host).await.first().copied().unwrap_or_default().to_owned(),
            };
        ImagePulls { host, socket }
    }
}

impl ImagePulls<'_> {
    /// Prepares for image pulls: removes the images that a power loss may have damaged, then
    /// records which images are present. An image is removed only if `will_fetch` returns `true`
    /// for it, meaning that the job will pull it again.
    pub(crate) async fn begin(&self, will_fetch: impl Fn(&str) -> bool, reporter: &JobReporter) {
        if let Err(error) = self.try_begin(will_fetch, reporter).await {
            tracing::debug!(%error, "cannot protect image pulls against power loss");
        }
    }

    async fn try_begin(&self, will_fetch: impl Fn(&str) -> bool, reporter: &JobReporter) -> io::Result<()> {
        let mut images = self.host.images(&self.socket).await?;
        if let Some(record) = self.record_of_earlier_boot() {
            for image in images.iter().filter(|image| will_fetch(image) && !record.flushed_images.contains(image)) {
                reporter.line(format!("removing image {image}: the machine rebooted before it was flushed to disk"));
                self.host.remove_image(&self.socket, image).await?;
            }
            images = self.host.images(&self.socket).await?;
        }
        self.flush().await?;
        let record = Record { boot_id: boot_id(self.host), flushed_images: images };
        self.host.write_atomic(RECORD, 0o600, &serde_json::to_vec(&record)?)
    }

    /// Flushes the pulled images to disk and deletes [`RECORD`]. Does nothing if `has_succeeded` is
    /// false and [`RECORD`] was written before the last reboot, because an image damaged by a power
    /// loss may have caused the job's failure.
    pub(crate) async fn end(&self, has_succeeded: bool) {
        if self.host.exists(RECORD)
            && (has_succeeded || self.record_of_earlier_boot().is_none())
            && let Err(error) = self.flush().await.and_then(|()| self.host.remove(RECORD))
        {
            tracing::error!(%error, "cannot flush the pulled images; a power loss may damage them");
        }
    }

    /// Flushes images to disk periodically while the kubelet pulls them for a new Node. The join
    /// has already finished, so the agent would not pull these images again after a power loss.
    pub(super) async fn keep_flushing(&self) -> Infallible {
        loop {
            tokio::time::sleep(FLUSH_INTERVAL).await;
            drop(self.flush().await);
        }
    }

    /// Flushes the file systems that hold the runtime's images.
    pub(super) async fn flush(&self) -> io::Result<()> {
        let directories = self.host.image_directories(&self.socket).await?;
        self.host.sync_dirs(&directories.iter().map(String::as_str).collect::<Vec<_>>())
    }

    fn record_of_earlier_boot(&self) -> Option<Record> {
        let record: Record = serde_json::from_slice(&self.host.read(RECORD).ok()?).ok()?;
        (record.boot_id != boot_id(self.host)).then_some(record)
    }
}
