//! Decides whether and when each message is delivered, based only on the active rules and the seed.

use std::collections::BTreeMap;
use std::time::Duration;

use muster_consensus::ServerId;

/// A network fault rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rule {
    /// These servers are partitioned from all others.
    Split(Vec<ServerId>),
    /// All messages to this server are dropped.
    DropIncoming(ServerId),
    /// All messages from this server are dropped.
    DropOutgoing(ServerId),
    /// All messages are subject to loss, duplication and delay.
    Storm {
        /// Percentage of messages that are lost.
        lost_percent: u8,
        /// Percentage of messages that are delivered twice.
        doubled_percent: u8,
        /// Maximum delay. Each message is delayed independently, so messages can be reordered.
        delay: Duration,
    },
}

/// Minimum and maximum message latency without faults.
const BASE_LATENCY: (Duration, Duration) = (Duration::from_micros(200), Duration::from_millis(3));

/// The active fault rules. Each directed link has its own random number generator, so that traffic
/// on one link does not affect another.
#[derive(Debug)]
pub struct NetworkFaults {
    seed: u64,
    rules: BTreeMap<u64, Rule>,
    link_rngs: BTreeMap<(ServerId, ServerId), fastrand::Rng>,
}

impl NetworkFaults {
    /// Creates an instance with no active rules.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { seed, rules: BTreeMap::new(), link_rngs: BTreeMap::new() }
    }

    /// Activates a rule under the ID `number`.
    pub fn set(&mut self, number: u64, rule: Rule) {
        self.rules.insert(number, rule);
    }

    /// Removes the rule with the ID `number`.
    pub fn remove_rule(&mut self, number: u64) {
        self.rules.remove(&number);
    }

    /// Removes all rules.
    pub fn clear_rules(&mut self) {
        self.rules.clear();
    }

    /// Checks whether messages from `from` can reach `to`.
    #[must_use]
    pub fn passes(&self, from: ServerId, to: ServerId) -> bool {
        !self.rules.values().any(|rule| match rule {
            Rule::Split(side) => side.contains(&from) != side.contains(&to),
            Rule::DropIncoming(id) => *id == to,
            Rule::DropOutgoing(id) => *id == from,
            Rule::Storm { .. } => false,
        })
    }

    /// Returns the delay of each delivered copy of a message: none if it is lost, two if it is
    /// duplicated.
    pub fn delivery_delays(&mut self, from: ServerId, to: ServerId) -> Vec<Duration> {
        let way = self.seed ^ (from << 32) ^ (to << 48);
        let random = self.link_rngs.entry((from, to)).or_insert_with(|| fastrand::Rng::with_seed(way));
        let (mut lost, mut doubled, mut latest) = (0, 0, BASE_LATENCY.1);
        for rule in self.rules.values() {
            if let Rule::Storm { lost_percent, doubled_percent, delay } = rule {
                lost = lost.max(*lost_percent);
                doubled = doubled.max(*doubled_percent);
                latest = latest.max(*delay);
            }
        }
        // Always draw all values, so that rules do not change the sequence of draws.
        let (is_lost, is_doubled) = (random.u8(0..100) < lost, random.u8(0..100) < doubled);
        let [one, two] = [(); 2].map(|()| between(random, BASE_LATENCY.0, latest));
        match (is_lost, is_doubled) {
            (true, _) => Vec::new(),
            (false, false) => vec![one],
            (false, true) => vec![one, two],
        }
    }
}

fn between(random: &mut fastrand::Rng, least: Duration, most: Duration) -> Duration {
    let spread = u64::try_from((most - least).as_micros()).unwrap_or(u64::MAX);
    least + Duration::from_micros(random.u64(0..=spread))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn storm(lost_percent: u8, doubled_percent: u8) -> Rule {
        Rule::Storm { lost_percent, doubled_percent, delay: Duration::from_millis(300) }
    }

    #[test]
    fn healthy_network_delivers_each_message_once_and_promptly() {
        let mut network_faults = NetworkFaults::new(1);
        for _ in 0..1000 {
            let delivery_delays = network_faults.delivery_delays(1, 2);
            assert!(delivery_delays.len() == 1 && delivery_delays[0] <= BASE_LATENCY.1, "{delivery_delays:?}");
        }
        assert!(network_faults.passes(1, 2));
    }

    #[test]
    fn network_storm_causes_message_loss_duplication_and_reordering() {
        let mut network_faults = NetworkFaults::new(1);
        network_faults.set(7, storm(30, 30));
        let deliveries: Vec<_> = (0..1000).map(|_| network_faults.delivery_delays(1, 2)).collect();
        let of = |copies: usize| deliveries.iter().filter(|delivery_delays| delivery_delays.len() == copies).count();
        assert!((200..400).contains(&of(0)) && (100..400).contains(&of(2)), "{} {}", of(0), of(2));
        let overtaken = deliveries.windows(2).filter(|pair| pair[0].first() > pair[1].first()).count();
        assert!(overtaken > 100, "{overtaken}");
        network_faults.remove_rule(7);
        assert_eq!(network_faults.delivery_delays(1, 2).len(), 1);
    }

    #[test]
    fn partition_blocks_both_directions_and_a_one_way_fault_blocks_only_one() {
        let mut network_faults = NetworkFaults::new(1);
        network_faults.set(1, Rule::Split(vec![1, 2]));
        assert_eq!(
            [(1, 2), (1, 3), (3, 1), (3, 4)].map(|(from, to)| network_faults.passes(from, to)),
            [true, false, false, true]
        );
        network_faults.set(1, Rule::DropIncoming(1));
        assert_eq!([(1, 2), (2, 1)].map(|(from, to)| network_faults.passes(from, to)), [true, false]);
        network_faults.set(1, Rule::DropOutgoing(1));
        assert_eq!([(1, 2), (2, 1)].map(|(from, to)| network_faults.passes(from, to)), [false, true]);
        network_faults.clear_rules();
        assert!(network_faults.passes(1, 2));
    }

    #[test]
    fn delays_between_two_servers_depend_on_the_seed_but_not_on_other_traffic() {
        let deliveries = |seed: u64, disturb: bool| -> Vec<_> {
            let mut network_faults = NetworkFaults::new(seed);
            network_faults.set(1, storm(20, 20));
            let delivery_delays = |_| {
                if disturb {
                    network_faults.delivery_delays(2, 1);
                }
                network_faults.delivery_delays(1, 2)
            };
            (0..100).map(delivery_delays).collect()
        };
        assert_eq!(deliveries(5, false), deliveries(5, true));
        assert_ne!(deliveries(5, false), deliveries(6, false));
    }
}
