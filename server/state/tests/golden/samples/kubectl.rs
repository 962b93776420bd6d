//! Samples for manifests and cluster client certificates.

use muster_state::{
    CommandEnvelope, Digest, NodeName, Reply, SecretName,
    command::{Applied, IssueKubeletCertificate, ResealSecrets},
};

use super::{plain, rotating};
use crate::kubectl::{ann, applied, certificate, manifests};
use crate::world::{DAY_MS, START_MS, World};

pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let failed = applied(Applied::Manifests { revision: 1, problem: Some("403".into()) });
    let resealed = rotating::resealed(SecretName::Manifests("c1".into()));
    let kubelet = IssueKubeletCertificate {
        node: "01node".into(),
        attempt: 1,
        identity_key: Digest([1; 32]),
        kubelet_key: Digest([2; 32]),
        not_after_ms: START_MS + DAY_MS,
        caller: "spiffe://fleet/server/1".into(),
    };
    vec![
        ("IssueKubeletCertificate", plain(kubelet)),
        ("SetManifests", plain(manifests(2))),
        ("RecordApplied-manifests", plain(failed)),
        ("RecordApplied-rbac", plain(applied(Applied::Rbac))),
        ("RecordApplied-bindings", plain(applied(Applied::UserBindings))),
        ("ReleaseClusterCertificate", plain(certificate(START_MS + DAY_MS))),
        ("ResealSecrets-manifests", plain(ResealSecrets { secrets: vec![resealed] })),
    ]
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![
        ("IssueKubeletCertificate", Reply::IssueKubeletCertificate(NodeName::parse("w1").unwrap())),
        ("SetManifests", Reply::SetManifests(())),
        ("RecordApplied", Reply::RecordApplied(())),
        ("ReleaseClusterCertificate", Reply::ReleaseClusterCertificate(())),
    ]
}

/// Adds manifests to a cluster and issues a client certificate for it to a user.
pub(super) fn add_to(world: &mut World) {
    world.done(manifests(1));
    world.done(ann());
    world.done(certificate(START_MS + DAY_MS));
}
