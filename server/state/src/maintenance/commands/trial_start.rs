//! Records and withdraws the trial start of a rollout.

use muster_model::maintenance::trial_start::TrialStart;

use crate::{ClusterId, NodeId, Reason, State, message::msg, record::Job};

impl State {
    /// Emits the event for the trial start of `job`, which has succeeded, if it had one.
    pub(super) fn note_trial_start(&mut self, job: &Job) {
        let (is_warning, text) = match job.trial_start() {
            None => return,
            Some(TrialStart::Passed) => (false, msg::trial_start_passed()),
            Some(TrialStart::Inconclusive(why)) => (true, msg::quote(&msg::trial_start_inconclusive(), &why)),
        };
        self.node_event(is_warning, Reason::RolloutAdvanced, text, &job.node);
    }

    /// Withdraws the job with the trial start if the rollout must no longer wait for it. The next plan repeats the
    /// job without it.
    pub(super) fn withdraw_unwanted_trial_start(&mut self, id: &ClusterId) {
        let now_ms = self.now_ms;
        if !self.cluster(id).is_ok_and(|cluster| self.due_trial_start(cluster, now_ms).is_none()) {
            return;
        }
        let hosts = self.control_planes(id).filter(|node| node.open_jobs().any(Job::has_trial_start));
        for host in hosts.map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
            let Some(node) = self.nodes.get_mut(&host) else { continue };
            node.withdraw_jobs(Job::has_trial_start, msg::skipped(), now_ms);
            self.refresh_node(&host);
        }
    }
}
