//! Terminal text helpers: truncation, wrapping, colours and scrolling.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};

use crate::console::plain;
use crate::dashboard::machines::{StatusCategory, shortened};

/// The colour mode: the terminal's own palette, or no colours.
#[derive(Clone, Copy, Debug)]
pub(super) struct Palette {
    pub(super) colour: bool,
}

impl Palette {
    pub(super) fn colour(self, colour: Color) -> Style {
        if self.colour { Style::new().fg(colour) } else { Style::new() }
    }

    pub(super) fn kind(self, kind: StatusCategory) -> Style {
        self.colour(match kind {
            StatusCategory::AwaitingDecision => Color::Yellow,
            StatusCategory::Bad => Color::Red,
            StatusCategory::InProgress => Color::Blue,
            StatusCategory::Good => Color::Green,
        })
    }
}

pub(super) const STRONG: Style = Style::new().add_modifier(Modifier::BOLD);
pub(super) const QUIET: Style = Style::new().add_modifier(Modifier::DIM);
pub(super) const SELECTED: Style = Style::new().add_modifier(Modifier::REVERSED);

pub(super) fn width(text: &str) -> usize {
    Span::raw(text).width()
}

/// Escapes `text` for the terminal and truncates it to `max_width` columns, marking the cut with an
/// ellipsis.
pub(super) fn cut(text: &str, max_width: usize) -> String {
    // Bound the work for long text. The factor allows for zero-width characters.
    let mut text: String = plain(text).chars().take(max_width * 4 + 1).collect();
    if width(&text) <= max_width {
        return text;
    }
    while !text.is_empty() && width(&text) >= max_width {
        text.pop();
    }
    if max_width > 0 { text + "…" } else { text }
}

/// Like [`cut`], but removes the middle of `name` instead of its end.
pub(super) fn cut_middle(name: &str, max_width: usize) -> String {
    cut(&shortened(&plain(name), max_width), max_width)
}

/// Like [`cut`], but also pads the result to `max_width` columns.
pub(super) fn column(text: &str, max_width: usize) -> String {
    let mut text = cut(text, max_width);
    text.extend(std::iter::repeat_n(' ', max_width.saturating_sub(width(&text))));
    text
}

/// Escapes `text` and wraps it to `max_width` columns, breaking between words where possible.
pub(super) fn wrap(text: &str, max_width: usize) -> Vec<String> {
    let (max_width, mut lines, mut line) = (max_width.max(2), Vec::new(), String::new());
    for word in plain(text).split_whitespace() {
        if !line.is_empty() && width(&line) + 1 + width(word) > max_width {
            lines.push(std::mem::take(&mut line));
        }
        if !line.is_empty() {
            line.push(' ');
        }
        for ch in word.chars() {
            if width(&line) >= max_width {
                lines.push(std::mem::take(&mut line));
            }
            line.push(ch);
        }
    }
    lines.push(line);
    lines
}

/// Escapes `text` and hard-wraps it at `max_width` columns, preserving all spaces. Used for program
/// output.
pub(super) fn fold(text: &str, max_width: usize) -> Vec<String> {
    let (max_width, mut lines, mut line, mut used) = (max_width.max(2), Vec::new(), String::new(), 0);
    for ch in plain(text).chars() {
        let own = width(ch.encode_utf8(&mut [0; 4]));
        if used + own > max_width {
            lines.push(std::mem::take(&mut line));
            used = 0;
        }
        line.push(ch);
        used += own;
    }
    lines.push(line);
    lines
}

/// Renders a `name  value` pair, wrapping the value as needed.
pub(super) fn field(name: &str, value: &str, max_width: usize) -> Vec<Line<'static>> {
    let names = (width(name) + 1).max(14);
    // Users compare a key fingerprint as a whole, so put it on its own line if it fits there.
    let own_line = width(value) + names > max_width && width(value) + 2 <= max_width && !value.contains(' ');
    let mut lines = Vec::new();
    if own_line {
        lines.push(Line::styled(name.to_owned(), QUIET));
        lines.push(Line::raw(format!("  {}", plain(value))));
        return lines;
    }
    for (number, part) in wrap(value, max_width.saturating_sub(names)).into_iter().enumerate() {
        let name = if number == 0 { name } else { "" };
        lines.push(Line::from(vec![Span::styled(column(name, names), QUIET), Span::raw(part)]));
    }
    lines
}

/// The scroll position of a view.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Scroll {
    top: usize,
    /// Number of visible lines, as of the last draw.
    page: usize,
    /// Whether the view scrolls automatically to show newly appended lines.
    at_end: bool,
}

impl Scroll {
    pub(super) const END: Self = Self { top: 0, page: 0, at_end: true };

    /// Scrolls by `lines`. [`Scroll::draw`] clamps the position to the end.
    pub(super) fn by(&mut self, lines: isize) {
        self.top = self.top.saturating_add_signed(lines);
        self.at_end = false;
    }

    pub(super) fn turn(&mut self, pages: isize) {
        self.by(pages.saturating_mul(isize::try_from(self.page.saturating_sub(1).max(1)).unwrap_or(1)));
    }

    /// Draws the visible lines, with arrows where more lines are hidden.
    pub(super) fn draw(&mut self, lines: &[Line<'_>], area: Rect, buffer: &mut Buffer) {
        let height = usize::from(area.height);
        let last = lines.len().saturating_sub(height);
        self.page = height;
        // A view that has reached the end stays at the end.
        self.at_end |= self.top > 0 && self.top >= last;
        self.top = if self.at_end { last } else { self.top.min(last) };
        for (line, y) in lines.iter().skip(self.top).zip(area.top()..area.bottom()) {
            buffer.set_line(area.x, y, line, area.width);
        }
        if area.width > 1 && height > 0 {
            let marks = [(self.top > 0, area.top(), "▲"), (self.top < last, area.bottom() - 1, "▼")];
            for (_, y, mark) in marks.into_iter().filter(|(is_more, ..)| *is_more) {
                buffer.set_string(area.right() - 1, y, mark, QUIET);
            }
        }
    }
}

/// Renders a progress bar for `ready` out of `wanted`, followed by both numbers.
pub(super) fn bar(ready: u32, wanted: u32, max_width: usize) -> String {
    let wanted = wanted.max(ready);
    // The result is at most `max_width`, so the cast cannot truncate.
    let full = (u64::from(ready) * max_width as u64 / u64::from(wanted.max(1))) as usize;
    format!("{}{} {ready} of {wanted}", "█".repeat(full), "░".repeat(max_width - full))
}
