//! `muster cluster etcd defragment`.

use muster_model::Role;
use muster_proto::admin::v1::{Cluster, MaintainNodesRequest, Node, maintain_nodes_request::Action};

use crate::client::{Session, request_id};
use crate::console::{Console, plain};
use crate::etcd::args::DefragmentArgs;
use crate::exit::{Exit, Failure};
use crate::maintenance::node::{applies_to, plan};
use crate::maintenance::output::node_names;
use crate::selection::change::{self, Change, Plan, Submitted, Until};
use crate::{operation, show};

/// The number of members with which etcd keeps serving while one is defragmented.
const HIGHLY_AVAILABLE_MIN: usize = 3;

/// Defragments the etcd of the selected clusters. `chosen` is the value of `--cluster`.
pub(super) async fn run(
    args: &DefragmentArgs,
    chosen: Option<&str>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    Box::pin(change::run_on_selection(args, (&args.change, chosen), Until::unless(args.no_wait), session, console))
        .await
}

/// Describes the work on `nodes`, with its warnings.
fn describe(cluster: &Cluster, nodes: &[Node]) -> String {
    let names = node_names(nodes.iter());
    let mut lines = vec![format!("compact etcd, then defragment one member at a time, the leader last: {names}")];
    let members = cluster.etcd.as_ref().map_or(nodes.len(), |etcd| etcd.members.len());
    if members < HIGHLY_AVAILABLE_MIN {
        lines.push("  warning: with fewer than 3 members, the API may stall while one is defragmented".to_owned());
    }
    if members > nodes.len() {
        let left_out = members - nodes.len();
        lines.push(format!("  warning: members that are left out, because they are on no Ready node: {left_out}"));
    }
    lines.join("\n")
}

impl Change for DefragmentArgs {
    type Target = Cluster;
    type Request = MaintainNodesRequest;

    fn verb(&self) -> &'static str {
        "Defragment the etcd of"
    }

    async fn plan(&self, cluster: Cluster, session: &Session, _: &mut Console) -> Result<Plan<Self::Request>, Failure> {
        let name = plain(&show::cluster_name(&cluster));
        if show::spec(&cluster).has_external_etcd() {
            let message = format!("the etcd of {name} is external, and Muster defragments only kubeadm's static Pods");
            return Err(Failure::new(Exit::Conflict, message).with_next("run `etcdctl defrag` for each member"));
        }
        let mut nodes = session.nodes_in(&cluster.id).await?;
        nodes.retain(|node| node.role == Role::ControlPlane.word() && applies_to(Action::Defragment, node));
        nodes.sort_by(|one, other| one.name.cmp(&other.name));
        if nodes.is_empty() {
            let message = format!("{name} has no Ready control plane");
            return Err(Failure::new(Exit::Conflict, message).with_next("muster get nodes"));
        }
        let request = MaintainNodesRequest {
            request_id: request_id(),
            nodes: nodes.iter().map(|node| node.id.clone()).collect(),
            action: Action::Defragment.into(),
            now: self.now,
            ..MaintainNodesRequest::default()
        };
        let mut what = describe(&cluster, &nodes);
        if self.change.dry_run {
            what = operation::describe_dry_run(&what, &Box::pin(plan(&request, session)).await?);
        }
        Ok(Plan::confirm(&cluster, &what, request))
    }

    async fn submit(&self, request: Self::Request, session: &Session, _: &mut Console) -> Result<Submitted, Failure> {
        let started = session.call(async |client| client.nodes().maintain_nodes(request.clone()).await).await?;
        Ok(Submitted { operations: started.items, ..Submitted::default() })
    }
}
