//! Tests for token parsing. `kubernetes/tests/https_discovery.rs` tests fetching discovery files, which
//! needs a cluster.

use super::token;

#[test]
fn token_is_parsed_from_basic_auth() {
    use base64::{Engine as _, engine::general_purpose::STANDARD};
    let parse_header = |scheme: &str, pair: &str| token(format!("{scheme} {}", STANDARD.encode(pair)).as_bytes());
    for scheme in ["Basic", "basic", "BASIC"] {
        let token = parse_header(scheme, "abcdef:0123456789abcdef").unwrap();
        assert_eq!(token.expose().expose(), "abcdef.0123456789abcdef");
    }
    for pair in ["abcdef.0123456789abcdef", "abcdef:0123456789abcde", ":", "", "abcdef:0123456789abcdef:x"] {
        assert!(parse_header("Basic", pair).is_none(), "{pair}");
    }
    assert!(parse_header("Bearer", "abcdef:0123456789abcdef").is_none());
    for header in ["", "Basic", "Basic ", "Basic !", "Basic\tx"] {
        assert!(token(header.as_bytes()).is_none(), "{header:?}");
    }
}
