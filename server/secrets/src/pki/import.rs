//! Imports the PKI of an existing cluster.
//!
//! All files are validated before any is kept, and all problems are reported together. Each file is
//! re-encoded from its parsed PEM blocks, so unvalidated text is never kept.

use std::collections::BTreeMap;
use std::fmt;

use muster_trust::Pin;
use rcgen::{KeyPair, PublicKeyData};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, SubjectPublicKeyInfoDer};
use x509_parser::prelude::X509Certificate;

use super::cluster::{CertificateAuthority, ClusterPki, PkiFile, file};
use super::{certificate, pem};

mod directory;
mod report;

pub use directory::read_dir;
pub use report::{
    CaReport, CertificateReport, EXPIRES_SOON_MS, FileProblem, ImportError, ImportReport, KeyReport, Problem,
};

/// The maximum size of a PKI file in bytes. Real kubeadm files are only a few kilobytes.
const FILE_BYTES_MAX: usize = 64 * 1024;
/// The maximum number of certificates in an imported PEM bundle. It leaves room for a CA rotation
/// and for intermediate CAs.
const BUNDLE_CERTIFICATES_MAX: usize = 16;

/// Per-node files that kubeadm generates. They are not imported, because each control-plane node
/// gets its own.
const MACHINE_FILES: [&str; 14] = [
    "apiserver.crt",
    "apiserver.key",
    "apiserver-kubelet-client.crt",
    "apiserver-kubelet-client.key",
    file::ETCD_CLIENT_CRT,
    file::ETCD_CLIENT_KEY,
    "front-proxy-client.crt",
    "front-proxy-client.key",
    "etcd/server.crt",
    "etcd/server.key",
    "etcd/peer.crt",
    "etcd/peer.key",
    "etcd/healthcheck-client.crt",
    "etcd/healthcheck-client.key",
];
const SHARED_FILES: [&str; 8] = [
    file::CA_CRT,
    file::CA_KEY,
    file::FRONT_PROXY_CA_CRT,
    file::FRONT_PROXY_CA_KEY,
    file::ETCD_CA_CRT,
    file::ETCD_CA_KEY,
    file::SA_KEY,
    file::SA_PUB,
];

/// The result of a successful PKI import.
#[derive(Debug)]
pub struct Imported {
    /// The imported files.
    pub pki: ClusterPki,
    /// A summary of the imported, missing and ignored files.
    pub report: ImportReport,
}

/// Validates and imports the files of a kubeadm PKI directory, keyed by relative path. Only
/// `ca.crt` is required, which is enough to add workers; other missing files are listed in the
/// report. A CA certificate without its key is treated as an external CA.
///
/// # Errors
/// Returns an [`ImportError`] with all problems in the files that would be imported.
pub fn import(files: &BTreeMap<String, Vec<u8>>, now_ms: u64) -> Result<Imported, ImportError> {
    let mut reading = Importer { files, now_ms, accepted: BTreeMap::new(), problems: Vec::new(), missing: Vec::new() };
    let cas = CertificateAuthority::ALL.into_iter().filter_map(|ca| reading.ca(ca)).collect();
    let problems = [reading.service_accounts(), reading.etcd_client()];
    reading.problems.extend(problems.into_iter().filter_map(Result::err));
    if !reading.problems.is_empty() {
        return Err(ImportError { problems: reading.problems });
    }
    let (machine, unknown) = files
        .keys()
        .filter(|name| !SHARED_FILES.contains(&name.as_str()) && !reading.accepted.contains_key(name.as_str()))
        .cloned()
        .partition(|name| MACHINE_FILES.contains(&name.as_str()));
    let report = ImportReport { cas, missing: reading.missing, machine, unknown };
    Ok(Imported { pki: ClusterPki { files: reading.accepted }, report })
}

struct Importer<'a> {
    files: &'a BTreeMap<String, Vec<u8>>,
    now_ms: u64,
    accepted: BTreeMap<&'static str, PkiFile>,
    problems: Vec<FileProblem>,
    missing: Vec<&'static str>,
}

impl Importer<'_> {
    fn ca(&mut self, ca: CertificateAuthority) -> Option<CaReport> {
        let (certificate_file, key_file) = (ca.certificate_file(), ca.key_file());
        let certificates = self.files.get(certificate_file).map(|bytes| self.bundle(bytes));
        let key = self.files.get(key_file).map(|bytes| private_key(bytes));
        let certificates = match (certificates, &key) {
            (Some(Ok(certificates)), _) => certificates,
            (Some(Err(problem)), _) => return self.refuse(certificate_file, problem),
            (None, Some(_)) => {
                return self.refuse(key_file, Problem::KeyWithoutCertificate { certificate_file });
            }
            (None, None) if ca == CertificateAuthority::Cluster => {
                return self.refuse(certificate_file, Problem::Missing);
            }
            (None, None) => {
                self.missing.extend([certificate_file, key_file]);
                return None;
            }
        };
        let key_report = match key {
            None => KeyReport::External,
            Some(Err(problem)) => return self.refuse(key_file, problem),
            Some(Ok(key)) if certificates.signing_key != key.pair.public_key_raw() => {
                return self.refuse(key_file, Problem::KeyMismatch { certificate_file });
            }
            Some(Ok(key)) => {
                self.accepted.insert(key_file, key.file);
                KeyReport::Present
            }
        };
        self.accepted.insert(certificate_file, PkiFile::Public(certificates.text));
        Some(CaReport { ca, certificates: certificates.reports, key: key_report })
    }

    fn service_accounts(&mut self) -> Result<(), FileProblem> {
        let key =
            self.files.get(file::SA_KEY).map(|bytes| private_key(bytes)).transpose().map_err(in_file(file::SA_KEY))?;
        let public =
            self.files.get(file::SA_PUB).map(|bytes| public_keys(bytes)).transpose().map_err(in_file(file::SA_PUB))?;
        let text = |keys: &[Vec<u8>]| {
            PkiFile::Public(keys.iter().map(|key| pem::encode("PUBLIC KEY", key).to_string()).collect())
        };
        match (key, public) {
            (Some(key), Some(public)) if !public.contains(&key.pair.subject_public_key_info()) => {
                return Err(in_file(file::SA_PUB)(Problem::PublicKeyMismatch { key_file: file::SA_KEY }));
            }
            (Some(key), public) => {
                // kubeadm writes both files, but the public key can be derived if it is missing.
                let public = public.unwrap_or_else(|| vec![key.pair.subject_public_key_info()]);
                self.accepted.insert(file::SA_PUB, text(&public));
                self.accepted.insert(file::SA_KEY, key.file);
            }
            (None, Some(public)) => {
                self.accepted.insert(file::SA_PUB, text(&public));
                self.missing.push(file::SA_KEY);
            }
            (None, None) => self.missing.extend([file::SA_KEY, file::SA_PUB]),
        }
        Ok(())
    }

    /// Imports the etcd client certificate if etcd is external, because all control-plane nodes
    /// then share that certificate. etcd is assumed to be external if the etcd CA has no key.
    fn etcd_client(&mut self) -> Result<(), FileProblem> {
        let is_external =
            self.accepted.contains_key(file::ETCD_CA_CRT) && !self.accepted.contains_key(file::ETCD_CA_KEY);
        let pair = self.files.get(file::ETCD_CLIENT_CRT).zip(self.files.get(file::ETCD_CLIENT_KEY));
        let Some((certificate, key)) = pair.filter(|_| is_external) else { return Ok(()) };
        let key = private_key(key).map_err(in_file(file::ETCD_CLIENT_KEY))?;
        let text = client_certificate(certificate, &key.pair, self.now_ms).map_err(in_file(file::ETCD_CLIENT_CRT))?;
        self.accepted.insert(file::ETCD_CLIENT_CRT, PkiFile::Public(text));
        self.accepted.insert(file::ETCD_CLIENT_KEY, key.file);
        Ok(())
    }

    fn refuse<T>(&mut self, file: &'static str, problem: Problem) -> Option<T> {
        self.problems.push(FileProblem { file, problem });
        None
    }

    fn bundle(&self, bytes: &[u8]) -> Result<Bundle, Problem> {
        check_length(bytes)?;
        let mut bundle = Bundle::default();
        for item in CertificateDer::pem_slice_iter(bytes) {
            if bundle.reports.len() == BUNDLE_CERTIFICATES_MAX {
                return Err(Problem::TooManyCertificates { max: BUNDLE_CERTIFICATES_MAX });
            }
            let der = item.map_err(|_| Problem::NotPem)?;
            let parsed = certificate::parse(&der).map_err(|_| Problem::NotACertificate)?;
            match check_authority(&parsed, self.now_ms) {
                // After a CA rotation, the old CA may remain in the bundle after the new one.
                // Verifiers skip it once it has expired.
                Err(Problem::Expired { .. }) if !bundle.reports.is_empty() => {}
                outcome => outcome?,
            }
            if bundle.reports.is_empty() {
                bundle.signing_key = parsed.public_key().subject_public_key.data.to_vec();
            }
            bundle.reports.push(report(&parsed, self.now_ms));
            bundle.text.push_str(&pem::encode("CERTIFICATE", &der));
        }
        if bundle.reports.is_empty() { Err(Problem::NoCertificate) } else { Ok(bundle) }
    }
}

/// The certificates in one CA file. kubeadm signs with the key of the first certificate.
#[derive(Default)]
struct Bundle {
    signing_key: Vec<u8>,
    reports: Vec<CertificateReport>,
    text: String,
}

struct ParsedKey {
    pair: KeyPair,
    file: PkiFile,
}

impl fmt::Debug for ParsedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[redacted]")
    }
}

/// Returns a closure that attaches a file name to a problem.
fn in_file(file: &'static str) -> impl Fn(Problem) -> FileProblem {
    move |problem| FileProblem { file, problem }
}

fn check_length(bytes: &[u8]) -> Result<(), Problem> {
    if bytes.len() > FILE_BYTES_MAX { Err(Problem::TooLong { bytes_max: FILE_BYTES_MAX }) } else { Ok(()) }
}

/// Checks that the first certificate in the PEM chain `bytes` matches `key` and is valid at
/// `now_ms`. Returns the whole chain, re-encoded as PEM.
fn client_certificate(bytes: &[u8], key: &KeyPair, now_ms: u64) -> Result<String, Problem> {
    check_length(bytes)?;
    let mut text = String::new();
    for item in CertificateDer::pem_slice_iter(bytes) {
        let der = item.map_err(|_| Problem::NotPem)?;
        let parsed = certificate::parse(&der).map_err(|_| Problem::NotACertificate)?;
        if text.is_empty() {
            if parsed.public_key().subject_public_key.data.as_ref() != key.public_key_raw() {
                return Err(Problem::KeyMismatch { certificate_file: file::ETCD_CLIENT_CRT });
            }
            check_dates(&parsed, now_ms)?;
        }
        text.push_str(&pem::encode("CERTIFICATE", &der));
    }
    if text.is_empty() { Err(Problem::NoCertificate) } else { Ok(text) }
}

fn check_authority(certificate: &X509Certificate<'_>, now_ms: u64) -> Result<(), Problem> {
    if !certificate.is_ca() {
        return Err(Problem::NotACa);
    }
    // Without the extension, usage is unrestricted (RFC 5280, 4.2.1.3). `openssl req -x509` omits
    // it.
    let usage = certificate.key_usage().map_err(|_| Problem::NotACertificate)?;
    if usage.is_some_and(|usage| !usage.value.key_cert_sign()) {
        return Err(Problem::MayNotSign);
    }
    check_dates(certificate, now_ms)
}

fn check_dates(certificate: &X509Certificate<'_>, now_ms: u64) -> Result<(), Problem> {
    let (not_before_ms, not_after_ms) = certificate::dates_ms(certificate);
    if now_ms > not_after_ms {
        return Err(Problem::Expired { days: (now_ms - not_after_ms) / DAY_MS });
    }
    if now_ms < not_before_ms {
        return Err(Problem::NotYetValid { minutes: (not_before_ms - now_ms) / 60_000 });
    }
    Ok(())
}

const DAY_MS: u64 = 24 * 3600 * 1000;

fn report(certificate: &X509Certificate<'_>, now_ms: u64) -> CertificateReport {
    let (_, not_after_ms) = certificate::dates_ms(certificate);
    CertificateReport {
        subject: certificate.subject().to_string(),
        pin: Pin::from_spki(certificate.public_key().raw),
        not_after_ms,
        expires_soon: not_after_ms < now_ms.saturating_add(EXPIRES_SOON_MS),
    }
}

fn private_key(bytes: &[u8]) -> Result<ParsedKey, Problem> {
    check_length(bytes)?;
    let Ok(der) = PrivateKeyDer::from_pem_slice(bytes) else {
        let encrypted = b"ENCRYPTED";
        let is_encrypted = bytes.windows(encrypted.len()).any(|window| window == encrypted);
        return Err(if is_encrypted { Problem::EncryptedKey } else { Problem::NotAKey });
    };
    let label = match &der {
        PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        PrivateKeyDer::Pkcs8(_) => "PRIVATE KEY",
        _ => return Err(Problem::NotAKey),
    };
    let pair = KeyPair::try_from(&der).map_err(|_| Problem::UnusableKey)?;
    if pair.algorithm() == &rcgen::PKCS_ED25519 {
        return Err(Problem::Ed25519);
    }
    let file = PkiFile::Secret(pem::encode(label, der.secret_der()).into());
    Ok(ParsedKey { pair, file })
}

/// Reads all public keys in a service account key file. The file has several during a key rotation,
/// when the API server accepts tokens signed by the new or the old key
/// (`--service-account-key-file`).
fn public_keys(bytes: &[u8]) -> Result<Vec<Vec<u8>>, Problem> {
    check_length(bytes)?;
    let keys = SubjectPublicKeyInfoDer::pem_slice_iter(bytes).map(|key| Ok(key?.as_ref().to_vec()));
    let keys: Result<Vec<_>, rustls_pki_types::pem::Error> = keys.collect();
    keys.ok().filter(|keys| !keys.is_empty()).ok_or(Problem::NotAPublicKey)
}

#[cfg(test)]
mod tests;
