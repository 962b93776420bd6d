//! Parses names, MAC addresses and IP addresses in the formats used by other tools, switches and
//! spreadsheets.

use std::net::IpAddr;

use muster_model::NodeName;
use muster_model::facts::is_placeholder;

/// Strips the quoting that stops a spreadsheet from treating a cell as a number, as in `="0012"`.
pub(super) fn unquote(cell: &str) -> &str {
    let cell = cell.trim();
    cell.strip_prefix("=\"").unwrap_or(cell).trim_matches(['"', '\'']).trim()
}

/// Parses a node name, lower-casing it as the kubelet does with a hostname.
pub(super) fn name(cell: &str) -> Result<NodeName, String> {
    if cell.parse::<IpAddr>().is_ok() {
        return Err(format!("{cell} is an IP address; a node needs a name, such as worker-17"));
    }
    if cell.contains('[') && cell.contains(':') {
        return Err("a range of hosts must be written out, as `ansible-inventory -i FILE --list` does".to_owned());
    }
    NodeName::parse(&cell.trim_end_matches('.').to_ascii_lowercase())
}

/// Converts the name of a rack, zone or region into the value of a label: `Row 2 / A7` becomes `Row-2-A7`.
pub(super) fn location(cell: &str) -> String {
    let words = cell.split(|it: char| !it.is_alphanumeric() && !"-_.".contains(it));
    let words = words.map(|word| word.trim_matches(['-', '_', '.'])).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join("-")
}

/// Rejects a cell in scientific notation, such as `5.254E+11`, which results when a spreadsheet
/// converts a long string of digits to a number.
pub(super) fn check_intact(cell: &str) -> Result<(), String> {
    if cell.to_ascii_lowercase().contains("e+") && cell.replace(',', ".").parse::<f64>().is_ok() {
        return Err(format!(
            "a spreadsheet converted the value to the number {cell}: format the column as text, and enter it again"
        ));
    }
    Ok(())
}

/// Splits a cell that contains several values.
fn parts(cell: &str) -> impl Iterator<Item = &str> {
    cell.split(|it: char| it.is_whitespace() || ",;|[]\"'".contains(it)).filter(|part| !part.is_empty())
}

/// Parses a cell's MAC addresses and normalises them to colon notation.
pub(super) fn macs(cell: &str) -> Result<Vec<String>, String> {
    check_intact(cell)?;
    let wrong = |part: &str| format!("{part:?} is not a MAC address; use the format 52:54:00:12:34:56");
    let all = match mac(cell) {
        Some(only) => vec![only],
        None => parts(cell).map(|part| mac(part).ok_or_else(|| wrong(part))).collect::<Result<_, _>>()?,
    };
    Ok(all.into_iter().filter(|mac| !is_placeholder(mac)).collect())
}

fn mac(text: &str) -> Option<String> {
    let groups: Vec<&str> = text.trim_start_matches("0x").split([':', '-', '.', ' ']).collect();
    let digits: String = match groups.as_slice() {
        // PXELINUX prefixes the address with the hardware type.
        ["01", six @ ..] if six.len() == 6 => six.concat(),
        // BSD omits leading zeros.
        all if [6, 8, 20].contains(&all.len()) && all.iter().all(|it| (1..=2).contains(&it.len())) => {
            all.iter().map(|group| format!("{group:0>2}")).collect()
        }
        all if all.iter().all(|group| group.len() == all[0].len() && group.len() % 2 == 0) => all.concat(),
        _ => return None,
    };
    let octets = hex::decode(digits).ok().filter(|octets| [6, 8, 20].contains(&octets.len()))?;
    Some(octets.iter().map(|octet| format!("{octet:02x}")).collect::<Vec<_>>().join(":"))
}

/// Parses a cell's IP addresses, dropping any prefix length.
pub(super) fn addresses(cell: &str) -> Result<Vec<IpAddr>, String> {
    let address = |part: &str| {
        let wrong = |_| format!("{part:?} is not an IP address; use the format 192.0.2.11");
        part.split('/').next().unwrap_or_default().parse().map_err(wrong)
    };
    parts(cell).filter(|part| !part.eq_ignore_ascii_case("dhcp")).map(address).collect()
}
