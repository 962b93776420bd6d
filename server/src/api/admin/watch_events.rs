//! Streams events as they occur, exactly once and in order.

use muster_proto::admin::v1::{Event, ListEventsRequest};
use muster_state::Change;
use tonic::{Request, Status};

use super::{
    RpcResult,
    events::{Filter, Page},
    stream::{self, ResponseStream, StreamSender},
};
use crate::context::Server;

pub(crate) fn start(server: &Server, request: Request<ListEventsRequest>) -> RpcResult<ResponseStream<Event>> {
    let (filter, after) = Filter::parse(server, request)?;
    let feeding = server.clone();
    Ok(stream::start(&server.stopping, move |reader| feed(feeding, filter, after, reader)))
}

async fn feed(server: Server, filter: Filter, mut after: u64, reader: StreamSender<Event>) -> Result<(), Status> {
    // Subscribe before the first read, so that no event is missed between the two.
    let mut watch = server.store.watch(|change| matches!(change, Change::Event(_)));
    // A gap before the first page is not an error: those events were pruned before the watch began.
    let mut promised = false;
    loop {
        let page = server.store.read(|state| Page::of(state, &filter, after));
        if page.is_gap && promised {
            let lost = format!("events after {after} are no longer kept: the client was too slow; watch again");
            return Err(Status::data_loss(lost));
        }
        for event in page.events {
            reader.send(event).await?;
        }
        (after, promised) = (page.reached, true);
        if page.is_last && watch.changed().await.is_err() {
            return Ok(());
        }
    }
}
