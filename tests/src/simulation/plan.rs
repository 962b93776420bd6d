//! Derives the client operations and faults of a run from a seed. The plan is fixed before the run
//! starts, and can be saved and replayed.

use serde::{Deserialize, Serialize};

use super::commands::{CONTENDERS, Counts};
use super::objects::{Object, Op};

mod faults;

pub use faults::{Fault, Kind, Victim};

/// Duration of the fault injection phase, in milliseconds of virtual time.
pub const FAULT_PHASE_MS: u64 = 20_000;

/// Number of objects of each kind in every run. Increments are spread over 8 counters, so that no
/// counter produces more events than the state retains.
pub const COUNTS: Counts = Counts { locks: 2, registers: 2, counters: 8 };

/// Number of tokens in every run.
pub const TOKENS: u32 = 12;

const CLIENTS: u32 = 6;

/// The complete plan of a simulation run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The seed of the plan. The run also derives its delays and timeouts from it.
    pub seed: u64,
    /// Initial number of voters, 3 or 5. Their IDs start at 1.
    pub voters: u64,
    /// Initial number of learners.
    pub learners: u64,
    /// Number of log entries between Raft snapshots.
    pub snapshot_every: u64,
    /// The sequence of operations for each client.
    pub clients: Vec<Vec<Step>>,
    /// The faults, sorted by start time.
    pub faults: Vec<Fault>,
}

/// One planned client operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// Delay before the operation, in milliseconds.
    pub wait_ms: u64,
    /// The object to operate on.
    pub object: Object,
    /// The request. For a register write, the client fills in the last revision that it observed.
    pub ask: Op,
    /// Whether to send a request ID, which allows a retry after an unknown outcome.
    pub request: bool,
    /// Whether to resend the request after its response, to check that the response is the same.
    pub echo: bool,
    /// Index of the first server to try. Retries go to the following servers.
    pub server: usize,
    /// Timeout for one attempt, in milliseconds.
    pub within_ms: u64,
}

impl Plan {
    /// Generates the plan for `seed`.
    #[must_use]
    pub fn of(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let voters = if random.u8(0..5) < 3 { 3 } else { 5 };
        let mut serial = 0;
        Self {
            seed,
            voters,
            learners: random.u64(0..=1),
            snapshot_every: random.u64(15..80),
            clients: (0..CLIENTS).map(|client| steps(&mut random, client, &mut serial)).collect(),
            faults: faults::draw(&mut random),
        }
    }

    /// Returns the names of the fault kinds in the plan.
    #[must_use]
    pub fn kinds(&self) -> std::collections::BTreeSet<&'static str> {
        self.faults.iter().map(|fault| fault.kind.name()).collect()
    }
}

/// Generates one client's operations for the fault injection phase.
fn steps(random: &mut fastrand::Rng, client: u32, serial: &mut u32) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut at_ms = 0;
    while at_ms < FAULT_PHASE_MS {
        let wait_ms = random.u64(0..1_000);
        // Without faults, an operation takes a few milliseconds.
        at_ms += wait_ms + 20;
        *serial += 1;
        let (object, ask) = operation(random, client, *serial, at_ms);
        let drawn = if ask == Op::Look { 10 } else { random.u8(0..10) };
        // Mostly omit the request ID for increments, because only those reveal a command that is
        // applied twice.
        let request = drawn < if matches!(ask, Op::Add { .. }) { 2 } else { 7 };
        steps.push(Step {
            wait_ms,
            object,
            ask,
            request,
            echo: drawn < 7 && random.u8(0..4) == 0 && request,
            server: random.usize(0..16),
            within_ms: random.u64(300..4_000),
        });
    }
    steps
}

fn operation(random: &mut fastrand::Rng, client: u32, serial: u32, at_ms: u64) -> (Object, Op) {
    // Move through the tokens over time, so that several clients compete for each one.
    let token = u32::try_from(at_ms * u64::from(TOKENS) / (FAULT_PHASE_MS + 1_000)).unwrap_or(0);
    match random.u32(0..20) {
        0..2 => (Object::Token(token), Op::Mint),
        2..6 => (Object::Token(token), Op::Redeem { machine: client % CONTENDERS }),
        6..10 => {
            let node = random.u32(0..CONTENDERS);
            let ask = if random.bool() { Op::Grant { node } } else { Op::Free { node } };
            (Object::Lock(random.u32(0..COUNTS.locks)), ask)
        }
        10..13 => (Object::Register(random.u32(0..COUNTS.registers)), Op::Replace { seen: 0, value: serial }),
        13..15 => (Object::Counter(random.u32(0..COUNTS.counters)), Op::Add { serial }),
        _ => (any_object(random, token), Op::Look),
    }
}

fn any_object(random: &mut fastrand::Rng, token: u32) -> Object {
    match random.u32(0..4) {
        0 => Object::Token(token),
        1 => Object::Lock(random.u32(0..COUNTS.locks)),
        2 => Object::Register(random.u32(0..COUNTS.registers)),
        _ => Object::Counter(random.u32(0..COUNTS.counters)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plan_is_deterministic_and_round_trips_through_json() {
        for seed in 0..50 {
            let plan = Plan::of(seed);
            assert_eq!(plan, Plan::of(seed));
            assert_ne!(plan, Plan::of(seed + 1));
            let stored = serde_json::to_string(&plan).unwrap();
            assert_eq!(serde_json::from_str::<Plan>(&stored).unwrap(), plan);
        }
    }

    #[test]
    fn every_fault_plan_contains_at_least_six_kinds_of_fault() {
        for seed in 0..500 {
            let plan = Plan::of(seed);
            assert!(plan.kinds().len() >= 6, "seed {seed}: {:?}", plan.kinds());
            let overlap = |fault: &Fault| {
                plan.faults.iter().any(|other| other.at_ms > fault.at_ms && other.at_ms < fault.at_ms + fault.lasts_ms)
            };
            assert!(plan.faults.iter().filter(|fault| overlap(fault)).count() >= 3, "seed {seed}");
        }
    }

    #[test]
    fn fault_plan_moves_at_most_one_clock_a_year_ahead() {
        let years: Vec<usize> = (0..500).map(|seed| faults::years(&mut Plan::of(seed).faults).count()).collect();
        assert_eq!(years.iter().max(), Some(&1));
    }

    #[test]
    fn plans_cover_every_fault_kind_and_retry_mode() {
        let plans: Vec<Plan> = (0..100).map(Plan::of).collect();
        let kinds: std::collections::BTreeSet<_> = plans.iter().flat_map(Plan::kinds).collect();
        assert_eq!(kinds, Kind::NAMES.iter().copied().collect());
        let steps = || plans.iter().flat_map(|plan| plan.clients.iter().flatten());
        assert!(steps().any(|step| step.echo) && steps().any(|step| step.ask == Op::Mint && !step.request));
    }
}
