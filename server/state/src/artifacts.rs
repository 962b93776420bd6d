//! The records of uploaded bundles and OS images. Their files are stored on the servers' disks and
//! never enter the Raft log.

pub(crate) mod commands;
pub(crate) mod messages;

use std::collections::BTreeSet;

use muster_model::artifact::{Artifact, ArtifactKind};
use serde::{Deserialize, Serialize};

use crate::State;

/// An uploaded bundle or OS image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StoredArtifact {
    /// The identity and the files.
    pub artifact: Artifact,
    /// When the artifact was uploaded, in Unix milliseconds.
    pub uploaded_ms: u64,
    /// The IDs of the servers that reported having all files. May include former servers; see
    /// [`State::artifact_holders`].
    pub servers: BTreeSet<u64>,
}

impl State {
    /// Returns the artifact with this identity. `architecture` is `x86_64` or `aarch64`.
    pub fn artifact(&self, kind: ArtifactKind, name: &str, architecture: &str) -> Option<&Artifact> {
        self.stored_artifact(kind, name, architecture).map(|stored| &stored.artifact)
    }

    /// Returns the record of the artifact with this identity.
    pub fn stored_artifact(&self, kind: ArtifactKind, name: &str, architecture: &str) -> Option<&StoredArtifact> {
        self.artifacts.iter().find(|stored| identity(&stored.artifact) == (kind, name, architecture))
    }

    /// Returns the artifacts with this kind and name, one for each architecture.
    pub fn artifacts_named<'a>(&'a self, kind: ArtifactKind, name: &'a str) -> impl Iterator<Item = &'a Artifact> {
        self.artifacts.iter().map(|stored| &stored.artifact).filter(move |it| it.kind == kind && it.name == name)
    }

    /// Returns the IDs of the current servers that have all files of an artifact.
    pub fn artifact_holders<'a>(&'a self, stored: &'a StoredArtifact) -> impl Iterator<Item = u64> {
        let is_member = |id: &u64| self.servers.get(id).is_some_and(|server| server.approval_status.is_member());
        stored.servers.iter().copied().filter(is_member)
    }
}

fn identity(artifact: &Artifact) -> (ArtifactKind, &str, &str) {
    (artifact.kind, &artifact.name, &artifact.architecture)
}
