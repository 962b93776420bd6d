//! Reads machine inventories: one row per machine, with its intended node name and pool.
//!
//! The file may come from another tool. `formats` parses it into records, `columns` maps keys to
//! their meaning, `values` parses the cells, and `reader` builds the rows.

mod bmc;
mod columns;
#[cfg(test)]
mod format_tests;
mod formats;
mod reader;
mod values;

use std::collections::BTreeSet;

use muster_model::{ClusterSpec, NamedNode, NodeName, Pool, Role};

pub use bmc::bmcs;
pub use formats::decode;

/// Maximum inventory size in bytes. MAAS prints about 50 KiB per machine.
pub(crate) const BYTES_MAX: u64 = 64 << 20;

/// Suffixes that identify a role or group name in a third-party inventory as control-plane.
/// Non-alphanumeric characters in the name are ignored.
const CONTROL_PLANE: [&str; 4] = ["controlplane", "controlplanes", "master", "masters"];

/// The machines listed in an inventory file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inventory {
    rows: Vec<Row>,
    /// Notes on how the columns of a third-party file were interpreted, and which were ignored.
    pub notes: Vec<String>,
}

/// One machine of an inventory.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Row {
    /// The row's line or entry in the file, for error messages.
    location: String,
    /// The name of the machine's pool. If it is empty, the pool is chosen from `roles`. If both are
    /// empty, the machine joins the cluster's only worker pool.
    pool: String,
    /// The roles or groups that a third-party inventory, such as Ansible's, assigns to the machine.
    roles: Vec<String>,
    node: NamedNode,
}

/// Parses an inventory from a table with a header, JSON, YAML, or an Ansible inventory.
///
/// # Errors
/// Returns a message if the file is malformed or empty, or if a row is invalid or a duplicate. The
/// message names the row.
pub fn read(text: &str) -> Result<Inventory, String> {
    let records = formats::records(text)?;
    let mut reader = reader::Reader::new(&records);
    let rows = reader.rows(&records)?;
    rows.iter()
        .enumerate()
        .try_for_each(|(at, row)| rows.iter().take(at).try_for_each(|earlier| row.check(earlier)))?;
    if rows.is_empty() {
        Err("the inventory lists no machines".to_owned())
    } else {
        Ok(Inventory { rows, notes: reader.notes() })
    }
}

impl Row {
    /// Rejects this row if it has the same node name or hardware identifiers as the row `earlier`,
    /// because one would overwrite the other.
    fn check(&self, earlier: &Self) -> Result<(), String> {
        let (Self { location, node, .. }, first) = (self, &earlier.location);
        if node.name == earlier.node.name {
            Err(format!("{location}: the name {} is also used in {first}; node names must be unique", node.name))
        } else if node.selector.is_same_machine(&earlier.node.selector) {
            Err(format!(
                "{location}: {} has the same hardware identifiers as {} in {first}",
                node.name, earlier.node.name
            ))
        } else {
            Ok(())
        }
    }
}

/// Chooses a pool for a machine based on its `roles` in a third-party inventory. Prefers a pool
/// named after one of the roles. Otherwise, chooses the cluster's control-plane or worker pool,
/// provided that there is only one of that type.
fn pool_for<'a>(spec: &'a ClusterSpec, roles: &[String]) -> Option<&'a Pool> {
    // `type=cp` is a Tinkerbell label.
    let roles = roles.iter().flat_map(|roles| roles.split([',', '|'])).map(|role| role.trim_start_matches("type="));
    let roles: Vec<String> = roles.map(columns::normalise_key).collect();
    let is_control = |role: &String| role == "cp" || CONTROL_PLANE.iter().any(|end| role.ends_with(end));
    let is_control = roles.iter().any(is_control);
    let mut named = spec.pools.iter().filter(|pool| roles.contains(&columns::normalise_key(&pool.name)));
    let role = if is_control { Role::ControlPlane } else { Role::Worker };
    let mut of_role = spec.pools.iter().filter(|pool| pool.role == role);
    let only = of_role.next().filter(|_| of_role.next().is_none());
    named.find(|pool| !is_control || pool.role == role).or(only)
}

/// Adds the inventory's machines to the node lists of the pools in `spec`. Updates any existing
/// node with the same name, which keeps its other labels. If `rename` is set, replaces any node that has the same hardware
/// identifiers but a different name.
///
/// # Errors
/// Returns a message that names the offending row if:
/// - its pool is unknown,
/// - its node is already listed in another pool, or
/// - it would rename a node and `rename` is not set.
pub fn add_named_nodes(spec: &mut ClusterSpec, inventory: Inventory, rename: bool) -> Result<(), String> {
    let rows = inventory.rows;
    let new: BTreeSet<&NodeName> = rows.iter().map(|row| &row.node.name).collect();
    let mut renamed = BTreeSet::new();
    for (_, old) in spec.named_nodes().filter(|(_, old)| !new.contains(&old.name)) {
        let Some(row) = rows.iter().find(|row| row.node.selector.is_same_machine(&old.selector)) else { continue };
        if !rename {
            let (location, name) = (&row.location, &row.node.name);
            return Err(format!(
                "{location}: the machine for {name} is already listed as {}; --rename replaces that entry",
                old.name
            ));
        }
        renamed.insert(old.name.clone());
    }
    spec.pools.iter_mut().for_each(|pool| pool.nodes.retain(|node| !renamed.contains(&node.name)));
    let names = |spec: &ClusterSpec| spec.pools.iter().map(|pool| pool.name.clone()).collect::<Vec<_>>().join(", ");
    for Row { location, pool, roles, node } in rows {
        let named = spec.named_node(&node.name).map(|(pool, _)| pool.name.clone());
        if let Some(other) = named.as_ref().filter(|other| !pool.is_empty() && **other != pool) {
            return Err(format!(
                "{location}: {} is listed in pool {other:?} of the cluster, not in {pool:?}",
                node.name
            ));
        }
        let by_role = pool_for(spec, &roles).map(|pool| pool.name.clone());
        let wanted = Some(pool).filter(|pool| !pool.is_empty()).or(named).or(by_role);
        let wanted = wanted.ok_or_else(|| {
            format!("{location}: no pool specified: add a column \"pool\"; the pools are {}", names(spec))
        })?;
        let all = names(spec);
        let pool = spec.pools.iter_mut().find(|pool| pool.name == wanted);
        let pool =
            pool.ok_or_else(|| format!("{location}: the cluster has no pool {wanted:?}; the pools are {all}"))?;
        match pool.nodes.iter_mut().find(|known| known.name == node.name) {
            Some(known) => {
                (known.address, known.provider_id, known.selector) = (node.address, node.provider_id, node.selector);
                known.labels.extend(node.labels);
                if !node.disk.serial.is_empty() {
                    known.disk = node.disk;
                }
            }
            None => pool.nodes.push(node),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spec() -> ClusterSpec {
        let pools = vec![Pool::new("cp", Role::ControlPlane), Pool::new("w", Role::Worker)];
        ClusterSpec { name: "prod".into(), pools, ..ClusterSpec::default() }
    }

    pub(super) fn named(text: &str) -> Result<ClusterSpec, String> {
        let mut spec = spec();
        add_named_nodes(&mut spec, read(text)?, false)?;
        Ok(spec)
    }

    #[test]
    fn csv_and_json_inventories_are_equivalent() {
        let csv = "# rack 7\nName, Pool, MAC, Address\nn1, cp, 52-54-00-00-00-01, 192.0.2.11\nn2,,52:54:00:00:00:02 52:54:00:00:00:03,\n";
        let json = r#"[{"name":"n1","pool":"cp","mac":"52:54:00:00:00:01","address":"192.0.2.11"},
            {"name":"n2","mac":["52:54:00:00:00:02","52:54:00:00:00:03"]}]"#;
        let spec = named(csv).unwrap();
        assert_eq!(spec, named(json).unwrap());
        assert_eq!(spec.pools[0].nodes[0].address, "192.0.2.11");
        assert_eq!(spec.pools[1].nodes[0].selector.macs.len(), 2, "the only pool of workers");
    }

    #[test]
    fn location_and_label_columns_become_node_labels() {
        let mut spec = named("name,serial,Rack,zone,nodeLabel.example.com/GPU\nn1,S1,Row 2 / A7,0,h100\n").unwrap();
        add_named_nodes(&mut spec, read("name,serial,zone,rack\nn1,S1,east,\n").unwrap(), false).unwrap();
        assert_eq!(
            serde_json::json!(spec.pools[1].nodes[0].labels),
            serde_json::json!({ "rack": "Row-2-A7", "topology.kubernetes.io/zone": "east", "example.com/GPU": "h100" })
        );
    }

    #[test]
    fn disk_column_becomes_the_nodes_disk_selector_which_a_later_import_keeps() {
        let mut spec = named("name,serial,diskSerial\nn1,S1,\"D1,D2\"\nn2,S2,\n").unwrap();
        add_named_nodes(&mut spec, read("name,serial\nn1,S1\n").unwrap(), false).unwrap();
        spec.pools[1].install.disk.serial = "of-pool".into();
        assert_eq!(["n1", "n2"].map(|name| spec.pools[1].disk_of(name).serial.as_str()), ["D1,D2", "of-pool"]);
    }

    #[test]
    fn spreadsheet_exports_parse_like_plain_csv() {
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
    fn import_renames_an_existing_machine_only_if_the_rename_flag_is_given() {
        let mut spec = named("name,serial\nn1,S1\n").unwrap();
        let rows = || read("name,serial\nn9,S1\n").unwrap();
        assert!(add_named_nodes(&mut spec, rows(), false).unwrap_err().contains("listed as n1; --rename"));
        add_named_nodes(&mut spec, rows(), true).unwrap();
        assert_eq!(spec, named("name,serial\nn9,S1\n").unwrap());
    }

    #[test]
    fn error_for_an_invalid_row_names_the_row_and_the_problem() {
        for (text, why) in [
            ("name,mac\n", "no machine"),
            ("name,mac\n,52:54:00:00:00:01\n", "line 2: missing node name"),
            ("name,mac\nn1,\n", "no hardware identifier for n1"),
            ("name,row\nn1,7\n", "rename it accordingly: row"),
            ("name,serial,nodeLabel.gpu\nn1,S1,a b\n", "line 2: column nodeLabel.gpu: "),
            ("name,pool,mac\nn1,gpu,52:54:00:00:00:01\n", "no pool \"gpu\"; the pools are cp, w"),
            ("name,mac\nn1\n", "line"),
            ("name,serial\nn1,S1\nn1,S2\n", "line 3: the name n1 is also used in line 2"),
            (
                "name,mac\nn1,52:54:00:00:00:01\nn2,52-54-00-00-00-01\n",
                "line 3: n2 has the same hardware identifiers as n1 in line 2",
            ),
            (
                "name,uuid\nn1,00112233-4455-6677-8899-aabbccddeeff\nn2,33221100-5544-7766-8899-aabbccddeeff\n",
                "n2 has the same hardware identifiers as n1",
            ),
            ("name,serial,Serial\nn1,S1,S2\n", "two columns"),
            ("n1,52:54:00:00:00:01\n", "must name the columns"),
            ("[{\"name\": \"N 1\"}]", "entry 1"),
        ] {
            let message = named(text).unwrap_err();
            assert!(message.contains(why), "{text}: {message}");
        }
    }

    #[test]
    fn importing_a_node_again_updates_it_without_moving_it_to_another_pool() {
        let mut spec = named("name,pool,mac\nn1,cp,52:54:00:00:00:01\n").unwrap();
        add_named_nodes(&mut spec, read("name,serial\nn1,S1\n").unwrap(), false).unwrap();
        assert_eq!(spec.pools[0].nodes.len(), 1);
        assert_eq!((spec.pools[0].nodes[0].selector.serial.as_str(), spec.pools[1].nodes.len()), ("S1", 0));
        assert!(
            add_named_nodes(&mut spec, read("name,pool,serial\nn1,w,S1\n").unwrap(), false)
                .unwrap_err()
                .contains("not in \"w\"")
        );
    }
}
