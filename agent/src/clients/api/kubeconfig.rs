//! Parses kubeconfig files that authenticate with a client certificate, such as those of kubeadm
//! and the kubelet.

use std::path::Path;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_model::address::{Address, HTTPS_PORT};
use muster_trust::kubeconfig::{Cluster, Kubeconfig, User};
use rustls::ClientConfig;
use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use zeroize::Zeroizing;

use crate::clients::connection;
use crate::host::Host;

type Pem = Zeroizing<Vec<u8>>;

/// The current context of a kubeconfig on this machine.
pub(super) struct CurrentContext<'a> {
    host: &'a dyn Host,
    path: &'a str,
    kubeconfig: Kubeconfig,
    /// The server's URL, as it is written.
    url: String,
    server: Address,
}

impl<'a> CurrentContext<'a> {
    /// Reads the kubeconfig at `path`. Errors never quote its content, because it may contain a
    /// private key.
    pub(super) fn read(host: &'a dyn Host, path: &'a str) -> Result<Self, String> {
        let content = Zeroizing::new(host.read(path).map_err(|error| format!("cannot read {path}: {error}"))?);
        let kubeconfig = Kubeconfig::parse(&content).map_err(|_| format!("{path} is not valid YAML"))?;
        let url = kubeconfig.current_cluster().ok().and_then(|cluster| cluster.server.clone()).unwrap_or_default();
        let server = Address::with_path(&url, HTTPS_PORT).ok().filter(|_| url.starts_with("https://"));
        let (server, _) = server.ok_or_else(|| format!("the current context of {path} has no HTTPS server"))?;
        Ok(Self { host, path, kubeconfig, url, server })
    }

    /// Returns the server's `HOST:PORT`.
    pub(super) fn address(&self) -> String {
        self.server.to_string()
    }

    /// Returns the name that the server's certificate must have.
    pub(super) fn server_name(&self) -> &str {
        self.cluster().ok().and_then(|cluster| cluster.tls_server_name.as_deref()).unwrap_or(self.server.host())
    }

    pub(super) fn tls_config(&self) -> Result<ClientConfig, String> {
        let (cas, certificate, user) = (self.cas()?, self.client_certificate()?, self.user()?);
        let key = self.pem("client-key", user.client_key_data.as_deref(), user.client_key.as_ref())?;
        connection::mutual_tls(&cas, &certificate, &key)
            .map_err(|error| format!("cannot use the certificates of {}: {error}", self.path))
    }

    fn cluster(&self) -> Result<&Cluster, String> {
        self.kubeconfig.current_cluster().map_err(|why| format!("{}: {why}", self.path))
    }

    fn user(&self) -> Result<&User, String> {
        self.kubeconfig.current_user().map_err(|why| format!("{}: {why}", self.path))
    }

    fn cas(&self) -> Result<Pem, String> {
        let Cluster { certificate_authority_data: data, certificate_authority: file, .. } = self.cluster()?;
        self.pem("certificate-authority", data.as_ref(), file.as_ref())
    }

    fn client_certificate(&self) -> Result<Pem, String> {
        let user = self.user()?;
        self.pem("client-certificate", user.client_certificate_data.as_deref(), user.client_certificate.as_ref())
    }

    /// Reads the PEM data of `field`: from its base64 `data` if present, or else from its `file`.
    fn pem(&self, field: &str, data: Option<&String>, file: Option<&String>) -> Result<Pem, String> {
        let content = if let Some(data) = data {
            let data = Zeroizing::new(data.replace(['\r', '\n'], ""));
            STANDARD.decode(data.as_bytes()).map_err(|_| format!("{field}-data in {} is not base64", self.path))?
        } else {
            let file = file.ok_or_else(|| format!("{} has no {field}", self.path))?;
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
    let config = CurrentContext::read(host, path)?;
    let cas = config.cas()?;
    let client = CertificateDer::from_pem_slice(&config.client_certificate()?);
    let client = client.map_err(|_| format!("the client certificate of {path} is invalid"))?;
    let cas = CertificateDer::pem_slice_iter(&cas).flatten().collect();
    Ok((cas, client))
}

/// Returns the content of the kubeconfig at `path`, with `endpoint` (`HOST:PORT`) as its server.
///
/// # Errors
/// If the file cannot be read, or names no HTTPS server.
pub(crate) fn with_server(host: &dyn Host, path: &str, endpoint: &str) -> Result<Zeroizing<String>, String> {
    let server = CurrentContext::read(host, path)?.url;
    let content = Zeroizing::new(host.read(path).map_err(|error| format!("cannot read {path}: {error}"))?);
    Ok(Zeroizing::new(String::from_utf8_lossy(&content).replace(&server, &format!("https://{endpoint}"))))
}

/// Returns `HOST:PORT` of the server in the kubeconfig at `path`.
///
/// # Errors
/// If the file cannot be read, or names no HTTPS server.
pub(crate) fn server_address(host: &dyn Host, path: &str) -> Result<String, String> {
    CurrentContext::read(host, path).map(|config| config.address())
}
