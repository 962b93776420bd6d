//! Parsing and formatting of server addresses.

use std::fmt;
use std::str::FromStr;

/// The default port of the enrolment listener.
pub const ENROLMENT_PORT: u16 = 9443;

/// A server's address. Written `https://host:port`, `host:port` or `host`; `host` may be a name, an
/// IPv4 address or an IPv6 address in brackets.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ServerUrl {
    host: String,
    port: u16,
}

impl ServerUrl {
    /// Returns the host name or IP address, without brackets.
    pub fn host(&self) -> &str {
        self.host.trim_start_matches('[').trim_end_matches(']')
    }

    /// Returns the same host with a different port.
    #[must_use]
    pub fn with_port(&self, port: u16) -> Self {
        Self { host: self.host.clone(), port }
    }

    /// Returns the address as `host:port`.
    pub fn authority(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }
}

impl fmt::Display for ServerUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "https://{}:{}", self.host, self.port)
    }
}

/// An error while parsing a server address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid server address \"{text}\": {why}; use the form https://boot.example:9443")]
pub struct UrlError {
    text: String,
    why: &'static str,
}

impl FromStr for ServerUrl {
    type Err = UrlError;

    fn from_str(text: &str) -> Result<Self, UrlError> {
        let error = |why| UrlError { text: text.to_owned(), why };
        if text.starts_with("http://") {
            return Err(error("only https is supported"));
        }
        let rest = text.strip_prefix("https://").unwrap_or(text).trim_end_matches('/');
        let (host, port) = match rest.rsplit_once(':') {
            // In an IPv6 address without brackets, the last colon does not separate a port.
            Some((host, _)) if host.contains(':') && !rest.starts_with('[') => {
                return Err(error("put an IPv6 address in brackets"));
            }
            Some((host, port)) if !port.ends_with(']') => {
                (host, port.parse().map_err(|_| error("the port must be a number from 1 to 65535"))?)
            }
            _ => (rest, ENROLMENT_PORT),
        };
        let bracketed = host.starts_with('[') && host.ends_with(']') && host.len() > 2;
        let plain =
            !host.is_empty() && host.bytes().all(|c| c.is_ascii_alphanumeric() || matches!(c, b'.' | b'-' | b'_'));
        if !bracketed && !plain {
            return Err(error("the host is not a name or IP address"));
        }
        if port == 0 {
            return Err(error("the port must not be 0"));
        }
        Ok(Self { host: host.to_owned(), port })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn supported_address_forms_are_parsed() {
        for (text, url) in [
            ("https://boot.prod:9443", "https://boot.prod:9443"),
            ("10.0.0.5:9500", "https://10.0.0.5:9500"),
            ("boot", "https://boot:9443"),
            ("https://[2001:db8::1]:9443/", "https://[2001:db8::1]:9443"),
            ("[::1]", "https://[::1]:9443"),
        ] {
            assert_eq!(text.parse::<ServerUrl>().unwrap().to_string(), url, "{text}");
        }
        assert_eq!("[::1]".parse::<ServerUrl>().unwrap().host(), "::1");
    }

    #[test]
    fn invalid_addresses_are_rejected() {
        for text in ["", "http://a", "a:b", "a:99999", "a:0", "2001:db8::1", "a b", "https://", "a/b"] {
            assert!(text.parse::<ServerUrl>().is_err(), "{text}");
        }
    }
}
