//! The cluster page: conditions, components, certificates, snapshots and maintenance.

use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use maud::{Markup, html};
use muster_cli::certificate_renewal::output::control_plane_rows;
use muster_cli::cluster::output::heading_version;
use muster_cli::console::{format_timestamp, plain};
use muster_cli::etcd::output::etcd_problem;
use muster_cli::etcd_backup::output::snapshot_summary;
use muster_cli::maintenance::output::{api_outage, maintenance_lines};
use muster_cli::show;
use muster_model::condition::NodeCondition;
use muster_proto::admin::v1::{Cluster, Node, node_maintenance::Step};

use super::layout::{self, Section};
use super::parts::{self, confirm, table};
use super::{PageRequest, View, overview, problems};
use crate::auth::Role;
use crate::cache::now;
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
    let content = html! {
        p.crumbs { a href="/clusters" { "Clusters" } }
        div #cluster data-live {
            div.title { h1 { (plain(name)) } (health(cluster)) (actions(view, cluster, name)) }
            (problems::list(view, |it| it.subject == name || it.nodes.iter().any(is_own)))
            (problems::conditions(&cluster.conditions))
            div.stats {
                (parts::stat("Kubernetes", &heading_version(cluster), &html! { (plain(&show::endpoint(cluster))) }))
                (overview::totals(&Totals::of(nodes.iter().copied(), &view.verdict), name))
            }
            section.card #maintenance { (maintenance(view, cluster)) }
            div.cards.halves {
                section #versions { h2 { "API servers" } (versions(cluster)) }
                section #etcd { h2 { "etcd members" } (etcd(cluster)) }
                section #certificates { h2 { "Certificates" } (certificates(cluster)) }
                section #snapshots { h2 { "etcd snapshots" } (snapshots(cluster)) }
            }
            section #nodes { h2 { "Machines" } (machines(view, name, &nodes)) }
        }
    };
    layout::page(Section::Clusters, &format!("Cluster {name}"), view, &content).into_response()
}

fn actions(view: &View<'_>, cluster: &Cluster, name: &str) -> Markup {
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
pub(super) fn kubeconfig_link(cluster: &Cluster) -> Markup {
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

/// Summarizes a cluster's conditions in a badge.
pub(super) fn health(cluster: &Cluster) -> Markup {
    let kind = match cluster.conditions.iter().filter(|it| !show::is_healthy(it)).map(show::is_rolling_out).min() {
        None => StatusCategory::Good,
        Some(true) => return parts::badge(StatusCategory::InProgress, "Rolling out"),
        Some(false) => StatusCategory::Bad,
    };
    if cluster.conditions.is_empty() {
        parts::badge(StatusCategory::InProgress, "Not running yet")
    } else {
        parts::badge(kind, &muster_cli::show::condition::health(cluster))
    }
}

/// Renders the progress bar of a cluster's running rollout, if there is one.
pub(super) fn rollout_bar(cluster: &Cluster) -> Markup {
    html! { @if let Some(rollout) = show::running_rollout(cluster).filter(|rollout| !rollout.rotates_ca) {
        (parts::bar(if show::is_upgrade(rollout) { "Upgraded" } else { "Reconfigured" }, rollout.machines_done, rollout.machines))
    } }
}

/// Renders `rows` as a plain-text table, or "none known" if `rows` is empty. The first cell of each
/// row is a row header.
fn text_table<const N: usize>(label: &str, columns: [&str; N], rows: &[[String; N]]) -> Markup {
    let cells = html! { @for row in rows { tr { @for (at, cell) in row.iter().enumerate() {
        @if at == 0 { th scope="row" { (plain(cell)) } } @else { td { (plain(cell)) } }
    } } } };
    html! { @if rows.is_empty() { p.empty { (label) ": none known." } } @else { (table(label, &columns, &cells)) } }
}

fn maintenance(view: &View<'_>, cluster: &Cluster) -> Markup {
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
            @for line in &lines { p { (parts::prose(line)) } }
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
pub(super) fn node_actions(view: &View<'_>, node: &Node) -> Markup {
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

fn machines(view: &View<'_>, cluster: &str, all: &[&Node]) -> Markup {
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
            td.text {
                    @if show::step(node) != Step::Idle { strong { (show::step(node).as_str_name()) } ": " } @if StatusCategory::of_node(node) != StatusCategory::Good { (parts::prose(&status_reason(node))) } }
            @if may_act { td { div.actions { (node_actions(view, node)) } } }
        }
    } };
    let columns = ["Name", "Role", "Phase", "Node", "Message", "Actions"];
    html! {
        @if all.is_empty() { p.empty { "None yet." } } @else { (table("Machine table", &columns[..columns.len() - usize::from(!may_act)], &rows)) }
        @if is_cut { p { a href={ "/machines?cluster=" (cluster) "#table" } { "All " (all.len()) " machines" } } }
    }
}

fn versions(cluster: &Cluster) -> Markup {
    let row = |(node, version): (&String, &String)| {
        [node.clone(), if version.is_empty() { "no answer".to_owned() } else { version.clone() }]
    };
    let mut rows: Vec<_> = cluster.api_server_versions.iter().map(row).collect();
    rows.sort();
    html! {
        (text_table("API servers", ["API server", "Version"], &rows))
        p.quiet { "Kubernetes " (plain(&muster_cli::cluster::output::versions(cluster, &show::spec(cluster).kubernetes.version))) }
    }
}

fn etcd(cluster: &Cluster) -> Markup {
    let rows = cluster.etcd.iter().flat_map(|etcd| &etcd.members).map(|it| {
        let health = match (it.removing, it.started, it.healthy) {
            (true, ..) => "being removed",
            (_, false, _) => "not started",
            (.., true) => "healthy",
            (.., false) => "unhealthy",
        };
        [it.id.clone(), it.name.clone(), it.role.clone(), health.to_owned(), it.version.clone()]
    });
    html! {
        @if let Some(problem) = cluster.etcd.as_ref().and_then(etcd_problem) { p.ask { (plain(&problem)) } }
        (text_table("Members", ["ID", "Name", "Role", "Health", "Version"], &rows.collect::<Vec<_>>()))
    }
}

fn certificates(cluster: &Cluster) -> Markup {
    let authorities = cluster.certificates.iter();
    let authorities = authorities.map(|it| {
        [
            "CA".to_owned(),
            it.name.clone(),
            format_timestamp(it.not_after.as_ref()),
            "muster cluster rotate-ca".to_owned(),
        ]
    });
    let rows: Vec<_> = control_plane_rows(cluster).into_iter().chain(authorities).collect();
    text_table("Expiry dates", ["Owner", "First to expire", "Expires", "Renewal"], &rows)
}

fn snapshots(cluster: &Cluster) -> Markup {
    let rows = cluster.snapshots.iter().flat_map(|all| all.items.iter().rev()).map(|it| {
        let size = indicatif::HumanBytes(it.bytes).to_string();
        [
            it.number.to_string(),
            format_timestamp(it.taken.as_ref()),
            it.node_name.clone(),
            size,
            it.servers.len().to_string(),
        ]
    });
    html! {
        (text_table("Snapshots", ["Number", "Taken", "Node", "Size", "Copies"], &rows.collect::<Vec<_>>()))
        p.quiet { (plain(&snapshot_summary(cluster, now()))) }
    }
}
