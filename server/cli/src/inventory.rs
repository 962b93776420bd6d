//! An inventory: a row for each machine, with the name and the pool that it should get.

use std::collections::BTreeSet;

use muster_cluster::{ClusterSpec, NamedNode, NodeName, Role, Selector};
use serde_json::{Map, Value};

/// One machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// Its line or entry in the file, for messages.
    place: String,
    /// Empty: the only pool of workers.
    pool: String,
    node: NamedNode,
}

/// Reads CSV with a header, or a JSON list of objects.
///
/// # Errors
/// A sentence that names the row.
pub fn read(text: &str) -> Result<Vec<Row>, String> {
    let text = text.trim_start_matches('\u{feff}');
    let rows = if text.trim_start().starts_with('[') { of_json(text) } else { of_csv(text) }?;
    let rows: Vec<Row> = rows.into_iter().map(|(place, cells)| row(place, cells)).collect::<Result<_, _>>()?;
    rows.iter()
        .enumerate()
        .try_for_each(|(at, row)| rows.iter().take(at).try_for_each(|earlier| row.check(earlier)))?;
    if rows.is_empty() { Err("it lists no machine".to_owned()) } else { Ok(rows) }
}

impl Row {
    /// Refuses a row with the name or the machine of an earlier one: one of the two would be lost.
    fn check(&self, earlier: &Self) -> Result<(), String> {
        let (Self { place, node, .. }, first) = (self, &earlier.place);
        if node.name == earlier.node.name {
            Err(format!("{place}: the name {} is in {first} already", node.name))
        } else if node.selector.is_same_machine(&earlier.node.selector) {
            Err(format!(
                "{place}: {} has the marks of {} in {first}: they would be one machine",
                node.name, earlier.node.name
            ))
        } else {
            Ok(())
        }
    }
}

/// Keys with their values, as they are written.
type Cells = Vec<(String, String)>;

fn of_csv(text: &str) -> Result<Vec<(String, Cells)>, String> {
    // Spreadsheets write semicolons or tabs in many countries. No column's name has one of these.
    let first = text.lines().find(|line| !line.trim().is_empty() && !line.starts_with('#')).unwrap_or_default();
    let delimiter = first.bytes().find(|byte| b",;\t".contains(byte)).unwrap_or(b',');
    // Excel's own line for that becomes a comment, so that the lines keep their numbers.
    let text = if text.starts_with("sep=") { format!("#{text}") } else { text.to_owned() };
    let mut builder = csv::ReaderBuilder::new();
    let mut reader = builder.delimiter(delimiter).trim(csv::Trim::All).comment(Some(b'#')).from_reader(text.as_bytes());
    let header: Vec<String> =
        reader.headers().map_err(|error| error.to_string())?.iter().map(str::to_ascii_lowercase).collect();
    let is_twice = |key: &&String| header.iter().filter(|other| other == key).count() > 1;
    if let Some(twice) = header.iter().filter(|key| !["", "mac"].contains(&key.as_str())).find(is_twice) {
        return Err(format!("it has two columns {twice:?}"));
    }
    if !header.is_empty() && !header.iter().any(|key| key == "name") {
        return Err("its first line must name the columns, such as name,pool,mac".to_owned());
    }
    let mut rows = Vec::new();
    for record in reader.records() {
        let record = record.map_err(|error| error.to_string())?;
        if record.iter().all(str::is_empty) {
            continue;
        }
        let line = record.position().map_or(0, csv::Position::line);
        let cells = header.iter().cloned().zip(record.iter().map(str::to_owned));
        rows.push((format!("line {line}"), cells.collect()));
    }
    Ok(rows)
}

fn of_json(text: &str) -> Result<Vec<(String, Cells)>, String> {
    let list: Vec<Map<String, Value>> = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let cell = |(key, value): (String, Value)| {
        let text = match &value {
            Value::Array(items) => items.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" "),
            Value::String(text) => text.clone(),
            Value::Null => String::new(),
            other => other.to_string(),
        };
        (key.to_ascii_lowercase(), text)
    };
    Ok(list
        .into_iter()
        .enumerate()
        .map(|(at, row)| (format!("entry {}", at + 1), row.into_iter().map(cell).collect()))
        .collect())
}

fn row(place: String, cells: Cells) -> Result<Row, String> {
    let wrong = |problem: String| format!("{place}: {problem}");
    let (mut pool, mut name, mut address, mut provider_id, mut terms) =
        (String::new(), None, String::new(), String::new(), Vec::new());
    for (key, value) in cells.into_iter().filter(|(_, value)| !value.is_empty()) {
        match key.as_str() {
            "pool" => pool = value,
            "name" => name = Some(NodeName::parse(&value).map_err(|error| wrong(error.to_string()))?),
            // Two addresses mean dual stack: one IPv4, one IPv6.
            "address" => address = parts(&value).collect::<Vec<_>>().join(","),
            "providerid" => provider_id = value,
            "mac" => terms.extend(parts(&value).map(|mac| format!("mac={}", with_colons(mac)))),
            _ => terms.push(format!("{key}={value}")),
        }
    }
    let name = name.ok_or_else(|| wrong("it has no name".to_owned()))?;
    let selector = Selector::of_terms(&terms).map_err(wrong)?;
    if selector.is_empty() {
        return Err(wrong(format!("nothing tells which machine {name} is: give its mac, serial or uuid")));
    }
    Ok(Row { place, pool, node: NamedNode { address, provider_id, selector, ..NamedNode::new(name) } })
}

/// An Ethernet address that is written as switches and labels do, `5254.00ab.0002` or without any
/// separator, in the usual form. Any other text stays.
fn with_colons(mac: &str) -> String {
    match hex::decode(mac.replace('.', "")) {
        Ok(octets) if octets.len() == 6 => octets.iter().map(|it| format!("{it:02x}")).collect::<Vec<_>>().join(":"),
        _ => mac.to_owned(),
    }
}

/// Several values of one cell.
fn parts(value: &str) -> impl Iterator<Item = &str> {
    value.split([' ', ',', ';']).filter(|part| !part.is_empty())
}

/// Adds these machines to the pools of a cluster as named nodes. An existing entry of the same name
/// is replaced. One for the same machine under another name is refused, or replaced if `rename`.
///
/// # Errors
/// A sentence that names the row.
pub fn name_in(spec: &mut ClusterSpec, rows: Vec<Row>, rename: bool) -> Result<(), String> {
    let new: BTreeSet<&NodeName> = rows.iter().map(|row| &row.node.name).collect();
    let mut renamed = BTreeSet::new();
    for (_, old) in spec.named_nodes().filter(|(_, old)| !new.contains(&old.name)) {
        let Some(row) = rows.iter().find(|row| row.node.selector.is_same_machine(&old.selector)) else { continue };
        if !rename {
            let (place, name) = (&row.place, &row.node.name);
            return Err(format!(
                "{place}: {name} is the machine that is listed as {}; --rename replaces that entry",
                old.name
            ));
        }
        renamed.insert(old.name.clone());
    }
    spec.pools.iter_mut().for_each(|pool| pool.nodes.retain(|node| !renamed.contains(&node.name)));
    let names = |spec: &ClusterSpec| spec.pools.iter().map(|pool| pool.name.clone()).collect::<Vec<_>>().join(", ");
    for Row { place, pool, node } in rows {
        let named = spec.named_node(&node.name).map(|(pool, _)| pool.name.clone());
        if let Some(other) = named.as_ref().filter(|other| !pool.is_empty() && **other != pool) {
            return Err(format!("{place}: {} is listed in pool {other:?} of the cluster, not in {pool:?}", node.name));
        }
        let mut workers = spec.pools.iter().filter(|pool| pool.role == Role::Worker);
        let only = workers.next().filter(|_| workers.next().is_none()).map(|pool| pool.name.clone());
        let wanted = Some(pool).filter(|pool| !pool.is_empty()).or(named).or(only);
        let wanted = wanted.ok_or_else(|| format!("{place}: it names no pool; there are {}", names(spec)))?;
        let all = names(spec);
        let pool = spec.pools.iter_mut().find(|pool| pool.name == wanted);
        let pool = pool.ok_or_else(|| format!("{place}: the cluster has no pool {wanted:?}; there are {all}"))?;
        match pool.nodes.iter_mut().find(|known| known.name == node.name) {
            Some(known) => *known = node,
            None => pool.nodes.push(node),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use muster_cluster::Pool;

    use super::*;

    fn spec() -> ClusterSpec {
        let pools = vec![Pool::new("cp", Role::ControlPlane), Pool::new("w", Role::Worker)];
        ClusterSpec { name: "prod".into(), pools, ..ClusterSpec::default() }
    }

    fn named(text: &str) -> Result<ClusterSpec, String> {
        let mut spec = spec();
        name_in(&mut spec, read(text)?, false)?;
        Ok(spec)
    }

    #[test]
    fn csv_and_json_say_the_same() {
        let csv = "# rack 7\nName, Pool, MAC, Address\nn1, cp, 52-54-00-00-00-01, 192.0.2.11\nn2,,52:54:00:00:00:02 52:54:00:00:00:03,\n";
        let json = r#"[{"name":"n1","pool":"cp","mac":"52:54:00:00:00:01","address":"192.0.2.11"},
            {"name":"n2","mac":["52:54:00:00:00:02","52:54:00:00:00:03"]}]"#;
        let spec = named(csv).unwrap();
        assert_eq!(spec, named(json).unwrap());
        assert_eq!(spec.pools[0].nodes[0].address, "192.0.2.11");
        assert_eq!(spec.pools[1].nodes[0].selector.macs.len(), 2, "the only pool of workers");
    }

    #[test]
    fn a_file_from_a_spreadsheet_says_the_same() {
        let plain = named("name,mac\nn1,52:54:00:ab:00:01\n").unwrap();
        for text in [
            "\u{feff}Name;MAC\r\nn1;52-54-00-AB-00-01\r\n;\r\n",
            "sep=;\r\nname;mac\r\nn1;5254.00AB.0001\r\n",
            "# rack 7, row c\nname\tmac\nn1\t525400ab0001\n",
        ] {
            assert_eq!(named(text).as_ref(), Ok(&plain), "{text}");
        }
    }

    #[test]
    fn a_listed_machine_gets_another_name_only_if_that_is_asked_for() {
        let mut spec = named("name,serial\nn1,S1\n").unwrap();
        let rows = || read("name,serial\nn9,S1\n").unwrap();
        assert!(name_in(&mut spec, rows(), false).unwrap_err().contains("listed as n1; --rename"));
        name_in(&mut spec, rows(), true).unwrap();
        assert_eq!(spec, named("name,serial\nn9,S1\n").unwrap());
    }

    #[test]
    fn a_row_that_makes_no_sense_is_named() {
        for (text, why) in [
            ("name,mac\n", "no machine"),
            ("name,mac\n,52:54:00:00:00:01\n", "line 2: it has no name"),
            ("name,mac\nn1,\n", "which machine n1 is"),
            ("name,rack,mac\nn1,7,52:54:00:00:00:01\n", "KEY=VALUE"),
            ("name,pool,mac\nn1,gpu,52:54:00:00:00:01\n", "no pool \"gpu\"; there are cp, w"),
            ("name,mac\nn1\n", "line"),
            ("name,serial\nn1,S1\nn1,S2\n", "line 3: the name n1 is in line 2"),
            ("name,mac\nn1,52:54:00:00:00:01\nn2,52-54-00-00-00-01\n", "line 3: n2 has the marks of n1 in line 2"),
            ("name,serial,Serial\nn1,S1,S2\n", "two columns"),
            ("n1,52:54:00:00:00:01\n", "must name the columns"),
            ("[{\"name\": \"N 1\"}]", "entry 1"),
        ] {
            let said = named(text).unwrap_err();
            assert!(said.contains(why), "{text}: {said}");
        }
    }

    #[test]
    fn a_machine_that_is_named_already_stays_in_its_pool_and_gets_what_is_new() {
        let mut spec = named("name,pool,mac\nn1,cp,52:54:00:00:00:01\n").unwrap();
        name_in(&mut spec, read("name,serial\nn1,S1\n").unwrap(), false).unwrap();
        assert_eq!(spec.pools[0].nodes.len(), 1);
        assert_eq!((spec.pools[0].nodes[0].selector.serial.as_str(), spec.pools[1].nodes.len()), ("S1", 0));
        assert!(
            name_in(&mut spec, read("name,pool,serial\nn1,w,S1\n").unwrap(), false)
                .unwrap_err()
                .contains("not in \"w\"")
        );
    }
}
