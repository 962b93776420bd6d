//! How a caller decides that it talks to a server of its fleet, and whether that server's word
//! counts. Agents, command lines and hosts that join all ask here.

use std::fmt;
use std::sync::Arc;

use rustls::Error;
use rustls::client::danger::{ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};

use crate::config::provider;
use crate::peer::Peer;
use crate::spiffe::Role;
use crate::verify::anchor::Anchor;
use crate::verify::chain::{self, Target, Usage};
use crate::verify::error::VerifyError;
use crate::verify::tls13_signatures;

/// Lets a caller talk only to a server of the anchored fleet. The name or address that was dialled
/// does not matter: a server's identity is its SPIFFE id.
#[derive(Debug, Clone)]
pub struct ServerVerifier {
    anchors: Vec<Anchor>,
    fleet: Option<String>,
    server: Option<String>,
    removed: Vec<String>,
    voters_only: bool,
    at_any_time: bool,
    provider: Arc<CryptoProvider>,
}

impl ServerVerifier {
    /// Any server of the fleet that `anchor` names.
    pub fn new(anchor: Anchor) -> Self {
        let (fleet, server, removed, voters_only, at_any_time) = Default::default();
        Self { anchors: vec![anchor], fleet, server, removed, voters_only, at_any_time, provider: provider() }
    }

    /// The servers to which a machine or an operator with a certificate of `fleet` speaks: those of
    /// that fleet, and none that was removed.
    pub fn of_fleet(anchor: Anchor, fleet: &str, removed: impl IntoIterator<Item = String>) -> Self {
        Self::new(anchor).expecting_fleet(fleet).refusing(removed)
    }

    /// Only servers whose word counts. The handshake with a relay fails, so nothing is sent to it,
    /// not even the caller's certificate.
    #[must_use]
    pub fn voters_only(mut self) -> Self {
        self.voters_only = true;
        self
    }

    /// Whether the word of a server counts whose certificate was verified: it votes in this fleet,
    /// and was not removed.
    ///
    /// # Errors
    /// Why it does not.
    pub fn check_voter(&self, peer: &Peer) -> Result<(), VerifyError> {
        self.check_identity(peer)?;
        if peer.votes { Ok(()) } else { Err(VerifyError::NotAVoter) }
    }

    /// The same fleet by another anchor, too: while its authorities are exchanged, some servers may
    /// be known by the old root only.
    #[must_use]
    pub fn or(mut self, anchor: Anchor) -> Self {
        self.anchors.push(anchor);
        self
    }

    /// Only servers with this fleet id. A restored fleet keeps its root but has a new id.
    #[must_use]
    pub fn expecting_fleet(mut self, fleet: &str) -> Self {
        self.fleet = Some(fleet.to_owned());
        self
    }

    /// Only the server with this id, as peers must ask for: a wrong address may reach the wrong
    /// member.
    #[must_use]
    pub fn expecting_server(mut self, id: &str) -> Self {
        self.server = Some(id.to_owned());
        self
    }

    /// None of these servers, by their ids: they were removed from the fleet, and their
    /// certificates may not have run out yet.
    #[must_use]
    pub fn refusing(mut self, removed: impl IntoIterator<Item = String>) -> Self {
        self.removed = removed.into_iter().collect();
        self
    }

    /// Also a server whose certificate is good at another time than this machine's clock says.
    /// Whoever has stolen a server's key passes for that server then, long after its certificate
    /// has run out: nothing may be taken from it, and nothing secret told.
    #[must_use]
    pub fn at_any_time(mut self) -> Self {
        self.at_any_time = true;
        self
    }

    /// Verifies a presented chain: `leaf` and what came after it, in any order.
    ///
    /// # Errors
    /// The first check that failed.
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
        // Nobody is told to set a clock by who has no certificate of the fleet at all.
        let mut when = error.when_valid();
        // The chain's certificates began one after the other: the latest of them is found within as
        // many steps.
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
                // That of the first anchor, which is the fleet's present one.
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
        let root = anchor.root(rest, now)?;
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
            return Err(VerifyError::WrongRole { wanted: Role::Server, seen: peer.spiffe.role() });
        }
        if let Some(wanted) = self.fleet.as_deref().filter(|fleet| *fleet != peer.spiffe.fleet()) {
            return Err(VerifyError::WrongFleet { wanted: wanted.to_owned(), seen: peer.spiffe.fleet().to_owned() });
        }
        if self.removed.iter().any(|id| id == peer.spiffe.id()) {
            return Err(VerifyError::Removed { server: peer.spiffe.id().to_owned() });
        }
        if let Some(wanted) = self.server.as_deref().filter(|id| *id != peer.spiffe.id()) {
            return Err(VerifyError::WrongServer { wanted: wanted.to_owned(), seen: peer.spiffe.id().to_owned() });
        }
        Ok(())
    }
}

/// How the servers of a fleet are known at each moment: its authorities may be exchanged.
#[derive(Clone)]
pub struct CurrentVerifier(Arc<dyn Fn() -> ServerVerifier + Send + Sync>);

impl CurrentVerifier {
    /// As `current` says whenever it is asked.
    pub fn new(current: impl Fn() -> ServerVerifier + Send + Sync + 'static) -> Self {
        Self(Arc::new(current))
    }

    /// The verifier that counts at this moment.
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
