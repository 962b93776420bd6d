//! The fake server's watch. It does not track revisions, so every watch starts with a full list.

use std::collections::BTreeMap;
use std::time::Duration;

use muster_proto::admin::v1::{put::Item, watch_response::Change, *};
use tokio_stream::wrappers::UnboundedReceiverStream;

use super::{Fake, Items, World};

type WatchedItems = BTreeMap<(Kind, String), Item>;

pub(super) fn start(fake: Fake, request: WatchRequest) -> Items<WatchResponse> {
    let (out, stream) = tokio::sync::mpsc::unbounded_channel();
    tokio::spawn(async move {
        let send = |change| drop(out.send(Ok(WatchResponse { change: Some(change) })));
        send(Change::Reset(Reset { too_old: !request.revision.is_empty() }));
        let (mut sent, mut beat) = (WatchedItems::new(), tokio::time::interval(Duration::from_millis(10)));
        while !out.is_closed() {
            beat.tick().await;
            let mut world = fake.world();
            if let Some(refusal) = world.refuse.clone() {
                return drop(out.send(Err(refusal)));
            }
            let now = watched_items(&world, &request);
            for ((kind, id), item) in now.iter().filter(|(key, item)| sent.get(*key) != Some(*item)) {
                send(Change::Put(Put { kind: (*kind).into(), id: id.clone(), item: Some(item.clone()) }));
            }
            for (kind, id) in sent.into_keys().filter(|key| !now.contains_key(key)) {
                send(Change::Removed(Removed { kind: kind.into(), id }));
            }
            send(Change::Synced(Synced { revision: "7".into(), stale: false }));
            sent = now;
            if !world.node_updates.is_empty() {
                let moved = world.node_updates.remove(0);
                world.nodes.iter_mut().filter(|node| node.id == moved.id).for_each(|node| *node = moved.clone());
            }
        }
    });
    Box::pin(UnboundedReceiverStream::new(stream))
}

fn watched_items(world: &World, request: &WatchRequest) -> WatchedItems {
    let nodes = world.nodes(&request.nodes.clone().unwrap_or_default());
    let nodes = nodes.into_iter().map(|node| ((Kind::Node, node.id.clone()), Item::Node(node)));
    let clusters = world.clusters.iter().map(|one| ((Kind::Cluster, one.id.clone()), Item::Cluster(one.clone())));
    nodes.chain(clusters).filter(|((kind, _), _)| request.kinds.contains(&(*kind).into())).collect()
}
