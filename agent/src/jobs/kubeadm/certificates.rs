//! Reads the certificates that kubeadm created on a control-plane node.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_model::ca_rotation::{REVISIONS_PATH, Revisions};
use muster_model::certificates::{BACKDATED_MS, CertificateKind, CertificateValidity};
use muster_trust::kubeconfig::Kubeconfig;
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use x509_parser::public_key::PublicKey;
use zeroize::Zeroizing;

use crate::host::Host;

/// kubeadm's directory for certificates and keys.
pub(crate) const PKI: &str = "/etc/kubernetes/pki";
/// The file name of the cluster CA, without the extension.
pub(crate) const CA: &str = "ca";
/// The controller manager's signing certificate during a CA rotation. It refuses a bundle.
pub(crate) const SIGNER: &str = "/etc/kubernetes/pki/ca.signer.crt";
/// The new cluster CA, signed by the old one. While this file exists, the API server sends it with its own
/// certificate, for clients that have not loaded the new CA.
pub(crate) const CROSS_SIGNED: &str = "/etc/kubernetes/pki/ca.cross-signed.crt";
/// The file stems of all CAs, relative to [`PKI`].
const CAS: [&str; 3] = [CA, "front-proxy-ca", "etcd/ca"];

/// A leaf certificate that `kubeadm certs renew` can renew.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Leaf {
    /// The file name: a certificate under [`PKI`], or a kubeconfig in `/etc/kubernetes`.
    pub(crate) file: &'static str,
    /// The file name of the CA that signs this certificate, without the extension.
    pub(crate) ca: &'static str,
}

/// The API server's serving certificate.
pub(crate) const API_SERVER: Leaf = Leaf { file: "apiserver.crt", ca: CA };

/// All leaf certificates that kubeadm can renew. A control-plane node may lack some of them, for
/// example if etcd is external.
pub(crate) const LEAVES: [Leaf; 11] = [
    API_SERVER,
    Leaf { file: "apiserver-kubelet-client.crt", ca: CA },
    Leaf { file: "front-proxy-client.crt", ca: "front-proxy-ca" },
    Leaf { file: "apiserver-etcd-client.crt", ca: "etcd/ca" },
    Leaf { file: "etcd/server.crt", ca: "etcd/ca" },
    Leaf { file: "etcd/peer.crt", ca: "etcd/ca" },
    Leaf { file: "etcd/healthcheck-client.crt", ca: "etcd/ca" },
    Leaf { file: "admin.conf", ca: CA },
    Leaf { file: "super-admin.conf", ca: CA },
    Leaf { file: "controller-manager.conf", ca: CA },
    Leaf { file: "scheduler.conf", ca: CA },
];

/// The validity period and key algorithm of a certificate. Times are Unix milliseconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CertificateInfo {
    pub(crate) begins_ms: u64,
    pub(crate) ends_ms: u64,
    /// The key algorithm in kubeadm's notation, such as `RSA-2048`. `None` if kubeadm does not
    /// support the key type.
    pub(crate) key_algorithm: Option<String>,
}

impl CertificateInfo {
    /// Parses the first certificate in `pem`.
    pub(crate) fn from_pem(pem: &[u8]) -> Option<Self> {
        let der = CertificateDer::from_pem_slice(pem).ok()?;
        let (_, certificate) = x509_parser::parse_x509_certificate(&der).ok()?;
        let ms = |time: x509_parser::time::ASN1Time| u64::try_from(time.timestamp()).unwrap_or(0).saturating_mul(1000);
        let key_algorithm = match certificate.public_key().parsed() {
            Ok(PublicKey::RSA(key)) => Some(format!("RSA-{}", key.key_size())),
            Ok(PublicKey::EC(key)) => Some(format!("ECDSA-P{}", key.key_size())),
            _ => None,
        };
        let validity = certificate.validity();
        Some(Self { begins_ms: ms(validity.not_before), ends_ms: ms(validity.not_after), key_algorithm })
    }

    /// Returns the certificate's lifetime in milliseconds, excluding the margin by which its start
    /// time was backdated.
    pub(crate) fn life_ms(&self) -> u64 {
        let valid_ms = self.ends_ms.saturating_sub(self.begins_ms);
        if valid_ms > BACKDATED_MS { valid_ms - BACKDATED_MS } else { valid_ms }
    }

    pub(crate) fn end(&self, name: &str, kind: CertificateKind) -> CertificateValidity {
        CertificateValidity { name: name.to_owned(), kind, ends_ms: self.ends_ms, life_ms: self.life_ms() }
    }
}

impl Leaf {
    /// Returns the path of the certificate or kubeconfig file.
    pub(crate) fn path(self) -> String {
        format!("{}/{}", if self.key_path().is_some() { PKI } else { "/etc/kubernetes" }, self.file)
    }

    /// Returns the path of the private key, or `None` for a kubeconfig, which embeds its key.
    pub(crate) fn key_path(self) -> Option<String> {
        self.file.strip_suffix(".crt").map(|stem| format!("{PKI}/{stem}.key"))
    }

    /// Returns the certificate's name as an argument of `kubeadm certs renew`.
    pub(crate) fn kubeadm_name(self) -> String {
        self.file.trim_end_matches(".crt").replace('/', "-")
    }

    /// Reads and parses the certificate. Returns `None` if it is missing or invalid.
    pub(crate) fn read(self, host: &dyn Host) -> Option<CertificateInfo> {
        let content = Zeroizing::new(host.read(&self.path()).ok()?);
        if self.key_path().is_some() {
            return CertificateInfo::from_pem(&content);
        }
        let kubeconfig = Kubeconfig::parse(&content).ok()?;
        let pem = kubeconfig.users().find_map(|user| STANDARD.decode(user.client_certificate_data.as_ref()?).ok());
        CertificateInfo::from_pem(&pem?)
    }
}

/// Returns the revisions of the cluster's PKI that this node has loaded.
pub(crate) fn revisions(host: &dyn Host) -> Revisions {
    host.read(REVISIONS_PATH).ok().and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default()
}

/// Returns `pem` up to the end of its first block.
pub(crate) fn first_block(pem: &[u8]) -> &[u8] {
    let mut end = 0;
    for line in pem.split_inclusive(|byte| *byte == b'\n') {
        end += line.len();
        if line.starts_with(b"-----END ") {
            break;
        }
    }
    &pem[..end]
}

/// Checks whether the first CA of the PEM `bundle` has signed `certificate`.
pub(crate) fn is_signed_by(certificate: &CertificateDer<'_>, bundle: &[u8]) -> bool {
    CertificateDer::from_pem_slice(bundle).is_ok_and(|ca| has_signed(&ca, certificate))
}

/// Checks whether `ca` has signed `certificate`.
pub(crate) fn has_signed(ca: &CertificateDer<'_>, certificate: &CertificateDer<'_>) -> bool {
    match [certificate, ca].map(|der| x509_parser::parse_x509_certificate(der)) {
        [Ok((_, leaf)), Ok((_, ca))] => leaf.verify_signature(Some(ca.public_key())).is_ok(),
        _ => false,
    }
}

/// Checks whether this machine has the private key of the CA `ca`.
pub(crate) fn can_sign(host: &dyn Host, ca: &str) -> bool {
    host.exists(&format!("{PKI}/{ca}.key"))
}

/// Reads the first certificate in the file of the CA named `ca`. If the file is a bundle, the first
/// certificate is the one used for signing.
pub(crate) fn ca(host: &dyn Host, ca: &str) -> Option<CertificateInfo> {
    CertificateInfo::from_pem(&host.read(&format!("{PKI}/{ca}.crt")).ok()?)
}

/// Returns the expiry times of all leaf and CA certificates on this machine.
pub(crate) fn expiries(host: &dyn Host) -> Vec<CertificateValidity> {
    let leaves = LEAVES.iter().filter_map(|leaf| {
        let kind = if can_sign(host, leaf.ca) { CertificateKind::Renewable } else { CertificateKind::External };
        Some(leaf.read(host)?.end(leaf.file, kind))
    });
    let of_ca = |name: &&str| Some(ca(host, name)?.end(&format!("{name}.crt"), CertificateKind::CertificateAuthority));
    leaves.chain(CAS.iter().filter_map(of_ca)).collect()
}

/// Restores the CA certificates that kubeadm dropped when it renewed a kubeconfig. `before` and
/// `renewed` are the old and new file contents. Returns the repaired kubeconfig, or `None` if no CA
/// was dropped.
///
/// kubeadm embeds only the first certificate of `ca.crt`, which would break a CA rotation in
/// progress.
pub(crate) fn with_restored_cas(before: &[u8], renewed: &[u8]) -> Option<Zeroizing<String>> {
    let certificates = |pem: &[u8]| CertificateDer::pem_slice_iter(pem).flatten().collect::<Vec<_>>();
    let (old, new) = (Kubeconfig::parse(before).ok()?, Kubeconfig::parse(renewed).ok()?);
    let (written, wanted) = old.clusters().find_map(|(name, old)| {
        let (_, new) = new.clusters().find(|(other, _)| *other == name)?;
        let written = new.certificate_authority_data.as_deref()?;
        let mut all = STANDARD.decode(old.certificate_authority_data.as_ref()?).ok()?;
        let first = STANDARD.decode(written).ok()?;
        let trusted = certificates(&all);
        if trusted.len() < 2 || all == first {
            return None;
        }
        if certificates(&first).iter().any(|certificate| !trusted.contains(certificate)) {
            all = [first, all].join(&b'\n');
        }
        Some((written, STANDARD.encode(all)))
    })?;
    Some(Zeroizing::new(std::str::from_utf8(renewed).ok()?.replace(written, &wanted)))
}
