//! Stores the configuration that the agent receives from servers: server addresses, the IDs of
//! removed servers and the preflight check settings.

use tokio::time::Instant;

use super::Session;
use super::error::Error;
use super::link::ServerStream;
use crate::instruction::Instruction;
use crate::preflight;

impl Session {
    /// Applies the preflight check settings in the server's message `next`. If they have changed,
    /// schedules the preflight checks to run immediately.
    pub(super) fn update_requirements(&mut self, next: &Instruction) {
        let last = self.phase.instruction();
        if last.is_some_and(|last| next.requirements.is_none() || last.requirements == next.requirements) {
            return;
        }
        let state_dir = &self.agent.settings.state_dir;
        let requirements = match next.requirements.as_deref() {
            Some(received) => {
                preflight::save_requirements(state_dir, received);
                received.clone()
            }
            None => preflight::load_requirements(state_dir),
        };
        self.agent.executor.require(Some(requirements));
        self.clocks.preflight_at = Instant::now();
    }

    /// Records whether the server wants this machine to store a device key in its firmware. A
    /// device key identifies the machine across reboots.
    ///
    /// A new request triggers a certificate renewal, which creates and registers the key.
    pub(super) fn update_firmware_key_request(&mut self, is_wanted: bool) {
        let was_wanted = std::mem::replace(&mut self.wants_firmware_key, is_wanted);
        if is_wanted && !was_wanted && self.agent.settings.device_key.variables.is_some() {
            self.clocks.renew.make_due();
        }
    }

    pub(super) fn update_server_urls(
        &mut self,
        node_urls: Vec<String>,
        enrolment_urls: Vec<String>,
    ) -> Result<(), Error> {
        let before = (&self.identity.node_urls, &self.identity.enrolment_urls);
        if !node_urls.is_empty() && before != (&node_urls, &enrolment_urls) {
            self.identity.node_urls = node_urls;
            self.identity.enrolment_urls = enrolment_urls;
            self.agent.keyring.save_identity(&self.identity)?;
        }
        Ok(())
    }

    /// Stores the IDs of removed servers, and disconnects if the current server is one of them.
    pub(super) fn update_removed_servers(&mut self, removed: &[u64]) -> Result<(), Error> {
        let known = self.identity.removed_servers.len();
        self.identity.removed_servers.extend(removed);
        if self.identity.removed_servers.len() == known {
            return Ok(());
        }
        self.agent.keyring.save_identity(&self.identity)?;
        let is_removed = |link: &&mut ServerStream| removed.iter().any(|id| id.to_string() == link.number);
        if let Some(link) = self.link.as_mut().filter(is_removed) {
            tracing::warn!(server = %link.server, "this server was removed from the fleet; switching to another server");
            link.close();
        }
        Ok(())
    }
}
