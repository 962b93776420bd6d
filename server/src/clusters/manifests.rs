//! Validates a cluster's Kubernetes manifests, stores them encrypted, and decrypts them when they
//! are applied.

use anyhow::Context as _;
use muster_cluster::claim;
use muster_kubeadm::manifests::Objects;
use muster_state::{ClusterId, Request, command::SetManifests, limits, record::Cluster};
use zeroize::Zeroizing;

use crate::context::{OperationError, Server, sealed_secret::Secret};

const FIELD: &str = "spec.manifests";

/// Manifests that have been parsed and validated but not stored yet.
pub struct ValidatedManifests {
    files: Vec<String>,
    objects: Objects,
    packed: Zeroizing<Vec<u8>>,
    compares_content: bool,
}

/// Parses and validates manifest files, given as `(name, content)` pairs. Call this before storing
/// any other part of a cluster file, so that an invalid manifest changes nothing.
///
/// # Errors
/// Returns [`OperationError::Invalid`], naming the invalid file.
pub async fn check(files: Vec<(String, Zeroizing<String>)>) -> Result<ValidatedManifests, OperationError> {
    if files.len() > limits::MANIFEST_FILES_MAX {
        return Err(OperationError::invalid(FIELD, format!("must list at most {} files", limits::MANIFEST_FILES_MAX)));
    }
    let read = move || {
        let names: Vec<String> = files.iter().map(|(name, _)| claim::word(name)).collect();
        let objects = Objects::read(names.iter().zip(&files).map(|(name, (_, text))| (name.as_str(), text.as_str())))?;
        Ok::<_, String>(ValidatedManifests { packed: objects.pack()?, files: names, objects, compares_content: true })
    };
    // Parsing megabytes of YAML would block the async runtime.
    let checked = tokio::task::spawn_blocking(read).await.context("reading manifests")?;
    checked.map_err(|problem| OperationError::invalid(FIELD, problem))
}

impl ValidatedManifests {
    /// Makes a comparison ignore the content, so that the caller cannot test guesses of the stored one.
    pub(crate) fn compared_by_name(self) -> Self {
        Self { compares_content: false, ..self }
    }

    /// Compares these manifests with the cluster's stored ones. Returns a one-line summary of the
    /// changes, or `None` if there are none. The summary never includes manifest content.
    pub(crate) fn change(&self, server: &Server, cluster: &Cluster) -> anyhow::Result<Option<String>> {
        let list = |files: &[String]| if files.is_empty() { "(none)".to_owned() } else { files.join(", ") };
        let before = cluster.manifests().map_or(&[][..], |manifests| &manifests.files);
        if before != self.files.as_slice() {
            return Ok(Some(format!("{FIELD}: {} → {}", list(before), list(&self.files))));
        }
        let differs = self.compares_content && open(server, cluster)? != self.objects;
        Ok(differs.then(|| format!("{FIELD}: objects in {} have changed", list(before))))
    }

    /// Replaces the cluster's manifests with these if they differ, and returns a summary of the
    /// change. `request` identifies the API call that supplied them.
    ///
    /// # Errors
    /// Returns an error if the cluster no longer exists or the Raft proposal fails.
    pub async fn store(
        self,
        server: &Server,
        request: Request,
        id: &ClusterId,
    ) -> Result<Option<String>, OperationError> {
        let cluster = server.cluster(id)?;
        let Some(change) = self.change(server, &cluster)? else { return Ok(None) };
        let revision = cluster.manifests.map_or(0, |manifests| manifests.secret.revision) + 1;
        let secret = Secret::Manifests(id).seal(&server.keys()?.sealer, revision, &self.packed)?;
        let objects = u32::try_from(self.objects.count()).unwrap_or(u32::MAX);
        // The call's own request ID is used by the command that stores the spec.
        let request = Request { id: format!("{}/manifests", request.id), ..request };
        let images = self.objects.node_images().into_iter().filter(|image| image.len() <= limits::IMAGE_BYTES_MAX);
        let images = images.take(limits::MANIFEST_IMAGES_MAX).collect();
        let command = SetManifests { cluster: id.clone(), files: self.files, objects, images, secret };
        server.store.propose_for(request, command).await?;
        Ok(Some(change))
    }

    /// Checks whether there are no manifest files.
    pub fn is_empty(&self) -> bool {
        self.files.is_empty()
    }
}

/// Decrypts and returns the objects in a cluster's manifests. The result is empty if it has none.
///
/// # Errors
/// Returns an error if this server has no data keys or the stored manifests cannot be decrypted.
pub fn open(server: &Server, cluster: &Cluster) -> anyhow::Result<Objects> {
    let Some(manifests) = cluster.manifests() else { return Ok(Objects::default()) };
    let packed = Secret::Manifests(&cluster.id).open(&server.keys()?.sealer, &manifests.secret)?;
    Ok(Objects::unpack(&packed)?)
}
