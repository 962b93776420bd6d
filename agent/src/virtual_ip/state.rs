//! The virtual IPs that the agent has stored on disk.

use std::net::IpAddr;
use std::path::Path;

use muster_cluster::virtual_ip::Instance;
use serde::{Deserialize, Serialize};

use super::network::Link;
use crate::host::Host;

const PATH: &str = "/etc/muster/virtual-ip/state.json";
/// The maximum number of former peers. It is enough to shrink 5 control planes to 1.
const FORMER_PEERS_MAX: usize = 4;

/// One configured virtual IP.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Entry {
    /// The server's configuration. Once `may_start` is true, it stays true.
    pub(super) instance: Instance,
    /// The peers that the server no longer lists, newest first. A node that Muster has only
    /// forgotten still runs keepalived, and would take the address if it heard no advertisements.
    pub(super) former_peers: Vec<IpAddr>,
    /// The interface on which the address is held, if one was ever found.
    pub(super) link: Option<Link>,
    /// Whether the endpoint resolved to the address at the last successful lookup.
    pub(super) is_endpoint: bool,
}

impl Entry {
    /// Checks whether the address belongs in keepalived's configuration.
    pub(super) const fn is_started(&self) -> bool {
        self.instance.may_start && self.link.is_some()
    }
}

fn parse(content: std::io::Result<Vec<u8>>) -> Vec<Entry> {
    content.ok().and_then(|content| serde_json::from_slice(&content).ok()).unwrap_or_default()
}

/// Reads the stored entries. A missing or damaged file has none; the next instruction restores it.
pub(super) fn load(host: &dyn Host) -> Vec<Entry> {
    if host.exists(PATH) { parse(host.read(PATH)) } else { Vec::new() }
}

pub(super) fn save(host: &dyn Host, entries: &[Entry]) -> Result<(), String> {
    super::update(host, PATH, 0o644, &serde_json::json!(entries).to_string()).map(drop)
}

/// Returns the virtual IPs of the machine whose root file system is mounted at `root`.
pub(crate) fn stored_addresses(root: &Path) -> Vec<IpAddr> {
    let entries = parse(std::fs::read(root.join(PATH.trim_start_matches('/'))));
    entries.iter().map(|entry| entry.instance.address).collect()
}

/// Returns the entries for `instances`, with what `stored` knows about their addresses.
pub(super) fn merge(stored: &[Entry], instances: &[Instance]) -> Vec<Entry> {
    let entry = |instance: &Instance| {
        let mut instance = instance.clone();
        let Some(old) = stored.iter().find(|old| old.instance.address == instance.address) else {
            return Entry { instance, former_peers: Vec::new(), link: None, is_endpoint: false };
        };
        instance.may_start |= old.instance.may_start;
        let known = old.instance.peers.iter().chain(&old.former_peers);
        let known = known.filter(|peer| !instance.stopped_peers.contains(peer));
        let former_peers =
            known.filter(|peer| !instance.peers.contains(peer)).take(FORMER_PEERS_MAX).copied().collect();
        Entry { instance, former_peers, ..old.clone() }
    };
    instances.iter().map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_instance(peers: &[u8], may_start: bool) -> Instance {
        let peers = peers.iter().map(|last| [192, 0, 2, *last].into()).collect();
        Instance { address: [192, 0, 2, 100].into(), peers, stopped_peers: Vec::new(), priority: 250, may_start }
    }

    #[test]
    fn started_address_stays_started_and_remembers_a_removed_peer_until_it_returns() {
        let started = merge(&[], &[mk_instance(&[12, 13], true)]);
        let shrunk = merge(&started, &[mk_instance(&[12], false)]);
        assert!(shrunk[0].instance.may_start);
        assert_eq!(shrunk[0].former_peers, [IpAddr::from([192, 0, 2, 13])]);
        assert_eq!(merge(&shrunk, &[mk_instance(&[12], false)]), shrunk);
        assert_eq!(merge(&shrunk, &[mk_instance(&[12, 13], true)]), started);
        let stopped = Instance { stopped_peers: shrunk[0].former_peers.clone(), ..mk_instance(&[12], true) };
        assert!(merge(&shrunk, &[stopped])[0].former_peers.is_empty());
    }
}
