//! Applies the files of several clusters. Each is first sent as a dry run, so that nothing changes unless
//! the servers accept all of them.

use muster_model::ClusterSpec;
use muster_proto::admin::v1::{ApplyClusterRequest, ApplyClusterResponse};

use super::{Applied, Prepared, check_not_deferred, prepare, send};
use crate::client::{Session, request_id};
use crate::cluster::args::ApplyArgs;
use crate::cluster::gitops::Input;
use crate::cluster::node_tokens::NodeTokens;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::maintenance::output::rollout_plan;
use crate::maintenance::rollout;
use crate::selection::change::{self, Change, Options, Plan, PlanVerdict, Submitted, Until};
use crate::show;

pub(super) async fn run(
    inputs: Vec<Input>,
    args: &ApplyArgs,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    if args.resource_version.is_some() {
        return Err(Failure::new(Exit::Usage, "--resource-version needs a single file with a single cluster"));
    }
    check_order(&inputs, session).await?;
    let apply = Apply { args, sources: rollout::Sources::read(&args.rollout, console)? };
    let until = match (args.dry_run, args.wait) {
        (true, _) => Until::Planned,
        (false, true) => Until::Ended,
        (false, false) => Until::Submitted,
    };
    let targets = inputs.into_iter().map(|input| (input.spec.name.clone(), input)).collect();
    Box::pin(change::run(&apply, targets, Options { until, yes: args.yes }, session, console)).await
}

/// Fails if the files would close a cycle of `after` at any point of their submission. Each dry run sees only its own
/// file.
async fn check_order(inputs: &[Input], session: &Session) -> Result<(), Failure> {
    let mut fleet: Vec<ClusterSpec> = session.clusters("").await?.iter().map(show::spec).collect();
    for Input { spec, .. } in inputs {
        if spec.closes_order_cycle(fleet.iter()) {
            let message = format!("nothing was changed, because {} would follow itself through `after`", spec.name);
            let next = "change the labels or an `after`; to reverse an order, first apply the file that loses `after`";
            return Err(Failure::new(Exit::Invalid, message).with_next(next));
        }
        fleet.retain(|stored| stored.name != spec.name);
        fleet.push(spec.clone());
    }
    Ok(())
}

struct Apply<'a> {
    args: &'a ApplyArgs,
    sources: rollout::Sources,
}

/// The request for one cluster, and what its output needs.
struct Submission {
    cluster: String,
    request: ApplyClusterRequest,
    tokens: NodeTokens,
    /// The notes that the plan has shown.
    notes: Vec<String>,
}

impl Change for Apply<'_> {
    type Target = Input;
    type Request = Submission;

    fn verb(&self) -> &'static str {
        "Change"
    }

    async fn plan(&self, input: Input, session: &Session, console: &mut Console) -> Result<Plan<Submission>, Failure> {
        let Prepared { spec, addons, mut request, .. } =
            Box::pin(prepare(input, self.args, &self.sources, session)).await?;
        let dry_run = ApplyClusterRequest { request_id: request_id(), dry_run: true, ..request.clone() };
        let response = Box::pin(send_or_fail(&dry_run, session, console)).await?;
        if let Some((cluster, addons)) =
            response.cluster.as_ref().zip(addons).filter(|_| response.outcome != "unchanged")
        {
            addons.warn(cluster, &mut console.with_prefix(&spec.name));
        }
        let (text, details) = (describe(&spec.name, &response), change::details(&response, console)?);
        if let Err(blocked) = response.plan.iter().try_for_each(rollout::check_blockers) {
            return Ok(Plan { text, details, verdict: PlanVerdict::Blocked(blocked) });
        }
        let tokens = if self.args.dry_run {
            NodeTokens::default()
        } else {
            // Node names repeat between clusters.
            let directory = self.args.tokens_to.as_ref().map(|directory| directory.join(&spec.name));
            Box::pin(NodeTokens::make(&spec, directory.as_deref(), session)).await?
        };
        // A dry run does not tell which changes need `force`, so the prompt covers all changes.
        let needs_confirmation = response.outcome == "configured";
        request.force |= needs_confirmation;
        request.tokens = tokens.messages();
        let submission = Submission { cluster: spec.name, request, tokens, notes: response.notes };
        let verdict =
            if needs_confirmation { PlanVerdict::Confirm(submission) } else { PlanVerdict::Proceed(submission) };
        Ok(Plan { text, details, verdict })
    }

    async fn submit(
        &self,
        submission: Submission,
        session: &Session,
        console: &mut Console,
    ) -> Result<Submitted, Failure> {
        let Submission { cluster, request, tokens, notes } = submission;
        let response = Box::pin(send_or_fail(&request, session, console)).await?;
        for note in response.notes.iter().filter(|note| !notes.contains(note)) {
            console.warn(&format!("{cluster}: {}", plain(note)));
        }
        if console.is_human_readable() && !response.live_tokens.is_empty() {
            console.data(&format!("cluster/{cluster}:"))?;
        }
        let enrolments = tokens.show(&response.live_tokens, console)?;
        let details = change::details(&Applied { response: &response, enrolments: &enrolments }, console)?;
        let failure = check_not_deferred(&response).err().filter(|_| self.args.wait);
        Ok(Submitted { message: response.outcome, operations: response.operations, details, failure })
    }
}

/// Sends a request. Fails if it needs a confirmation that the plan has not obtained.
async fn send_or_fail(
    request: &ApplyClusterRequest,
    session: &Session,
    console: &mut Console,
) -> Result<ApplyClusterResponse, Failure> {
    Box::pin(send(request, session, console)).await?.map_err(|loss| {
        Failure::new(Exit::Conflict, format!("the cluster has changed since the plan, and now {loss}"))
            .with_next("repeat the command")
    })
}

/// Formats the dry run of the cluster `name`: its outcome, changes, rollout and notes.
fn describe(name: &str, response: &ApplyClusterResponse) -> String {
    let outcome = match response.outcome.as_str() {
        "created" => "will be created",
        "configured" => "will be configured",
        _ => "is unchanged",
    };
    let indented = |line: &String| format!("  {}", plain(line));
    let mut lines = vec![format!("cluster/{name} {outcome}")];
    lines.extend(response.changes.iter().chain(&response.notes).map(indented));
    lines.extend(response.plan.iter().filter(|plan| !plan.unchanged).map(|plan| rollout_plan(name, plan)));
    lines.join("\n")
}
