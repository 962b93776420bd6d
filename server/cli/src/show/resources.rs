//! Selects and prints resources of any kind, for `muster get` and `muster describe`.

use serde::Serialize;
use serde_json::{Map, Value};

use super::listing::{ClusterColumn, Item, show_with};
use crate::common_args::GetArgs;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};

/// Returns the `items` that the name in `args` selects, or all if it has none.
///
/// `name` returns an item's full name, such as `pool/prod/worker`. Any run of its parts after the kind
/// selects the item, so `worker`, `prod/worker` and `prod` all do.
///
/// # Errors
/// Fails if the name selects nothing.
pub(crate) fn select<T>(mut items: Vec<T>, args: &GetArgs, name: impl Fn(&T) -> String) -> Result<Vec<T>, Failure> {
    let Some(id) = &args.id else { return Ok(items) };
    items.retain(|item| format!("{}/", name(item)).contains(&format!("/{id}/")));
    if items.is_empty() {
        let kinds = args.kind.to_string();
        let failure = Failure::new(Exit::Conflict, format!("no {} {id:?}", kinds.trim_end_matches('s')));
        return Err(failure.with_next(format!("muster get {kinds}")));
    }
    Ok(items)
}

/// Prints `items` as a list, or with all their fields if `args` asks for details.
pub(crate) fn print<T: Item>(
    items: &[T],
    args: &GetArgs,
    column: ClusterColumn,
    console: &mut Console,
) -> Result<(), Failure> {
    if args.details { print_details(items, console) } else { show_with(items, args.id.is_some(), column, console) }
}

/// Prints the fields of each item that are not empty, as `kubectl describe` does for a kind that has no
/// page of its own.
pub(crate) fn print_details<T: Serialize>(items: &[T], console: &mut Console) -> Result<(), Failure> {
    let mut pages = Vec::new();
    for item in items {
        pages.push(render(&serde_json::to_value(item).map_err(Failure::invalid)?));
    }
    console.data(&pages.join("\n\n"))
}

/// One line of details.
struct Row {
    /// The field's name with its indentation.
    name: String,
    /// Empty in the heading of a nested object.
    value: String,
}

fn render(item: &Value) -> String {
    let mut rows = Vec::new();
    for (name, value) in item.as_object().into_iter().flatten() {
        add_rows(&title(name), value, 0, &mut rows);
    }
    let width = rows.iter().map(|row| row.name.chars().count()).max().unwrap_or(0);
    let lines = rows.iter().map(|Row { name, value }| format!("{name:<width$}  {value}").trim_end().to_owned());
    lines.collect::<Vec<_>>().join("\n")
}

fn add_rows(name: &str, value: &Value, depth: usize, rows: &mut Vec<Row>) {
    let row = |value: String| Row { name: format!("{}{}:", "  ".repeat(depth), plain(name)), value };
    match value {
        Value::Object(fields) => add_section(row(String::new()), fields, depth, rows),
        Value::Array(items) if items.iter().any(Value::is_object) => {
            items.iter().for_each(|item| add_rows(name, item, depth, rows));
        }
        other => rows.extend(Some(text(other)).filter(|text| !text.is_empty()).map(row)),
    }
}

/// Adds the fields of an object below `heading`, unless all are empty. Their names stay as they are,
/// because they can be the keys of labels.
fn add_section(heading: Row, fields: &Map<String, Value>, depth: usize, rows: &mut Vec<Row>) {
    let mut below = Vec::new();
    for (name, value) in fields {
        add_rows(name, value, depth + 1, &mut below);
    }
    if !below.is_empty() {
        rows.push(heading);
        rows.append(&mut below);
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => plain(text),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(", "),
        other => plain(&other.to_string()),
    }
}

/// Converts a field's name from `keyFingerprint` to `Key fingerprint`.
fn title(name: &str) -> String {
    if name == "id" {
        return "ID".to_owned();
    }
    let mut title = String::new();
    for letter in name.chars() {
        if title.is_empty() {
            title.push(letter.to_ascii_uppercase());
        } else if letter.is_ascii_uppercase() {
            title.extend([' ', letter.to_ascii_lowercase()]);
        } else {
            title.push(letter);
        }
    }
    title
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::common_args::Kind;

    #[test]
    fn details_are_aligned_escaped_and_without_empty_fields() {
        let item = json!({
            "id": "x\u{1b}", "keyFingerprint": "sha256:ab", "labels": { "a/b": "c" }, "message": "", "none": { "of": [] },
            "servers": ["1", "2"],
        });
        assert_eq!(
            render(&item),
            "ID:               x\\u{1b}\nKey fingerprint:  sha256:ab\nLabels:\n  a/b:            c\nServers:          1, 2"
        );
    }

    #[test]
    fn name_selects_by_whole_parts_after_the_kind() {
        let all = ["snapshot/dev/4", "snapshot/prod/4", "snapshot/prod/41"];
        let selected = |id| select(all.to_vec(), &GetArgs::one(Kind::Snapshots, id), |name| (*name).to_owned());
        assert_eq!(selected("4").unwrap(), all[..2]);
        assert_eq!(selected("prod").unwrap(), all[1..]);
        assert_eq!(selected("prod/4").unwrap(), all[1..2]);
        assert_eq!(selected("snapshot").unwrap_err().message, "no snapshot \"snapshot\"");
    }
}
