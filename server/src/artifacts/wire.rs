//! Converts artifacts to and from their protobuf messages.

use muster_model::artifact::{Artifact, ArtifactFile, ArtifactKind};
use muster_proto::admin::v1::{self, artifact::Kind};
use muster_state::{
    State,
    record::{ServerStatus, StoredArtifact},
};

use crate::{api::wire::time::timestamp, context::OperationError};

/// Converts a record to its message.
pub(super) fn render(state: &State, stored: &StoredArtifact) -> v1::Artifact {
    let artifact = &stored.artifact;
    let kind = match artifact.kind {
        ArtifactKind::Bundle => Kind::Bundle,
        ArtifactKind::OsImage => Kind::OsImage,
        ArtifactKind::Agent => Kind::Agent,
    };
    let voters = state.servers_with_approval_status(ServerStatus::Voter).count();
    v1::Artifact {
        kind: kind.into(),
        name: artifact.name.clone(),
        architecture: artifact.architecture.clone(),
        files: artifact.files.iter().cloned().map(Into::into).collect(),
        images: artifact.images.clone(),
        digest: artifact.digest(),
        uploaded: timestamp(stored.uploaded_ms),
        servers: state.artifact_holders(stored).collect(),
        desired_servers: u32::try_from(voters).unwrap_or(u32::MAX),
    }
}

/// Parses and validates an artifact.
pub(super) fn parse(message: v1::Artifact) -> Result<Artifact, OperationError> {
    let kind = parse_kind(message.kind())?;
    let files = message.files.into_iter().map(ArtifactFile::from).collect();
    let artifact =
        Artifact { kind, name: message.name, architecture: message.architecture, files, images: message.images };
    match artifact.faults().into_iter().next() {
        Some(fault) => Err(OperationError::invalid(format!("artifact.{}", fault.field), fault.problem)),
        None => Ok(artifact),
    }
}

pub(super) fn parse_kind(kind: Kind) -> Result<ArtifactKind, OperationError> {
    match kind {
        Kind::Bundle => Ok(ArtifactKind::Bundle),
        Kind::OsImage => Ok(ArtifactKind::OsImage),
        Kind::Agent => Ok(ArtifactKind::Agent),
        Kind::Unspecified => Err(OperationError::invalid("kind", "must be Bundle, OsImage or Agent")),
    }
}
