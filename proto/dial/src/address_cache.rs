//! A process-wide cache of resolved addresses and their recent failures, which determines the order
//! of connection attempts.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::Fault;

/// How long an IP address stays at the end of a host's connection order after it fails. RFC 6555
/// recommends 10 minutes.
const PENALTY_DURATION: Duration = Duration::from_secs(600);
/// The maximum number of `HOST:PORT` entries in the cache. A server needs one for each Raft peer
/// and each cluster's control plane endpoint.
const NAMES_MAX: usize = 1024;
/// The maximum number of addresses to try per name.
const ADDRESSES_MAX: usize = 32;

/// The cache, keyed by `HOST:PORT`.
static NAMES: Mutex<BTreeMap<String, Name>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct Name {
    /// The most recently resolved addresses.
    addresses: Vec<SocketAddr>,
    /// The address of the most recent connection.
    used: Option<SocketAddr>,
    /// The addresses to try last, each with the reason and the time at which it was deprioritised.
    penalties: BTreeMap<SocketAddr, (PenaltyReason, Instant)>,
}

/// The reason why an IP address is tried after a host's other addresses. `Skipped` addresses are
/// tried before `Failed` ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum PenaltyReason {
    Skipped,
    Failed,
}

/// Caches a resolver response and returns its addresses without duplicates.
pub(crate) fn resolved(authority: &str, found: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let mut addresses = Vec::new();
    for address in interleave_families(found) {
        if addresses.len() < ADDRESSES_MAX && !addresses.contains(&address) {
            addresses.push(address);
        }
    }
    let mut names = NAMES.lock();
    if names.len() >= NAMES_MAX && !names.contains_key(authority) {
        names.pop_first();
    }
    let name = names.entry(authority.to_owned()).or_default();
    name.penalties.retain(|address, (_, since)| addresses.contains(address) && since.elapsed() < PENALTY_DURATION);
    name.addresses.clone_from(&addresses);
    addresses
}

/// Interleaves IPv6 and IPv4 addresses, starting with the family of the first (RFC 8305, section
/// 4).
fn interleave_families(found: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let first_is_v6 = found.first().is_some_and(SocketAddr::is_ipv6);
    let (first, second): (Vec<_>, Vec<_>) = found.into_iter().partition(|it| it.is_ipv6() == first_is_v6);
    let interleaved = (0..first.len().max(second.len())).flat_map(|at| [first.get(at), second.get(at)]);
    interleaved.flatten().copied().collect()
}

/// Returns the cached IP addresses of `authority` (`HOST:PORT`), or an empty list if there are
/// none.
pub(crate) fn addresses(authority: &str) -> Vec<SocketAddr> {
    NAMES.lock().get(authority).map(|name| name.addresses.clone()).unwrap_or_default()
}

/// Sorts `addresses` so that deprioritised ones come last.
pub(crate) fn in_order(authority: &str, mut addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    if let Some(name) = NAMES.lock().get(authority) {
        addresses.sort_by_key(|address| name.penalties.get(address).copied());
    }
    addresses
}

/// Records the result of connecting to `authority`. `used` is the address that worked, and `faults`
/// lists those that failed. Returns the addresses that are newly marked as failed.
///
/// If no address worked, none is marked, because there is no better address to prefer.
pub(crate) fn note(authority: &str, used: Option<SocketAddr>, faults: &[(SocketAddr, Fault)]) -> Vec<SocketAddr> {
    let mut names = NAMES.lock();
    let Some(name) = names.get_mut(authority) else { return Vec::new() };
    name.used = used;
    // If all addresses failed, there is no reason to prefer any of them.
    let Some(used) = used else { return Vec::new() };
    name.penalties.remove(&used);
    let now = Instant::now();
    let is_new_failure = |address: &SocketAddr| {
        !matches!(name.penalties.insert(*address, (PenaltyReason::Failed, now)), Some((PenaltyReason::Failed, _)))
    };
    faults.iter().map(|(address, _)| *address).filter(is_new_failure).collect()
}

/// Makes later connections to `authority` (`HOST:PORT`) prefer other IP addresses to the one used
/// last. Call this when a connection succeeded but the server was unusable.
pub fn deprioritise_last_address(authority: &str) {
    if let Some(name) = NAMES.lock().get_mut(authority)
        && let Some(used) = name.used.take()
    {
        name.penalties.insert(used, (PenaltyReason::Skipped, Instant::now()));
    }
}
