//! Renews the agent's certificate with new keys, which are written to disk before the request is
//! sent.

use muster_proto::join::v1::RenewRequest;
use muster_proto::join::v1::join_service_client::JoinServiceClient;
use muster_trust::IdentityCell;
use muster_trust::device_key::Subject;
use tokio::time::Instant;
use tonic::transport::Channel;
use tracing::Instrument;

use super::backoff::random_byte;
use super::error::Error;
use super::phase::Input;
use super::{Agent, Event, Session, wire};
use crate::host::clock::unix_ms;
use crate::identity::{Identity, KeyError, RENEWAL_RETRY_DELAY, renew_at_ms};

/// The schedule for renewing the agent's certificate.
pub(super) struct Schedule {
    at_ms: u64,
    expires_ms: u64,
    /// How far this machine's clock is ahead of the servers', in milliseconds. Certificate validity
    /// is based on the servers' clock.
    offset_ms: i64,
    running: bool,
    not_before: Option<Instant>,
}

impl Schedule {
    /// Creates the renewal schedule for the certificate of `identity`. `offset_ms` is how far this
    /// machine's clock is ahead of the servers'.
    pub(super) fn new(identity: &Identity, offset_ms: i64) -> Result<Self, KeyError> {
        let validity = identity.validity()?;
        let at_ms = renew_at_ms(validity, random_byte());
        Ok(Self {
            // Renew at once if the CA was rotated: the fleet will stop trusting the old one.
            at_ms: if identity.has_outdated_root() { 0 } else { at_ms },
            expires_ms: validity.1,
            offset_ms,
            running: false,
            not_before: None,
        })
    }

    pub(super) const fn offset_ms(&self) -> i64 {
        self.offset_ms
    }

    pub(super) const fn set_offset(&mut self, offset_ms: i64) {
        self.offset_ms = offset_ms;
    }

    fn fleet_ms(&self) -> u64 {
        unix_ms().saturating_add_signed(self.offset_ms.saturating_neg())
    }

    pub(super) fn is_due(&self) -> bool {
        let paused = self.not_before.is_some_and(|moment| Instant::now() < moment);
        !self.running && !paused && self.fleet_ms() >= self.at_ms
    }

    pub(super) fn has_expired(&self) -> bool {
        self.fleet_ms() > self.expires_ms
    }

    /// Schedules the certificate renewal to run immediately.
    pub(super) const fn make_due(&mut self) {
        self.at_ms = 0;
    }

    pub(super) fn mark_failed(&mut self) {
        self.running = false;
        self.not_before = Some(Instant::now() + RENEWAL_RETRY_DELAY);
    }
}

/// Generates a new identity key and sealing key, and requests an agent certificate. A retry after a
/// crash reuses those keys.
///
/// If `may_make` is set, a machine without a TPM may also store a device key in its firmware. A
/// device key identifies the machine across reboots.
async fn renew(channel: Channel, agent: &Agent, may_make: bool, identity: &Identity) -> Result<Identity, String> {
    let (keyring, number) = (&agent.keyring, identity.key + 1);
    let key = keyring.key(number).map_err(|error| error.to_string())?;
    let sealing = keyring.next_sealing(number).map_err(|error| error.to_string())?;
    let sealing_public_key = sealing.public().as_bytes().to_vec();
    let csr_der = key.request().map_err(|error| error.to_string())?;
    let leaf = identity.chain().map_err(|error| error.to_string())?.into_iter().next().ok_or("no certificate")?;
    let device_key = agent
        .device_key
        .sign(Subject::Renewal { certificate: &leaf, csr: &csr_der, sealing_key: &sealing_public_key }, may_make)
        .await
        .proof()
        .map(wire::device_key);
    agent.device_key.release();
    let request = RenewRequest { csr_der, generation: identity.generation, device_key, sealing_public_key };
    let answer = JoinServiceClient::new(channel)
        .renew(request)
        .await
        .map_err(|status| status.message().to_owned())?
        .into_inner();
    let renewed = identity.renewed(answer.generation, number, &answer.certificate_chain);
    let chain = renewed.chain().map_err(|error| error.to_string())?;
    IdentityCell::new(key.with_chain(chain)).map_err(|error| error.to_string())?;
    Ok(renewed)
}

impl Session {
    /// Starts a renewal at once, even after a failed one, because the server withholds secrets until then.
    pub(super) fn renew_now(&mut self) {
        self.clocks.renew.make_due();
        self.clocks.renew.not_before = None;
        if !self.agent.settings.is_trial {
            self.renew_if_due();
        }
    }

    /// Switches to the keys of a completed renewal, unless that would be unsafe now. The old keys stay valid until
    /// the new ones are used, and the next renewal returns the same certificate.
    pub(super) fn on_renewed(&mut self, identity: Identity) -> Result<(), Error> {
        // Without a stream, an attempt to connect with the old key is in progress.
        let is_current = self.link.is_some() && identity.key == self.identity.key + 1;
        // An installation may have begun since the request.
        if !is_current || !self.may_rotate_key() {
            self.clocks.renew.mark_failed();
            return Ok(());
        }
        tracing::info!(generation = identity.generation, "certificate renewed");
        self.renewed_sealing = Some(self.agent.keyring.sealing(identity.key)?);
        let fingerprint = self.agent.keyring.key(identity.key)?.fingerprint();
        self.update_identity(identity)?;
        self.agent.status.update(|now| now.key = fingerprint.to_string());
        // Reconnect: the new certificate takes effect with its first use.
        self.former_link = self.link.take();
        self.step(Input::Detached)
    }

    /// Starts a certificate renewal if one is due and possible. It ends with [`Event::Renewed`]. If the
    /// server wants it, a machine without a TPM first creates a key in its firmware, which identifies
    /// the machine across reboots.
    pub(super) fn renew_if_due(&mut self) {
        if self.clocks.renew.is_due() && !self.may_rotate_key() {
            self.clocks.renew.mark_failed();
        }
        let Some(link) = self.link.as_ref().filter(|_| self.clocks.renew.is_due()) else { return };
        self.clocks.renew.running = true;
        let (channel, agent, identity) = (link.channel.clone(), self.agent.clone(), self.identity.clone());
        let (events, wants_firmware_key) = (self.events.0.clone(), self.wants_firmware_key);
        let work = async move {
            let renewed = renew(channel, &agent, wants_firmware_key, &identity).await;
            drop(events.send(Event::Renewed(renewed)).await);
        };
        self.tasks.spawn(work.in_current_span());
    }
}
