//! Simulates leader-only work. While a server leads, a task proposes commands fenced by its term.
//! This checks that no command from an older term is applied after one from a newer term.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use muster_consensus::{Consensus, ProposeError, ServerId};
use muster_state::{Reason, State};
use serde::{Deserialize, Serialize};

use super::commands;

/// Interval between a leader's proposals.
const PAUSE: Duration = Duration::from_millis(250);

/// Proposal timeout. It exceeds the duration of an election, so that a proposal can still be in
/// flight in the next term.
const WITHIN: Duration = Duration::from_secs(4);

/// A leader's proposal that may be applied only in that leader's Raft term.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fenced {
    /// The marker that identifies the proposal in the state.
    pub mark: String,
    /// The only term in which the proposal may be applied.
    pub term: u64,
    /// Minimum and maximum number of times the proposal may be applied. It stays `(0, 1)` if the
    /// proposer crashed.
    pub expected: (usize, usize),
}

/// The term-restricted (fenced) proposals of all leaders in a simulation run.
pub type Actions = Arc<Mutex<Vec<Fenced>>>;

/// Makes overlapping fenced proposals whenever this server is the leader, until its process dies.
pub async fn run_fenced_proposals(consensus: Consensus<State>, id: ServerId, start: u64, actions: Actions) {
    let mut leadership = consensus.leadership();
    for number in 0_u32.. {
        let Ok(leading) = leadership.wait_for(Option::is_some).await.map(|term| *term) else { return };
        let Some(term) = leading else { continue };
        let mark = format!("fenced-{term}-{id}-{start}-{number}");
        let position = note(&actions, Fenced { mark: mark.clone(), term, expected: (0, 1) });
        let (consensus, actions) = (consensus.clone(), actions.clone());
        muster_storage::process::spawn(async move {
            // Delay some proposals until leadership may have changed.
            tokio::time::sleep(PAUSE * (number % 8)).await;
            let done = consensus.propose_fenced(Some(term), commands::fenced(&mark), WITHIN).await;
            let expected = match done {
                Ok(Ok(_)) => (1, 1),
                // Rejected or definitely not applied.
                Ok(Err(_)) | Err(ProposeError::Fenced) => (0, 0),
                Err(error) if error.may_retry() => (0, 0),
                Err(_) => (0, 1),
            };
            actions.lock().unwrap_or_else(PoisonError::into_inner)[position].expected = expected;
        });
        tokio::time::sleep(PAUSE).await;
    }
}

fn note(actions: &Actions, fenced: Fenced) -> usize {
    let mut actions = actions.lock().unwrap_or_else(PoisonError::into_inner);
    actions.push(fenced);
    actions.len() - 1
}

/// Checks the fenced proposals against `state` and returns the violations. Each must be applied as
/// often as its outcome implies, and never after a proposal from a newer term.
#[must_use]
pub fn verify(state: &State, actions: &[Fenced]) -> Vec<String> {
    let mut wrong = Vec::new();
    let mut newest = 0;
    let made = state.events.iter().filter(|event| event.reason == Reason::TokenCreated);
    let messages: Vec<String> = made.map(|event| event.message.to_string()).collect();
    let marks: Vec<&str> = messages.iter().filter_map(|message| commands::fenced_mark(message)).collect();
    for mark in &marks {
        let term = mark.split('-').nth(1).and_then(|term| term.parse().ok()).unwrap_or(0);
        if term < newest {
            wrong.push(format!("{mark} was applied after an entry of term {newest}"));
        }
        newest = newest.max(term);
    }
    let uncounted = actions.iter().filter_map(|fenced| {
        let found = marks.iter().filter(|mark| **mark == fenced.mark).count();
        let (least, most) = fenced.expected;
        (found < least || found > most).then(|| format!("{fenced:?} was applied {found} times"))
    });
    wrong.extend(uncounted);
    wrong
}
