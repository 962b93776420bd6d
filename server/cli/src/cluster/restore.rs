//! `muster cluster restore`: saves the data of surviving etcd members, shows what a restore would
//! lose, and follows it. The restore runs on the servers, so it continues if this command is
//! interrupted.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use muster_model::{Role, condition::ClusterCondition};
use muster_proto::admin::v1::{
    EtcdSnapshot, MaintenanceRequest, Node, RestoreClusterRequest, RestorePlan, TakeEtcdSnapshotRequest,
    cluster_restore::Stage, restore_cluster_request::Machine,
};
use muster_proto::enrolment::v1::Phase;
use tokio::time::{Instant, sleep};

use crate::client::{Session, first_message, request_id};
use crate::console::{Console, format_timestamp, plain};
use crate::exit::{Exit, Failure};
use crate::node::approve::confirm_node_fingerprint;
use crate::{etcd_backup, operation, show};

/// How long the servers may take to notice that a machine has lost power, or has reconnected. Kubernetes
/// notices a silent kubelet after 50 s by default, and may first have to elect another controller manager.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(90);
/// The interval between attempts to plan a restore during [`DETECTION_TIMEOUT`].
const PLAN_INTERVAL: Duration = Duration::from_secs(2);

/// Arguments of `muster cluster restore`.
#[derive(Debug, Args)]
pub struct RestoreClusterArgs {
    /// Cluster name or ID
    pub name: String,
    /// Restore this snapshot instead of the newest good data; required while etcd is healthy
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u64).range(1..))]
    pub snapshot: Option<u64>,
    /// Restore on the first of these machines, and join the others to it
    ///
    /// Each is a control plane of the cluster, or a machine that awaits approval, which is then
    /// approved as a control plane. The default is a connected control plane.
    #[arg(long, value_name = "MACHINE", value_delimiter = ',')]
    pub on: Vec<String>,
    /// Confirm that these unreachable control planes are powered off; --yes does not confirm that
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    pub powered_off: Vec<String>,
    /// Save the data of surviving members and print the plan, without changing the cluster
    #[arg(long)]
    pub dry_run: bool,
    /// Return immediately; the operation continues on the servers
    #[arg(long)]
    pub no_wait: bool,
    /// Skip the confirmation prompt, and the comparison of new machines' key fingerprints
    #[arg(short, long)]
    pub yes: bool,
}

pub(super) async fn run(args: &RestoreClusterArgs, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let cluster = session.cluster(&args.name).await?;
    let name = plain(&show::cluster_name(&cluster));
    let running = cluster.restore.as_ref().filter(|restore| restore.stage() < Stage::Done);
    let asks_nothing = args.snapshot.is_none() && args.on.is_empty() && args.powered_off.is_empty();
    if running.is_some_and(|running| asks_nothing && !running.blocked && !args.dry_run)
        && let Some(running) = operation::newest(&cluster.id, &["restore"], session).await?
    {
        return operation::finish(&[running], args.no_wait, session, console).await;
    }
    let nodes = session.nodes_in(&name).await?;
    let fenced = nodes.into_iter().filter(|node| node.fenced && node.role == Role::ControlPlane.word());
    let mut request = RestoreClusterRequest {
        request_id: request_id(),
        cluster: cluster.id.clone(),
        snapshot: args.snapshot.unwrap_or_default(),
        machines: machines(args, &name, session, console).await?,
        powered_off: args.powered_off.iter().cloned().chain(fenced.map(|node| node.name)).collect(),
        dry_run: true,
        unless_quorum: args.snapshot.is_none(),
        replace_keys: false,
    };
    let has_quorum = cluster.etcd.as_ref().is_some_and(|etcd| etcd.problem.is_empty());
    if has_quorum && args.snapshot.is_none() {
        // The server refuses this unless quorum was just lost, so ask before taking snapshots. Other errors can be about
        // a missing or damaged snapshot, which a survivor's data replaces.
        if let Some(failure) = plan(&request, session, console, is_quorum_refusal).await.err().filter(is_quorum_refusal)
        {
            return Err(failure);
        }
    }
    // A running restore keeps its snapshot, and no member accepts writes once they are stopped.
    let is_moot = running.is_some_and(|running| match running.stage() {
        Stage::Stop | Stage::Start => true,
        Stage::Rejoin => has_quorum && args.snapshot.is_none(),
        _ => args.snapshot.is_none(),
    });
    // The server refuses to restore an external etcd, and says what to do instead.
    let (plan, saved) = match is_moot || show::spec(&cluster).has_external_etcd() {
        true => (plan(&request, session, console, is_failed_precondition).await?, Vec::new()),
        false => Box::pin(salvage_and_plan(args, &name, &request, session, console)).await?,
    };
    let summary = summary(&name, &plan, &saved);
    if args.dry_run {
        return console.print_result("RestorePlan", &plan, &format!("cluster/{name}"), &summary);
    }
    console.info(&summary);
    confirm_powered_off(&plan, args, console)?;
    console.confirm(&format!("Restore cluster {name}?"), args.yes)?;
    request.snapshot = plan.snapshot.map_or(0, |snapshot| snapshot.number);
    request.replace_keys = plan.replaces_keys;
    // A fence may have ended since, so it must not become the user's confirmation.
    request.powered_off = [args.powered_off.clone(), plan.unreachable].concat();
    let started = call(&RestoreClusterRequest { dry_run: false, ..request }, session).await?;
    operation::finish(&started.operations, args.no_wait, session, console).await
}

/// Runs `muster cluster accept-data`.
pub(super) async fn accept_data(
    name: &str,
    yes: bool,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let cluster = session.cluster(name).await?;
    let name = plain(&show::cluster_name(&cluster));
    let condition = show::find_condition(&cluster.conditions, ClusterCondition::EtcdDataIntact);
    condition.filter(|it| !show::is_healthy(it)).into_iter().for_each(|it| console.info(&plain(&it.message)));
    let question =
        format!("Accept the data that the etcd of {name} holds now? Its snapshots will replace the earlier ones.");
    console.confirm(&question, yes)?;
    let request = MaintenanceRequest { request_id: request_id(), cluster: cluster.id };
    let cluster = session.call(async |client| client.clusters().accept_etcd_data(request.clone()).await).await?;
    console.print_result(
        "Cluster",
        &cluster,
        &format!("cluster/{name}"),
        &format!("cluster/{name}: its data is accepted"),
    )?;
    console.next(&format!("to keep an earlier snapshot: muster cluster snapshot pin {name} NUMBER"));
    Ok(())
}

/// Resolves `--on`, and has the user verify the key of each machine that awaits approval.
async fn machines(
    args: &RestoreClusterArgs,
    cluster: &str,
    session: &Session,
    console: &mut Console,
) -> Result<Vec<Machine>, Failure> {
    let mut machines = Vec::new();
    for text in &args.on {
        let is_compared = !args.yes || args.dry_run;
        let node = match session.node_to_change(text, Some(cluster)).await {
            Ok(node) => node,
            // A host name is self-reported, so it may select a machine only if the key is compared.
            Err(_) if is_compared => session.node(text, None).await?,
            Err(_) => session.node_to_change(text, None).await?,
        };
        if node.phase() == Phase::PendingApproval && !args.dry_run {
            confirm_node_fingerprint(&node, None, args.yes, console)?;
        }
        machines.push(Machine {
            node: node.id,
            key_fingerprint: node.key_fingerprint,
            facts_revision: node.facts_revision,
        });
    }
    Ok(machines)
}

/// Takes a snapshot of each surviving etcd member, and returns the plan with those that were taken. A control plane
/// that connects meanwhile may have the newest data, so the restore is planned again after its snapshot.
async fn salvage_and_plan(
    args: &RestoreClusterArgs,
    cluster: &str,
    request: &RestoreClusterRequest,
    session: &Session,
    console: &mut Console,
) -> Result<(RestorePlan, Vec<EtcdSnapshot>), Failure> {
    let survives = |node: &Node| {
        let is_member = node.role == Role::ControlPlane.word() && !node.conditions.is_empty();
        is_member && node.connected && !node.fenced && !args.powered_off.contains(&node.name)
    };
    let (mut asked, mut saved, mut planned) = (BTreeSet::new(), Vec::new(), None::<Result<RestorePlan, Failure>>);
    loop {
        let mut survivors = session.nodes_in(cluster).await?;
        survivors.retain(|node| survives(node) && asked.insert(node.id.clone()));
        if let Some(plan) = planned.filter(|_| survivors.is_empty()) {
            return Ok((plan?, saved));
        }
        for node in &survivors {
            saved.extend(salvage(cluster, node, session, console).await?);
        }
        planned = Some(plan(request, session, console, is_failed_precondition).await);
    }
}

/// Takes a snapshot of one member, even without quorum. Warns if that fails.
async fn salvage(
    cluster: &str,
    node: &Node,
    session: &Session,
    console: &mut Console,
) -> Result<Option<EtcdSnapshot>, Failure> {
    let request = TakeEtcdSnapshotRequest { cluster: cluster.to_owned(), node: node.id.clone(), without_quorum: true };
    match Box::pin(etcd_backup::take(request, session, console)).await {
        Ok(snapshot) => Ok(Some(snapshot)),
        Err(failure) if failure.exit == Exit::Unreachable => Err(failure),
        Err(failure) => {
            console.warn(&plain(&format!(
                "warning: the data of {} cannot be saved, and may be newer than any snapshot: {}",
                node.name, failure.message
            )));
            Ok(None)
        }
    }
}

/// Plans the restore. If machines are fenced or said to be powered off, allows the servers time to
/// notice that, and that etcd has lost quorum.
async fn plan(
    request: &RestoreClusterRequest,
    session: &Session,
    console: &mut Console,
    may_be_outdated: fn(&Failure) -> bool,
) -> Result<RestorePlan, Failure> {
    let (deadline, spinner) = (Instant::now() + DETECTION_TIMEOUT, console.spinner("planning the restore"));
    loop {
        match call(request, session).await {
            Err(failure)
                if !request.powered_off.is_empty() && may_be_outdated(&failure) && Instant::now() < deadline =>
            {
                let left = deadline.saturating_duration_since(Instant::now()).as_secs();
                spinner.set_message(format!("trying for another {left} s: {}", plain(&failure.message)));
                sleep(PLAN_INTERVAL).await
            }
            result => return result,
        }
    }
}

fn is_failed_precondition(failure: &Failure) -> bool {
    failure.code == Some(tonic::Code::FailedPrecondition)
}

fn is_quorum_refusal(failure: &Failure) -> bool {
    failure.reason.as_deref() == Some("EtcdHasQuorum")
}

async fn call(request: &RestoreClusterRequest, session: &Session) -> Result<RestorePlan, Failure> {
    let responses = session.call(async |client| client.clusters().restore_cluster(request.clone()).await).await?;
    let plan = first_message(responses).await?;
    plan.ok_or_else(|| Failure::new(Exit::Failed, "the server ended the call without a restore plan"))
}

/// Describes the restore and what it loses. `saved` holds the snapshots of the surviving members.
fn summary(cluster: &str, plan: &RestorePlan, saved: &[EtcdSnapshot]) -> String {
    let snapshot = plan.snapshot.clone().unwrap_or_default();
    let (number, revision, taken) = (snapshot.number, snapshot.revision, format_timestamp(snapshot.taken.as_ref()));
    let is_survivor = saved.iter().any(|it| it.number == number);
    let source = match is_survivor {
        true => format!("the data of the surviving member {} (snapshot {number}", snapshot.node_name),
        false => format!("snapshot {number} (taken {taken}"),
    };
    let lost = match saved
        .iter()
        .filter(|it| it.number != 0 && !it.suspect && it.revision > revision)
        .max_by_key(|it| (it.revision, it.number))
    {
        Some(newer) => format!(
            "everything written after {taken}. {} has newer data (revision {}), which is kept as snapshot {}",
            newer.node_name, newer.revision, newer.number
        ),
        None if is_survivor => format!("any write that had not reached {}", snapshot.node_name),
        None => format!("everything written after {taken}"),
    };
    let mut fields = show::Fields::default();
    fields.add("Restore", format!("cluster {cluster}, on {}", plan.node_name));
    fields.add("From", format!("{source}, revision {revision}, Kubernetes {})", snapshot.kubernetes_version));
    fields.add("Drill", crate::etcd_backup::output::drill_of(&snapshot));
    fields.add("Lost", lost);
    let lists = [
        ("Stopped", &plan.stopped, "; the old data is moved aside"),
        ("Unreachable", &plan.unreachable, "; each must be powered off, and its record is removed"),
        ("Joining afterwards", &plan.joining, ""),
    ];
    for (label, names, note) in lists.into_iter().filter(|(_, names, _)| !names.is_empty()) {
        fields.add(label, format!("{}{note}", names.join(", ")));
    }
    if plan.replaces_keys {
        let effect = "all are replaced; existing kubeconfigs and tokens stop working, and Pods that use the API restart. \
                      Each worker is cut off until it is approved and the cluster is resumed";
        fields.add("Keys", effect.to_owned());
    }
    for warning in plan.warnings.iter().map(ToString::to_string) {
        fields.add("Warning", warning.clone());
    }
    fields.render().trim_end().to_owned()
}

fn confirm_powered_off(plan: &RestorePlan, args: &RestoreClusterArgs, console: &mut Console) -> Result<(), Failure> {
    let missing: Vec<&str> =
        plan.unreachable.iter().filter(|name| !args.powered_off.contains(name)).map(String::as_str).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let problem = plain(&format!("Muster cannot stop {}, which could keep serving old data", missing.join(", ")));
    if console.interactive {
        return console.confirm(&format!("{problem}. Are these machines powered off?"), false);
    }
    let next = format!("power them off, then repeat the command with --powered-off {}", plan.unreachable.join(","));
    Err(Failure::new(Exit::Conflict, problem).with_next(plain(&next)))
}
