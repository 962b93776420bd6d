//! `muster describe`: shows a resource's fields, conditions, recent events and suggested next step.

use clap::ValueEnum as _;
use muster_proto::admin::v1::{Cluster, ListEventsRequest, ListNodesRequest, Node, Server};

use crate::args::{DescribeArgs, GetArgs, Kind};
use crate::client::Session;
use crate::cluster::output::describe_cluster;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::node::output::describe_node;
use crate::operation;
use crate::server::output::{server_fields, server_name};
use crate::show::{self, render_description};

/// Maximum number of matching resources to list when a name is ambiguous. Thousands of machines can
/// report the same hostname.
const CANDIDATES_MAX: usize = 20;

pub(crate) async fn run(
    args: &DescribeArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    match args.resource() {
        Some((Kind::Nodes, id)) => describe_node(&session.node(id, cluster).await?, session, console).await?,
        Some((Kind::Clusters, name)) => describe_cluster(&session.cluster(name).await?, session, console).await?,
        Some((Kind::Servers, id)) => describe_server(&session.server_named(id).await?, session, console).await?,
        Some((Kind::Operations, id)) => operation::describe(id, session, console).await?,
        Some((kind, id)) => {
            let args = GetArgs { details: console.is_human_readable(), ..GetArgs::one(kind, id) };
            return Box::pin(super::get::run(&args, session, cluster, console)).await;
        }
        None => {
            check_is_name(args)?;
            describe_any(&args.kind, session, cluster, console).await?;
        }
    }
    Ok(Exit::Done)
}

/// Checks that arguments which do not give a kind and an ID are a single name.
fn check_is_name(DescribeArgs { kind: first, id }: &DescribeArgs) -> Result<(), Failure> {
    let word = first.split_once('/').map_or(first.as_str(), |(kind, _)| kind);
    let (problem, next) = match Kind::from_str(word, false) {
        _ if id.is_some() && word != first => {
            (format!("{first:?} already includes an id; remove the extra argument"), "muster help describe".to_owned())
        }
        Ok(kind) => (format!("{word} needs an id: use {word}/ID"), format!("muster get {kind}")),
        Err(_) if id.is_none() && word == first => return Ok(()),
        Err(_) => (format!("unknown kind {word:?}"), "muster help get".to_owned()),
    };
    Err(Failure::new(Exit::Usage, problem).with_next(next))
}

/// Describes the cluster or machine that uniquely matches `text`.
async fn describe_any(
    text: &str,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<(), Failure> {
    let mut clusters = session.clusters(text).await?;
    clusters.retain(|cluster| show::cluster_name(cluster) == text || cluster.id == text);
    let (node, cluster) = (text.to_owned(), cluster.unwrap_or_default().to_owned());
    let request = ListNodesRequest { node, cluster, ..ListNodesRequest::default() };
    let nodes = session.nodes(&request).await?;
    match (clusters.as_slice(), nodes.as_slice()) {
        ([], []) => {
            Err(Failure::new(Exit::Conflict, format!("no machine or cluster {text:?}")).with_next("muster get nodes"))
        }
        ([cluster], []) => describe_cluster(cluster, session, console).await,
        ([], [node]) => describe_node(node, session, console).await,
        _ => Err(ambiguous_name_error(text, &clusters, &nodes)),
    }
}

fn ambiguous_name_error(text: &str, clusters: &[Cluster], nodes: &[Node]) -> Failure {
    let spans_clusters = nodes.windows(2).any(|pair| pair[0].cluster != pair[1].cluster);
    let of_node = |node: &Node| match node.name.as_str() {
        "" => format!("node/{}", node.id),
        name if spans_clusters => format!("node/{} ({name} in cluster {})", node.id, node.cluster),
        name => format!("node/{} ({name})", node.id),
    };
    let all = clusters.iter().map(|cluster| format!("cluster/{}", show::cluster_name(cluster)));
    let shown = all.chain(nodes.iter().map(of_node)).take(CANDIDATES_MAX).map(|line| plain(&line));
    let (count, shown) = (clusters.len() + nodes.len(), shown.collect::<Vec<_>>().join("\n  "));
    let more = if count > CANDIDATES_MAX { "\n  …" } else { "" };
    Failure::new(Exit::Conflict, format!("{text:?} matches {count} resources:\n  {shown}{more}"))
        .with_next("muster describe, with one of these")
}

async fn describe_server(server: &Server, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let request = ListEventsRequest { server: server.id, ..ListEventsRequest::default() };
    let screen = render_description(server_fields(server), request, &server.next, session, console).await?;
    console.print_result("Server", server, &server_name(server), &screen)
}
