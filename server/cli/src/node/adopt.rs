//! `muster node adopt`: puts machines that already run Nodes under Muster's management.

use muster_health::show::{finding, is_adoptable};
use muster_model::facts::MEMBER_MISMATCH;
use muster_model::requirements::NOT_CHECKED;
use muster_proto::admin::v1::{Node, NodeRequest};
use muster_proto::enrolment::v1::Phase;

use super::args::AdoptArgs;
use super::{change_each, changed};
use crate::client::{Session, request_id};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};

pub(super) async fn run(
    args: &AdoptArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Exit, Failure> {
    let nodes = select(args, session, cluster, console).await?;
    let report = |_: &Node, after: Node, console: &mut Console| changed(&after, "is being adopted", console);
    change_each(&nodes, "adopted", async |node| adopt(node, session).await, report, console).await?;
    match nodes.as_slice() {
        [] => console.info("no machine is waiting for adoption"),
        [node] => console.next(&plain(&format!("muster wait node/{} --for phase=Ready", node.id))),
        _ => console.next("muster get nodes"),
    }
    Ok(Exit::Done)
}

async fn adopt(node: &Node, session: &Session) -> Result<Node, Failure> {
    if let Some(problem) = finding(node, MEMBER_MISMATCH) {
        return Err(Failure::new(Exit::Conflict, plain(&problem)));
    }
    let request = NodeRequest { request_id: request_id(), node: node.id.clone(), ..NodeRequest::default() };
    session.call(async |client| client.nodes().adopt_node(request.clone()).await).await
}

/// Looks up the nodes that the arguments select, without duplicates.
async fn select(
    args: &AdoptArgs,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<Vec<Node>, Failure> {
    let mut nodes = session.nodes_to_change(&args.nodes, cluster).await?;
    if args.all {
        nodes = session.nodes_in(cluster.unwrap_or_default()).await?;
        let unknown = nodes.iter().filter(|node| is_unchecked(node)).count();
        if unknown > 0 {
            console.warn(&format!(
                "warning: machines that are not approved or not checked yet were skipped ({unknown}); see `muster get \
                 nodes`, and repeat this command"
            ));
        }
        nodes.retain(|node| is_adoptable(node) || finding(node, MEMBER_MISMATCH).is_some());
    }
    Ok(nodes)
}

/// Checks whether Muster is still waiting for the machine to report if it is already a Kubernetes
/// Node in its cluster.
fn is_unchecked(node: &Node) -> bool {
    matches!(node.phase(), Phase::PendingApproval | Phase::Approved) || finding(node, NOT_CHECKED).is_some()
}
