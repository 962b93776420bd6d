//! Reads credentials that a hypervisor passes in the SMBIOS table, as OEM strings of the form
//! `io.systemd.credential:NAME=VALUE` (SMBIOS type 11, smbios-type-11(7)). systemd 252 and later
//! passes these credentials to services. With older versions, the agent reads the table itself.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The prefix of Muster's credentials.
const PREFIX: &str = "io.systemd.credential:muster.";
/// The SMBIOS structure types for OEM strings and for the end of the table.
const OEM_STRINGS: u8 = 11;
const END: u8 = 127;

/// Returns the `muster.*` credentials in the SMBIOS `table`, keyed by name without the prefix.
///
/// The table is normally `/sys/firmware/dmi/tables/DMI`, which only root can read. Returns an empty
/// map if it cannot be read. A truncated table is parsed up to its last complete structure.
pub fn credentials(table: &Path) -> BTreeMap<String, String> {
    let table = fs::read(table).unwrap_or_default();
    let (mut rest, mut found) = (table.as_slice(), BTreeMap::new());
    while let Some((kind, strings, next)) = structure(rest).filter(|(kind, ..)| *kind != END) {
        if kind == OEM_STRINGS {
            let texts = strings.split(|byte| *byte == 0).filter_map(|text| std::str::from_utf8(text).ok());
            let pairs = texts.filter_map(|text| text.strip_prefix(PREFIX)?.split_once('='));
            found.extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
        }
        rest = next;
    }
    found
}

/// Parses one SMBIOS structure and returns its type, its strings and the rest of the table
/// (DSP0134, 6.1). A structure consists of a formatted area whose length is in its second byte,
/// zero-terminated strings, and a final zero.
fn structure(table: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (kind, length) = (*table.first()?, usize::from(*table.get(1)?));
    let strings = table.get(length.max(4)..)?;
    let end = strings.windows(2).position(|pair| pair == [0, 0])?;
    Some((kind, &strings[..end], &strings[end + 2..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a table with one unrelated structure, the given OEM strings and the end marker.
    fn mk_table(strings: &[&str]) -> Vec<u8> {
        let mut table = vec![1, 6, 1, 0, 1, 2];
        table.extend(b"QEMU\0\0");
        table.extend([11, 5, 0, 0, u8::try_from(strings.len()).unwrap()]);
        strings.iter().for_each(|text| table.extend(text.bytes().chain([0])));
        table.extend([0, 127, 4, 1, 0, 0, 0]);
        table
    }

    fn read(table: &[u8]) -> BTreeMap<String, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), table).unwrap();
        credentials(file.path())
    }

    #[test]
    fn credentials_are_read_from_smbios_oem_strings() {
        let table = mk_table(&[
            "$HUA0464",
            "io.systemd.credential:muster.server=10.0.0.5:9443",
            "io.systemd.credential:muster.ca=sha256:ab",
            "io.systemd.credential:passwd.plaintext-password.root=x",
        ]);
        let found = read(&table);
        assert_eq!(found.keys().collect::<Vec<_>>(), ["ca", "server"]);
        assert_eq!(found["server"], "10.0.0.5:9443");
    }

    #[test]
    fn truncated_smbios_table_is_parsed_up_to_its_last_complete_structure() {
        assert!(credentials(Path::new("/does/not/exist")).is_empty());
        let table = mk_table(&["io.systemd.credential:muster.ca=x"]);
        let counts: Vec<usize> = (0..=table.len()).map(|end| read(&table[..end]).len()).collect();
        assert_eq!((counts[0], counts[table.len()]), (0, 1));
        assert!(counts.is_sorted(), "{counts:?}");
    }
}
