use muster_cluster::upgrade::Survey;
use serde::{Deserialize, Serialize};

use crate::{ClusterId, Refusal, State, message::msg, state::Context};

/// Records the result of a survey, in which a server inspects a cluster before or during
/// maintenance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordSurvey {
    /// The cluster.
    pub cluster: ClusterId,
    /// When the survey started, in Unix milliseconds.
    pub started_ms: u64,
    /// The result of the survey, or the error.
    pub result: Result<Survey, String>,
}

impl RecordSurvey {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        let noted = self.result.map(|it| state.note_survey(&self.cluster, self.started_ms.min(context.now_ms), it));
        state.note_attempt(&self.cluster, noted.err().map(|why| msg::survey_failed(&why)));
        Ok(())
    }
}
