//! Finds the Nodes that are not Ready or are cordoned, from a list or from the leader's Node watch.
//!
//! An open watch can lag or stall without an error. It therefore replaces a list only for a short time
//! after a list has shown it to be current.

use std::time::Duration;

use kube::{Client, core::PartialObjectMeta};
use muster_model::claim::clip_to;
use muster_state::limits::CLAIM_MAX;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::cordon;
use crate::kubernetes::{
    error::LinkError,
    http_calls::{METADATA, list_as, not_ready_nodes, or_empty},
    nodes::{NodeCache, UnavailableNodes},
};

/// How long the watch is used after a list has confirmed it. This is a third of the time for which the
/// disruption policy relies on a sync.
const CONFIRMED_FOR: Duration = Duration::from_secs(5);

/// The source of the unavailable Nodes for the syncs of one cluster.
pub(crate) struct NodeReader<'a> {
    cache: &'a Mutex<NodeCache>,
    /// When the last list began, if the watch agreed with it.
    confirmed: Option<Instant>,
}

impl<'a> NodeReader<'a> {
    pub(crate) fn new(cache: &'a Mutex<NodeCache>) -> Self {
        Self { cache, confirmed: None }
    }

    /// Makes the next read list the Nodes.
    pub(crate) fn require_list(&mut self) {
        self.confirmed = None;
    }

    pub(super) async fn read(&mut self, api: &Client) -> Result<UnavailableNodes, LinkError> {
        if let Some(watched) = self.confirmed.filter(|at| at.elapsed() < CONFIRMED_FOR).and_then(|_| self.watched()) {
            return Ok(watched);
        }
        self.require_list();
        let started = Instant::now();
        let listed = list(api).await?;
        self.confirmed = (self.watched().as_ref() == Some(&listed)).then_some(started);
        Ok(listed)
    }

    fn watched(&self) -> Option<UnavailableNodes> {
        self.cache.lock().unavailable()
    }
}

async fn list(api: &Client) -> Result<UnavailableNodes, LinkError> {
    let cordoned: Vec<PartialObjectMeta> =
        list_as(api, "/api/v1/nodes?fieldSelector=spec.unschedulable%3Dtrue", METADATA).await?;
    let not_ready = not_ready_nodes(api).await?;
    let entry =
        |node: &PartialObjectMeta| (clip_to(or_empty(&node.metadata.name), CLAIM_MAX), cordon::owner(&node.metadata));
    Ok(UnavailableNodes { not_ready, cordoned: cordoned.iter().map(entry).collect() })
}
