//! Draws the screen: header, footer, and the current page between them.

use muster_proto::admin::v1::Node;
use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::style::{Color, Modifier};
use ratatui::text::{Line, Span, Text};
use ratatui::widgets::Widget as _;

use super::{PageKind, Screen, TABS};
use crate::dashboard::cache::Records;
use crate::dashboard::machines::StatusCategory;
use crate::dashboard::terminal::text::{QUIET, SELECTED, STRONG, wrap};
use crate::dashboard::terminal::{access, fleet, help, machine, problems, time};

/// Maximum number of lines for the stale-data warning.
const STALE_WARNING_LINES: usize = 3;
/// Minimum terminal height at which the overview shows the first problem below the summary.
const TALL: u16 = 20;
/// Minimum terminal width at which the machine page has two columns.
const WIDE: u16 = 140;
/// Minimum terminal height, in lines, at which the overview page includes a small grid with one
/// tile per machine.
const STRIP_FROM: u16 = 16;
/// Number of log lines shown on a machine's page.
const LOG_TAIL: usize = 12;

impl Screen {
    pub(in crate::dashboard::terminal) fn draw(&mut self, frame: &mut Frame<'_>, records: &Records) {
        let stale_warning = records
            .staleness_warning()
            .map(|(words, why)| wrap(&format!("{words} {why}"), usize::from(frame.area().width)));
        let stale_warning: Vec<Line<'_>> =
            stale_warning.unwrap_or_default().into_iter().take(STALE_WARNING_LINES).map(Line::raw).collect();
        let has_space_below = self.current_page == PageKind::Fleet && frame.area().height >= TALL;
        let verdict = problems::top(&self.verdict, self.palette, usize::from(frame.area().width), has_space_below);
        let rows = [1, verdict.len() as u16, stale_warning.len() as u16].map(Constraint::Length).into_iter();
        let rows = rows.chain([Constraint::Min(1), Constraint::Length(1)]);
        let [top, sentence, alarm, body, bottom] = Layout::vertical(rows).areas(frame.area());
        frame.render_widget(self.head(), top);
        frame.render_widget(Text::from(verdict), sentence);
        frame.render_widget(
            Text::from(stale_warning).style(self.palette.kind(StatusCategory::Bad).patch(STRONG)),
            alarm,
        );
        self.draw_page(frame, records, body);
        if records.is_stale() {
            frame.buffer_mut().set_style(body, QUIET.fg(Color::Reset).remove_modifier(Modifier::BOLD));
        }
        frame.render_widget(self.foot(), bottom);
        if self.shows_help {
            help::draw(frame);
        }
    }

    fn draw_page(&mut self, frame: &mut Frame<'_>, records: &Records, mut area: Rect) {
        let (palette, max_width) = (self.palette, usize::from(area.width).saturating_sub(2));
        let buffer = frame.buffer_mut();
        let lines = match self.current_page {
            PageKind::Fleet => {
                if area.height >= STRIP_FROM && !records.nodes.is_empty() {
                    let strip = self.tiles.lines(palette, (max_width, usize::from(area.height) / 4), false);
                    let height = u16::try_from(strip.len()).unwrap_or(0);
                    let [top, rest] = Layout::vertical([Constraint::Length(height), Constraint::Min(0)]).areas(area);
                    Text::from(strip).render(top, buffer);
                    area = rest;
                }
                let own = (&mut self.list, self.progress_summaries.as_slice(), self.is_typing);
                return fleet::draw(own, records, palette, area, buffer);
            }
            PageKind::Time => {
                let head = time::head(self.chart.as_ref(), palette, max_width);
                let height = u16::try_from(head.len()).unwrap_or(u16::MAX).min(area.height);
                let [top, rest] = Layout::vertical([Constraint::Length(height), Constraint::Min(0)]).areas(area);
                Text::from(head).render(top, buffer);
                area = rest;
                self.chart.iter().flat_map(|chart| time::rows(chart, palette, max_width)).collect()
            }
            PageKind::Problems => problems::lines(&self.verdict, palette, max_width),
            PageKind::Tiles => self.tiles.lines(palette, (max_width, usize::from(area.height)), true),
            PageKind::Access => access::lines(records, max_width),
            PageKind::Machine | PageKind::Log => {
                let Some(node) = records.nodes.get(&self.machine) else {
                    return frame.render_widget(Line::raw("This machine was removed."), area);
                };
                if self.current_page == PageKind::Log {
                    machine::log(&self.log, usize::MAX, max_width)
                } else {
                    return self.draw_machine(frame, records, node, area);
                }
            }
        };
        self.scroll.draw(&lines, area, buffer);
    }

    fn draw_machine(&mut self, frame: &mut Frame<'_>, records: &Records, node: &Node, area: Rect) {
        let palette = self.palette;
        let gap = || std::iter::once(Line::default());
        let mut lines = machine::head(node, palette, usize::from(area.width).saturating_sub(2));
        lines.push(Line::default());
        if area.width < WIDE {
            let max_width = usize::from(area.width).saturating_sub(2);
            lines.extend(machine::state(node, palette, max_width).into_iter().chain(gap()));
            lines.extend(machine::log(&self.log, LOG_TAIL, max_width).into_iter().chain(gap()));
            lines.extend(machine::events(records, node, palette, max_width).into_iter().chain(gap()));
            lines.extend(machine::identity_lines(node, max_width));
            return self.scroll.draw(&lines, area, frame.buffer_mut());
        }
        let height = u16::try_from(lines.len()).unwrap_or(u16::MAX).min(area.height);
        let [top, below] = Layout::vertical([Constraint::Length(height), Constraint::Min(0)]).areas(area);
        frame.render_widget(Text::from(lines), top);
        let [left, right] = Layout::horizontal([Constraint::Length(82), Constraint::Min(0)]).areas(below);
        let mut lines = machine::state(node, palette, 78);
        lines.extend(gap().chain(machine::identity_lines(node, 78)));
        self.scroll.draw(&lines, left, frame.buffer_mut());
        let max_width = usize::from(right.width);
        let mut lines = machine::events(records, node, palette, max_width);
        lines.extend(gap());
        let tail = usize::from(right.height).saturating_sub(lines.len() + 1);
        lines.extend(machine::log(&self.log, tail, max_width));
        frame.render_widget(Text::from(lines), right);
    }

    fn head(&self) -> Line<'static> {
        let mut spans = vec![Span::styled("Muster ", STRONG)];
        for (number, (current_page, name)) in TABS.iter().enumerate() {
            let is_current = *current_page == self.current_page
                || (*current_page == PageKind::Fleet && !TABS.iter().any(|(it, _)| *it == self.current_page));
            spans.push(Span::styled(format!(" {} {name} ", number + 1), if is_current { SELECTED } else { QUIET }));
        }
        spans.push(Span::raw(format!("   {}", self.verdict.servers)));
        Line::from(spans)
    }

    /// Renders the footer, which lists the keys available on the current page.
    fn foot(&self) -> Line<'static> {
        let mut keys: Vec<(&str, &str)> = match self.current_page {
            _ if self.is_typing => vec![("Enter", "keep"), ("Esc", "all machines")],
            PageKind::Fleet => vec![("Enter", "open"), ("/", "search"), ("p", "phase")],
            PageKind::Tiles => vec![("Enter", "open"), ("Space", "next problem")],
            PageKind::Time => vec![("b", "row alignment"), ("c", "cluster")],
            PageKind::Machine => vec![("Esc", "back"), ("l", "log")],
            PageKind::Access | PageKind::Log | PageKind::Problems => vec![("Esc", "back")],
        };
        if self.current_page == PageKind::Fleet && !self.is_typing && !self.verdict.problems.is_empty() {
            keys.insert(0, ("n", "problems"));
        }
        keys.extend([("?", "help"), ("q", "quit")]);
        Line::from_iter(
            keys.into_iter().flat_map(|(key, word)| [Span::styled(key, STRONG), Span::raw(format!(" {word}  "))]),
        )
    }
}
