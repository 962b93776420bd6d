//! The overview page: cluster progress, problems that need attention, and all machines.

use maud::{Markup, html};
use serde::{Deserialize, Serialize};

use super::{View, parts, tiles};
use crate::console::plain;
use crate::dashboard::cache::Records;
use crate::dashboard::choices::may_approve;
use crate::dashboard::machines::{
    self, Row, Search, StatusCategory, age, display_name, progress_summary, since, status_reason,
};
use crate::show;
use crate::verdict::Problem;

/// Number of table rows per page.
const ROWS: usize = 100;
/// Maximum number of problems shown.
const PROBLEMS_MAX: usize = 9;

/// The filter and paging parameters of the machine table.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct TableQuery {
    #[serde(flatten)]
    search: Search,
    /// Index of the first row to show.
    from: usize,
}

impl TableQuery {
    fn link(&self) -> String {
        // Strings and a number can always be serialised.
        format!("?{}", serde_urlencoded::to_string(self).unwrap_or_default())
    }
}

pub(super) fn page(view: &View<'_>, params: &TableQuery) -> Markup {
    let content = html! {
        h1.unseen { "Fleet" }
        (tiles::picture(view, &params.search))
        div #needs data-live { (problem_cards(view)) (bulk_approval_link(view)) }
        div #clusters data-live { (clusters(view)) }
        h2 #table { "Machines" }
        (search(view, &params.search))
        div #machines data-live { (table(view, params)) }
    };
    parts::page("Fleet", view, &content)
}

/// Renders a link to the bulk approval page if several machines are pending.
fn bulk_approval_link(view: &View<'_>) -> Markup {
    let waiting = view.nodes.values().filter(|node| may_approve(node, view.role())).count();
    html! { @if waiting > 1 { p { a #together href="/approve" { "Review the " (waiting) " pending machines and approve them together" } } } }
}

fn clusters(records: &View<'_>) -> Markup {
    html! {
        @if records.clusters.is_empty() {
            p { "There is no cluster yet. " code { "muster cluster create NAME --endpoint HOST:6443 --kubernetes v1.36.2" } " creates one." }
        }
        div.cards {
            @for cluster in records.clusters.values() {
                @let spec = show::spec(cluster);
                section.card #{ "cluster-" (spec.name) } {
                    h2 { a href={ "/cluster/" (spec.name) } { (plain(&spec.name)) } " " span.quiet { (plain(&show::heading_version(cluster))) } }
                    (super::cluster::health(cluster))
                    @let all = |role, wanted| machines::expected_count(records, cluster, role, wanted);
                    (bar("Control planes", cluster.control_planes_ready, all(muster_cluster::Role::ControlPlane, cluster.control_planes_desired)))
                    (bar("Workers", cluster.workers_ready, all(muster_cluster::Role::Worker, cluster.workers_desired)))
                    (super::cluster::rollout_bar(cluster))
                    p.quiet { (progress_summary(records, &records.verdict, cluster)) }
                    @for line in show::maintenance_lines(cluster) { p.quiet { (parts::prose(&line)) } }
                    @if let Some(until) = crate::show::certificates_until(cluster) { p.quiet { (until) } }
                    @for warning in &cluster.warnings { p.ask { (parts::prose(warning)) } }
                }
            }
        }
    }
}

pub(super) fn bar(name: &str, ready: u32, wanted: u32) -> Markup {
    let wanted = wanted.max(ready);
    html! {
        label.bar { (name) progress value=(ready) max=(wanted.max(1)) {} span { (ready) " of " (wanted) } }
    }
}

/// Renders the problems, most severe first, each with its reason and fix.
fn problem_cards(view: &View<'_>) -> Markup {
    let all = &view.verdict.problems;
    html! {
        @if !all.is_empty() {
            h2 { @if view.verdict.needs().next().is_some() { "Needs action" } @else { "No action needed yet" } }
            div.cards { @for problem in all.iter().take(PROBLEMS_MAX) { (card(view, problem)) } }
            @if all.len() > PROBLEMS_MAX { p { "And " (all.len() - PROBLEMS_MAX) " more: " code { "muster doctor" } " lists all." } }
        }
    }
}

/// Renders a problem as a card that links to the first affected machine.
pub(super) fn card(view: &View<'_>, problem: &Problem) -> Markup {
    let node = problem.nodes.first();
    let waiting = node.and_then(|id| view.nodes.get(id)).filter(|node| may_approve(node, view.role()));
    html! {
        section.card id=[node.map(|id| format!("need-{id}"))] {
            h3 class=(parts::class(StatusCategory::of_severity(Some(problem.severity())))) {
                @if let Some(id) = node { a href={ "/machine/" (id) } { (problem.heading()) } }
                @else if problem.condition.is_some() { a href={ "/cluster/" (problem.subject) } { (problem.heading()) } }
                @else { (problem.heading()) }
            }
            @match waiting {
                // Link to the approval page instead of showing the equivalent command.
                Some(node) if problem.nodes.len() == 1 => {
                    p { (parts::prose(&status_reason(node))) }
                    p { a href={ "/machine/" (node.id) } { "Review its key, then approve or deny it" } }
                },
                Some(_) => p { a href="/approve" { "Review their keys and approve them" } },
                None => {
                    p { (problem.reason) }
                    @if !problem.effects.is_empty() { p { span.quiet { "Effects: " } (problem.effects.join("; ")) } }
                    @for (at, step) in problem.fix.iter().enumerate() {
                        p.fix {
                            @if at == 0 { span.quiet { "Fix: " } }
                            (step.text)
                            @for command in &step.commands { " " code { (command) } }
                        }
                    }
                },
            }
        }
    }
}

fn search(records: &Records, params: &Search) -> Markup {
    let mut phases: Vec<&str> = records.nodes.values().map(|node| node.phase().as_str_name()).collect();
    phases.sort_unstable();
    phases.dedup();
    html! {
        form.row #search role="search" {
            label { "Search" input type="search" name="q" value=(params.text) placeholder="name, serial, MAC, address …"; }
            label { "Phase" select name="phase" {
                option value="" { "all" }
                @for phase in phases { option value=(phase) selected[phase == params.phase] { (phase) } }
            } }
            label { "Cluster" select name="cluster" {
                option value="" { "all" }
                @for cluster in records.clusters.values() {
                    @let name = show::cluster_name(cluster);
                    option value=(name) selected[name == params.cluster] { (plain(&name)) }
                }
            } }
            @for (name, value) in [("rack", &params.rack), ("pool", &params.pool), ("waits_for", &params.waits_for)] {
                @if let Some(value) = value { input type="hidden" name=(name) value=(value); }
            }
            button { "Search" }
            @if let Some(rack) = &params.rack { span { "in rack " (plain(rack)) ". " a href="/" { "All machines" } } }
            @if let Some(pool) = &params.pool { span { "in pool " (plain(pool)) ". " a href="/" { "All machines" } } }
        }
    }
}

fn table(records: &View<'_>, params: &TableQuery) -> Markup {
    let rows = machines::table(records, &records.verdict, &params.search);
    let from = params.from.min(rows.len().saturating_sub(1) / ROWS * ROWS);
    let count: usize = rows.iter().map(|(_, row)| row.len()).sum();
    let link = |from| TableQuery { from, ..params.clone() }.link() + "#table";
    html! {
        p.quiet { (count) " of " (records.nodes.len()) " machines" }
        div.scroll tabindex="0" role="region" aria-label="Machines" {
            table {
                thead { tr { th scope="col" { "Name" } th scope="col" { "Phase" } th scope="col" { "For" } th.wide scope="col" { "Host name" } th.wide scope="col" { "Pool" } th.wide scope="col" { "Address" } th.wide scope="col" { "Waiting for" } } }
                tbody { @for (_, row) in rows.iter().skip(from).take(ROWS) { (line(row)) } }
            }
        }
        @if rows.len() > ROWS { p.row {
            span { "Rows " (from + 1) " to " (rows.len().min(from + ROWS)) " of " (rows.len()) }
            @if from > 0 { a #earlier href=(link(from.saturating_sub(ROWS))) { "Previous rows" } }
            @if from + ROWS < rows.len() { a #more href=(link(from + ROWS)) { "More rows" } }
        } }
    }
}

fn line(row: &Row<'_>) -> Markup {
    let Some(node) = row.first() else { return html! {} };
    let address = node.facts.as_ref().and_then(|facts| facts.addresses.first()).filter(|_| row.len() == 1);
    let longest = row.iter().map(|node| since(node)).min().unwrap_or_default();
    let equal = TableQuery { search: Search::for_row_of(node), from: 0 }.link();
    html! {
        // A group's row keeps its id while machines enter and leave the group.
        tr #{ @if row.len() == 1 { "m-" (node.id) } @else { "g-" (equal) } } {
            th scope="row" {
                @if row.len() == 1 {
                    a href={ "/machine/" (node.id) } { (display_name(node)) }
                } @else {
                    a href=(equal) { (row.len()) " machines" }
                }
            }
            td.tight { (parts::phase(node)) }
            td.tight { (age(longest)) }
            td.wide { @if row.len() == 1 { (show::other_host_name(node)) } }
            td.wide { (plain(&node.pool)) }
            td.wide { (plain(address.map(String::as_str).unwrap_or_default())) }
            td.wide.text { (parts::prose(&status_reason(node))) }
        }
    }
}
