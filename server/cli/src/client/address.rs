//! Parsing of user-supplied server addresses.

use http::Uri;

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
    let text = text.trim();
    let rest = match text.split_once("://") {
        Some(("https", rest)) => rest.trim_end_matches('/'),
        Some((scheme, _)) => return Err(format!("{scheme} is not https")),
        None => text,
    };
    if rest.is_empty() || rest.contains(['/', '?', '#', '@']) {
        return Err("expected only a host and an optional port".to_owned());
    }
    // Colons inside brackets belong to an IPv6 address, not to the port.
    let has_port = rest.rfind(':').is_some_and(|colon| !rest[colon..].contains(']'));
    let authority = if has_port { rest.to_owned() } else { format!("{rest}:{port}") };
    let uri: Uri = format!("https://{authority}/").parse().map_err(|_| "not a valid URL".to_owned())?;
    if uri.host().is_none_or(str::is_empty) || uri.port_u16().is_none() {
        return Err("invalid host or port".to_owned());
    }
    Ok(uri)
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
