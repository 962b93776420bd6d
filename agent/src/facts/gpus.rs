//! Counts the machine's GPUs from the PCI devices in sysfs, so that no driver is needed.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use muster_model::facts::LIST_MAX;

/// The PCI vendor IDs of GPUs. Most other display controllers belong to a BMC or a hypervisor.
const VENDORS: [(&str, &str); 3] = [("0x10de", "nvidia"), ("0x1002", "amd"), ("0x8086", "intel")];
/// The PCI base classes of display controllers and processing accelerators.
const CLASSES: [&str; 2] = ["0x03", "0x12"];

/// Returns the number of GPUs of each model in the system whose `/sys` is under `root`.
pub(super) fn read(root: &Path) -> BTreeMap<String, u32> {
    let devices = fs::read_dir(root.join("sys/bus/pci/devices")).into_iter().flatten().flatten();
    let mut gpus = BTreeMap::new();
    for model in devices.filter_map(|device| model(&device.path())) {
        *gpus.entry(model).or_default() += 1;
    }
    gpus.into_iter().take(LIST_MAX).collect()
}

fn model(device: &Path) -> Option<String> {
    let attribute = |name| fs::read_to_string(device.join(name)).ok();
    let (class, vendor) = (attribute("class")?, attribute("vendor")?);
    let (_, vendor) = VENDORS.iter().find(|(id, _)| *id == vendor.trim())?;
    // A virtual function is a share of a GPU that is already counted.
    let is_gpu = CLASSES.iter().any(|it| class.starts_with(it)) && device.join("physfn").symlink_metadata().is_err();
    Some(format!("{vendor}:{}", attribute("device").filter(|_| is_gpu)?.trim().trim_start_matches("0x")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gpus_are_counted_without_their_audio_and_virtual_functions_and_without_the_bmc() {
        let root = tempfile::tempdir().unwrap();
        let devices = [
            "class=0x030200 vendor=0x10de device=0x2330",
            "class=0x030200 vendor=0x10de device=0x2330",
            "class=0x030200 vendor=0x10de device=0x2330 physfn=",
            "class=0x040300 vendor=0x10de device=0x22ba",
            "class=0x120000 vendor=0x1002 device=0x74a1",
            "class=0x030000 vendor=0x1a03 device=0x2000",
            "class=0x020000 vendor=0x8086 device=0x159b",
        ];
        for (slot, attributes) in devices.iter().enumerate() {
            let device = root.path().join(format!("sys/bus/pci/devices/0000:0{slot}:00.0"));
            fs::create_dir_all(&device).unwrap();
            for (name, value) in attributes.split(' ').filter_map(|it| it.split_once('=')) {
                fs::write(device.join(name), format!("{value}\n")).unwrap();
            }
        }
        assert_eq!(read(root.path()), [("amd:74a1".to_owned(), 1), ("nvidia:2330".to_owned(), 2)].into());
    }
}
