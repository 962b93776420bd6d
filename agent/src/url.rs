//! The addresses of servers.

use std::fmt;
use std::str::FromStr;

use muster_model::address::{Address, AddressError};

/// The default port of the enrolment listener.
pub const ENROLMENT_PORT: u16 = 9443;

/// A server's address. Written `https://host:port`, `host:port` or `host`; `host` may be a name, an
/// IPv4 address or an IPv6 address in brackets.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ServerUrl(Address);

impl ServerUrl {
    /// Returns the host name or IP address, without brackets.
    pub fn host(&self) -> &str {
        self.0.host()
    }

    /// Returns the same host with a different port.
    #[must_use]
    pub fn with_port(&self, port: u16) -> Self {
        Self(self.0.with_port(port))
    }

    /// Returns the address as `host:port`.
    pub fn authority(&self) -> String {
        self.0.to_string()
    }
}

impl fmt::Display for ServerUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "https://{}", self.0)
    }
}

/// An error while parsing a server address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid server address \"{text}\": {why}; use the form https://boot.example:9443")]
pub struct UrlError {
    text: String,
    why: AddressError,
}

impl FromStr for ServerUrl {
    type Err = UrlError;

    fn from_str(text: &str) -> Result<Self, UrlError> {
        Address::parse(text, ENROLMENT_PORT).map(Self).map_err(|why| UrlError { text: text.to_owned(), why })
    }
}
