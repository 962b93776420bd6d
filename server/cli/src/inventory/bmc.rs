//! Reads the BMCs of an inventory.

use std::collections::BTreeSet;

use muster_proto::admin::v1::BindBmcRequest;

use super::columns::{ColumnKind, column_kind, normalise_key};
use super::formats::{Record, records};
use super::values;

/// The normalised names of the columns with a BMC's address: Muster's, then those of Metal3 and NetBox.
const ADDRESS: [&str; 6] = ["bmc", "bmcaddress", "bmcurl", "specbmcaddress", "oobipaddress", "oobip"];

/// Checks whether only `muster node bmc import` reads the column.
pub(super) fn is_bmc_column(key: &str) -> bool {
    ["bmc", "bmccertificate", "bmcusername", "bmcpassword"].contains(&normalise_key(key).as_str())
}

fn cell<'a>(record: &'a Record, column: &str) -> Option<&'a str> {
    let cells = record.cells.iter().filter(|(key, value)| normalise_key(key) == column && !value.is_empty());
    cells.map(|(_, value)| value.as_str()).next()
}

/// Returns a request for each row that has a BMC.
///
/// # Errors
/// Returns a message if the file is malformed or has no BMC, or if a row's name is missing or repeated.
pub fn bmcs(text: &str) -> Result<Vec<BindBmcRequest>, String> {
    let (mut all, mut names) = (Vec::new(), BTreeSet::new());
    for record in records(text)? {
        let Some(address) = ADDRESS.iter().find_map(|column| cell(&record, column)) else { continue };
        let ranked = record.cells.iter().filter(|(_, value)| !value.is_empty()).filter_map(|(key, value)| {
            column_kind(key).filter(|(kind, _)| *kind == ColumnKind::Name).map(|(_, rank)| (rank, value))
        });
        let name = ranked.min().ok_or_else(|| "missing node name".to_owned());
        let name = name.and_then(|(_, name)| values::name(values::unquote(name)));
        let name = name.map_err(|why| format!("{}: {why}", record.location))?.to_string();
        if !names.insert(name.clone()) {
            return Err(format!("{}: {name} is listed twice", record.location));
        }
        // NetBox appends the prefix length.
        let url = address.parse::<ipnet::IpNet>().map_or_else(|_| address.to_owned(), |it| it.addr().to_string());
        let [certificate, username, password] =
            ["bmccertificate", "bmcusername", "bmcpassword"].map(|it| cell(&record, it).unwrap_or_default().to_owned());
        all.push(BindBmcRequest { name, url, certificate, username, password, ..BindBmcRequest::default() });
    }
    if all.is_empty() { Err("no row has a BMC: add the column bmc".to_owned()) } else { Ok(all) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_with_a_bmc_are_read_from_native_and_netbox_files() {
        let read =
            |text: &str| bmcs(text).map(|all| Vec::from_iter(all.into_iter().map(|it| [it.name, it.url, it.password])));
        let native = "name,serial,bmc,bmcPassword\nw1,S1,192.0.2.7,0042\nw2,S2,,\n";
        assert_eq!(read(native).unwrap(), [["w1", "192.0.2.7", "0042"]]);
        let netbox = r#"{"results": [{"name": "w1", "oob_ip": {"address": "192.0.2.7/24"}}]}"#;
        assert_eq!(read(netbox).unwrap(), [["w1", "192.0.2.7", ""]]);
        assert!(read("name,bmc\nw1,a\nw1,b\n").unwrap_err().contains("listed twice"));
        assert!(read("name,serial\nw1,S1\n").unwrap_err().contains("no row has a BMC"));
        assert_eq!(super::super::read(native).unwrap().notes, [""; 0]);
    }
}
