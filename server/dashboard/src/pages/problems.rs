//! Problems, each with its cause and its fix.

use maud::{Html, html};
use muster_cli::console::plain;
use muster_cli::verdict::{Kind, Problem, Severity};
use muster_proto::admin::v1::FixStep;

use super::links::{self, Part, Topic};
use super::{View, parts};
use crate::choices::may_approve;
use crate::machines::{StatusCategory, status_reason};

/// Maximum number of problems on a page.
const PROBLEMS_MAX: usize = 9;

/// Renders the problems that `is_shown` selects, most severe first.
pub(super) fn list(view: &View<'_>, is_shown: impl Fn(&Problem) -> bool) -> Html {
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
fn card(view: &View<'_>, problem: &Problem) -> Html {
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
    let cluster = match view.cluster(&problem.subject) {
        Some(_) if node.is_none() => problem.subject.as_str(),
        _ => node.and_then(|id| view.node(id)).map_or("", |it| it.cluster.as_str()),
    };
    let topic = Topic { cluster, part: Part::about(problem) };
    let kind = StatusCategory::of_severity(Some(problem.severity()));
    html! {
        div.card.problem.(parts::class(kind)) {
            div {
                h3 { @if let Some(link) = link { a href=(link) { (problem.heading()) } } @else { (problem.heading()) } }
                p { @if let Some(node) = only { (parts::prose(&status_reason(node))) } @else { (cause(problem)) } }
                @if !problem.effects.is_empty() { p.quiet { "Effects: " (problem.effects.join("; ")) } }
            }
            // Link to the approval page instead of showing the equivalent command.
            @if let Some(node) = only {
                p { a.button href={ "/machine/" (node.id) } { "Review its key, then approve or deny it" } }
            } @else if waiting.is_some() {
                p { a.button href="/approve" { "Review their keys and approve them" } }
            } @else { (fix(view, topic, &problem.fix)) }
        }
    }
}

/// Returns a problem's cause without the names of its condition, which the heading says in words.
fn cause(problem: &Problem) -> &str {
    let split = problem.condition.as_ref().and_then(|kind| problem.reason.rsplit_once(format!("{kind} is ").as_str()));
    split.map_or(problem.reason.as_str(), |(message, _)| message.trim_end_matches("; "))
}

/// Renders a fix up to its first command or link. The rest is collapsed.
pub(super) fn fix(view: &View<'_>, topic: Topic<'_>, steps: &[FixStep]) -> Html {
    let (mut first, mut rest, mut has_command) = (Vec::new(), Vec::new(), false);
    for step in steps {
        if !step.text.is_empty() {
            if has_command { &mut rest } else { &mut first }.push(html! { p.quiet { (plain(&step.text)) } });
        }
        for command in &step.commands {
            if has_command { &mut rest } else { &mut first }.push(links::command(view, topic, command));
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

/// Checks whether the cause of `problem` contains `message`, so that a page need not repeat it.
pub(super) fn states(problem: &Problem, message: &str) -> bool {
    // The problems of a verdict are escaped, and have no backticks.
    let normalised = |text: &str| plain(text).replace('`', "");
    !message.is_empty() && normalised(&problem.reason).contains(&normalised(message))
}

/// Checks whether a problem of the work on `cluster` states `message`.
pub(super) fn is_stated(view: &View<'_>, cluster: &str, message: &str) -> bool {
    let is_of_work = |it: &&Problem| matches!(it.kind(), Kind::MaintenanceStopped | Kind::MaintenanceWaiting);
    view.verdict.problems.iter().filter(is_of_work).any(|it| it.subject == cluster && states(it, message))
}
