//! The cluster page: conditions, components, certificates, snapshots and maintenance.

use axum::response::{IntoResponse, Response};
use http::StatusCode;
use maud::{Markup, html};
use muster_cluster::condition::NodeCondition;
use muster_proto::admin::v1::{Cluster, Condition, Node, condition::Status, node_maintenance::Step};

use super::{View, fleet, parts};
use crate::console::{format_timestamp, plain};
use crate::dashboard::auth::Role;
use crate::dashboard::cache::now;
use crate::dashboard::machines::{StatusCategory, age, display_name, status_reason};
use crate::dashboard::racks::natural_sort_key;
use crate::show;

/// Maximum number of machines listed on the cluster page. For the remaining machines, the
/// maintenance buttons are available on each machine's own page.
const MACHINES_MAX: usize = 50;

/// Renders the page of the named cluster, with status 404 if there is none.
pub(super) fn page(view: &View<'_>, name: &str) -> Response {
    let cluster = view.clusters.values().find(|cluster| show::cluster_name(cluster) == name);
    let content = html! {
        p { a href="/" { "All clusters" } }
        div #cluster data-live {
            @match cluster {
                Some(cluster) => (sections(view, cluster, name)),
                None => p { "There is no such cluster, or it was deleted." },
            }
        }
    };
    let status = if cluster.is_some() { StatusCode::OK } else { StatusCode::NOT_FOUND };
    (status, parts::page(&format!("Cluster {}", plain(name)), view, &content)).into_response()
}

fn sections(view: &View<'_>, cluster: &Cluster, name: &str) -> Markup {
    html! {
        h1 { "Cluster " (plain(name)) }
        div.cards #problems { @for problem in view.verdict.problems.iter().filter(|it| it.subject == name) { (fleet::card(view, problem)) } }
        section #conditions {
            h2 { "Conditions" }
            @if cluster.conditions.is_empty() { p.quiet { "None until its first control plane has joined." } } @else { (conditions(&cluster.conditions)) }
        }
        section #maintenance { h2 { "Maintenance" } (maintenance(view, cluster)) }
        section #nodes { h2 { "Machines" } (machines(view, name)) }
        section #versions { h2 { "Versions" } (versions(cluster)) }
        section #etcd { h2 { "etcd members" } (etcd(cluster)) }
        section #certificates { h2 { "Certificates" } (certificates(cluster)) }
        section #snapshots { h2 { "etcd snapshots" } (snapshots(cluster)) }
    }
}

/// Summarizes a cluster's conditions in a paragraph, if it has any.
pub(super) fn health(cluster: &Cluster) -> Markup {
    let kind = match cluster.conditions.iter().filter(|it| !show::is_healthy(it)).map(show::is_rolling_out).min() {
        None => StatusCategory::Good,
        Some(true) => StatusCategory::InProgress,
        Some(false) => StatusCategory::Bad,
    };
    html! { @if !cluster.conditions.is_empty() { p { (marked(kind, &show::health(cluster))) } } }
}

/// Renders the progress bar of a cluster's running rollout, if there is one.
pub(super) fn rollout_bar(cluster: &Cluster) -> Markup {
    html! { @if let Some(rollout) = show::running_rollout(cluster).filter(|rollout| !rollout.rotates_ca) {
        (fleet::bar(if show::is_upgrade(rollout) { "Upgraded" } else { "Reconfigured" }, rollout.machines_done, rollout.machines))
    } }
}

/// Returns the display category, which determines the colour, for a status condition that is `True`
/// or `False`.
fn category(condition: &Condition) -> StatusCategory {
    match (show::is_failing(condition), show::is_rolling_out(condition)) {
        (false, _) => StatusCategory::Good,
        (true, true) => StatusCategory::InProgress,
        (true, false) => StatusCategory::Bad,
    }
}

fn marked(kind: StatusCategory, text: &str) -> Markup {
    html! { span class=(parts::class(kind)) { span aria-hidden="true" { (kind.mark()) " " } (text) } }
}

/// Renders the conditions of a cluster or a node as a table.
pub(super) fn conditions(all: &[Condition]) -> Markup {
    let rows = html! { @for it in all {
        tr #{ "condition-" (it.r#type) } {
            th scope="row" { (plain(&it.r#type)) }
            td.tight { @match it.status() {
                Status::True => (marked(category(it), "True")),
                Status::False => (marked(category(it), "False")),
                Status::Unknown => (marked(StatusCategory::AwaitingDecision, "Unknown")),
                Status::NotApplicable => span.quiet { "NotApplicable" },
            } }
            td { (plain(&it.reason)) }
            td.tight { @if let Some(since) = &it.last_transition_time { (age(since.seconds)) } }
            td { (plain(&it.nodes.join(", "))) }
            td { (plain(&it.message)) }
        }
    } };
    table("Condition table", &["Type", "Status", "Reason", "For", "Nodes", "Message"], &rows)
}

fn table(label: &str, columns: &[&str], rows: &Markup) -> Markup {
    html! {
        div.scroll tabindex="0" role="region" aria-label=(label) {
            table { thead { tr { @for column in columns { th scope="col" { (column) } } } } tbody { (rows) } }
        }
    }
}

/// Renders `rows` as a plain-text table, or "none known" if `rows` is empty. The first cell of each
/// row is a row header.
fn text_table<const N: usize>(label: &str, columns: [&str; N], rows: &[[String; N]]) -> Markup {
    let cells = html! { @for row in rows { tr { @for (at, cell) in row.iter().enumerate() {
        @if at == 0 { th scope="row" { (plain(cell)) } } @else { td { (plain(cell)) } }
    } } } };
    html! { @if rows.is_empty() { p.quiet { (label) ": none known." } } @else { (table(label, &columns, &cells)) } }
}

/// Renders a button that asks for confirmation before it sends `operation` for the object `id`.
fn confirm(view: &View<'_>, operation: &str, (id, name): (&str, &str), consequence: &str) -> Markup {
    let form =
        parts::action(&view.page_request.current_path, operation, id, &html! { button { (operation) " " (name) } });
    // The ID keeps a live refresh from turning an open confirmation into a different one.
    html! { div #{ "do-" (operation.to_lowercase()) "-" (id) } { (parts::confirmation(&format!("{operation} …"), consequence, &form)) } }
}

fn maintenance(view: &View<'_>, cluster: &Cluster) -> Markup {
    let state = cluster.maintenance.clone().unwrap_or_default();
    let (lines, name) = (show::maintenance_lines(cluster), plain(&show::cluster_name(cluster)));
    let (operation, consequence) = match state.paused {
        true => ("Resume", "Rollouts, drains, reboots and certificate renewals continue."),
        false => ("Pause", "No further machine is drained, rebooted, updated or renewed. Running jobs finish."),
    };
    html! {
        div #progress {
            (rollout_bar(cluster))
            @if state.paused { p.ask { "Paused by a user." } }
            @for pause in &state.safety_pauses { p.bad { "Paused by Muster: " (parts::prose(&pause.message)) } }
            @for line in &lines { p { (parts::prose(line)) } }
            @if state.cordoned > 0 { p { "Cordoned machines: " (state.cordoned) } } @else if lines.is_empty() { p.quiet { "Nothing is in progress." } }
        }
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
    let cluster = || view.clusters.values().find(|it| show::cluster_name(it) == node.cluster);
    let outage = is_control_plane(node).then(cluster).flatten().and_then(|cluster| show::api_outage(cluster, node));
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

fn is_control_plane(node: &Node) -> bool {
    node.role == muster_cluster::Role::ControlPlane.word()
}

fn machines(view: &View<'_>, cluster: &str) -> Markup {
    let mut all: Vec<&Node> = view.nodes.values().filter(|it| it.cluster == cluster && !it.name.is_empty()).collect();
    // Keep a row in place when its button is pressed, unless the list is truncated.
    let is_cut = all.len() > MACHINES_MAX;
    all.sort_by_cached_key(|it| {
        (
            !is_control_plane(it),
            is_cut && StatusCategory::of_node(it) == StatusCategory::Good,
            natural_sort_key(&it.name),
        )
    });
    let may_act = view.may(Role::Admin);
    let rows = html! { @for node in all.iter().take(MACHINES_MAX) {
        tr #{ "m-" (node.id) } {
            th scope="row" { a href={ "/machine/" (node.id) } { (display_name(node)) } }
            td.tight { (plain(&node.role)) }
            td.tight { (parts::phase(node)) }
            td { @if let Some(ready) = show::find_condition(&node.conditions, NodeCondition::NodeReady) { (plain(&ready.message)) } }
            td { @if show::step(node) != Step::Idle { strong { (show::step(node).as_str_name()) } ": " } (parts::prose(&status_reason(node))) }
            @if may_act { td { div.actions { (node_actions(view, node)) } } }
        }
    } };
    let columns = ["Name", "Role", "Phase", "Node", "Message", "Actions"];
    html! {
        @if all.is_empty() { p.quiet { "None yet." } } @else { (table("Machine table", &columns[..columns.len() - usize::from(!may_act)], &rows)) }
        @if is_cut { p { a href={ "/?cluster=" (cluster) "#table" } { "All " (all.len()) " machines" } } }
    }
}

fn versions(cluster: &Cluster) -> Markup {
    let row = |(node, version): (&String, &String)| {
        [node.clone(), if version.is_empty() { "no answer".to_owned() } else { version.clone() }]
    };
    let mut rows: Vec<_> = cluster.api_server_versions.iter().map(row).collect();
    rows.sort();
    html! {
        p { "Kubernetes " (plain(&show::versions(cluster, &show::spec(cluster).kubernetes.version))) }
        (text_table("API servers", ["API server", "Version"], &rows))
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
        @if let Some(problem) = cluster.etcd.as_ref().and_then(show::etcd_problem) { p.ask { (plain(&problem)) } }
        (text_table("Members", ["ID", "Name", "Role", "Health", "Version"], &rows.collect::<Vec<_>>()))
    }
}

fn certificates(cluster: &Cluster) -> Markup {
    let authorities = cluster.certificates.iter();
    let authorities = authorities
        .map(|it| ["CA".to_owned(), it.name.clone(), format_timestamp(it.not_after.as_ref()), "by hand".to_owned()]);
    let rows: Vec<_> = show::control_plane_rows(cluster).into_iter().chain(authorities).collect();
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
        p { (plain(&show::snapshot_summary(cluster, now()))) }
        (text_table("Snapshots", ["Number", "Taken", "Node", "Size", "Copies"], &rows.collect::<Vec<_>>()))
    }
}
