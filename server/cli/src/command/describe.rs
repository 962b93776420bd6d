//! `muster describe`: shows a resource's fields, conditions, recent events and suggested next step.

use muster_proto::admin::v1::{Cluster, ListEventsRequest, ListNodesRequest, Node, Server};

use crate::args::{DescribeArgs, Subject};
use crate::client::Session;
use crate::cluster::output::describe_cluster;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::node::output::describe_node;
use crate::server::output::{server_fields, server_name};
use crate::show::{self, render_description};

/// The resource kinds that `muster describe` recognises. A single argument that matches one of them
/// is treated as a kind, not as a resource name.
const KINDS: [&str; 6] = ["node", "nodes", "cluster", "clusters", "server", "servers"];
/// Maximum number of matching resources to list when a name is ambiguous. Thousands of machines can
/// report the same hostname.
const CANDIDATES_MAX: usize = 20;

pub(crate) async fn run(
    args: &DescribeArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    if args.id.is_none() && !args.kind.contains('/') && !KINDS.contains(&args.kind.as_str()) {
        return describe_any(&args.kind, session, cluster, console).await.map(|()| Exit::Done);
    }
    if let Some(id) = server_named(args) {
        let server = session.server_named(id).await?;
        describe_server(&server, session, console).await?;
        return Ok(Exit::Done);
    }
    match subject(args)? {
        Subject::Fleet => return super::status::run(None, session, console).await,
        Subject::Node(id) => {
            let node = session.node(&id, cluster).await?;
            describe_node(&node, session, console).await?;
        }
        Subject::Cluster(name) => {
            let cluster = session.cluster(&name).await?;
            describe_cluster(&cluster, session, console).await?;
        }
    }
    Ok(Exit::Done)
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

/// Returns the server ID if the arguments name a server. Servers are not a [`Subject`], because
/// `wait` does not support them.
fn server_named(args: &DescribeArgs) -> Option<&str> {
    let (kind, id) = match (&args.id, args.kind.split_once('/')) {
        (Some(id), None) => (args.kind.as_str(), id.as_str()),
        (None, Some(both)) => both,
        (Some(_), Some(_)) | (None, None) => return None,
    };
    matches!(kind, "server" | "servers").then_some(id)
}

async fn describe_server(server: &Server, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let request = ListEventsRequest { server: server.id, ..ListEventsRequest::default() };
    let screen = render_description(server_fields(server), request, &server.next, session, console).await?;
    console.print_result("Server", server, &server_name(server), &screen)
}

fn subject(args: &DescribeArgs) -> Result<Subject, Failure> {
    let parsed = match (&args.id, args.kind.split_once('/')) {
        (Some(id), None) => Subject::from_kind_and_id(&args.kind, id),
        (None, Some((kind, id))) => Subject::from_kind_and_id(kind, id),
        (Some(_), Some(_)) => Err(format!("{:?} already includes an id; remove the extra argument", args.kind)),
        (None, None) => Subject::from_kind_and_id(&args.kind, ""),
    };
    parsed.map_err(|message| Failure::new(Exit::Usage, message))
}
