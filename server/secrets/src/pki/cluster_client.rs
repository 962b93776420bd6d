//! Client certificates with which the Raft leader or a user authenticates to a cluster's API
//! server. Each certificate grants membership of one Kubernetes group, is valid for at most 1 hour,
//! and is never stored.

mod issuer_name;

use muster_trust::{NotACertificate, TlsIdentity};
use rcgen::{DnType, ExtendedKeyUsagePurpose, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, pem::PemObject};

use super::certificate::{self, BACKDATE_MS};
use super::error::PkiError;
use super::request::CertificateRequest;

/// The lifetime in milliseconds of the client certificate that the Raft leader uses to connect to a
/// cluster's API server.
pub const LINK_LIFETIME_MS: u64 = 3600 * 1000;

/// The Kubernetes user and group to put in a client certificate.
#[derive(Debug, Clone, Copy)]
pub struct ClientTerms<'a> {
    /// The user name, used as the common name (CN).
    pub user: &'a str,
    /// The group name, used as the organization (O).
    pub group: &'a str,
}

/// Generates a P-256 key and issues a client certificate for it, for connecting to a cluster's API
/// server. `ca` and `key` are the contents of the cluster's `ca.crt` and `ca.key`. The first
/// certificate in `ca` is the issuer.
///
/// # Errors
/// Returns an error if the CA certificate and key can't be parsed or do not match, or if the CA is
/// not valid at `now_ms`.
pub fn issue_for_link(ca: &str, key: &[u8], terms: ClientTerms<'_>, now_ms: u64) -> Result<TlsIdentity, PkiError> {
    issue_until(ca, key, terms, now_ms, now_ms.saturating_add(LINK_LIFETIME_MS))
}

/// Generates a key and issues an API server client certificate that expires at `until_ms`. See
/// [`issue_for_link`] for the other parameters.
///
/// # Errors
/// Returns the same errors as [`issue_for_link`].
pub fn issue_until(
    ca: &str,
    key: &[u8],
    terms: ClientTerms<'_>,
    now_ms: u64,
    until_ms: u64,
) -> Result<TlsIdentity, PkiError> {
    let own = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let certificate = sign((ca, key), &own, terms, now_ms, until_ms)?;
    let own = PrivatePkcs8KeyDer::from(own.serialized_der().to_vec());
    Ok(TlsIdentity { chain: vec![certificate], key: PrivateKeyDer::Pkcs8(own) })
}

/// Issues an API server client certificate for the public key in the CSR `request`. `ca` holds the
/// contents of the cluster's `ca.crt` and `ca.key`. The certificate expires at `until_ms` or when
/// the CA expires, whichever is earlier.
///
/// # Errors
/// Returns the same errors as [`issue_for_link`].
pub fn issue_for_request(
    ca: (&str, &[u8]),
    request: &CertificateRequest,
    terms: ClientTerms<'_>,
    now_ms: u64,
    until_ms: u64,
) -> Result<CertificateDer<'static>, PkiError> {
    sign(ca, request.public_key(), terms, now_ms, until_ms)
}

/// Signs the CA `successor`, which Muster has generated, with the CA `ca`. A server that sends the result
/// is accepted by clients that trust only `ca` (RFC 4210, section 4.4). All certificates are PEM.
///
/// # Errors
/// Returns the same errors as [`issue_for_link`].
pub fn cross_sign(ca: (&str, &[u8]), successor: &str, now_ms: u64) -> Result<String, PkiError> {
    let successor = CertificateDer::from_pem_slice(successor.as_bytes()).map_err(|_| NotACertificate)?;
    let parsed = certificate::parse(&successor)?;
    let name = parsed.subject().iter_common_name().find_map(|name| name.as_str().ok()).ok_or(NotACertificate)?;
    let holder = rcgen::SubjectPublicKeyInfo::from_der(parsed.public_key().raw)?;
    let params = |from_ms, until_ms| super::cluster::ca_params(name, from_ms, until_ms);
    Ok(certificate::certificates_to_pem(&[sign_with(ca, &holder, &params, now_ms, certificate::dates_ms(&parsed).1)?]))
}

fn sign(
    ca: (&str, &[u8]),
    holder: &impl PublicKeyData,
    terms: ClientTerms<'_>,
    now_ms: u64,
    until_ms: u64,
) -> Result<CertificateDer<'static>, PkiError> {
    let params = |from_ms, until_ms| {
        let mut params = certificate::params(terms.user, from_ms, until_ms)?;
        params.distinguished_name.push(DnType::OrganizationName, terms.group);
        params.is_ca = rcgen::IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        Ok(params)
    };
    sign_with(ca, holder, &params, now_ms, until_ms)
}

/// Signs the certificate that `params` describes for a validity period within the CA's.
fn sign_with(
    (ca, key): (&str, &[u8]),
    holder: &impl PublicKeyData,
    params: &dyn Fn(u64, u64) -> Result<rcgen::CertificateParams, PkiError>,
    now_ms: u64,
    requested_until_ms: u64,
) -> Result<CertificateDer<'static>, PkiError> {
    let ca = CertificateDer::from_pem_slice(ca.as_bytes()).map_err(|_| NotACertificate)?;
    let key = PrivateKeyDer::from_pem_slice(key)
        .map_err(|_| PkiError::Mismatch { what: "a cluster's CA key can't be parsed" })?;
    let key = KeyPair::try_from(&key)?;
    let parsed = certificate::parse(&ca)?;
    if parsed.public_key().raw != key.subject_public_key_info() {
        return Err(PkiError::Mismatch { what: "a cluster's CA key does not belong to its certificate" });
    }
    let (from_ms, until_ms) = certificate::dates_ms(&parsed);
    if now_ms < from_ms || now_ms >= until_ms {
        return Err(PkiError::Mismatch { what: "a cluster's CA has expired or is not valid yet" });
    }
    let issuer = Issuer::from_ca_cert_der(&ca, &key)?;
    let until_ms = requested_until_ms.min(until_ms);
    let mut params = params(now_ms.saturating_sub(BACKDATE_MS).max(from_ms), until_ms)?;
    params.use_authority_key_identifier_extension = true;
    issuer_name::with_exact_issuer(params.signed_by(holder, &issuer)?.into(), parsed.subject().as_raw(), &key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pki::{ClusterPki, KeyAlgorithm, PkiFile, file};

    const NOW_MS: u64 = 1_800_000_000_000;
    const TERMS: ClientTerms<'_> = ClientTerms { user: "muster:server:1", group: "muster:controller" };

    fn mk_pki(algorithm: KeyAlgorithm) -> (String, String) {
        let pki = ClusterPki::generate(algorithm, NOW_MS).unwrap();
        let text = |name| pki.files.get(name).map(PkiFile::expose).unwrap().to_owned();
        (text(file::CA_CRT), text(file::CA_KEY))
    }

    #[test]
    fn certificate_for_kubernetes_api_access_is_short_lived_and_valid_only_for_client_auth() {
        for algorithm in [KeyAlgorithm::EcdsaP256, KeyAlgorithm::Rsa2048] {
            let (ca, key) = mk_pki(algorithm);
            let identity = issue_for_link(&ca, key.as_bytes(), TERMS, NOW_MS).unwrap();
            let leaf = certificate::parse(&identity.chain[0]).unwrap();
            assert_eq!(leaf.subject().to_string(), "CN=muster:server:1, O=muster:controller");
            let usage = leaf.extended_key_usage().unwrap().unwrap().value;
            assert!(usage.client_auth && !usage.server_auth && !leaf.is_ca());
            let (from_ms, until_ms) = certificate::dates_ms(&leaf);
            assert!(from_ms <= NOW_MS && until_ms - NOW_MS <= LINK_LIFETIME_MS);
            let ca = CertificateDer::from_pem_slice(ca.as_bytes()).unwrap();
            leaf.verify_signature(Some(certificate::parse(&ca).unwrap().public_key())).unwrap();
        }
    }

    #[test]
    fn cross_certificate_links_the_new_cas_certificates_to_the_old_ca() {
        let ((old, old_key), (new, new_key)) = (mk_pki(KeyAlgorithm::Rsa2048), mk_pki(KeyAlgorithm::EcdsaP256));
        let cross = cross_sign((&old, old_key.as_bytes()), &new, NOW_MS).unwrap();
        let identity = issue_for_link(&new, new_key.as_bytes(), TERMS, NOW_MS).unwrap();
        let [cross, old] = [cross, old].map(|pem| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap());
        for pair in [&identity.chain[0], &cross, &old].windows(2) {
            let [subject, issuer] = [pair[0], pair[1]].map(|der| certificate::parse(der).unwrap());
            assert!(issuer.is_ca() && subject.issuer() == issuer.subject());
            subject.verify_signature(Some(issuer.public_key())).unwrap();
        }
    }

    #[test]
    fn client_certificate_does_not_outlive_its_ca() {
        let (ca, key) = mk_pki(KeyAlgorithm::EcdsaP256);
        let end_ms = NOW_MS + certificate::CA_LIFETIME_MS;
        let late = issue_for_link(&ca, key.as_bytes(), TERMS, end_ms - 60_000).unwrap();
        assert!(certificate::dates_ms(&certificate::parse(&late.chain[0]).unwrap()).1 <= end_ms);
        assert!(issue_for_link(&ca, key.as_bytes(), TERMS, end_ms + 1).is_err());
        let (_, other) = mk_pki(KeyAlgorithm::EcdsaP256);
        assert!(issue_for_link(&ca, other.as_bytes(), TERMS, NOW_MS).is_err());
        assert!(issue_for_link(&ca, b"no key", TERMS, NOW_MS).is_err());
        assert!(issue_for_link("no certificate", key.as_bytes(), TERMS, NOW_MS).is_err());
    }

    #[test]
    fn issuer_name_matches_the_ca_subject_even_if_the_subject_repeats_an_attribute() {
        let directory =
            std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/vectors/ca/domain-components");
        let [ca, key] = ["ca.crt", "ca.key"].map(|name| std::fs::read_to_string(directory.join(name)).unwrap());
        let identity = issue_for_link(&ca, key.as_bytes(), TERMS, NOW_MS).unwrap();
        let leaf = certificate::parse(&identity.chain[0]).unwrap();
        assert_eq!(leaf.issuer().to_string(), "DC=com, DC=example, CN=Example Issuing CA");
        let ca = CertificateDer::from_pem_slice(ca.as_bytes()).unwrap();
        let ca = certificate::parse(&ca).unwrap();
        assert_eq!(leaf.issuer().as_raw(), ca.subject().as_raw());
        leaf.verify_signature(Some(ca.public_key())).unwrap();
    }
}
