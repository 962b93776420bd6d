//! Samples for control plane certificates.

use muster_model::ca_rotation::SigningKey;
use muster_state::{
    CommandEnvelope, Reply,
    ca_rotation::record::{KeyPair, RotationOptions, RotationPass},
    command::RecordHello,
    command::{RotateClusterCa, RotationAction},
    record::CaCertificate,
};

use super::plain;
use crate::certificates::{ask, hello, renew};
use crate::world::{self, DAY_MS, START_MS, World};

fn report(facts: muster_state::facts::Facts) -> RecordHello {
    hello(&"03node".into(), facts, START_MS + 80 * DAY_MS, &["kube-scheduler"])
}

/// Returns samples of the commands for control plane certificates.
pub(super) fn commands() -> Vec<(&'static str, CommandEnvelope)> {
    vec![
        ("RecordHello-control-plane", plain(report(world::facts(3)))),
        ("RenewCertificates", plain(ask(true))),
        ("RotateClusterCa", plain(rotation())),
        ("SubmitJob-renewal", plain(renew(&"03node".into()))),
    ]
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![("RenewCertificates", Reply::RenewCertificates(())), ("RotateClusterCa", Reply::RotateClusterCa(()))]
}

/// Adds a control plane's certificate report and a renewal request.
pub(super) fn add_to(world: &mut World) {
    world.done(report(world.node(&"03node".into()).facts.clone()));
    world.done(ask(true));
}

fn rotation() -> RotateClusterCa {
    let public =
        CaCertificate { name: "ca.crt".into(), pem: "new".into(), pins: vec!["sha256:01".into()], not_after_ms: 7 };
    let keys = [(SigningKey::Cluster, KeyPair { public, private: crate::world::secret(1) })].into();
    let action = RotationAction::Begin { keys, cross_signed: "cross".into(), certificate_key: crate::world::secret(1) };
    let options = RotationOptions {
        until: RotationPass::Reissue,
        restarts_pods: true,
        stranded: [crate::world::name("w1")].into(),
    };
    RotateClusterCa { cluster: "c1".into(), revision: 0, action, options, ignores_window: true }
}
