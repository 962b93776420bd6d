//! `muster cluster delete`: summarises the consequences, asks for confirmation and deletes the
//! cluster.

use muster_kubeadm::rbac::renewals_command;
use muster_proto::admin::v1::{
    Cluster, DeleteClusterRequest, ListNodesRequest, ListTokensRequest, Node, Token, token::State as TokenState,
};
use muster_proto::enrolment::v1::Phase;

use crate::args::DeleteClusterArgs;
use crate::client::{Session, request_id};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::show;

pub(super) async fn run(args: &DeleteClusterArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let cluster = session.cluster(&args.name).await?;
    let name = plain(&show::cluster_name(&cluster));
    let of_nodes = ListNodesRequest { cluster: show::cluster_name(&cluster), ..ListNodesRequest::default() };
    let nodes = session.call(async |mut client| client.list_nodes(of_nodes.clone()).await).await?.items;
    let of_tokens = ListTokensRequest { cluster: of_nodes.cluster.clone() };
    let tokens = session.call(async |mut client| client.list_tokens(of_tokens.clone()).await).await?.items;
    console.say(&what_goes(&cluster, &nodes, &tokens));
    console.confirm(&format!("Delete cluster {name}?"), args.yes)?;
    let request = DeleteClusterRequest {
        request_id: request_id(),
        cluster: cluster.id.clone(),
        reason: args.reason.clone().unwrap_or_default(),
        force: args.force,
    };
    let deleted = session.call(async |mut client| client.delete_cluster(request.clone()).await).await?;
    console.answer("Cluster", &deleted, &format!("cluster/{name}"), &format!("cluster/{name} deleted"))?;
    if deleted.renewals_restored {
        console.say("The cluster approves the renewals of its kubelets' certificates itself again.");
    } else if cluster.needs_muster_for_renewals {
        let message = "the cluster is deleted here, but its own approval of renewals could not be restored. \
                       If it goes on, its nodes drop out within a year, unless an administrator of it runs this";
        return Err(Failure::new(Exit::Failed, message).with_next(renewals_command()));
    }
    console.next("if the cluster goes on, read \"Leaving Muster\" in docs/operations.md; to use its machines anew, docs/clusters.md");
    Ok(())
}

/// Describes what deleting the cluster removes and what it leaves in place.
fn what_goes(cluster: &Cluster, nodes: &[Node], tokens: &[Token]) -> String {
    // Pending machines have no name yet, and are not nodes of the cluster.
    let nodes: Vec<&Node> = nodes.iter().filter(|node| !node.name.is_empty()).collect();
    let ready = nodes.iter().filter(|node| node.phase() == Phase::Ready).count();
    let live = tokens
        .iter()
        .filter(|token| matches!(token.state(), TokenState::Live | TokenState::Minted | TokenState::Present))
        .count();
    let name = plain(&show::cluster_name(cluster));
    let mut text = format!(
        "With cluster {name} go the records of {} nodes ({ready} of them Ready), {live} live tokens, and the keys of its \
         authorities: only a backup of the fleet (`muster backup`) still has them.\n\
         Its machines and what runs on them are left as they are.",
        nodes.len(),
    );
    if cluster.initialised {
        text += " So is what Muster installed through the cluster's API.";
    }
    text
}
