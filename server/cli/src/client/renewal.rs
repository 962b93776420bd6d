//! Renews a user's client certificate, reusing the existing private key. Only the certificate file
//! is replaced, so the key and certificate always match.

use std::path::Path;

use jiff::Timestamp;
use muster_common::files;
use muster_proto::admin::v1::RenewUserRequest;
use muster_secrets::pki::certificates_to_pem;
use muster_trust::Peer;
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

use super::{Session, request_id};
use crate::console::Console;
use crate::context::Context;
use crate::exit::{Exit, Failure};

/// Rejects an expired client certificate locally, to give a more helpful error than the server
/// would.
///
/// # Errors
/// Fails if the certificate has expired. The error explains how to get a new one.
pub fn reject_expired(context: &Context, now: Timestamp) -> Result<(), Failure> {
    // An unreadable certificate is reported later, when it is needed.
    let Ok(peer) = context.user() else { return Ok(()) };
    let end = expiry_of(&peer);
    if now <= end {
        return Ok(());
    }
    if context.is_signed_in() {
        let failure = Failure::new(Exit::NotAllowed, format!("your sign-in to Muster expired on {end}"));
        return Err(failure.with_next("muster login"));
    }
    let name = peer.spiffe.id();
    let why = format!("the client certificate expired on {end} (local time is {now:.0})");
    if name.starts_with("server-") {
        let next = "correct this machine's clock if it is wrong; the local server issues a new certificate on startup: \
             systemctl restart muster";
        return Err(Failure::new(Exit::NotAllowed, why).with_next(next));
    }
    Err(Failure::new(Exit::NotAllowed, why).with_next(format!(
        "have an administrator, or someone on a server host, recreate your user: muster user revoke {name}, \
         then muster user add {name} --role ROLE --to FOLDER; then, here: muster context add NAME FOLDER \
         --replace; for a credentials file, use --to-file FILE instead"
    )))
}

/// Returns the expiry time of the client certificate, or `None` if it cannot be read.
pub(crate) fn certificate_expiry(context: &Context) -> Option<Timestamp> {
    context.user().ok().as_ref().map(expiry_of)
}

fn expiry_of(peer: &Peer) -> Timestamp {
    Timestamp::from_millisecond(i64::try_from(peer.not_after_ms).unwrap_or(i64::MAX)).unwrap_or(Timestamp::MAX)
}

/// Renews the user's client certificate if two thirds of its lifetime have passed. A renewal error
/// is printed, but does not fail the command.
pub(crate) async fn renew_if_due(context: &Context, session: &Session, console: &mut Console) {
    let now_ms = u64::try_from(console.now().as_millisecond()).unwrap_or_default();
    let Ok(peer) = context.user() else { return };
    if now_ms < peer.renew_at_ms() {
        return;
    }
    match renew(context, session).await {
        Ok(_) => console.info(&format!("renewed the client certificate: {}", context.certificate.display())),
        Err(failure) => console.warn(&format!("could not renew the client certificate: {}", failure.message)),
    }
}

/// Requests a new client certificate and overwrites the context's certificate file. Returns the new
/// expiry time in Unix milliseconds.
///
/// # Errors
/// Fails if the key cannot be read, no server signs the CSR, the issued certificate is for another
/// identity or key, or the file cannot be replaced.
pub(crate) async fn renew(context: &Context, session: &Session) -> Result<u64, Failure> {
    if context.is_self_contained() {
        let why = format!("{} also holds the key, so it is never changed", context.certificate.display());
        return Err(Failure::new(Exit::Invalid, why).with_next("have an administrator add a new user: muster user add"));
    }
    let before = context.user()?;
    let request = RenewUserRequest { request_id: request_id(), csr_der: csr_for_key_file(&context.key)? };
    let issued = session.call(async |client| client.users().renew_user(request.clone()).await).await?;
    let chain: Vec<CertificateDer<'_>> = issued.chain_der.into_iter().map(CertificateDer::from).collect();
    let after = Peer::from_certificates(&chain).map_err(|error| failed(&context.certificate, &error))?;
    if after.spiffe != before.spiffe || after.spki_fingerprint != before.spki_fingerprint {
        return Err(Failure::new(
            Exit::Failed,
            "the server issued a certificate for another identity or key; the current certificate was kept",
        ));
    }
    files::replace(&context.certificate, 0o644, certificates_to_pem(&chain).as_bytes())
        .map_err(|error| failed(&context.certificate, &error))?;
    Ok(after.not_after_ms)
}

/// Creates a PKCS#10 certificate signing request for the key stored at `key`.
fn csr_for_key_file(key: &Path) -> Result<Vec<u8>, Failure> {
    let der = PrivateKeyDer::from_pem_file(key).map_err(|error| failed(key, &error))?;
    let pair = KeyPair::try_from(&der).map_err(|error| failed(key, &error))?;
    csr_for_key(&pair).map_err(|error| failed(key, &error))
}

/// Creates a PKCS#10 certificate signing request with an empty subject.
///
/// # Errors
/// Fails if signing fails.
pub(crate) fn csr_for_key(pair: &KeyPair) -> Result<Vec<u8>, rcgen::Error> {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    Ok(params.serialize_request(pair)?.der().to_vec())
}

fn failed(path: &Path, error: &dyn std::fmt::Display) -> Failure {
    Failure::new(Exit::Failed, format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use muster_secrets::pki::{FleetPki, LeafParams, USER_LIFETIME_MS};

    use super::*;

    #[test]
    fn expired_certificate_error_explains_how_to_renew() {
        const NOW_MS: u64 = 1_800_000_000_000;
        let home = tempfile::tempdir().unwrap();
        let issued = FleetPki::generate("f", NOW_MS).unwrap().pki.issue(&LeafParams::user("o"), NOW_MS).unwrap();
        let certificate = home.path().join("local.crt");
        fs::write(&certificate, certificates_to_pem(&issued.certified.chain)).unwrap();
        let of = |certificate: &Path| Context {
            servers: Vec::new(),
            learned: Vec::new(),
            removed: [].into(),
            sign_in_servers: Vec::new(),
            issuer: None,
            ca_hash: String::new(),
            certificate: certificate.to_owned(),
            key: certificate.with_extension("key"),
        };
        let context = of(&certificate);
        let after = |ms: u64| Timestamp::from_millisecond(i64::try_from(NOW_MS + ms).unwrap()).unwrap();
        assert_eq!(reject_expired(&context, after(USER_LIFETIME_MS - 1000)), Ok(()));
        let refused = reject_expired(&context, after(USER_LIFETIME_MS + 1000)).unwrap_err();
        assert!(refused.message.contains("expired on 2028-01-15T08:00:00Z"), "{refused:?}");
        assert!(refused.next.as_ref().unwrap().contains("muster user add o "), "{refused:?}");
        assert_eq!(
            reject_expired(&of(Path::new("/absent")), after(0)),
            Ok(()),
            "an unreadable certificate is reported later"
        );
    }
}
