//! Issues certificates to servers, nodes and users.

use std::net::IpAddr;

use muster_trust::{Role, SpiffeId, TlsIdentity, VOTERS};
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, KeyPair, KeyUsagePurpose, PublicKeyData, SanType};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName};

use super::certificate::{self, BACKDATE_MS};
use super::error::PkiError;
use super::fleet::FleetPki;
use super::request::CertificateRequest;
use crate::seal::SecretBytes;

const HOUR_MS: u64 = 3600 * 1000;
/// The lifetime of a node certificate in milliseconds: 1 day. It is renewed after two thirds of
/// that time.
pub const NODE_LIFETIME_MS: u64 = 24 * HOUR_MS;
/// The lifetime of a server certificate in milliseconds: 1 day. The server renews it after two
/// thirds of that time. Clients that are unaware of a server's removal trust it for at most this
/// long.
pub const SERVER_LIFETIME_MS: u64 = 24 * HOUR_MS;
/// The lifetime of a user certificate in milliseconds: 1 year.
pub const USER_LIFETIME_MS: u64 = 365 * 24 * HOUR_MS;

/// The parameters of a leaf certificate to be issued by a fleet CA.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeafParams {
    /// The role of the certificate's subject (server, node or user). It determines the issuing CA
    /// and the extended key usages.
    pub role: Role,
    /// The ID of the server, node or user that the certificate is issued to.
    pub id: String,
    /// The DNS names and IP addresses to include. Only server certificates may have them.
    pub names: Vec<String>,
    /// Whether the certificate marks the server as a Raft voter. This lets peers recognise a new
    /// voter before they have replicated its promotion.
    pub votes: bool,
    /// The lifetime from the time of issue, in milliseconds. It is capped at the expiry of the
    /// issuing CA.
    pub lifetime_ms: u64,
}

impl LeafParams {
    /// Returns the parameters for a node certificate that is valid for 1 day.
    pub fn node(id: &str) -> Self {
        Self { role: Role::Node, id: id.to_owned(), names: Vec::new(), votes: false, lifetime_ms: NODE_LIFETIME_MS }
    }

    /// Returns the parameters for a non-voting server's certificate that is valid for 1 day.
    pub fn server(id: &str, names: Vec<String>) -> Self {
        Self { role: Role::Server, id: id.to_owned(), names, votes: false, lifetime_ms: SERVER_LIFETIME_MS }
    }

    /// Returns the parameters for the certificate of a server that is a voter or is being promoted
    /// to one. It is valid for 1 day.
    pub fn voter(id: &str, names: Vec<String>) -> Self {
        Self { votes: true, ..Self::server(id, names) }
    }

    /// Returns the parameters for a user certificate that is valid for 1 year.
    pub fn user(id: &str) -> Self {
        Self { role: Role::User, id: id.to_owned(), names: Vec::new(), votes: false, lifetime_ms: USER_LIFETIME_MS }
    }
}

/// An issued certificate with its chain and validity period.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IssuedCertificate {
    /// The certificate chain: the leaf, its intermediate CA and the fleet root.
    pub chain: Vec<CertificateDer<'static>>,
    /// The start of the validity period, in milliseconds since the Unix epoch.
    pub not_before_ms: u64,
    /// The end of the validity period, in milliseconds since the Unix epoch.
    pub not_after_ms: u64,
}

/// An issued certificate together with its newly generated private key.
#[derive(Debug, Clone)]
pub struct NewIdentity {
    /// The certificate and its chain.
    pub certified: IssuedCertificate,
    /// The P-256 private key in PKCS#8 DER.
    pub key: SecretBytes,
}

impl NewIdentity {
    /// Converts the chain and key to a TLS identity.
    pub fn to_tls(&self) -> TlsIdentity {
        let key = PrivatePkcs8KeyDer::from(self.key.expose().to_vec());
        TlsIdentity { chain: self.certified.chain.clone(), key: PrivateKeyDer::Pkcs8(key) }
    }
}

impl FleetPki {
    /// Issues a certificate for the public key in a CSR.
    ///
    /// # Errors
    /// Returns an error if the CSR names a different identity than `terms`, if `terms` is invalid,
    /// or if the CA is not valid at `now_ms`.
    pub fn certify(
        &self,
        request: &CertificateRequest,
        terms: &LeafParams,
        now_ms: u64,
    ) -> Result<IssuedCertificate, PkiError> {
        let identity = SpiffeId::new(self.fleet(), terms.role, &terms.id)?;
        request.check_names(&identity)?;
        self.sign(request.public_key(), &identity, terms, now_ms)
    }

    /// Generates a P-256 key and issues a certificate for it.
    ///
    /// # Errors
    /// Returns the same errors as [`FleetPki::certify`].
    pub fn issue(&self, terms: &LeafParams, now_ms: u64) -> Result<NewIdentity, PkiError> {
        let identity = SpiffeId::new(self.fleet(), terms.role, &terms.id)?;
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certified = self.sign(&key, &identity, terms, now_ms)?;
        Ok(NewIdentity { certified, key: SecretBytes::from(key.serialized_der()) })
    }

    fn sign(
        &self,
        key: &impl PublicKeyData,
        identity: &SpiffeId,
        terms: &LeafParams,
        now_ms: u64,
    ) -> Result<IssuedCertificate, PkiError> {
        if terms.lifetime_ms < 1000 {
            return Err(PkiError::Lifetime);
        }
        let ca = self.ca(terms.role);
        let (ca_from_ms, ca_until_ms) = ca.dates_ms();
        if now_ms < ca_from_ms || now_ms >= ca_until_ms {
            return Err(PkiError::CaDates { role: terms.role });
        }
        let not_after_ms = now_ms.saturating_add(terms.lifetime_ms).min(ca_until_ms);
        // Round down to seconds to match the dates in the certificate.
        let not_before_ms = now_ms.saturating_sub(BACKDATE_MS).max(ca_from_ms) / 1000 * 1000;
        let not_after_ms = not_after_ms / 1000 * 1000;
        let mut params = certificate::params(identity.id(), not_before_ms, not_after_ms)?;
        fill(&mut params, identity, terms)?;
        let leaf = params.signed_by(key, ca.issuer())?;
        let chain = std::iter::once(leaf.into()).chain(self.issuer_chain(terms.role)).collect();
        Ok(IssuedCertificate { chain, not_before_ms, not_after_ms })
    }
}

fn fill(params: &mut CertificateParams, identity: &SpiffeId, terms: &LeafParams) -> Result<(), PkiError> {
    if terms.role != Role::Server && !terms.names.is_empty() {
        return Err(PkiError::NamesForRole { role: terms.role });
    }
    // A common name holds at most 64 characters (RFC 5280, ub-common-name), so a longer ID appears
    // only in the URI SAN.
    if identity.id().len() > 64 {
        params.distinguished_name = rcgen::DistinguishedName::new();
    }
    if terms.votes {
        params.distinguished_name.push(DnType::OrganizationName, VOTERS);
    }
    params.use_authority_key_identifier_extension = true;
    params.is_ca = rcgen::IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = usages(terms.role);
    let uri = identity.to_string().as_str().try_into()?;
    params.subject_alt_names = vec![SanType::URI(uri)];
    for name in &terms.names {
        params.subject_alt_names.push(alternative_name(name)?);
    }
    Ok(())
}

/// Returns the extended key usages for a role. Servers also need client authentication, because
/// they call each other.
pub(super) fn usages(role: Role) -> Vec<ExtendedKeyUsagePurpose> {
    match role {
        Role::Server => vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth],
        Role::Node | Role::User => vec![ExtendedKeyUsagePurpose::ClientAuth],
    }
}

fn alternative_name(name: &str) -> Result<SanType, PkiError> {
    let refused = || PkiError::Name { name: name.to_owned() };
    match ServerName::try_from(name).map_err(|_| refused())? {
        ServerName::DnsName(dns) => Ok(SanType::DnsName(dns.as_ref().try_into()?)),
        ServerName::IpAddress(ip) => Ok(SanType::IpAddress(IpAddr::from(ip))),
        _ => Err(refused()),
    }
}
