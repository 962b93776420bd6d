//! What this machine claims about itself. Claims select a record on the server; they never grant
//! anything.

mod cmdline;
mod network;
mod smbios;

use std::path::PathBuf;

use sha2::{Digest, Sha256};

pub use cmdline::KernelArguments;
pub use muster_cluster::facts::{Dropped, Facts};

/// Where the facts are read.
#[derive(Debug, Clone)]
pub struct Sources {
    /// `/sys/class/dmi/id`, or a test lab's replacement.
    pub dmi: PathBuf,
    /// `/sys/class/net`.
    pub net: PathBuf,
    /// `/proc`.
    pub proc: PathBuf,
}

impl Default for Sources {
    fn default() -> Self {
        Self { dmi: "/sys/class/dmi/id".into(), net: "/sys/class/net".into(), proc: "/proc".into() }
    }
}

/// Reads the machine. Nothing is an error: a fact that cannot be read is absent.
pub fn read(sources: &Sources) -> Facts {
    Facts {
        macs: network::macs(&sources.net),
        boot_mac: KernelArguments::read(&sources.proc).boot_mac().unwrap_or_default(),
        hostname: hostname(sources),
        addresses: network::addresses(&sources.proc),
        architecture: std::env::consts::ARCH.to_owned(),
        ..smbios::read(&sources.dmi)
    }
}

/// Facts of a machine that does not exist, the same for the same name: for rehearsals of many
/// nodes on one machine.
pub fn invented(name: &str) -> Facts {
    let digest = Sha256::digest(name.as_bytes());
    let hex = hex::encode(digest);
    // Locally administered and unicast, so that it can be no real machine's.
    let mac = format!("02:{}:{}:{}:{}:{}", &hex[0..2], &hex[2..4], &hex[4..6], &hex[6..8], &hex[8..10]);
    // From RFC 2544's benchmarking range. 17 bits are enough to tell rehearsed machines apart by
    // eye, but uniqueness is not guaranteed.
    let address = format!("198.{}.{}.{}", 18 + (digest[10] & 1), digest[11], 1 + digest[12] % 254);
    Facts {
        uuid: format!("{}-{}-4{}-8{}-{}", &hex[0..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..32]),
        serial: format!("REHEARSED-{}", hex[0..12].to_uppercase()),
        manufacturer: "Muster".to_owned(),
        product: "Rehearsed machine".to_owned(),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_without_firmware_tables_still_has_facts() {
        let dir = tempfile::tempdir().unwrap();
        let sources = Sources { dmi: dir.path().join("absent"), ..Sources::default() };
        let facts = read(&sources);
        assert_eq!((facts.uuid.as_str(), facts.dropped.len()), ("", 0));
        assert!(!facts.hostname.is_empty() && !facts.architecture.is_empty());
    }

    #[test]
    fn invented_machines_are_the_same_for_a_name_and_differ_between_names() {
        assert_eq!(invented("a"), invented("a"));
        let (a, b) = (invented("a"), invented("b"));
        assert_ne!(a.uuid, b.uuid);
        assert_ne!(a.macs, b.macs);
        assert_eq!(a.uuid.len(), 36);
        assert_eq!(a.boot_mac.len(), 17);
    }
}
