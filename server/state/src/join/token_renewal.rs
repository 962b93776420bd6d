//! Renews bootstrap tokens that would expire before their node has finished joining.

use crate::{
    ClusterId, State, TokenId, limits,
    record::{BootstrapToken, BootstrapTokenState, Node},
};

impl State {
    /// Returns the cluster's bootstrap tokens whose Secrets need a later expiry.
    ///
    /// A token qualifies if its node is connected and waiting or joining, and the token could
    /// expire before a slow join finishes. It also qualifies if a renewal was committed but not yet
    /// written to the Secret.
    pub fn tokens_to_renew<'a>(
        &'a self,
        cluster: &'a ClusterId,
        now_ms: u64,
        is_there: impl Fn(&Node) -> bool + 'a,
    ) -> impl Iterator<Item = &'a TokenId> {
        let live = self.bootstrap_tokens_of(cluster).filter(move |token| token.is_live(now_ms));
        let due = live.filter(move |token| {
            let left_ms = token.expires_ms.saturating_sub(now_ms);
            let runs_out = left_ms < limits::JOIN_DURATION_MAX_MS.min(token.ttl_ms / 2);
            // A token whose Secret is missing cannot be renewed by replacing the Secret.
            token.differs.is_none() && (token.renewal_ms != 0 || (runs_out && self.is_needed(token, &is_there)))
        });
        due.map(|token| &token.id)
    }

    fn is_needed(&self, token: &BootstrapToken, is_there: impl Fn(&Node) -> bool) -> bool {
        let node = token.purpose.node().and_then(|id| self.nodes.get(id));
        let node = node.filter(|node| node.bootstrap_token.as_ref() == Some(&token.id) && is_there(node));
        node.is_some_and(|node| {
            let joins = !node.steps.is_empty() && !node.has_joined() && !node.has_stopped();
            node.may_begin() || (joins && node.locked.is_none() && node.has_verified_key())
        })
    }
}

impl BootstrapToken {
    /// Returns the expiry that the token's Secret should have, in Unix milliseconds.
    #[must_use]
    pub fn secret_expiry_ms(&self) -> u64 {
        if self.renewal_ms == 0 { self.expires_ms } else { self.renewal_ms }
    }

    /// Records that the expiry of the token's Secret is about to be extended.
    pub(crate) fn begin_renewal(&mut self, now_ms: u64) {
        if self.is_live(now_ms) {
            self.renewal_ms = now_ms.saturating_add(self.ttl_ms);
        }
    }

    /// Records that the expiry of the token's Secret was extended.
    pub(crate) fn end_renewal(&mut self) {
        if self.state == BootstrapTokenState::Present && self.renewal_ms != 0 {
            self.expires_ms = std::mem::take(&mut self.renewal_ms);
        }
    }
}
