//! The timeline chart: a row for each machine, a bar for each phase.

use muster_proto::admin::v1::Node;
use muster_proto::enrolment::v1::Phase;
use ratatui::style::Color;
use ratatui::text::{Line, Span};

use super::text::{Palette, QUIET, column, cut_middle, wrap};
use crate::dashboard::machines::format_duration_ms;
use crate::dashboard::timeline::{Part, Timeline, TimelineChart};

/// Minimum width of the machine name column. In a wide terminal, the column grows to a quarter of
/// the terminal's width.
const NAMES: usize = 22;
/// Width of the duration column.
const TOOK: usize = 8;
/// Minimum number of columns between two axis ticks.
const TICK: usize = 8;

/// Renders the timeline chart's header: its legend, caption, critical path and time axis.
pub(super) fn head(chart: Option<&TimelineChart>, palette: Palette, max_width: usize) -> Vec<Line<'static>> {
    let Some(chart) = chart else { return vec![Line::styled("No machine has started yet.", QUIET)] };
    let mut lines = legend(chart, palette, max_width);
    lines.extend(Some(chart.caption()).filter(|words| !words.is_empty()).map(|words| Line::styled(words, QUIET)));
    let path = chart.critical_path.iter().flat_map(|path| wrap(&path.to_string(), max_width));
    lines.extend(path.map(|line| Line::styled(line, QUIET)));
    let (names, width) = widths(chart, max_width);
    lines.push(Line::styled(" ".repeat(names) + &scale(chart, width), QUIET));
    lines
}

pub(super) fn rows(chart: &TimelineChart, palette: Palette, max_width: usize) -> Vec<Line<'static>> {
    let (names, width) = widths(chart, max_width);
    let draw = |row: &Timeline| {
        let mut spans = vec![Span::raw(
            column(&cut_middle(&row.name, names.saturating_sub(1)), names.saturating_sub(1))
                + if names > 0 { " " } else { "" },
        )];
        spans.extend(bars(chart, row, palette, width));
        let took = row.bars.last().map_or(0, |bar| chart.at(row, bar.to));
        spans.push(Span::styled(format!(" {}", format_duration_ms(took)), QUIET));
        Line::from(spans)
    };
    chart.rows.iter().map(draw).collect()
}

/// Renders the timeline of one machine.
pub(super) fn node_timeline(node: &Node, palette: Palette, max_width: usize) -> Vec<Line<'static>> {
    let chart = TimelineChart::for_node(node);
    let mut lines = head(chart.as_ref(), palette, max_width);
    lines.extend(chart.iter().flat_map(|chart| rows(chart, palette, max_width)));
    lines
}

/// Returns the widths of the name column and of the bars.
fn widths(chart: &TimelineChart, max_width: usize) -> (usize, usize) {
    let names = if chart.all == 1 { 0 } else { NAMES.max(max_width / 4) };
    (names, max_width.saturating_sub(names + TOOK).max(1))
}

fn scale(chart: &TimelineChart, width: usize) -> String {
    let mut text = String::new();
    for (ms, label) in chart.ticks((width / TICK).max(2) as u64) {
        text = column(&text, (ms * width as u64 / chart.span) as usize) + "╵" + &label;
    }
    text
}

/// Renders the bars of one timeline row in `width` columns. A column that spans several phases
/// shows the phase at its midpoint.
fn bars(chart: &TimelineChart, row: &Timeline, palette: Palette, width: usize) -> Vec<Span<'static>> {
    let mut spans: Vec<(Option<Part>, usize)> = Vec::new();
    for cell in 0..width as u64 {
        let middle = chart.span * (2 * cell + 1) / (2 * width as u64);
        let bar = row.bars.iter().find(|bar| (chart.at(row, bar.from)..chart.at(row, bar.to)).contains(&middle));
        let phase = bar.map(|bar| bar.part);
        match spans.last_mut() {
            Some((last, count)) if *last == phase => *count += 1,
            _ => spans.push((phase, 1)),
        }
    }
    let draw = |(phase, count): (Option<Part>, usize)| {
        let (cell, colour) = phase.map_or((' ', Color::Reset), |phase| bar_style(phase, palette));
        Span::styled(cell.to_string().repeat(count), palette.colour(colour))
    };
    spans.into_iter().map(draw).collect()
}

fn legend(chart: &TimelineChart, palette: Palette, max_width: usize) -> Vec<Line<'static>> {
    let (mut lines, mut line, mut used) = (Vec::new(), Vec::new(), 0);
    for phase in chart.parts() {
        let (cell, colour) = bar_style(phase, palette);
        let words = format!(" {}  ", phase.name());
        if used > 0 && used + words.chars().count() > max_width {
            lines.push(Line::from(std::mem::take(&mut line)));
            used = 0;
        }
        used += words.chars().count() + 1;
        line.extend([Span::styled(cell.to_string(), palette.colour(colour)), Span::raw(words)]);
    }
    lines.push(Line::from(line));
    lines
}

/// Returns the character and colour for a bar, using letters if colours are disabled. Waiting is
/// yellow or grey, work is blue, green or violet, and failure is red.
fn bar_style(part: Part, palette: Palette) -> (char, Color) {
    let phase = part.colour_phase();
    let (ch, colour) = match phase {
        Phase::Discovered => ('d', Color::Gray),
        Phase::Approved => ('a', Color::Gray),
        Phase::Installing => ('S', Color::LightBlue),
        Phase::Preflight => ('f', Color::Gray),
        Phase::PendingApproval => ('?', Color::Yellow),
        Phase::WaitingForInit => ('i', Color::DarkGray),
        Phase::WaitingForToken => ('c', Color::DarkGray),
        Phase::WaitingForEtcdLock => ('w', Color::LightYellow),
        Phase::Initialising => ('I', Color::Magenta),
        Phase::Preparing => ('P', Color::Cyan),
        Phase::JoiningEtcd => ('E', Color::LightMagenta),
        Phase::Joining => ('J', Color::Blue),
        Phase::WaitingForNodeReady => ('n', Color::Green),
        Phase::Failed => ('✕', Color::Red),
        Phase::Denied => ('D', Color::Red),
        Phase::Locked => ('L', Color::Red),
        Phase::Ready | Phase::Unspecified => ('o', Color::Gray),
    };
    // Phases that share a colour use different shades.
    let shade = match phase {
        Phase::Discovered | Phase::Denied => '░',
        Phase::Approved | Phase::WaitingForToken | Phase::Locked => '▒',
        _ => '█',
    };
    (if palette.colour { shade } else { ch }, colour)
}
