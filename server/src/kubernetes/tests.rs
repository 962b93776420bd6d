//! Tests the link against a fake API server with real TLS, and against real Kubernetes where
//! available.

mod comparing;
mod conditions;
mod discovering;
pub(super) mod double;
mod endless;
mod etcd;
mod faults;
mod imported;
mod journeys;
mod lines;
mod maintenance;
mod outside;
mod real;
mod real_import;
mod real_strict;
mod resources;
mod rights;
mod secrets;
mod signing;
mod strict;
mod thousand;
mod tunnels;
mod windows;
mod world;

use muster_state::record::LinkCondition;

use double::FakeApiServer;
use world::{World, mk_pki};

/// Starts a fake API server and a Muster server, and waits until the link is connected.
async fn start() -> (FakeApiServer, World) {
    let pki = mk_pki();
    let double = FakeApiServer::start(&pki).await;
    let world = World::start(&pki, &format!("127.0.0.1:{}", double.port)).await;
    world.until_condition(LinkCondition::Connected).await;
    (double, world)
}
