//! Lists the machine's physical disks from sysfs, procfs and udev's database. It opens no device.

use std::fs;
use std::path::{Path, PathBuf};

use muster_model::claim::clip_to;
use muster_model::facts::{FACTS_MAX, LIST_MAX, is_placeholder};
use muster_model::install::disk::{Disk, ID_MAX};

/// The unit of the `size` attribute in bytes, whatever the disk's sector size is.
const SYSFS_SECTOR: u64 = 512;
/// The length of the header of the SCSI page that holds the serial number (SPC-4, VPD page 0x80).
const VPD_HEADER: usize = 4;
/// The prefixes of worldwide unique IDs. The kernel derives other WWIDs from the serial number.
const WWID_TYPES: [&str; 3] = ["naa.", "eui.", "uuid."];

/// Returns the physical disks of the system whose `/sys`, `/proc` and `/run` are under `root`,
/// sorted by name.
pub(crate) fn read(root: &Path) -> Vec<Disk> {
    let read_all = |path| fs::read_to_string(root.join(path)).unwrap_or_default();
    let users = read_all("proc/self/mountinfo") + &read_all("proc/swaps");
    let mut disks: Vec<Disk> = children(&root.join("sys/block")).filter_map(|dir| disk(root, &dir, &users)).collect();
    disks.sort_by(|a, b| a.name.cmp(&b.name));
    // Paths to one disk share an ID, and so do disks behind some USB bridges. Consent to wipe one
    // of them must not apply to another.
    let ids: Vec<String> = disks.iter().map(|disk| disk.id.clone()).collect();
    for disk in &mut disks {
        if ids.iter().filter(|id| **id == disk.id).count() > 1 {
            disk.id.clear();
        }
    }
    disks
}

/// Returns as many of `disks` as fit into half of the size limit of a machine's facts.
pub(crate) fn bounded(disks: Vec<Disk>) -> Vec<Disk> {
    let mut bytes = 0;
    let fits = |disk: &Disk| {
        bytes += serde_json::to_vec(disk).unwrap_or_default().len() as u64;
        bytes <= FACTS_MAX / 2
    };
    disks.into_iter().take(LIST_MAX).take_while(fits).collect()
}

/// Returns the IDs of the `disks` that hold the root file system.
pub(crate) fn root_ids(disks: &[Disk]) -> Vec<String> {
    disks.iter().filter(|disk| disk.has_root).map(|disk| disk.id.clone()).collect()
}

fn disk(root: &Path, dir: &Path, users: &str) -> Option<Disk> {
    let attribute = |name: &str| text(&fs::read(dir.join(name)).unwrap_or_default());
    let first = |names: [&str; 2]| names.into_iter().map(attribute).find(|value| !value.is_empty());
    let size = attribute("size").parse::<u64>().ok()?.checked_mul(SYSFS_SECTOR)?;
    // Virtual devices (loop, zram, dm, md) have no `device`. The paths to an NVMe namespace are
    // hidden.
    if size == 0 || !dir.join("device").exists() || attribute("hidden") == "1" {
        return None;
    }
    let of_scsi = || Some(text(fs::read(dir.join("device/vpd_pg80")).ok()?.get(VPD_HEADER..)?));
    let serial = first(["serial", "device/serial"]).or_else(of_scsi).filter(|it| !is_placeholder(it));
    let is_unique =
        |wwid: &String| WWID_TYPES.iter().any(|kind| wwid.strip_prefix(kind).is_some_and(|it| !is_placeholder(it)));
    let id = first(["wwid", "device/wwid"]).filter(is_unique).or_else(|| serial.clone()).unwrap_or_default();
    let udev = fs::read_to_string(root.join(format!("run/udev/data/b{}", attribute("dev")))).unwrap_or_default();
    let signatures = udev.lines().filter_map(|line| line.split_once('='));
    let mut signatures = signatures.filter(|(key, _)| ["E:ID_PART_TABLE_TYPE", "E:ID_FS_TYPE"].contains(key));
    let partitions: Vec<PathBuf> = children(dir).filter(|child| child.join("partition").exists()).collect();
    Some(Disk {
        // Users paste the ID into a shell, as an argument.
        id: id.trim_start_matches('-').replace(|ch: char| !ch.is_ascii_alphanumeric() && !"-_.".contains(ch), "_"),
        name: dir.file_name()?.to_str()?.to_owned(),
        size,
        model: first(["device/model", "device/name"]).unwrap_or_default(),
        serial: serial.unwrap_or_default(),
        rotational: attribute("queue/rotational") == "1",
        removable: attribute("removable") != "0",
        read_only: attribute("ro") != "0",
        in_use: is_used(dir, users) || partitions.iter().any(|partition| is_used(partition, users)),
        has_root: partitions.iter().any(|partition| has_root(partition, users)),
        signature: signatures.find(|(_, it)| !it.is_empty()).map(|(_, it)| text(it.as_bytes())).unwrap_or_default(),
    })
}

/// Checks whether another device holds the disk or partition at `dir`, or whether `users`, the
/// mount and swap tables, name it. Btrfs and swap appear only by path, and `/dev/root` only by
/// number.
fn is_used(dir: &Path, users: &str) -> bool {
    let number = fs::read_to_string(dir.join("dev")).unwrap_or_default();
    let path = format!("/dev/{}", dir.file_name().unwrap_or_default().display());
    children(&dir.join("holders")).next().is_some()
        || users.split_whitespace().any(|word| word == number.trim() || word == path)
}

/// Checks whether the partition at `dir`, or a device that holds it, is mounted at `/` according to
/// `users`.
fn has_root(dir: &Path, users: &str) -> bool {
    let root = users.lines().rfind(|line| line.split(' ').nth(4) == Some("/")).and_then(|line| line.split(' ').nth(2));
    let mut devices = children(&dir.join("holders")).chain([dir.to_owned()]);
    devices.any(|device| fs::read_to_string(device.join("dev")).is_ok_and(|number| Some(number.trim()) == root))
}

fn children(dir: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path())
}

/// Returns the printable ASCII characters of a device's attribute, without padding.
fn text(bytes: &[u8]) -> String {
    let printable: String = bytes.iter().filter(|byte| (b' '..=b'~').contains(byte)).copied().map(char::from).collect();
    clip_to(printable.trim(), ID_MAX)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::facts::Facts;

    pub(crate) fn write(path: &Path, content: &str) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    /// Adds a disk of 1 MiB to the sysfs under `root`.
    pub(crate) fn add_disk(root: &Path, name: &str, attributes: &[(&str, &str)]) {
        let defaults = [("size", "2048"), ("removable", "0"), ("ro", "0"), ("device/uevent", "")];
        for (attribute, value) in defaults.iter().chain(attributes) {
            write(&root.join("sys/block").join(name).join(attribute), &format!("{value}\n"));
        }
    }

    #[test]
    fn stable_id_is_the_wwid_or_the_serial_number_and_is_never_shared() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path();
        add_disk(root, "nvme0n1", &[("wwid", "eui.0025"), ("device/serial", "S4EW  "), ("device/model", "PM9A3  ")]);
        add_disk(root, "nvme0c0n1", &[("wwid", "eui.0025"), ("hidden", "1")]);
        add_disk(root, "sda", &[("device/wwid", "t10.ATA  QEMU"), ("device/vpd_pg80", "\0\0\0 QM 1;x")]);
        add_disk(root, "sdb", &[("device/wwid", "naa.6001")]);
        add_disk(root, "sdc", &[("device/wwid", "naa.6001")]);
        add_disk(root, "sdd", &[("device/wwid", "naa.0000000000000000"), ("device/vpd_pg80", "\0\0\0\x0800000000")]);
        add_disk(root, "sr0", &[("size", "0")]);
        add_disk(root, "vda", &[("serial", "root"), ("dev", "254:0"), ("queue/rotational", "1")]);
        write(&root.join("run/udev/data/b254:0"), "E:ID_FS_TYPE=\nE:ID_PART_TABLE_TYPE=gpt\n");
        write(&root.join("sys/block/loop0/size"), "2048\n");
        assert_eq!(
            Vec::from_iter(read(root).iter().map(ToString::to_string)),
            [
                "nvme0n1 (1.0 MB, ID eui.0025, model PM9A3, serial S4EW)",
                "sda (1.0 MB, ID QM_1_x, serial QM 1;x)",
                "sdb (1.0 MB)",
                "sdc (1.0 MB)",
                "sdd (1.0 MB)",
                "vda (1.0 MB, ID root, serial root, holds gpt, rotational)",
            ]
        );
    }

    #[test]
    fn disk_is_in_use_if_it_or_a_partition_is_mounted_swap_or_held() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path();
        add_disk(root, "sda", &[("sda1/partition", "1"), ("sda1/dev", "8:1")]);
        add_disk(root, "sdb", &[]);
        add_disk(root, "sdc", &[("sdc2/partition", "2")]);
        add_disk(root, "sdd", &[("sdd1/partition", "1"), ("sdd1/holders/md0/dev", "9:0")]);
        add_disk(root, "sde", &[("dev", "8:64"), ("sde1/partition", "1")]);
        let mounts = "20 1 8:1 / / rw - ext4 /dev/root rw\n21 20 0:33 / /data rw - btrfs /dev/sdb rw\n";
        write(&root.join("proc/self/mountinfo"), mounts);
        write(&root.join("proc/swaps"), "Filename Type\n/dev/sdc2 partition\n");
        assert_eq!(Vec::from_iter(read(root).iter().map(|disk| disk.in_use)), [true, true, true, true, false]);
        let with_root = || Vec::from_iter(read(root).into_iter().filter(|disk| disk.has_root).map(|disk| disk.name));
        assert_eq!(with_root(), ["sda"]);
        write(&root.join("proc/self/mountinfo"), "20 1 9:0 / / rw - ext4 /dev/md0 rw\n");
        assert_eq!(with_root(), ["sdd"]);
    }

    #[test]
    fn facts_of_a_machine_with_hundreds_of_disks_are_accepted() {
        for text in [String::new(), "\"".repeat(ID_MAX)] {
            let disk = Disk { id: text.clone(), model: text.clone(), serial: text, ..Disk::default() };
            let facts = Facts { disks: bounded(vec![disk; 500]), ..Facts::default() };
            assert!(facts.accepted().unwrap().disks.len() >= 16);
        }
    }
}
