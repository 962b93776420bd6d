//! Samples for bundles and OS images.

use muster_state::{
    CommandEnvelope, Reply,
    command::{RecordArtifactCopies, UpgradeAgents},
};

use super::plain;
use crate::artifacts::{add, bundle, delete, os_image};

pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let copies = RecordArtifactCopies { server: 2, complete: [os_image("debian").digest()].into() };
    vec![
        ("AddArtifact", plain(add(os_image("debian")))),
        ("DeleteArtifact", plain(delete(&bundle("v1.36.2")))),
        ("RecordArtifactCopies", plain(copies)),
        ("UpgradeAgents", plain(UpgradeAgents { nodes: ["01node".into()].into(), version: "0.2.0".into() })),
    ]
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![
        ("AddArtifact", Reply::AddArtifact(())),
        ("DeleteArtifact", Reply::DeleteArtifact(())),
        ("RecordArtifactCopies", Reply::RecordArtifactCopies(())),
        ("UpgradeAgents", Reply::UpgradeAgents(())),
    ]
}
