//! `Name:   value` lines with sections, as `kubectl describe` prints them.

use std::fmt::Write as _;

use crate::console::{Table, plain};

/// Minimum width of the name column, so that a command's output is aligned consistently.
const NAME_MIN: usize = 16;

/// A builder for `kubectl describe`-style output.
#[derive(Debug, Default)]
pub(crate) struct Fields {
    lines: Vec<Row>,
}

#[derive(Debug)]
enum Row {
    Field { depth: usize, name: &'static str, value: String },
    Section(String),
    Block(String),
    Table(Table),
}

impl Fields {
    /// Adds a top-level field, unless its value is empty.
    pub(crate) fn add(&mut self, name: &'static str, value: impl Into<String>) -> &mut Self {
        self.put(0, name, value.into())
    }

    /// Adds a field to the current section, unless its value is empty.
    pub(crate) fn below(&mut self, name: &'static str, value: impl Into<String>) -> &mut Self {
        self.put(1, name, value.into())
    }

    /// Starts a section with the heading `title`.
    pub(crate) fn section(&mut self, title: impl Into<String>) -> &mut Self {
        self.lines.push(Row::Section(title.into()));
        self
    }

    /// Adds preformatted lines, indented under the current section. `text` must
    /// already be escaped for the terminal.
    pub(crate) fn block(&mut self, text: &str) -> &mut Self {
        self.lines.push(Row::Block(text.to_owned()));
        self
    }

    /// Adds a section that consists of `table`, unless the table has no rows.
    pub(crate) fn table(&mut self, title: &str, table: &Table) {
        if !table.is_empty() {
            self.section(title).rows(table);
        }
    }

    /// Adds `table`, indented under the current section.
    pub(crate) fn rows(&mut self, table: &Table) {
        self.lines.push(Row::Table(table.clone()));
    }

    fn put(&mut self, depth: usize, name: &'static str, value: String) -> &mut Self {
        if !value.is_empty() {
            self.lines.push(Row::Field { depth, name, value });
        }
        self
    }

    /// Renders all lines with their values aligned.
    pub(crate) fn render(&self) -> String {
        self.render_within(None)
    }

    /// Renders all lines, and wraps the tables as [`Table::render_within`] does.
    pub(crate) fn render_within(&self, table_width: Option<usize>) -> String {
        let width = |line: &Row| match line {
            Row::Field { depth, name, .. } => 2 * depth + name.len() + 1,
            Row::Section(_) | Row::Block(_) | Row::Table(_) => 0,
        };
        let column = self.lines.iter().map(width).max().unwrap_or(0).max(NAME_MIN) + 2;
        let mut out = String::new();
        for line in &self.lines {
            // Writing to a String cannot fail.
            let _ = match line {
                Row::Field { depth, name, value } => {
                    let indent = 2 * depth;
                    let name = format!("{name}:");
                    writeln!(out, "{:indent$}{name:<rest$}{}", "", plain(value), rest = column - indent)
                }
                Row::Section(title) => writeln!(out, "{}:", plain(title)),
                Row::Block(text) => text.lines().try_for_each(|line| writeln!(out, "  {line}")),
                Row::Table(table) => {
                    let text = table.render_within(table_width.map(|max| max.saturating_sub(2)), false);
                    text.lines().try_for_each(|line| writeln!(out, "  {line}"))
                }
            };
        }
        out
    }
}

#[cfg(test)]
mod tests {
    use super::Fields;

    #[test]
    fn values_are_aligned_and_empty_fields_omitted() {
        let mut fields = Fields::default();
        fields
            .add("Name", "n1")
            .add("Pool", "")
            .section("Claimed")
            .below("Hostname", "x\u{1b}[2J")
            .block("A   B\n1   2\n");
        assert_eq!(
            fields.render(),
            "Name:             n1\n\
             Claimed:\n\
             \u{20} Hostname:       x\\u{1b}[2J\n\
             \u{20} A   B\n\
             \u{20} 1   2\n"
        );
    }
}
