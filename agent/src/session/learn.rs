//! Stores what the fleet says about its servers, for when the machine must find them on its own.

use super::Session;
use super::link::Link;
use crate::error::Error;

impl Session {
    pub(super) fn learn_urls(&mut self, node_urls: Vec<String>, enrolment_urls: Vec<String>) -> Result<(), Error> {
        let before = (&self.identity.node_urls, &self.identity.enrolment_urls);
        if !node_urls.is_empty() && before != (&node_urls, &enrolment_urls) {
            self.identity.node_urls = node_urls;
            self.identity.enrolment_urls = enrolment_urls;
            self.agent.keyring.keep(&self.identity)?;
        }
        Ok(())
    }

    /// Stores the ids of removed servers, and disconnects if the current server is one of them. The
    /// list always comes from a voter, even through a relay.
    pub(super) fn learn_removed(&mut self, removed: &[u64]) -> Result<(), Error> {
        let known = self.identity.removed_servers.len();
        self.identity.removed_servers.extend(removed);
        if self.identity.removed_servers.len() == known {
            return Ok(());
        }
        self.agent.keyring.keep(&self.identity)?;
        let is_removed = |link: &&mut Link| removed.iter().any(|id| id.to_string() == link.number);
        if let Some(link) = self.link.as_mut().filter(is_removed) {
            tracing::warn!(server = %link.server, "this server was removed from the fleet; going to another one");
            link.give_up();
        }
        Ok(())
    }
}
