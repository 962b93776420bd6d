//! Identifies the machine's current boot.

use super::Host;

pub(crate) const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// Returns the kernel's ID of this boot, or an empty string if it cannot be read.
pub(crate) fn boot_id(host: &dyn Host) -> String {
    String::from_utf8_lossy(&host.read(BOOT_ID).unwrap_or_default()).trim().to_owned()
}
