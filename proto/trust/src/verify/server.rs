//! Verifies that a server belongs to the caller's fleet, and optionally that it is a voter. Used by
//! agents, the CLI and joining servers.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use rustls::Error;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use crate::config::provider;
use crate::peer::Peer;
use crate::pin::Pin;
use crate::spiffe::Role;
use crate::verify::anchor::Anchor;
use crate::verify::chain::{self, Target, Usage};
use crate::verify::error::VerifyError;
use crate::verify::tls13_signatures;

/// Verifies that a server's certificate chains to the fleet's root CA. The dialled name or address
/// is ignored, because a server is identified by its SPIFFE ID.
#[derive(Debug, Clone)]
pub struct ServerVerifier {
    anchors: Vec<Anchor>,
    fleet: Option<String>,
    server: Option<String>,
    removed: Vec<String>,
    keys: BTreeMap<String, Pin>,
    voters_only: bool,
    at_any_time: bool,
    provider: Arc<CryptoProvider>,
}

impl ServerVerifier {
    /// Creates a verifier that accepts any server that chains to `anchor`.
    pub fn new(anchor: Anchor) -> Self {
        let (fleet, server, removed, keys, voters_only, at_any_time) = Default::default();
        Self { anchors: vec![anchor], fleet, server, removed, keys, voters_only, at_any_time, provider: provider() }
    }

    /// Creates the verifier with which a machine or user checks the servers of `fleet`. It accepts
    /// all of that fleet's servers except `removed`.
    pub fn for_fleet(anchor: Anchor, fleet: &str, removed: impl IntoIterator<Item = String>) -> Self {
        Self::new(anchor).expecting_fleet(fleet).refusing(removed)
    }

    /// Makes the verifier accept only servers that are Raft voters. The TLS handshake with a
    /// learner fails before the client sends its certificate or any request.
    #[must_use]
    pub fn voters_only(mut self) -> Self {
        self.voters_only = true;
        self
    }

    /// Checks that an already verified server is a voter of this fleet and was not removed.
    ///
    /// # Errors
    /// Returns the error of the first failed check.
    pub fn check_voter(&self, peer: &Peer) -> Result<(), VerifyError> {
        self.check_identity(peer)?;
        if peer.votes { Ok(()) } else { Err(VerifyError::NotAVoter) }
    }

    /// Makes the verifier also trust the root CA `anchor`. During a CA rotation, servers may chain
    /// to either the old or the new root.
    #[must_use]
    pub fn or(mut self, anchor: Anchor) -> Self {
        self.anchors.push(anchor);
        self
    }

    /// Makes the verifier accept only servers with this fleet ID. The root CA alone does not
    /// identify a fleet, because a fleet restored from a backup keeps its root but gets a new ID.
    #[must_use]
    pub fn expecting_fleet(mut self, fleet: &str) -> Self {
        self.fleet = Some(fleet.to_owned());
        self
    }

    /// Makes the verifier accept only the server with this ID. Raft peers use this check because an
    /// outdated address may now belong to a different server.
    #[must_use]
    pub fn expecting_server(mut self, id: &str) -> Self {
        self.server = Some(id.to_owned());
        self
    }

    /// Rejects the removed servers with these IDs, whose certificates may not have expired yet.
    #[must_use]
    pub fn refusing(mut self, removed: impl IntoIterator<Item = String>) -> Self {
        self.removed = removed.into_iter().collect();
        self
    }

    /// Requires each server ID in `keys` to present the given public key. A removed server may
    /// still hold the CA key, and could otherwise issue itself a certificate for another server's
    /// ID.
    #[must_use]
    pub fn pinning(mut self, keys: impl IntoIterator<Item = (String, Pin)>) -> Self {
        self.keys = keys.into_iter().collect();
        self
    }

    /// Checks that the server `peer` presented the public key that [`Self::pinning`] set for its
    /// ID. Succeeds if no key was set for that ID.
    ///
    /// # Errors
    /// Returns [`VerifyError::WrongKey`] if the key differs.
    pub fn check_key(&self, peer: &Peer) -> Result<(), VerifyError> {
        let server = peer.spiffe.id();
        match self.keys.get(server) {
            Some(key) if *key != peer.spki_fingerprint => Err(VerifyError::WrongKey { server: server.to_owned() }),
            _ => Ok(()),
        }
    }

    /// Makes the verifier also accept certificates that are expired or not yet valid. A stolen
    /// server key would then work indefinitely, so do not trust the answers of a server verified
    /// this way, or send it secrets.
    #[must_use]
    pub fn at_any_time(mut self) -> Self {
        self.at_any_time = true;
        self
    }

    /// Verifies a presented chain: `leaf`, and the `rest` of the certificates in any order.
    ///
    /// # Errors
    /// Returns the error of the first failed check.
    pub fn check(
        &self,
        leaf: &CertificateDer<'_>,
        rest: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<Peer, VerifyError> {
        let error = match self.check_at(leaf, rest, now) {
            Err(error) if error.when_valid().is_some() => error,
            other => return other,
        };
        // Report a clock problem only if the chain is otherwise valid for this fleet.
        let mut when = error.when_valid();
        // Each retry moves the time into the validity of one more certificate, so one retry per
        // certificate is enough.
        for _ in 0..=rest.len() {
            let Some(then) = when else { break };
            when = match self.check_at(leaf, rest, then) {
                Ok(peer) if self.at_any_time => return Ok(peer),
                Ok(_) => None,
                Err(other) if other.when_valid().is_none() => return Err(other),
                Err(other) => other.when_valid(),
            };
        }
        Err(error)
    }

    fn check_at(
        &self,
        leaf: &CertificateDer<'_>,
        rest: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<Peer, VerifyError> {
        chain::check_length(rest.len().saturating_add(1))?;
        let mut refusal = None;
        for anchor in &self.anchors {
            match self.check_under(anchor, leaf, rest, now) {
                Ok(peer) => return Ok(peer),
                // Keep the error of the first anchor, which is the fleet's current root.
                Err(error) => drop(refusal.get_or_insert(error)),
            }
        }
        Err(refusal.unwrap_or(VerifyError::NoAnchor))
    }

    fn check_under(
        &self,
        anchor: &Anchor,
        leaf: &CertificateDer<'_>,
        rest: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<Peer, VerifyError> {
        let root = anchor.root(leaf, rest, now)?;
        let anchor = webpki::anchor_from_trusted_cert(root)
            .map_err(|error| VerifyError::Chain { anchor: "fleet root", cause: error.to_string() })?;
        let target = Target { anchors: &[anchor], name: "fleet root", usage: Usage::Server, intermediates: 1 };
        chain::check_path(leaf, rest, &target, &self.provider.signature_verification_algorithms, now)?;
        let peer = Peer::of_certificate(leaf)?;
        let checked = if self.voters_only { self.check_voter(&peer) } else { self.check_identity(&peer) };
        checked.map(|()| peer)
    }

    fn check_identity(&self, peer: &Peer) -> Result<(), VerifyError> {
        if peer.spiffe.role() != Role::Server {
            return Err(VerifyError::WrongRole { expected: Role::Server, seen: peer.spiffe.role() });
        }
        if let Some(expected) = self.fleet.as_deref().filter(|fleet| *fleet != peer.spiffe.fleet()) {
            return Err(VerifyError::WrongFleet {
                expected: expected.to_owned(),
                seen: peer.spiffe.fleet().to_owned(),
            });
        }
        if self.removed.iter().any(|id| id == peer.spiffe.id()) {
            return Err(VerifyError::Removed { server: peer.spiffe.id().to_owned() });
        }
        if let Some(expected) = self.server.as_deref().filter(|id| *id != peer.spiffe.id()) {
            return Err(VerifyError::WrongServer { expected: expected.to_owned(), seen: peer.spiffe.id().to_owned() });
        }
        self.check_key(peer)
    }
}

/// Provides the current server verifier, which changes when the fleet's CAs are rotated.
#[derive(Clone)]
pub struct CurrentVerifier(Arc<dyn Fn() -> ServerVerifier + Send + Sync>);

impl CurrentVerifier {
    /// Wraps `current`, which is called each time a verifier is needed.
    pub fn new(current: impl Fn() -> ServerVerifier + Send + Sync + 'static) -> Self {
        Self(Arc::new(current))
    }

    /// Returns the current verifier.
    pub fn get(&self) -> ServerVerifier {
        (self.0)()
    }
}

impl fmt::Debug for CurrentVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CurrentVerifier").finish_non_exhaustive()
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(end_entity, intermediates, now)?;
        Ok(ServerCertVerified::assertion())
    }

    tls13_signatures!();
}
