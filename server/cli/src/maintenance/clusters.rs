//! `muster cluster patch` and `reboot`, which maintain all nodes of one or more clusters.

use muster_proto::admin::v1::{Cluster, MaintainNodesRequest, Node, maintain_nodes_request::Action};

use crate::client::{Session, request_id};
use crate::console::{Console, plain};
use crate::exit::Failure;
use crate::maintenance::args::ClusterNodesArgs;
use crate::maintenance::node;
use crate::maintenance::output::{api_outage, node_names};
use crate::operation;
use crate::selection::change::{self, Change, Plan, Submitted, Until};

/// Applies `action` to the nodes of the selected clusters. `chosen` is the value of `--cluster`.
pub(crate) async fn maintain(
    action: Action,
    args: &ClusterNodesArgs,
    chosen: Option<&str>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let (maintenance, until) = (Maintenance { action, args }, Until::unless(args.no_wait));
    Box::pin(change::run_on_selection(&maintenance, (&args.change, chosen), until, session, console)).await
}

struct Maintenance<'a> {
    action: Action,
    args: &'a ClusterNodesArgs,
}

impl Maintenance<'_> {
    /// Describes the work on `nodes`, with its warnings and the nodes that are `left_out`.
    fn describe(&self, cluster: &Cluster, nodes: &[Node], left_out: &[Node]) -> String {
        let mut warnings = Vec::new();
        for machine in nodes.iter().filter(|_| node::may_reboot(self.action)) {
            warnings.extend(node::warnings(machine).chain(api_outage(cluster, machine)));
        }
        if !left_out.is_empty() {
            warnings.push(format!("left out, because they are not Ready: {}", node_names(left_out.iter())));
        }
        let work = format!("{} {}", node::verb(self.action), node_names(nodes.iter()));
        let warnings = warnings.iter().map(|warning| format!("  warning: {}", plain(warning)));
        [work].into_iter().chain(warnings).collect::<Vec<_>>().join("\n")
    }
}

impl Change for Maintenance<'_> {
    type Target = Cluster;
    type Request = MaintainNodesRequest;

    fn verb(&self) -> &'static str {
        if self.action == Action::Reboot { "Reboot the nodes of" } else { "Patch" }
    }

    async fn plan(&self, cluster: Cluster, session: &Session, _: &mut Console) -> Result<Plan<Self::Request>, Failure> {
        let mut all = session.nodes_in(&cluster.id).await?;
        all.retain(|it| !it.name.is_empty() && self.args.pool.as_ref().is_none_or(|pool| it.pool == *pool));
        all.sort_by(|one, other| one.name.cmp(&other.name));
        let (nodes, left_out): (Vec<Node>, Vec<Node>) =
            all.into_iter().partition(|it| node::applies_to(self.action, it));
        if nodes.is_empty() {
            let in_pool = self.args.pool.as_ref().map(|pool| format!(" in pool {pool}")).unwrap_or_default();
            return Ok(Plan::skip(&cluster, &format!("it has no Ready node{in_pool}")));
        }
        let request = MaintainNodesRequest {
            request_id: request_id(),
            nodes: nodes.iter().map(|it| it.id.clone()).collect(),
            action: self.action.into(),
            drain: Some(self.args.drain.options()),
            now: self.args.now,
            allow_quorum_loss: false,
            dry_run: false,
        };
        let mut what = self.describe(&cluster, &nodes, &left_out);
        if self.args.change.dry_run {
            what = operation::describe_dry_run(&what, &Box::pin(node::plan(&request, session)).await?);
        }
        Ok(Plan::confirm(&cluster, &what, request))
    }

    async fn submit(&self, request: Self::Request, session: &Session, _: &mut Console) -> Result<Submitted, Failure> {
        let started = session.call(async |client| client.nodes().maintain_nodes(request.clone()).await).await?;
        Ok(Submitted { operations: started.items, ..Submitted::default() })
    }
}
