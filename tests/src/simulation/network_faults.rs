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
    Deaf(ServerId),
    /// All messages from this server are dropped.
    Mute(ServerId),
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
const CALM: (Duration, Duration) = (Duration::from_micros(200), Duration::from_millis(3));

/// The active fault rules. Each directed link has its own random number generator, so that traffic
/// on one link does not affect another.
#[derive(Debug)]
pub struct NetworkFaults {
    seed: u64,
    rules: BTreeMap<u64, Rule>,
    ways: BTreeMap<(ServerId, ServerId), fastrand::Rng>,
}

impl NetworkFaults {
    /// Creates an instance with no active rules.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { seed, rules: BTreeMap::new(), ways: BTreeMap::new() }
    }

    /// Activates a rule under the ID `number`.
    pub fn set(&mut self, number: u64, rule: Rule) {
        self.rules.insert(number, rule);
    }

    /// Removes the rule with the ID `number`.
    pub fn lift(&mut self, number: u64) {
        self.rules.remove(&number);
    }

    /// Removes all rules.
    pub fn calm(&mut self) {
        self.rules.clear();
    }

    /// Checks whether messages from `from` can reach `to`.
    #[must_use]
    pub fn passes(&self, from: ServerId, to: ServerId) -> bool {
        !self.rules.values().any(|rule| match rule {
            Rule::Split(side) => side.contains(&from) != side.contains(&to),
            Rule::Deaf(id) => *id == to,
            Rule::Mute(id) => *id == from,
            Rule::Storm { .. } => false,
        })
    }

    /// Returns the delay of each delivered copy of a message: none if it is lost, two if it is
    /// duplicated.
    pub fn fate(&mut self, from: ServerId, to: ServerId) -> Vec<Duration> {
        let way = self.seed ^ (from << 32) ^ (to << 48);
        let random = self.ways.entry((from, to)).or_insert_with(|| fastrand::Rng::with_seed(way));
        let (mut lost, mut doubled, mut latest) = (0, 0, CALM.1);
        for rule in self.rules.values() {
            if let Rule::Storm { lost_percent, doubled_percent, delay } = rule {
                lost = lost.max(*lost_percent);
                doubled = doubled.max(*doubled_percent);
                latest = latest.max(*delay);
            }
        }
        // Always draw all values, so that rules do not change the sequence of draws.
        let (is_lost, is_doubled) = (random.u8(0..100) < lost, random.u8(0..100) < doubled);
        let [one, two] = [(); 2].map(|()| between(random, CALM.0, latest));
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
            let fate = network_faults.fate(1, 2);
            assert!(fate.len() == 1 && fate[0] <= CALM.1, "{fate:?}");
        }
        assert!(network_faults.passes(1, 2));
    }

    #[test]
    fn storm_drops_duplicates_and_reorders_messages() {
        let mut network_faults = NetworkFaults::new(1);
        network_faults.set(7, storm(30, 30));
        let fates: Vec<_> = (0..1000).map(|_| network_faults.fate(1, 2)).collect();
        let of = |copies: usize| fates.iter().filter(|fate| fate.len() == copies).count();
        assert!((200..400).contains(&of(0)) && (100..400).contains(&of(2)), "{} {}", of(0), of(2));
        let overtaken = fates.windows(2).filter(|pair| pair[0].first() > pair[1].first()).count();
        assert!(overtaken > 100, "{overtaken}");
        network_faults.lift(7);
        assert_eq!(network_faults.fate(1, 2).len(), 1);
    }

    #[test]
    fn split_blocks_both_directions_and_one_way_faults_block_one() {
        let mut network_faults = NetworkFaults::new(1);
        network_faults.set(1, Rule::Split(vec![1, 2]));
        assert_eq!(
            [(1, 2), (1, 3), (3, 1), (3, 4)].map(|(from, to)| network_faults.passes(from, to)),
            [true, false, false, true]
        );
        network_faults.set(1, Rule::Deaf(1));
        assert_eq!([(1, 2), (2, 1)].map(|(from, to)| network_faults.passes(from, to)), [true, false]);
        network_faults.set(1, Rule::Mute(1));
        assert_eq!([(1, 2), (2, 1)].map(|(from, to)| network_faults.passes(from, to)), [false, true]);
        network_faults.calm();
        assert!(network_faults.passes(1, 2));
    }

    #[test]
    fn link_delays_depend_only_on_seed_not_other_links() {
        let fates = |seed: u64, disturb: bool| -> Vec<_> {
            let mut network_faults = NetworkFaults::new(seed);
            network_faults.set(1, storm(20, 20));
            let fate = |_| {
                if disturb {
                    network_faults.fate(2, 1);
                }
                network_faults.fate(1, 2)
            };
            (0..100).map(fate).collect()
        };
        assert_eq!(fates(5, false), fates(5, true));
        assert_ne!(fates(5, false), fates(6, false));
    }
}
