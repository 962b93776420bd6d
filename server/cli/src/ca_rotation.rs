//! `muster cluster rotate-ca`. It asks twice: before the rotation begins, and before the old keys are distrusted.

use clap::{Args, ValueEnum};
use muster_model::ca_rotation::AWAITING_CONFIRMATION;
use muster_proto::admin::v1::{CaRotationPlan, Operation, RotateClusterCaRequest, rotate_cluster_ca_request::Mode};

use crate::client::{Session, first_message, request_id};
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::maintenance::{output::plan_with_goal, rollout::check_blockers};
use crate::{operation, show};

/// The arguments of `muster cluster rotate-ca`.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct RotateCaArgs {
    /// Cluster name or ID; optional if there is only one cluster
    pub name: Option<String>,
    /// Rotate only these keys, separated by commas
    #[arg(long, value_delimiter = ',', value_parser = ["cluster", "etcd", "front-proxy", "service-account"])]
    keys: Vec<String>,
    /// Generate keys of this type, such as ECDSA-P256, instead of the cluster's keyAlgorithm
    #[arg(long, value_name = "ALGORITHM", conflicts_with = "undo")]
    key_algorithm: Option<muster_model::KeyAlgorithm>,
    /// Stop after this pass
    #[arg(long, value_name = "PASS", group = "mode")]
    until: Option<Until>,
    /// Return to the previous keys; possible until they are distrusted
    #[arg(long, group = "mode")]
    undo: bool,
    /// Replace the keys without an overlap, which causes an outage
    #[arg(long, group = "mode")]
    compromised: bool,
    /// Do not restart the Pods that predate the new CA
    #[arg(long)]
    no_restart_pods: bool,
    /// Run outside the maintenance windows too
    #[arg(long)]
    now: bool,
    /// Show the plan of the next passes, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Start the confirmed passes and return
    #[arg(long)]
    no_wait: bool,
    /// Confirm all passes in advance
    #[arg(long, short)]
    yes: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Until {
    Trust,
    Reissue,
}

impl RotateCaArgs {
    fn request(&self, cluster: &str) -> RotateClusterCaRequest {
        let mode = match self.until {
            Some(Until::Trust) => Mode::UntilTrust,
            Some(Until::Reissue) => Mode::UntilReissue,
            None if self.undo => Mode::Undo,
            None if self.compromised => Mode::Compromised,
            None => Mode::Unspecified,
        };
        RotateClusterCaRequest {
            request_id: request_id(),
            cluster: cluster.to_owned(),
            mode: mode.into(),
            keys: self.keys.clone(),
            key_algorithm: self.key_algorithm.map(|it| it.to_string()).unwrap_or_default(),
            restart_pods: !self.no_restart_pods,
            now: self.now,
            confirm_all_passes: self.yes,
            ..RotateClusterCaRequest::default()
        }
    }

    fn question(&self, plan: &CaRotationPlan) -> String {
        match plan.restartable_pods {
            _ if !plan.completes => "Begin?".to_owned(),
            pods if pods == 0 || self.no_restart_pods => "Distrust the keys?".to_owned(),
            pods => format!("Restart {pods} Pods (--no-restart-pods leaves them), and distrust the keys?"),
        }
    }
}

pub(super) async fn run(
    args: &RotateCaArgs,
    chosen: Option<&str>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let cluster = session.chosen_cluster(args.name.as_deref().or(chosen)).await?;
    let (name, mut has_reissued) = (plain(&show::cluster_name(&cluster)), false);
    loop {
        let request = args.request(&cluster.id);
        let plan = plan(&request, session, console).await?;
        if has_reissued && !plan.completes {
            let problem = Failure::new(Exit::Conflict, "another request has changed the rotation");
            return Err(problem.with_next(format!("muster cluster rotate-ca {name} --dry-run")));
        }
        let rollout = plan.rollout.clone().unwrap_or_default();
        let goal =
            format!("{} the keys {}", if args.undo { "undo the rotation of" } else { "rotate" }, plan.keys.join(", "));
        let text = plan_with_goal(&name, &goal, &rollout);
        if args.dry_run || !rollout.blockers.is_empty() {
            console.print_result("CaRotationPlan", &plan, &format!("cluster/{name}"), &text)?;
            return check_blockers(&rollout);
        }
        console.warn(&text);
        console.confirm(&args.question(&plan), args.yes)?;
        let request =
            RotateClusterCaRequest { revision: plan.revision, stranded_nodes: plan.stranded_nodes, ..request };
        let started =
            session.call_slow(async |client| client.clusters().rotate_cluster_ca(request.clone()).await).await?;
        if plan.completes || args.no_wait {
            operation::finish(&started.items, args.no_wait, session, console).await?;
        } else {
            for operation in &started.items {
                follow_to_confirmation(operation, session, console).await?;
            }
        }
        if plan.completes {
            return Ok(());
        } else if args.no_wait || args.until.is_some() {
            console.next(&format!("muster cluster rotate-ca {name}"));
            return Ok(());
        }
        has_reissued = true;
    }
}

/// Waits until the operation has applied the confirmed passes.
async fn follow_to_confirmation(started: &Operation, session: &Session, console: &mut Console) -> Result<(), Failure> {
    let last = operation::watch(started, session, console).await?;
    if last.stage != AWAITING_CONFIRMATION {
        return operation::require_success(last).map(drop);
    }
    operation::print(&last, &plain(&last.stopped.clone().unwrap_or_default().summary()), console)
}

async fn plan(
    request: &RotateClusterCaRequest,
    session: &Session,
    console: &Console,
) -> Result<CaRotationPlan, Failure> {
    let _spinner = console.spinner("inspecting the cluster");
    let responses = session.call_slow(async |client| client.clusters().plan_ca_rotation(request.clone()).await).await?;
    first_message(responses)
        .await?
        .ok_or_else(|| Failure::new(Exit::Unreachable, "the server ended the call without sending a plan"))
}
