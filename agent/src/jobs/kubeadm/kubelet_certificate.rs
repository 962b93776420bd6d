//! Manages the kubelet's certificates.
//!
//! If the kubelet has a client certificate file, it ignores its bootstrap token (kubelet
//! pkg/kubelet/certificate/bootstrap). A stale or damaged file would therefore prevent the kubelet
//! from ever authenticating.

use std::io;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use muster_model::Cause;
use muster_trust::kubeconfig::Kubeconfig;
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use zeroize::Zeroizing;

use super::Kubeadm;
use super::call::{self, CallOutcome};
use super::cause::Diagnosis;
use super::certificates::{CertificateInfo, has_signed, is_signed_by};
use super::change_detection::{KUBELET_CONFIG, kubelet_flag};
use super::scrub::Scrubber;
use crate::host::Host;
use crate::host::content::read_text;
use crate::jobs::{Job, JobReporter};

/// The PEM file with the kubelet's current client certificate and key. It may be a symlink.
pub(crate) const CURRENT: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

/// The directory of the kubelet's current and previous certificates, which are named by date.
const DIRECTORY: &str = "/var/lib/kubelet/pki";
const ROTATED_PREFIX: &str = "kubelet-client-2";
/// The file that holds a kubelet certificate written by the agent.
pub(crate) const WRITTEN: &str = "/var/lib/kubelet/pki/kubelet-client-muster.pem";

/// The self-signed serving certificate and key that the kubelet generates at its first start.
pub(crate) const SERVING: [&str; 2] = ["/var/lib/kubelet/pki/kubelet.crt", "/var/lib/kubelet/pki/kubelet.key"];

/// The serving certificate that a kubelet with `serverTLSBootstrap` gets from the cluster, in its certificate directory
/// (client-go util/certificate/certificate_store.go).
const REQUESTED_SERVING: &str = "kubelet-server-current.pem";
/// The time in which a kubelet's request for a serving certificate should be approved and signed.
pub(crate) const SERVING_TIMEOUT: Duration = Duration::from_secs(90);

const KUBECONFIG: &str = "/etc/kubernetes/kubelet.conf";
const CA_FILE: &str = "/etc/kubernetes/pki/ca.crt";

/// The kubeconfig that the kubelet uses to request its first certificate.
pub(crate) const BOOTSTRAP: &str = "/etc/kubernetes/bootstrap-kubelet.conf";

/// Checks whether the kubelet's client certificate file exists but is invalid, which prevents the
/// kubelet from starting.
pub(crate) fn is_broken(host: &dyn Host) -> bool {
    host.exists(CURRENT) && !host.read(CURRENT).is_ok_and(|pem| has_certificate_and_key(&pem))
}

/// Describes the fault in the kubelet's credentials that the job `reissue-kubelet-certificate` repairs,
/// if there is one.
pub(crate) fn fault(host: &dyn Host) -> Option<&'static str> {
    // With a bootstrap token, the kubelet creates its certificate and its kubeconfig itself.
    let is_missing = !host.exists(CURRENT) && !host.exists(BOOTSTRAP) && read_text(host, KUBECONFIG).contains(CURRENT);
    if is_broken(host) {
        Some("its kubelet's certificate is empty or half written, as after a power cut")
    } else if is_missing {
        Some("its kubelet's certificate is missing")
    } else if expired(host).is_some() {
        Some("its kubelet's certificate has expired, for example after a long shutdown")
    } else if host.read(CURRENT).is_ok_and(|pem| has_other_key(&Zeroizing::new(pem))) {
        Some("its kubelet's key does not belong to its certificate")
    } else if lacks_kubeconfig(host) {
        Some("its kubelet's kubeconfig is empty or missing")
    } else {
        has_damaged_serving_key(host).then_some("its kubelet's serving key is damaged")
    }
}

/// Checks whether the kubelet has a client certificate that none of `cas` has signed.
pub(crate) fn is_foreign(host: &dyn Host, cas: &[CertificateDer<'_>]) -> bool {
    let pem = Zeroizing::new(host.read(CURRENT).unwrap_or_default());
    let is_trusted = |certificate: &CertificateDer<'_>| cas.iter().any(|ca| has_signed(ca, certificate));
    !cas.is_empty() && CertificateDer::from_pem_slice(&pem).is_ok_and(|certificate| !is_trusted(&certificate))
}

fn has_other_key(pem: &[u8]) -> bool {
    let (Ok(certificate), Ok(key)) = (CertificateDer::from_pem_slice(pem), PrivateKeyDer::from_pem_slice(pem)) else {
        return false;
    };
    let pair = CertifiedKey::from_der(vec![certificate], key, &muster_trust::provider());
    matches!(pair, Err(rustls::Error::InconsistentKeys(_)))
}

fn lacks_kubeconfig(host: &dyn Host) -> bool {
    host.size(KUBECONFIG) == 0 && host.size(CA_FILE) > 0 && host.size(KUBELET_CONFIG) > 0 && !host.exists(BOOTSTRAP)
}

/// Checks whether the key of a serving certificate that the kubelet has generated cannot be loaded. Its
/// issuer is `NODE-ca@TIME` (client-go util/cert).
fn has_damaged_serving_key(host: &dyn Host) -> bool {
    let [certificate, key] = SERVING.map(|path| Zeroizing::new(host.read(path).unwrap_or_default()));
    let is_generated = CertificateDer::from_pem_slice(&certificate).is_ok_and(|der| {
        x509_parser::parse_x509_certificate(&der).is_ok_and(|(_, it)| it.issuer().to_string().contains("-ca@"))
    });
    // The kubelet writes the key after the certificate.
    is_generated && !key.is_empty() && PrivateKeyDer::from_pem_slice(&key).is_err()
}

/// Writes the kubelet's kubeconfig for `endpoint` if it is lost, and deletes a damaged serving key with
/// its certificate, which the kubelet generates again.
pub(crate) fn repair_other_files(host: &dyn Host, endpoint: &str) -> io::Result<()> {
    if has_damaged_serving_key(host) {
        SERVING.iter().rev().try_for_each(|path| host.remove(path))?;
    }
    if !lacks_kubeconfig(host) {
        return Ok(());
    }
    let ca = STANDARD.encode(host.read(CA_FILE)?);
    // The names are those that the kubelet writes after its TLS bootstrap.
    let kubeconfig = format!(
        "apiVersion: v1
kind: Config
clusters:
- name: default-cluster
  cluster:
    certificate-authority-data: {ca}
    server: https://{endpoint}
users:
- name: default-auth
  user:
    client-certificate: {CURRENT}
    client-key: {CURRENT}
contexts:
- name: default-context
  context:
    cluster: default-cluster
    user: default-auth
current-context: default-context
"
    );
    host.write_atomic(KUBECONFIG, 0o600, kubeconfig.as_bytes())
}

/// Checks whether the kubelet has a kubeconfig and a certificate, and so needs no bootstrap token.
pub(crate) fn is_in_use(host: &dyn Host) -> bool {
    host.exists(KUBECONFIG) && host.exists(CURRENT) && !is_broken(host)
}

/// Returns the kubelet's certificate if it has expired. The kubelet cannot renew an expired
/// certificate.
pub(crate) fn expired(host: &dyn Host) -> Option<CertificateInfo> {
    CertificateInfo::from_pem(&Zeroizing::new(host.read(CURRENT).ok()?)).filter(|it| it.ends_ms <= host.unix_ms())
}

/// Checks whether the kubelet configuration `config` has the kubelet request its serving certificate.
pub(crate) fn requests_serving_certificate(config: &str) -> bool {
    serde_saphyr::from_str::<serde_json::Value>(config).is_ok_and(|it| it["serverTLSBootstrap"] == true)
}

/// Returns for how long the kubelet has waited for a valid serving certificate, or `None` if it has one or
/// requests none. Such a kubelet fails every TLS handshake, although its Node is Ready.
pub(crate) fn time_without_serving_certificate(host: &dyn Host) -> Option<Duration> {
    let config = read_text(host, KUBELET_CONFIG);
    let is_requested = kubelet_flag(host, "--rotate-server-certificates")
        .map_or_else(|| requests_serving_certificate(&config), |value| value != "false");
    // The kubelet serves this file until it gets a certificate.
    let has_own_file = config.contains("tlsCertFile") || kubelet_flag(host, "--tls-cert-file").is_some();
    let directory = kubelet_flag(host, "--cert-dir").unwrap_or_else(|| DIRECTORY.to_owned());
    let current = CertificateInfo::from_pem(read_text(host, &format!("{directory}/{REQUESTED_SERVING}")).as_bytes());
    if !is_requested || has_own_file || current.is_some_and(|it| it.ends_ms > host.unix_ms()) {
        return None;
    }
    // A CA rotation deletes the certificate, which changes the directory.
    let changed_ms = host.written_ms(KUBELET_CONFIG).max(host.written_ms(&directory));
    Some(Duration::from_millis(host.unix_ms().saturating_sub(changed_ms)))
}

/// Returns the paths in the kubelet's certificate directory at which its serving certificate may be.
pub(crate) fn serving_paths(host: &dyn Host) -> Vec<String> {
    let directory = kubelet_flag(host, "--cert-dir").unwrap_or_else(|| DIRECTORY.to_owned());
    vec![format!("{directory}/{REQUESTED_SERVING}"), SERVING[0].replace(DIRECTORY, &directory)]
}

/// Turns [`CURRENT`] into a symlink if it is a regular file. The kubelet can rotate its client
/// certificate only if that path is a symlink (client-go util/certificate/certificate_store.go).
pub(crate) fn enable_rotation(host: &dyn Host) -> io::Result<()> {
    host.replace_with_symlink(CURRENT, WRITTEN.rsplit('/').next().unwrap_or_default())
}

/// Deletes the kubelet's earlier client certificates and its serving certificates, unless the first CA of
/// `bundle` has signed them. The kubelet requests a new serving certificate, and [`repair`] finds no old one.
pub(crate) fn remove_foreign(host: &dyn Host, bundle: &[u8]) -> io::Result<()> {
    foreign(host, bundle)?.iter().try_for_each(|path| host.remove(path))
}

/// Returns the paths of the certificates that [`remove_foreign`] deletes.
pub(crate) fn foreign(host: &dyn Host, bundle: &[u8]) -> io::Result<Vec<String>> {
    let names = host.entries(DIRECTORY)?.into_iter().map(|entry| entry.name);
    let rotated = names.filter(|name| name.starts_with(ROTATED_PREFIX) || name.starts_with("kubelet-server-"));
    let is_foreign = |path: &String| {
        !CertificateDer::from_pem_slice(read_text(host, path).as_bytes()).is_ok_and(|it| is_signed_by(&it, bundle))
    };
    Ok(rotated.map(|name| format!("{DIRECTORY}/{name}")).filter(is_foreign).collect())
}

fn has_certificate_and_key(pem: &[u8]) -> bool {
    CertificateDer::from_pem_slice(pem).is_ok() && PrivateKeyDer::from_pem_slice(pem).is_ok()
}

/// Repairs the kubelet's client certificate file if a power loss damaged it, and returns a
/// description of the repair, if any.
///
/// Restores the previous certificate, which normally stays valid for weeks. If there is no previous
/// certificate but the kubelet has a bootstrap token, deletes the damaged file.
pub(crate) fn repair(host: &dyn Host) -> io::Result<Option<&'static str>> {
    if !is_broken(host) {
        return Ok(None);
    }
    let mut earlier = host.files(DIRECTORY)?;
    earlier.retain(|name| name.starts_with(ROTATED_PREFIX));
    earlier.sort_unstable_by(|one, other| other.cmp(one));
    let paths = earlier.iter().map(|name| format!("{DIRECTORY}/{name}"));
    for path in paths.chain(host.exists(WRITTEN).then(|| WRITTEN.to_owned())) {
        let pem = Zeroizing::new(host.read(&path)?);
        if has_certificate_and_key(&pem) {
            host.write_atomic(CURRENT, 0o600, &pem)?;
            return Ok(Some("restored the previous certificate"));
        }
    }
    if host.exists(BOOTSTRAP) {
        host.remove(CURRENT)?;
        return Ok(Some("deleted it; the kubelet will request a new one with its bootstrap token"));
    }
    Ok(None)
}

/// Deletes the kubelet's self-signed serving certificate and key if a power loss has emptied either
/// file. Returns whether they were deleted.
///
/// The kubelet (1.33) generates the pair only if both files are missing, and exits at every start
/// if it cannot load them (cmd/kubelet/app/server.go, `InitializeTLS`). Non-empty files are kept,
/// because the user may have provided them.
pub(crate) fn remove_empty_serving_certificate(host: &dyn Host) -> io::Result<bool> {
    let is_empty = |path: &&str| host.read(path).is_ok_and(|content| Zeroizing::new(content).is_empty());
    let is_damaged = SERVING.iter().any(is_empty);
    if is_damaged {
        // The empty file goes last, so that a crash in between repeats the repair.
        let (empty, intact): (Vec<_>, Vec<_>) = SERVING.into_iter().partition(is_empty);
        intact.into_iter().chain(empty).try_for_each(|path| host.remove(path))?;
    }
    Ok(is_damaged)
}

/// The number of bytes encoded in one PEM line of 64 base64 characters (RFC 7468).
const PEM_LINE_BYTES: usize = 48;

/// The directory in which kubeadm writes a temporary kubeconfig. `/run` is a tmpfs.
const TEMP_KUBECONFIG_DIR: &str = "/run/muster";
/// The timeout for kubeadm to sign one certificate.
const LIMIT: Duration = Duration::from_secs(60);

impl Kubeadm {
    /// Generates a key for the kubelet, obtains a client certificate for it from a Muster server,
    /// and writes both to disk. The kubelet then does not need to submit a CSR.
    pub(crate) async fn request_kubelet_certificate(&self, job: &Job, reporter: &JobReporter) -> Result<(), Diagnosis> {
        let failure = |cause, why: &dyn std::fmt::Display| Diagnosis {
            cause,
            message: format!("the kubelet's client certificate was not issued: {why}"),
            phase: None,
        };
        let signer = reporter.signer().ok_or_else(|| failure(Cause::Interrupted, &"no server is connected"))?;
        let key =
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(|error| failure(Cause::Unknown, &error))?;
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        let request = params.serialize_request(&key).map_err(|error| failure(Cause::Unknown, &error))?;
        let certificate = signer.sign(job.key.attempt, request.der().to_vec()).await.map_err(|status| {
            let is_taken = status.code() == tonic::Code::AlreadyExists;
            failure(if is_taken { Cause::NameTaken } else { Cause::Interrupted }, &status.message())
        })?;
        let lines: Vec<String> = certificate.chunks(PEM_LINE_BYTES).map(|line| STANDARD.encode(line)).collect();
        let (lines, key) = (lines.join("\n"), Zeroizing::new(key.serialize_pem()));
        let pem = Zeroizing::new(format!("-----BEGIN CERTIFICATE-----\n{lines}\n-----END CERTIFICATE-----\n{}", *key));
        reporter.line(format!("writing the kubelet's client certificate to {CURRENT}"));
        let written =
            self.host.write_atomic(CURRENT, 0o600, pem.as_bytes()).and_then(|()| enable_rotation(self.host.as_ref()));
        written.map_err(|error| failure(Cause::FilesNotWritten, &format!("cannot write {CURRENT}: {error}")))
    }

    /// Issues the client certificate of a cluster's first kubelet before `kubeadm init` runs, so
    /// that this kubelet submits no CSR.
    ///
    /// A CSR during init would be approved automatically, even if the cluster is configured with
    /// another approver. Also, if the approval came late, kubeadm would leave a `kubelet.conf`
    /// whose certificate is never renewed.
    pub(crate) async fn certify_kubelet(&self, job: &Job, scrubber: &Scrubber, reporter: &JobReporter) {
        if let Some(config) = &job.payload.config_path {
            self.certify_kubelet_with_config(config, job, scrubber, reporter).await;
        }
    }

    /// Runs kubeadm to sign a kubelet certificate with this machine's `ca.key`, and installs it.
    pub(crate) async fn certify_kubelet_with_config(
        &self,
        config: &str,
        job: &Job,
        scrubber: &Scrubber,
        reporter: &JobReporter,
    ) {
        let host = self.host.as_ref();
        let arguments =
            ["init", "phase", "kubeconfig", "kubelet", "--config", config, "--kubeconfig-dir", TEMP_KUBECONFIG_DIR];
        let arguments = arguments.map(str::to_owned).to_vec();
        let end = call::kubeadm(host, arguments, LIMIT, &job.stop, scrubber, reporter).await;
        let path = format!("{TEMP_KUBECONFIG_DIR}/kubelet.conf");
        let issued = host.read(&path).map(Zeroizing::new).ok().and_then(|yaml| pem_from_kubeconfig(&yaml));
        let write_result = match issued {
            Some(pem) if end == CallOutcome::Done => {
                host.write_atomic(CURRENT, 0o600, &pem).and_then(|()| enable_rotation(host))
            }
            // Signing can fail, for example with an external CA. kubeadm's default flow then
            // applies.
            _ => Ok(()),
        };
        if let Err(error) = host.remove(&path).and(write_result) {
            tracing::warn!(%error, "cannot install the kubelet's certificate");
        }
    }
}

/// Extracts the embedded client certificate and key from a kubeconfig, as one PEM file.
fn pem_from_kubeconfig(yaml: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
    let kubeconfig = Kubeconfig::parse(yaml).ok()?;
    let user = kubeconfig.users().next()?;
    let mut pem = Zeroizing::new(STANDARD.decode(user.client_certificate_data.as_ref()?).ok()?);
    pem.extend_from_slice(&Zeroizing::new(STANDARD.decode(user.client_key_data.as_ref()?).ok()?));
    has_certificate_and_key(&pem).then_some(pem)
}
