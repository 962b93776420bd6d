//! Problems and conditions. What is unhealthy comes first, and what is healthy takes one line.

use maud::{Markup, html};
use muster_cli::console::plain;
use muster_cli::show;
use muster_cli::verdict::{Kind, Problem, Severity};
use muster_proto::admin::v1::{Condition, FixStep, condition::Status};

use super::{View, parts};
use crate::choices::may_approve;
use crate::machines::{StatusCategory, status_reason};

/// Maximum number of problems on a page.
const PROBLEMS_MAX: usize = 9;

/// Renders the problems that `is_shown` selects, most severe first.
pub(super) fn list(view: &View<'_>, is_shown: impl Fn(&Problem) -> bool) -> Markup {
    let all: Vec<&Problem> = view.verdict.problems.iter().filter(|it| is_shown(it)).collect();
    html! {
        section #problems {
            @if let Some(first) = all.first() {
                h2 { @if first.severity() == Severity::Notice { "No action needed yet" } @else { "Needs action" } }
            }
            @for problem in all.iter().take(PROBLEMS_MAX) { (card(view, problem)) }
            @if all.len() > PROBLEMS_MAX {
                p { "And " (all.len() - PROBLEMS_MAX) " more: " code { "muster doctor" } " lists all." }
            }
        }
    }
}

/// Renders a problem with its cause and fix. The heading links to the page where the user can act.
fn card(view: &View<'_>, problem: &Problem) -> Markup {
    let node = problem.nodes.first();
    let waiting = node.and_then(|id| view.node(id)).filter(|node| may_approve(node, view.role()));
    let only = waiting.filter(|_| problem.nodes.len() == 1);
    let link = match (problem.kind(), node) {
        (Kind::MaintenanceStopped | Kind::PatchFailed, _) => {
            Some(parts::link("/operations", &[("cluster", &problem.subject)]))
        }
        (_, Some(id)) => Some(format!("/machine/{id}")),
        _ => view.cluster(&problem.subject).map(|_| format!("/cluster/{}", problem.subject)),
    };
    let kind = StatusCategory::of_severity(Some(problem.severity()));
    html! {
        div.card.problem.(parts::class(kind)) {
            div {
                h3 { @if let Some(link) = link { a href=(link) { (problem.heading()) } } @else { (problem.heading()) } }
                p { @if let Some(node) = only { (parts::prose(&status_reason(node))) } @else { (problem.reason) } }
                @if !problem.effects.is_empty() { p.quiet { "Effects: " (problem.effects.join("; ")) } }
            }
            // Link to the approval page instead of showing the equivalent command.
            @if let Some(node) = only {
                p { a.button href={ "/machine/" (node.id) } { "Review its key, then approve or deny it" } }
            } @else if waiting.is_some() {
                p { a.button href="/approve" { "Review their keys and approve them" } }
            } @else { (fix(&problem.fix)) }
        }
    }
}

/// Renders a fix up to its first command. The rest is collapsed.
pub(super) fn fix(steps: &[FixStep]) -> Markup {
    let (mut first, mut rest, mut has_command) = (Vec::new(), Vec::new(), false);
    for step in steps {
        if !step.text.is_empty() {
            if has_command { &mut rest } else { &mut first }.push(html! { p.quiet { (plain(&step.text)) } });
        }
        for command in &step.commands {
            if has_command { &mut rest } else { &mut first }.push(parts::command(command));
            has_command = true;
        }
    }
    html! {
        div.fix {
            @for part in first { (part) }
            @if !rest.is_empty() { details.more { summary { "More steps" } @for part in rest { (part) } } }
        }
    }
}

/// Renders the unhealthy conditions as a table, and the healthy ones as one line that expands.
pub(super) fn conditions(all: &[Condition]) -> Markup {
    let (healthy, unhealthy): (Vec<_>, Vec<_>) = all.iter().partition(|it| show::is_healthy(it));
    html! {
        section #conditions {
            @if !unhealthy.is_empty() { (condition_table("Unhealthy conditions", &unhealthy)) }
            @if !healthy.is_empty() {
                details.more #healthy {
                    summary { span.good aria-hidden="true" { "✓ " } (healthy.len()) " of " (all.len()) " conditions are healthy" }
                    (condition_table("Healthy conditions", &healthy))
                }
            }
        }
    }
}

fn condition_table(label: &str, all: &[&Condition]) -> Markup {
    let category = |it: &Condition| match it.status() {
        Status::Unknown => StatusCategory::AwaitingDecision,
        _ if !show::is_failing(it) => StatusCategory::Good,
        _ if show::is_rolling_out(it) => StatusCategory::InProgress,
        _ => StatusCategory::Bad,
    };
    let rows = html! {
        @for it in all {
            tr #{ "condition-" (it.r#type) } {
                th scope="row" { (plain(&it.r#type)) }
                td { (parts::badge(category(it), it.status().as_str_name())) }
                td { (plain(&it.reason)) }
                td { (parts::ago(it.last_transition_time.as_ref())) }
                td.text { (plain(&it.message)) small { (plain(&it.nodes.join(", "))) } }
            }
        }
    };
    parts::table(label, &["Condition", "Status", "Reason", "Changed", "Message"], &rows)
}
