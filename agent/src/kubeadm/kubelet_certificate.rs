//! The client certificate of this machine's kubelet.
//!
//! The kubelet keeps it in its own file and prefers that file to any bootstrap token (kubelet
//! pkg/kubelet/certificate/bootstrap). So a certificate of an earlier cluster, or one that a power
//! cut left half written, would keep the machine out for ever.

use std::io;
use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use serde::Deserialize;
use zeroize::Zeroizing;

use super::call::{self, CallEnd};
use super::certificates::Parsed;
use super::{Cause, Diagnosis, Kubeadm, Scrubber};
use crate::executor::{Feed, Job};
use crate::host::Host;

/// The certificate and key that the kubelet uses, in one file. It may be a symlink.
pub(super) const CURRENT: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

/// Where the kubelet keeps that file and those before it, named by date.
const FOLDER: &str = "/var/lib/kubelet/pki";
const EARLIER: &str = "kubelet-client-2";
/// The file there for a certificate that the agent has written.
pub(super) const WRITTEN: &str = "/var/lib/kubelet/pki/kubelet-client-muster.pem";

/// With this the kubelet asks for a certificate when it has none.
pub(super) const BOOTSTRAP: &str = "/etc/kubernetes/bootstrap-kubelet.conf";

/// Whether the file is there and useless, so that the kubelet can't start.
pub(super) fn is_broken(host: &dyn Host) -> bool {
    host.exists(CURRENT) && !host.read(CURRENT).is_ok_and(|pem| is_whole(&pem))
}

/// Whether the kubelet has a kubeconfig and a certificate, and so needs no bootstrap token.
pub(super) fn is_in_use(host: &dyn Host) -> bool {
    host.exists("/etc/kubernetes/kubelet.conf") && host.exists(CURRENT) && !is_broken(host)
}

/// The certificate, if it has run out. The kubelet then can't ask for another one.
pub(super) fn run_out(host: &dyn Host) -> Option<Parsed> {
    Parsed::of(&Zeroizing::new(host.read(CURRENT).ok()?)).filter(|it| it.ends_ms <= host.unix_ms())
}

/// Makes [`CURRENT`] a link if it is a plain file. The kubelet starts with a plain file, but never
/// replaces one: "expected … to be a symlink" (client-go util/certificate/certificate_store.go).
pub(super) fn let_rotate(host: &dyn Host) -> io::Result<()> {
    host.turn_into_link(CURRENT, WRITTEN.rsplit('/').next().unwrap_or_default())
}

fn is_whole(pem: &[u8]) -> bool {
    CertificateDer::from_pem_slice(pem).is_ok() && PrivateKeyDer::from_pem_slice(pem).is_ok()
}

/// Repairs a certificate that a power cut broke, if that is possible here: the previous certificate
/// is still valid for weeks, and a kubelet with a bootstrap token needs none. Returns what was
/// done.
pub(super) fn mend(host: &dyn Host) -> io::Result<Option<&'static str>> {
    if !is_broken(host) {
        return Ok(None);
    }
    let mut earlier = host.files(FOLDER)?;
    earlier.retain(|name| name.starts_with(EARLIER));
    earlier.sort_unstable_by(|one, other| other.cmp(one));
    let paths = earlier.iter().map(|name| format!("{FOLDER}/{name}"));
    for path in paths.chain(host.exists(WRITTEN).then(|| WRITTEN.to_owned())) {
        let pem = Zeroizing::new(host.read(&path)?);
        if is_whole(&pem) {
            host.lay(CURRENT, 0o600, &pem)?;
            return Ok(Some("the one before it is in its place"));
        }
    }
    if host.exists(BOOTSTRAP) {
        host.remove(CURRENT)?;
        return Ok(Some("it is removed, and the kubelet asks for another one with its bootstrap token"));
    }
    Ok(None)
}

/// The bytes in one line of 64 base64 characters (RFC 7468).
const PEM_LINE_BYTES: usize = 48;

/// Where kubeadm writes a temporary kubeconfig. /run is in memory.
const MADE_IN: &str = "/run/muster";
/// The time limit for kubeadm to sign one certificate.
const LIMIT: Duration = Duration::from_secs(60);

impl Kubeadm {
    /// Generates the kubelet's key, has a server certify it, and writes both. The kubelet then
    /// submits no CSR, so the join no longer depends on Muster.
    pub(super) async fn request_kubelet_certificate(&self, job: &Job, feed: &Feed) -> Result<(), Diagnosis> {
        let failure = |cause, why: &dyn std::fmt::Display| Diagnosis {
            cause,
            message: format!("the kubelet's client certificate was not issued: {why}"),
            phase: None,
        };
        let signer = feed.signer().ok_or_else(|| failure(Cause::Interrupted, &"no server is connected"))?;
        let key = KeyPair::generate().map_err(|error| failure(Cause::Unknown, &error))?;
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
        feed.line(format!("writing the kubelet's client certificate to {CURRENT}"));
        let written = self.host.lay(CURRENT, 0o600, pem.as_bytes()).and_then(|()| let_rotate(self.host.as_ref()));
        written.map_err(|error| failure(Cause::FilesNotWritten, &format!("cannot write {CURRENT}: {error}")))
    }

    /// Gives a cluster's first kubelet its certificate in advance. Otherwise the kubelet would
    /// request one as soon as the API server answers, with two problems. While `kubeadm init` runs,
    /// the cluster approves that request by itself, whoever should approve. And if nobody approves
    /// it in time, kubeadm leaves a kubelet.conf whose certificate is never renewed, so the kubelet
    /// fails after a year.
    pub(super) async fn certify_kubelet(&self, job: &Job, scrubber: &Scrubber, feed: &Feed) {
        if let Some(config) = &job.payload.config_path {
            self.certify_kubelet_by(config, job, scrubber, feed).await;
        }
    }

    /// Has kubeadm sign a certificate for the kubelet with this machine's `ca.key`.
    pub(super) async fn certify_kubelet_by(&self, config: &str, job: &Job, scrubber: &Scrubber, feed: &Feed) {
        let host = self.host.as_ref();
        let arguments = ["init", "phase", "kubeconfig", "kubelet", "--config", config, "--kubeconfig-dir", MADE_IN];
        let arguments = arguments.map(str::to_owned).to_vec();
        let end = call::kubeadm(host, arguments, LIMIT, &job.stop, scrubber, feed).await;
        let path = format!("{MADE_IN}/kubelet.conf");
        let made = host.read(&path).map(Zeroizing::new).ok().and_then(|yaml| of_kubeconfig(&yaml));
        let laid = match made {
            Some(pem) if end == CallEnd::Done => host.lay(CURRENT, 0o600, &pem).and_then(|()| let_rotate(host)),
            // For example with an external CA. kubeadm's usual way then applies.
            _ => Ok(()),
        };
        if let Err(error) = host.remove(&path).and(laid) {
            tracing::warn!(%error, "the kubelet was given no certificate");
        }
    }
}

#[derive(Deserialize)]
struct Kubeconfig {
    users: Vec<User>,
}

#[derive(Deserialize)]
struct User {
    user: Login,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Login {
    client_certificate_data: String,
    client_key_data: String,
}

/// The kubelet's PEM file, from a kubeconfig with embedded certificate and key; else `None`.
fn of_kubeconfig(yaml: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
    let config: Kubeconfig = serde_saphyr::from_str(std::str::from_utf8(yaml).ok()?).ok()?;
    let Login { client_certificate_data, client_key_data } = config.users.into_iter().next()?.user;
    let key = Zeroizing::new(client_key_data);
    let mut pem = Zeroizing::new(STANDARD.decode(client_certificate_data).ok()?);
    pem.extend_from_slice(&Zeroizing::new(STANDARD.decode(key.as_bytes()).ok()?));
    is_whole(&pem).then_some(pem)
}
