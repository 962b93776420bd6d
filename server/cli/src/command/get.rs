//! `muster get`: lists and watches resources.

use std::collections::BTreeMap;

use muster_model::{artifact::ArtifactKind, maintenance::label_selector::LabelSelector};
use muster_proto::admin::v1::{
    Cluster, ListEventsRequest, ListLocksRequest, ListNodesRequest, Node, Server, WatchRequest,
};

use super::{events, phase, user};
use crate::client::{RetryPolicy, Session, Update, Watch, retry_until_reachable};
use crate::cluster::add_machines_hint;
use crate::cluster::output::{addon::AddonItem, pool::PoolItem};
use crate::common_args::{GetArgs, Kind, values::LabelQuery};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::login::issuer;
use crate::show::listing::{self, ClusterColumn, WatchPrinter};
use crate::show::{label, resources};
use crate::{artifact, etcd, etcd_backup, job, operation, selection, server};

pub(crate) async fn run(
    args: &GetArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    check_filters(args)?;
    let in_cluster = || cluster.unwrap_or_default().to_owned();
    let of_events = || ListEventsRequest { cluster: in_cluster(), ..ListEventsRequest::default() };
    let query = (args, session, cluster);
    match (args.kind, args.id.as_deref()) {
        (Kind::Nodes, Some(id)) => list(query, console, async || Ok(vec![session.node(id, cluster).await?])).await?,
        (Kind::Nodes, None) => {
            let request = list_nodes_request(args, cluster)?;
            list(query, console, async || sorted_nodes(&request, session).await).await?;
        }
        (Kind::Clusters, Some(id)) => list(query, console, async || Ok(vec![session.cluster(id).await?])).await?,
        (Kind::Clusters, None) => {
            let selector = cluster_selector(args)?;
            let fetch = async || match &selector {
                Some(selector) => selection::matching(selector, session).await,
                None => session.clusters(&in_cluster()).await,
            };
            list(query, console, fetch).await?;
        }
        (Kind::Pools, _) => {
            let fetch = async || Ok(PoolItem::of_clusters(&session.clusters(&in_cluster()).await?));
            list_by_name(query, console, fetch).await?;
        }
        (Kind::Operations, Some(id)) => {
            list(query, console, async || Ok(vec![operation::get(id, session).await?])).await?;
        }
        (Kind::Operations, None) => {
            list(query, console, async || operation::list(&in_cluster(), session).await).await?
        }
        (Kind::Snapshots, _) => etcd_backup::several::list(args, &owners(query).await?, console)?,
        (Kind::Addons, _) => {
            list_by_name(query, console, async || Ok(AddonItem::of_clusters(&owners(query).await?))).await?;
        }
        (Kind::EtcdMembers, _) => etcd::list(args, &session.chosen_cluster(cluster).await?, console)?,
        (Kind::Jobs, _) => {
            list_by_name(query, console, async || job::list(args.node.as_deref(), session, cluster).await).await?;
        }
        (Kind::Tokens, Some(id)) => list(query, console, async || Ok(vec![session.token(id).await?])).await?,
        (Kind::Tokens, None) => list(query, console, async || session.tokens(&in_cluster()).await).await?,
        (Kind::Locks, _) => {
            let request = ListLocksRequest { cluster: in_cluster(), ..Default::default() };
            list_by_name(query, console, async || session.list(&request).await).await?;
        }
        (Kind::Servers, Some(id)) => list(query, console, async || Ok(vec![session.server_named(id).await?])).await?,
        (Kind::Servers, None) if args.watch => watch::<Server>(query, None, console).await?,
        (Kind::Servers, None) => server::list(args, session, console).await?,
        (Kind::Users, _) => user::list(args, session, console).await?,
        (Kind::Issuers, _) => issuer::list(args, session, console).await?,
        (Kind::Bundles | Kind::OsImages, _) => {
            let kind = if args.kind == Kind::Bundles { ArtifactKind::Bundle } else { ArtifactKind::OsImage };
            list_by_name(query, console, async || artifact::list(kind, session).await).await?;
        }
        (Kind::Events, _) if args.watch => return events::watch(of_events(), session, console).await,
        (Kind::Events, _) => list_by_name(query, console, async || session.events(&of_events()).await).await?,
    }
    Ok(Exit::Done)
}

/// Rejects the filters that do not apply to the kind of resource.
fn check_filters(args: &GetArgs) -> Result<(), Failure> {
    let is_labelled = matches!(args.kind, Kind::Nodes | Kind::Clusters | Kind::Pools | Kind::Tokens | Kind::Snapshots);
    let of_nodes = [&args.pool, &args.role, &args.phase].iter().any(|filter| filter.is_some());
    let problem = if args.selector.is_some() && !is_labelled {
        format!("{} have no labels, so -l cannot be used", args.kind)
    } else if of_nodes && args.kind != Kind::Nodes {
        "--pool, --role and --phase apply only to nodes".to_owned()
    } else if args.node.is_some() && args.kind != Kind::Jobs {
        "--node applies only to jobs; for a node's events, use `muster events --node`".to_owned()
    } else if (args.stale || args.all) && args.kind != Kind::Servers {
        "--stale and --all apply only to servers".to_owned()
    } else {
        return Ok(());
    };
    Err(Failure::new(Exit::Usage, problem))
}

/// Returns `--selector` as a selector of clusters.
fn cluster_selector(args: &GetArgs) -> Result<Option<LabelSelector>, Failure> {
    args.selector.as_ref().map(LabelQuery::selector).transpose().map_err(|why| Failure::new(Exit::Usage, why))
}

/// Returns the clusters whose snapshots or add-ons are listed.
async fn owners((args, session, cluster): ListQuery<'_>) -> Result<Vec<Cluster>, Failure> {
    match (cluster_selector(args)?, cluster) {
        (Some(selector), _) => selection::matching(&selector, session).await,
        (None, Some(name)) => Ok(vec![session.cluster(name).await?]),
        (None, None) => session.clusters("").await,
    }
}

async fn sorted_nodes(request: &ListNodesRequest, session: &Session) -> Result<Vec<Node>, Failure> {
    let mut nodes = session.nodes(request).await?;
    // Unnamed nodes are pending approval. Sort them last, next to the approval commands below the table.
    nodes.sort_by_cached_key(|node| (node.name.is_empty(), node.cluster.clone(), label(node).to_owned()));
    Ok(nodes)
}

/// The arguments, the session and the value of `--cluster`.
type ListQuery<'a> = (&'a GetArgs, &'a Session, Option<&'a str>);

/// Prints the resources that `fetch` returns and, with `--watch`, their subsequent changes.
async fn list<T: listing::Item>(
    query @ (args, session, cluster): ListQuery<'_>,
    console: &mut Console,
    fetch: impl AsyncFn() -> Result<Vec<T>, Failure>,
) -> Result<(), Failure> {
    if args.watch {
        let names = if args.id.is_some() { Some(fetch().await?.iter().map(T::name).collect()) } else { None };
        return watch::<T>(query, names, console).await;
    }
    let mut items = fetch().await?;
    items.retain(|item| has_labels(args, item));
    let column = ClusterColumn::of::<T>(session, cluster, console.format).await?;
    resources::print(&items, args, column, console)?;
    let is_all = [&args.pool, &args.role, &args.phase].iter().all(|it| it.is_none()) && args.selector.is_none();
    if items.is_empty() && is_all && args.kind == Kind::Nodes && console.is_human_readable() {
        let all = session.clusters(cluster.unwrap_or_default()).await?;
        console.next(&match all.first() {
            Some(first) => add_machines_hint(first, session).await,
            None => "muster cluster create NAME --endpoint HOST:6443 --kubernetes VERSION".to_owned(),
        });
    }
    Ok(())
}

/// Prints resources like [`list`], for a kind that the servers cannot look up by name.
async fn list_by_name<T: listing::Item>(
    query @ (args, ..): ListQuery<'_>,
    console: &mut Console,
    fetch: impl AsyncFn() -> Result<Vec<T>, Failure>,
) -> Result<(), Failure> {
    Box::pin(list(query, console, async || resources::select(fetch().await?, args, T::name))).await
}

fn has_labels(args: &GetArgs, item: &impl listing::Item) -> bool {
    args.selector.as_ref().is_none_or(|query| match args.kind {
        Kind::Clusters => query.selector().is_ok_and(|selector| selector.matches(&item.labels())),
        _ => query.matches(&item.labels()),
    })
}

/// Prints all resources of a kind, or only those in `names`, then reports each change and removal.
async fn watch<T: listing::Item>(
    (args, session, cluster): ListQuery<'_>,
    names: Option<Vec<String>>,
    console: &mut Console,
) -> Result<(), Failure> {
    let node = names.iter().flatten().find_map(|name| name.strip_prefix("node/")).unwrap_or_default().to_owned();
    let nodes = ListNodesRequest { node, ..list_nodes_request(args, cluster)? };
    let request = WatchRequest { cluster: nodes.cluster.clone(), nodes: Some(nodes), ..WatchRequest::default() };
    let (mut watch, mut changed) = (Watch::new(&[T::WATCHED], request), Vec::new());
    // Maps each watched resource to its rows, as name to label. A cluster has one row per pool.
    let mut rows: BTreeMap<String, BTreeMap<String, String>> = BTreeMap::new();
    let mut removed = BTreeMap::new();
    let mut update = watch.next(session, RetryPolicy::Short).await?;
    let mut feed = WatchPrinter::new(ClusterColumn::of::<T>(session, cluster, console.format).await?);
    loop {
        match update {
            Update::Put(id, item) => {
                let mut items = T::of(*item);
                items.retain(|item| {
                    has_labels(args, item) && names.as_ref().is_none_or(|names| names.contains(&item.name()))
                });
                removed.extend(
                    rows.insert(id, items.iter().map(|item| (item.name(), item.label())).collect()).unwrap_or_default(),
                );
                items.iter().for_each(|item| drop(removed.remove(&item.name())));
                changed.extend(items);
            }
            Update::Removed(_, id) => removed.extend(rows.remove(&id).unwrap_or_default()),
            Update::Synced => {
                for (name, label) in std::mem::take(&mut removed) {
                    feed.forget(&name);
                    console.info(&format!("{} is no longer in this list", plain(&label)));
                }
                feed.changes(&std::mem::take(&mut changed), console)?;
            }
        }
        update = retry_until_reachable(console, async |retry_policy| watch.next(session, retry_policy).await).await?;
    }
}

/// Builds the request that lists the nodes selected by the options.
fn list_nodes_request(args: &GetArgs, cluster: Option<&str>) -> Result<ListNodesRequest, Failure> {
    let text = |option: &Option<String>| option.clone().unwrap_or_default();
    Ok(ListNodesRequest {
        cluster: cluster.unwrap_or_default().to_owned(),
        phase: args.phase.as_deref().map(phase::parse).transpose()?.unwrap_or_default().into(),
        pool: text(&args.pool),
        role: text(&args.role),
        ..Default::default()
    })
}
