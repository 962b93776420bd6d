//! Samples for add-ons and cluster client certificates.

use muster_state::{
    CommandEnvelope, Digest, NodeName, Reply, SecretName,
    command::{Applied, CheckImages, DeleteIssuer, IssueKubeletCertificate, ResealSecrets, SignOut},
    record::AddonPhase,
};

use super::{plain, rotating};
use crate::kubectl::{ann, applied, certificate};
use crate::world::{DAY_MS, START_MS, World};
use crate::{addons, oidc};

pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    let failed = addons::applied(1, AddonPhase::Failed);
    let resealed = rotating::resealed(SecretName::Addon("c1".into(), "cni".into()));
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
        ("SetAddons", plain(addons::set(addons::content(2)))),
        ("CheckImages", plain(CheckImages { cluster: "c1".into(), images: vec!["a.example/b:1".into()] })),
        ("RecordAddon", plain(failed)),
        ("RecordApplied-rbac", plain(applied(Applied::Rbac))),
        ("RecordApplied-bindings", plain(applied(Applied::UserBindings(Digest([3; 32]))))),
        ("SetIssuer", plain(oidc::issuer())),
        ("SignIn", plain(oidc::sign_in(&World::new(), "ann", 80))),
        ("RefuseSignIn", plain(oidc::refusal("ann"))),
        ("SignOut", plain(SignOut { name: "oidc.80".into() })),
        ("DeleteIssuer", plain(DeleteIssuer { name: "corp".into() })),
        ("ReleaseClusterCertificate", plain(certificate(START_MS + DAY_MS))),
        ("ResealSecrets-addon", plain(ResealSecrets { secrets: vec![resealed] })),
    ]
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![
        ("IssueKubeletCertificate", Reply::IssueKubeletCertificate(NodeName::parse("w1").unwrap())),
        ("SetIssuer", Reply::SetIssuer(())),
        ("DeleteIssuer", Reply::DeleteIssuer(())),
        ("SignIn", Reply::SignIn(())),
        ("RefuseSignIn", Reply::RefuseSignIn(())),
        ("SignOut", Reply::SignOut(())),
        ("SetAddons", Reply::SetAddons(())),
        ("RecordAddon", Reply::RecordAddon(())),
        ("CheckImages", Reply::CheckImages((1, 1))),
        ("RecordApplied", Reply::RecordApplied(())),
        ("ReleaseClusterCertificate", Reply::ReleaseClusterCertificate(())),
    ]
}

/// Adds an add-on to a cluster and issues a client certificate for it to a user.
pub(super) fn add_to(world: &mut World) {
    world.done(addons::set(addons::content(1)));
    world.done(ann());
    world.done(oidc::issuer());
    world.done(oidc::sign_in(world, "ann", 80));
    world.done(certificate(START_MS + DAY_MS));
}
