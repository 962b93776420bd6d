//! The trial start on a simulated machine, for which every update changes the API server.
//!
//! Fault keywords: with `TrialStart=fails` the new API server exits, with `TrialStart=short` the machine lacks
//! the memory, and with `TrialStart=hangs` the trial lasts until another job needs the machine.

use muster_model::maintenance::trial_start::{PHASE, TrialStart};

use super::Simulator;
use crate::jobs::snapshot_copy::trial_start::{PREEMPTED, rejected};
use crate::jobs::{Job, JobReporter};
use crate::report::{JobResult, Observations};

impl Simulator {
    /// Simulates the trial start of `job`, if it has one, and adds its result to that of the `prepared` update.
    pub(super) async fn try_api_server(&self, job: &Job, reporter: &JobReporter, prepared: JobResult) -> JobResult {
        let is_wanted = job.argument.update_target().is_some_and(|target| target.trial_start);
        let seen = match prepared {
            JobResult::Succeeded(seen) if is_wanted => seen,
            other => return other,
        };
        self.enter(PHASE, job, reporter);
        let result = match self.fault_value("TrialStart=").as_deref() {
            Some("fails") => {
                return rejected(r#"kube-apiserver: "command failed" err="unrecognized feature gate: Simulated""#);
            }
            Some("short") => TrialStart::Inconclusive("the simulated machine has too little memory".to_owned()),
            Some("hangs") => match job.stop.run_until_cancelled(reporter.preempted()).await {
                Some(()) => TrialStart::Inconclusive(PREEMPTED.to_owned()),
                None => return JobResult::Stopped,
            },
            _ => TrialStart::Passed,
        };
        JobResult::Succeeded(Observations { summary: result.append_to("simulated"), ..seen })
    }
}
