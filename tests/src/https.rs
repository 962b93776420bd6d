//! A plain HTTPS client that, like a browser, trusts a web CA instead of the fleet's pin.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use rustls_pki_types::{CertificateDer, ServerName, pem::PemObject as _};

use crate::{MEDIUM_TIMEOUT, Server};

/// Host name and port of the web dashboard.
const PAGES: (&str, u16) = ("muster.example.org", 9448);

/// A test CA that stands in for a public web CA.
pub struct WebCa {
    params: CertificateParams,
    key: KeyPair,
}

impl WebCa {
    /// Generates a new CA.
    ///
    /// # Errors
    /// Returns any error from rcgen.
    pub fn new() -> Result<Self> {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?);
        // OpenSSL finds an issuer by its name, which must differ from those of the leaves and of other CAs.
        params.distinguished_name.push(DnType::CommonName, hex::encode(&key.public_key_raw()[..16]));
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Ok(Self { params, key })
    }

    /// Returns the CA certificate in PEM format.
    ///
    /// # Errors
    /// Returns any error from rcgen.
    pub fn pem(&self) -> Result<String> {
        Ok(self.params.self_signed(&self.key)?.pem())
    }

    /// Issues a certificate for `name` and writes it and its key to the given paths.
    ///
    /// # Errors
    /// Fails if signing fails or a file cannot be written.
    pub fn certify(&self, name: &str, certificate: &Path, key: &Path) -> Result<()> {
        let leaf_key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let leaf = CertificateParams::new([name.to_owned()])?;
        let leaf = leaf.signed_by(&leaf_key, &Issuer::from_params(&self.params, &self.key))?;
        fs::write(certificate, leaf.pem())?;
        Ok(fs::write(key, leaf_key.serialize_pem())?)
    }
}

impl Server {
    /// Enables the web dashboard from the server's next start, with a certificate issued by
    /// `authority`. Returns the paths of the certificate and key.
    ///
    /// # Errors
    /// Fails if a file cannot be written.
    pub fn enable_dashboard(&self, authority: &WebCa) -> Result<[PathBuf; 2]> {
        let files = ["web.crt", "web.key"].map(|name| self.home().join(name));
        let ([certificate, key], (name, port)) = (&files, PAGES);
        authority.certify(name, certificate, key)?;
        let section = format!(
            "[dashboard]\nport = {port}\nurl = \"{name}:{port}\"\ncertificate = {certificate:?}\nkey = {key:?}\n"
        );
        OpenOptions::new().append(true).open(self.settings_file())?.write_all(section.as_bytes())?;
        Ok(files)
    }

    /// Creates a dashboard sign-in link as the user configured in `config`. Returns a client that
    /// trusts `authority`, the link's path and its sign-in code.
    ///
    /// # Errors
    /// Fails if the link cannot be created or parsed.
    pub fn link(&self, authority: &WebCa, config: &Path) -> Result<(HttpsClient, String, String)> {
        let link = self.done(&["dashboard", "--link", "--config", &config.display().to_string()])?;
        let (name, port) = PAGES;
        let path = link.trim().strip_prefix(&format!("https://{name}:{port}")).context(link.clone())?.to_owned();
        let code = path.split_once("code=").context("no code")?.1.to_owned();
        Ok((HttpsClient::new(self, port, name, &authority.pem()?)?, path, code))
    }
}

/// An HTTPS client for a single origin. It stores the cookie that the server sets.
pub struct HttpsClient {
    address: SocketAddr,
    /// The `HOST:PORT` value of the `Host` header.
    host: String,
    name: ServerName<'static>,
    tls: Arc<ClientConfig>,
    cookie: String,
}

/// An HTTP response.
#[derive(Debug)]
pub struct Reply {
    /// The HTTP status code.
    pub code: u16,
    /// Status line and headers.
    pub head: String,
    /// The response body.
    pub body: String,
}

impl Reply {
    /// Returns the value of the header `name`, matched case-insensitively.
    pub fn header(&self, name: &str) -> Option<&str> {
        let pairs = self.head.lines().filter_map(|line| line.split_once(": "));
        pairs.into_iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }
}

impl HttpsClient {
    /// Creates a client for `port` on `server`. The server must present a certificate for `name`
    /// issued by the CA in `ca_pem`.
    ///
    /// # Errors
    /// Fails if the CA certificate or the name is invalid.
    pub fn new(server: &Server, port: u16, name: &str, ca_pem: &str) -> Result<Self> {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(ca_pem.as_bytes())?)?;
        let tls =
            ClientConfig::builder_with_provider(muster_trust::provider()).with_safe_default_protocol_versions()?;
        Ok(Self {
            address: SocketAddr::from((server.address(), port)),
            host: format!("{name}:{port}"),
            name: ServerName::try_from(name.to_owned())?,
            tls: Arc::new(tls.with_root_certificates(roots).with_no_client_auth()),
            cookie: String::new(),
        })
    }

    /// Sends a request and returns the stream, so that the caller can read the response.
    ///
    /// # Errors
    /// Fails if the connection or the TLS handshake fails.
    pub fn begin(&self, request: &str, body: &str) -> Result<StreamOwned<ClientConnection, TcpStream>> {
        let socket = TcpStream::connect_timeout(&self.address, MEDIUM_TIMEOUT)?;
        socket.set_read_timeout(Some(MEDIUM_TIMEOUT))?;
        let mut stream = StreamOwned::new(ClientConnection::new(self.tls.clone(), self.name.clone())?, socket);
        let (host, cookie) = (&self.host, &self.cookie);
        let text = format!("{request} HTTP/1.1\r\nhost: {host}\r\ncookie: {cookie}\r\nconnection: close\r\n{body}");
        stream.write_all(text.as_bytes())?;
        Ok(stream)
    }

    fn send_request(&self, request: &str, body: &str) -> Result<Reply> {
        let mut answer = String::new();
        self.begin(request, body)?.read_to_string(&mut answer)?;
        let code = answer.split(' ').nth(1).and_then(|code| code.parse().ok());
        let (head, body) =
            answer.split_once("\r\n\r\n").with_context(|| format!("not an HTTP response: {answer:?}"))?;
        Ok(Reply { code: code.context("no status")?, head: head.to_owned(), body: body.to_owned() })
    }

    /// Sends a GET request.
    ///
    /// # Errors
    /// See [`HttpsClient::begin`].
    pub fn get(&self, path: &str) -> Result<Reply> {
        self.send_request(&format!("GET {path}"), "\r\n")
    }

    /// Fetches `paths` and every page that they link to, directly or not.
    ///
    /// # Errors
    /// Fails if a request fails.
    pub fn crawl(&self, paths: &[&str]) -> Result<BTreeMap<String, Reply>> {
        let (mut next, mut pages) = (paths.iter().map(|&path| path.to_owned()).collect::<Vec<_>>(), BTreeMap::new());
        while let Some(path) = next.pop() {
            if pages.contains_key(&path) {
                continue;
            }
            let reply = self.get(&path)?;
            for before in [r#"href="/"#, r#"src="/"#] {
                let targets = reply.body.split(before).skip(1).filter_map(|rest| rest.split(['"', '#']).next());
                next.extend(targets.map(|target| format!("/{}", target.replace("&amp;", "&"))));
            }
            pages.insert(path, reply);
        }
        Ok(pages)
    }

    /// Posts a form with the given `Origin` header.
    ///
    /// # Errors
    /// See [`HttpsClient::begin`].
    pub fn post_from(&self, origin: &str, path: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let form = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        let kind = "application/x-www-form-urlencoded";
        let length = form.len();
        let rest = format!("origin: {origin}\r\ncontent-type: {kind}\r\ncontent-length: {length}\r\n\r\n{form}");
        self.send_request(&format!("POST {path}"), &rest)
    }

    /// Posts a form and follows the 303 redirect.
    ///
    /// # Errors
    /// Fails if a request fails or the response is not a 303 redirect.
    pub fn submit(&mut self, path: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let reply = self.post(path, form)?;
        self.get(reply.header("location").filter(|_| reply.code == 303).with_context(|| format!("{reply:?}"))?)
    }

    /// Posts a same-origin form and stores the cookie from the response.
    ///
    /// # Errors
    /// See [`HttpsClient::begin`].
    pub fn post(&mut self, path: &str, form: &[(&str, &str)]) -> Result<Reply> {
        let reply = self.post_from(&format!("https://{}", self.host), path, form)?;
        if let Some(cookie) = reply.header("set-cookie") {
            self.cookie = cookie.split(';').next().unwrap_or_default().to_owned();
        }
        Ok(reply)
    }
}
