use serde::{Deserialize, Serialize};

use crate::{ClusterId, Reason, Refusal, State, message::msg, state::Context};

/// Records that the leader has created or deleted the `kubeadm-certs` Secret of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvanceCertsSecret {
    /// The cluster.
    pub cluster: ClusterId,
    /// Whether the Secret was uploaded or removed.
    pub to: CertificatesStep,
}

/// The change that was made to the `kubeadm-certs` Secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificatesStep {
    /// The Secret exists, encrypted with the current certificate key.
    Uploaded,
    /// The Secret no longer exists.
    Removed,
}

impl AdvanceCertsSecret {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Some(cluster) = state.clusters.get_mut(&self.cluster) else {
            return Err(Refusal::not_found("cluster", &self.cluster));
        };
        let was_there = cluster.certificates_uploaded_ms != 0;
        cluster.certificates_ending = false;
        let text = match self.to {
            CertificatesStep::Uploaded => {
                cluster.certificates_uploaded_ms = context.now_ms;
                if was_there { msg::kubeadm_certs_refreshed() } else { msg::kubeadm_certs_uploaded() }
            }
            CertificatesStep::Removed => {
                cluster.certificates_uploaded_ms = 0;
                msg::kubeadm_certs_deleted()
            }
        };
        state.event(false, Reason::CertsSecretChanged, text, Some(self.cluster.clone()), None);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}
