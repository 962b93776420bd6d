//! Samples for control plane certificates.

use muster_state::{CommandEnvelope, Reply, command::RecordHello};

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
        ("SubmitJob-renewal", plain(renew(&"03node".into()))),
    ]
}

pub(super) fn replies() -> Vec<(&'static str, Reply)> {
    vec![("RenewCertificates", Reply::RenewCertificates(()))]
}

/// Adds a control plane's certificate report and a renewal request.
pub(super) fn add_to(world: &mut World) {
    world.done(report(world.node(&"03node".into()).facts.clone()));
    world.done(ask(true));
}
