//! The overview and the list of clusters.

use maud::{Html, html};
use muster_cli::cluster::output::{heading_version, labels};
use muster_cli::console::plain;
use muster_cli::etcd_backup::output::snapshot_summary;
use muster_cli::maintenance::output::maintenance_lines;
use muster_cli::show;
use muster_model::Role;
use muster_model::release::versions::EXAMPLE_RELEASE;
use muster_proto::admin::v1::Cluster;

use super::layout::{self, Section};
use super::{View, add_machine, cluster, parts, problems, tiles, versions};
use crate::choices::may_approve;
use crate::machines::{expected_count, progress_summary};
use crate::table::{Search, Totals};

/// Number of events on the overview.
const EVENTS: usize = 6;
/// Maximum number of clusters on the overview. Each costs a pass over the machines.
const CLUSTERS_MAX: usize = 4;

pub(super) fn page(view: &View<'_>) -> Html {
    let all = sorted(view);
    let healthy = html! { (all.iter().filter(|it| is_healthy(it)).count()) " healthy" };
    let content = html! {
        div.title { h1 { "Overview" } (machine_actions(view)) }
        div #needs data-live { (problems::list(view, |_| true)) }
        div.stats #totals data-live {
            (parts::stat("Clusters", &all.len().to_string(), &healthy))
            (totals(&Totals::of(view.machines(), &view.verdict), ""))
        }
        div.cards.halves {
            section #clusters data-live {
                h2 { "Clusters" }
                @if all.is_empty() { (no_cluster()) }
                div.stack { @for cluster in all.iter().take(CLUSTERS_MAX) { (card(view, cluster)) } }
                @if all.len() > CLUSTERS_MAX { p { a href="/clusters" { "All " (all.len()) " clusters" } } }
            }
            div { h2 { "Machines" } (tiles::picture(view, &Search::default())) }
        }
        (versions::section(view))
        section #events data-live { h2 { "Recent events" } (parts::events(view, view.events.iter().rev().take(EVENTS))) }
    };
    layout::page(Section::Overview, "Overview", view, &content)
}

/// Renders the key figures of the machines of `cluster`, or of all clusters if it is empty.
pub(super) fn totals(totals: &Totals, cluster: &str) -> Html {
    let Totals { machines, ready, cpus, memory_mib, reporting, outdated } = *totals;
    let gauge = html! { progress value=(ready) max=(machines.max(1)) aria-label="Machines ready" {} };
    let link = parts::link("/machines", &[("cluster", cluster), ("updates", "all")]);
    html! {
        (parts::stat("Machines ready", &format!("{ready} of {machines}"), &gauge))
        (parts::stat("Capacity", &format!("{cpus} CPUs"), &html! { @if memory_mib > 0 { (parts::size(memory_mib)) " of memory" } }))
        @if reporting == 0 { (parts::stat("OS updates", "–", &html! { "Not reported" })) } @else {
            (parts::stat("OS updates", &format!("{outdated} of {reporting}"), &html! { a href=(link) { "machines have updates" } }))
        }
    }
}

/// Renders the button that adds a machine, and a link to the bulk approval page if several are pending.
pub(super) fn machine_actions(view: &View<'_>) -> Html {
    let role = view.role();
    let waiting = view.machines().filter(|node| may_approve(node, role)).count();
    html! {
        div.actions #pending data-live {
            @if waiting > 1 { a.button.main #together href="/approve" { "Review the " (waiting) " pending machines" } }
            (add_machine::button(view, ""))
        }
    }
}

fn is_healthy(cluster: &Cluster) -> bool {
    !cluster.conditions.is_empty()
        && cluster.conditions.iter().all(show::is_healthy)
        && cluster.control_planes_disconnected == 0
}

/// Returns the clusters, starting with those that are unhealthy or changing.
fn sorted<'a>(view: &'a View<'_>) -> Vec<&'a Cluster> {
    let mut all: Vec<&Cluster> = view.clusters.values().collect();
    all.sort_by_cached_key(|it| (is_healthy(it), show::running_rollout(it).is_none(), show::cluster_name(it)));
    all
}

fn no_cluster() -> Html {
    html! {
        div.empty {
            p { "There is no cluster yet. Create one:" }
            (parts::command(&format!("muster cluster create NAME --endpoint HOST:6443 --kubernetes {EXAMPLE_RELEASE}")))
        }
    }
}

/// Renders how many of a cluster's control planes and workers are ready.
fn readiness(view: &View<'_>, it: &Cluster) -> Html {
    html! {
        (parts::bar("Control planes", it.control_planes_ready, expected_count(view, it, Role::ControlPlane, it.control_planes_desired)))
        (parts::bar("Workers", it.workers_ready, expected_count(view, it, Role::Worker, it.workers_desired)))
        (cluster::rollout_bar(it))
    }
}

fn card(view: &View<'_>, it: &Cluster) -> Html {
    let name = show::cluster_name(it);
    html! {
        div.card #{ "cluster-" (name) } {
            div.title { h3 { (parts::cluster_link(&name)) } span.quiet { (plain(&heading_version(it))) } (cluster::health(it)) }
            (readiness(view, it))
            p.quiet { (progress_summary(view, &view.verdict, it)) }
            @for line in maintenance_lines(it).iter().filter(|line| !problems::is_stated(view, &name, line)).take(2) { p.quiet { (parts::prose(line)) } }
            @for warning in &it.warnings { p.ask { (parts::prose(warning)) } }
        }
    }
}

/// Renders when the first of the certificates that a cluster's control planes report expires.
fn certificate_expiry(cluster: &Cluster) -> Html {
    let planes = cluster.control_plane_certificates.iter();
    let all = planes.flat_map(|plane| plane.first.iter().chain(&plane.first_external).chain(&plane.cas));
    let first = all.filter_map(|it| it.not_after).min_by_key(|at| at.seconds);
    html! { @if first.is_some() { "First certificate expiry: " (parts::until(first.as_ref())) } }
}

pub(super) fn clusters_page(view: &View<'_>) -> Html {
    let rows = html! {
        @for it in sorted(view) {
            @let name = show::cluster_name(it);
            tr #{ "cluster-" (name) } {
                th scope="row" { (parts::cluster_link(&name)) small { (plain(&show::endpoint(it))) } small { (plain(&labels(it))) } }
                td { (cluster::health(it)) small { (certificate_expiry(it)) } }
                td { (plain(&heading_version(it))) }
                td { (readiness(view, it)) }
                td.text { (plain(&snapshot_summary(it, crate::cache::now()))) }
            }
        }
    };
    let content = html! {
        h1 { "Clusters" }
        div #clusters data-live {
            @if view.clusters.is_empty() { (no_cluster()) } @else {
                (parts::table("Clusters", &["Name", "Health", "Kubernetes", "Ready", "Last snapshot"], &rows))
            }
        }
        (versions::section(view))
    };
    layout::page(Section::Clusters, "Clusters", view, &content)
}
