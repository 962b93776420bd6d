//! Parses kubeconfig files that authenticate with a client certificate, such as those of kubeadm
//! and the kubelet.

use std::path::Path;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rustls::ClientConfig;
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use serde_json::Value;
use tonic::codegen::http::Uri;
use zeroize::Zeroizing;

use super::items;
use crate::clients::connection;
use crate::host::Host;

const HTTPS_PORT: u16 = 443;

/// The `cluster` and `user` entries that a kubeconfig's current context refers to.
pub(super) struct Kubeconfig<'a> {
    host: &'a dyn Host,
    path: &'a str,
    cluster: Value,
    user: Value,
    server: Uri,
}

impl<'a> Kubeconfig<'a> {
    /// Reads the kubeconfig at `path`. Errors never quote its content, because it may contain a
    /// private key.
    pub(super) fn read(host: &'a dyn Host, path: &'a str) -> Result<Self, String> {
        let content = Zeroizing::new(host.read(path).map_err(|error| format!("cannot read {path}: {error}"))?);
        let config: Value = serde_saphyr::from_slice(&content).map_err(|_| format!("{path} is not valid YAML"))?;
        let entry = |kind: &str, name: &Value| {
            let entries = items(&config[format!("{kind}s")]);
            entries.iter().find(|entry| entry["name"] == *name).map(|entry| entry[kind].clone()).unwrap_or_default()
        };
        let context = entry("context", &config["current-context"]);
        let (cluster, user) = (entry("cluster", &context["cluster"]), entry("user", &context["user"]));
        let server = cluster["server"].as_str().and_then(|url| url.parse::<Uri>().ok());
        let server = server.filter(|url| url.scheme_str() == Some("https"));
        let server = server.ok_or_else(|| format!("the current context of {path} has no HTTPS server"))?;
        Ok(Self { host, path, cluster, user, server })
    }

    fn server_host(&self) -> &str {
        self.server.host().unwrap_or_default().trim_matches(['[', ']'])
    }

    /// Returns the server's `HOST:PORT`.
    pub(super) fn address(&self) -> String {
        muster_dial::authority(self.server_host(), self.server.port_u16().unwrap_or(HTTPS_PORT))
    }

    /// Returns the name that the server's certificate must have.
    pub(super) fn server_name(&self) -> &str {
        self.cluster["tls-server-name"].as_str().unwrap_or(self.server_host())
    }

    pub(super) fn tls_config(&self) -> Result<ClientConfig, String> {
        let ca = self.pem(&self.cluster, "certificate-authority")?;
        let (certificate, key) = (self.pem(&self.user, "client-certificate")?, self.pem(&self.user, "client-key")?);
        connection::mutual_tls(&ca, &certificate, &key)
            .map_err(|error| format!("cannot use the certificates of {}: {error}", self.path))
    }

    /// Reads PEM data from a kubeconfig `entry`: from the base64 value of `<field>-data` if
    /// present, or else from the file that `<field>` names.
    fn pem(&self, entry: &Value, field: &str) -> Result<Zeroizing<Vec<u8>>, String> {
        let content = if let Some(data) = entry[format!("{field}-data")].as_str() {
            let data = Zeroizing::new(data.replace(['\r', '\n'], ""));
            STANDARD.decode(data.as_bytes()).map_err(|_| format!("{field}-data in {} is not base64", self.path))?
        } else {
            let file = entry[field].as_str().ok_or_else(|| format!("{} has no {field}", self.path))?;
            // A relative path starts at the kubeconfig's directory.
            let file = Path::new(self.path).with_file_name(file).display().to_string();
            self.host.read(&file).map_err(|error| format!("cannot read {file}: {error}"))?
        };
        Ok(Zeroizing::new(content))
    }
}

/// Returns the CA certificates and the client certificate of the kubeconfig at `path`.
///
/// # Errors
/// If a file cannot be read, or the kubeconfig has no client certificate.
pub(crate) fn certificates(
    host: &dyn Host,
    path: &str,
) -> Result<(Vec<CertificateDer<'static>>, CertificateDer<'static>), String> {
    let config = Kubeconfig::read(host, path)?;
    let cas = config.pem(&config.cluster, "certificate-authority")?;
    let client = CertificateDer::from_pem_slice(&config.pem(&config.user, "client-certificate")?);
    let client = client.map_err(|_| format!("the client certificate of {path} is invalid"))?;
    let cas = CertificateDer::pem_slice_iter(&cas).flatten().collect();
    Ok((cas, client))
}

/// Returns the content of the kubeconfig at `path`, with `endpoint` (`HOST:PORT`) as its server.
///
/// # Errors
/// If the file cannot be read, or names no HTTPS server.
pub(crate) fn with_server(host: &dyn Host, path: &str, endpoint: &str) -> Result<Zeroizing<String>, String> {
    let server = super::text(&Kubeconfig::read(host, path)?.cluster["server"]);
    let content = Zeroizing::new(host.read(path).map_err(|error| format!("cannot read {path}: {error}"))?);
    Ok(Zeroizing::new(String::from_utf8_lossy(&content).replace(&server, &format!("https://{endpoint}"))))
}

/// Returns `HOST:PORT` of the server in the kubeconfig at `path`.
///
/// # Errors
/// If the file cannot be read, or names no HTTPS server.
pub(crate) fn server_address(host: &dyn Host, path: &str) -> Result<String, String> {
    Kubeconfig::read(host, path).map(|config| config.address())
}
