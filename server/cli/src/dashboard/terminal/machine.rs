//! The machine page: identity, status, history and recent log lines.

use muster_proto::admin::v1::{Node, event::Type, step_status::State as StepState};
use ratatui::text::{Line, Span};

use super::text::{Palette, QUIET, STRONG, column, field, fold, wrap};
use super::time;
use crate::console::plain;
use crate::dashboard::cache::Records;
use crate::dashboard::machines::{
    CLAIMS, StatusCategory, age, display_name, format_duration_ms, identity, reported_facts, since, status_reason,
};
use crate::show;

/// Number of most recent events shown.
const EVENTS: usize = 8;

/// A machine's log lines, or the error from fetching them. `None` while they are being fetched.
pub(super) type Log = Option<Result<Vec<String>, String>>;

type Lines = Vec<Line<'static>>;

fn title(text: &str) -> Line<'static> {
    Line::styled(text.to_owned(), STRONG)
}

/// Renders the machine's name, phase, status reason and suggested command.
pub(super) fn head(node: &Node, palette: Palette, max_width: usize) -> Lines {
    let name = Span::styled(display_name(node), STRONG);
    let kind = StatusCategory::of_node(node);
    let phase = Span::styled(format!("{} {}", kind.mark(), show::shown_phase(node)), palette.kind(kind));
    let time = Span::raw(format!(" for {}", age(since(node))));
    let mut lines = vec![Line::from(vec![name, Span::raw("  "), phase, time])];
    lines.extend(wrap(&status_reason(node), max_width).into_iter().filter(|line| !line.is_empty()).map(Line::raw));
    for condition in node.conditions.iter().filter(|it| !show::is_healthy(it) && !show::is_rolling_out(it)) {
        let words = format!("{}: {}", show::condition_summary(condition), condition.message);
        lines.extend(
            wrap(&words, max_width).into_iter().map(|line| Line::styled(line, palette.kind(StatusCategory::Bad))),
        );
    }
    if !node.next.is_empty() {
        lines.extend(field("Command", &node.next, max_width));
    }
    lines
}

/// Renders the machine's join steps and timeline.
pub(super) fn state(node: &Node, palette: Palette, max_width: usize) -> Lines {
    let mut lines = vec![title("Steps")];
    if node.steps.is_empty() {
        lines.push(Line::styled("None yet.", QUIET));
    }
    for step in &node.steps {
        let took = if step.elapsed_ms > 0 { format_duration_ms(step.elapsed_ms) } else { String::new() };
        let colour = match step.state() {
            StepState::Done => palette.kind(StatusCategory::Good),
            StepState::Failed => palette.kind(StatusCategory::Bad),
            _ => palette.kind(StatusCategory::InProgress),
        };
        let state = Span::styled(column(step.state().as_str_name(), 9), colour);
        let text = format!("{:>6}  {}", took, plain(&step.phase));
        lines.push(Line::from(vec![Span::raw(column(&step.id, 24)), state, Span::raw(text)]));
    }
    if let Some(failure) = &node.failure {
        let words = format!("{} in {}: {}", failure.cause, failure.step, failure.message);
        lines.extend(
            wrap(&words, max_width).into_iter().map(|line| Line::styled(line, palette.kind(StatusCategory::Bad))),
        );
    }
    lines.extend([Line::default(), title("Time")]);
    lines.extend(time::node_timeline(node, palette, max_width));
    lines
}

/// Renders the machine's identity and reported facts.
pub(super) fn identity_lines(node: &Node, max_width: usize) -> Lines {
    let mut lines = vec![title("Identity")];
    lines.extend(identity(node).into_iter().flat_map(|(name, value)| field(name, &value, max_width)));
    lines.extend(wrap(CLAIMS, max_width).into_iter().map(|line| title(&line)));
    lines.extend(reported_facts(node).into_iter().flat_map(|(name, value)| field(name, &value, max_width)));
    lines
}

pub(super) fn events(records: &Records, node: &Node, palette: Palette, max_width: usize) -> Lines {
    let mut lines = vec![title("Events")];
    for event in records.events_of(node).take(EVENTS) {
        let at = event.at.as_ref().map(|at| age(at.seconds)).unwrap_or_default();
        let style =
            if event.r#type() == Type::Warning { palette.kind(StatusCategory::AwaitingDecision) } else { STRONG };
        let words = format!("{}: {}", event.reason().as_str_name(), event.message);
        for (number, part) in wrap(&words, max_width.saturating_sub(7)).into_iter().enumerate() {
            let at = if number == 0 { at.as_str() } else { "" };
            let (word, rest) = part.split_once(": ").filter(|_| number == 0).unwrap_or(("", &part));
            let word = if word.is_empty() { String::new() } else { format!("{word}: ") };
            let spans = [Span::styled(column(at, 7), QUIET), Span::styled(word, style), Span::raw(rest.to_owned())];
            lines.push(Line::from_iter(spans));
        }
    }
    if lines.len() == 1 {
        lines.push(Line::styled("None since yesterday.", QUIET));
    }
    lines
}

/// Renders the last `tail` lines of the machine's log.
pub(super) fn log(log: &Log, tail: usize, max_width: usize) -> Lines {
    let mut lines = vec![title("Log")];
    match log {
        None => lines.push(Line::styled("Loading …", QUIET)),
        Some(Err(why)) => lines.extend(wrap(why, max_width).into_iter().map(|line| Line::styled(line, QUIET))),
        Some(Ok(log_lines)) if log_lines.is_empty() => {
            lines.push(Line::styled("The machine's server has no log lines for it.", QUIET));
        }
        Some(Ok(log_lines)) => {
            let skipped = log_lines.len().saturating_sub(tail);
            lines.extend(log_lines.iter().skip(skipped).flat_map(|line| fold(line, max_width)).map(Line::raw));
        }
    }
    lines
}
