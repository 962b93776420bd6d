//! Runs a link to each linked cluster. Like the conductor, it runs only on the leader and only
//! during its term.

use std::{collections::BTreeMap, time::Duration};

use muster_state::{Change, ClusterId, State, record::Cluster};
use tokio::task::{AbortHandle, JoinSet};

use super::{etcd, link};
use crate::operations::Server;

/// The polling interval, in addition to changes: a server may get its keys after it became leader.
const TICK: Duration = Duration::from_secs(5);

/// Keeps links, in each term in which this server leads.
pub async fn run(server: Server) {
    server.ledger.while_leading(|ledger| keep_links(Server { ledger, ..server.clone() })).await;
}

/// Runs the links. It is dropped at the end of the term, and all links with it.
async fn keep_links(server: Server) {
    let mut watch = server.ledger.watch(|change| matches!(change, Change::Cluster(_)));
    let (mut tasks, mut links) = (JoinSet::new(), BTreeMap::<ClusterId, AbortHandle>::new());
    loop {
        let wanted = if server.keys().is_ok() { server.ledger.read(linked) } else { Vec::new() };
        links.retain(|id, link| {
            let stays = wanted.contains(id) && !link.is_finished();
            if !stays {
                link.abort();
            }
            stays
        });
        for id in wanted {
            let server = server.clone();
            links.entry(id.clone()).or_insert_with(|| tasks.spawn(hold(server, id)));
        }
        while tasks.try_join_next().is_some() {}
        tokio::select! {
            () = tokio::time::sleep(TICK) => {}
            changed = watch.changed() => if changed.is_err() { return },
        }
    }
}

/// Runs the link and the etcd monitor. Neither returns.
async fn hold(server: Server, id: ClusterId) {
    tokio::join!(link::keep(server.clone(), id.clone()), etcd::keep(server, id));
}

/// The linked clusters whose API server can accept the link. For a cluster that Muster creates,
/// that is only after its first control plane has joined and installed the link's rights.
fn linked(state: &State) -> Vec<ClusterId> {
    let is_up = |cluster: &&Cluster| {
        cluster.link.is_some() || cluster.is_linked_from_outside() || state.custodian(&cluster.id).is_some()
    };
    let linked = state.clusters.values().filter(|cluster| cluster.spec.is_linked() && cluster.initialised);
    linked.filter(is_up).map(|cluster| cluster.id.clone()).collect()
}
