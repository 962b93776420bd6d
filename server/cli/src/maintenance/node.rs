//! The commands that maintain nodes. Each requests its operation and follows its
//! progress. The operation runs on the servers, so it continues if this command is interrupted.

use muster_model::Role;
use muster_proto::admin::v1::{
    ListNodesRequest, MaintainNodesRequest, Node, OperationList, maintain_nodes_request::Action, node_maintenance::Step,
};
use muster_proto::enrolment::v1::Phase;

use crate::client::{Session, request_id};
use crate::common_args::values::has_labels;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::maintenance::args::{MaintainedNodes, MaintenanceCommand, StartArgs};
use crate::maintenance::output::{api_outage, node_names};
use crate::operation;
use crate::show::{node_name, step};

pub(crate) async fn run(
    command: MaintenanceCommand,
    session: &Session,
    cluster: Option<&str>,
    console: &mut Console,
) -> Result<(), Failure> {
    let allow_quorum_loss = matches!(&command, MaintenanceCommand::Reboot(args) if args.allow_quorum_loss);
    let at_once = |which| StartArgs { which, now: false, dry_run: false };
    let (action, StartArgs { which, now, dry_run }, drain) = match command {
        MaintenanceCommand::Cordon(args) => (Action::Cordon, args, None),
        MaintenanceCommand::Drain(args) => (Action::Drain, args.start, Some(args.drain.options())),
        MaintenanceCommand::Reboot(args) => (Action::Reboot, args.nodes.start, Some(args.nodes.drain.options())),
        MaintenanceCommand::Patch(args) => (args.updates.action(), args.nodes.start, Some(args.nodes.drain.options())),
        MaintenanceCommand::RestartKubelet(args) => (Action::RestartKubelet, args, None),
        MaintenanceCommand::Uncordon(which) => (Action::Uncordon, at_once(which), None),
        MaintenanceCommand::Skip(which) => (Action::Skip, at_once(which), None),
    };
    let nodes = select_nodes(action, &which, session, cluster).await?;
    for node in nodes.iter().filter(|_| may_reboot(action) || action == Action::RestartKubelet) {
        for warning in warnings(node) {
            console.warn(&plain(&format!("warning: {warning}")));
        }
    }
    if may_reboot(action) || action == Action::PatchRuntime || which.nodes.is_empty() {
        confirm(action, &nodes, which.yes || dry_run, session, console).await?;
    }
    let ids = nodes.iter().map(|node| node.id.clone()).collect();
    let request = MaintainNodesRequest {
        request_id: request_id(),
        nodes: ids,
        action: action.into(),
        drain,
        now,
        allow_quorum_loss,
        dry_run: false,
    };
    if dry_run {
        let planned = Box::pin(plan(&request, session)).await?;
        return operation::print_dry_run(&format!("{} {}", verb(action), node_names(nodes.iter())), &planned, console);
    }
    let started = session.call(async |client| client.nodes().maintain_nodes(request.clone()).await).await?;
    let is_target = |node: &Node| started.items.iter().flat_map(|it| &it.targets).any(|target| target.node == node.id);
    for node in &nodes {
        let outcome = match action {
            Action::Skip => "skipped",
            Action::Cordon if !is_target(node) => "is already cordoned",
            _ => continue,
        };
        let text = plain(&format!("node/{} {outcome}", node.name));
        console.print_result("Node", node, &plain(&node_name(node)), &text)?;
    }
    if action == Action::Cordon && !started.items.is_empty() {
        console.info("A cordon runs as a drain that evicts no Pods.");
    }
    operation::finish(&started.items, which.no_wait, session, console).await
}

/// Sends `request` as a dry run, and returns the operations that it would start.
///
/// # Errors
/// Fails if the servers would refuse the request.
pub(crate) async fn plan(request: &MaintainNodesRequest, session: &Session) -> Result<OperationList, Failure> {
    let request = MaintainNodesRequest { request_id: request_id(), dry_run: true, ..request.clone() };
    session.call_slow(async |client| client.nodes().maintain_nodes(request.clone()).await).await
}

/// Returns the findings that a user should know before `node` or its kubelet restarts.
pub fn warnings(node: &Node) -> impl Iterator<Item = String> {
    let findings = node.preflight.iter().flat_map(|report| &report.findings);
    let findings = findings.filter(|it| it.check != muster_model::maintenance::drain::REBOOT_REQUIRED);
    muster_health::check_warnings(findings.map(|it| (node.name.clone(), it.clone())))
        .into_iter()
        .map(|it| it.to_string())
}

/// Checks whether `action` includes `node` when it is requested for a whole pool.
pub fn applies_to(action: Action, node: &Node) -> bool {
    match action {
        Action::Uncordon => step(node) != Step::Idle,
        _ => matches!(node.phase(), Phase::Ready | Phase::WaitingForNodeReady),
    }
}

/// Checks whether `action` can reboot a machine.
pub(super) fn may_reboot(action: Action) -> bool {
    matches!(action, Action::Reboot | Action::Patch | Action::PatchSecurity)
}

async fn select_nodes(
    action: Action,
    which: &MaintainedNodes,
    session: &Session,
    cluster: Option<&str>,
) -> Result<Vec<Node>, Failure> {
    let mut nodes = session.nodes_to_change(&which.nodes, cluster).await?;
    if which.nodes.is_empty() {
        // Pool names are unique only within a cluster.
        let (cluster, pool) = (session.chosen_cluster(cluster).await?.id, which.pool.clone().unwrap_or_default());
        let all = ListNodesRequest { cluster, pool, ..ListNodesRequest::default() };
        nodes = session.nodes(&all).await?;
        nodes.retain(|node| has_labels(node, which.selector.as_ref()) && applies_to(action, node));
    }
    nodes.sort_by(|one, other| (&one.name, &one.id).cmp(&(&other.name, &other.id)));
    if nodes.is_empty() {
        return Err(Failure::new(Exit::Conflict, "the operation applies to none of the selected nodes")
            .with_next("muster get nodes"));
    }
    Ok(nodes)
}

/// Returns the words that precede the names of the nodes in a prompt or a plan.
pub(super) fn verb(action: Action) -> &'static str {
    match action {
        Action::RestartKubelet => "Restart the kubelet of",
        Action::Patch => "Install all OS updates on",
        Action::PatchSecurity => "Install security updates on",
        Action::PatchRuntime => "Install the bundle's containerd and runc on",
        _ => action.as_str_name(),
    }
}

/// Asks the user to confirm `action`, and warns if the API depends on one of the nodes.
async fn confirm(
    action: Action,
    nodes: &[Node],
    yes: bool,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let mut question = format!("{} {}?", verb(action), node_names(nodes.iter()));
    let takes_down = action == Action::Drain || may_reboot(action);
    for plane in nodes.iter().filter(|node| takes_down && node.role == Role::ControlPlane.word()) {
        match api_outage(&session.cluster(&plane.cluster).await?, plane) {
            Some(outage) if yes => console.warn(&format!("warning: {outage}")),
            Some(outage) => question = format!("{question} {outage}"),
            None => {}
        }
    }
    console.confirm(&question, yes)
}
