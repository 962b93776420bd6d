//! State machine commands for bundles and OS images.

use std::collections::BTreeSet;

use muster_model::{
    artifact::{Artifact, ArtifactKind},
    enums::SoftwareSource,
};
use serde::{Deserialize, Serialize};

use super::{StoredArtifact, identity};
use crate::{
    Change, Refusal, State,
    message::{Message, msg},
    record::{Cluster, Pool},
    state::Context,
};

/// The maximum number of artifacts. Each takes about 1 GiB on every server.
const ARTIFACTS_MAX: usize = 64;

/// Records an artifact whose files a voter has stored and verified. Does nothing if the artifact
/// exists with the same content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddArtifact {
    /// The identity and the files.
    pub artifact: Artifact,
    /// Whether to replace an artifact that has the same identity but other content.
    pub replace: bool,
    /// The ID of the voter that has the files.
    pub server: u64,
}

impl AddArtifact {
    /// Checks the command without applying it, and returns whether it would change anything.
    ///
    /// # Errors
    /// Fails if the artifact is invalid, would replace another without `replace`, or is one too many.
    pub fn check(&self, state: &State) -> Result<bool, Refusal> {
        let new = &self.artifact;
        if let Some(fault) = new.faults().first() {
            return Err(Refusal::invalid(&fault.field, msg::invalid_value()));
        }
        match state.artifact(new.kind, &new.name, &new.architecture) {
            Some(old) if old.files.iter().all(|file| new.files.contains(file)) => Ok(false),
            Some(old) if !self.replace => Err(Refusal::NeedsForce(msg::artifact_differs(&describe(old)))),
            None if state.artifacts.len() >= ARTIFACTS_MAX => {
                Err(Refusal::full(msg::stored_artifacts(), ARTIFACTS_MAX))
            }
            Some(_) | None => Ok(true),
        }
    }

    pub(crate) fn describe(&self) -> Message {
        msg::artifact_with_digest(&describe(&self.artifact), &self.artifact.digest())
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if !self.check(state)? {
            return Ok(());
        }
        let Self { artifact, server, .. } = self;
        // Agents keep their binary, so only an open upgrade needs another release than the last.
        let is_superseded = |old: &Artifact| {
            [old.kind, artifact.kind] == [ArtifactKind::Agent; 2]
                && old.name != artifact.name
                && state.agent_upgrade_to(&old.name).is_none()
        };
        let is_kept =
            |old: &&StoredArtifact| identity(&old.artifact) != identity(&artifact) && !is_superseded(&old.artifact);
        state.artifacts = state.artifacts.iter().filter(is_kept).cloned().collect();
        let at = state.artifacts.partition_point(|other| identity(&other.artifact) < identity(&artifact));
        state.artifacts.insert(at, StoredArtifact { artifact, uploaded_ms: context.now_ms, servers: [server].into() });
        refresh_installing_clusters(state);
        Ok(())
    }
}

/// Deletes an artifact that no pool or rollout needs. The servers then delete its files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteArtifact {
    /// The type of the artifact.
    pub kind: ArtifactKind,
    /// The Kubernetes version of a bundle, or the name of an OS image.
    pub name: String,
    /// The architecture. Empty selects all.
    pub architecture: String,
}

impl DeleteArtifact {
    /// Checks whether the command selects `artifact`.
    #[must_use]
    pub fn selects(&self, artifact: &Artifact) -> bool {
        (artifact.kind, &artifact.name) == (self.kind, &self.name)
            && (self.architecture.is_empty() || artifact.architecture == self.architecture)
    }

    pub(crate) fn describe(&self) -> Message {
        let architecture = if self.architecture.is_empty() {
            msg::artifact_all_architectures()
        } else {
            self.architecture.as_str().into()
        };
        msg::artifact_identity(&self.kind.to_string(), &self.name, &architecture)
    }

    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let (selected, kept): (Vec<_>, Vec<_>) =
            state.artifacts_named(self.kind, &self.name).partition(|artifact| self.selects(artifact));
        if selected.is_empty() {
            let architecture = if kept.is_empty() { String::new() } else { format!("/{}", self.architecture) };
            return Err(Refusal::not_found(self.kind.to_string(), format!("{}{architecture}", self.name)));
        }
        if let Some(operation) = state.agent_upgrade_to(&self.name).filter(|_| self.kind == ArtifactKind::Agent) {
            return Err(Refusal::Fleet(msg::agent_release_needed(&self.name, &operation.id())));
        }
        for artifact in selected {
            state.clusters.values().try_for_each(|cluster| check_unused(state, cluster, artifact, kept.is_empty()))?;
        }
        state.artifacts.retain(|stored| !self.selects(&stored.artifact));
        refresh_installing_clusters(state);
        Ok(())
    }
}

/// Fails if `cluster` needs `artifact`. Unless it `is_last` of its name, only a pool with a machine
/// of its architecture needs it.
fn check_unused(state: &State, cluster: &Cluster, artifact: &Artifact, is_last: bool) -> Result<(), Refusal> {
    let has_machine = |pool: &Pool| {
        let mut nodes = state.nodes_of(&cluster.id).filter(|node| node.facts.architecture == artifact.architecture);
        nodes.any(|node| node.placement().is_some_and(|place| place.pool == pool.name))
    };
    let installs = |pool: &&Pool| match artifact.kind {
        ArtifactKind::Bundle => pool.install.software == Some(SoftwareSource::Bundle),
        ArtifactKind::OsImage => pool.install.os_image == artifact.name,
        ArtifactKind::Agent => false,
    };
    let Some(pool) = cluster.spec.pools.iter().filter(installs).find(|pool| is_last || has_machine(pool)) else {
        return Ok(());
    };
    let mut releases = cluster.maintenance.running().into_iter().flat_map(|rollout| &rollout.releases);
    if artifact.kind == ArtifactKind::OsImage || cluster.spec.kubernetes.version == artifact.name {
        Err(Refusal::Fleet(msg::artifact_needed_by_pool(&describe(artifact), &pool.name, &cluster.spec.name)))
    } else if releases.any(|release| release.version == artifact.name) {
        Err(Refusal::Fleet(msg::artifact_needed_by_rollout(&describe(artifact), &cluster.spec.name)))
    } else {
        Ok(())
    }
}

/// Corrects the record of which artifacts a server has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordArtifactCopies {
    /// The ID of the server.
    pub server: u64,
    /// The [digests](Artifact::digest) of the artifacts whose files are all on the server's disk.
    pub complete: BTreeSet<String>,
}

impl RecordArtifactCopies {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let mut is_changed = false;
        for stored in &mut state.artifacts {
            is_changed |= if self.complete.contains(&stored.artifact.digest()) {
                stored.servers.insert(self.server)
            } else {
                stored.servers.remove(&self.server)
            };
        }
        state.changes.extend(is_changed.then_some(Change::Fleet));
        Ok(())
    }
}

fn describe(artifact: &Artifact) -> Message {
    msg::artifact_identity(&artifact.kind.to_string(), &artifact.name, &artifact.architecture)
}

/// Notifies the servers of a changed artifact, and updates the nodes that may be waiting for it.
fn refresh_installing_clusters(state: &mut State) {
    state.changes.push(Change::Fleet);
    state.refresh_installs();
}
