//! The certificates of a fleet's CAs, used to verify peers. Every server has these certificates,
//! but only Raft voters have the CA keys.

use std::sync::{Arc, Mutex, PoisonError, RwLock};

use muster_trust::{
    Anchor, CallerVerifier, NotACertificate, Pin, Role, RoleVerifier, ServerVerifier, SpiffeId, VerifyError,
};
use rustls_pki_types::CertificateDer;

use super::certificate;
use super::error::PkiError;

/// The root and intermediate CA certificates of a fleet, without their keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FleetAnchors {
    fleet: String,
    root: CertificateDer<'static>,
    pin: Pin,
    server: CertificateDer<'static>,
    node: CertificateDer<'static>,
    user: CertificateDer<'static>,
    /// The CA certificates from before a CA rotation. Set only while certificates issued by those
    /// CAs are still accepted.
    former: Option<Arc<FleetAnchors>>,
}

/// A shared, updatable handle to the current CA certificates of a running server. Cheap to clone.
#[derive(Clone, Debug)]
pub struct CurrentAnchors {
    current: Arc<RwLock<Arc<FleetAnchors>>>,
    updating: Arc<Mutex<()>>,
}

impl CurrentAnchors {
    /// Creates a handle that initially holds the CA certificates `anchors`.
    pub fn new(anchors: FleetAnchors) -> Self {
        Self { current: Arc::new(RwLock::new(Arc::new(anchors))), updating: Arc::default() }
    }

    /// Returns the fleet's current CA certificates.
    pub fn get(&self) -> Arc<FleetAnchors> {
        Arc::clone(&self.current.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Replaces the current CA certificates with those that `read` returns, if any. Updates are
    /// serialized, so an older result never overwrites a newer one. [`Self::get`] does not wait for
    /// `read`.
    pub fn update(&self, read: impl FnOnce() -> Option<FleetAnchors>) {
        let _updating = self.updating.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(anchors) = read() {
            *self.current.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(anchors);
        }
    }

    /// Returns a TLS verifier that accepts client certificates issued for `role`. Each handshake
    /// uses the latest CA certificates.
    pub fn caller_verifier(&self, role: Role) -> CallerVerifier {
        let current = self.clone();
        CallerVerifier::new(move |leaf, _, now| current.get().role_verifier(role)?.check(leaf, now))
    }

    /// Returns a TLS verifier for the client certificates of other servers, which present their
    /// full chain. Each handshake uses the latest CA certificates.
    pub fn server_caller_verifier(&self) -> CallerVerifier {
        let current = self.clone();
        CallerVerifier::new(move |leaf, rest, now| current.get().server_verifier().check(leaf, rest, now))
    }
}

impl FleetAnchors {
    /// Creates a fleet's trust anchors from its root CA certificate and one intermediate CA
    /// certificate per role.
    ///
    /// # Errors
    /// Returns an error if the fleet ID is not valid in a SPIFFE ID. Also fails if an intermediate
    /// is missing, was not signed by the root, or has the wrong key usage for its role.
    pub fn new(
        fleet: &str,
        root: CertificateDer<'static>,
        intermediate: impl Fn(Role) -> Option<CertificateDer<'static>>,
    ) -> Result<Self, PkiError> {
        SpiffeId::new(fleet, Role::Server, "x")?;
        let of = |role| intermediate(role).ok_or(PkiError::Mismatch { what: "an intermediate CA is missing" });
        let (server, node, user) = (of(Role::Server)?, of(Role::Node)?, of(Role::User)?);
        let pin = Pin::of_certificate(&root)?;
        let anchors = Self { fleet: fleet.to_owned(), root, pin, server, node, user, former: None };
        Role::ALL.into_iter().try_for_each(|role| anchors.check(role))?;
        Ok(anchors)
    }

    /// Adds the previous CAs, so that certificates issued by `former` are also accepted.
    #[must_use]
    pub fn with_former(self, former: FleetAnchors) -> Self {
        Self { former: Some(Arc::new(former)), ..self }
    }

    /// Returns the previous CAs, if certificates issued by them are still accepted.
    pub fn former(&self) -> Option<&FleetAnchors> {
        self.former.as_deref()
    }

    fn check(&self, role: Role) -> Result<(), PkiError> {
        let root = certificate::parse(&self.root)?;
        let intermediate = certificate::parse(self.intermediate(role))?;
        if intermediate.verify_signature(Some(root.public_key())).is_err() {
            return Err(PkiError::Mismatch { what: "an intermediate was not signed by the root" });
        }
        let usage = intermediate.extended_key_usage().map_err(|_| NotACertificate)?;
        let serves = usage.as_ref().is_some_and(|usage| usage.value.server_auth);
        let calls = usage.as_ref().is_some_and(|usage| usage.value.client_auth);
        if serves != (role == Role::Server) || !calls {
            return Err(PkiError::Mismatch { what: "an intermediate has the wrong key usage for its role" });
        }
        Ok(())
    }

    /// Returns the fleet ID, which is part of every SPIFFE ID.
    pub fn fleet(&self) -> &str {
        &self.fleet
    }

    /// Returns the root CA certificate.
    pub const fn root(&self) -> &CertificateDer<'static> {
        &self.root
    }

    /// Returns the certificate of the intermediate CA for `role`.
    pub const fn intermediate(&self, role: Role) -> &CertificateDer<'static> {
        match role {
            Role::Server => &self.server,
            Role::Node => &self.node,
            Role::User => &self.user,
        }
    }

    /// Returns the pin (public key hash) of the root CA. Machines receive it as `muster.ca`, in a
    /// kernel parameter or a systemd credential.
    pub const fn pin(&self) -> Pin {
        self.pin
    }

    /// Returns the verifier for client certificates of `role`.
    ///
    /// # Errors
    /// Returns an error if the intermediate CA is not a valid trust anchor. This cannot happen in
    /// practice, because [`FleetAnchors::new`] validates it.
    pub fn role_verifier(&self, role: Role) -> Result<RoleVerifier, VerifyError> {
        let former = self.former().map(|former| former.intermediate(role).clone());
        RoleVerifier::new(role, &self.fleet, std::iter::once(self.intermediate(role).clone()).chain(former).collect())
    }

    /// Returns the verifier for the certificates of the fleet's other servers.
    pub fn server_verifier(&self) -> ServerVerifier {
        let verifier = ServerVerifier::new(Anchor::Root(self.root.clone())).expecting_fleet(&self.fleet);
        match self.former() {
            Some(former) => verifier.or(Anchor::Root(former.root.clone())),
            None => verifier,
        }
    }
}
