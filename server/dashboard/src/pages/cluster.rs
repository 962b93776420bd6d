//! The cluster page: its health, maintenance, pools, machines, add-ons, backups and control plane.

mod addons;
mod backups;
mod configuration;
mod control_plane;
mod pools;

use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use maud::{Html, html};
use muster_cli::cluster::output::{heading_version, labels};
use muster_cli::console::plain;
use muster_cli::maintenance::output::{api_outage, maintenance_lines};
use muster_cli::show;
use muster_model::condition::NodeCondition;
use muster_proto::admin::v1::{Cluster, Node, node_maintenance::Step};

use super::layout::{self, Section};
use super::parts::{self, confirm, table};
use super::{PageRequest, View, add_machine, conditions, overview, problems, versions};
use crate::auth::Role;
use crate::machines::{StatusCategory, display_name, status_reason};
use crate::racks::natural_sort_key;
use crate::table::{Totals, select};

/// Maximum number of machines listed on the cluster page. For the remaining machines, the
/// maintenance buttons are available on each machine's own page.
const MACHINES_MAX: usize = 50;

/// Renders the page of the named cluster, with status 404 if there is none.
pub(super) fn page(view: &View<'_>, name: &str) -> Response {
    let Some(cluster) = view.cluster(name) else { return layout::not_found(view, Section::Clusters, "cluster") };
    let nodes: Vec<&Node> = view.machines().filter(|it| it.cluster == name && !it.name.is_empty()).collect();
    let is_own = |id: &String| view.node(id).is_some_and(|node| node.cluster == name);
    let spec = show::spec(cluster);
    let content = html! {
        p.crumbs { a href="/clusters" { "Clusters" } }
        div #cluster data-live {
            div.title { h1 { (plain(name)) } (health(cluster)) (actions(view, cluster, name)) }
            p.quiet { (plain(&show::endpoint(cluster))) " " @for label in labels(cluster).split_terminator(',') { code.tag { (plain(label)) } " " } }
            (problems::list(view, |it| it.subject == name || it.nodes.iter().any(is_own)))
            (conditions::section(view, name, &cluster.conditions))
            div.stats {
                (parts::stat("Kubernetes", &heading_version(cluster), &versions::hint(view, cluster)))
                (overview::totals(&Totals::of(nodes.iter().copied(), &view.verdict), name))
            }
            section.card #maintenance { (maintenance(view, cluster)) }
            section #pools { h2 { "Pools" } (pools::table(view, &spec, &nodes)) }
            div.cards.halves {
                section #available { h2 { "Available versions" } (versions::available(view, cluster)) }
                section #addons { h2 { "Add-ons" } (addons::list(cluster)) }
                section #windows { h2 { "Maintenance windows" } (pools::windows(cluster, &spec)) }
                section #gates { h2 { "Health gates" } (pools::gates(cluster, &spec)) }
            }
            section #backups { h2 { "Backups" } (backups::section(view, cluster, &spec)) }
            section #nodes {
                div.title.section { h2 { "Machines" } div.actions { (add_machine::button(view, name)) } }
                (machines(view, name, &nodes))
            }
            div.cards.halves {
                section #versions { h2 { "API servers" } (control_plane::api_servers(view, cluster, name)) }
                section #etcd { h2 { "etcd members" } (control_plane::etcd(view, cluster, name)) }
                section #certificates { h2 { "Certificates" } (control_plane::certificates(view, cluster, name)) }
                section #configuration { h2 { "Configuration" } (configuration::card(cluster, &spec)) }
            }
        }
    };
    layout::page(Section::Clusters, &format!("Cluster {name}"), view, &content).into_response()
}

fn actions(view: &View<'_>, cluster: &Cluster, name: &str) -> Html {
    let snapshot = "A control plane copies the data of etcd, and Muster's servers store it encrypted. Nothing restarts, \
                    and no Pod is evicted.";
    html! {
        div.actions #cluster-actions {
            (kubeconfig_link(cluster))
            @if view.may(Role::Admin) && cluster.initialised {
                (confirm(view, "Snapshot", (&cluster.id, &plain(name)), snapshot))
                a.button #patch href={ "/patch?cluster=" (name) } { "Patch OS" }
                a.button.main #upgrade href={ "/upgrade?cluster=" (name) } { "Upgrade Kubernetes" }
            }
        }
    }
}

/// Renders the download button, if Muster can issue the certificates that the kubeconfig asks for.
pub(super) fn kubeconfig_link(cluster: &Cluster) -> Html {
    html! {
        @if cluster.issues_certificates {
            a.button href={ "/cluster/" (show::cluster_name(cluster)) "/kubeconfig" } { "Download kubeconfig" }
        }
    }
}

pub(super) async fn kubeconfig(it: PageRequest, Path(name): Path<String>) -> Response {
    let view = it.view();
    let file = format!("attachment; filename=\"{name}.kubeconfig\"");
    match view.cluster(&name).filter(|it| it.issues_certificates).map(muster_cli::kubeconfig::for_download) {
        Some(Ok(text)) => {
            ([(header::CONTENT_TYPE, "application/yaml"), (header::CONTENT_DISPOSITION, &file)], text).into_response()
        }
        Some(Err(failure)) => (StatusCode::CONFLICT, failure.message).into_response(),
        None => layout::not_found(&view, Section::Clusters, "kubeconfig"),
    }
}

/// Summarizes a cluster's health in a badge, which states its first failing condition.
pub(super) fn health(cluster: &Cluster) -> Html {
    let unhealthy = cluster.conditions.iter().filter(|it| !show::is_healthy(it));
    match unhealthy.min_by_key(|it| (show::is_rolling_out(it), !show::is_failing(it))) {
        Some(first) => parts::badge(conditions::category(first), &conditions::sentence(first)),
        None if cluster.conditions.is_empty() => parts::badge(StatusCategory::InProgress, "Not running yet"),
        // The conditions describe Kubernetes, which keeps running without the agent.
        None if cluster.control_planes_disconnected > 0 => {
            parts::badge(StatusCategory::Bad, "A control plane is disconnected")
        }
        None => parts::badge(StatusCategory::Good, "Healthy"),
    }
}

/// Renders the progress bar of a cluster's running rollout, if there is one.
pub(super) fn rollout_bar(cluster: &Cluster) -> Html {
    html! { @if let Some(rollout) = show::running_rollout(cluster).filter(|rollout| !rollout.rotates_ca) {
        (parts::bar(if show::is_upgrade(rollout) { "Upgraded" } else { "Reconfigured" }, rollout.machines_done, rollout.machines))
    } }
}

fn maintenance(view: &View<'_>, cluster: &Cluster) -> Html {
    let state = cluster.maintenance.clone().unwrap_or_default();
    let (lines, name) = (maintenance_lines(cluster), plain(&show::cluster_name(cluster)));
    let (operation, consequence) = match state.paused {
        true => ("Resume", "Rollouts, drains, reboots and certificate renewals continue."),
        false => ("Pause", "No further machine is drained, rebooted, updated or renewed. Running jobs finish."),
    };
    html! {
        div #progress {
            h2 { "Maintenance" }
            @for warning in &cluster.warnings { p.ask { (parts::prose(warning)) } }
            (rollout_bar(cluster))
            @if state.paused { p.ask { "Paused by a user." } }
            @for pause in &state.safety_pauses { p.bad { "Paused by Muster: " (parts::prose(&pause.message)) } }
            @for line in &lines { @if !problems::is_stated(view, &name, line) { p { (parts::prose(line)) } } }
            @if state.cordoned > 0 { p { "Cordoned machines: " (state.cordoned) } } @else if lines.is_empty() { p.quiet { "Nothing is in progress." } }
        }
        a.button #operations href={ "/operations?cluster=" (name) } { "Operations" }
        // Resuming would also clear Muster's safety pauses, which must be checked on the command
        // line first.
        @if view.may(Role::Admin) && (!state.paused || state.safety_pauses.is_empty()) {
            div.actions #maintenance-actions { (confirm(view, operation, (&cluster.id, &name), consequence)) }
        }
    }
}

/// Renders the maintenance buttons that apply to a machine, if the viewer may use them.
pub(super) fn node_actions(view: &View<'_>, node: &Node) -> Html {
    let (step, name) = (show::step(node), display_name(node));
    let ask = |operation, consequence: &str| confirm(view, operation, (&node.id, &name), consequence);
    let cluster = || view.cluster(&node.cluster);
    let outage = is_control_plane(node).then(cluster).flatten().and_then(|cluster| api_outage(cluster, node));
    let outage = outage.map(|warning| format!(" {warning}")).unwrap_or_default();
    html! {
        // Only a machine that has joined has conditions.
        @if view.may(Role::Admin) && !node.conditions.is_empty() {
            @if step == Step::Idle { (ask("Drain", "It is cordoned and its Pods are evicted. It stays cordoned until you uncordon it.")) }
            @if matches!(step, Step::Idle | Step::Drained) { (ask("Reboot", &format!("It is drained and rebooted, then uncordoned unless it was drained before.{outage}"))) }
            @if step != Step::Idle { (ask("Uncordon", "Its drain or reboot is cancelled, and it accepts Pods again.")) }
        }
    }
}

pub(super) fn is_control_plane(node: &Node) -> bool {
    node.role == muster_model::Role::ControlPlane.word()
}

/// Renders a machine's maintenance step, and why it is not ready, unless a problem above says so.
fn message(view: &View<'_>, node: &Node) -> Html {
    let (step, reason) = (show::step(node), status_reason(node));
    let has_reason =
        StatusCategory::of_node(node) != StatusCategory::Good && !problems::is_stated(view, &node.cluster, &reason);
    html! {
        @if step != Step::Idle { strong { (step.as_str_name()) } @if has_reason { ": " } }
        @if has_reason { (parts::prose(&reason)) }
    }
}

fn machines(view: &View<'_>, cluster: &str, all: &[&Node]) -> Html {
    // Keep a row in place when its button is pressed, unless the list is truncated.
    let is_cut = all.len() > MACHINES_MAX;
    let shown = select(all, 0..MACHINES_MAX, |it| {
        (
            !is_control_plane(it),
            is_cut && StatusCategory::of_node(it) == StatusCategory::Good,
            natural_sort_key(&it.name),
        )
    });
    let may_act = view.may(Role::Admin);
    let rows = html! { @for node in shown {
        tr #{ "m-" (node.id) } {
            th scope="row" { a href={ "/machine/" (node.id) } { (display_name(node)) } }
            td.tight { (plain(&node.role)) }
            td.tight { (parts::phase(node)) }
            td.wraps { @if let Some(ready) = show::find_condition(&node.conditions, NodeCondition::NodeReady) { (plain(&ready.message)) } }
            td.text { (message(view, node)) }
            td { a href={ "/logs/" (node.id) } { "Logs" } }
            @if may_act { td { div.actions { (node_actions(view, node)) } } }
        }
    } };
    let columns = ["Name", "Role", "Phase", "Node", "Message", "Logs", "Actions"];
    html! {
        @if all.is_empty() { p.empty { "None yet." } } @else { (table("Machine table", &columns[..columns.len() - usize::from(!may_act)], &rows)) }
        @if is_cut { p { a href={ "/machines?cluster=" (cluster) "#table" } { "All " (all.len()) " machines" } } }
    }
}
