use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Reason, Refusal, State,
    message::msg,
    record::{Node, Role, SealedSecret},
    state::{Change, Context},
};

/// Ends the join window by setting a new certificate key, after which the leader deletes
/// `kubeadm-certs`. Rejected while a control plane is joining with the current key, or a control
/// plane join command is still valid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplaceCertificateKey {
    /// The cluster.
    pub cluster: ClusterId,
    /// The new key, sealed.
    pub certificate_key: SealedSecret,
}

impl ReplaceCertificateKey {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        state.check_sealed([&self.certificate_key])?;
        let joins = |node: &&Node| {
            let control_plane = node.placement().is_some_and(|place| place.role == Role::ControlPlane);
            control_plane && !node.steps.is_empty() && !node.has_joined()
        };
        if let Some(node) = state.nodes_of(&self.cluster).find(joins) {
            let problem = msg::certificate_key_in_use();
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        if state.has_control_plane_join_command(&self.cluster, context.now_ms) {
            let problem = msg::certificate_key_in_join_command();
            return Err(Refusal::invalid("certificate_key", problem));
        }
        if let Some(cluster) = state.clusters.get_mut(&self.cluster) {
            cluster.certificates_ending |= cluster.certificates_uploaded_ms != 0;
            cluster.certificate_key = self.certificate_key;
            cluster.certificates_uploaded_ms = 0;
        }
        let text = msg::join_window_ended();
        state.event(false, Reason::CertificateKeyReplaced, text, Some(self.cluster.clone()), None);
        state.changes.push(Change::Cluster(self.cluster));
        Ok(())
    }
}
