//! The network addresses in URLs.

use std::fmt;

use url::{Host, Url};

/// The port of a URL with the scheme `https` that names none.
pub const HTTPS_PORT: u16 = 443;

/// A host and a port, which displays as `HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Address {
    /// A name or an IP address. An IPv6 address is in brackets.
    host: String,
    /// The port, which is never 0.
    pub port: u16,
}

/// The reason why a text is not an [`Address`]. It never quotes the text, which may contain a password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// The scheme is not `https`.
    #[error("only https is supported")]
    Scheme,
    /// An IPv6 address lacks its brackets.
    #[error("put an IPv6 address in brackets")]
    Brackets,
    /// The host is missing or malformed.
    #[error("the host is not a name or IP address")]
    Host,
    /// The port is missing or out of range.
    #[error("the port must be a number from 1 to 65535")]
    Port,
    /// The URL has credentials, a path, a query or a fragment.
    #[error("expected only a host and an optional port")]
    Extra,
}

impl Address {
    /// Parses `https://HOST[:PORT]` or `HOST[:PORT]`. The host is a name, an IPv4 address or an IPv6 address in brackets.
    ///
    /// # Errors
    /// Fails for any other form.
    pub fn parse(text: &str, default_port: u16) -> Result<Self, AddressError> {
        if text.split_once("://").is_some_and(|(scheme, _)| scheme != "https") {
            return Err(AddressError::Scheme);
        }
        let (address, path) = Self::with_path(text, default_port)?;
        if path.is_empty() { Ok(address) } else { Err(AddressError::Extra) }
    }

    /// Parses `[SCHEME://]HOST[:PORT][/PATH]` with any scheme. Returns the address, and the path without a trailing slash.
    ///
    /// # Errors
    /// Fails for any other form.
    pub fn with_path(text: &str, default_port: u16) -> Result<(Self, String), AddressError> {
        let url = parse_url(text)?;
        let has_credentials = !url.username().is_empty() || url.password().is_some();
        if has_credentials || url.query().is_some() || url.fragment().is_some() {
            return Err(AddressError::Extra);
        }
        let address = Self::in_url(&url, url.port().unwrap_or(default_port))?;
        Ok((address, url.path().trim_end_matches('/').to_owned()))
    }

    /// Returns the address in a URL of any form, such as an etcd member's, or `None` if it names no port.
    #[must_use]
    pub fn of_url(text: &str) -> Option<Self> {
        let url = parse_url(text).ok()?;
        Self::in_url(&url, url.port()?).ok()
    }

    fn in_url(url: &Url, port: u16) -> Result<Self, AddressError> {
        let is_name = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte));
        match url.host() {
            _ if port == 0 => Err(AddressError::Port),
            Some(Host::Domain(name)) if !is_name(name) => Err(AddressError::Host),
            Some(host) => Ok(Self { host: host.to_string(), port }),
            None => Err(AddressError::Host),
        }
    }

    /// Returns the host name or IP address, without brackets.
    #[must_use]
    pub fn host(&self) -> &str {
        self.host.trim_matches(['[', ']'])
    }

    /// Returns the same host with another port.
    #[must_use]
    pub fn with_port(&self, port: u16) -> Self {
        Self { host: self.host.clone(), port }
    }
}

fn parse_url(text: &str) -> Result<Url, AddressError> {
    let rest = text.split_once("://").map_or(text, |(_, rest)| rest);
    // With `https`, the WHATWG URL Standard drops the port 443, and reads the host `010.1` as 8.0.0.1.
    Url::parse(&format!("tcp://{rest}")).map_err(|error| match error {
        _ if rest.matches(':').count() > 1 && !rest.contains(['[', '@']) => AddressError::Brackets,
        url::ParseError::InvalidPort => AddressError::Port,
        _ => AddressError::Host,
    })
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_keeps_its_port_or_gets_the_default() {
        for (text, address) in [
            ("https://boot.prod:443", "boot.prod:443"),
            ("https://boot.prod/", "boot.prod:9443"),
            ("10.0.0.5:9500", "10.0.0.5:9500"),
            ("boot", "boot:9443"),
            ("https://[2001:db8::1]:7/", "[2001:db8::1]:7"),
            ("[::1]", "[::1]:9443"),
        ] {
            assert_eq!(Address::parse(text, 9443).unwrap().to_string(), address, "{text}");
        }
        assert_eq!(Address::parse("[::1]", 1).unwrap().host(), "::1");
    }

    #[test]
    fn error_names_the_part_that_is_wrong() {
        use AddressError::{Brackets, Extra, Host, Port, Scheme};
        for (error, texts) in [
            (Scheme, &["http://a"][..]),
            (Brackets, &["2001:db8::1", "::1"]),
            (Host, &["", "https://", "a b", "a;b", "[]", "[a]"]),
            (Port, &["a:b", "a:99999", "a:0"]),
            (Extra, &["a/b", "https://u@a", "a?b", "a#b"]),
        ] {
            texts.iter().for_each(|text| assert_eq!(Address::parse(text, 1), Err(error), "{text}"));
        }
    }

    #[test]
    fn address_of_a_url_needs_a_port_and_omits_the_credentials() {
        assert_eq!(Address::of_url("https://ann:secret@etcd:2379/v3").unwrap().to_string(), "etcd:2379");
        assert_eq!(Address::of_url("https://etcd"), None);
    }
}
