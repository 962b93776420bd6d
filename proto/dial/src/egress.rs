//! Connects to services outside the fleet, through an HTTP proxy if the environment names one.

use std::time::Duration;
use std::{fmt, io};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use percent_encoding::percent_decode_str;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::{TlsConnector, client::TlsStream};

use crate::proxy::{Proxy, setting};
use crate::{Fault, authority};

/// The maximum size of a proxy's response to `CONNECT`, in bytes.
const RESPONSE_BYTES_MAX: usize = 16 * 1024;

/// The route to services outside the fleet: the URL of an HTTP proxy, if there is one, and its exceptions.
#[derive(Clone, Default)]
pub struct Egress(Option<(String, Proxy)>);

impl fmt::Debug for Egress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The URL may hold a password.
        self.0.as_ref().map(|(_, proxy)| proxy).fmt(out)
    }
}

impl Egress {
    /// Reads the proxy's URL from the variable `name`, such as `HTTPS_PROXY`, and its exceptions from
    /// `NO_PROXY`. `variable` looks them up.
    pub fn from_env(name: &str, variable: impl Fn(&str) -> Option<String>) -> Self {
        Self(setting(&variable, name).map(|url| (url.clone(), Proxy::new(&url, &variable))))
    }

    /// Calls [`Self::from_env`] with the environment of this process.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "these variables are a convention of the whole process")]
    pub fn from_process(name: &str) -> Self {
        Self::from_env(name, |name| std::env::var(name).ok())
    }

    fn proxy_for(&self, host: &str, port: u16) -> Option<&(String, Proxy)> {
        self.0.as_ref().filter(|(_, proxy)| proxy.applies_to(&host.trim_matches(['[', ']']).to_lowercase(), port))
    }

    /// Opens a TCP connection like [`tcp`](crate::tcp), or a tunnel with `CONNECT` (RFC 9110, section 9.3.6).
    ///
    /// # Errors
    /// Fails if the host or the proxy cannot be reached in time, or if the proxy refuses the tunnel.
    pub async fn tcp(&self, host: &str, port: u16, within: Duration) -> io::Result<TcpStream> {
        let target = authority(host, port);
        let Some((url, proxy)) = self.proxy_for(host, port) else {
            return crate::tcp(&target, within).await.map_err(io::Error::other);
        };
        let opened = timeout(2 * within, tunnel(url, &proxy.address, &target, within)).await;
        let opened = opened.unwrap_or_else(|_| Err("no response to CONNECT".to_owned()));
        opened
            .map_err(|why| io::Error::other(format!("the proxy {} does not connect to {target}: {why}", proxy.address)))
    }

    /// Opens a TLS connection like [`tls`](crate::tls). `connector` verifies the certificate for `host`.
    ///
    /// # Errors
    /// Fails like [`Self::tcp`], or if the handshake fails.
    pub async fn tls(
        &self,
        host: &str,
        port: u16,
        connector: &TlsConnector,
        within: Duration,
    ) -> io::Result<TlsStream<TcpStream>> {
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).map_err(io::Error::other)?;
        if self.proxy_for(host, port).is_none() {
            return crate::tls(&authority(host, port), name, connector, within).await.map_err(io::Error::other);
        }
        let handshake = connector.connect(name, self.tcp(host, port, within).await?);
        timeout(within, handshake).await.map_err(|_| io::Error::other(Fault::Stalled.to_string()))?
    }
}

async fn tunnel(url: &str, address: &str, target: &str, within: Duration) -> Result<TcpStream, String> {
    let (scheme, rest) = url.split_once("://").unwrap_or(("http", url));
    if scheme != "http" {
        return Err("only a proxy with an http:// URL is supported".to_owned());
    }
    let has_port = address.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let address = if has_port { address.to_owned() } else { format!("{address}:80") };
    let mut stream = crate::tcp(&address, within).await.map_err(|error| error.to_string())?;
    let credentials = rest.rsplit_once('@').map(|(it, _)| STANDARD.encode(percent_decode_str(it).collect::<Vec<u8>>()));
    let authorization = credentials.map(|it| format!("Proxy-Authorization: Basic {it}\r\n")).unwrap_or_default();
    let request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n{authorization}\r\n");
    stream.write_all(request.as_bytes()).await.map_err(|error| error.to_string())?;
    // Byte by byte, because what follows the response belongs to the tunnel.
    let mut response = Vec::new();
    while !response.ends_with(b"\r\n\r\n") && response.len() < RESPONSE_BYTES_MAX {
        response.push(stream.read_u8().await.map_err(|error| error.to_string())?);
    }
    match String::from_utf8_lossy(&response).split_whitespace().nth(1).and_then(|code| code.parse::<u16>().ok()) {
        Some(200..=299) if response.len() < RESPONSE_BYTES_MAX => Ok(stream),
        Some(code @ (401 | 407)) => Err(format!("status {code}: correct the user and password in its URL")),
        Some(code @ 300..) => {
            Err(format!("status {code}: allow that host and port in the proxy, or add the host to NO_PROXY"))
        }
        Some(_) | None => Err("its response is not HTTP".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// Returns the request that a proxy receives, and what the client then reads or its error.
    async fn through_proxy(response: &'static str) -> (String, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://ann:p%40ss@{}/", listener.local_addr().unwrap());
        let proxy = tokio::spawn(async move {
            let (mut stream, mut request) = (listener.accept().await.unwrap().0, Vec::new());
            while !request.ends_with(b"\r\n\r\n") {
                request.push(stream.read_u8().await.unwrap());
            }
            stream.write_all(response.as_bytes()).await.unwrap();
            String::from_utf8(request).unwrap()
        });
        let egress = Egress::from_env("HTTPS_PROXY", |name| (name == "https_proxy").then(|| url.clone()));
        let mut text = format!("{egress:?} ");
        match egress.tcp("s3.example.org", 443, Duration::from_secs(30)).await {
            Ok(mut stream) => drop(stream.read_to_string(&mut text).await),
            Err(error) => text += &error.to_string(),
        }
        (proxy.await.unwrap(), text)
    }

    #[tokio::test]
    async fn tunnel_is_authenticated_and_loses_no_byte() {
        let (request, read) = through_proxy("HTTP/1.0 200 OK\r\nVia: test\r\n\r\nhello").await;
        let expected = "CONNECT s3.example.org:443 HTTP/1.1\r\nHost: s3.example.org:443\r\nProxy-Authorization: Basic YW5uOnBAc3M=\r\n\r\n";
        assert!(request == expected && read.ends_with(" hello"), "{request} {read}");
    }

    #[tokio::test]
    async fn refusal_names_the_proxy_but_not_its_password() {
        let (_, error) = through_proxy("HTTP/1.1 403 Forbidden\r\n\r\n").await;
        assert!(
            error.contains("the proxy 127.0.0.1:") && error.contains("403") && !error.contains("p%40ss"),
            "{error}"
        );
    }
}
