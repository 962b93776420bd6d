//! Sends job reports to the server, and resends results until they are acknowledged.

use std::collections::BTreeSet;

use super::event::Action;
use super::{ActiveJob, Decider};
use crate::instruction::Key;
use crate::report::{Outcome, Report};
use crate::session::journal::State;

/// The maximum number of resent job results that may await the server's acknowledgement at once.
/// The limit prevents a large backlog from overflowing the agent's send queue.
const REPORTS_IN_FLIGHT_MAX: usize = 64;

impl Decider {
    pub(super) fn on_attached(&mut self, actions: &mut Vec<Action>) {
        self.attached = true;
        self.sequence = 0;
        self.unacknowledged.clear();
        self.repeated.clear();
        self.send_pending_results(actions);
        let running: Vec<Key> = self.running().cloned().collect();
        for key in running {
            self.send(key.clone(), Outcome::Started, 0, actions);
            if let Some((progress, elapsed_ms)) = self.latest.get(&key).cloned() {
                self.send(key, Outcome::Progress(progress), elapsed_ms, actions);
            }
        }
    }

    /// Sends job results that the server has not acknowledged, keeping at most
    /// [`REPORTS_IN_FLIGHT_MAX`] in flight.
    fn send_pending_results(&mut self, actions: &mut Vec<Action>) {
        let capacity = REPORTS_IN_FLIGHT_MAX.saturating_sub(self.unacknowledged.len());
        let in_flight: BTreeSet<&Key> = self.unacknowledged.values().collect();
        let unsent = self.journal.entries.iter().filter(|(key, e)| e.state.is_unreported() && !in_flight.contains(key));
        let next: Vec<Key> = unsent.take(capacity).map(|(key, _)| key.clone()).collect();
        for key in next {
            self.report_result(&key, actions);
        }
    }

    pub(super) fn running(&self) -> impl Iterator<Item = &Key> {
        let busy = match &self.busy {
            Some(ActiveJob::Running { key, .. }) => Some(key),
            _ => None,
        };
        busy.into_iter().chain(self.watching.as_ref().map(|(key, _)| key)).chain(&self.copying)
    }

    /// Resends job results that a Muster server lost. A result is considered lost if the server
    /// acknowledged it but still lists the job as unfinished. Each result is resent at most once
    /// per connection.
    pub(super) fn resend_lost_results(&mut self, actions: &mut Vec<Action>) {
        let Some(instruction) = &self.instruction else {
            return;
        };
        let undone: Vec<Key> = instruction
            .steps
            .iter()
            .filter(|step| !step.done)
            .map(|step| instruction.key(step))
            .filter(|key| {
                self.journal.entries.get(key).is_some_and(|e| e.state.is_terminal() && !e.state.is_unreported())
            })
            .collect();
        for key in undone {
            if self.repeated.insert(key.clone()) {
                self.report_result(&key, actions);
            }
        }
    }

    pub(super) fn on_acknowledged(&mut self, sequence: u64, actions: &mut Vec<Action>) {
        let Some(key) = self.unacknowledged.remove(&sequence) else {
            return;
        };
        if let Some(entry) = self.journal.entries.get_mut(&key)
            && let State::Succeeded { reported, .. } | State::Failed { reported, .. } = &mut entry.state
            && !std::mem::replace(reported, true)
        {
            actions.push(Action::Save);
        }
        self.send_pending_results(actions);
    }

    pub(super) fn report_result(&mut self, key: &Key, actions: &mut Vec<Action>) {
        let Some(entry) = self.journal.entries.get(key) else {
            return;
        };
        let (outcome, elapsed_ms) = match &entry.state {
            State::Started { .. } => return,
            State::Succeeded { seen, elapsed_ms, .. } => (Outcome::Succeeded(seen.clone()), *elapsed_ms),
            State::Failed { failure, elapsed_ms, .. } => (Outcome::Failed(failure.clone()), *elapsed_ms),
        };
        if let Some(sequence) = self.send(key.clone(), outcome, elapsed_ms, actions) {
            self.unacknowledged.insert(sequence, key.clone());
        }
    }

    pub(super) fn send(
        &mut self,
        key: Key,
        outcome: Outcome,
        elapsed_ms: u64,
        actions: &mut Vec<Action>,
    ) -> Option<u64> {
        if !self.attached {
            return None;
        }
        self.sequence += 1;
        actions.push(Action::Send(Report { sequence: self.sequence, key, outcome, elapsed_ms }));
        Some(self.sequence)
    }
}
