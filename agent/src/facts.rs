//! Collects this machine's facts: hardware identifiers, addresses and host name. A server uses them
//! to look up the machine, but never to authenticate it, because they can be forged.

mod cmdline;
pub(crate) mod disks;
mod gpus;
mod network;
mod ports;
mod smbios;

use std::path::{Path, PathBuf};

use crate::host::{network_files, virtual_ips};
use crate::identity;

pub use cmdline::KernelArguments;
pub use muster_model::facts::{Dropped, Facts};
pub(crate) use ports::is_virtual;

/// The paths from which facts are read.
#[derive(Debug, Clone)]
pub struct Sources {
    /// The SMBIOS directory, normally `/sys/class/dmi/id`.
    pub dmi: PathBuf,
    /// The device tree directory, normally `/sys/firmware/devicetree/base`.
    pub device_tree: PathBuf,
    /// The machine ID file, normally `/etc/machine-id`.
    pub machine_id: PathBuf,
    /// The network interface directory, normally `/sys/class/net`.
    pub net: PathBuf,
    /// The procfs mount point, normally `/proc`.
    pub proc: PathBuf,
    /// The root file system, whose virtual IPs do not count as the machine's addresses. Disks and GPUs
    /// are read from its `/sys`.
    pub root: PathBuf,
}

impl Default for Sources {
    fn default() -> Self {
        Self::new(Path::new("/"), Path::new("/sys/class/dmi/id"))
    }
}

impl Sources {
    /// Returns the standard paths for a system installed under `root`, with SMBIOS fields in `dmi`.
    pub fn new(root: &Path, dmi: &Path) -> Self {
        Self {
            dmi: dmi.to_owned(),
            device_tree: "/sys/firmware/devicetree/base".into(),
            machine_id: root.join("etc/machine-id"),
            net: "/sys/class/net".into(),
            proc: "/proc".into(),
            root: root.to_owned(),
        }
    }
}

/// Reads the machine's facts. Never fails: a fact that cannot be read is left empty.
pub fn read(sources: &Sources) -> Facts {
    let boot_mac = KernelArguments::read(&sources.proc).boot_mac().unwrap_or_default();
    let facts = Facts {
        runs_from_memory: identity::is_ephemeral(&sources.root),
        macs: ports::macs(&sources.net, &boot_mac, &network_files::original_macs(&sources.root)),
        boot_mac,
        machine_id: machine_id(sources),
        hostname: hostname(sources),
        architecture: std::env::consts::ARCH.to_owned(),
        ..smbios::read(&sources.dmi, &sources.device_tree)
    };
    with_resources(sources, facts)
}

/// Returns `facts` with the machine's current CPUs, memory, disks, GPUs and addresses, which can change while it runs.
pub(crate) fn with_resources(sources: &Sources, facts: Facts) -> Facts {
    let read = |name| std::fs::read_to_string(sources.proc.join(name)).unwrap_or_default();
    let is_cpu = |line: &&str| line.strip_prefix("cpu").is_some_and(|rest| !rest.starts_with(' '));
    let kibibytes = |line: &str| line.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse::<u64>().ok();
    Facts {
        cpus: u32::try_from(read("stat").lines().filter(is_cpu).count()).unwrap_or(u32::MAX),
        memory_mib: read("meminfo").lines().find_map(kibibytes).unwrap_or_default() / 1024,
        disks: disks::bounded(disks::read(&sources.root)),
        gpus: gpus::read(&sources.root),
        addresses: network::addresses(&sources.proc, &virtual_ips::stored_addresses(&sources.root)),
        ..facts
    }
}

/// Generates deterministic fake facts from `name`, for simulating many nodes on one host.
#[cfg(feature = "simulator")]
pub fn simulated(name: &str) -> Facts {
    let digest = <sha2::Sha256 as sha2::Digest>::digest(name.as_bytes());
    let hex = hex::encode(digest);
    // A locally administered unicast address, so that it cannot collide with real hardware.
    let mac = format!("02:{}:{}:{}:{}:{}", &hex[0..2], &hex[2..4], &hex[4..6], &hex[6..8], &hex[8..10]);
    // From the RFC 2544 benchmarking range. 17 bits are enough to distinguish simulated machines in
    // output, but uniqueness is not guaranteed.
    let address = format!("198.{}.{}.{}", 18 + (digest[10] & 1), digest[11], 1 + digest[12] % 254);
    Facts {
        uuid: format!("{}-{}-4{}-8{}-{}", &hex[0..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..32]),
        serial: format!("SIMULATED-{}", hex[0..12].to_uppercase()),
        manufacturer: "Muster".to_owned(),
        product: "Simulated machine".to_owned(),
        macs: vec![mac.clone()],
        boot_mac: mac,
        hostname: name.to_owned(),
        addresses: vec![address],
        architecture: std::env::consts::ARCH.to_owned(),
        ..Facts::default()
    }
}

fn hostname(sources: &Sources) -> String {
    let text = std::fs::read_to_string(sources.proc.join("sys/kernel/hostname")).unwrap_or_default();
    text.trim().to_owned()
}

/// Reads the machine ID. Returns an empty string if systemd has not generated one yet, in which
/// case the file is missing, empty or contains `uninitialized`.
fn machine_id(sources: &Sources) -> String {
    let id = std::fs::read_to_string(&sources.machine_id).unwrap_or_default().trim().to_lowercase();
    if id.len() == 32 && id.bytes().all(|byte| byte.is_ascii_hexdigit()) { id } else { String::new() }
}

#[cfg(test)]
mod regression_tests {
    use std::fs;

    use muster_model::Selector;

    use super::*;

    #[test]
    fn serial_number_and_product_name_are_read_from_the_device_tree_if_smbios_is_missing() {
        let (tree, dmi) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        fs::write(tree.path().join("serial-number"), "10000000deadbeef\0").unwrap();
        fs::write(tree.path().join("model"), "Raspberry Pi 4 Model B\0").unwrap();
        let reported = || read(&Sources { device_tree: tree.path().into(), ..Sources::new(tree.path(), dmi.path()) });
        assert_eq!(reported().product, "Raspberry Pi 4 Model B");
        assert!(reported().fit(&Selector::from_terms(&["serial=10000000deadbeef"]).unwrap()));
        // U-Boot generates SMBIOS tables even when it has only placeholder values.
        fs::write(dmi.path().join("product_name"), "Unknown Product\n").unwrap();
        fs::write(dmi.path().join("product_serial"), "SN1\n").unwrap();
        assert_eq!((reported().product.as_str(), reported().serial.as_str()), ("Raspberry Pi 4 Model B", "SN1"));
    }

    #[test]
    fn machine_id_is_reported_only_when_initialised() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("etc")).unwrap();
        let id = "1c4ad3775740aaaabbbbcccc0000ffff";
        for (written, reported) in [(id, id), ("uninitialized", ""), ("", "")] {
            fs::write(root.path().join("etc/machine-id"), format!("{written}\n")).unwrap();
            assert_eq!(read(&Sources::new(root.path(), root.path())).machine_id, reported);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hostname_and_architecture_are_reported_on_a_machine_without_smbios_tables() {
        let dir = tempfile::tempdir().unwrap();
        let sources = Sources { device_tree: dir.path().into(), ..Sources::new(dir.path(), dir.path()) };
        let facts = read(&sources);
        assert_eq!((facts.uuid.as_str(), facts.dropped.len()), ("", 0));
        assert!(!facts.hostname.is_empty() && !facts.architecture.is_empty());
    }

    #[test]
    fn cpus_and_memory_are_read_from_procfs() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("stat"), "cpu  9 9\ncpu0 4 4\ncpu2 5 5\nctxt 7\n").unwrap();
        std::fs::write(dir.path().join("meminfo"), "MemTotal:        8148012 kB\nMemFree: 1024 kB\n").unwrap();
        let facts = read(&Sources { proc: dir.path().into(), ..Sources::new(dir.path(), dir.path()) });
        assert_eq!((facts.cpus, facts.memory_mib), (2, 7957));
    }

    #[test]
    fn simulated_machine_facts_are_determined_by_the_machine_name() {
        assert_eq!(simulated("a"), simulated("a"));
        let (a, b) = (simulated("a"), simulated("b"));
        assert_ne!(a.uuid, b.uuid);
        assert_ne!(a.macs, b.macs);
        assert_eq!(a.uuid.len(), 36);
        assert_eq!(a.boot_mac.len(), 17);
    }
}
