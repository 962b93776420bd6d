//! Parses tables, JSON, YAML and Ansible inventories into key-value records.
//!
//! Inventories can contain BMC passwords, so errors from this module never quote a file's values.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::columns::{self, ColumnKind, format_column_names};

/// Number of lines to search for a table's header, which may follow titles and comments.
const HEADER_SEARCH_LINES: usize = 100;
/// Keys under which other tools keep their list of machines.
const LISTS: [&str; 10] =
    ["nodes", "items", "results", "machines", "hosts", "devices", "servers", "data", "platform", "baremetal"];
/// Kubernetes object kinds that describe a machine, from Metal3, Tinkerbell and Kubernetes itself.
const KINDS: [&str; 3] = ["BareMetalHost", "Hardware", "Node"];

/// The key-value pairs that a file contains for one machine.
pub(super) struct Record {
    /// The record's line or entry in the file, for error messages.
    pub(super) location: String,
    /// The (key, value) pairs. Nested keys are joined with dots, as in `spec.bootMACAddress`. A
    /// list yields one cell per item.
    pub(super) cells: Vec<(String, String)>,
}

/// Decodes a file as UTF-8 or UTF-16, falling back to Latin-1, which covers spreadsheet exports.
///
/// # Errors
/// Returns a message if the file is in a binary spreadsheet format such as XLSX or XLS.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    if let [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] = bytes {
        return Err("binary spreadsheet formats are not supported: save the sheet as CSV, and import that".to_owned());
    }
    Ok(muster_common::text::read(bytes))
}

pub(super) fn records(text: &str) -> Result<Vec<Record>, String> {
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n");
    let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let first = lines.next().unwrap_or_default();
    let is_word = |text: &str| !text.contains([',', ';', '\t', '|', '=']);
    let is_key = first.split_once(": ").map(|(key, _)| key).or(first.strip_suffix(':')).is_some_and(is_word);
    let has_variables = first.split_once('=').is_some_and(|(head, _)| head.contains(' ') && is_word(head));
    let documents: Vec<Value> = if first.starts_with(['{', '[']) && group(first).is_none() {
        let all = serde_json::Deserializer::from_str(&text).into_iter().collect::<Result<_, _>>();
        all.map_err(|error| format!("invalid JSON at line {}", error.line()))?
    } else if first == "---"
        || first.starts_with("- ")
        || (is_key && !first.starts_with(';') && !first.ends_with([';', ',']))
    {
        let options = serde_saphyr::options! { with_snippet: false, strict_booleans: true };
        serde_saphyr::from_multiple_with_options(&text, options).map_err(|error| {
            let line = error.location().map(|at| format!(" at line {}", at.line())).unwrap_or_default();
            format!("invalid YAML{line}")
        })?
    } else if has_variables || group(first).is_some() || lines.any(|line| group(line).is_some()) {
        return Ok(parse_ini(&text).records());
    } else {
        return parse_table(&text);
    };
    let mut found = Vec::new();
    documents.iter().for_each(|document| machines_in(document, &mut found));
    Ok(found)
}

fn parse_table(text: &str) -> Result<Vec<Record>, String> {
    let rows = |delimiter: u8| {
        let mut builder = csv::ReaderBuilder::new();
        builder.delimiter(delimiter).has_headers(false).flexible(true).trim(csv::Trim::All);
        builder.from_reader(text.as_bytes()).into_records().flatten()
    };
    let is_comment = |row: &csv::StringRecord| row.get(0).is_some_and(|cell| cell.starts_with('#'));
    // Choose the header line and the separator that yield the most known columns.
    let tried =
        b",;\t|".iter().flat_map(|it| rows(*it).take(HEADER_SEARCH_LINES).enumerate().map(move |row| (*it, row)));
    let known =
        |row: &csv::StringRecord| row.iter().filter_map(columns::column_kind).map(|(it, _)| it).collect::<Vec<_>>();
    let best = tried.filter(|(_, (_, row))| !known(row).is_empty()).max_by_key(|(_, (at, row))| {
        (known(row).contains(&ColumnKind::Name), !is_comment(row), known(row).len(), std::cmp::Reverse(*at))
    });
    let Some((delimiter, (at, header))) = best else {
        let how = "the first line must name the columns, such as name,pool,mac, with commas, semicolons or tabs between \
             them";
        return if text.trim().is_empty() { Ok(Vec::new()) } else { Err(how.to_owned()) };
    };
    if !known(&header).contains(&ColumnKind::Name) {
        return Err(format!(
            "no node name column found: rename one of these to \"name\": {}",
            format_column_names(&header)
        ));
    }
    let is_single =
        |key: &&str| columns::column_kind(key).is_some_and(|(column_kind, _)| column_kind != ColumnKind::Mac);
    let is_twice = |key: &&str| header.iter().filter(|other| other.eq_ignore_ascii_case(key)).count() > 1;
    if let Some(twice) = header.iter().filter(is_single).find(is_twice) {
        return Err(format!("the header has two columns named {twice:?}"));
    }
    // Skip empty rows and the ruler lines of tables formatted for a terminal.
    let is_empty = |row: &csv::StringRecord| row.iter().all(|cell| cell.chars().all(|it| "-+=:".contains(it)));
    let record = |row: csv::StringRecord| {
        let (line, byte) = row.position().map_or((0, 0), |at| (at.line(), usize::try_from(at.byte()).unwrap_or(0)));
        // The reader's position points before any preceding empty lines.
        let empty = text.as_bytes().iter().skip(byte).take_while(|it| **it == b'\n').count();
        let location = format!("line {}", line + empty as u64);
        if row.iter().skip(header.len()).any(|cell| !cell.is_empty()) {
            return Err(format!(
                "{location}: the row has more cells than the header; quote cells that contain a separator"
            ));
        }
        let cells = header.iter().zip(&row).filter(|(key, _)| !key.is_empty());
        Ok(Record { location, cells: cells.map(|(key, value)| (key.to_owned(), value.to_owned())).collect() })
    };
    rows(delimiter).skip(at + 1).filter(|row| !is_comment(row) && !is_empty(row)).map(record).collect()
}

fn machines_in(value: &Value, found: &mut Vec<Record>) {
    let object = match value {
        Value::Array(items) => return items.iter().for_each(|item| machines_in(item, found)),
        Value::Object(object) => object,
        _ => return,
    };
    let is_name =
        |key: &String| columns::column_kind(key).is_some_and(|(column_kind, _)| column_kind == ColumnKind::Name);
    let has_name = object.iter().any(|(key, value)| is_name(key) && value.is_string());
    let is_list = |value: &&Value| value.is_array() || value.is_object();
    let list = LISTS.iter().find_map(|key| object.get(*key).filter(is_list)).filter(|_| !has_name);
    let is_group = |group: &Value| group["hosts"].is_object() || group["children"].is_object();
    let kind = value["kind"].as_str().filter(|_| object.contains_key("apiVersion"));
    let is_ansible = object.contains_key("_meta") || object.contains_key("all") || object.values().any(is_group);
    if kind.is_some_and(|kind| !KINDS.contains(&kind) && !kind.ends_with("List")) {
        return;
    }
    if is_ansible && !has_name && kind.is_none() {
        found.extend(parse_ansible(object).records());
    } else if let Some(list) = list {
        machines_in(list, found);
    } else if !object.contains_key("metadata") && object.values().all(Value::is_object) {
        // A map from names to machines.
        for (name, machine) in object {
            let mut cells = cells_of(machine);
            if !cells.iter().any(|(key, _)| key == "name") {
                cells.push(("name".to_owned(), name.clone()));
            }
            found.push(Record { location: format!("entry {name}"), cells });
        }
    } else {
        found.push(Record { location: format!("entry {}", found.len() + 1), cells: cells_of(value) });
    }
}

fn cells_of(value: &Value) -> Vec<(String, String)> {
    let nested = |(key, value): (&String, &Value)| {
        let join = |inner: String| if inner.is_empty() { key.clone() } else { format!("{key}.{inner}") };
        cells_of(value).into_iter().map(|(inner, text)| (join(inner), text)).collect::<Vec<_>>()
    };
    match value {
        Value::Object(object) => object.iter().flat_map(nested).collect(),
        Value::Array(items) => items.iter().flat_map(cells_of).collect(),
        Value::String(text) => vec![(String::new(), text.clone())],
        Value::Null => vec![(String::new(), String::new())],
        other => vec![(String::new(), other.to_string())],
    }
}

/// The hosts of an Ansible inventory. A host can belong to several groups.
#[derive(Default)]
struct Hosts(BTreeMap<String, Vec<(String, String)>>);

impl Hosts {
    fn add(&mut self, host: &str, group: &str, variables: Vec<(String, String)>) {
        let cells = self.0.entry(host.to_owned()).or_insert_with(|| vec![("inventory_hostname".into(), host.into())]);
        cells.push(("groups".to_owned(), group.to_owned()));
        cells.extend(variables.into_iter().filter(|(key, _)| !key.is_empty()));
    }

    fn add_group(&mut self, name: &str, group: &Value) {
        for (host, variables) in group["hosts"].as_object().into_iter().flatten() {
            self.add(host, name, cells_of(variables));
        }
        for host in group["hosts"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            self.add(host, name, Vec::new());
        }
        for (child, group) in group["children"].as_object().into_iter().flatten() {
            self.add_group(child, group);
        }
    }

    fn records(self) -> Vec<Record> {
        self.0.into_iter().map(|(host, cells)| Record { location: format!("host {host}"), cells }).collect()
    }
}

/// Parses an Ansible YAML inventory or the output of `ansible-inventory --list`.
fn parse_ansible(groups: &Map<String, Value>) -> Hosts {
    let mut hosts = Hosts::default();
    groups.iter().for_each(|(name, group)| hosts.add_group(name, group));
    for (host, variables) in groups.get("_meta").and_then(|meta| meta["hostvars"].as_object()).into_iter().flatten() {
        hosts.add(host, "all", cells_of(variables));
    }
    hosts
}

/// Returns the name in an INI section header such as `[workers]` or `[workers:vars]`.
fn group(line: &str) -> Option<&str> {
    let name = line.strip_prefix('[')?.strip_suffix(']')?;
    (!name.is_empty() && name.chars().all(|it| it.is_alphanumeric() || "_-.:".contains(it))).then_some(name)
}

fn parse_ini(text: &str) -> Hosts {
    let (mut hosts, mut section) = (Hosts::default(), "all");
    for line in text.lines().filter(|line| !line.trim_start().starts_with(';')) {
        let mut is_quoted = false;
        let words = line.split(|letter: char| {
            is_quoted ^= letter == '"' || letter == '\'';
            letter.is_whitespace() && !is_quoted
        });
        let mut words = words.filter(|word| !word.is_empty()).take_while(|word| !word.starts_with('#'));
        let Some(first) = words.next() else { continue };
        match group(first) {
            Some(name) => section = name,
            // `[NAME:vars]` and `[NAME:children]` list no hosts.
            None if section.contains(':') => {}
            None => {
                let variables = words.filter_map(|word| word.split_once('='));
                hosts.add(first, section, variables.map(|(key, value)| (key.to_owned(), value.to_owned())).collect());
            }
        }
    }
    hosts
}
