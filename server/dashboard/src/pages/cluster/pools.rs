//! A cluster's pools, and what limits their maintenance: windows and health gates.

use maud::{Html, html};
use muster_cli::console::plain;
use muster_model::enums::{OsUpdates, Reboot};
use muster_model::maintenance::gates::HealthGate;
use muster_model::{Admission, ClusterSpec, Pool, Role};
use muster_proto::admin::v1::{Cluster, Node};

use crate::machines::{StatusCategory, now_ms};
use crate::pages::{View, parts};
use crate::table::Totals;

const MINUTE_MS: u64 = 60_000;
/// Maintenance windows repeat after this many minutes.
const WEEK_MINUTES: u64 = 7 * 24 * 60;

/// Renders a row for each pool. `nodes` are the machines of the cluster.
pub(super) fn table(view: &View<'_>, spec: &ClusterSpec, nodes: &[&Node]) -> Html {
    let rows = html! { @for pool in &spec.pools { (row(view, spec, pool, nodes)) } };
    let columns = ["Pool", "Ready", "Admission", "Maintenance", "Automatic updates", "Labels and taints"];
    html! { @if spec.pools.is_empty() { p.empty { "The cluster file has no pools." } } @else { (parts::table("Pool table", &columns, &rows)) } }
}

fn row(view: &View<'_>, spec: &ClusterSpec, pool: &Pool, nodes: &[&Node]) -> Html {
    let own = nodes.iter().copied().filter(|node| node.pool == pool.name);
    let Totals { machines, ready, .. } = Totals::of(own, &view.verdict);
    let expected = machines.max(pool.count).max(u32::try_from(pool.nodes.len()).unwrap_or(u32::MAX));
    let at_a_time = if pool.role == Role::ControlPlane { 1 } else { pool.budget(machines) };
    let admission = match spec.admission(pool) {
        Admission::Approve => "By approval",
        Admission::Token => "With the pool's token",
        Admission::Bound => "With a token per node",
    };
    let updates = match pool.os_updates {
        OsUpdates::None => "None",
        OsUpdates::Security => "Security updates",
        OsUpdates::All => "All updates",
    };
    let link = parts::link("/machines", &[("cluster", &spec.name), ("pool", &pool.name)]);
    html! {
        tr #{ "pool-" (pool.name) } {
            th scope="row" { a href=(link) { (plain(&pool.name)) } small { (pool.role.word()) } }
            td { progress value=(ready) max=(expected.max(1)) aria-hidden="true" {} (ready) " of " (expected) }
            td { (admission) }
            td { (at_a_time) " at a time" @if pool.max_failed > 0 { small { (pool.max_failed) " may fail" } } }
            td { (updates) @if pool.reboot == Reboot::WhenRequired { small { "Reboots when required" } } }
            td.text {
                @for (key, value) in &pool.labels { code.tag { (plain(key)) "=" (plain(value)) } " " }
                @for taint in &pool.taints { code.tag { (plain(taint)) } " " }
            }
        }
    }
}

/// Returns when the maintenance windows next open or close, or `None` if one is always open.
fn next_change_ms(spec: &ClusterSpec, from_ms: u64) -> Option<u64> {
    let is_open = spec.is_in_maintenance_window(from_ms);
    let mut minutes = (1..=WEEK_MINUTES).map(|minute| (from_ms / MINUTE_MS + minute) * MINUTE_MS);
    minutes.find(|at_ms| spec.is_in_maintenance_window(*at_ms) != is_open)
}

/// Renders when maintenance may start: the windows, the domain and the order of clusters.
pub(super) fn windows(cluster: &Cluster, spec: &ClusterSpec) -> Html {
    let order = cluster.maintenance.as_ref().and_then(|it| it.order.as_ref());
    html! {
        ul.card.items {
            @if spec.maintenance.is_empty() {
                li { div { strong { "At any time" } small { "To limit automatic work to certain hours, set " code { "maintenance" } " in the cluster file." } } }
            } @else { (hours(spec)) }
            @if !spec.maintenance_domain.is_empty() {
                li { div { strong { "One domain at a time" } small { "By the label " code { (plain(&spec.maintenance_domain)) } } } }
            }
            @if let Some(after) = &spec.after {
                li { div {
                    strong { "After other clusters" }
                    small { "The clusters with " code { (plain(after.clusters.as_str())) } " must have run a version for " (after.soak.to_string()) "." }
                } }
            }
            @if let Some(order) = order.filter(|it| !it.soak.is_empty()) {
                li { div { strong { "Before other clusters" } small { (plain(&order.soak)) } } }
            }
        }
    }
}

fn hours(spec: &ClusterSpec) -> Html {
    let at_ms = now_ms();
    let is_open = spec.is_in_maintenance_window(at_ms);
    let change = next_change_ms(spec, at_ms).map(muster_cli::console::timestamp);
    html! {
        li {
            div {
                @for window in &spec.maintenance { code.tag { (plain(window)) } " " }
                small {
                    @if change.is_some() { @if is_open { "Closes " } @else { "Opens " } (parts::until(change.as_ref())) ". " }
                    "Times without an offset are in UTC."
                }
            }
            @if is_open { (parts::badge(StatusCategory::Good, "Open")) } @else { span.badge.quiet { "Closed" } }
        }
    }
}

/// Renders the health gates of each pool that has its own.
pub(super) fn gates(cluster: &Cluster, spec: &ClusterSpec) -> Html {
    let closed = cluster.maintenance.as_ref().map_or(&[][..], |it| it.closed_gates.as_slice());
    let gated = spec.pools.iter().filter(|pool| pool.health_gate != HealthGate::default());
    html! {
        ul.card.items {
            @for pool in gated { (gate(pool, closed)) }
            li { div {
                strong { "All pools" }
                small { "After a node's maintenance, its DaemonSet Pods, CoreDNS and kube-proxy must be ready. A pool's " code { "healthGate" } " adds checks." }
            } }
        }
    }
}

/// Renders a pool's gate. `closed` has a message for each closed gate that work waits for; the API
/// does not report the others, so none is shown as open.
fn gate(pool: &Pool, closed: &[String]) -> Html {
    let own = &pool.health_gate;
    let start = format!("pool {} ", pool.name);
    let why = closed.iter().find(|message| message.starts_with(&start));
    html! {
        li #{ "gate-" (pool.name) } {
            div {
                strong { "Pool " (plain(&pool.name)) }
                @if let Some(why) = why { p.ask { (parts::prose(why)) } }
                @for objects in &own.objects {
                    small {
                        "Before each node, all " code { (plain(&objects.resource)) }
                        @if !objects.namespace.is_empty() { " in " (plain(&objects.namespace)) }
                        " must satisfy " code { (plain(&objects.all)) } " for " (own.settling_time().to_string()) "."
                    }
                }
                @for pods in &own.pods {
                    small { "After each node, the Pods with " code { (plain(pods.selector.as_str())) } " in " (plain(&pods.namespace)) " must be Ready." }
                }
                @if own.delay.0 > 0 { small { "The next node waits for " (own.delay.to_string()) "." } }
                @if own.probe == Some(false) { small { "The first node need not start a probe Pod." } }
            }
            @if why.is_some() { (parts::badge(StatusCategory::Bad, "Closed")) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_change_is_the_start_or_the_end_of_a_window() {
        const HOUR_MS: u64 = 60 * MINUTE_MS;
        let spec = |window: &str| ClusterSpec { maintenance: vec![window.to_owned()], ..ClusterSpec::default() };
        // The Unix epoch was a Thursday.
        assert_eq!(next_change_ms(&spec("Fri 22:00-04:00"), 1234), Some(46 * HOUR_MS));
        assert_eq!(next_change_ms(&spec("Fri 22:00-04:00"), 46 * HOUR_MS), Some(52 * HOUR_MS));
        assert_eq!(next_change_ms(&spec("00:00-24:00"), 0), None);
    }
}
