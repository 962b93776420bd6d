//! Describes the operating system and the network links, which can change while the agent runs.

use std::collections::BTreeMap;

use super::{is_swap_on, read};
use crate::facts::is_virtual;
use crate::host::Host;
use crate::preflight::Preflight;

const INTERFACES: &str = "/sys/class/net";

/// Returns a report with only the operating system, the kernel, the links and the swap status.
pub(super) fn describe(host: &dyn Host) -> Preflight {
    Preflight {
        os: os(host),
        kernel: read(host, "/proc/sys/kernel/osrelease"),
        link_speeds: link_speeds(host),
        swap_on: is_swap_on(host),
        ..Preflight::default()
    }
}

fn os(host: &dyn Host) -> String {
    let mut files = ["/etc/os-release", "/usr/lib/os-release"].into_iter().map(|path| read(host, path));
    let release = files.find(|text| !text.is_empty()).unwrap_or_default();
    let name = release.lines().find_map(|line| line.strip_prefix("PRETTY_NAME="));
    name.unwrap_or_default().trim().trim_matches(['"', '\'']).to_owned()
}

fn link_speeds(host: &dyn Host) -> BTreeMap<String, u32> {
    let has = |name: &str, file: &str| host.exists(&format!("{INTERFACES}/{name}/{file}"));
    let mut names = host.directories(INTERFACES);
    names.retain(|name| !is_virtual(name) && !has(name, "device/physfn"));
    // Bonds, bridges and VLANs repeat the speeds of their ports. A container has no ports.
    if names.iter().any(|name| has(name, "device")) {
        names.retain(|name| has(name, "device"));
    }
    // Without a link, the read fails or returns -1.
    let speed = |name: &str| read(host, &format!("{INTERFACES}/{name}/speed")).parse().ok().filter(|it| *it > 0);
    names.into_iter().filter_map(|name| speed(&name).map(|speed| (name, speed))).collect()
}
