//! Stores a cluster's manifests, sealed, and opens them for whoever applies them.

use anyhow::Context as _;
use muster_cluster::claim;
use muster_kubeadm::manifests::Objects;
use muster_state::{ClusterId, Request, command::SetManifests, limits, record::Cluster};
use zeroize::Zeroizing;

use super::{
    OperationError, Server,
    apply_cluster::{Applied, Outcome},
    sealed_secret::Secret,
};
use crate::ledger::ProposeError;

const FIELD: &str = "spec.manifests";

/// Manifests that were read and checked, and are not stored yet.
pub struct Checked {
    files: Vec<String>,
    objects: Objects,
    packed: Zeroizing<Vec<u8>>,
}

/// Reads files, each given as its name and its content. Call it before anything else of a cluster
/// file is stored, so that a fault in them leaves all as it was.
///
/// # Errors
/// [`OperationError::Invalid`], which names the file.
pub async fn check(files: Vec<(String, Zeroizing<String>)>) -> Result<Checked, OperationError> {
    if files.len() > limits::MANIFEST_FILES_MAX {
        return Err(OperationError::invalid(FIELD, format!("may name {} files at most", limits::MANIFEST_FILES_MAX)));
    }
    let read = move || {
        let names: Vec<String> = files.iter().map(|(name, _)| claim::word(name)).collect();
        let objects = Objects::read(names.iter().zip(&files).map(|(name, (_, text))| (name.as_str(), text.as_str())))?;
        Ok::<_, String>(Checked { packed: objects.pack()?, files: names, objects })
    };
    // Megabytes of YAML: not on a thread that serves streams.
    let checked = tokio::task::spawn_blocking(read).await.context("reading manifests")?;
    checked.map_err(|problem| OperationError::invalid(FIELD, problem))
}

impl Checked {
    /// How they differ from those that the cluster has, in a line without their content. `None` if
    /// they are the same.
    fn change(&self, server: &Server, cluster: &Cluster) -> anyhow::Result<Option<String>> {
        let list = |files: &[String]| if files.is_empty() { "(none)".to_owned() } else { files.join(", ") };
        let before = cluster.manifests().map_or(&[][..], |manifests| &manifests.files);
        if before != self.files.as_slice() {
            return Ok(Some(format!("{FIELD}: {} → {}", list(before), list(&self.files))));
        }
        let differs = open(server, cluster)? != self.objects;
        Ok(differs.then(|| format!("{FIELD}: objects in {} have changed", list(before))))
    }

    /// Stores them in the place of the cluster's own, if they differ. Returns the difference.
    /// `request` is that of the call which they came with.
    ///
    /// # Errors
    /// If the cluster is gone, or the log does not take them.
    pub async fn store(
        self,
        server: &Server,
        request: Request,
        id: &ClusterId,
    ) -> Result<Option<String>, OperationError> {
        let cluster = server.ledger.read(|state| state.cluster(id).cloned()).map_err(ProposeError::Refused)?;
        let Some(change) = self.change(server, &cluster)? else { return Ok(None) };
        let revision = cluster.manifests.map_or(0, |manifests| manifests.secret.revision) + 1;
        let secret = Secret::Manifests(id).seal(&server.keys()?.sealer, revision, &self.packed)?;
        let objects = u32::try_from(self.objects.expose().len()).unwrap_or(u32::MAX);
        // The call's own id belongs to the command that stores the spec.
        let request = Request { id: format!("{}/manifests", request.id), ..request };
        let command = SetManifests { cluster: id.clone(), files: self.files, objects, secret };
        server.ledger.propose_for(request, command).await?;
        Ok(Some(change))
    }

    /// Stores them after the spec that they came with was applied, and adds their difference to
    /// what that has done. A dry run stores nothing.
    ///
    /// # Errors
    /// As [`Checked::store`].
    pub async fn apply(
        self,
        server: &Server,
        request: Request,
        applied: &mut Applied,
        dry_run: bool,
    ) -> Result<(), OperationError> {
        let Some(id) = &applied.cluster else { return Ok(()) };
        let is_empty = self.files.is_empty();
        let change = if dry_run {
            let cluster = server.ledger.read(|state| state.cluster(id).cloned()).map_err(ProposeError::Refused)?;
            self.change(server, &cluster)?
        } else {
            self.store(server, request, id).await?
        };
        if let Some(change) = change.filter(|_| applied.outcome != Outcome::Created) {
            applied.outcome = Outcome::Configured;
            applied.changes.push(change);
            let note = "the objects of its manifests stay in the cluster; `kubectl delete -f FILE` removes them";
            applied.notes.extend(is_empty.then(|| note.to_owned()));
        }
        Ok(())
    }
}

/// The objects of a cluster's manifests; none if it has none.
///
/// # Errors
/// If this server has no keys, or what is stored can't be opened.
pub fn open(server: &Server, cluster: &Cluster) -> anyhow::Result<Objects> {
    let Some(manifests) = cluster.manifests() else { return Ok(Objects::default()) };
    let packed = Secret::Manifests(&cluster.id).open(&server.keys()?.sealer, &manifests.secret)?;
    Ok(Objects::unpack(&packed)?)
}
