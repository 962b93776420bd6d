//! Schedules etcd snapshots. A snapshot does not modify the machine and can take many minutes, so
//! it runs concurrently with other jobs instead of blocking them.

use super::Decider;
use super::event::Action;
use crate::instruction::{Instruction, JobKind, Mode};

impl Decider {
    /// Cancels an etcd snapshot that is no longer requested, and starts a newly requested one.
    pub(crate) fn take_snapshot(&mut self, instruction: &Instruction, actions: &mut Vec<Action>) {
        let requested = instruction.steps.iter().filter(|step| step.kind == JobKind::TakeSnapshot && step.open);
        let requested = requested.map(|step| instruction.key(step)).find(|key| !self.has_ended(key));
        if let Some(key) = self.copying.take_if(|key| Some(&*key) != requested.as_ref()) {
            actions.push(Action::Cancel(key));
        }
        // The snapshot is uploaded over the stream's connection, so the agent must be connected.
        if let Some(key) = requested.filter(|_| self.copying.is_none() && self.attached) {
            self.copying = Some(key.clone());
            self.run(key, JobKind::TakeSnapshot, Mode::Fresh, actions);
        }
    }
}
