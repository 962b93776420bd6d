//! The fleet's own CAs: one root CA, and one intermediate CA each for servers, nodes and users.

use std::fmt;

use muster_trust::{Role, SUCCESSOR, SpiffeId};
use rcgen::{BasicConstraints, IsCa, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData};
use rustls_pki_types::{CertificateDer, PrivatePkcs8KeyDer};

use super::anchors::FleetAnchors;
use super::certificate::{self, BACKDATE_MS, CA_LIFETIME_MS};
use super::error::PkiError;
use super::issue::usages;
use crate::seal::SecretBytes;

/// A certificate authority: its certificate and its P-256 key.
pub struct CertificateAuthority {
    certificate: CertificateDer<'static>,
    issuer: Issuer<'static, KeyPair>,
}

impl CertificateAuthority {
    /// Creates a CA from its certificate and its P-256 key in PKCS#8 DER.
    ///
    /// # Errors
    /// Returns an error if the key is invalid or does not match the certificate, or if the
    /// certificate is not a CA certificate.
    pub fn from_parts(certificate: CertificateDer<'static>, key: &SecretBytes) -> Result<Self, PkiError> {
        let key = PrivatePkcs8KeyDer::from(key.expose());
        let key = KeyPair::from_pkcs8_der_and_sign_algo(&key, &rcgen::PKCS_ECDSA_P256_SHA256)
            .map_err(|_| PkiError::Mismatch { what: "a key is not a P-256 key in PKCS#8 form" })?;
        let parsed = certificate::parse(&certificate)?;
        if parsed.public_key().raw != key.subject_public_key_info() {
            return Err(PkiError::Mismatch { what: "a key does not belong to its certificate" });
        }
        if !parsed.is_ca() {
            return Err(PkiError::Mismatch { what: "a certificate is not a CA certificate" });
        }
        let issuer = Issuer::from_ca_cert_der(&certificate, key)?;
        Ok(Self { certificate, issuer })
    }

    /// Returns the CA certificate.
    pub const fn certificate(&self) -> &CertificateDer<'static> {
        &self.certificate
    }

    /// Returns a copy of the private key in PKCS#8 DER, so that it can be encrypted for storage.
    pub fn key(&self) -> SecretBytes {
        SecretBytes::from(self.issuer.key().serialized_der())
    }

    fn copy_key(&self) -> Result<KeyPair, PkiError> {
        let key = self.key();
        let der = PrivatePkcs8KeyDer::from(key.expose());
        Ok(KeyPair::from_pkcs8_der_and_sign_algo(&der, &rcgen::PKCS_ECDSA_P256_SHA256)?)
    }

    pub(super) const fn issuer(&self) -> &Issuer<'static, KeyPair> {
        &self.issuer
    }

    /// Returns the certificate's `notBefore` and `notAfter`, in milliseconds since the Unix epoch.
    pub(super) fn dates_ms(&self) -> (u64, u64) {
        // Cannot fail, because the certificate was parsed on construction. The fallback period is
        // never valid.
        certificate::parse(&self.certificate).map_or((0, 0), |parsed| certificate::dates_ms(&parsed))
    }
}

impl fmt::Debug for CertificateAuthority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Authority").field("key", &"[redacted]").finish_non_exhaustive()
    }
}

/// The newly generated CAs of a fleet. The root key is separate because it is only needed to rotate
/// intermediates. The caller should encrypt the root key for storage and then drop it.
#[derive(Debug)]
pub struct NewFleet {
    /// The CAs that a running server holds, without the root key.
    pub pki: FleetPki,
    /// The root CA's private key in PKCS#8 DER.
    pub root_key: SecretBytes,
}

/// A fleet's root certificate and intermediate CAs, as they are stored.
#[derive(Debug)]
pub struct FleetParts {
    /// The root certificate.
    pub root: CertificateDer<'static>,
    /// The intermediate CA for server certificates.
    pub server: CertificateAuthority,
    /// The intermediate CA for node certificates.
    pub node: CertificateAuthority,
    /// The intermediate CA for user certificates.
    pub user: CertificateAuthority,
}

/// The CAs of a fleet, with the intermediate keys needed to issue certificates.
#[derive(Debug)]
pub struct FleetPki {
    fleet: String,
    parts: FleetParts,
    crossing: Vec<CertificateDer<'static>>,
}

/// The CAs that will replace a fleet's current ones.
#[derive(Debug)]
pub struct Successor {
    /// The new root and intermediates, with new keys.
    pub fleet: NewFleet,
    /// The certificates that the old root CA cross-signed: one for the new server intermediate CA
    /// and one for the new root CA. They let a client that trusts only the old root verify a server
    /// and learn the new root.
    pub crossing: Vec<CertificateDer<'static>>,
}

impl FleetPki {
    /// Generates a root CA and its intermediates, each valid for 10 years.
    ///
    /// # Errors
    /// Returns an error if the fleet ID is not valid in a SPIFFE ID, or if the random number
    /// generator fails.
    pub fn generate(fleet: &str, now_ms: u64) -> Result<NewFleet, PkiError> {
        // Reject an invalid fleet id before generating any keys.
        SpiffeId::new(fleet, Role::Server, "x")?;
        let root = mk_root(mk_key()?, now_ms)?;
        Ok(NewFleet { pki: Self::with_existing_root(&root, fleet, now_ms)?, root_key: root.key() })
    }

    /// Creates new intermediate CAs under an existing root CA, for a fleet that is restored from a
    /// backup. The root is kept because machines have pinned it. The restored fleet rejects
    /// certificates issued by the old intermediates.
    ///
    /// # Errors
    /// Returns an error if the fleet ID is not valid in a SPIFFE ID, or if the random number
    /// generator fails.
    pub fn with_existing_root(root: &CertificateAuthority, fleet: &str, now_ms: u64) -> Result<Self, PkiError> {
        SpiffeId::new(fleet, Role::Server, "x")?;
        Self::with_keys(root, fleet, |_| mk_key(), now_ms)
    }

    /// Returns whether any of the fleet's CA certificates expires soon or is not valid at `now_ms`.
    pub fn needs_renewal(&self, now_ms: u64) -> bool {
        let parts = &self.parts;
        let certificates =
            [&parts.root, parts.server.certificate(), parts.node.certificate(), parts.user.certificate()];
        certificates.into_iter().any(|der| certificate::needs_renewal(der, now_ms))
    }

    /// Reissues the CA certificates for 10 years. The keys stay the same, so the fleet's pin and
    /// all issued certificates remain valid.
    ///
    /// # Errors
    /// Returns an error if `root_key` does not match the root certificate, or if the random number
    /// generator fails.
    pub fn renewed(&self, root_key: &SecretBytes, now_ms: u64) -> Result<Self, PkiError> {
        let root = CertificateAuthority::from_parts(self.parts.root.clone(), root_key)?;
        let renewed = Self::with_keys(&root, &self.fleet, |role| self.ca(role).copy_key(), now_ms)?;
        Ok(renewed.with_cross_signed(self.crossing.clone()))
    }

    /// Generates the new CAs for a CA rotation, cross-signed by the current root.
    ///
    /// # Errors
    /// Returns an error if `root_key` does not match the root certificate, or if the random number
    /// generator fails.
    pub fn successor(&self, root_key: &SecretBytes, now_ms: u64) -> Result<Successor, PkiError> {
        let old = CertificateAuthority::from_parts(self.parts.root.clone(), root_key)?;
        let fleet = Self::generate(&self.fleet, now_ms)?;
        let server = mk_intermediate(&old, Role::Server, fleet.pki.ca(Role::Server).copy_key()?, now_ms)?;
        let root = CertificateAuthority::from_parts(fleet.pki.root().clone(), &fleet.root_key)?;
        let (_, until_ms) = old.dates_ms();
        let endorsement = ca_params(SUCCESSOR, 0, now_ms, until_ms)?.signed_by(&root.copy_key()?, old.issuer())?;
        let crossing = vec![server.certificate, endorsement.into()];
        Ok(Successor { fleet, crossing })
    }

    /// Sets the extra certificates that servers present after a CA rotation: the cross-signed
    /// certificates ([`Successor::crossing`]) and the old root.
    #[must_use]
    pub fn with_cross_signed(self, crossing: Vec<CertificateDer<'static>>) -> Self {
        Self { crossing, ..self }
    }

    /// Returns the CA certificate chain to present after a leaf certificate issued for `role`.
    pub fn issuer_chain(&self, role: Role) -> Vec<CertificateDer<'static>> {
        let crossing = self.crossing.iter().filter(|_| role == Role::Server);
        [self.ca(role).certificate(), self.root()].into_iter().chain(crossing).cloned().collect()
    }

    fn with_keys(
        root: &CertificateAuthority,
        fleet: &str,
        key: impl Fn(Role) -> Result<KeyPair, PkiError>,
        now_ms: u64,
    ) -> Result<Self, PkiError> {
        let renewed_root = certificate::needs_renewal(&root.certificate, now_ms)
            .then(|| mk_root(root.copy_key()?, now_ms))
            .transpose()?;
        let root = renewed_root.as_ref().unwrap_or(root);
        let of = |role| mk_intermediate(root, role, key(role)?, now_ms);
        let (server, node, user) = (of(Role::Server)?, of(Role::Node)?, of(Role::User)?);
        let parts = FleetParts { root: root.certificate.clone(), server, node, user };
        Ok(Self { fleet: fleet.to_owned(), parts, crossing: Vec::new() })
    }

    /// Loads a fleet's CAs from their stored parts.
    ///
    /// # Errors
    /// Returns an error if an intermediate was not signed by the root or has the wrong key usage
    /// for its role.
    pub fn from_parts(fleet: &str, parts: FleetParts) -> Result<Self, PkiError> {
        let pki = Self { fleet: fleet.to_owned(), parts, crossing: Vec::new() };
        pki.anchors()?;
        Ok(pki)
    }

    /// Returns the CA certificates without their keys.
    ///
    /// # Errors
    /// Returns an error if the CAs are inconsistent. This cannot happen in practice, because
    /// [`FleetPki::from_parts`] validates them.
    pub fn anchors(&self) -> Result<FleetAnchors, PkiError> {
        let of = |role| Some(self.ca(role).certificate().clone());
        FleetAnchors::new(&self.fleet, self.parts.root.clone(), of)
    }

    /// Returns the fleet ID, which is part of every SPIFFE ID.
    pub fn fleet(&self) -> &str {
        &self.fleet
    }

    /// Returns the root CA certificate.
    pub const fn root(&self) -> &CertificateDer<'static> {
        &self.parts.root
    }

    /// Returns the intermediate CA for `role`.
    pub const fn ca(&self, role: Role) -> &CertificateAuthority {
        match role {
            Role::Server => &self.parts.server,
            Role::Node => &self.parts.node,
            Role::User => &self.parts.user,
        }
    }
}

fn mk_key() -> Result<KeyPair, PkiError> {
    Ok(KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?)
}

fn mk_root(key: KeyPair, now_ms: u64) -> Result<CertificateAuthority, PkiError> {
    let mut params = ca_params("muster fleet root", 1, now_ms, u64::MAX)?;
    params.use_authority_key_identifier_extension = false;
    let certificate = params.self_signed(&key)?.into();
    Ok(CertificateAuthority { certificate, issuer: Issuer::new(params, key) })
}

fn mk_intermediate(
    root: &CertificateAuthority,
    role: Role,
    key: KeyPair,
    now_ms: u64,
) -> Result<CertificateAuthority, PkiError> {
    let (_, until_ms) = root.dates_ms();
    let mut params = ca_params(&format!("muster {role} authority"), 0, now_ms, until_ms)?;
    params.extended_key_usages = usages(role);
    let certificate = params.signed_by(&key, root.issuer())?.into();
    Ok(CertificateAuthority { certificate, issuer: Issuer::new(params, key) })
}

/// Returns the parameters of a CA certificate that is valid for 10 years, but not beyond
/// `until_ms`. `below` is its path length constraint.
fn ca_params(name: &str, below: u8, now_ms: u64, until_ms: u64) -> Result<rcgen::CertificateParams, PkiError> {
    let not_after_ms = now_ms.saturating_add(CA_LIFETIME_MS).min(until_ms);
    let mut params = certificate::params(name, now_ms.saturating_sub(BACKDATE_MS), not_after_ms)?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(below));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

#[cfg(test)]
mod tests;
