//! Parsing of user-supplied server addresses.

use http::Uri;
use muster_model::address::Address;

use crate::exit::{Exit, Failure};

/// Default port of the admin API listener.
const USER_PORT: u16 = 9445;

/// Parses a URL or `host[:port]` into `https://host:port`.
///
/// # Errors
/// Fails if `text` has neither form, or its scheme is not `https`.
pub(crate) fn parse(text: &str) -> Result<Uri, Failure> {
    parse_with_default_port(text, USER_PORT).map_err(|why| {
        Failure::new(
            Exit::Invalid,
            format!("invalid server address {text:?}: {why}; use the form https://192.0.2.1:{USER_PORT}"),
        )
    })
}

/// Parses a URL or `host[:port]` into `https://host:port`, with `port` if `text` names none.
///
/// # Errors
/// Returns the problem if `text` has neither form, or its scheme is not `https`.
pub fn parse_with_default_port(text: &str, port: u16) -> Result<Uri, String> {
    let address = Address::parse(text.trim(), port).map_err(|error| error.to_string())?;
    format!("https://{address}/").parse().map_err(|_| "not a valid URL".to_owned())
}

/// Returns the host (without IPv6 brackets) and the port.
pub(crate) fn host_and_port(server: &Uri) -> (&str, u16) {
    let host = server.host().unwrap_or_default();
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    (host, server.port_u16().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_address_uses_the_default_port_if_it_specifies_none() {
        let cases = [
            ("https://192.0.2.1:1234", "192.0.2.1:1234"),
            ("https://boot.prod/", "boot.prod:9445"),
            ("boot.prod", "boot.prod:9445"),
            ("boot.prod:1", "boot.prod:1"),
            ("[2001:db8::1]", "[2001:db8::1]:9445"),
            ("https://[2001:db8::1]:7", "[2001:db8::1]:7"),
        ];
        for (text, authority) in cases {
            assert_eq!(parse(text).unwrap().authority().unwrap().as_str(), authority, "{text}");
        }
    }

    #[test]
    fn invalid_addresses_are_rejected() {
        for text in ["", "http://a", "https://", "https://a/b", "https://u@a", "a:b", "a:70000", "2001:db8::1", "a b"] {
            assert_eq!(parse(text).map_err(|failure| failure.exit), Err(Exit::Invalid), "{text:?}");
        }
    }
}
