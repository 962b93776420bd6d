use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Digest, Refusal, State,
    message::{Message, msg},
    record::UserRole,
    state::{Change, Context},
};

/// Authorises and audits issuing a user one client certificate for a cluster's API. A voter unseals
/// the cluster's CA key only after this command is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseClusterCertificate {
    /// The cluster.
    pub cluster: ClusterId,
    /// The SPIFFE ID of the user.
    pub caller: String,
    /// The user's name.
    pub user: String,
    /// The SHA-256 of the SPKI of the key with which the user authenticated.
    pub user_key: Digest,
    /// The role that determines the certificate's group. The command is rejected unless the user
    /// currently has this role.
    pub role: UserRole,
    /// The SHA-256 of the SPKI of the key to certify.
    pub key: Digest,
    /// The certificate's expiry, in Unix milliseconds.
    pub not_after_ms: u64,
    /// Whether the role bindings for the users' groups are also applied to the cluster.
    pub binds: bool,
}

impl ReleaseClusterCertificate {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if !state.cluster(&self.cluster)?.issues_certificates() {
            return Err(Refusal::invalid("cluster", msg::cannot_issue_api_certificate()));
        }
        // The call was checked when it arrived, but a revocation may have been committed since.
        if state.role_of_user(&self.user, &self.user_key) != Some(self.role) {
            return Err(Refusal::not_found(msg::kind_user_with_key(), self.user));
        }
        if let Some(user) = state.users.get_mut(&self.user) {
            let ends = &mut user.made.certified_until_ms;
            ends.retain(|_, end_ms| *end_ms > context.now_ms);
            let end_ms = ends.entry(self.cluster).or_default();
            *end_ms = self.not_after_ms.max(*end_ms);
        }
        // Not `Change::Fleet`, which wakes every machine's stream.
        state.changes.push(Change::Other);
        Ok(())
    }

    /// Describes the certificate for the audit log. `cluster` is the cluster's name.
    pub(crate) fn describe(&self, cluster: &str, now_ms: u64) -> Message {
        let Self { role, key, .. } = self;
        let seconds = self.not_after_ms.saturating_sub(now_ms).div_ceil(1000);
        let bindings = self.binds.then(msg::with_role_bindings);
        msg::api_certificate(&cluster, &role, &seconds, &key, &bindings)
    }
}
