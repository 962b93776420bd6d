//! The result of a trial start, in which `prepare-update` runs a rollout's new API server on a snapshot. See
//! docs/concepts/trial-start.md.

use crate::claim;

/// The phase that `prepare-update` reports during the trial start.
pub const PHASE: &str = "trial-start";
/// The start of the error of a job whose trial start has failed. The API server's own error follows.
pub const FAILED: &str = "the new API server failed its trial start, and nothing was restarted: ";

const PASSED: &str = "the new API server passed its trial start";
const INCONCLUSIVE: &str = "the rollout continues without a trial start";

/// The result of a trial start that lets the rollout continue. It is the last part of the job's summary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrialStart {
    /// The new API server became ready.
    Passed,
    /// The trial says nothing about the change, for this reason.
    Inconclusive(String),
}

impl TrialStart {
    /// Returns the job's `summary`, followed by this result.
    #[must_use]
    pub fn append_to(&self, summary: &str) -> String {
        match self {
            Self::Passed => format!("{summary}; {PASSED}"),
            Self::Inconclusive(why) => format!("{summary}; {INCONCLUSIVE}: {why}"),
        }
    }

    /// Returns the result that a job's `summary` ends with, or `None` if the job had no trial start.
    #[must_use]
    pub fn of_summary(summary: &str) -> Option<Self> {
        match summary.split_once(&format!("; {INCONCLUSIVE}: ")) {
            Some((_, why)) => Some(Self::Inconclusive(why.to_owned())),
            None => summary.ends_with(PASSED).then_some(Self::Passed),
        }
    }

    /// Describes the result for users. The reason is marked as the machine's claim.
    #[must_use]
    pub fn describe(&self) -> String {
        match self {
            Self::Passed => PASSED.to_owned(),
            Self::Inconclusive(why) => claim::quote(INCONCLUSIVE, why),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_is_read_back_from_the_summary_whatever_its_reason_contains() {
        let reasons = ["memory is short; 3 MiB are free", PASSED].map(|why| TrialStart::Inconclusive(why.to_owned()));
        for result in reasons.into_iter().chain([TrialStart::Passed]) {
            assert_eq!(TrialStart::of_summary(&result.append_to("generation 2 can be applied")), Some(result));
        }
        assert_eq!(TrialStart::of_summary("generation 2 can be applied"), None);
    }
}
