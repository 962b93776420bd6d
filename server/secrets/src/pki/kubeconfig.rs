//! Parses the kubeconfig of an imported cluster. Only one API server, its CA and one user's inline
//! credentials are kept.
//!
//! Fields that would make a Muster server run commands (`exec`), read local files or redirect its
//! requests are rejected.

use std::fmt;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_model::address::{Address, AddressError, HTTPS_PORT};
use muster_trust::kubeconfig::{Cluster, Kubeconfig, User};
use rcgen::KeyPair;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use serde_json::json;
use zeroize::{Zeroize as _, Zeroizing};

use super::{certificate, pem};
use crate::seal::SecretText;

/// The maximum size of a kubeconfig in bytes, enough for a few dozen contexts.
pub const BYTES_MAX: usize = 256 * 1024;
/// The base64 encoding of the first characters of `apiVersion`, used to detect a base64-encoded
/// kubeconfig.
const IN_BASE64: &str = "YXBpVmVyc2lv";
/// Advice for a kubeconfig that refers to files.
const FLATTEN_HINT: &str = "use the output of `kubectl config view --raw --minify --flatten`, which inlines the data";
/// The hint in the error for a kubeconfig whose credentials work only on the user's machine.
const INLINE_CREDENTIALS_HINT: &str =
    "use an inline client certificate or token, as in /etc/kubernetes/admin.conf on a control plane";
/// The placeholders that `kubectl config view` prints instead of keys, certificates and tokens.
const REDACTION_MARKERS: [&str; 2] = ["DATA+OMITTED", "REDACTED"];

/// What Muster keeps of a validated kubeconfig: one API server, its CA and one user's credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterLogin {
    /// The API server's `host:port`, with an IPv6 address in brackets.
    pub server: String,
    /// The CA certificates that verify the API server, in PEM.
    pub ca: String,
    /// The credentials of the user.
    pub login: KubeconfigCredentials,
}

/// The credentials for the API server.
#[derive(Clone, PartialEq, Eq)]
pub enum KubeconfigCredentials {
    /// A client certificate.
    Certificate {
        /// The client certificate followed by any intermediates, in PEM.
        chain: String,
        /// The client's private key in PEM.
        key: SecretText,
    },
    /// A bearer token.
    Token(SecretText),
}

impl fmt::Debug for KubeconfigCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Certificate { .. } => "Certificate([redacted])",
            Self::Token(_) => "Token([redacted])",
        })
    }
}

/// An error parsing or validating a kubeconfig. It never contains a value that may be secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KubeconfigError {
    /// The input cannot be parsed as a kubeconfig.
    #[error("the kubeconfig is invalid: {0}")]
    Unreadable(String),
    /// The kubeconfig uses a field that is unsafe on a Muster server, such as `exec`.
    #[error("{field} is refused: {fix}")]
    Refused {
        /// The name of the field in the kubeconfig.
        field: &'static str,
        /// The suggested fix.
        fix: String,
    },
    /// A required entry is missing or ambiguous.
    #[error("{0}")]
    Missing(String),
    /// A field has an invalid value.
    #[error("{field} {problem}")]
    Unusable {
        /// Name of the field.
        field: &'static str,
        /// A description of the problem.
        problem: String,
    },
}

fn unusable(field: &'static str, problem: impl Into<String>) -> KubeconfigError {
    KubeconfigError::Unusable { field, problem: problem.into() }
}

impl ClusterLogin {
    /// Parses the current context of a kubeconfig. Certificate expiry is not checked: see
    /// [`Self::not_after_ms`].
    ///
    /// # Errors
    /// Returns a [`KubeconfigError`] for the first invalid, missing or forbidden field.
    pub fn parse(text: &str) -> Result<Self, KubeconfigError> {
        if text.len() > BYTES_MAX {
            return Err(KubeconfigError::Unreadable(format!("it is longer than {BYTES_MAX} bytes")));
        }
        if text.trim_start().starts_with(IN_BASE64) {
            return Err(KubeconfigError::Unreadable(
                "it is base64-encoded, as in a Secret: decode it with `base64 -d`".into(),
            ));
        }
        let document = Kubeconfig::parse(text.as_bytes()).map_err(KubeconfigError::Unreadable)?;
        let cluster = document.current_cluster().map_err(KubeconfigError::Missing)?;
        let user = document.current_user().map_err(KubeconfigError::Missing)?;
        let data = [&user.client_certificate_data, &user.client_key_data, &user.token];
        let data = data.map(|field| field.as_ref().map(|text| text.as_str())).into_iter();
        if data
            .chain([cluster.certificate_authority_data.as_deref()])
            .flatten()
            .any(|text| REDACTION_MARKERS.contains(&text))
        {
            return Err(KubeconfigError::Missing(format!("kubectl omitted the credentials: {FLATTEN_HINT}")));
        }
        refuse(&[
            ("certificate-authority", cluster.certificate_authority.is_some(), FLATTEN_HINT),
            (
                "insecure-skip-tls-verify",
                cluster.insecure_skip_tls_verify == Some(true),
                "give the cluster's CA as certificate-authority-data instead",
            ),
            (
                "proxy-url",
                cluster.proxy_url.is_some(),
                "Muster's servers connect to the API server directly: remove it, and make `server` reachable from \
                 them",
            ),
            (
                "tls-server-name",
                cluster.tls_server_name.is_some(),
                "set `server` to a name in the API server's certificate",
            ),
        ])?;
        reject_forbidden_user_fields(user)?;
        Ok(Self { server: server(cluster)?, ca: ca(cluster)?, login: login(user)? })
    }

    /// Returns the common name of the client certificate, or an empty string for token credentials.
    #[must_use]
    pub fn user(&self) -> String {
        let Some(leaf) = self.leaf() else { return String::new() };
        let Ok(parsed) = certificate::parse(&leaf) else { return String::new() };
        let name = parsed.subject().iter_common_name().find_map(|name| name.as_str().ok());
        name.unwrap_or_default().to_owned()
    }

    /// Returns the client certificate's expiry time in milliseconds since the Unix epoch, or `None`
    /// for token credentials.
    #[must_use]
    pub fn not_after_ms(&self) -> Option<u64> {
        certificate::not_after_ms(&self.leaf()?).ok()
    }

    /// Checks that the client certificate has not expired.
    ///
    /// # Errors
    /// Returns an error with the number of days since the certificate expired.
    pub fn check_dates(&self, now_ms: u64) -> Result<(), KubeconfigError> {
        match self.not_after_ms() {
            Some(end_ms) if end_ms <= now_ms => {
                let days = (now_ms - end_ms) / (24 * 3600 * 1000);
                Err(unusable(
                    "client-certificate-data",
                    format!(
                        "expired {days} days ago; renew it first (`kubeadm certs renew admin.conf` on a control \
                         plane)"
                    ),
                ))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Checks whether all of the kubeconfig's CA certificates are in the PEM `bundle`.
    #[must_use]
    pub fn trusts_only_cas_in(&self, bundle: &str) -> bool {
        let known: Vec<_> = certificates(bundle);
        let own = certificates(&self.ca);
        !own.is_empty() && own.iter().all(|one| known.contains(one))
    }

    fn leaf(&self) -> Option<CertificateDer<'static>> {
        match &self.login {
            KubeconfigCredentials::Certificate { chain, .. } => CertificateDer::from_pem_slice(chain.as_bytes()).ok(),
            KubeconfigCredentials::Token(_) => None,
        }
    }

    /// Renders a minimal kubeconfig that parses back to the same value.
    #[must_use]
    pub fn render(&self) -> SecretText {
        let user = match &self.login {
            KubeconfigCredentials::Certificate { chain, key } => json!({
                "client-certificate-data": STANDARD.encode(chain),
                "client-key-data": STANDARD.encode(key.expose()),
            }),
            KubeconfigCredentials::Token(token) => json!({ "token": token.expose() }),
        };
        let mut tree = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{ "name": "cluster", "cluster": {
                "server": format!("https://{}", self.server),
                "certificate-authority-data": STANDARD.encode(&self.ca),
            } }],
            "users": [{ "name": "user", "user": user }],
            "contexts": [{ "name": "context", "context": { "cluster": "cluster", "user": "user" } }],
            "current-context": "context",
        });
        let text = SecretText::from(tree.to_string());
        if let Some(user) = tree["users"][0]["user"].as_object_mut() {
            user.values_mut().for_each(|value| {
                if let serde_json::Value::String(text) = value {
                    text.zeroize();
                }
            });
        }
        text
    }
}

fn certificates(bundle: &str) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(bundle.as_bytes()).filter_map(Result::ok).collect()
}

fn refuse(fields: &[(&'static str, bool, &str)]) -> Result<(), KubeconfigError> {
    match fields.iter().find(|(_, is_present, _)| *is_present) {
        Some((field, _, fix)) => Err(KubeconfigError::Refused { field, fix: (*fix).to_owned() }),
        None => Ok(()),
    }
}

fn reject_forbidden_user_fields(user: &User) -> Result<(), KubeconfigError> {
    let as_is = "Muster does not support impersonation: remove it, and give that user's own credentials";
    refuse(&[
        ("exec", user.exec.is_some(), INLINE_CREDENTIALS_HINT),
        ("auth-provider", user.auth_provider.is_some(), INLINE_CREDENTIALS_HINT),
        ("tokenFile", user.token_file.is_some(), "put the token inline, in the token field"),
        ("client-certificate", user.client_certificate.is_some(), FLATTEN_HINT),
        ("client-key", user.client_key.is_some(), FLATTEN_HINT),
        ("username", user.username.is_some(), INLINE_CREDENTIALS_HINT),
        ("password", user.password.is_some(), INLINE_CREDENTIALS_HINT),
        ("as", user.as_user.is_some(), as_is),
        ("as-uid", user.as_uid.is_some(), as_is),
        ("as-groups", user.as_groups.is_some(), as_is),
        ("as-user-extra", user.as_user_extra.is_some(), as_is),
    ])
}

/// Returns the `host:port` of the server URL, which must use HTTPS and have no path, query or
/// userinfo.
fn server(cluster: &Cluster) -> Result<String, KubeconfigError> {
    let wrong = |problem: &str| unusable("server", problem);
    let text = cluster.server.as_deref().unwrap_or_default();
    if !text.starts_with("https://") {
        return Err(wrong("must begin with https://"));
    }
    Address::parse(text, HTTPS_PORT).map(|address| address.to_string()).map_err(|error| match error {
        AddressError::Port => wrong("has an invalid port"),
        AddressError::Extra => wrong(
            "must be exactly https://HOST:PORT: proxies are not supported. For a cluster behind Rancher or another \
             proxy, use admin.conf from a control plane",
        ),
        AddressError::Scheme | AddressError::Brackets | AddressError::Host => {
            wrong("is not a URL like https://k8s.example.org:6443")
        }
    })
}

fn ca(cluster: &Cluster) -> Result<String, KubeconfigError> {
    const FIELD: &str = "certificate-authority-data";
    let Some(data) = cluster.certificate_authority_data.as_deref().filter(|data| !data.is_empty()) else {
        return Err(KubeconfigError::Missing(format!(
            "{FIELD} is needed to verify the API server; admin.conf on a control plane has it"
        )));
    };
    let bytes = decoded(FIELD, data)?;
    let mut text = String::new();
    for item in CertificateDer::pem_slice_iter(&bytes) {
        let der = item.map_err(|_| unusable(FIELD, "is not valid PEM"))?;
        certificate::parse(&der).map_err(|_| unusable(FIELD, "is not a valid certificate"))?;
        text.push_str(&pem::encode("CERTIFICATE", &der));
    }
    if text.is_empty() { Err(unusable(FIELD, "holds no certificate")) } else { Ok(text) }
}

fn login(user: &User) -> Result<KubeconfigCredentials, KubeconfigError> {
    let given = |field: &Option<Zeroizing<String>>| field.clone().filter(|text| !text.is_empty());
    let (chain, key) = (given(&user.client_certificate_data), given(&user.client_key_data));
    match (chain, key, given(&user.token)) {
        (Some(_), _, Some(_)) | (_, Some(_), Some(_)) => {
            let text = "the kubeconfig has both a client certificate and a token: keep only one of them";
            Err(KubeconfigError::Missing(text.into()))
        }
        (None, None, Some(token)) => bearer(token),
        (Some(chain), Some(key), None) => pair(&chain, &key),
        (Some(_), None, None) => Err(KubeconfigError::Missing("client-key-data is needed with the certificate".into())),
        (None, Some(_), None) => Err(KubeconfigError::Missing("client-certificate-data is needed with the key".into())),
        (None, None, None) => {
            let text =
                "the kubeconfig's user has no credentials: set client-certificate-data with client-key-data, or token";
            Err(KubeconfigError::Missing(text.into()))
        }
    }
}

/// Checks that the token is valid in an HTTP header.
fn bearer(token: Zeroizing<String>) -> Result<KubeconfigCredentials, KubeconfigError> {
    if token.bytes().all(|byte| byte.is_ascii_graphic()) {
        Ok(KubeconfigCredentials::Token(SecretText::from(token)))
    } else {
        Err(unusable("token", "has invalid characters"))
    }
}

fn pair(chain: &str, key: &str) -> Result<KubeconfigCredentials, KubeconfigError> {
    const CERTIFICATE: &str = "client-certificate-data";
    const KEY: &str = "client-key-data";
    let bytes = decoded(CERTIFICATE, chain)?;
    let mut text = String::new();
    let mut signed = Vec::new();
    for item in CertificateDer::pem_slice_iter(&bytes) {
        let der = item.map_err(|_| unusable(CERTIFICATE, "is not valid PEM"))?;
        let parsed = certificate::parse(&der).map_err(|_| unusable(CERTIFICATE, "is not a valid certificate"))?;
        if text.is_empty() {
            signed = parsed.public_key().subject_public_key.data.to_vec();
        }
        text.push_str(&pem::encode("CERTIFICATE", &der));
    }
    if text.is_empty() {
        return Err(unusable(CERTIFICATE, "holds no certificate"));
    }
    let bytes = decoded(KEY, key)?;
    let der = PrivateKeyDer::from_pem_slice(&bytes).map_err(|_| unusable(KEY, "holds no private key in PEM"))?;
    let label = match &der {
        PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
        PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
        _ => "PRIVATE KEY",
    };
    let own = KeyPair::try_from(&der).map_err(|_| unusable(KEY, "holds a key that cannot be used"))?;
    if own.public_key_raw() != signed {
        return Err(unusable(KEY, format!("is not the key of the certificate in {CERTIFICATE}")));
    }
    Ok(KubeconfigCredentials::Certificate { chain: text, key: SecretText::from(pem::encode(label, der.secret_der())) })
}

fn decoded(field: &'static str, text: &str) -> Result<Zeroizing<Vec<u8>>, KubeconfigError> {
    let packed: Zeroizing<String> = Zeroizing::new(text.split_ascii_whitespace().collect());
    STANDARD.decode(packed.as_bytes()).map(Zeroizing::new).map_err(|_| unusable(field, "is not base64"))
}

#[cfg(test)]
mod tests;
