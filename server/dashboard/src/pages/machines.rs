//! The machines page: a table that can be sorted and filtered, beside the rack view.

use std::collections::BTreeSet;

use maud::{Html, html};
use muster_cli::console::plain;
use muster_cli::node::output::other_host_name;
use muster_model::enums::OsUpdates;
use muster_proto::admin::v1::Node;
use muster_proto::enrolment::v1::Phase;
use serde::{Deserialize, Serialize};

use super::layout::{self, Section};
use super::{View, overview, parts, tiles};
use crate::machines::{StatusCategory, status_reason};
use crate::{table, table::Column, table::Order, table::Search};

/// Number of table rows per page.
const ROWS: usize = 50;
const COLUMNS: [(Column, &str); 9] = [
    (Column::Name, "Name"),
    (Column::Status, "Status"),
    (Column::Cluster, "Cluster"),
    (Column::Cpus, "CPUs"),
    (Column::Memory, "Memory"),
    (Column::Disks, "Disks"),
    (Column::Kubelet, "kubelet"),
    (Column::Os, "OS"),
    (Column::Updates, "Updates"),
];

/// The filter, order and paging parameters of the machine table.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub(super) struct TableQuery {
    #[serde(flatten)]
    search: Search,
    sort: Column,
    order: Order,
    /// Index of the first row to show.
    from: usize,
}

pub(super) fn page(view: &View<'_>, params: &TableQuery) -> Html {
    let content = html! {
        div.title { h1 { "Machines" } (overview::machine_actions(view)) }
        div.beside {
            div #table { (search(view, params)) div #machines data-live { (rows(view, params)) } }
            (tiles::picture(view, &params.search))
        }
    };
    layout::page(Section::Machines, "Machines", view, &content)
}

fn search(view: &View<'_>, TableQuery { search, sort, order, .. }: &TableQuery) -> Html {
    let mut phases = BTreeSet::new();
    phases.extend(view.machines().map(Node::phase));
    html! {
        form.row #search role="search" {
            label.grow { "Search" input type="search" name="q" value=(search.text) placeholder="Name, serial, address, model, version"; }
            (parts::filter("Phase", ("phase", &search.phase), phases.iter().map(Phase::as_str_name)))
            (parts::cluster_filter(view, &search.cluster))
            (parts::choice("Updates", ("updates", &search.updates), &[("Any", ""), ("Pending", "all"), ("Security", "security")]))
            input type="hidden" name="sort" value=(<&str>::from(sort));
            input type="hidden" name="order" value=(<&str>::from(order));
            @for (name, value) in [("rack", &search.rack), ("pool", &search.pool)] {
                @if let Some(value) = value {
                    input type="hidden" name=(name) value=(value);
                    a.button href="/machines" title="Show all machines" { (name) " " (plain(value)) " ✕" }
                }
            }
            button.scriptless { "Search" }
        }
    }
}

fn rows(view: &View<'_>, params: &TableQuery) -> Html {
    let all = params.search.found(view);
    let from = params.from.min(all.len().saturating_sub(1) / ROWS * ROWS);
    let shown = table::sorted(&all, &view.verdict, (params.sort, params.order), from..from + ROWS);
    let link = |from| parts::link("", &TableQuery { from, ..params.clone() }) + "#table";
    html! {
        p.quiet { (all.len()) " of " (view.nodes.len()) " machines" }
        div.scroll tabindex="0" role="region" aria-label="Machines" { table {
            thead { tr { @for (column, name) in COLUMNS { (heading(params, column, name)) } } }
            tbody { @for node in &shown { (row(node)) } }
        } }
        @if all.len() > ROWS {
            p.actions {
                span.quiet { "Rows " (from + 1) " to " (from + shown.len()) " of " (all.len()) }
                @if from > 0 { a.button #earlier href=(link(from.saturating_sub(ROWS))) { "Previous" } }
                @if from + ROWS < all.len() { a.button #more href=(link(from + ROWS)) { "Next" } }
            }
        }
    }
}

fn heading(params: &TableQuery, sort: Column, name: &str) -> Html {
    let current = (params.sort == sort).then_some(params.order);
    let order = if current == Some(Order::Ascending) { Order::Descending } else { Order::Ascending };
    let link = parts::link("", &TableQuery { search: params.search.clone(), sort, order, from: 0 });
    html! { th scope="col" aria-sort=[current.map(<&str>::from)] { a href=(link) { (name) } } }
}

/// Renders a machine's phase, with the reason unless all is well.
pub(super) fn status(node: &Node) -> Html {
    html! {
        (parts::phase(node))
        @if StatusCategory::of_node(node) != StatusCategory::Good { small.reason { (parts::prose(&status_reason(node))) } }
    }
}

/// Renders the number of a machine's pending OS updates.
pub(super) fn updates(node: &Node) -> Html {
    html! {
        @match node.preflight.as_deref().and_then(muster_cli::node::output::updates) {
            Some(text) => span.ask[table::pending(node, OsUpdates::Security.word()) > Some(0)] { (text) },
            None => span.quiet title="Not reported" { "–" },
        }
    }
}

fn row(node: &Node) -> Html {
    let (no_facts, no_report) = Default::default();
    let (facts, report) = (node.facts.as_deref().unwrap_or(&no_facts), node.preflight.as_deref().unwrap_or(&no_report));
    let gpus = facts.gpus.values().copied().fold(0, u32::saturating_add);
    html! {
        tr #{ "m-" (node.id) } {
            th scope="row" {
                (parts::machine_link(node))
                small { (plain(facts.addresses.first().map_or("", String::as_str))) " " (other_host_name(node)) }
            }
            td { (status(node)) }
            td { (parts::cluster_link(&node.cluster)) small { (plain(&node.pool)) } }
            td {
                @if facts.cpus > 0 { (facts.cpus) } @else { "–" }
                @if gpus > 0 { " + " (gpus) " GPU" }
                small { (plain(&facts.product)) }
            }
            td { (parts::size(facts.memory_mib)) }
            td { (parts::size(table::storage(facts) >> 20)) }
            td { (plain(&report.kubelet_version)) small { (plain(&report.container_runtime)) } }
            td.wraps { (plain(&report.os)) small { (plain(&report.kernel)) } }
            td { (updates(node)) }
        }
    }
}
