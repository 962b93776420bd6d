//! Which node listeners an agent knows, and in which order it tries them.

use crate::identity::Identity;
use crate::settings::Settings;
use crate::url::ServerUrl;

/// Port of the node listener, taken where the enrolment reply named none.
const NODE_PORT: u16 = 9444;

/// Node listeners: those that the fleet named, then the given servers at the usual port, in case
/// the fleet has moved.
pub(super) fn node_urls(identity: &Identity, settings: &Settings) -> Vec<ServerUrl> {
    let mut urls: Vec<ServerUrl> = identity.node_urls.iter().filter_map(|url| url.parse().ok()).collect();
    for guess in settings.servers.iter().map(|server| server.with_port(NODE_PORT)) {
        if !urls.contains(&guess) {
            urls.push(guess);
        }
    }
    urls
}

/// The order of one agent. It differs between agents, so that they spread over the servers, also
/// when one of those dies.
pub(super) struct ServerOrder {
    /// The index of the server that answered last.
    answered: usize,
    dialled: usize,
    /// Picks the first of the other servers.
    share: usize,
}

impl ServerOrder {
    /// An order from two random numbers.
    pub(super) fn new(first: u8, share: u8) -> Self {
        Self { answered: first.into(), dialled: 0, share: share.into() }
    }

    /// The server that was dialled last has answered. `share` is a new random number: with the old
    /// one, all agents that came here together would also leave together.
    pub(super) fn reached(&mut self, share: u8) {
        (self.answered, self.share) = (self.dialled, share.into());
    }

    /// The index in [`node_urls`] to dial after so many `failures`. That list has `all` entries, of
    /// which the fleet has `named` the first. Each is tried once before any is tried again.
    pub(super) fn next(&mut self, failures: usize, named: usize, all: usize) -> usize {
        let first = self.answered % all.max(1);
        let (mut others, guessed): (Vec<_>, Vec<_>) = (0..all).filter(|at| *at != first).partition(|at| *at < named);
        let skipped = self.share % others.len().max(1);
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
    fn the_agents_of_a_dead_server_spread_evenly_over_the_others_that_the_fleet_has_named() {
        let mut got = [0; 6];
        (0..=255).for_each(|share| got[ServerOrder::new(1, share).next(1, 5, 6)] += 1);
        assert_eq!(got, [64, 0, 64, 64, 64, 0]);
    }

    #[test]
    fn agents_that_came_from_one_dead_server_spread_again_when_the_next_dies() {
        let mut got = [0; 3];
        for share in 0..=255 {
            let mut order = ServerOrder::new(0, 0);
            assert_eq!(order.next(1, 3, 3), 1);
            order.reached(share);
            got[order.next(1, 3, 3)] += 1;
        }
        assert_eq!(got, [128, 0, 128]);
    }

    #[test]
    fn a_server_that_was_lost_is_tried_after_all_others() {
        let mut order = ServerOrder::new(0, 1);
        assert_eq!([0, 1, 2, 3, 4, 5].map(|failures| order.next(failures, 3, 4)), [0, 2, 1, 3, 0, 2]);
        order.reached(1);
        assert_eq!([0, 1, 2, 3, 4].map(|failures| order.next(failures, 3, 4)), [2, 1, 0, 3, 2]);
    }

    #[test]
    fn one_server_or_none_needs_no_order() {
        assert_eq!(
            [(0, 0), (0, 1), (1, 1), (2, 1)].map(|(named, all)| ServerOrder::new(7, 7).next(5, named, all)),
            [0; 4]
        );
    }
}
