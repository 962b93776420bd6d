//! Tests the link against a fake API server with real TLS, and against real Kubernetes where
//! available.

mod conditions;
mod etcd;
pub(super) mod fake_api_server;
mod faults;
mod fixture;
mod https_discovery;
mod imported;
mod join_commands;
mod join_windows;
mod joins;
mod kubeconfig_handlers;
mod maintenance;
mod rbac_install;
mod real;
mod real_addons;
mod real_import;
mod real_strict;
mod resources;
mod response_limits;
mod scale;
mod secrets;
mod signing;
mod strict;
mod token_drift;
mod tunnels;

use muster_state::record::LinkCondition;

use fake_api_server::FakeApiServer;
use fixture::{World, mk_pki};

/// Starts a fake API server and a Muster server, and waits until the link is connected.
async fn start() -> (FakeApiServer, World) {
    let pki = mk_pki();
    let fake_api = FakeApiServer::start(&pki).await;
    let world = World::start(&pki, &format!("127.0.0.1:{}", fake_api.port)).await;
    world.until_condition(LinkCondition::Connected).await;
    (fake_api, world)
}
