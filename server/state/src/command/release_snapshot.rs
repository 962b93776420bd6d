use serde::{Deserialize, Serialize};

use crate::{ClusterId, Reason, Refusal, State, message::msg, state::Context};

/// Authorises and audits sending an etcd snapshot and its cluster's keys to a user. A voter
/// decrypts them only after this command is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseSnapshot {
    /// The cluster.
    pub cluster: ClusterId,
    /// The number of the snapshot.
    pub number: u64,
    /// The SPIFFE ID of the user.
    pub caller: String,
}

impl ReleaseSnapshot {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { cluster, number, caller } = self;
        if !state.cluster(&cluster)?.snapshots.kept.iter().any(|snapshot| snapshot.number == number) {
            return Err(Refusal::not_found("snapshot", number));
        }
        let text = msg::snapshot_released(&number, &caller);
        state.event(true, Reason::SecretsReleased, text, Some(cluster), None);
        Ok(())
    }
}
