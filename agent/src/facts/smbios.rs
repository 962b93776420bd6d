//! Reads hardware identifiers from SMBIOS in sysfs, or from the device tree on boards without
//! SMBIOS. Vendor placeholder values are ignored and listed separately.

use std::fs;
use std::path::Path;

use muster_model::facts::is_placeholder;

use super::{Dropped, Facts};
use crate::report;

/// The maximum length of a value, in bytes. Real values are a few dozen bytes long.
const VALUE_BYTES_MAX: usize = 256;

/// Reads the hardware identifiers from the files under `dmi`, falling back to `device_tree` for
/// each field.
pub(super) fn read(dmi: &Path, device_tree: &Path) -> Facts {
    let mut dropped = Vec::new();
    let mut field = |file: &str, properties: &[&str], name: &str| -> String {
        for path in [dmi.join(file)].into_iter().chain(properties.iter().map(|property| device_tree.join(property))) {
            let value = sanitise(&String::from_utf8_lossy(&fs::read(path).unwrap_or_default()));
            if !is_placeholder(&value) {
                return value;
            }
            if !value.is_empty() {
                dropped.push(Dropped { field: name.to_owned(), value });
            }
        }
        String::new()
    };
    let mut firmware = Facts {
        uuid: field("product_uuid", &["vm,uuid", "ibm,partition-uuid"], "uuid").to_lowercase(),
        serial: field("product_serial", &["serial-number"], "serial"),
        asset: field("chassis_asset_tag", &[], "asset"),
        manufacturer: field("sys_vendor", &[], "manufacturer"),
        product: field("product_name", &["model"], "product"),
        board_serial: field("board_serial", &[], "board-serial"),
        ..Facts::default()
    };
    firmware.dropped = dropped;
    firmware
}

fn sanitise(text: &str) -> String {
    let printable: String = text.trim().chars().filter(|c| !c.is_control()).collect();
    report::clip(printable.trim(), VALUE_BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vendor_placeholder_values_are_dropped_and_real_values_are_kept() {
        let dir = tempfile::tempdir().unwrap();
        for (file, value) in [
            ("product_uuid", "4C4C4544-0042-3510-8054-B7C04F4A5331\n"),
            ("product_serial", "To Be Filled By O.E.M.\n"),
            ("chassis_asset_tag", "   \n"),
            ("sys_vendor", "Dell Inc.\n"),
            ("product_name", "PowerEdge R640\n"),
            ("board_serial", "Default string\n"),
        ] {
            fs::write(dir.path().join(file), value).unwrap();
        }
        let firmware = read(dir.path(), dir.path());
        assert_eq!(firmware.uuid, "4c4c4544-0042-3510-8054-b7c04f4a5331");
        assert_eq!((firmware.serial.as_str(), firmware.asset.as_str()), ("", ""));
        assert_eq!((firmware.manufacturer.as_str(), firmware.product.as_str()), ("Dell Inc.", "PowerEdge R640"));
        let dropped: Vec<(&str, &str)> =
            firmware.dropped.iter().map(|d| (d.field.as_str(), d.value.as_str())).collect();
        assert_eq!(dropped, [("serial", "To Be Filled By O.E.M."), ("board-serial", "Default string")]);
    }

    #[test]
    fn known_vendor_placeholders_are_detected() {
        for value in [
            "",
            "None",
            "0",
            "00000000-0000-0000-0000-000000000000",
            "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF",
            "03000200-0400-0500-0006-000700080009",
            "0123456789",
            "Not Specified",
            "System Serial Number",
            "xxxxxxxx",
            "..........",
            "To be filled by O.E.M.",
            "OEM_Serial",
            "All Series",
            "Unset",
            "Default_String",
            "123456",
            "01010101-0101-0101-0101-010101010101",
            "A5A5A5A5-A5A5-A5A5-A5A5-A5A5A5A5A5A5",
            "(null string)",
            "$(DEFAULT_STRING)",
            "6AB5B300-538D-1014-9FB5-B0684D007B53",
        ] {
            assert!(is_placeholder(value), "{value:?}");
        }
        for value in ["7", "R640", "CZ1234567X", "4c4c4544-0042-3510-8054-b7c04f4a5331", "VMware-56 4d 0f"] {
            assert!(!is_placeholder(value), "{value:?}");
        }
    }
}
