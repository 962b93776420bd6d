//! kubectl-style tables: upper-case headers, 3 spaces between columns, and no borders.
//!
//! On a terminal, [`Table::render_within`] wraps what is too wide. In a pipe, each row stays one line.

use comfy_table::{ColumnConstraint, Width, presets};

use super::plain;

/// Spaces between columns.
const GAP: u16 = 3;
/// Placeholder for an empty cell, so that `awk` can split the columns.
const EMPTY: &str = "<none>";

/// The narrowest column in which text is wrapped. With less room, it moves below its row.
const WRAPPED_WIDTH_MIN: usize = 30;
/// The indentation of a cell that has moved below its row.
const INDENT: usize = 4;

/// The colour of a cell on a terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CellColour {
    /// Green, for a healthy state.
    Good,
    /// Yellow, for an operation that is in progress or awaiting user action.
    Pending,
    /// Red, for a state that is failed or needs attention.
    Bad,
}

impl CellColour {
    fn code(self) -> &'static str {
        match self {
            CellColour::Good => "32",
            CellColour::Pending => "33",
            CellColour::Bad => "31",
        }
    }
}

/// A table with a header. At most one cell per row is coloured.
#[derive(Debug, Clone)]
pub(crate) struct Table {
    header: Vec<&'static str>,
    rows: Vec<Row>,
    widths_min: Vec<u16>,
}

#[derive(Debug, Clone)]
struct Row {
    cells: Vec<String>,
    highlight: Option<(usize, CellColour)>,
}

impl Table {
    /// Creates an empty table with the given header.
    pub(crate) fn new(header: impl IntoIterator<Item = &'static str>) -> Self {
        Self { header: header.into_iter().collect(), rows: Vec::new(), widths_min: Vec::new() }
    }

    /// Sets minimum column widths, so that rows printed one at a time stay aligned.
    #[must_use]
    pub(crate) fn with_widths(mut self, widths_min: &[u16]) -> Self {
        self.widths_min = widths_min.to_vec();
        self
    }

    /// Inserts a first column with one cell for each row, unless the table has that column already.
    /// `width_min` is as in [`Table::with_widths`].
    pub(crate) fn prepend_column<'a>(
        &mut self,
        name: &'static str,
        width_min: u16,
        cells: impl Iterator<Item = &'a str>,
    ) {
        if self.header.contains(&name) {
            return;
        }
        self.header.insert(0, name);
        if !self.widths_min.is_empty() {
            self.widths_min.insert(0, width_min);
        }
        for (row, cell) in self.rows.iter_mut().zip(cells) {
            row.cells.insert(0, if cell.is_empty() { EMPTY.to_owned() } else { plain(cell) });
            row.highlight = row.highlight.map(|(index, colour)| (index + 1, colour));
        }
    }

    /// Adds a row. Cells are escaped with [`plain`], and empty cells are shown as `<none>`.
    pub(crate) fn row(&mut self, cells: impl IntoIterator<Item = String>) -> &mut Self {
        let cells = cells.into_iter().map(|cell| if cell.is_empty() { EMPTY.to_owned() } else { plain(&cell) });
        self.rows.push(Row { cells: cells.collect(), highlight: None });
        self
    }

    /// Colours a cell of the last row.
    pub(crate) fn highlight(&mut self, column: &str, highlight: Option<CellColour>) {
        let index = self.header.iter().position(|header| *header == column);
        if let (Some(row), Some(index), Some(highlight)) = (self.rows.last_mut(), index, highlight) {
            row.highlight = Some((index, highlight));
        }
    }

    /// Checks whether the table has no rows.
    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Renders the header and the rows.
    pub(crate) fn render(&self, colour: bool) -> String {
        let mut lines = self.lines();
        if colour {
            for (line, row) in lines.iter_mut().skip(1).zip(&self.rows) {
                row.colour(line);
            }
        }
        join(&lines)
    }

    /// Renders the table in lines of at most `width_max` characters, if that is set, and cuts nothing off.
    ///
    /// The last column is wrapped if it has enough room. Otherwise the columns that do not fit move below
    /// their rows, as `HEADER: text`. The first column stays as it is, and the header is always one line.
    pub(crate) fn render_within(&self, width_max: Option<usize>, colour: bool) -> String {
        let ends = self.column_ends();
        let Some(width_max) = width_max.filter(|max| ends.len() > 1 && ends.iter().any(|end| end > max)) else {
            return self.render(colour);
        };
        let kept = ends.iter().take_while(|end| **end <= width_max).count().max(1);
        let start = ends[kept - 1] + usize::from(GAP);
        let wraps_in_place = kept + 1 == ends.len() && start + WRAPPED_WIDTH_MIN <= width_max;
        let (mut top, mut continuations) = (self.clone(), Vec::new());
        top.header.truncate(kept + usize::from(wraps_in_place));
        for row in &mut top.rows {
            let moved = row.cells.split_off(kept.min(row.cells.len()));
            row.highlight = row.highlight.filter(|(index, _)| *index < kept);
            continuations.push(if wraps_in_place {
                let mut lines = wrap(&moved.concat(), width_max - start).into_iter();
                row.cells.extend(lines.next());
                indent(lines, start)
            } else {
                let cells = self.header[kept..].iter().zip(&moved).filter(|(_, cell)| *cell != EMPTY);
                let room = width_max.saturating_sub(INDENT);
                indent(cells.flat_map(|(header, cell)| wrap(&format!("{header}: {cell}"), room)), INDENT)
            });
        }
        let below = [String::new()].into_iter().chain(continuations);
        top.render(colour).lines().zip(below).map(|(line, below)| format!("{line}\n{below}")).collect()
    }

    /// Renders only the rows, with the same column widths as with the header.
    pub(crate) fn render_rows(&self, width_max: Option<usize>, colour: bool) -> String {
        let all = self.render_within(width_max, colour);
        all.split_once('\n').map(|(_, rows)| rows.to_owned()).unwrap_or_default()
    }

    /// Returns the offset at which each column ends, in characters.
    fn column_ends(&self) -> Vec<usize> {
        let (mut ends, mut start) = (Vec::new(), 0);
        for (index, header) in self.header.iter().enumerate() {
            let cells = self.rows.iter().filter_map(|row| row.cells.get(index)).map(|cell| cell.chars().count());
            let width_min = self.widths_min.get(index).map_or(0, |width| usize::from(*width));
            let end = start + cells.fold(header.len().max(width_min), usize::max);
            ends.push(end);
            start = end + usize::from(GAP);
        }
        ends
    }

    fn lines(&self) -> Vec<String> {
        let mut table = comfy_table::Table::new();
        table.load_style(presets::NOTHING).set_header(&self.header);
        for row in &self.rows {
            table.add_row(row.cells.iter().map(String::as_str));
        }
        for (index, column) in table.column_iter_mut().enumerate() {
            column.set_padding((0, GAP));
            if let Some(width) = self.widths_min.get(index) {
                column.set_constraint(ColumnConstraint::LowerBoundary(Width::Fixed(width + GAP)));
            }
        }
        table.lines().map(|line| line.trim_end().to_owned()).collect()
    }
}

impl Row {
    /// Colours this row's highlighted cell in the rendered `line`. The cell is located by searching
    /// for its text after the text of the preceding cells.
    fn colour(&self, line: &mut String) {
        let Some((index, highlight)) = self.highlight else { return };
        let mut at = 0;
        for cell in &self.cells[..index] {
            match line[at..].find(cell.as_str()) {
                Some(found) => at += found + cell.len(),
                None => return,
            }
        }
        let cell = &self.cells[index];
        if let Some(found) = line[at..].find(cell.as_str()) {
            let start = at + found;
            line.replace_range(start..start + cell.len(), &format!("\u{1b}[{}m{cell}\u{1b}[0m", highlight.code()));
        }
    }
}

/// Splits `text` into lines of at most `width` characters, at a space where there is one.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let (mut lines, mut rest) = (Vec::new(), text);
    while let Some((end, next)) = rest.char_indices().nth(width.max(1)) {
        let space = if next == ' ' { Some(end) } else { rest[..end].rfind(' ').filter(|at| *at > 0) };
        let (line, remainder) = rest.split_at(space.unwrap_or(end));
        lines.push(line.to_owned());
        rest = remainder.trim_start();
    }
    lines.push(rest.to_owned());
    lines
}

fn indent(lines: impl Iterator<Item = String>, spaces: usize) -> String {
    join(&lines.map(|line| " ".repeat(spaces) + &line).collect::<Vec<_>>())
}

fn join(lines: &[String]) -> String {
    lines.iter().flat_map(|line| [line.as_str(), "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_table() -> Table {
        let mut table = Table::new(["NAME", "PHASE", "AGE"]);
        table.row(["n1".to_owned(), "Ready".to_owned(), "5m".to_owned()]).highlight("PHASE", Some(CellColour::Good));
        table
            .row(["a-long-name".to_owned(), "Failed".to_owned(), String::new()])
            .highlight("PHASE", Some(CellColour::Bad));
        table
    }

    #[test]
    fn columns_fit_widest_cell_without_trailing_spaces() {
        assert_eq!(
            mk_table().render(false),
            "NAME          PHASE    AGE\n\
             n1            Ready    5m\n\
             a-long-name   Failed   <none>\n"
        );
    }

    #[test]
    fn prepended_column_keeps_the_highlighted_cells_and_is_not_repeated() {
        let mut table = mk_table();
        table.prepend_column("CLUSTER", 0, ["prod", ""].into_iter());
        table.prepend_column("CLUSTER", 0, ["prod", ""].into_iter());
        assert_eq!(
            table.render(true),
            "CLUSTER   NAME          PHASE    AGE\n\
             prod      n1            \u{1b}[32mReady\u{1b}[0m    5m\n\
             <none>    a-long-name   \u{1b}[31mFailed\u{1b}[0m   <none>\n"
        );
    }

    #[test]
    fn colours_do_not_affect_alignment() {
        assert_eq!(
            mk_table().render(true),
            "NAME          PHASE    AGE\n\
             n1            \u{1b}[32mReady\u{1b}[0m    5m\n\
             a-long-name   \u{1b}[31mFailed\u{1b}[0m   <none>\n"
        );
    }

    #[test]
    fn only_the_highlighted_cell_is_coloured_when_another_cell_has_the_same_text() {
        let mut table = Table::new(["NAME", "PHASE"]);
        table.row(["Ready".to_owned(), "Ready".to_owned()]).highlight("PHASE", Some(CellColour::Good));
        assert_eq!(table.render_rows(None, true), "Ready   \u{1b}[32mReady\u{1b}[0m\n");
    }

    #[test]
    fn streamed_rows_keep_column_alignment() {
        let widths = [11, 6, 3];
        let mut first = Table::new(["NAME", "PHASE", "AGE"]).with_widths(&widths);
        first.row(["n1".to_owned(), "Ready".to_owned(), "5m".to_owned()]);
        let mut second = Table::new(["NAME", "PHASE", "AGE"]).with_widths(&widths);
        second.row(["a-long-name".to_owned(), "Failed".to_owned(), "1s".to_owned()]);
        assert_eq!(
            first.render(false) + &second.render_rows(None, false),
            "NAME          PHASE    AGE\n\
             n1            Ready    5m\n\
             a-long-name   Failed   1s\n"
        );
    }

    #[test]
    fn long_text_wraps_in_its_column_or_moves_below_its_row() {
        let mut table = Table::new(["NAME", "MESSAGE"]);
        table.row(["n1", "the budget allows no eviction until a replica is Ready"].map(String::from));
        table.row(["n2", ""].map(String::from));
        assert_eq!(table.render_within(Some(100), false), table.render(false));
        assert_eq!(
            table.render_within(Some(40), false),
            "NAME   MESSAGE\nn1     the budget allows no eviction\n       until a replica is Ready\nn2     <none>\n"
        );
        assert_eq!(
            table.render_within(Some(36), false),
            "NAME\nn1\n    MESSAGE: the budget allows no\n    eviction until a replica is\n    Ready\nn2\n"
        );
    }

    #[test]
    fn any_table_fits_and_loses_no_text() {
        let lengths = [1, 20, 71, 300];
        let pairs = lengths.into_iter().flat_map(|one| lengths.map(|other| (one, other)));
        for (middle, last) in pairs {
            let mut table = Table::new(["NAME", "KEY", "MESSAGE"]);
            table.row(["n1".to_owned(), "é".repeat(middle), "x ".repeat(last)]);
            for width in [100, 200] {
                let text = table.render_within(Some(width), false);
                assert!(text.lines().all(|line| line.chars().count() <= width), "{text}");
                assert_eq!((text.matches('é').count(), text.matches('x').count()), (middle, last), "{text}");
            }
        }
    }

    #[test]
    fn escape_sequences_in_cells_are_escaped() {
        let mut table = Table::new(["NAME"]);
        table.row(["x\u{1b}[1A\nforged".to_owned()]);
        assert_eq!(table.render(true), "NAME\nx\\u{1b}[1A\\u{a}forged\n");
    }
}
