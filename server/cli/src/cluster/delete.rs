//! `muster cluster delete`: summarises the consequences, asks for confirmation and deletes the
//! cluster.

use muster_kubeadm::rbac::renewals_command;
use muster_proto::admin::v1::{Cluster, DeleteClusterRequest, Node, Token, token::State as TokenState};
use muster_proto::enrolment::v1::Phase;

use crate::client::{Session, request_id};
use crate::cluster::args::DeleteClusterArgs;
use crate::console::{Console, optional, plain};
use crate::exit::{Exit, Failure};
use crate::show;

pub(crate) async fn run(args: &DeleteClusterArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let Some(cluster) = optional(session.cluster(&args.name).await, args.ignore_not_found, console)? else {
        return Ok(());
    };
    let name = plain(&show::cluster_name(&cluster));
    let nodes = session.nodes_in(&show::cluster_name(&cluster)).await?;
    let tokens = session.tokens(&show::cluster_name(&cluster)).await?;
    console.info(&deletion_summary(&cluster, &nodes, &tokens));
    console.confirm(&format!("Delete cluster {name}?"), args.yes || args.dry_run)?;
    let request = DeleteClusterRequest {
        request_id: request_id(),
        cluster: cluster.id.clone(),
        reason: args.reason.clone().unwrap_or_default(),
        force: args.force,
        dry_run: args.dry_run,
    };
    let deleted = session.call(async |client| client.clusters().delete_cluster(request.clone()).await).await?;
    if args.dry_run {
        return console.print_dry_run(
            "Cluster",
            &deleted,
            &format!("cluster/{name}"),
            &format!("Delete cluster {name}"),
        );
    }
    console.print_result("Cluster", &deleted, &format!("cluster/{name}"), &format!("cluster/{name} deleted"))?;
    if deleted.renewals_restored {
        console.info("The cluster's automatic approval of kubelet certificate renewals was restored.");
    } else if cluster.needs_muster_for_renewals {
        let message = "the cluster was deleted from Muster, but its automatic approval of certificate renewals could not be \
             restored. Its nodes will drop out within a year unless a cluster administrator runs the following \
             command";
        return Err(Failure::new(Exit::Failed, message).with_next(renewals_command()));
    }
    console.next(
        "to keep the cluster running, see docs/admin/uninstall.md; to reuse its machines, see \
         docs/clusters/delete.md",
    );
    Ok(())
}

/// Describes what deleting the cluster removes and what it leaves in place.
fn deletion_summary(cluster: &Cluster, nodes: &[Node], tokens: &[Token]) -> String {
    // Pending machines have no name yet, and are not nodes of the cluster.
    let nodes: Vec<&Node> = nodes.iter().filter(|node| !node.name.is_empty()).collect();
    let ready = nodes.iter().filter(|node| node.phase() == Phase::Ready).count();
    let live = tokens
        .iter()
        .filter(|token| matches!(token.state(), TokenState::Live | TokenState::Minted | TokenState::Present))
        .count();
    let name = plain(&show::cluster_name(cluster));
    let mut text = format!(
        "Deleting cluster {name} removes the records of {} nodes ({ready} of them Ready), {live} live tokens, and \
         its CA keys. Only a fleet backup (`muster fleet backup`) can restore them.\nIts machines and their workloads are \
         not changed.",
        nodes.len(),
    );
    if let Some(snapshots) = cluster.snapshots.as_ref().map(|all| &all.items).filter(|all| !all.is_empty()) {
        let (all, pinned) = (snapshots.len(), snapshots.iter().filter(|it| !it.pins.is_empty()).count());
        text = format!(
            "All {all} etcd snapshots of cluster {name} ({pinned} of them pinned) will be deleted. To keep one, first \
             run `muster cluster snapshot export`.\n{text}"
        );
    }
    if cluster.initialised {
        text += " Objects that Muster installed through the cluster's API also remain.";
    }
    text
}
