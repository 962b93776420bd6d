//! The virtual IPs that the agent has stored on disk.

use std::net::IpAddr;
use std::path::Path;

use muster_model::virtual_ip::Instance;
use serde::{Deserialize, Serialize};

use super::Host;

pub(crate) const PATH: &str = "/etc/muster/virtual-ip/state.json";

/// One configured virtual IP.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Entry {
    /// The server's configuration. Once `may_start` is true, it stays true.
    pub(crate) instance: Instance,
    /// The peers that the server no longer lists, newest first. A node that Muster has only
    /// forgotten still runs keepalived, and would take the address if it heard no advertisements.
    pub(crate) former_peers: Vec<IpAddr>,
    /// The interface on which the address is held, if one was ever found.
    pub(crate) link: Option<Link>,
    /// Whether the endpoint resolved to the address at the last successful lookup.
    pub(crate) is_endpoint: bool,
}

impl Entry {
    /// Checks whether the address belongs in keepalived's configuration.
    pub(crate) const fn is_started(&self) -> bool {
        self.instance.may_start && self.link.is_some()
    }
}

fn parse(content: std::io::Result<Vec<u8>>) -> Vec<Entry> {
    content.ok().and_then(|content| serde_json::from_slice(&content).ok()).unwrap_or_default()
}

/// Reads the stored entries. A missing or damaged file has none; the next instruction restores it.
pub(crate) fn load(host: &dyn Host) -> Vec<Entry> {
    if host.exists(PATH) { parse(host.read(PATH)) } else { Vec::new() }
}

/// Returns the virtual IPs of the machine whose root file system is mounted at `root`.
pub(crate) fn stored_addresses(root: &Path) -> Vec<IpAddr> {
    let entries = parse(std::fs::read(root.join(PATH.trim_start_matches('/'))));
    entries.iter().map(|entry| entry.instance.address).collect()
}

/// The machine's connection to the subnet of a virtual IP.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Link {
    pub(crate) interface: String,
    /// The machine's own address in the subnet.
    pub(crate) source: IpAddr,
    pub(crate) mac: String,
    pub(crate) is_macvlan: bool,
}
