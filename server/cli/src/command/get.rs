//! `muster get`: lists, and what changes in them.

mod listing;

use std::ops::ControlFlow;
use std::time::Duration;

use muster_proto::admin::v1::{
    Cluster, ListClustersRequest, ListEventsRequest, ListNodesRequest, ListPermitsRequest, ListServersRequest,
    ListTokensRequest,
};

pub(super) use listing::{Feed, show};

use super::{events, server};
use crate::args::{GetArgs, Kind, ListServersArgs};
use crate::client::{Patience, Session};
use crate::console::Console;
use crate::exit::{Exit, Failure};
use crate::show::{PoolItem, label};

/// How often a list is asked for again with `--watch`, where the server has no stream of its
/// changes.
const POLL: Duration = Duration::from_secs(2);

pub(super) async fn run(
    args: &GetArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    if args.selector.is_some() && matches!(args.kind, Kind::Clusters | Kind::Permits | Kind::Servers | Kind::Events) {
        return Err(Failure::new(
            Exit::Usage,
            "clusters, permits, servers and events have no labels, so -l cannot pick among them",
        ));
    }
    let of_nodes = [&args.pool, &args.role, &args.phase].iter().any(|filter| filter.is_some());
    if of_nodes && args.kind != Kind::Nodes {
        return Err(Failure::new(Exit::Usage, "--pool, --role and --phase pick among nodes only"));
    }
    let in_cluster = || cluster.unwrap_or_default().to_owned();
    let of_events = || ListEventsRequest { cluster: in_cluster(), ..ListEventsRequest::default() };
    match (args.kind, args.id.as_deref()) {
        (Kind::Nodes, _) if args.watch => watch_nodes(args, session, cluster, console).await?,
        (Kind::Nodes, Some(id)) => list(args, console, async || Ok(vec![session.node(id, cluster).await?])).await?,
        (Kind::Nodes, None) => {
            let request = nodes_of(args, cluster);
            let fetch = async || {
                let listed = session.call(async |mut client| client.list_nodes(request.clone()).await).await?;
                let mut nodes = listed.items;
                // Those without a name wait for an approval, whose command stands below the table.
                nodes.sort_by_cached_key(|node| (node.name.is_empty(), node.cluster.clone(), label(node).to_owned()));
                Ok(nodes)
            };
            list(args, console, fetch).await?;
        }
        (Kind::Clusters, Some(id)) => list(args, console, async || Ok(vec![session.cluster(id).await?])).await?,
        (Kind::Clusters, None) => list(args, console, async || clusters(session, in_cluster()).await).await?,
        (Kind::Pools, id) => {
            let fetch = async || Ok(PoolItem::of_clusters(&clusters(session, in_cluster()).await?));
            list(args, console, async || only(fetch().await?, id, "pool", |item, id| item.pool().name == id)).await?;
        }
        (Kind::Tokens, Some(id)) => list(args, console, async || Ok(vec![session.token(id).await?])).await?,
        (Kind::Tokens, None) => {
            let request = ListTokensRequest { cluster: in_cluster() };
            let fetch = async || session.call(async |mut client| client.list_tokens(request.clone()).await).await;
            list(args, console, async || Ok(fetch().await?.items)).await?;
        }
        (Kind::Permits, id) => {
            let request = ListPermitsRequest { cluster: in_cluster() };
            let fetch = async || session.call(async |mut client| client.list_permits(request.clone()).await).await;
            list(args, console, async || only(fetch().await?.items, id, "permit", |permit, id| permit.kind == id))
                .await?;
        }
        (Kind::Servers, Some(id)) => list(args, console, async || Ok(vec![session.server_named(id).await?])).await?,
        (Kind::Servers, None) if args.watch => {
            let request = ListServersRequest::default();
            let fetch = async || session.call(async |mut client| client.list_servers(request).await).await;
            list(args, console, async || Ok(fetch().await?.items)).await?;
        }
        (Kind::Servers, None) => server::list(&ListServersArgs::default(), session, console).await?,
        (Kind::Events, _) if args.watch => return events::watch(of_events(), session, console).await,
        (Kind::Events, id) => {
            let request = of_events();
            let fetch = async || session.call(async |mut client| client.list_events(request.clone()).await).await;
            let is = |event: &_, id: &str| listing::Item::name(event) == format!("event/{id}");
            list(args, console, async || only(fetch().await?.items, id, "event", is)).await?;
        }
    }
    Ok(Exit::Done)
}

/// Shows what `fetch` finds: once, or with `--watch` whatever of it changes.
async fn list<T: listing::Item>(
    args: &GetArgs,
    console: &mut Console,
    fetch: impl AsyncFn() -> Result<Vec<T>, Failure>,
) -> Result<(), Failure> {
    let mut feed = Feed::default();
    loop {
        let mut items = fetch().await?;
        items.retain(|item| args.selector.as_ref().is_none_or(|query| query.matches(&item.labels())));
        if !args.watch {
            return show(&items, args.id.is_some(), console);
        }
        feed.changes(&items, console)?;
        tokio::time::sleep(POLL).await;
    }
}

/// All clusters, or the named one.
pub(super) async fn clusters(session: &Session, cluster: String) -> Result<Vec<Cluster>, Failure> {
    let request = ListClustersRequest { cluster };
    Ok(session.call(async |mut client| client.list_clusters(request.clone()).await).await?.items)
}

/// The nodes that the options pick.
fn nodes_of(args: &GetArgs, cluster: Option<&str>) -> ListNodesRequest {
    let text = |option: &Option<String>| option.clone().unwrap_or_default();
    ListNodesRequest {
        node: String::new(),
        cluster: cluster.unwrap_or_default().to_owned(),
        phase: text(&args.phase),
        pool: text(&args.pool),
        role: text(&args.role),
        with_removed: false,
    }
}

fn only<T>(mut items: Vec<T>, id: Option<&str>, kind: &str, is: impl Fn(&T, &str) -> bool) -> Result<Vec<T>, Failure> {
    let Some(id) = id else { return Ok(items) };
    items.retain(|item| is(item, id));
    if items.is_empty() {
        return Err(Failure::new(Exit::Conflict, format!("no {kind} {id:?}")).with_next(format!("muster get {kind}s")));
    }
    Ok(items)
}

async fn watch_nodes(
    args: &GetArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<(), Failure> {
    let node = match &args.id {
        Some(id) => session.node(id, cluster).await?.id,
        None => String::new(),
    };
    let request = ListNodesRequest { node, ..nodes_of(args, cluster) };
    let open = async || session.call(async |mut client| client.watch_nodes(request.clone()).await).await;
    let mut feed = Feed::default();
    let each = |node| {
        let is_meant = args.selector.as_ref().is_none_or(|query| query.matches(&listing::Item::labels(&node)));
        if is_meant {
            feed.changes(&[node], console)?;
        }
        Ok(ControlFlow::Continue(()))
    };
    session.follow(Patience::Short, open, each).await
}
