//! The list of operations, and the page of one operation.

use std::ops::RangeInclusive;
use std::time::Duration;

use axum::extract::{Path, Query};
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use muster_cli::console::plain;
use muster_cli::maintenance::rollout;
use muster_cli::operation::{node_progress, requester, state};
use muster_cli::show;
use muster_proto::admin::v1::{Node, Operation, Rollout, node_maintenance::Step, operation::Outcome};
use serde::Deserialize;

use super::layout::{self, Section};
use super::links::{Part, Topic};
use super::{PageRequest, View, cluster, machines, parts, problems, time};
use crate::auth::Role;
use crate::machines::{StatusCategory, format_duration_ms, now_ms, status_reason};
use crate::racks::natural_sort_key;
use crate::timeline::TimelineChart;
use crate::timeline::maintenance::ms;

/// Maximum age of the operations when an open page refreshes.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of running operations, of ended operations, and of an operation's nodes on a page.
const ROWS_MAX: usize = 50;
/// The kinds that the servers never cancel.
const NOT_CANCELLABLE: [&str; 4] = ["uncordon", "replacement", "certificate-renewal", "install"];
/// Width of a stage's track, in SVG user units.
const TRACK: u64 = 1000;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct OperationQuery {
    cluster: String,
}

async fn sync(it: &PageRequest) {
    it.viewer.fleet_cache.sync_operations(if it.is_refresh { REFRESH_INTERVAL } else { Duration::ZERO }).await;
}

/// Renders the reason why the operations are missing or outdated, if there is one.
fn doubt(view: &View<'_>) -> Option<Html> {
    match &view.operations_listed {
        Some((_, result)) => result.as_ref().err().map(parts::failure),
        None => Some(html! { p.empty { "No server has listed the operations yet." } }),
    }
}

pub(super) async fn list(it: PageRequest, Query(OperationQuery { cluster }): Query<OperationQuery>) -> Html {
    sync(&it).await;
    let view = &it.view();
    let all = view.operations.iter().rev().filter(|it| cluster.is_empty() || it.cluster == cluster);
    let (ended, mut open): (Vec<_>, Vec<_>) = all.partition(|it| it.done);
    open.sort_by_key(|it| it.stopped.is_none());
    let content = html! {
        div.title { h1 { "Operations" } div.actions { a.button href="/time" { "Timeline of all machines" } } }
        form.row #search { (parts::cluster_filter(view, &cluster)) button.scriptless { "Show" } }
        div #operations data-live {
            @if let Some(doubt) = doubt(view) { (doubt) } @else if open.is_empty() {
                p.empty { "Nothing is in progress. Upgrades and patches start on a " a href="/clusters" { "cluster's page" } "." }
            }
            @for it in open.iter().take(ROWS_MAX) {
                section.card.spaced #(it.id) {
                    div.title { h2 { (link(it)) } (badge(it)) (actions(view, it)) }
                    (progress(view, it))
                }
            }
            @if !ended.is_empty() { h2 { "History" } (history(&ended)) }
            @if open.len().max(ended.len()) > ROWS_MAX { p.quiet { code { "muster get operations" } " shows older operations." } }
        }
    };
    layout::page(Section::Operations, "Operations", view, &content)
}

pub(super) async fn show(request: PageRequest, Path(id): Path<String>) -> Response {
    sync(&request).await;
    let view = &request.view();
    let (found, doubt) = (view.operations.iter().find(|it| it.id == id), doubt(view));
    if found.is_none() && doubt.is_none() {
        return layout::not_found(view, Section::Operations, "operation");
    }
    let content = html! {
        p.crumbs { a href="/operations" { "Operations" } }
        div #operation data-live {
            @if let Some(doubt) = doubt { (doubt) }
            @if let Some(it) = found {
                div.title #heading { h1 { (title(it)) } (badge(it)) (actions(view, it)) }
                section.card { (progress(view, it)) }
                (nodes(view, it))
            }
        }
    };
    layout::page(Section::Operations, &id, view, &content).into_response()
}

/// Formats an operation's name, such as `Upgrade of prod`.
fn title(it: &Operation) -> String {
    let mut kind = it.r#type.replace("ca-", "CA ").replace('-', " ");
    if let Some(first) = kind.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    let target = if let [only] = &it.targets[..] { &only.node_name } else { &it.cluster };
    plain(&format!("{kind} of {target}"))
}

fn link(it: &Operation) -> Html {
    html! { a href={ "/operation/" (it.id) } { (title(it)) } }
}

fn outcome_category(outcome: Outcome) -> StatusCategory {
    match outcome {
        Outcome::Pending => StatusCategory::InProgress,
        Outcome::Succeeded => StatusCategory::Good,
        Outcome::Failed => StatusCategory::Bad,
        Outcome::Cancelled | Outcome::Aborted => StatusCategory::AwaitingDecision,
    }
}

fn category(it: &Operation) -> StatusCategory {
    if it.stopped.is_none() { outcome_category(it.outcome()) } else { StatusCategory::Bad }
}

fn badge(it: &Operation) -> Html {
    parts::badge(category(it), state(it))
}

/// Returns when an operation began and ended, in Unix milliseconds. A running one ends now.
fn period(it: &Operation) -> RangeInclusive<u64> {
    let began = it.created.as_ref().map_or(0, ms);
    began..=it.ended.as_ref().map_or_else(now_ms, ms).max(began)
}

fn actions(view: &View<'_>, it: &Operation) -> Html {
    html! {
        div.actions {
            @if it.stopped.is_some() && view.may(Role::Approver) {
                div #{ "do-retry-" (it.id) } {
                    (parts::action(&view.page_request.current_path, "Retry", &it.id, &html! { button.main { "Retry" } }))
                }
            }
            @if !it.done && view.may(Role::Admin) && !NOT_CANCELLABLE.contains(&it.r#type.as_str()) {
                (parts::confirm(view, "Cancel", (&it.id, &it.id), "The remaining work is given up. Nothing is rolled back, and running jobs finish."))
            }
        }
    }
}

fn history(ended: &[&Operation]) -> Html {
    let rows = html! {
        @for it in ended.iter().take(ROWS_MAX) {
            tr #(it.id) {
                th scope="row" { (link(it)) small { (it.id) " in " (plain(&it.cluster)) } }
                td { (badge(it)) }
                td { (plain(&node_progress(it))) }
                td { (parts::ago(it.created.as_ref())) small { (plain(&requester(it))) } }
                td { @let period = period(it); (format_duration_ms(period.end() - period.start())) }
                td.text { (parts::prose(&it.message)) }
            }
        }
    };
    parts::table("Ended operations", &["Operation", "State", "Nodes", "Started", "Duration", "Outcome"], &rows)
}

/// Returns the rollout that `it` stands for. A cluster keeps only its last one.
fn rollout_of<'a>(view: &'a View<'_>, it: &Operation) -> Option<&'a Rollout> {
    let is_rollout =
        |other: &&Operation| other.cluster == it.cluster && rollout::TYPES.contains(&other.r#type.as_str());
    view.operations.iter().rfind(is_rollout).filter(|newest| newest.id == it.id)?;
    view.cluster(&it.cluster)?.maintenance.as_ref()?.rollout.as_ref()
}

/// Renders why an operation has stopped, how far it is, and its stages.
fn progress(view: &View<'_>, it: &Operation) -> Html {
    let rollout = rollout_of(view, it);
    let done = it.targets.iter().filter(|target| target.outcome() == Outcome::Succeeded).count();
    let [done, all] = [done, it.targets.len()].map(|count| u32::try_from(count).unwrap_or(u32::MAX));
    html! {
        p.quiet {
            (it.id) " in " (parts::cluster_link(&it.cluster))
            @if let Some(it) = rollout.filter(|it| show::is_upgrade(it)) { " · " (plain(&it.from)) " to " (plain(&it.to)) }
            " · started " (parts::ago(it.created.as_ref())) " by " (plain(&requester(it)))
        }
        @if let Some(problem) = &it.stopped {
            div.card.problem.bad {
                p { (parts::prose(&problem.summary())) }
                (problems::fix(view, Topic { cluster: &it.cluster, part: Part::about(problem) }, &problem.fix))
            }
        }
        @if it.done { p { (parts::prose(&it.message)) } }
        @if all > 1 { (parts::bar("Nodes", done, all)) }
        @if let Some(own) = rollout.and(view.cluster(&it.cluster)) { (cluster::rollout_bar(own)) }
        (stages(it, rollout))
    }
}

/// Checks whether `message` is part of the reason why the operation has stopped, which its page shows first.
fn is_stated(it: &Operation, message: &str) -> bool {
    it.stopped.as_ref().is_some_and(|problem| problems::states(problem, message))
}

/// Renders the stages on a common time axis, and what the current one waits for. Only a rollout
/// records its earlier stages, so any other operation has a single bar.
fn stages(it: &Operation, rollout: Option<&Rollout>) -> Html {
    let (began, end) = period(it).into_inner();
    let recorded = rollout.iter().flat_map(|rollout| &rollout.stages);
    let mut all: Vec<(&str, &str, u64)> = recorded
        .map(|stage| (&*stage.name, &*stage.version, stage.began.as_ref().map_or(began, ms).clamp(began, end)))
        .collect();
    if all.is_empty() {
        all.push((&it.r#type, &it.stage, began));
    }
    let progress = muster_cli::operation::progress_summary(it);
    let waits = it.waits.iter().filter(|wait| !is_stated(it, wait));
    let activities: Vec<&String> = [&progress].into_iter().chain(waits).filter(|text| !text.is_empty()).collect();
    let x = |time: u64| (time - began) * TRACK / (end - began).max(1);
    html! {
        ol.stages {
            @for (at, (name, note, from)) in all.iter().enumerate() {
                @let next = all.get(at + 1);
                @let (to, kind) = next.map_or((end, category(it)), |next| (next.2.max(*from), StatusCategory::Good));
                li.(parts::class(kind)) aria-current=[(next.is_none() && !it.done).then_some("step")] {
                    i aria-hidden="true" { (kind.mark()) }
                    span { strong { (plain(name)) } " " span.quiet { (plain(note)) } }
                    svg viewBox={ "0 0 " (TRACK) " 1" } preserveAspectRatio="none" aria-hidden="true" {
                        rect x=(x(*from).min(TRACK - 5)) width=((x(to) - x(*from)).max(5)) height="1" {}
                    }
                    span.quiet { (format_duration_ms(to - from)) }
                    @if next.is_none() && !activities.is_empty() { ul.waits { @for wait in &activities { li { (parts::prose(wait)) } } } }
                }
            }
        }
    }
}

/// Renders the machines that the operation is working on, their timeline, and the results so far.
fn nodes(view: &View<'_>, it: &Operation) -> Html {
    let own: Vec<&Node> = if it.targets.is_empty() {
        view.machines().filter(|node| node.cluster == it.cluster).collect()
    } else {
        it.targets.iter().filter_map(|target| view.node(&target.node)).collect()
    };
    let mut active: Vec<_> =
        own.iter().filter(|node| !it.done && !matches!(show::step(node), Step::Idle | Step::Queued)).collect();
    active.sort_by_key(|node| (show::step(node) != Step::Failed, &node.name));
    let mut results: Vec<_> = it.targets.iter().collect();
    results.sort_by_cached_key(|it| (outcome_category(it.outcome()), natural_sort_key(&it.node_name)));
    html! {
        @if !active.is_empty() {
            h2 { "Current machines" }
            (parts::table("Current machines", &["Name", "Step", "Status", "Logs"], &html! { @for node in active.iter().take(ROWS_MAX) {
                tr {
                    th scope="row" { (parts::machine_link(node)) }
                    td { (show::step(node).as_str_name()) }
                    td.text { @if is_stated(it, &status_reason(node)) { (parts::phase(node)) } @else { (machines::status(node)) } }
                    td { a href={ "/logs/" (node.id) } { "Logs" } }
                }
            } }))
        }
        @if let Some(chart) = TimelineChart::for_maintenance(&own, &period(it), time::ROWS_MAX) {
            h2 { "Timeline" } (time::frame(&time::draw(Some(&chart))))
        }
        @if !results.is_empty() {
            h2 { "Results" }
            (parts::table("Results", &["Node", "Outcome", "Message"], &html! { @for target in results.iter().take(ROWS_MAX) {
                tr {
                    th scope="row" { (parts::id_link(view, &target.node, &target.node_name)) }
                    td { (parts::badge(outcome_category(target.outcome()), target.outcome().as_str_name())) }
                    td.text { @if !is_stated(it, &target.message) { (parts::prose(&target.message)) } }
                }
            } }))
            @if results.len() > ROWS_MAX { p.quiet { code { "muster describe operation " (it.id) } " lists all " (results.len()) "." } }
        }
    }
}
