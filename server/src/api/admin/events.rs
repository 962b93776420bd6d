//! Lists and filters the events stored in the replicated state.

use muster_proto::admin::v1::{Event, EventList, ListEventsRequest};
use muster_state::{
    ClusterId, State,
    record::{Event as Record, UserScope},
};
use tonic::{Request, Response, Status};

use super::{
    RpcResult,
    call::read_request,
    confine::scope,
    page::ListRequest as _,
    resolve::{self, NodeSelector},
};
use crate::{
    api::wire,
    context::{OperationError, Server},
};

/// The number of events scanned per read of the replicated state. It is small because the Raft
/// state machine cannot apply entries during a read.
const PAGE_SIZE: usize = 256;

pub(crate) async fn list(server: &Server, request: Request<ListEventsRequest>) -> RpcResult<EventList> {
    let pager = request.get_ref().pager()?;
    let (filter, start) = Filter::parse(server, request)?;
    let (size, mut after) = (pager.size, pager.after.parse::<u64>().unwrap_or(start));
    let is_full = |items: &Vec<Event>| items.len() > size;
    let mut items = Vec::new();
    // Without `since`, only the events in the state are returned. With it, older events are also
    // read from the history.
    let first = server.store.read(|state| state.events.front().map_or(u64::MAX, |event| event.sequence));
    while filter.since_ms > 0 && after.saturating_add(1) < first && !is_full(&items) {
        let mut old = server.history.after(after, PAGE_SIZE).await;
        old.retain(|event| event.sequence < first);
        let Some(last) = old.last() else { break };
        after = last.sequence;
        old.retain(|event| filter.matches(event));
        items.extend(server.store.read(|state| {
            let events = old.iter().map(|event| wire::event::render(state, event));
            events.collect::<Vec<_>>()
        }));
    }
    loop {
        let page = server.store.read(|state| Page::of(state, &filter, after));
        items.extend(page.events);
        if is_full(&items) {
            items.truncate(size);
            let next_page_token = pager.token(&items[size - 1].sequence.to_string());
            return Ok(Response::new(EventList { items, next_page_token }));
        } else if page.is_last {
            return Ok(Response::new(EventList { items, next_page_token: String::new() }));
        }
        after = page.reached;
    }
}

/// The event filter of a list or watch request.
#[derive(Debug, Default)]
pub(crate) struct Filter {
    cluster: Option<ClusterId>,
    node: Option<NodeSelector>,
    server: Option<u64>,
    since_ms: u64,
    scope: UserScope,
}

impl Filter {
    /// Parses a request into a filter and the sequence number to resume after.
    pub(crate) fn parse(server: &Server, request: Request<ListEventsRequest>) -> Result<(Self, u64), Status> {
        let (scope, list_request) = (scope(server, &request)?, read_request(request)?);
        let after = list_request.after;
        let filter = server.store.read(|state| Self::of(state, scope, list_request))?;
        Ok((filter, after))
    }

    fn of(state: &State, scope: UserScope, list_request: ListEventsRequest) -> Result<Self, OperationError> {
        let ListEventsRequest { cluster, node, since, server, .. } = list_request;
        Ok(Self {
            cluster: resolve::optional_cluster_id(state, &cluster)?,
            node: NodeSelector::parse(state, &scope, "node", &node)?,
            server: (server != 0).then_some(server),
            since_ms: wire::time::millis(since),
            scope,
        })
    }

    fn matches(&self, event: &Record) -> bool {
        let of_node = match (&self.node, &event.node) {
            (None, _) => true,
            (Some(selector), Some(id)) => selector.matches(id, None),
            (Some(_), None) => false,
        };
        let of_cluster = self.cluster.is_none() || self.cluster == event.cluster;
        let of_server = self.server.is_none() || self.server == event.server;
        of_node
            && of_cluster
            && of_server
            && event.at_ms >= self.since_ms
            && self.scope.includes(event.cluster.as_ref())
    }
}

/// One page of events, collected in a single read of the replicated state.
pub(super) struct Page {
    /// The events that match the filter.
    pub(super) events: Vec<Event>,
    /// The sequence number of the last event scanned, whether or not it matched the filter.
    pub(super) reached: u64,
    /// Whether the page reaches the newest event.
    pub(super) is_last: bool,
    /// Whether some events after the requested sequence number have been pruned.
    pub(super) is_gap: bool,
}

impl Page {
    /// Reads the page of events that follows sequence number `after`.
    pub(crate) fn of(state: &State, filter: &Filter, after: u64) -> Self {
        let first = state.events.partition_point(|event| event.sequence <= after);
        let page_events = || state.events.range(first..).take(PAGE_SIZE);
        let events = page_events().filter(|event| filter.matches(event)).map(|event| wire::event::render(state, event));
        Self {
            events: events.collect(),
            reached: page_events().next_back().map_or(after, |event| event.sequence),
            is_last: state.events.len() - first <= PAGE_SIZE,
            is_gap: state.events.get(first).is_some_and(|event| event.sequence > after + 1),
        }
    }
}

#[cfg(test)]
mod tests;
