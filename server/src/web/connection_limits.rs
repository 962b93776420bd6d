//! Limits on connections, in total and per network, so that one client cannot lock everybody else
//! out.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use muster_state::limits::network;
use parking_lot::Mutex;

/// The number of concurrent connections that one machine or user normally needs.
const SLOTS_PER_CLIENT: usize = 8;

/// Limits the number of connections, in total and per key `K`. The default key is the client's
/// network. Connections with the same key share one value of `T`.
#[derive(Debug)]
pub struct ConnectionSlots<T = (), K = IpAddr> {
    all: usize,
    per_network: usize,
    /// The number of connection slots reserved for client networks that have fewer than
    /// [`SLOTS_PER_CLIENT`] connections.
    reserve: usize,
    // Locked only for a map operation, never across an await.
    taken: Arc<Mutex<SlotCounts<T, K>>>,
}

#[derive(Debug)]
struct SlotCounts<T, K> {
    all: usize,
    by_network: BTreeMap<K, (usize, Arc<T>)>,
}

/// A permit for one connection, which is released on drop.
#[derive(Debug)]
pub struct ConnectionSlot<T = (), K: Ord = IpAddr> {
    taken: Arc<Mutex<SlotCounts<T, K>>>,
    network: K,
    shared: Arc<T>,
}

impl<T: Default> ConnectionSlots<T> {
    /// Acquires a connection slot for the client address `from`. Returns `None` if the total or
    /// per-network limit is reached.
    #[must_use]
    pub fn take(&self, from: IpAddr) -> Option<ConnectionSlot<T>> {
        self.take_for(network(from))
    }
}

impl<T: Default, K: Ord + Clone> ConnectionSlots<T, K> {
    /// Creates a limit of `all` connections in total and `per_network` per IPv4 address or IPv6
    /// /64.
    #[must_use]
    pub fn new(all: usize, per_network: usize) -> Self {
        Self {
            all,
            per_network,
            reserve: 0,
            taken: Arc::new(Mutex::new(SlotCounts { all: 0, by_network: BTreeMap::new() })),
        }
    }

    /// Reserves `reserve` slots for networks that have few connections, so that a few busy networks
    /// cannot use up all slots.
    #[must_use]
    pub fn with_reserve(self, reserve: usize) -> Self {
        Self { reserve, ..self }
    }

    /// Acquires a connection slot and counts it against `network`. Returns `None` if the total or
    /// per-network limit is reached.
    #[must_use]
    pub fn take_for(&self, network: K) -> Option<ConnectionSlot<T, K>> {
        let mut taken = self.taken.lock();
        let same = taken.by_network.get(&network).map_or(0, |(count, _)| *count);
        let reserve = if same < SLOTS_PER_CLIENT { 0 } else { self.reserve };
        if taken.all + reserve >= self.all || same >= self.per_network {
            return None;
        }
        taken.all += 1;
        let (count, shared) = taken.by_network.entry(network.clone()).or_default();
        *count += 1;
        Some(ConnectionSlot { taken: self.taken.clone(), network, shared: shared.clone() })
    }
}

impl<T, K: Ord> ConnectionSlot<T, K> {
    /// Returns the value shared by all slots of this network.
    pub fn shared(&self) -> &T {
        &self.shared
    }
}

impl<T, K: Ord> Drop for ConnectionSlot<T, K> {
    fn drop(&mut self) {
        let mut taken = self.taken.lock();
        taken.all -= 1;
        if let Some((count, _)) = taken.by_network.get_mut(&self.network) {
            *count -= 1;
            if *count == 0 {
                taken.by_network.remove(&self.network);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_are_limited_per_client_network_and_in_total() {
        let slots = ConnectionSlots::<()>::new(3, 2);
        let (a, b) = (IpAddr::from([127, 0, 0, 1]), IpAddr::from([127, 0, 0, 2]));
        let first = slots.take(a);
        let second = slots.take(a);
        assert!(first.is_some() && second.is_some() && slots.take(a).is_none());
        let third = slots.take(b);
        assert!(third.is_some() && slots.take(b).is_none());
        drop(first);
        assert!(slots.take(b).is_some());
    }

    #[test]
    fn ipv6_addresses_in_one_prefix_share_limit() {
        let slots = ConnectionSlots::<()>::new(10, 1);
        let _first = slots.take("2001:db8::1".parse().unwrap()).unwrap();
        assert!(slots.take("2001:db8::ffff:2".parse().unwrap()).is_none());
        assert!(slots.take("2001:db8:0:1::1".parse().unwrap()).is_some());
    }

    #[test]
    fn some_connection_capacity_is_reserved_for_networks_that_have_few_connections() {
        let slots = ConnectionSlots::<()>::new(100, 50).with_reserve(40);
        let all_of = |last| std::iter::from_fn(|| slots.take(IpAddr::from([192, 0, 2, last]))).collect::<Vec<_>>();
        assert_eq!([1, 2, 3, 4].map(all_of).map(|held| held.len()), [50, 10, SLOTS_PER_CLIENT, SLOTS_PER_CLIENT]);
    }
}
