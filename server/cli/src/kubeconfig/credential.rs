//! The kubectl credential plugin. The private key is generated locally and never sent to a server.
//!
//! The client certificate and its key are cached on disk, so that kubectl keeps working while the
//! Muster servers are unreachable. The cache uses the local clock, so clock skew does not affect
//! it.

use std::fs::{self, File};
use std::path::PathBuf;
use std::time::Duration;

use jiff::Timestamp;
use muster_common::files;
use muster_proto::admin::v1::{ClusterCertificate, IssueClusterCertificateRequest};
use rcgen::KeyPair;
use serde::{Deserialize, Serialize};
use serde_json::json;
use zeroize::{Zeroize as _, Zeroizing};

use crate::client::{Session, renewal};
use crate::console::{Console, plain, span};
use crate::context::Context;
use crate::exit::{Exit, Failure};

/// The API version of kubectl's `exec` credential protocol.
pub(super) const API_VERSION: &str = "client.authentication.k8s.io/v1";

/// Timeout for a renewal while the old certificate is still valid.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(3);
/// Delay in seconds before retrying a failed renewal.
const RETRY_DELAY_S: i64 = 60;

/// A cached certificate and its key. Times are Unix timestamps in seconds.
#[derive(Serialize, Deserialize)]
struct CachedCredential {
    /// Fingerprint of the Muster user key that requested this certificate. The cache is not reused
    /// with another key, which may have a different role.
    user: String,
    /// The requested lifetime in seconds, or 0 for the default.
    ttl_s: u32,
    certificate: String,
    key: String,
    got_s: i64,
    renew_s: i64,
    end_s: i64,
}

impl Drop for CachedCredential {
    fn drop(&mut self) {
        self.key.zeroize();
    }
}

impl CachedCredential {
    /// Checks that the cached certificate is not yet due for renewal. Also returns false if `now_s`
    /// is earlier than the time when the certificate was fetched.
    fn is_fresh(&self, now_s: i64) -> bool {
        (self.got_s..self.renew_s.min(self.end_s)).contains(&now_s)
    }

    fn exec_credential(&self) -> Zeroizing<String> {
        // kubectl runs the plugin again at this time, which leaves time to renew before expiry.
        let refresh_at = Timestamp::from_second(self.renew_s.min(self.end_s)).unwrap_or_default();
        let status = json!({
            "clientCertificateData": self.certificate,
            "clientKeyData": self.key,
            "expirationTimestamp": refresh_at.to_string(),
        });
        Zeroizing::new(json!({ "apiVersion": API_VERSION, "kind": "ExecCredential", "status": status }).to_string())
    }
}

/// Fetches and caches the client certificates for one cluster.
pub(super) struct Source<'a> {
    pub(super) context: &'a Context,
    pub(super) session: &'a Session,
    /// The cluster's id.
    pub(super) cluster: &'a str,
    pub(super) ttl: Option<Duration>,
}

impl Source<'_> {
    /// Prints an `ExecCredential` with the cached certificate, renewing it first if it is due.
    pub(super) async fn print(&self, console: &mut Console) -> Result<(), Failure> {
        if let Some(cached) = self.read().filter(|cached| cached.is_fresh(now_s())) {
            return console.data(&cached.exec_credential());
        }
        let _lock = self.lock();
        let cached = match self.read().filter(|cached| now_s() < cached.end_s) {
            // Another kubectl process renewed it while this one waited for the lock.
            Some(cached) if cached.is_fresh(now_s()) => cached,
            Some(old) => self.renew_or_keep(old, console).await,
            None => {
                let (cached, issued) = self.fetch().await.map_err(without_certificate)?;
                warn_unless_bound(&issued, console);
                cached
            }
        };
        console.data(&cached.exec_credential())
    }

    /// Fetches a new certificate and caches it.
    pub(super) async fn renew(&self) -> Result<ClusterCertificate, Failure> {
        let _lock = self.lock();
        Ok(self.fetch().await?.1)
    }

    async fn renew_or_keep(&self, mut old: CachedCredential, console: &mut Console) -> CachedCredential {
        let why = match tokio::time::timeout(RENEWAL_TIMEOUT, self.fetch()).await {
            Ok(Ok((new, _))) => return new,
            Ok(Err(failure)) => failure.message,
            Err(_) => "no server responded in time".to_owned(),
        };
        let left = span(u64::try_from(old.end_s - now_s()).unwrap_or_default());
        console.warn(&format!("muster: kubectl's certificate expires in {left} and could not be renewed: {why}"));
        (old.got_s, old.renew_s) = (now_s(), now_s() + RETRY_DELAY_S);
        self.write(&old);
        old
    }

    async fn fetch(&self) -> Result<(CachedCredential, ClusterCertificate), Failure> {
        let failed = |error: rcgen::Error| Failure::new(Exit::Failed, format!("cannot generate a key: {error}"));
        let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(failed)?;
        let request = IssueClusterCertificateRequest {
            cluster: self.cluster.to_owned(),
            csr_der: renewal::csr_for_key(&pair).map_err(failed)?,
            ttl_seconds: self.ttl_s(),
        };
        let issued = self
            .session
            .call(async |client| client.clusters().issue_cluster_certificate(request.clone()).await)
            .await?;
        let [at_s, until_s] = [&issued.server_time, &issued.not_after].map(|at| at.as_ref().map_or(0, |at| at.seconds));
        // Subtract 1 second, because all these times are rounded down.
        let (got_s, left_s) = (now_s(), until_s.saturating_sub(at_s).clamp(1, i64::from(u32::MAX)) - 1);
        let cached = CachedCredential {
            user: self.user()?,
            ttl_s: self.ttl_s(),
            certificate: issued.certificate_pem.clone(),
            key: pair.serialize_pem(),
            got_s,
            renew_s: got_s + left_s / 2,
            end_s: got_s + left_s,
        };
        self.write(&cached);
        Ok((cached, issued))
    }

    fn ttl_s(&self) -> u32 {
        self.ttl.map_or(0, |ttl| u32::try_from(ttl.as_secs().max(1)).unwrap_or(u32::MAX))
    }

    fn user(&self) -> Result<String, Failure> {
        Ok(self.context.user()?.spki_fingerprint.to_string())
    }

    fn path(&self) -> PathBuf {
        let cluster: String = self.cluster.chars().filter(|c| c.is_ascii_alphanumeric() || *c == '-').collect();
        self.context.key.with_extension(format!("{cluster}.kubectl"))
    }

    fn read(&self) -> Option<CachedCredential> {
        let cached: CachedCredential = serde_json::from_slice(&Zeroizing::new(fs::read(self.path()).ok()?)).ok()?;
        (cached.ttl_s == self.ttl_s() && self.user().ok()? == cached.user).then_some(cached)
    }

    /// Writes the cache, ignoring errors. The directory may be read-only, as in CI; each kubectl
    /// call then fetches its own certificate.
    fn write(&self, cached: &CachedCredential) {
        if let Ok(text) = serde_json::to_vec(cached).map(Zeroizing::new) {
            let _ = files::replace(&self.path(), 0o600, &text);
        }
    }

    /// Takes a file lock so that only one kubectl process at a time requests a certificate. The
    /// lock is released when the returned file is dropped.
    ///
    /// The user's key file is locked instead of the cache file, because each write replaces the
    /// cache file.
    fn lock(&self) -> Option<File> {
        File::open(&self.context.key).ok().filter(|file| file.lock().is_ok())
    }
}

#[expect(clippy::disallowed_methods, reason = "kubectl checks expiry against this machine's wall clock")]
fn now_s() -> i64 {
    Timestamp::now().as_second()
}

/// Prefixes the error message to say that it comes from Muster, because kubectl prints it among its
/// own messages. Also replaces the hint with one that applies to kubectl users.
fn without_certificate(mut failure: Failure) -> Failure {
    failure.message = format!("muster could not get a certificate for kubectl: {}", failure.message);
    let next = match failure.exit {
        Exit::Conflict => "if the cluster was recreated: muster kubeconfig",
        Exit::NotAllowed if failure.reason.as_deref() == Some("SignInEnded") => "muster login",
        Exit::NotAllowed => "ask an administrator of the fleet",
        _ => "muster doctor; without the fleet, /etc/kubernetes/admin.conf of a control plane still works",
    };
    // Replace the default hint, which refers to options that cannot be passed through kubectl.
    failure.with_next(next)
}

/// Warns if the cluster may not have granted the certificate its role.
pub(super) fn warn_unless_bound(issued: &ClusterCertificate, console: &mut Console) {
    if !issued.bindings_problem.is_empty() {
        console.warn(&format!("warning: kubectl may say Forbidden, because {}", plain(&issued.bindings_problem)));
    }
}
