//! A user-supplied HTTPS certificate that third-party clients trust. It is reloaded when its files
//! change.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use muster_secrets::pki::not_after_ms;
use parking_lot::RwLock;
use rustls::{
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject as _};
use sha2::{Digest as _, Sha256};
use tokio_util::sync::CancellationToken;
use webpki::EndEntityCert;
use zeroize::Zeroizing;

use crate::clock::now_ms;
use crate::telemetry::metrics;

/// How often the certificate and key files are checked for changes, so that a renewal need not
/// notify the server.
const RELOAD_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum file size in bytes, about 5 times the size of a chain of 12 certificates.
const BYTES_MAX: u64 = 256 * 1024;

/// An HTTPS certificate and its key, loaded from PEM files. If the files become invalid, the server
/// keeps using the last valid pair.
pub struct WebCertificate {
    /// The configuration section that specifies the files.
    section: &'static str,
    certificate: PathBuf,
    key: PathBuf,
    // Nothing is awaited or computed while this lock is held.
    current: RwLock<Current>,
}

#[derive(Clone)]
struct Current {
    certified: Arc<CertifiedKey>,
    /// SHA-256 digest of both files.
    digest: [u8; 32],
}

impl WebCertificate {
    /// Loads a certificate chain and its key from PEM files. `section` is the configuration section
    /// to name in errors.
    ///
    /// # Errors
    /// Fails if a file cannot be read or parsed, or if the key does not match the certificate.
    pub fn read(section: &'static str, (certificate, key): (PathBuf, PathBuf)) -> anyhow::Result<Self> {
        let current = read(&certificate, &key).with_context(|| format!("[{section}]"))?;
        Ok(Self { section, certificate, key, current: RwLock::new(current) })
    }

    /// Reloads the certificate and key files, for use in later TLS handshakes. Returns whether the
    /// files changed.
    ///
    /// # Errors
    /// Fails in the same cases as [`WebCertificate::read`]. The previous certificate then stays in
    /// use.
    pub fn reload(&self) -> anyhow::Result<bool> {
        let next = read(&self.certificate, &self.key)?;
        let mut current = self.current.write();
        let is_new = next.digest != current.digest;
        *current = next;
        Ok(is_new)
    }

    /// Reloads the files every minute until shutdown, and reports the certificate's expiry.
    pub async fn reload_periodically(self: Arc<Self>, shutdown: CancellationToken) {
        let (mut error_logged, mut was_expired) = (false, false);
        loop {
            self.expires_at_ms().into_iter().for_each(|end_ms| metrics::web_certificate_expiry(self.section, end_ms));
            let is_expired = self.expiry_error().is_some();
            if is_expired && !was_expired {
                tracing::error!(of = self.section, path = %self.certificate.display(), "web certificate has expired; renew it");
            }
            was_expired = is_expired;
            tokio::select! {
                () = shutdown.cancelled() => return,
                () = tokio::time::sleep(RELOAD_INTERVAL) => {}
            }
            match self.reload() {
                Ok(is_new) => {
                    error_logged = false;
                    if is_new {
                        tracing::info!(of = self.section, path = %self.certificate.display(), "reloaded web certificate");
                    }
                }
                // The files may not match in the middle of a renewal. Warn only once.
                Err(err) if !error_logged => {
                    error_logged = true;
                    tracing::warn!(of = self.section, err = %format!("{err:#}"), "failed to reload web certificate; still serving the previous one");
                }
                Err(_) => {}
            }
        }
    }

    fn certified_key(&self) -> Arc<CertifiedKey> {
        Arc::clone(&self.current.read().certified)
    }

    fn expires_at_ms(&self) -> Option<u64> {
        self.certified_key().cert.first().and_then(|leaf| not_after_ms(leaf).ok())
    }

    /// Returns an error message if the certificate has expired.
    pub fn expiry_error(&self) -> Option<String> {
        let end_ms = self.expires_at_ms()?;
        let path = self.certificate.display();
        (end_ms < now_ms()).then(|| {
            format!("the web certificate in {path} has expired: renew it, and the server reloads it within a minute")
        })
    }

    /// Returns whether the certificate is valid for `host`, a DNS name or an IP address.
    pub fn is_for(&self, host: &str) -> bool {
        self.certified_key().cert.first().is_some_and(|leaf| is_for_host(leaf, host))
    }
}

impl ResolvesServerCert for WebCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.certified_key())
    }
}

impl fmt::Debug for WebCertificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("WebCertificate").field(&self.certificate).finish()
    }
}

/// Checks whether the certificate `leaf` is valid for `host`. As in browsers, only subject
/// alternative names count, not the common name.
fn is_for_host(leaf: &CertificateDer<'_>, host: &str) -> bool {
    let name = ServerName::try_from(host.trim_matches(['[', ']']));
    let leaf = EndEntityCert::try_from(leaf);
    leaf.is_ok_and(|leaf| name.is_ok_and(|name| leaf.verify_is_valid_for_subject_name(&name).is_ok()))
}

fn read(certificate: &Path, key: &Path) -> anyhow::Result<Current> {
    let (chain_pem, key_pem) = (content(certificate)?, content(key)?);
    let of = |path: &Path, what: &str| format!("{}: {what}", path.display());
    let chain: Vec<CertificateDer<'static>> = CertificateDer::pem_slice_iter(&chain_pem)
        .collect::<Result<_, _>>()
        .with_context(|| of(certificate, "contains invalid PEM certificate data"))?;
    ensure!(!chain.is_empty(), of(certificate, "contains no PEM certificate"));
    let private = PrivateKeyDer::from_pem_slice(&key_pem).with_context(|| of(key, "contains no PEM private key"))?;
    let certified = CertifiedKey::from_der(chain, private, &muster_trust::provider())
        .with_context(|| of(key, &format!("does not match the certificate {}", certificate.display())))?;
    let digest = Sha256::new().chain_update(chain_pem.as_slice()).chain_update(key_pem.as_slice()).finalize().into();
    Ok(Current { certified: Arc::new(certified), digest })
}

fn content(path: &Path) -> anyhow::Result<Zeroizing<Vec<u8>>> {
    use std::io::Read as _;
    let wrong = || format!("{}: failed to read", path.display());
    let mut content = Zeroizing::new(Vec::new());
    std::fs::File::open(path)
        .and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut content))
        .with_context(wrong)?;
    ensure!(content.len() as u64 <= BYTES_MAX, "{} is larger than {BYTES_MAX} bytes", path.display());
    Ok(content)
}

#[cfg(test)]
mod tests;
