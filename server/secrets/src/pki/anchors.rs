//! The certificates of a fleet's CAs, used to verify peers. Learners have them too.

use std::sync::{Arc, Mutex, PoisonError, RwLock};

use muster_trust::{
    Anchor, CallerVerifier, NotACertificate, Pin, Role, RoleVerifier, ServerVerifier, SpiffeId, VerifyError,
};
use rustls_pki_types::CertificateDer;

use super::certificate;
use super::error::PkiError;

/// Root and intermediates of one fleet, certificates alone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FleetAnchors {
    fleet: String,
    root: CertificateDer<'static>,
    pin: Pin,
    server: CertificateDer<'static>,
    node: CertificateDer<'static>,
    operator: CertificateDer<'static>,
    /// The previous CAs, while certificates issued by them are still accepted.
    former: Option<Arc<FleetAnchors>>,
}

/// The authorities of a running server's fleet as they are now; cheap to clone.
#[derive(Clone, Debug)]
pub struct CurrentAnchors {
    current: Arc<RwLock<Arc<FleetAnchors>>>,
    updating: Arc<Mutex<()>>,
}

impl CurrentAnchors {
    /// Begins with these.
    pub fn new(anchors: FleetAnchors) -> Self {
        Self { current: Arc::new(RwLock::new(Arc::new(anchors))), updating: Arc::default() }
    }

    /// The current anchors.
    pub fn get(&self) -> Arc<FleetAnchors> {
        Arc::clone(&self.current.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Replaces the anchors with those that `read` returns, if any. Updates run one at a time, so
    /// an older reading never overwrites a newer one. [`Self::get`] does not wait for `read`.
    pub fn update(&self, read: impl FnOnce() -> Option<FleetAnchors>) {
        let _updating = self.updating.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(anchors) = read() {
            *self.current.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(anchors);
        }
    }

    /// The client verifier for the listener of `role`. It uses the anchors that are current at each
    /// handshake. For `is_recorded` see [`RoleVerifier::check_with_record`].
    pub fn caller_verifier(
        &self,
        role: Role,
        is_recorded: impl Fn(&Pin, [&[u8]; 2]) -> bool + Send + Sync + 'static,
    ) -> CallerVerifier {
        let current = self.clone();
        // Making a verifier parses the intermediates, so it is kept until they change.
        let kept = Mutex::new(None::<(Arc<FleetAnchors>, Arc<RoleVerifier>)>);
        CallerVerifier::new(move |leaf, _, now| {
            let (anchors, mut kept) = (current.get(), kept.lock().unwrap_or_else(PoisonError::into_inner));
            let verifier = match kept.as_ref().filter(|(of, _)| Arc::ptr_eq(of, &anchors)) {
                Some((_, verifier)) => verifier.clone(),
                None => Arc::new(anchors.role_verifier(role)?),
            };
            *kept = Some((anchors, verifier.clone()));
            drop(kept);
            verifier.check_with_record(leaf, now, &is_recorded)
        })
    }

    /// The client verifier for calls from other servers, which present their full chain. It uses
    /// the anchors that are current at each handshake.
    pub fn server_caller_verifier(&self) -> CallerVerifier {
        let current = self.clone();
        CallerVerifier::new(move |leaf, rest, now| current.get().server_verifier().check(leaf, rest, now))
    }
}

impl FleetAnchors {
    /// The fleet with this root, and with these intermediates by role.
    ///
    /// # Errors
    /// If the fleet's id cannot stand in an identity, an intermediate is missing, was not signed by
    /// the root, or may not be used for its role.
    pub fn new(
        fleet: &str,
        root: CertificateDer<'static>,
        intermediate: impl Fn(Role) -> Option<CertificateDer<'static>>,
    ) -> Result<Self, PkiError> {
        SpiffeId::new(fleet, Role::Server, "x")?;
        let of = |role| intermediate(role).ok_or(PkiError::Mismatch { what: "an intermediate is missing" });
        let (server, node, operator) = (of(Role::Server)?, of(Role::Node)?, of(Role::Operator)?);
        let pin = Pin::of_certificate(&root)?;
        let anchors = Self { fleet: fleet.to_owned(), root, pin, server, node, operator, former: None };
        Role::ALL.into_iter().try_for_each(|role| anchors.check(role))?;
        Ok(anchors)
    }

    /// Also accepts certificates issued by `former`.
    #[must_use]
    pub fn following(self, former: FleetAnchors) -> Self {
        Self { former: Some(Arc::new(former)), ..self }
    }

    /// The previous CAs, while certificates issued by them are still accepted.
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
            return Err(PkiError::Mismatch { what: "an intermediate is not for its role" });
        }
        Ok(())
    }

    /// The fleet's id, which stands in every identity.
    pub fn fleet(&self) -> &str {
        &self.fleet
    }

    /// The root certificate.
    pub const fn root(&self) -> &CertificateDer<'static> {
        &self.root
    }

    /// The intermediate that issues to `role`.
    pub const fn intermediate(&self, role: Role) -> &CertificateDer<'static> {
        match role {
            Role::Server => &self.server,
            Role::Node => &self.node,
            Role::Operator => &self.operator,
        }
    }

    /// The pin of the root, which machines get as `muster.ca`.
    pub const fn pin(&self) -> Pin {
        self.pin
    }

    /// The verifier for client certificates of `role`.
    ///
    /// # Errors
    /// If the intermediate cannot be an anchor, which [`FleetAnchors::new`] rules out.
    pub fn role_verifier(&self, role: Role) -> Result<RoleVerifier, VerifyError> {
        let former = self.former().map(|former| former.intermediate(role).clone());
        RoleVerifier::new(role, &self.fleet, std::iter::once(self.intermediate(role).clone()).chain(former).collect())
    }

    /// The verifier for the fleet's other servers.
    pub fn server_verifier(&self) -> ServerVerifier {
        let verifier = ServerVerifier::new(Anchor::Root(self.root.clone())).expecting_fleet(&self.fleet);
        match self.former() {
            Some(former) => verifier.or(Anchor::Root(former.root.clone())),
            None => verifier,
        }
    }
}
