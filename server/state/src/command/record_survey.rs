use muster_cluster::upgrade::Survey;
use serde::{Deserialize, Serialize};

use crate::{ClusterId, Refusal, State, state::Context};

/// Records what a server has found in a cluster before or during maintenance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordSurvey {
    /// The cluster.
    pub cluster: ClusterId,
    /// When the survey started, in milliseconds since 1970.
    pub started_ms: u64,
    /// Its result, or why it failed.
    pub result: Result<Survey, String>,
}

impl RecordSurvey {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        let noted = self.result.map(|it| state.note_survey(&self.cluster, self.started_ms.min(context.now_ms), it));
        state.note_attempt(&self.cluster, noted.err().map(|why| format!("checking the cluster failed: {why}")));
        Ok(())
    }
}
