//! The pages that plan and start a Kubernetes upgrade or an OS patch.
//!
//! The start button submits a digest of the plan that it is shown with. The plan is then made again,
//! and nothing starts if it differs.

use axum::Form;
use axum::extract::Query;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use muster_cli::client::{Session, request_id};
use muster_cli::console::{about, plain, plain_lines};
use muster_cli::exit::{Exit, Failure};
use muster_cli::maintenance::output::{api_outage, estimate_notes};
use muster_cli::maintenance::{node, rollout};
use muster_cli::show;
use muster_proto::admin::v1::{
    Cluster, MaintainNodesRequest, Node, OperationList, RolloutOptions, RolloutPlan, UpgradeClusterRequest,
    maintain_nodes_request::Action,
};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::forms::redirect_with_result;
use super::layout::{self, Section};
use super::{PageRequest, View, machines, parts, versions};
use crate::actions::ActionOutcome;
use crate::auth::Role;
use crate::racks::natural_sort_key;
use crate::table::select;

/// Maximum number of machines, and of warnings, that a plan lists.
const LISTED_MAX: usize = 50;

/// The submitted start button.
#[derive(Deserialize)]
pub(super) struct Start {
    /// The digest of the plan that the user saw.
    reviewed: String,
}

impl Start {
    fn check(&self, digest: &str) -> Result<(), Failure> {
        let changed = "The plan has changed since you reviewed it, so nothing was started. Review the new plan.";
        if self.reviewed == digest { Ok(()) } else { Err(Failure::new(Exit::Conflict, changed)) }
    }
}

fn digest(plan: &impl Serialize) -> String {
    // Strings and numbers can always be serialised.
    hex::encode(Sha256::digest(serde_json::to_vec(plan).unwrap_or_default()))
}

fn no_cluster() -> Failure {
    Failure::new(Exit::Conflict, "There is no such cluster.")
}

/// Renders the start button. Its form has the page's own URL, and so the parameters of the plan.
fn start_button(view: &View<'_>, label: &str, digest: &str) -> Html {
    html! {
        @if view.may(Role::Admin) {
            form.row #start method="post" action=(view.page_request.current_path) {
                input type="hidden" name="reviewed" value=(digest);
                button.main { (label) }
            }
        }
    }
}

/// Redirects to the operation that has started, or else back to the plan.
fn redirect(it: &PageRequest, started: Result<OperationList, Failure>) -> Response {
    let (path, words) = match started.as_ref().ok().and_then(|all| all.items.first()) {
        Some(first) => (format!("/operation/{}", first.id), format!("The {} has started.", first.r#type)),
        None => (it.current_path.clone(), "There was nothing to start.".to_owned()),
    };
    redirect_with_result(&it.viewer, &path, started.map(|_| ActionOutcome::new(words)))
}

fn page(view: &View<'_>, (title, cluster): (&str, &str), fields: &Html, plan: &Html) -> Response {
    let content = html! {
        p.crumbs { a href="/clusters" { "Clusters" } (parts::cluster_link(cluster)) }
        h1 { (title) }
        form.row.card #options autocomplete="off" { input type="hidden" name="cluster" value=(cluster); (fields) button { "Review plan" } }
        section #plan { (plan) }
    };
    layout::page(Section::Clusters, title, view, &content).into_response()
}

fn warnings(all: &[impl ToString]) -> Html {
    html! {
        @for warning in all.iter().take(LISTED_MAX) { p.notice.warning { strong { "Warning: " } (parts::prose(&warning.to_string())) } }
        @if all.len() > LISTED_MAX { p.ask { "And " (all.len() - LISTED_MAX) " more warnings." } }
    }
}

/// The options of an upgrade, as in `muster cluster upgrade`.
#[derive(Clone, Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct UpgradeQuery {
    cluster: String,
    to: String,
    /// The intermediate versions, separated by spaces or commas.
    via: String,
    now: bool,
    allow_unknown_version: bool,
}

impl UpgradeQuery {
    /// Returns the request for this upgrade, its plan, and the digest of both.
    async fn plan(&self, session: &Session) -> Result<(UpgradeClusterRequest, RolloutPlan, String), Failure> {
        let cluster = session.cluster(&self.cluster).await?;
        let via: Vec<String> = self.via.replace(',', " ").split_whitespace().map(str::to_owned).collect();
        let Self { now, allow_unknown_version, .. } = *self;
        let request = UpgradeClusterRequest {
            request_id: request_id(),
            releases: rollout::releases(&cluster.running_version, &via, self.to.trim(), None)?,
            cluster: cluster.id,
            options: Some(RolloutOptions { now, allow_unknown_version, ..RolloutOptions::default() }),
        };
        let plan = rollout::plan(&request, session).await?;
        // Warnings are only counted: they quote measurements, and name the machines that answered slowly.
        let work = RolloutPlan { warnings: Vec::new(), ..plan.clone() };
        let digest = digest(&(self, &request.cluster, &cluster.resource_version, work, plan.warnings.len()));
        Ok((request, plan, digest))
    }
}

pub(super) async fn show_upgrade(it: PageRequest, Query(query): Query<UpgradeQuery>) -> Response {
    let own = query.clone();
    let planned =
        if query.to.is_empty() { None } else { it.read_once(async move |session| own.plan(session).await).await };
    let view = &it.view();
    let Some(cluster) = view.cluster(&query.cluster) else {
        return layout::not_found(view, Section::Clusters, "cluster");
    };
    let fields = html! {
        label { "Target version" input name="to" list="releases" value=(query.to) placeholder={ "Newer than " (plain(&cluster.running_version)) } required; }
        datalist #releases { @for release in versions::newer_releases(view, cluster) { option value=(plain(&release.version)) {} } }
        label { "Intermediate versions" input name="via" value=(query.via) placeholder="One per skipped minor"; }
        div {
            label.tick { input type="checkbox" name="now" value="true" checked[query.now]; "Ignore the maintenance window" }
            label.tick {
                input type="checkbox" name="allow_unknown_version" value="true" checked[query.allow_unknown_version];
                "Allow a version that Muster does not know"
            }
        }
    };
    let plan = match &planned {
        Some(Ok((_, plan, digest))) => upgrade_plan(view, plan, digest),
        Some(Err(failure)) => parts::failure(failure),
        None => html! {
            p.empty { "Enter a version to see the plan. Nothing changes until you start it." }
            h2 { "Available versions" }
            (versions::available(view, cluster))
        },
    };
    page(view, ("Upgrade Kubernetes", &query.cluster), &fields, &plan)
}

fn upgrade_plan(view: &View<'_>, plan: &RolloutPlan, digest: &str) -> Html {
    let steps = html! {
        @for step in &plan.steps {
            tr { td.text { (parts::prose(&step.text)) } td { (plain(&step.version)) } td { (about(step.seconds)) } }
        }
    };
    html! {
        h2 { "Plan" }
        @for blocker in &plan.blockers { p.lost { strong { "Blocked: " } (parts::prose(&blocker.to_string())) } }
        @if !plan.keep.is_empty() {
            p { "To keep the local changes, add these lines to the cluster file:" }
            pre.card { (plain_lines(&plan.keep)) }
        }
        (warnings(&plan.warnings))
        @if plan.unchanged { p.empty { "The cluster already runs this version, or is being upgraded to it." } }
        @else if !plan.steps.is_empty() {
            div.stats {
                (parts::stat("Kubernetes", &plan.to, &html! { "from " (plain(&plan.from)) }))
                (parts::stat("Control planes", &plan.control_planes.to_string(), &html! { "one at a time" }))
                (parts::stat("Workers", &plan.workers.to_string(), &html! { "as their pools allow" }))
                (parts::stat("Estimated time", &about(plan.seconds), &html! { (estimate_notes(plan).join("; ")) }))
            }
            (parts::table("Steps", &["Step", "Version", "Estimate"], &steps))
            @if plan.blockers.is_empty() { (start_button(view, &format!("Start upgrade to {}", plain(&plan.to)), digest)) }
        }
    }
}

pub(super) async fn start_upgrade(
    it: PageRequest,
    Query(query): Query<UpgradeQuery>,
    Form(start): Form<Start>,
) -> Response {
    let started = it.viewer.actions.call(async move |session| {
        let (request, _, digest) = query.plan(session).await?;
        start.check(&digest)?;
        session.call_slow(async |client| client.clusters().upgrade_cluster(request.clone()).await).await
    });
    redirect(&it, started.await)
}

/// The options of a patch, as in `muster node patch`. An empty `pool` or `node` selects all.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct PatchQuery {
    cluster: String,
    pool: String,
    node: String,
    security: bool,
}

struct PatchPlan<'a> {
    cluster: &'a Cluster,
    nodes: Vec<&'a Node>,
    warnings: Vec<String>,
    action: Action,
    digest: String,
}

impl PatchQuery {
    fn plan<'a>(&self, view: &'a View<'_>) -> Option<PatchPlan<'a>> {
        let cluster = view.cluster(&self.cluster)?;
        let action = if self.security { Action::PatchSecurity } else { Action::Patch };
        let is_selected = |it: &&Node| {
            it.cluster == self.cluster
                && (self.pool.is_empty() || it.pool == self.pool)
                && (self.node.is_empty() || it.id == self.node)
                && node::applies_to(action, it)
        };
        let nodes: Vec<&Node> = view.machines().filter(is_selected).collect();
        let mut warnings: Vec<String> = nodes.iter().filter_map(|it| api_outage(cluster, it)).collect();
        // A finding's text may contain a measurement, which must not invalidate the review.
        let reviewed: Vec<_> = nodes.iter().map(|it| (&it.id, node::warnings(it).count())).collect();
        let digest = digest(&(self.security, &cluster.resource_version, reviewed, &warnings));
        warnings.extend(nodes.iter().flat_map(|it| node::warnings(it)));
        Some(PatchPlan { cluster, nodes, warnings, action, digest })
    }
}

pub(super) async fn show_patch(it: PageRequest, Query(query): Query<PatchQuery>) -> Response {
    let view = &it.view();
    let Some(plan) = query.plan(view) else { return layout::not_found(view, Section::Clusters, "cluster") };
    let (pools, count) = (show::spec(plan.cluster).pools, plan.nodes.len());
    let fields = html! {
        @if query.node.is_empty() { (parts::filter("Pool", ("pool", &query.pool), pools.iter().map(|pool| pool.name.as_str()))) }
        @else { input type="hidden" name="node" value=(query.node); }
        label.tick { input type="checkbox" name="security" value="true" checked[query.security]; "Security updates only" }
    };
    let rows = html! {
        @for node in select(&plan.nodes, 0..LISTED_MAX, |it| natural_sort_key(&it.name)) {
            tr {
                th scope="row" { (parts::machine_link(node)) }
                td { (plain(&node.pool)) }
                td { (machines::status(node)) }
                td { (machines::updates(node)) }
            }
        }
    };
    let (updates, plural) = (if query.security { "security" } else { "all" }, if count == 1 { "" } else { "s" });
    let shown = html! {
        h2 { "Plan" }
        @if count == 0 { p.empty { "None of the selected machines has joined." } } @else {
            (warnings(&plan.warnings))
            div.card { ol {
                li { "In each pool, a canary resolves the versions and goes first. Kubernetes packages and held packages are not updated." }
                li { "Each machine that has updates is drained, installs those versions, reboots if it needs to, and is uncordoned." }
                li { "Machines take turns as their pools allow. A failure stops the patch." }
            } }
            (start_button(view, &format!("Install {updates} updates on {count} machine{plural}"), &plan.digest))
            (parts::table("Machines", &["Name", "Pool", "Status", "Pending updates"], &rows))
            @if count > LISTED_MAX { p.quiet { "And " (count - LISTED_MAX) " more machines." } }
        }
    };
    page(view, ("Patch OS", &query.cluster), &fields, &shown)
}

pub(super) async fn start_patch(
    it: PageRequest,
    Query(query): Query<PatchQuery>,
    Form(start): Form<Start>,
) -> Response {
    let request = query.plan(&it.view()).ok_or_else(no_cluster).and_then(|plan| {
        start.check(&plan.digest)?;
        let (nodes, action) = (plan.nodes.iter().map(|node| node.id.clone()).collect(), plan.action.into());
        Ok(MaintainNodesRequest { request_id: request_id(), nodes, action, ..MaintainNodesRequest::default() })
    });
    let request = match request {
        Ok(request) => request,
        Err(failure) => return redirect(&it, Err(failure)),
    };
    let started = it.viewer.actions.call(async move |session| {
        session.call(async |client| client.nodes().maintain_nodes(request.clone()).await).await
    });
    redirect(&it, started.await)
}
