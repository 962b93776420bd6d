//! The machine page: identity, reported facts, history and available actions.

use maud::{Markup, html};
use muster_proto::admin::v1::{Event, Node, event::Type};
use muster_proto::enrolment::v1::Phase;

use super::{View, approve, cluster, parts, time};
use crate::command::NodeAction;
use crate::console::plain;
use crate::dashboard::actions::ActionOutcome;
use crate::dashboard::auth::Role;
use crate::dashboard::cache::Records;
use crate::dashboard::choices::{consequence, may_approve, operations, role_to_admit};
use crate::dashboard::machines::{self, age, display_name, format_duration_ms, now_ms, since};
use crate::exit::Failure;

/// Number of most recent events shown.
const EVENTS: usize = 20;

pub(super) fn page(view: &View<'_>, node: &Node, log: &Result<ActionOutcome, Failure>) -> Markup {
    let name = display_name(node);
    let content = html! {
        p { a href="/" { "All machines" } }
        h1 { (name) }
        section #machine data-live {
            p { (parts::phase(node)) " for " (age(since(node))) ": " (parts::prose(&machines::status_reason(node))) }
            @if !node.next.is_empty() && !may_approve(node, view.role()) && view.may(role_to_admit(&node.role)) { p { "CLI command: " code { (plain(&node.next)) } } }
            @if !node.conditions.is_empty() { (cluster::conditions(&node.conditions)) }
        }
        (actions(view, node))
        div.cards.halves {
            section.card { h2 { "Identity" } (identity(node)) }
            section.card #steps data-live { h2 { "Steps" } (steps(node)) }
        }
        section #timeline data-live { h2 { "Time" } (time::frame(&time::node_timeline(node))) }
        section #events data-live { h2 { "Events" } (events(view, node)) }
        h2 { "Log" }
        (lines(log))
    };
    parts::page(&name, view, &content)
}

/// Renders the actions that this user may perform on the machine.
fn actions(view: &View<'_>, node: &Node) -> Markup {
    let confirm_button = |operation: NodeAction| {
        let word = match operation {
            NodeAction::Deny => "Deny",
            NodeAction::Retry => "Try again now",
            NodeAction::Lock => "Lock",
            NodeAction::Unlock => "Unlock",
            NodeAction::Remove if node.phase() == Phase::Denied => "Undo the denial of",
            NodeAction::Remove => "Remove",
        };
        let form =
            |content: Markup| parts::action(&view.page_request.current_path, operation.into(), &node.id, &content);
        html! {
            // The ID keeps a live refresh from turning an open confirmation into a different one.
            div #{ "do-" (<&str>::from(operation)) } {
                @if operation == NodeAction::Retry {
                    (form(html! { button { (word) } }))
                } @else {
                    (parts::confirmation(&format!("{} …", word.trim_end_matches(" of")), consequence(operation, node), &form(html! {
                        label { "Why" input name="reason"; }
                        button { (word) " " (display_name(node)) }
                    })))
                }
            }
        }
    };
    if !view.may(Role::Approver) {
        return html! {};
    }
    html! {
        @if may_approve(node, view.role()) { (approve::form(view, node)) }
        div.actions #decisions data-live {
            (cluster::node_actions(view, node))
            @for operation in operations(node, view.role()) { (confirm_button(operation)) }
            @if view.may(Role::Admin) && !node.only_control_plane { (confirm_button(NodeAction::Remove)) }
        }
    }
}

fn identity(node: &Node) -> Markup {
    html! {
        dl { @for (name, value) in machines::identity(node) { dt { (name) } dd { (value) } } }
        p.note { (machines::CLAIMS) ":" }
        dl { @for (name, value) in machines::reported_facts(node) { dt { (name) } dd { (value) } } }
    }
}

fn steps(node: &Node) -> Markup {
    html! {
        @if node.steps.is_empty() { p.quiet { "None yet." } }
        ol { @for step in &node.steps {
            li { (plain(&step.id)) ": " (step.state().as_str_name()) " " span.quiet { (plain(&step.phase)) @if step.elapsed_ms > 0 { " " (format_duration_ms(step.elapsed_ms)) } } }
        } }
        @if let Some(failure) = &node.failure { p.bad { (plain(&failure.cause)) " in " (plain(&failure.step)) ": " (parts::prose(&failure.message)) } }
    }
}

fn events(records: &Records, node: &Node) -> Markup {
    let own: Vec<&Event> = records.events_of(node).take(EVENTS).collect();
    html! {
        @if own.is_empty() { p.quiet { "None since yesterday." } }
        @if !own.is_empty() {
            div.scroll tabindex="0" role="region" aria-label="Events" { table { tbody {
                @for event in own { tr {
                    td.tight { (age(event.at.as_ref().map_or(now_ms() as i64 / 1000, |at| at.seconds))) }
                    th scope="row" class=(if event.r#type() == Type::Warning { "ask" } else { "" }) { (event.reason().as_str_name()) }
                    td { (parts::prose(&event.message)) }
                } }
            } } }
        }
    }
}

fn lines(log: &Result<ActionOutcome, Failure>) -> Markup {
    match log {
        Ok(ActionOutcome { words, .. }) if words.is_empty() => {
            html! { p.quiet { "The machine's server has no log lines for it." } }
        }
        Ok(ActionOutcome { words, .. }) => html! { pre.log tabindex="0" { @for line in words { (plain(line)) "\n" } } },
        Err(failure) => html! { p.quiet { (plain(&failure.message)) } },
    }
}
