//! The scrollable machine list. Machines that need attention come first, and machines in the same
//! state share a line.

use std::collections::BTreeMap;

use muster_proto::admin::v1::Node;
use muster_proto::enrolment::v1::Phase;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;

use super::text::{Palette, QUIET, SELECTED, STRONG, column, cut, cut_middle};
use crate::dashboard::cache::Records;
use crate::dashboard::machines::{Search, StatusCategory, age, display_name, since, status_reason, table};
use crate::show;

/// Minimum terminal width at which the pool and address columns are shown.
const WIDE: usize = 110;

/// The machines that match the search, as of the last [`List::refresh`].
#[derive(Default)]
pub(super) struct List {
    pub(super) search: Search,
    lines: Vec<Entry>,
    /// Number of matching machines.
    found: usize,
    /// Number of machines in each phase, excluding disconnected ones.
    phases: BTreeMap<Phase, usize>,
    at: usize,
    top: usize,
    /// Number of visible lines.
    page: usize,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Entry {
    Title(&'static str),
    Machines {
        /// ID of the first machine in the row.
        id: String,
        count: usize,
        /// The earliest time at which a machine in the row entered its state, in Unix seconds.
        since: i64,
    },
}

impl List {
    /// Rebuilds the list and keeps the selected machine selected.
    pub(super) fn refresh(&mut self, records: &Records) {
        let chosen = self.lines.get(self.at).cloned();
        let table = table(records, &records.verdict(), &self.search);
        self.found = table.iter().map(|(_, row)| row.len()).sum();
        self.phases.clear();
        for node in records.nodes.values() {
            *self.phases.entry(node.phase()).or_default() += usize::from(node.disconnected.is_none());
        }
        self.lines.clear();
        let mut section = "";
        for (title, row) in table {
            let (Some(first), Some(since)) = (row.first(), row.iter().map(|node| since(node)).min()) else { continue };
            if title != section {
                self.lines.push(Entry::Title(title));
                section = title;
            }
            self.lines.push(Entry::Machines { id: first.id.clone(), count: row.len(), since });
        }
        let is_chosen = |entry: &Entry| match (entry, &chosen) {
            (Entry::Machines { id, .. }, Some(Entry::Machines { id: was, .. })) => id == was,
            _ => false,
        };
        self.at = self.lines.iter().position(is_chosen).unwrap_or(self.at);
        self.step(0);
    }

    /// Moves the selection down by `lines`, or up if `lines` is negative. Section titles are
    /// skipped.
    pub(super) fn step(&mut self, lines: isize) {
        let last = self.lines.len().saturating_sub(1);
        self.at = self.at.saturating_add_signed(lines).min(last);
        if matches!(self.lines.get(self.at), Some(Entry::Title(_))) {
            // Every title has a machine below it, and one above it unless it is the first line.
            self.at = if lines < 0 && self.at > 0 { self.at - 1 } else { self.at + 1 };
        }
    }

    pub(super) fn turn(&mut self, pages: isize) {
        self.step(pages.saturating_mul(isize::try_from(self.page.saturating_sub(1).max(1)).unwrap_or(1)));
    }

    /// Returns the selected machine, or `None` if it no longer exists or the selected line
    /// represents several machines.
    pub(super) fn machine<'a>(&self, records: &'a Records) -> Option<&'a Node> {
        match self.lines.get(self.at)? {
            Entry::Machines { id, count: 1, .. } => records.nodes.get(id),
            _ => None,
        }
    }

    /// Expands the selected group to list its machines individually.
    pub(super) fn open_group(&mut self, records: &Records) {
        let Some(Entry::Machines { id, count: 2.., .. }) = self.lines.get(self.at) else { return };
        if let Some(node) = records.nodes.get(id) {
            self.search = Search::for_row_of(node);
            self.refresh(records);
        }
    }

    /// Advances the phase filter to the next phase that has machines. After the last phase, clears
    /// the filter.
    pub(super) fn next_phase(&mut self, records: &Records) {
        let phases: Vec<String> = self.phases.keys().map(|phase| phase.as_str_name().to_owned()).collect();
        self.search.phase = after(&phases, &self.search.phase);
        self.search.clear_row_filter();
        self.refresh(records);
    }

    pub(super) fn next_cluster(&mut self, records: &Records) {
        let clusters: Vec<String> = records.clusters.values().map(show::cluster_name).collect();
        self.search.cluster = after(&clusters, &self.search.cluster);
        self.search.clear_row_filter();
        self.refresh(records);
    }

    /// Returns the summary line: the match count, the active filters and the number of machines in
    /// each phase.
    pub(super) fn summary(&self, records: &Records) -> String {
        let Search { phase, cluster, pool, .. } = &self.search;
        let mut words = match (self.found, records.nodes.len()) {
            (found, all) if found == all => format!("{all} machines"),
            (found, all) => format!("{found} of {all} machines"),
        };
        if !cluster.is_empty() {
            words += &format!("  cluster: {cluster}");
        }
        if let Some(pool) = pool {
            words += &format!("  pool: {pool}");
        }
        if !phase.is_empty() {
            return words + &format!("  phase: {phase}");
        }
        let mut phases: Vec<(&Phase, &usize)> = self.phases.iter().filter(|(_, count)| **count > 0).collect();
        let disconnected = records.nodes.len().saturating_sub(self.phases.values().sum());
        let disconnected = (disconnected > 0).then(|| format!("{disconnected} disconnected"));
        phases.sort_by_key(|(phase, _)| StatusCategory::of(**phase));
        words
            + "  "
            + &disconnected
                .into_iter()
                .chain(phases.into_iter().map(|(phase, count)| format!("{count} {}", phase.as_str_name())))
                .collect::<Vec<_>>()
                .join(", ")
    }

    pub(super) fn draw(&mut self, records: &Records, palette: Palette, area: Rect, buffer: &mut Buffer) {
        self.page = usize::from(area.height);
        // Show the title too if it is the only line above the selection. Leave no empty rows at the
        // bottom while lines above are hidden.
        let first = if self.at <= 1 { 0 } else { self.at.min(self.lines.len().saturating_sub(self.page)) };
        self.top = self.top.min(first).max((self.at + 1).saturating_sub(self.page));
        let columns = Columns::of(usize::from(area.width));
        for (number, y) in (self.top..self.lines.len()).zip(area.top()..area.bottom()) {
            match &self.lines[number] {
                Entry::Title(title) => {
                    buffer.set_stringn(area.x, y, title, usize::from(area.width), STRONG);
                }
                Entry::Machines { id, count, since } => {
                    if let Some(node) = records.nodes.get(id) {
                        let cells = columns.cells(node, *count, *since);
                        put(buffer, area, y, &cells, palette.kind(StatusCategory::of_node(node)));
                    }
                    if number == self.at {
                        buffer.set_style(Rect { y, height: 1, ..area }, SELECTED);
                    }
                }
            }
        }
    }
}

fn after(all: &[String], current: &str) -> String {
    let next = all.iter().position(|one| one == current).map_or(0, |at| at + 1);
    all.get(next).cloned().unwrap_or_default()
}

/// Draws one line of the machine list at row `y`. `cells` holds the machine's name, its phase and
/// the rest of the line. The phase is drawn in the style `phase`.
fn put(buffer: &mut Buffer, area: Rect, y: u16, cells: &[String; 3], phase: Style) {
    let mut x = area.x;
    for (cell, style) in cells.iter().zip([Style::new(), phase, Style::new()]) {
        (x, _) = buffer.set_stringn(x, y, cell, usize::from(area.right().saturating_sub(x)), style);
    }
}

/// The column widths of the list.
struct Columns {
    name: usize,
    place: usize,
    address: usize,
    rest: usize,
}

impl Columns {
    const PHASE: usize = 23;
    const AGE: usize = 7;

    fn of(width: usize) -> Self {
        let (name, place, address) = if width < WIDE { (26, 0, 0) } else { (28 + (width - WIDE).min(90) / 2, 25, 17) };
        Self { name, place, address, rest: width.saturating_sub(name + Self::PHASE + Self::AGE + place + address) }
    }

    /// Returns the width of the host name column, or 0 to hide the column if the terminal is too
    /// narrow.
    fn host(&self) -> usize {
        if self.rest >= 36 && self.place > 0 { 16 } else { 0 }
    }

    fn head(&self) -> String {
        let cells = [
            ("  Name", self.name),
            ("Phase", Self::PHASE),
            ("For", Self::AGE),
            ("Host name", self.host()),
            ("Pool", self.place),
            ("Address", self.address),
            ("Waiting for", self.rest - self.host()),
        ];
        cells.into_iter().map(|(name, width)| column(name, width)).collect()
    }

    fn cells(&self, node: &Node, count: usize, since: i64) -> [String; 3] {
        let name =
            if count == 1 { cut_middle(&display_name(node), self.name - 3) } else { format!("{count} machines") };
        let address = node.facts.as_ref().and_then(|facts| facts.addresses.first()).filter(|_| count == 1);
        let place = if node.pool.is_empty() { String::new() } else { format!("{}/{}", node.cluster, node.pool) };
        let host = if count == 1 { show::other_host_name(node) } else { String::new() };
        // Without a host name column, show the host name before a generated node name.
        let is_generated = node.name == muster_cluster::NodeName::generate(&node.pool, &node.id).as_str();
        let name = if is_generated && self.host() == 0 && !host.is_empty() {
            format!("{} ({name})", cut(&host, 12))
        } else {
            name
        };
        let cell = |text: &str, width: usize| match width {
            0 => String::new(),
            width => column(text, width - 1) + " ",
        };
        let rest = [
            cell(&age(since), Self::AGE),
            cell(&host, self.host()),
            cell(&place, self.place),
            cell(address.map(String::as_str).unwrap_or_default(), self.address),
            cut(&status_reason(node), self.rest - self.host()),
        ];
        let phase = format!("{} {}", StatusCategory::of_node(node).mark(), show::shown_phase(node));
        [cell(&format!("  {name}"), self.name), cell(&phase, Self::PHASE), rest.concat()]
    }
}

/// Draws the column headers.
pub(super) fn draw_head(area: Rect, buffer: &mut Buffer) {
    let head = Columns::of(usize::from(area.width)).head();
    buffer.set_stringn(area.x, area.y, head, usize::from(area.width), QUIET);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_node_name_is_shown_together_with_the_host_name() {
        let facts = Some(muster_cluster::Facts { hostname: "a1".into(), ..Default::default() }.into());
        let node = Node { id: "7f3c".into(), name: "w-n7f3c".into(), pool: "w".into(), facts, ..Node::default() };
        let line = |width| Columns::of(width).cells(&node, 1, 0).concat();
        assert!(line(80).starts_with("  a1 (w-n7f3c)"), "{}", line(80));
        assert!(line(200).starts_with("  w-n7f3c") && line(200).contains(" a1 "), "{}", line(200));
    }
}
