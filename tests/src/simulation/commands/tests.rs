//! Checks that an unreplicated state machine matches the model, so that any mismatch in a run is
//! caused by replication.

use muster_state::Stamp;

use super::*;
use crate::simulation::linearizability::Model as _;
use crate::simulation::objects::SingleCopy;

const COUNTS: Counts = Counts { locks: 2, registers: 2, counters: 2 };

fn prepared() -> State {
    let mut state = State::default();
    for command in setup(COUNTS) {
        let name = command.name();
        let reply = state.apply(Stamp { now_ms: 1_000 }, CommandEnvelope { request: None, command }).reply;
        assert!(reply.is_ok(), "{name}: {reply:?}");
    }
    state
}

fn random_operation(random: &mut fastrand::Rng, value: u32) -> (Object, Op) {
    let number = random.u32(0..2);
    match random.u32(0..4) {
        0 => (Object::Token(number), [Op::Mint, Op::Redeem { machine: random.u32(0..CONTENDERS) }][random.usize(0..2)]),
        1 => {
            let node = random.u32(0..CONTENDERS);
            (Object::Lock(number), [Op::Grant { node }, Op::Free { node }][random.usize(0..2)])
        }
        2 => (Object::Register(number), Op::Replace { seen: random.u64(1..6), value }),
        _ => (Object::Counter(number), Op::Add { serial: value }),
    }
}

#[test]
fn state_machine_gives_the_same_results_as_the_reference_model() {
    for seed in 0..50 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut state = prepared();
        let mut copies: BTreeMap<Object, Value> = BTreeMap::new();
        for value in 1..100 {
            let (object, ask) = random_operation(&mut random, value);
            let before = copies.get(&object).copied().unwrap_or_else(|| object.initial());
            let (after, expected) = SingleCopy.step(&before, &ask);
            copies.insert(object, after);
            let command = command(object, ask, None).expect("a command");
            let reply = state.apply(Stamp { now_ms: 2_000 }, command).reply;
            assert_eq!(answer(&reply), Some(expected), "seed {seed}: {object:?} {ask:?}: {reply:?}");
            assert_eq!(read_object(&state, object), after, "seed {seed}: {object:?} after {ask:?}");
        }
    }
}
