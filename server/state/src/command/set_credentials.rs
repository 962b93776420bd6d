use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Reason, Refusal, State, limits,
    message::msg,
    record::{Credentials, Origin},
    state::Context,
};

/// Sets or replaces the API credentials of an imported cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetCredentials {
    /// The cluster.
    pub cluster: ClusterId,
    /// The new credentials. Their secret must have the next revision.
    pub credentials: Credentials,
}

impl SetCredentials {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        if cluster.origin != Origin::Imported {
            let problem = msg::kubeconfig_not_needed();
            return Err(Refusal::invalid("kubeconfig", problem));
        }
        let now = cluster.credentials.as_ref().map_or(0, |credentials| credentials.secret.revision);
        if self.credentials.secret.revision != now + 1 {
            let name = cluster.spec.name.clone();
            return Err(Refusal::Changed { kind: msg::kind_credentials(), name, now });
        }
        state.check_sealed([&self.credentials.secret])?;
        check_bounds(&self.credentials)?;
        if let Some(cluster) = state.clusters.get_mut(&self.cluster) {
            cluster.credentials = Some(self.credentials);
        }
        let text = msg::credentials_replaced();
        state.event(false, Reason::CredentialsReplaced, text, Some(self.cluster.clone()), None);
        state.touch_cluster(&self.cluster);
        Ok(())
    }
}

/// Checks the size of the credentials, which are untrusted input.
pub(super) fn check_bounds(credentials: &Credentials) -> Result<(), Refusal> {
    let texts = [&credentials.server, &credentials.user];
    if texts.iter().any(|text| text.len() > limits::CLAIM_MAX)
        || credentials.secret.sealed.bytes.0.len() > limits::CREDENTIALS_MAX
    {
        return Err(Refusal::invalid("kubeconfig", msg::kubeconfig_too_large()));
    }
    Ok(())
}
