//! The sentence on top, and the page of all that is wrong.

use ratatui::text::Line;

use super::text::{Paint, STRONG, wrap};
use crate::dashboard::machines::Kind;
use crate::verdict::{Problem, Verdict};

/// The most lines of the sentence.
const SENTENCE: usize = 2;
/// The most lines of a reason, and of what to do, below the sentence. The page has them whole.
const BRIEF: usize = 2;

/// The sentence; if there is `room_below`, with the reason of the first problem and what to do.
pub(super) fn top(verdict: &Verdict, paint: Paint, room: usize, room_below: bool) -> Vec<Line<'static>> {
    let style = paint.kind(Kind::of_severity(verdict.severity())).patch(STRONG);
    let sentence = wrap(&verdict.sentence, room).into_iter().take(SENTENCE).map(|line| Line::styled(line, style));
    let first = verdict.problems.first().filter(|_| room_below);
    sentence.chain(first.into_iter().flat_map(|problem| details(problem, room, BRIEF))).collect()
}

/// Each problem with its reason and what to do.
pub(super) fn lines(verdict: &Verdict, paint: Paint, room: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    for problem in &verdict.problems {
        let style = paint.kind(Kind::of_severity(Some(problem.severity)));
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
