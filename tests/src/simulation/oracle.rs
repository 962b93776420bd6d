//! End-of-run invariants: all servers have byte-identical state, every acknowledged operation was
//! applied exactly once, and the replicated time is accurate.

use std::collections::BTreeMap;

use muster_state::State;

use super::commands;
use super::history::{Completion, History, Operation};
use super::objects::{Answer, Object, Op};

/// Maximum error of the replicated time, in milliseconds. Two of three clocks, a majority, can be
/// off by minutes at once.
const WRONG_MAX_MS: u64 = 10 * 60 * 1000;

/// Compares the servers' states with each other, with `history` and with the true time `now_ms`.
/// Returns a description of each violation.
pub fn verify(states: &BTreeMap<u64, State>, history: &History, now_ms: u64) -> Vec<String> {
    let mut wrong = differences(states);
    if let Some(state) = states.values().next() {
        wrong.extend(history.operations.iter().filter_map(|operation| misplaced(state, operation)));
        wrong.extend(uncounted(state));
        if state.now_ms.abs_diff(now_ms) > WRONG_MAX_MS {
            wrong.push(format!("the true time is {now_ms} ms, but the state's time is {} ms", state.now_ms));
        }
    }
    if let Err(violation) = history.verify() {
        wrong.push(violation.to_string());
    }
    wrong
}

/// Reports each server whose serialized state differs from the first server's.
fn differences(states: &BTreeMap<u64, State>) -> Vec<String> {
    let snapshots: Vec<_> = states.iter().map(|(id, state)| (id, state.to_snapshot().unwrap_or_default())).collect();
    let Some((first, expected)) = snapshots.first() else { return vec!["no server holds a state".to_owned()] };
    let differ = snapshots.iter().filter(|(_, bytes)| bytes != expected);
    differ.map(|(id, bytes)| difference((first, expected), (id, bytes))).collect()
}

fn difference((first, expected): (&u64, &[u8]), (id, bytes): (&u64, &[u8])) -> String {
    let at =
        expected.iter().zip(bytes).position(|(one, other)| one != other).unwrap_or(expected.len().min(bytes.len()));
    let around = |bytes: &[u8]| {
        let (from, to) = (at.saturating_sub(80), (at + 80).min(bytes.len()));
        String::from_utf8_lossy(&bytes[from..to]).into_owned()
    };
    format!("servers {first} and {id} hold different states, from byte {at}: {} / {}", around(expected), around(bytes))
}

/// Reports a violation if `operation` was applied more or less often than its outcome allows.
fn misplaced(state: &State, operation: &Operation) -> Option<String> {
    let (least, most) = match operation.ended {
        Completion::Answered(_, Answer::Done) => (1, 1),
        Completion::Answered(..) | Completion::Nothing => (0, 0),
        Completion::Unknown => (0, 1),
    };
    let found = match (operation.object, operation.ask) {
        (Object::Counter(_), Op::Add { serial }) => commands::additions(state, serial),
        // Another client may have created the same token or enrolled the same machine.
        (object @ Object::Token(_), ask) if least == 1 => usize::from(commands::shows(state, object, ask)),
        _ => return None,
    };
    if (least..=most).contains(&found) {
        return None;
    }
    let Operation { client, object, ask, called, ended } = operation;
    Some(format!(
        "client {client} got {ended:?} for {ask:?} on {object:?} (call {called}), but it was applied {found} times"
    ))
}

fn events(state: &State, reason: &str, text: &str) -> usize {
    state
        .events
        .iter()
        .filter(|event| event.reason.name() == reason && event.message.to_string().contains(text))
        .count()
}

/// Reports each token that was not created exactly once, or whose recorded uses are inconsistent or
/// exceed its limit.
fn uncounted(state: &State) -> Vec<String> {
    let tokens = state.enrolment_tokens.values();
    let wrong = tokens.filter_map(|token| {
        let (made, used) = (
            events(state, "TokenCreated", &format!("enrolment token {} for", token.id)),
            events(state, "TokenUsed", &format!("enrolment token {} was used", token.id)),
        );
        let fits = made == 1 && used == token.used_by.len() && used <= token.uses as usize;
        (!fits)
            .then(|| format!("token {} was made {made} times and used {used} times, by {:?}", token.id, token.used_by))
    });
    wrong.collect()
}
