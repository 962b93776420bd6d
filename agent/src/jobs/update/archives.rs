//! Imports image archives, and pins their images so that the kubelet's garbage collection keeps them.
//! No registry may be able to replace such an image.

use std::time::Duration;

use muster_model::Cause;
use muster_model::enums::SoftwareSource;
use muster_model::maintenance::upgrade::NamedFile;
use serde_json::Value;
use tokio::time::Instant;

use super::Upgrade;
use super::binaries::is_runtime_file;
use super::checkpoint::STAGE;
use super::installed::Installed;
use crate::clients::api;
use crate::host::ImageState;
use crate::host::boot::boot_id;
use crate::host::sockets::oci_architecture;
use crate::jobs::kubeadm::image_pulls::other_loader;
use crate::jobs::{failed, map_failure_message, write_failure};
use crate::report::JobResult;

/// The argument of `ctr images label` that pins an image.
const PIN: &str = "io.cri-containerd.pinned=pinned";
/// The argument of `ctr images label` that removes the pin.
const UNPIN: &str = "io.cri-containerd.pinned=";
/// How long the CRI may take to show a change that `ctr` made. It follows containerd's events.
const EVENT_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn is_archive(file: &NamedFile) -> bool {
    file.name.ends_with(".tar") && !is_runtime_file(file)
}

/// Returns the image names in the `index.json` of an OCI layout.
fn names_in_index(index: &Value) -> Vec<String> {
    let name = |manifest: &Value| {
        let annotations = &manifest["annotations"];
        // This annotation may hold only a tag.
        let reference = annotations["org.opencontainers.image.ref.name"].as_str().filter(|name| name.contains('/'));
        annotations["io.containerd.image.name"].as_str().or(reference).map(str::to_owned)
    };
    api::items(&index["manifests"]).iter().filter_map(name).collect()
}

/// Returns the fully qualified image names in the `manifest.json` of a Docker archive.
fn names_in_manifest(manifest: &Value) -> Vec<String> {
    let qualify = |name: &str| match name.split_once('/') {
        None => format!("docker.io/library/{name}"),
        Some((host, _)) if !host.contains(['.', ':']) && host != "localhost" => format!("docker.io/{name}"),
        Some(_) => name.to_owned(),
    };
    let tags = api::items(manifest).iter().flat_map(|image| api::items(&image["RepoTags"]));
    tags.filter_map(Value::as_str).map(qualify).collect()
}

impl Upgrade<'_> {
    /// Checks whether the node's images come from a bundle. Its archives also hold the images of the
    /// cluster's add-ons, so they are imported even if kubeadm's images are present.
    pub(super) fn uses_bundle(&self) -> bool {
        self.target.software == Some(SoftwareSource::Bundle)
    }

    /// Downloads and verifies the archives that are not imported yet.
    pub(in crate::jobs) async fn stage_archives(&self) -> Result<(), JobResult> {
        let socket = self.kubeadm.image_pulls().await.socket;
        for archive in self.files().filter(|file| is_archive(file)) {
            if !self.is_imported(&socket, archive).await {
                self.download(archive, &format!("{STAGE}/{}", archive.name)).await?;
            }
        }
        Ok(())
    }

    /// Checks whether one of the archives from [`Self::stage_archives`] holds `image`.
    pub(super) async fn is_in_staged_archive(&self, image: &str) -> bool {
        for archive in self.files().filter(|file| is_archive(file)) {
            if self.names_in(&format!("{STAGE}/{}", archive.name)).await.iter().any(|name| name == image) {
                return true;
            }
        }
        false
    }

    /// Checks whether the runtime still has all images from an earlier import of `archive`.
    pub(super) async fn is_imported(&self, socket: &str, archive: &NamedFile) -> bool {
        let Some(names) = Installed::load(self.host).archives.remove(&archive.sha256) else { return false };
        self.missing(socket, &names).await.is_ok_and(|missing| missing.is_empty())
    }

    /// Downloads and imports `archive`, pins its images, and flushes them to disk.
    pub(super) async fn import_archive(&self, socket: &str, archive: &NamedFile) -> Result<(), JobResult> {
        let path = format!("{STAGE}/{}", archive.name);
        self.download(archive, &path).await?;
        let names = self.names_in(&path).await;
        if names.is_empty() && self.uses_bundle() {
            let message = format!("tar finds no image names in {}: create the bundle again", archive.name);
            return Err(if self.job.stop.is_cancelled() {
                JobResult::Stopped
            } else {
                failed(Cause::ImagePull, message)
            });
        }
        let new = self.missing(socket, &names).await?;
        Installed::update(self.host, |installed| {
            installed.boot_id = boot_id(self.host);
            installed.unflushed.extend(new);
        })?;
        self.reporter.line(format!("[import] {}", archive.name));
        let imported = Box::pin(self.import_and_pin(socket, &path, &names)).await;
        if imported == Err(JobResult::Stopped) {
            return Err(JobResult::Stopped);
        }
        // The flush covers the whole file system, and would otherwise write the archive to disk too.
        self.host.remove(&path).map_err(write_failure(&path))?;
        self.kubeadm.image_pulls().await.flush().await.map_err(write_failure("the imported images"))?;
        Installed::update(self.host, |installed| {
            installed.unflushed.clear();
            installed.archives.extend((imported == Ok(true)).then(|| (archive.sha256.clone(), names)));
        })?;
        let describe = |why| format!("{} was not imported: {why}", archive.name);
        imported.map(drop).map_err(|outcome| map_failure_message(outcome, describe))
    }

    /// Lists the images in the archive at `path`. Returns none if the machine has no tar.
    async fn names_in(&self, path: &str) -> Vec<String> {
        let read = async |entry: &str| {
            let lines = self.run("tar", &["-xOf", path, entry]).await.unwrap_or_default();
            serde_json::from_str::<Value>(&lines.concat()).unwrap_or_default()
        };
        let mut names = names_in_index(&read("index.json").await);
        if names.is_empty() {
            names = names_in_manifest(&read("manifest.json").await);
        }
        // The names become arguments.
        names.retain(|name| name.starts_with(|c: char| c.is_ascii_alphanumeric()));
        names
    }

    /// Imports the archive at `path` with the runtime's own CLI, because the CRI has no import call.
    /// Returns whether the runtime then has all of its images `names` for this machine's architecture.
    async fn import_and_pin(&self, socket: &str, path: &str, names: &[String]) -> Result<bool, JobResult> {
        // Without this, containerd 1.7 also requires the layers of an index's compatible platforms, such
        // as linux/386, which a bundle omits.
        let platform = format!("--platform=linux/{}", oci_architecture());
        match other_loader(socket) {
            Some(loader) => self.run(loader, &["load", "--input", path]).await?,
            None => self.ctr(socket, &["images", "import", &platform, path]).await?,
        };
        let (started_at, mut usable) = (Instant::now(), Vec::new());
        for name in names {
            match self.await_image(socket, name, started_at).await {
                // Another of the user's archives may have the image for this architecture.
                Err(JobResult::Failed(failure)) if !self.uses_bundle() => self.warn_of_import(&failure.message),
                outcome => usable.push(outcome.map(|()| name.as_str())?),
            }
        }
        if names.is_empty() {
            self.warn_of_import("cannot list the archive's images with tar, so they are not pinned");
        } else if other_loader(socket).is_some() {
            self.warn_of_import("only containerd's images are pinned: the kubelet may delete these if they are unused");
        } else {
            self.pin(socket, &usable).await?;
        }
        Ok(!names.is_empty() && usable.len() == names.len())
    }

    fn warn_of_import(&self, problem: &str) {
        self.reporter.line(format!("[import] warning: {problem}"));
    }

    async fn await_image(&self, socket: &str, name: &str, started_at: Instant) -> Result<(), JobResult> {
        let own = std::env::consts::ARCH;
        loop {
            let problem = match self.image_state(socket, name).await? {
                ImageState::Present => return Ok(()),
                ImageState::Absent => format!("the runtime does not list {name}: is it built for {own}?"),
                ImageState::WrongArchitecture(other) => {
                    format!("{name} is for {other}, but this machine is {own}: provide a matching image")
                }
            };
            self.pause(started_at, EVENT_TIMEOUT, Cause::ImagePull, &problem).await?;
        }
    }

    /// Pins `names`, and waits until the CRI shows it. An import may have removed an earlier pin.
    async fn pin(&self, socket: &str, names: &[&str]) -> Result<(), JobResult> {
        Installed::update(self.host, |installed| installed.pinned.extend(names.iter().map(|it| (*it).to_owned())))?;
        for name in names {
            self.ctr(socket, &["images", "label", name, PIN]).await?;
        }
        let started_at = Instant::now();
        for name in names {
            while !self.host.image_pin(socket, name).await.is_ok_and(|pin| pin.is_pinned) {
                let problem = format!("containerd does not report {name} as pinned, so the kubelet may delete it");
                match self.pause(started_at, EVENT_TIMEOUT, Cause::ContainerRuntime, &problem).await {
                    // Old releases of containerd have no pins, and a distribution may ship one.
                    Err(JobResult::Failed(_)) if Installed::load(self.host).runtime != Some(SoftwareSource::Bundle) => {
                        self.warn_of_import(&format!("{problem}: upgrade containerd"));
                        return Ok(());
                    }
                    outcome => outcome?,
                }
            }
        }
        Ok(())
    }

    /// Removes the images of an import that a reboot interrupted. Their files may be empty, and another
    /// import would reuse them.
    pub(super) async fn remove_unflushed_images(&self, socket: &str) -> Result<(), JobResult> {
        let installed = Installed::load(self.host);
        if installed.unflushed.is_empty() || installed.boot_id == boot_id(self.host) {
            return Ok(());
        }
        for image in &installed.unflushed {
            self.reporter.line(format!("removing image {image}: the machine rebooted before it was flushed to disk"));
            let removed = self.host.remove_image(socket, image).await;
            removed.map_err(|error| failed(Cause::ContainerRuntime, format!("cannot remove {image}: {error}")))?;
        }
        let discarded = self.kubeadm.image_pulls().await.discard_unfinished().await;
        discarded.map_err(|why| failed(Cause::ContainerRuntime, why))?;
        Installed::update(self.host, |installed| installed.unflushed.clear())
    }

    /// Unpins the images of earlier archives, so that the kubelet can delete them. Keeps `needed`, the
    /// sandbox image and those of the target's archives. Only reports a failure, because the node works.
    pub(in crate::jobs) async fn unpin_unused_images(&self, needed: Vec<String>) {
        if let Err(JobResult::Failed(failure)) = self.unpin_all_but(needed).await {
            self.warn_of_import(&format!("the images of earlier versions remain pinned: {}", failure.message));
        }
    }

    async fn unpin_all_but(&self, mut needed: Vec<String>) -> Result<(), JobResult> {
        let Installed { mut archives, mut pinned, .. } = Installed::load(self.host);
        archives.retain(|digest, _| self.files().any(|file| file.sha256 == *digest));
        needed.extend(archives.values().flatten().cloned());
        pinned.retain(|image| !needed.contains(image));
        if !pinned.is_empty()
            && let Some(sandbox) = self.configured_sandbox_image().await?
        {
            pinned.remove(&sandbox);
        }
        // Forget the archives first, so that a return to their version pins their images again.
        Installed::update(self.host, |installed| installed.archives = archives)?;
        let socket = self.kubeadm.image_pulls().await.socket;
        for image in &pinned {
            // containerd also pins a sandbox image under its ID. Other names keep their own pins.
            let pin = self.host.image_pin(&socket, image).await;
            let id = pin.map_err(|error| failed(Cause::ContainerRuntime, error.to_string()))?.id;
            for name in [image, &id].into_iter().filter(|_| !id.is_empty()) {
                self.ctr(&socket, &["images", "label", name, UNPIN]).await?;
            }
            self.reporter.line(format!("[import] unpinned {image}"));
        }
        Installed::update(self.host, |installed| installed.pinned.retain(|image| !pinned.contains(image)))
    }

    /// Runs `ctr` in the kubelet's namespace of the containerd at `socket`, and returns its lines.
    pub(in crate::jobs) async fn ctr(&self, socket: &str, arguments: &[&str]) -> Result<Vec<String>, JobResult> {
        self.run("ctr", &[&["--address", socket, "--namespace=k8s.io"], arguments].concat()).await
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn image_names_are_read_as_containerd_stores_them() {
        let tags = ["busybox:1", "flannel/flannel:1", "localhost/a:1", "mirror:5000/a:1"];
        let expected = ["docker.io/library/busybox:1", "docker.io/flannel/flannel:1", tags[2], tags[3]];
        assert_eq!(names_in_manifest(&json!([{ "RepoTags": tags }, { "RepoTags": null }])), expected);
        let entry = |name| json!({ "annotations": { "org.opencontainers.image.ref.name": name } });
        assert_eq!(
            names_in_index(&json!({ "manifests": [entry("latest"), entry("a.example/b:1")] })),
            ["a.example/b:1"]
        );
    }
}
