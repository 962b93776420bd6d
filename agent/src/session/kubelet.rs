//! Looks at the kubelet of a machine that has joined. The servers hear of it only when it changes,
//! by a new preflight report.

use std::time::Duration;

use tokio::time::Instant;

use super::{Event, Session};
use crate::preflight::KUBELET_DOWN;

/// The least time between two looks. An idle agent wakes a little less often.
const EVERY: Duration = Duration::from_secs(4);

/// The last look.
#[derive(Default)]
pub(super) struct KubeletWatch {
    at: Option<Instant>,
    was_down: bool,
}

impl Session {
    /// Begins a look if one is due.
    pub(super) fn look_at_kubelet(&mut self, now: Instant) {
        let is_due = self.kubelet.at.is_none_or(|at| now >= at + EVERY);
        if !(is_due && self.link.is_some() && self.phase.journal().joined && self.phase.is_idle()) {
            return;
        }
        self.kubelet.at = Some(now);
        let (executor, events) = (self.agent.executor.clone(), self.events.0.clone());
        self.tasks.spawn(async move { drop(events.send(Event::KubeletDown(executor.lacks_kubelet().await)).await) });
    }

    /// Makes a new report if the last one is wrong. It takes two looks in a row to call a kubelet
    /// down, so that one which restarts is not reported.
    pub(super) fn on_kubelet(&mut self, is_down: bool) {
        let was_down = std::mem::replace(&mut self.kubelet.was_down, is_down);
        let is_reported = self.preflight.finding(KUBELET_DOWN).is_some();
        if is_down != is_reported && (was_down || !is_down) {
            self.look_over();
        }
    }
}
