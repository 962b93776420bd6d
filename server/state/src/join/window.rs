//! Decides when a cluster needs its `kubeadm-certs` Secret, and which bootstrap token Secrets to
//! create or delete.

use crate::{
    ClusterId, State, TokenId,
    record::{BootstrapToken, BootstrapTokenState, Certificates, Cluster, Node, Role},
};

impl State {
    /// Checks whether the cluster's `kubeadm-certs` Secret is needed. It is needed while a joining
    /// control-plane node still has to download it, and while a join command for a control-plane
    /// node is valid.
    #[must_use]
    pub fn is_join_window_open(&self, cluster: &ClusterId, now_ms: u64) -> bool {
        self.control_planes(cluster).any(|node| self.reads_certificates(node))
            || self.has_control_plane_join_command(cluster, now_ms)
    }

    /// Checks whether a control plane join command has been issued and is, or will become, valid.
    /// Such a command contains the current certificate key.
    #[must_use]
    pub fn has_control_plane_join_command(&self, cluster: &ClusterId, now_ms: u64) -> bool {
        let mut tokens = self.bootstrap_tokens_of(cluster);
        tokens.any(|token| {
            let is_out = token.state == BootstrapTokenState::Minted || token.is_live(now_ms);
            is_out && token.purpose.join_command_role() == Some(Role::ControlPlane)
        })
    }

    /// Returns the bootstrap tokens whose Secrets the leader must create now. Excludes the token
    /// that `kubeadm init` creates. Tokens of join commands for control-plane nodes are excluded
    /// until the `kubeadm-certs` Secret exists.
    pub fn tokens_to_create<'a>(&'a self, cluster: &'a Cluster, now_ms: u64) -> impl Iterator<Item = &'a TokenId> {
        let minted = self.tokens_in(cluster, BootstrapTokenState::Minted);
        let may_be_known = move |token: &&BootstrapToken| {
            let is_taken =
                token.purpose.join_command_name().is_some_and(|name| self.node_named(&cluster.id, name).is_some());
            cluster.first_token.as_ref() != Some(&token.id)
                && !is_taken
                && (token.purpose.join_command_role() != Some(Role::ControlPlane) || cluster.has_certificates(now_ms))
        };
        minted.filter(may_be_known).map(|token| &token.id)
    }

    /// Returns the tokens whose Secrets must be deleted.
    pub fn tokens_to_delete<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = &'a TokenId> {
        self.tokens_in(cluster, BootstrapTokenState::Ending).map(|token| &token.id)
    }

    fn tokens_in<'a>(
        &'a self,
        cluster: &'a Cluster,
        state: BootstrapTokenState,
    ) -> impl Iterator<Item = &'a BootstrapToken> {
        self.bootstrap_tokens_of(&cluster.id).filter(move |token| token.state == state)
    }

    /// Returns the bootstrap token for the node's next join attempt, unless the token has been
    /// revoked or deleted.
    #[must_use]
    pub fn next_attempt_token(&self, node: &Node) -> Option<&BootstrapToken> {
        let token = self.bootstrap_tokens.get(node.bootstrap_token.as_ref()?)?;
        token.state.is_wanted().then_some(token)
    }

    fn reads_certificates(&self, node: &Node) -> bool {
        let Some(place) = node.placement().filter(|place| place.role == Role::ControlPlane) else { return false };
        let pool = self.clusters.get(&place.cluster).and_then(|cluster| cluster.spec.pool(&place.pool));
        let joins = !node.has_stopped() && !node.has_joined();
        pool.is_none_or(|pool| pool.certificates != Certificates::Direct)
            && (joins || (node.may_begin() && self.next_attempt_token(node).is_some()))
    }
}
