//! State machine commands for CSR approval.

pub(crate) mod decide_csr;

use crate::{State, TokenId, record::Hold};

impl State {
    /// Cancels the pending approval of every CSR that was submitted with the bootstrap token
    /// `token`. Called when a user revokes the token. Returns `true` if any CSR was waiting.
    pub(crate) fn end_holds(&mut self, token: &TokenId) -> bool {
        let of_nodes = self.nodes.values_mut().flat_map(|node| &mut node.requests);
        let of_lines = self.bootstrap_tokens.get_mut(token).into_iter().flat_map(|token| &mut token.requests);
        let held = of_nodes.chain(of_lines).filter(|seen| seen.token.as_ref() == Some(token) && seen.hold.is_waiting());
        let mut any = false;
        for seen in held {
            (seen.hold, any) = (Hold::NotHeld, true);
        }
        any
    }
}
