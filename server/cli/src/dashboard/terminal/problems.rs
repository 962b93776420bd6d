//! The health summary at the top of the screen, and the page that lists all problems.

use ratatui::text::Line;

use super::text::{Palette, STRONG, wrap};
use crate::dashboard::machines::StatusCategory;
use crate::verdict::{Problem, Verdict};

/// Maximum number of lines for the health summary.
const SUMMARY_LINES: usize = 2;
/// Maximum number of lines for a problem's reason or fix when it is shown below the health summary.
const BRIEF: usize = 2;

/// Renders the health summary, followed by the first problem's reason and fix if `has_space_below` is
/// set.
pub(super) fn top(verdict: &Verdict, palette: Palette, max_width: usize, has_space_below: bool) -> Vec<Line<'static>> {
    let style = palette.kind(StatusCategory::of_severity(verdict.severity())).patch(STRONG);
    let sentence =
        wrap(&verdict.sentence, max_width).into_iter().take(SUMMARY_LINES).map(|line| Line::styled(line, style));
    let first = verdict.problems.first().filter(|_| has_space_below);
    sentence.chain(first.into_iter().flat_map(|problem| details(problem, max_width, BRIEF))).collect()
}

/// Renders each problem with its reason and fix.
pub(super) fn lines(verdict: &Verdict, palette: Palette, max_width: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    for problem in &verdict.problems {
        let style = palette.kind(StatusCategory::of_severity(Some(problem.severity)));
        lines.extend(wrap(&problem.heading(), max_width).into_iter().map(|line| Line::styled(line, style)));
        lines.extend(details(problem, max_width, usize::MAX));
    }
    lines
}

fn details(problem: &Problem, max_width: usize, lines_max: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    for (name, text) in [("why:", &problem.reason), ("fix:", &problem.next)] {
        let all = wrap(text, max_width.saturating_sub("  why:  …".len()));
        for (number, line) in all.iter().enumerate().take(lines_max) {
            let more = if number + 1 == lines_max && all.len() > lines_max { " …" } else { "" };
            lines.push(Line::raw(format!("  {:<5}{line}{more}", if number == 0 { name } else { "" })));
        }
    }
    lines
}
