//! Converts records into inventory rows and tracks which columns were used.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use muster_model::facts::is_placeholder;
use muster_model::install::disk::DiskSelector;
use muster_model::names::{is_label_key, is_label_value};
use muster_model::{NamedNode, Selector};

use super::columns::{self, ColumnKind, format_column_names, normalise_key};
use super::formats::Record;
use super::{Row, values};

/// Keys that are specific to Ironic or Foreman files. In such a file, `uuid` is a database ID and
/// not the machine's firmware UUID.
const RECORD_UUID_KEYS: [&str; 6] =
    ["driver", "pmtype", "provisionstate", "provisioningstate", "instanceuuid", "computeresourceid"];
/// Keys that are typical of a NetBox export of network interfaces.
const INTERFACE_KEYS: [&str; 4] = ["enabled", "mtu", "mgmtonly", "managementonly"];

/// Reads the records of one file.
pub(super) struct Reader<'a> {
    /// All keys of the file.
    keys: BTreeSet<&'a str>,
    /// The keys that were used, each with the attribute that it was read as.
    used: BTreeMap<&'a str, &'static str>,
    /// Whether the file has only Muster's native columns.
    is_native: bool,
    /// Whether the file has a MAC address, serial number or UUID column.
    has_identifiers: bool,
    /// Whether the records are network interfaces, with several per machine.
    lists_interfaces: bool,
    has_own_uuid: bool,
}

impl<'a> Reader<'a> {
    pub(super) fn new(records: &'a [Record]) -> Self {
        let keys: BTreeSet<&str> = records.iter().flat_map(|it| &it.cells).map(|(key, _)| key.as_str()).collect();
        let has = |names: &[&str]| keys.iter().any(|key| names.contains(&normalise_key(key).as_str()));
        let mut reader = Self {
            is_native: has(&["name"])
                && keys.iter().all(|key| columns::is_native_column(key) || super::bmc::is_bmc_column(key)),
            has_identifiers: false,
            lists_interfaces: has(&["device", "devicename"]) && has(&["name"]) && has(&INTERFACE_KEYS),
            has_own_uuid: has(&RECORD_UUID_KEYS),
            used: BTreeMap::new(),
            keys,
        };
        let is_identifier =
            |key: &&str| matches!(reader.column_kind(key), Some((ColumnKind::Mac | ColumnKind::Identifier(_), _)));
        reader.has_identifiers = reader.keys.iter().any(is_identifier);
        reader
    }

    fn column_kind(&self, key: &str) -> Option<(ColumnKind, usize)> {
        let is = |name: &str| key.eq_ignore_ascii_case(name);
        columns::column_kind(key)
            .filter(|_| !((self.has_own_uuid && is("uuid")) || (self.lists_interfaces && is("name"))))
    }

    /// Builds one row per machine.
    pub(super) fn rows(&mut self, records: &'a [Record]) -> Result<Vec<Row>, String> {
        let mut rows: Vec<Row> = Vec::new();
        for record in records {
            let mut cells = Cells::new();
            for (key, value) in &record.cells {
                let (Some((column_kind, rank)), value) = (self.column_kind(key), values::unquote(value)) else {
                    continue;
                };
                let is_word =
                    matches!(column_kind, ColumnKind::Name | ColumnKind::Pool | ColumnKind::Role | ColumnKind::Label)
                        || matches!(column_kind, ColumnKind::Location(_) | ColumnKind::NodeLabel);
                if !value.is_empty() && (is_word || !is_placeholder(value)) {
                    cells.entry(column_kind).or_default().push((rank, key, value));
                }
            }
            if self.lists_interfaces && (!cells.contains_key(&ColumnKind::Mac) || is_bmc_interface(record)) {
                continue;
            }
            let row = self.row(record, &cells).map_err(|problem| format!("{}: {problem}", record.location))?;
            match rows.iter_mut().find(|known| self.lists_interfaces && known.node.name == row.node.name) {
                Some(known) => known.node.selector.macs.extend(row.node.selector.macs),
                None => rows.push(row),
            }
        }
        Ok(rows)
    }

    /// Parses a record's cells of one [`ColumnKind`] with `parse`, and marks their columns as used.
    /// If several columns are of that kind, only those with the highest precedence are read.
    fn take<T>(
        &mut self,
        cells: &Cells<'a>,
        (column_kind, word): (ColumnKind, &'static str),
        parse: impl Fn(&str) -> Result<T, String>,
    ) -> Result<Vec<T>, String> {
        let all = cells.get(&column_kind).map(Vec::as_slice).unwrap_or_default();
        let best = all.iter().map(|(rank, ..)| *rank).min();
        let one = |&(_, key, value): &(usize, &'a str, &'a str)| {
            self.used.insert(key, word);
            parse(value).map_err(|problem| format!("column {key}: {problem}"))
        };
        all.iter().filter(|(rank, ..)| Some(*rank) == best).map(one).collect()
    }

    fn row(&mut self, record: &'a Record, cells: &Cells<'a>) -> Result<Row, String> {
        let text = |value: &str| Ok(value.to_owned());
        let name = self.take(cells, (ColumnKind::Name, "name"), values::name)?.into_iter().next();
        let name = name.ok_or_else(|| format!("missing node name{}", self.hint("to \"name\"")))?;
        let selector = Selector::from_terms(&self.terms(cells)?)?;
        if selector.is_empty() {
            return Err(format!(
                "no hardware identifier for {name}: give its mac, serial or uuid{}",
                self.hint("accordingly")
            ));
        }
        let mut addresses = self.take(cells, (ColumnKind::Address, "address"), values::addresses)?.concat();
        addresses.dedup();
        // One address per family means dual stack. With more, a third-party file does not indicate
        // which is the node's address.
        let v4 = addresses.iter().filter(|address| address.is_ipv4()).count();
        if !self.is_native && (v4 > 1 || addresses.len() - v4 > 1) {
            addresses.clear();
        }
        let address = addresses.iter().map(IpAddr::to_string).collect::<Vec<_>>().join(",");
        let provider_id = self.take(cells, (ColumnKind::ProviderId, "providerID"), text)?.pop().unwrap_or_default();
        let serials = self.take(cells, (ColumnKind::DiskSerial, "diskSerial"), |cell| {
            values::check_intact(cell).map(|()| cell.to_owned())
        })?;
        let disk = Box::new(DiskSelector { serial: serials.join(","), ..DiskSelector::default() });
        Ok(Row {
            location: record.location.clone(),
            pool: self.take(cells, (ColumnKind::Pool, "pool"), text)?.pop().unwrap_or_default(),
            roles: self.take(cells, (ColumnKind::Role, "role"), text)?,
            node: NamedNode {
                address,
                provider_id,
                selector,
                disk,
                labels: self.labels(cells)?,
                ..NamedNode::new(name)
            },
        })
    }

    /// Returns the Node labels in `cells`.
    fn labels(&mut self, cells: &Cells<'a>) -> Result<BTreeMap<String, String>, String> {
        let mut labels = BTreeMap::new();
        for (column_kind, all) in cells {
            match *column_kind {
                ColumnKind::Location(key) => {
                    let value = self.take(cells, (*column_kind, key), |cell| Ok(values::location(cell)))?.pop();
                    labels.extend(value.filter(|it| !it.is_empty()).map(|value| (key.to_owned(), value)));
                }
                ColumnKind::NodeLabel => {
                    for (_, column, value) in all {
                        let key = column.get(columns::NODE_LABEL.len()..).unwrap_or_default();
                        if !is_label_key(key) || !is_label_value(value) {
                            return Err(format!("column {column}: {key:?}: {value:?} is not a valid Kubernetes label"));
                        }
                        self.used.insert(column, "Node label");
                        labels.insert(key.to_owned(), (*value).to_owned());
                    }
                }
                _ => {}
            }
        }
        Ok(labels)
    }

    /// Builds the `KEY=VALUE` terms of a selector that identifies the machine described by `cells`.
    fn terms(&mut self, cells: &Cells<'a>) -> Result<Vec<String>, String> {
        let macs: BTreeSet<String> =
            self.take(cells, (ColumnKind::Mac, "mac"), values::macs)?.into_iter().flatten().collect();
        let mut terms: Vec<String> = macs.iter().map(|mac| format!("mac={mac}")).collect();
        let takes_details = self.is_native || !self.has_identifiers;
        for (column_kind, all) in cells {
            let key = match *column_kind {
                ColumnKind::Identifier(key) => key,
                ColumnKind::Detail(key) if self.is_native => key,
                ColumnKind::Name if takes_details => {
                    let hosts = all.iter().filter(|(_, key, _)| normalise_key(key).ends_with("hostname"));
                    terms.extend(hosts.map(|(.., host)| format!("hostname={host}")));
                    continue;
                }
                ColumnKind::Label => {
                    self.used.extend(all.iter().map(|(_, key, _)| (*key, "label")));
                    terms.extend(all.iter().map(|(_, key, value)| format!("{}={value}", key.to_ascii_lowercase())));
                    continue;
                }
                _ => continue,
            };
            let term = |value: &str| values::check_intact(value).map(|()| format!("{key}={value}"));
            terms.extend(self.take(cells, (*column_kind, key), term)?);
        }
        Ok(terms)
    }

    /// Returns the unused columns. Nested keys are reported by their outermost component.
    fn unread(&self) -> BTreeSet<&'a str> {
        let top = |key: &&'a str| key.split('.').next().unwrap_or_default();
        let used: BTreeSet<&str> = self.used.keys().map(top).collect();
        self.keys.iter().map(top).filter(|key| !used.contains(key)).collect()
    }

    /// Returns a hint for an error about a missing value. The hint lists the unrecognised columns
    /// and suggests renaming one. `called` is the text that follows "rename it", such as `to
    /// "name"`.
    fn hint(&self, called: &str) -> String {
        let unknown: Vec<&str> = self.unread().into_iter().filter(|key| self.column_kind(key).is_none()).collect();
        if unknown.is_empty() {
            return String::new();
        }
        format!(". If one of these columns contains it, rename it {called}: {}", format_column_names(unknown))
    }

    /// Returns notes for the user on how a third-party file was interpreted.
    pub(super) fn notes(&self) -> Vec<String> {
        if self.is_native {
            return Vec::new();
        }
        let read: Vec<String> = self.used.iter().map(|(key, word)| format!("{key} as {word}")).collect();
        let unread = Some(self.unread()).filter(|unread| !unread.is_empty());
        let by_name = "the inventory has no MAC addresses, serial numbers or UUIDs: machines are identified by their host \
             names alone";
        let mut notes = vec![format!("read: {}", read.join(", "))];
        notes.extend(unread.map(|unread| format!("not read: {}", format_column_names(unread))));
        notes.extend((!self.has_identifiers).then(|| by_name.to_owned()));
        notes
    }
}

/// A record's non-empty cells, grouped by column kind. Each cell is (rank, column name, value),
/// where a lower rank takes precedence.
type Cells<'a> = BTreeMap<ColumnKind, Vec<(usize, &'a str, &'a str)>>;

/// Checks whether a NetBox interface belongs to the BMC.
fn is_bmc_interface(record: &Record) -> bool {
    record.cells.iter().any(|(key, value)| match normalise_key(key).as_str() {
        "name" => columns::refers_to_other_device(value),
        "mgmtonly" | "managementonly" => value.eq_ignore_ascii_case("true"),
        _ => false,
    })
}
