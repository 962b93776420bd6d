//! Protects newly pulled container images against power loss.
//!
//! By default, containerd (1.7 and 2) registers an image without flushing its files to disk
//! (containerd/containerd#5854). After a power loss, the image is listed but its files are empty.
//! Neither `kubeadm reset` nor another pull repairs it.
//!
//! The agent therefore records which images exist before a join or an upgrade. If the machine
//! reboots before the new images are flushed, the agent removes them so that they are pulled again.

use std::convert::Infallible;
use std::io;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Kubeadm, runtime};
use crate::host::Host;
use crate::host::boot::boot_id;
use crate::host::commands::{mk_call, run_checked};
use crate::jobs::JobReporter;

/// The file that lists the images that were present before a job began to pull images. It exists
/// from [`ImagePulls::begin`] until the new images are flushed to disk.
const RECORD: &str = "/var/lib/muster-agent-pulls.json";

/// How often newly pulled images are flushed to disk. By default, the kernel would wait 30 s.
const FLUSH_INTERVAL: Duration = Duration::from_secs(2);

/// The filter for the leases that containerd holds during an import or a pull.
const TEMPORARY_LEASES: &str = r#"labels."containerd.io/gc.expire""#;

/// Returns the tool that imports archives into the runtime at `socket`, unless that is containerd.
pub(crate) fn other_loader(socket: &str) -> Option<&'static str> {
    match socket.rsplit('/').next() {
        Some("crio.sock") => Some("podman"),
        Some("cri-dockerd.sock") => Some("docker"),
        _ => None,
    }
}

#[derive(Serialize, Deserialize)]
struct Record {
    boot_id: String,
    flushed_images: Vec<String>,
}

/// Protects the images that one container runtime pulls against power loss. Its methods log errors
/// instead of failing the job.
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
                None => runtime::listening_sockets(host).await.first().copied().unwrap_or_default().to_owned(),
            };
        ImagePulls { host, socket }
    }
}

impl ImagePulls<'_> {
    /// Removes images that a power loss may have damaged, then records which images are present.
    /// `will_fetch` tells whether the job will pull a given image again; only such images are
    /// removed.
    pub(crate) async fn begin(&self, will_fetch: impl Fn(&str) -> bool, reporter: &JobReporter) {
        match self.remove_damaged(will_fetch, reporter).await {
            Ok(()) => self.record_present().await,
            Err(error) => tracing::debug!(%error, "cannot remove images that a power loss may have damaged"),
        }
    }

    /// Checks whether the machine has rebooted before its newest images were flushed.
    pub(crate) fn may_be_damaged(&self) -> bool {
        self.record_of_earlier_boot().is_some()
    }

    /// Removes what was pulled but not flushed before a reboot: the images that `will_fetch` selects, and
    /// the layers of unfinished pulls.
    pub(crate) async fn remove_damaged(
        &self,
        will_fetch: impl Fn(&str) -> bool,
        reporter: &JobReporter,
    ) -> io::Result<()> {
        if let Some(record) = self.record_of_earlier_boot() {
            // First, so that no pull completes an image from damaged layers after the images are listed.
            let discarded = self.discard_unfinished().await;
            let images = self.host.images(&self.socket).await?;
            for image in images.iter().filter(|image| will_fetch(image) && !record.flushed_images.contains(image)) {
                reporter.line(format!("removing image {image}: the machine rebooted before it was flushed to disk"));
                self.host.remove_image(&self.socket, image).await?;
            }
            if let Err(why) = discarded {
                reporter.line(format!("warning: the layers of interrupted pulls may be damaged: {why}"));
                return Err(io::Error::other(why));
            }
        }
        Ok(())
    }

    /// Deletes the layers of unfinished pulls and imports. They belong to no image, but containerd (1.7)
    /// keeps them under a lease for a day, and the next pull would reuse them. Pulls that began after the
    /// reboot lose their leases too, because they may already hold such layers. The kubelet repeats them.
    pub(crate) async fn discard_unfinished(&self) -> Result<(), String> {
        let leases = |arguments: &[&str]| {
            let command = ["--address", &self.socket, "--namespace=k8s.io", "leases"];
            run_checked(self.host, mk_call("ctr", &[&command, arguments].concat()))
        };
        if other_loader(&self.socket).is_none() {
            let listed = leases(&["list", "--quiet", TEMPORARY_LEASES]).await?;
            for lease in listed.lines() {
                // A pull that has ended meanwhile has deleted its own lease.
                if let Err(why) = leases(&["delete", "--sync", "--", lease]).await
                    && !why.ends_with(": not found")
                {
                    return Err(why);
                }
            }
        }
        Ok(())
    }

    /// Flushes the images that are present, and lists them in [`RECORD`].
    pub(crate) async fn record_present(&self) {
        let record = async {
            let flushed_images = self.host.images(&self.socket).await?;
            self.flush().await?;
            let record = Record { boot_id: boot_id(self.host), flushed_images };
            self.host.write_atomic(RECORD, 0o600, &serde_json::to_vec(&record)?)
        };
        if let Err(error) = record.await {
            tracing::debug!(%error, "cannot protect image pulls against power loss");
        }
    }

    /// Flushes newly pulled images to disk and deletes [`RECORD`], the list of the images that
    /// existed before the job.
    ///
    /// Does nothing if the job did not succeed and the machine has rebooted since that list was
    /// written. The new images may then be damaged, and the next job needs the list to find them.
    pub(crate) async fn end(&self, has_succeeded: bool) {
        if self.host.exists(RECORD)
            && (has_succeeded || self.record_of_earlier_boot().is_none())
            && let Err(error) = self.flush().await.and_then(|()| self.host.remove(RECORD))
        {
            tracing::error!(%error, "cannot flush the pulled images; a power loss may damage them");
        }
    }

    /// Periodically flushes container images to disk, and never returns. This protects the images
    /// that the kubelet pulls right after a join against power loss.
    pub(crate) async fn keep_flushing(&self) -> Infallible {
        loop {
            tokio::time::sleep(FLUSH_INTERVAL).await;
            drop(self.flush().await);
        }
    }

    /// Flushes the file systems that hold the runtime's images.
    pub(crate) async fn flush(&self) -> io::Result<()> {
        let directories = self.host.image_directories(&self.socket).await?;
        self.host.sync_dirs(&directories.iter().map(String::as_str).collect::<Vec<_>>())
    }

    fn record_of_earlier_boot(&self) -> Option<Record> {
        let record: Record = serde_json::from_slice(&self.host.read(RECORD).ok()?).ok()?;
        (record.boot_id != boot_id(self.host)).then_some(record)
    }
}
