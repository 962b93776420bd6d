//! A cluster's etcd snapshots and restore drills.

use maud::{Html, html};
use muster_cli::console::plain;
use muster_model::ClusterSpec;
use muster_proto::admin::v1::{Cluster, EtcdSnapshot, RestoreDrill};

use crate::machines::StatusCategory;
use crate::pages::{View, parts};

/// Renders the last snapshot, the last drill, and a table of all snapshots, newest first.
pub(super) fn section(view: &View<'_>, cluster: &Cluster, spec: &ClusterSpec) -> Html {
    let (all, problem) = match &cluster.snapshots {
        Some(snapshots) => (snapshots.items.as_slice(), snapshots.problem.as_str()),
        None => (&[][..], ""),
    };
    let rows = html! { @for snapshot in all.iter().rev() { (row(view, &spec.name, snapshot)) } };
    let columns = ["Snapshot", "Taken", "Node", "Kubernetes", "Size", "Copies", "Restore drill"];
    html! {
        div.stack {
            ul.card.items { (last_snapshot(spec, all, problem)) (last_drill(spec, all)) }
            @if !all.is_empty() { (parts::table("Snapshots", &columns, &rows)) }
        }
    }
}

fn last_snapshot(spec: &ClusterSpec, all: &[EtcdSnapshot], problem: &str) -> Html {
    let usable = all.iter().rfind(|it| !it.servers.is_empty() && !it.suspect);
    html! {
        li #last-snapshot { div {
            strong { "Last etcd snapshot: " }
            @if let Some(it) = usable { "number " (it.number) ", " (parts::ago(it.taken.as_ref())) } @else { "none" }
            @if !problem.is_empty() { p.ask { (parts::prose(problem)) } }
            @if spec.etcd_snapshots == Some(false) { small { "The cluster file turns hourly snapshots off." } }
            @else if problem.is_empty() { small { "Muster takes one every hour, and stores it encrypted on its servers." } }
        } }
    }
}

fn last_drill(spec: &ClusterSpec, all: &[EtcdSnapshot]) -> Html {
    let drills = all.iter().filter_map(|it| Some((it.number, it.drill.as_ref()?)));
    let last = drills.max_by_key(|(_, drill)| drill.ended.map(|at| at.seconds));
    html! {
        li #last-drill {
            div {
                strong { "Last restore drill: " }
                @if let Some((number, drill)) = last {
                    "snapshot " (number) ", " (parts::ago(drill.ended.as_ref()))
                    small { (plain(&drill.message)) }
                    @if !drill.unchecked.is_empty() { small { (plain(&drill.unchecked)) } }
                } @else { "none of the stored snapshots has had one" }
                @if spec.restore_drills == Some(false) { small { "The cluster file turns weekly drills off." } }
            }
            @if let Some((_, drill)) = last { (drill_badge(drill)) }
        }
    }
}

fn drill_badge(drill: &RestoreDrill) -> Html {
    match (drill.passed, drill.unchecked.is_empty()) {
        (false, _) => parts::badge(StatusCategory::Bad, "Failed"),
        (true, false) => parts::badge(StatusCategory::AwaitingDecision, "Partly checked"),
        (true, true) => parts::badge(StatusCategory::Good, "Passed"),
    }
}

fn row(view: &View<'_>, cluster: &str, snapshot: &EtcdSnapshot) -> Html {
    let notes = [
        (!snapshot.pins.is_empty(), "pinned"),
        (snapshot.suspect, "suspect"),
        (snapshot.without_quorum, "without quorum"),
        (snapshot.simulated, "simulated"),
    ];
    html! {
        tr {
            th scope="row" { (snapshot.number) @for (applies, note) in notes { @if applies { " " span.badge.quiet { (note) } } } }
            td { (parts::ago(snapshot.taken.as_ref())) }
            td { (parts::node_link(view, cluster, &snapshot.node_name)) }
            td { (plain(&snapshot.kubernetes_version)) }
            td { (indicatif::HumanBytes(snapshot.bytes).to_string()) }
            td { (snapshot.servers.len()) }
            td { @if let Some(drill) = &snapshot.drill { (drill_badge(drill)) } }
        }
    }
}
