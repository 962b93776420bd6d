//! Merges the server's virtual IPs into the stored ones, and saves them.

use muster_model::virtual_ip::Instance;

use crate::host::Host;
use crate::host::virtual_ips::{Entry, PATH};

/// The maximum number of former peers. It is enough to shrink 5 control planes to 1.
const FORMER_PEERS_MAX: usize = 4;

pub(super) fn save(host: &dyn Host, entries: &[Entry]) -> Result<(), String> {
    super::update(host, PATH, 0o644, &serde_json::json!(entries).to_string()).map(drop)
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
    use std::net::IpAddr;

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
