//! The health summary at the top of the screen, and the page that lists all problems.

use ratatui::text::Line;

use super::text::{Paint, STRONG, wrap};
use crate::dashboard::machines::StatusCategory;
use crate::verdict::{Problem, Verdict};

/// Maximum number of lines for the health summary.
const SENTENCE: usize = 2;
/// Maximum number of lines each for the reason and the fix below the summary. The problems page
/// shows them in full.
const BRIEF: usize = 2;

/// Renders the health summary, followed by the first problem's reason and fix if `room_below` is
/// set.
pub(super) fn top(verdict: &Verdict, paint: Paint, room: usize, room_below: bool) -> Vec<Line<'static>> {
    let style = paint.kind(StatusCategory::of_severity(verdict.severity())).patch(STRONG);
    let sentence = wrap(&verdict.sentence, room).into_iter().take(SENTENCE).map(|line| Line::styled(line, style));
    let first = verdict.problems.first().filter(|_| room_below);
    sentence.chain(first.into_iter().flat_map(|problem| details(problem, room, BRIEF))).collect()
}

/// Renders each problem with its reason and fix.
pub(super) fn lines(verdict: &Verdict, paint: Paint, room: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    for problem in &verdict.problems {
        let style = paint.kind(StatusCategory::of_severity(Some(problem.severity)));
        lines.extend(wrap(&problem.heading(), room).into_iter().map(|line| Line::styled(line, style)));
        lines.extend(details(problem, room, usize::MAX));
    }
    lines
}

fn details(problem: &Problem, room: usize, lines_max: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    for (name, text) in [("why:", &problem.reason), ("fix:", &problem.next)] {
        let all = wrap(text, room.saturating_sub("  why:  …".len()));
        for (number, line) in all.iter().enumerate().take(lines_max) {
            let more = if number + 1 == lines_max && all.len() > lines_max { " …" } else { "" };
            lines.push(Line::raw(format!("  {:<5}{line}{more}", if number == 0 { name } else { "" })));
        }
    }
    lines
}
