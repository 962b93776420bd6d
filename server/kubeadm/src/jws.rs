//! Signs `cluster-info` with a bootstrap token, as a compact JWS with a detached payload.
//!
//! A joining kubeadm recomputes the signature and compares the strings, so the header must match
//! go-jose's output byte for byte. The key is only the token's *secret* part.

use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use subtle::ConstantTimeEq as _;

use super::token::BootstrapToken;

/// Signs `content` with HMAC-SHA-256 and returns the JWS as `header..signature`.
pub fn sign_detached(content: &str, token: &BootstrapToken) -> String {
    let header = URL_SAFE_NO_PAD.encode(format!(r#"{{"alg":"HS256","kid":"{}"}}"#, token.id()));
    let signed = format!("{header}.{}", URL_SAFE_NO_PAD.encode(content));
    let key = hmac::Key::new(hmac::HMAC_SHA256, token.expose_secret().as_bytes());
    let signature = hmac::sign(&key, signed.as_bytes());
    format!("{header}..{}", URL_SAFE_NO_PAD.encode(signature))
}

/// Checks whether `signature` equals the output of `sign_detached`. The comparison takes constant
/// time for signatures of the correct length.
pub fn verify_detached(signature: &str, content: &str, token: &BootstrapToken) -> bool {
    let expected = sign_detached(content, token);
    expected.as_bytes().ct_eq(signature.as_bytes()).into()
}

/// Returns the `cluster-info` data key that holds a token's signature.
pub fn data_key(token_id: &str) -> String {
    format!("jws-kubeconfig-{token_id}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    #[test]
    fn signatures_match_kubernetes_bootstrap_signer() {
        let data = &testing::json("cluster-rsa/cm-cluster-info.json")["data"];
        let content = data["kubeconfig"].as_str().unwrap();
        for (id, secret) in
            [("abcdef", "0123456789abcdef"), ("nofzpx", "ntlkkfmwuuyqbmlr"), ("sgmi0z", "v4kj8yn31cs522wu")]
        {
            let token = BootstrapToken::parse(&format!("{id}.{secret}")).unwrap();
            let expected = data[data_key(id)].as_str().unwrap();
            assert_eq!(sign_detached(content, &token), expected);
            assert!(verify_detached(expected, content, &token));
        }
    }

    #[test]
    fn verification_fails_for_different_content_secret_or_id() {
        let token = BootstrapToken::parse("abcdef.0123456789abcdef").unwrap();
        let signature = sign_detached("content", &token);
        assert!(!verify_detached(&signature, "content ", &token));
        assert!(!verify_detached("", "content", &token));
        for other in ["abcdef.0123456789abcdee", "abcdeg.0123456789abcdef"] {
            let other = BootstrapToken::parse(other).unwrap();
            assert!(!verify_detached(&signature, "content", &other));
        }
    }
}
