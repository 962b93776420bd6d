//! The places of the files that `host.network` becomes, and the MAC addresses that they replace.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The directory of the confirmed network. Unlike with `/etc`, files in `/run` take precedence.
pub(crate) const NETWORK_DIR: &str = "/usr/local/lib/systemd/network";
/// The directory of the files on trial. An empty one hides the permanent file with its name.
pub(crate) const TRIAL_DIR: &str = "/run/systemd/network";
/// The start of the files' names. systemd-networkd and udev use the first that matches, and netplan's start with 10.
pub(crate) const NETWORK_PREFIX: &str = "05-muster-";
const ORIGINAL_MAC: &str = "# Original MAC address: ";
const MAC: &str = "MACAddress=";

/// Returns the lines of a `.link` file that give a port the address `mac` instead of `original`.
pub(crate) fn mac_lines(mac: &str, original: &str) -> String {
    format!("{ORIGINAL_MAC}{original}\n{MAC}{mac}\n")
}

/// Returns the original MAC addresses of the system at `root`, by those that replace them. sysfs has only the latter.
pub(crate) fn original_macs(root: &Path) -> BTreeMap<String, String> {
    let directories = [NETWORK_DIR, TRIAL_DIR].map(|it| fs::read_dir(root.join(it.trim_start_matches('/'))));
    let files = directories.into_iter().flatten().flatten().flatten();
    let own = files.filter(|file| file.file_name().to_string_lossy().starts_with(NETWORK_PREFIX));
    let parse = |text: String| {
        let mut lines = text.split_once(ORIGINAL_MAC)?.1.lines();
        let (original, mac) = (lines.next()?, lines.next()?.strip_prefix(MAC)?);
        Some((mac.to_owned(), original.to_owned()))
    };
    own.filter_map(|file| fs::read_to_string(file.path()).ok()).filter_map(parse).collect()
}
