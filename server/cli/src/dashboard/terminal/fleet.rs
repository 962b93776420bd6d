//! The overview page: cluster progress and the machine list, with machines that need attention
//! first.

use muster_cluster::Role;
use ratatui::buffer::Buffer;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::text::{Line, Span};

use super::list::{List, draw_head};
use super::text::{Palette, QUIET, STRONG, bar, cut, wrap};
use crate::console::plain;
use crate::dashboard::cache::Records;
use crate::dashboard::machines::{StatusCategory, expected_count, progress_summary, status_reason};
use crate::show;
use crate::verdict::Verdict;

/// Minimum terminal width at which a cluster fits on one line.
const WIDE: usize = 140;
/// Number of lines for the selected machine's full status message.
const MESSAGE_LINES: usize = 2;
/// Maximum number of lines for a cluster's upgrade and maintenance status.
const MAINTENANCE_LINES: usize = 3;

/// Returns the progress summary of each cluster. Called only on refresh, because it scans all
/// machines.
pub(super) fn progress_summaries(records: &Records, verdict: &Verdict) -> Vec<String> {
    records.clusters.values().map(|cluster| progress_summary(records, verdict, cluster)).collect()
}

pub(super) fn draw(
    (list, progress_summaries, typing): (&mut List, &[String], bool),
    records: &Records,
    palette: Palette,
    area: Rect,
    buffer: &mut Buffer,
) {
    let max_width = usize::from(area.width);
    let clusters =
        clusters(&list.search.cluster, progress_summaries, records, palette, max_width, usize::from(area.height) / 3);
    let height = u16::try_from(clusters.len()).unwrap_or(0);
    let words = if area.height > 12 { MESSAGE_LINES } else { 0 };
    let parts = [height, 1, 1].map(Constraint::Length).into_iter();
    let parts = parts.chain([Constraint::Min(1), Constraint::Length(words as u16)]);
    let [top, search, head, table, below] = Layout::vertical(parts).areas(area);
    for (line, y) in clusters.iter().zip(top.top()..top.bottom()) {
        buffer.set_line(top.x, y, line, top.width);
    }
    buffer.set_line(search.x, search.y, &found(list, typing, records, max_width), search.width);
    draw_head(head, buffer);
    list.draw(records, palette, table, buffer);
    let waits = list.machine(records).map(|node| wrap(&status_reason(node), max_width)).unwrap_or_default();
    for (line, y) in waits.iter().zip(below.top()..below.bottom()) {
        buffer.set_string(below.x, y, line, palette.kind(StatusCategory::InProgress));
    }
}

fn found(list: &List, typing: bool, records: &Records, max_width: usize) -> Line<'static> {
    let mut spans = Vec::new();
    let text = &list.search.text;
    if typing || !text.is_empty() {
        let cursor = if typing { "▏" } else { "" };
        spans.push(Span::styled(format!("/{}{cursor}  ", cut(text, max_width / 2)), STRONG));
    }
    spans.push(Span::raw(plain(&list.summary(records))));
    Line::from(spans)
}

fn clusters(
    only: &str,
    progress_summaries: &[String],
    records: &Records,
    palette: Palette,
    max_width: usize,
    height: usize,
) -> Vec<Line<'static>> {
    if records.clusters.is_empty() && records.status.servers.is_empty() {
        return vec![Line::styled("Loading …", QUIET)];
    }
    if records.clusters.is_empty() {
        let make = "There is no cluster yet: muster cluster create NAME --endpoint HOST:6443 --kubernetes v1.36.2";
        return wrap(make, max_width).into_iter().map(Line::raw).collect();
    }
    let (mut lines, mut left) = (Vec::new(), 0);
    for (cluster, progress_summary) in records.clusters.values().zip(progress_summaries) {
        let spec = show::spec(cluster);
        if !only.is_empty() && spec.name != only {
            continue;
        }
        if lines.len() + 2 > height.max(2) {
            left += 1;
            continue;
        }
        let all = |role, wanted| expected_count(records, cluster, role, wanted);
        let bars = format!(
            " {}   control planes {}   workers {}",
            cut(&show::heading_version(cluster), 20),
            bar(cluster.control_planes_ready, all(Role::ControlPlane, cluster.control_planes_desired), 5),
            bar(
                cluster.workers_ready,
                all(Role::Worker, cluster.workers_desired),
                if max_width < WIDE { 8 } else { 20 }
            ),
        );
        let mut line = vec![Span::styled(cut(&spec.name, 20), STRONG), Span::raw(bars)];
        if max_width < WIDE {
            lines.push(Line::from(std::mem::take(&mut line)));
        }
        line.push(Span::styled(format!("  {progress_summary}"), QUIET));
        line.extend(crate::show::certificates_until(cluster).map(|until| Span::styled(format!("  {until}"), QUIET)));
        lines.push(Line::from(line));
        let unhealthy = show::unhealthy(cluster).filter(|(_, it)| !show::is_rolling_out(it));
        let unhealthy: Vec<String> = unhealthy.map(|(_, it)| show::condition_summary(it)).collect();
        if !unhealthy.is_empty() {
            lines.push(Line::styled(
                cut(&format!("  ✕ {}", unhealthy.join(", ")), max_width),
                palette.kind(StatusCategory::Bad),
            ));
        }
        let maintenance = show::maintenance_lines(cluster).into_iter().take(MAINTENANCE_LINES);
        lines.extend(maintenance.map(|words| {
            Line::styled(cut(&format!("  {words}"), max_width), palette.kind(StatusCategory::InProgress))
        }));
        let warnings = cluster.warnings.iter().take(2);
        lines.extend(warnings.map(|words| {
            Line::styled(cut(&format!("  ! {words}"), max_width), palette.kind(StatusCategory::AwaitingDecision))
        }));
    }
    if left > 0 {
        lines.push(Line::styled(format!("and {left} more: press c to cycle through them"), QUIET));
    }
    lines
}
