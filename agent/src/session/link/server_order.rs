//! Selects the order in which an enrolled agent tries to connect to the servers.

use crate::identity::Identity;
use crate::settings::Settings;
use crate::url::ServerUrl;

/// The default port on which servers accept connections from enrolled agents.
const NODE_PORT: u16 = 9444;

/// Returns the server addresses that an enrolled agent connects to. Addresses received from servers
/// come first. The configured servers follow, at [`NODE_PORT`], in case the received addresses are
/// out of date.
pub(in crate::session) fn node_urls(identity: &Identity, settings: &Settings) -> Vec<ServerUrl> {
    let mut urls: Vec<ServerUrl> = identity.node_urls.iter().filter_map(|url| url.parse().ok()).collect();
    for guess in settings.servers.iter().map(|server| server.with_port(NODE_PORT)) {
        if !urls.contains(&guess) {
            urls.push(guess);
        }
    }
    urls
}

/// The order in which one agent tries the servers. It is randomised per agent, so that load stays
/// balanced, including after a server fails.
pub(super) struct ServerOrder {
    /// The index of the server that answered last.
    last_successful: usize,
    dialled: usize,
    /// A random number that selects which server to try next when the last successful server fails.
    fallback_offset: usize,
}

impl ServerOrder {
    /// Creates a random server order. `first` selects the server to try first, and
    /// `fallback_offset` selects the server to try if that one fails. Both must be random numbers.
    pub(super) fn new(first: u8, fallback_offset: u8) -> Self {
        Self { last_successful: first.into(), dialled: 0, fallback_offset: fallback_offset.into() }
    }

    /// Records that the last dialled server responded, so that it is tried first next time.
    /// `fallback_offset` is a new random number that selects the server to try if this one fails.
    pub(super) fn record_success(&mut self, fallback_offset: u8) {
        (self.last_successful, self.fallback_offset) = (self.dialled, fallback_offset.into());
    }

    /// Returns the index in [`node_urls`] to dial after `failures` consecutive failures. `all` is
    /// the length of that list, and `named` is the number of leading addresses that were received
    /// from servers. Every address is tried once before any is retried.
    pub(super) fn next(&mut self, failures: usize, named: usize, all: usize) -> usize {
        let first = self.last_successful % all.max(1);
        let (mut others, guessed): (Vec<_>, Vec<_>) = (0..all).filter(|at| *at != first).partition(|at| *at < named);
        let skipped = self.fallback_offset % others.len().max(1);
        others.rotate_left(skipped);
        let order = [vec![first], others, guessed].concat();
        self.dialled = order[failures % order.len()];
        self.dialled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failover_spreads_agents_evenly_over_remaining_servers() {
        let mut counts = [0; 6];
        (0..=255).for_each(|fallback_offset| counts[ServerOrder::new(1, fallback_offset).next(1, 5, 6)] += 1);
        assert_eq!(counts, [64, 0, 64, 64, 64, 0]);
    }

    #[test]
    fn agents_are_spread_over_the_remaining_servers_again_after_a_second_failover() {
        let mut counts = [0; 3];
        for fallback_offset in 0..=255 {
            let mut order = ServerOrder::new(0, 0);
            assert_eq!(order.next(1, 3, 3), 1);
            order.record_success(fallback_offset);
            counts[order.next(1, 3, 3)] += 1;
        }
        assert_eq!(counts, [128, 0, 128]);
    }

    #[test]
    fn failed_server_is_retried_after_all_others() {
        let mut order = ServerOrder::new(0, 1);
        assert_eq!([0, 1, 2, 3, 4, 5].map(|failures| order.next(failures, 3, 4)), [0, 2, 1, 3, 0, 2]);
        order.record_success(1);
        assert_eq!([0, 1, 2, 3, 4].map(|failures| order.next(failures, 3, 4)), [2, 1, 0, 3, 2]);
    }

    #[test]
    fn failover_selects_the_first_server_index_if_there_is_at_most_one_server() {
        assert_eq!(
            [(0, 0), (0, 1), (1, 1), (2, 1)].map(|(named, all)| ServerOrder::new(7, 7).next(5, named, all)),
            [0; 4]
        );
    }
}
