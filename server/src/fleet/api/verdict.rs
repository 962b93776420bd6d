//! Computes the verdict on the fleet's health.

use muster_health::FleetView;
use muster_proto::admin::v1::{Cluster, Node, Status, Verdict};
use muster_state::{
    ClusterId,
    configuration::Digests,
    record::{UserRole, UserScope},
};
use tokio::task::coop::consume_budget;

use crate::context::Server;
use crate::{clusters, nodes};

/// Evaluates the health of what a user may see. `status` must have been rendered for that user.
///
/// Reads one record at a time and yields, so that a large fleet blocks neither Raft nor other calls.
pub(crate) async fn evaluate(server: &Server, status: &Status, (role, scope): (UserRole, &UserScope)) -> Verdict {
    let (filter, mut digests) = (nodes::api::Filter::visible_to(role, scope), Digests::default());
    let ids = filter.ids(server);
    let (mut nodes, mut clusters): (Vec<Node>, Vec<Cluster>) = (Vec::with_capacity(ids.len()), Vec::new());
    for id in ids {
        consume_budget().await;
        nodes.extend(filter.view_with(server, &id, nodes::wire::for_verdict, &mut digests));
    }
    let (store, now_ms) = (&server.store, server.store.now_ms());
    let ids: Vec<ClusterId> =
        store.read(|state| state.clusters.keys().filter(|id| scope.includes(Some(id))).cloned().collect());
    for id in ids {
        consume_budget().await;
        clusters.extend(store.read(|state| Some(clusters::wire::for_verdict(state, state.clusters.get(&id)?, now_ms))));
    }
    muster_health::evaluate(&FleetView {
        nodes: nodes.iter().collect(),
        clusters: clusters.iter().collect(),
        status: Some(status),
        now: status.server_time.and_then(|at| jiff::Timestamp::from_second(at.seconds).ok()).unwrap_or_default(),
    })
}
