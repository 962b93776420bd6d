//! Tokens that authorise a machine or server to join the fleet: `mst-<id>-<secret>`.
//!
//! The holder never sends its token. Instead, it signs its request with an Ed25519 key (RFC 8032)
//! derived from the token. The key's seed is the SHA-256 of `"muster/token/v1\0"` and the token
//! text. Servers store only the SHA-256 of the public key, so their data cannot reveal a token.

use aws_lc_rs::signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use crate::statement::{Purpose, StatementError};

/// The prefix of all enrolment tokens and server tokens.
pub const TOKEN_PREFIX: &str = "mst-";

/// The length of a token's ID in characters.
pub const TOKEN_ID_LENGTH: usize = 8;

/// The length of a token's secret in characters.
pub const TOKEN_SECRET_LENGTH: usize = 32;

/// Finds the token in `text`, which may be the whole output of the command that created it. Returns
/// the first word with the token prefix. If there is none, returns the trimmed text, so that the
/// caller can report what is wrong with it.
pub fn find_token(text: &str) -> &str {
    text.split_whitespace().find(|word| word.starts_with(TOKEN_PREFIX)).unwrap_or(text.trim())
}

/// Returns a token's public ID, or `None` if the token is malformed.
pub fn token_id(token: &str) -> Option<&str> {
    let is_part = |part: &str, length: usize| {
        part.len() == length && part.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
    };
    let (id, secret) = token.strip_prefix(TOKEN_PREFIX)?.split_once('-')?;
    (is_part(id, TOKEN_ID_LENGTH) && is_part(secret, TOKEN_SECRET_LENGTH)).then_some(id)
}

/// Returns the SHA-256 of the public key derived from `token`. Servers store this hash instead of
/// the token.
pub fn token_key_sha256(token: &str) -> [u8; 32] {
    Sha256::digest(key(token).public_key()).into()
}

fn key(token: &str) -> Ed25519KeyPair {
    let hash = Sha256::new().chain_update(b"muster/token/v1\0").chain_update(token);
    let seed = Zeroizing::new(<[u8; 32]>::from(hash.finalize()));
    Ed25519KeyPair::from_seed_unchecked(seed.as_slice()).expect("any 32 bytes are a valid Ed25519 seed")
}

/// Proof that the sender of an enrolment request holds a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenProof {
    /// The token ID. Empty if the token is malformed.
    pub id: String,
    /// The 32-byte Ed25519 public key derived from the token.
    pub public_key: Vec<u8>,
    /// The 64-byte Ed25519 signature of the enrolment request and its [`Purpose`], made with the
    /// key derived from the token.
    pub signature: Vec<u8>,
}

impl TokenProof {
    /// Signs `statement`, an encoded enrolment request, with the key derived from `token`.
    pub fn new(token: &str, purpose: Purpose, statement: &[u8]) -> Self {
        let key = key(token);
        Self {
            id: token_id(token).unwrap_or_default().to_owned(),
            public_key: key.public_key().as_ref().to_vec(),
            signature: key.sign(&purpose.bound(statement)).as_ref().to_vec(),
        }
    }

    /// Verifies the signature over `purpose` and the encoded enrolment request `statement`. Returns
    /// the SHA-256 of the token's public key.
    ///
    /// # Errors
    /// Returns [`StatementError::Token`] if the signature is invalid.
    pub fn verify(&self, purpose: Purpose, statement: &[u8]) -> Result<[u8; 32], StatementError> {
        let key = UnparsedPublicKey::new(&ED25519, &self.public_key);
        key.verify(&purpose.bound(statement), &self.signature).map_err(|_| StatementError::Token)?;
        Ok(Sha256::digest(&self.public_key).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: &str = "mst-abcd1234-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

    #[test]
    fn token_is_extracted_from_surrounding_shell_output() {
        for text in [
            "mst-a-b",
            "mst-a-b\r\n",
            "  mst-a-b \n\n",
            "mst-a-b\necho mst-a-b | muster-agent run --server https://192.0.2.1:9443 --token-file -\n",
            "echo mst-a-b | muster-agent run --token-file -",
        ] {
            assert_eq!(find_token(text), "mst-a-b", "{text:?}");
        }
        assert_eq!((find_token(" no token \n"), find_token("\r\n")), ("no token", ""));
    }

    #[test]
    fn token_id_is_extracted_only_from_a_well_formed_token() {
        assert_eq!(token_id(TOKEN), Some("abcd1234"));
        let secret = "b".repeat(32);
        for bad in [
            String::new(),
            "mst-abcd1234".to_owned(),
            "mst-abcd1234-short".to_owned(),
            format!("mst-abcd123-{secret}"),
            format!("mst-ABCD1234-{secret}"),
            format!("mst-abcd1234-{secret}-x"),
            format!("xst-abcd1234-{secret}"),
        ] {
            assert_eq!(token_id(&bad), None, "{bad}");
        }
    }

    #[test]
    fn proof_of_token_possession_cannot_be_reused_for_another_request_or_purpose() {
        let proof = TokenProof::new(TOKEN, Purpose::Machine, b"statement");
        assert_eq!(proof.verify(Purpose::Machine, b"statement"), Ok(token_key_sha256(TOKEN)));
        assert_eq!(proof.verify(Purpose::Machine, b"statemenT"), Err(StatementError::Token));
        assert_eq!(proof.verify(Purpose::Server, b"statement"), Err(StatementError::Token));
        let with_other_key =
            TokenProof { public_key: TokenProof::new("x", Purpose::Machine, b"").public_key, ..proof.clone() };
        assert_eq!(with_other_key.verify(Purpose::Machine, b"statement"), Err(StatementError::Token));
        assert!(!format!("{proof:?}").contains("aaaa"), "the secret part is not in it");
    }

    /// A token created by one release must work with the next.
    #[test]
    fn token_key_derivation_is_stable() {
        let known = "9217d28413df6202952168f3c27dd16d29ff9256f9d5f1b2c3437a8ee79dbed9";
        assert_eq!(hex::encode(token_key_sha256(TOKEN)), known);
    }
}
