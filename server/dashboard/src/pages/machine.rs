//! The machine page: identity, reported facts, history and available actions.

use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use maud::{Html, html};
use muster_cli::console::plain;
use muster_cli::maintenance::node::applies_to;
use muster_cli::node::NodeAction;
use muster_cli::verdict::Problem;
use muster_proto::admin::v1::{Node, maintain_nodes_request::Action};
use muster_proto::enrolment::v1::Phase;

use super::layout::{self, Section};
use super::links::{self, Part, Topic};
use super::{PageRequest, View, approve, cluster, conditions, parts, problems, tiles, time};
use crate::auth::Role;
use crate::choices::{consequence, may_approve, operations, role_to_admit};
use crate::{machines, machines::age, machines::display_name, machines::format_duration_ms, machines::since};

/// Number of most recent events shown.
const EVENTS: usize = 20;

pub(super) async fn show(it: PageRequest, Path(id): Path<String>) -> Response {
    let view = it.view();
    // A tile's link may contain only an ID prefix.
    match view.machine(&id).filter(|node| node.id == id || id.len() >= tiles::SHORT_ID) {
        Some(node) => page(&view, node).into_response(),
        None => layout::not_found(&view, Section::Machines, "machine"),
    }
}

fn page(view: &View<'_>, node: &Node) -> Html {
    let (name, is_approvable) = (display_name(node), may_approve(node, view.role()));
    let is_own = |problem: &Problem| !is_approvable && problem.nodes.contains(&node.id);
    let has_fix = is_approvable || view.verdict.problems.iter().any(is_own);
    let reason = machines::status_reason(node);
    let is_stated = view.verdict.problems.iter().any(|it| is_own(it) && problems::states(it, &reason));
    let topic = Topic { cluster: &node.cluster, part: Part::Conditions };
    let content = html! {
        p.crumbs { a href="/machines" { "Machines" } (parts::cluster_link(&node.cluster)) }
        div #machine data-live {
            div.title { h1 { (name) } (parts::phase(node)) (actions(view, node)) }
            p.quiet { (muster_cli::node::output::shown_phase(node)) " for " (age(since(node))) @if !is_stated { ": " (parts::prose(&reason)) } }
            (problems::list(view, is_own))
            @if !node.next.is_empty() && !has_fix && view.may(role_to_admit(&node.role)) { (links::command(view, topic, &node.next)) }
            (conditions::section(view, &node.cluster, &node.conditions))
        }
        @if is_approvable { (approve::form(view, node)) }
        div.cards.halves.spaced #facts data-live {
            section.card { h2 { (machines::CLAIMS) } (fields(&machines::reported_facts(node))) }
            div.stack {
                section.card { h2 { "Identity" } (fields(&machines::identity(node))) }
                section.card #steps { h2 { "Steps" } (steps(node)) }
            }
        }
        section #timeline data-live { h2 { "Timeline" } (time::frame(&time::node_timeline(node))) }
        section #events data-live { h2 { "Events" } (parts::events(view, view.events_of(node).take(EVENTS))) }
    };
    layout::page(Section::Machines, &name, view, &content)
}

/// Renders the actions that this user may perform on the machine.
fn actions(view: &View<'_>, node: &Node) -> Html {
    let confirm_button = |operation: NodeAction| {
        let word = match operation {
            NodeAction::Deny => "Deny",
            NodeAction::Retry => "Try again now",
            NodeAction::Lock => "Lock",
            NodeAction::Unlock => "Unlock",
            NodeAction::Remove if node.phase() == Phase::Denied => "Undo the denial of",
            NodeAction::Remove => "Remove",
        };
        let form = |content: Html| parts::action(&view.page_request.current_path, operation.into(), &node.id, &content);
        html! {
            // The ID keeps a live refresh from turning an open confirmation into a different one.
            div #{ "do-" (<&str>::from(operation)) } {
                @if operation == NodeAction::Retry {
                    (form(html! { button.main { (word) } }))
                } @else {
                    (parts::confirmation(&format!("{} …", word.trim_end_matches(" of")), consequence(operation, node), &form(html! {
                        label { "Why" input name="reason"; }
                        button { (word) " " (display_name(node)) }
                    })))
                }
            }
        }
    };
    html! {
        div.actions #decisions {
            a.button #logs href={ "/logs/" (node.id) } { "Logs" }
            @if view.may(Role::Admin) && applies_to(Action::Patch, node) {
                a.button #patch href={ "/patch?cluster=" (node.cluster) "&node=" (node.id) } { "Patch OS" }
            }
            (cluster::node_actions(view, node))
            @for operation in operations(node, view.role()) { (confirm_button(operation)) }
            @if view.may(Role::Admin) && !node.only_control_plane { (confirm_button(NodeAction::Remove)) }
        }
    }
}

fn fields(rows: &[(&str, String)]) -> Html {
    html! { dl { @for (name, value) in rows { dt { (name) } dd { (value) } } } }
}

fn steps(node: &Node) -> Html {
    html! {
        @if node.steps.is_empty() { p.quiet { "None yet." } }
        ol { @for step in &node.steps {
            li { (plain(&step.id)) ": " (step.state().as_str_name()) " " span.quiet { (plain(&step.phase)) @if step.elapsed_ms > 0 { " " (format_duration_ms(step.elapsed_ms)) } } }
        } }
        @if let Some(failure) = &node.failure { p.bad { (plain(&failure.cause)) " in " (plain(&failure.step)) ": " (parts::prose(&failure.message)) } }
    }
}
