//! Computes the verdict on the fleet's health.

use std::collections::BTreeSet;

use muster_health::{FleetView, show::cluster_name};
use muster_model::maintenance::label_selector::LabelSelector;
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
/// A `selector` omits the clusters that it does not match, and all machines outside the others.
///
/// Reads one record at a time and yields, so that a large fleet blocks neither Raft nor other calls.
pub(crate) async fn evaluate(
    server: &Server,
    status: &Status,
    (role, scope): (UserRole, &UserScope),
    selector: Option<&LabelSelector>,
) -> Verdict {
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
        clusters.extend(store.read(|state| {
            let cluster = state.clusters.get(&id)?;
            let is_selected = selector.is_none_or(|selector| selector.matches(&cluster.spec.labels));
            is_selected.then(|| clusters::wire::for_verdict(state, cluster, now_ms))
        }));
    }
    if selector.is_some() {
        let selected: BTreeSet<String> = clusters.iter().map(cluster_name).collect();
        nodes.retain(|node| selected.contains(&node.cluster));
    }
    // Problems of one kind keep this order, and the status shows only the first ones.
    clusters.sort_by_cached_key(cluster_name);
    muster_health::evaluate(&FleetView {
        nodes: nodes.iter().collect(),
        clusters: clusters.iter().collect(),
        is_selection: selector.is_some(),
        status: Some(status),
        now: status.server_time.and_then(|at| jiff::Timestamp::from_second(at.seconds).ok()).unwrap_or_default(),
    })
}
