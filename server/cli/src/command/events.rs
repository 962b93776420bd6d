//! `muster events` and `muster logs`: print fleet events and a node's logs.

use std::{cell::Cell, ops::ControlFlow};

use muster_proto::admin::v1::{Event, ListEventsRequest, LogLine, ReadUnitLogRequest};

use crate::args::{EventsArgs, LogsArgs};
use crate::client::{Session, clear_unknown_reason};
use crate::common_args::Format;
use crate::console::{Console, Document, format_timestamp, json_line, plain, yaml};
use crate::exit::{Exit, Failure};
use crate::node::logs::open_log;
use crate::show::listing::{self, ClusterColumn, WatchPrinter};

pub(crate) async fn run(
    args: &EventsArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let node = match &args.node {
        Some(node) => session.node(node, cluster).await?.id,
        None => String::new(),
    };
    let request = ListEventsRequest {
        cluster: cluster.unwrap_or_default().to_owned(),
        node,
        after: 0,
        since: args.since.map(|since| since.time(console.now())),
        ..ListEventsRequest::default()
    };
    if args.watch {
        return watch(request, session, console).await;
    }
    let events = session.events(&request).await?;
    let column = ClusterColumn::of::<Event>(session, cluster, console.format).await?;
    listing::show_with(&events, false, column, console)?;
    Ok(Exit::Done)
}

/// Prints events as they arrive. After a disconnect, resumes from the last event received.
pub(crate) async fn watch(
    request: ListEventsRequest,
    session: &Session,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let last = Cell::new(request.after);
    let chosen = Some(request.cluster.as_str()).filter(|cluster| !cluster.is_empty());
    let mut feed = WatchPrinter::new(ClusterColumn::of::<Event>(session, chosen, console.format).await?);
    let open = async || {
        let request = ListEventsRequest { after: last.get(), ..request.clone() };
        session.call(async |client| client.fleet().watch_events(request.clone()).await).await
    };
    session
        .follow(open, console, |event, console| {
            last.set(last.get().max(event.sequence));
            feed.print(&[clear_unknown_reason(event)], console)?;
            Ok(ControlFlow::Continue(()))
        })
        .await?;
    Ok(Exit::Done)
}

pub(super) async fn logs(
    args: &LogsArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let node = session.node(&args.node, cluster).await?;
    let (unit, since) = (args.unit.clone().unwrap_or_default(), args.since.map(|since| since.time(console.now())));
    let lines = open_log(ReadUnitLogRequest { node: node.id, unit, since, follow: args.follow }, session).await?;
    // Do not reopen a broken stream, because it would repeat lines that were already printed.
    let mut is_empty = true;
    let mut each = |line: LogLine| {
        is_empty = false;
        show_line(&line, console).map(ControlFlow::Continue)
    };
    match session.read(lines, &mut each).await? {
        ControlFlow::Continue(()) | ControlFlow::Break(()) => {}
    }
    if is_empty && args.unit.is_some() {
        console.info("The machine has no such lines.");
    } else if is_empty {
        console.info(
            "No logs are available for this node. Each server keeps only the output it received since it started.",
        );
        console.next("on the machine: journalctl -u muster-agent");
    }
    Ok(Exit::Done)
}

fn show_line(line: &LogLine, console: &mut Console) -> Result<(), Failure> {
    let text = match console.format {
        Format::Json => json_line(&Document::new("LogLine", line))?,
        Format::Yaml => format!("---\n{}", yaml(&Document::new("LogLine", line))?),
        Format::Table | Format::Name => plain(&line.text),
        Format::Wide => format!("{} {} {}", format_timestamp(line.at.as_ref()), plain(&line.step), plain(&line.text)),
    };
    console.data(&text)
}
