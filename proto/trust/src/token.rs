//! Tokens that admit a machine or a server: `mst-<id>-<secret>`. A token is a signing key. Its
//! holder signs a statement with it and never sends the token itself. So neither an intermediate
//! server nor a copy of the fleet's state can use it.
//!
//! The key is Ed25519 (RFC 8032), its seed the SHA-256 of `"muster/token/v1\0"` and the token's
//! text. The fleet keeps the SHA-256 of the public key.

use aws_lc_rs::signature::{ED25519, Ed25519KeyPair, KeyPair as _, UnparsedPublicKey};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use crate::statement::{Purpose, StatementError};

/// What every enrolment token and every server token begins with.
pub const TOKEN_PREFIX: &str = "mst-";

/// Characters of a token's id.
pub const TOKEN_ID_LENGTH: usize = 8;

/// Characters of its secret part.
pub const TOKEN_SECRET_LENGTH: usize = 32;

/// Finds the token in `text`, which may be the whole output of the command that created it. Returns
/// the first word with the token prefix. If there is none, returns the trimmed text, so that the
/// caller can report what is wrong with it.
pub fn find_token(text: &str) -> &str {
    text.split_whitespace().find(|word| word.starts_with(TOKEN_PREFIX)).unwrap_or(text.trim())
}

/// The public part of a token; `None` if it is malformed.
pub fn token_id(token: &str) -> Option<&str> {
    let is_part = |part: &str, length: usize| {
        part.len() == length && part.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
    };
    let (id, secret) = token.strip_prefix(TOKEN_PREFIX)?.split_once('-')?;
    (is_part(id, TOKEN_ID_LENGTH) && is_part(secret, TOKEN_SECRET_LENGTH)).then_some(id)
}

/// SHA-256 of a token's public key: what a fleet keeps of it.
pub fn token_key_sha256(token: &str) -> [u8; 32] {
    Sha256::digest(key(token).public_key()).into()
}

fn key(token: &str) -> Ed25519KeyPair {
    let hash = Sha256::new().chain_update(b"muster/token/v1\0").chain_update(token);
    let seed = Zeroizing::new(<[u8; 32]>::from(hash.finalize()));
    Ed25519KeyPair::from_seed_unchecked(seed.as_slice()).expect("any 32 bytes are a seed of Ed25519")
}

/// Proof that the author of a statement holds a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenProof {
    /// The token's id; empty if it is malformed.
    pub id: String,
    /// The token's public key, 32 bytes.
    pub public_key: Vec<u8>,
    /// The token's signature over the purpose and the statement, 64 bytes.
    pub signature: Vec<u8>,
}

impl TokenProof {
    /// Signs a statement with a token.
    pub fn new(token: &str, purpose: Purpose, statement: &[u8]) -> Self {
        let key = key(token);
        Self {
            id: token_id(token).unwrap_or_default().to_owned(),
            public_key: key.public_key().as_ref().to_vec(),
            signature: key.sign(&purpose.bound(statement)).as_ref().to_vec(),
        }
    }

    /// Verifies the signature over this statement and purpose. Returns the SHA-256 of the public
    /// key.
    ///
    /// # Errors
    /// [`StatementError::Token`].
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
    fn a_token_is_found_in_what_a_shell_makes_of_it() {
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
    fn the_id_is_that_of_a_whole_token() {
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
    fn who_holds_a_token_proves_it_for_one_statement_and_purpose() {
        let proof = TokenProof::new(TOKEN, Purpose::Machine, b"statement");
        assert_eq!(proof.verify(Purpose::Machine, b"statement"), Ok(token_key_sha256(TOKEN)));
        assert_eq!(proof.verify(Purpose::Machine, b"statemenT"), Err(StatementError::Token));
        assert_eq!(proof.verify(Purpose::Server, b"statement"), Err(StatementError::Token));
        let with_other_key =
            TokenProof { public_key: TokenProof::new("x", Purpose::Machine, b"").public_key, ..proof.clone() };
        assert_eq!(with_other_key.verify(Purpose::Machine, b"statement"), Err(StatementError::Token));
        assert!(!format!("{proof:?}").contains("aaaa"), "the secret part is not in it");
    }

    /// Frozen: a token made by one release is used with the next.
    #[test]
    fn a_token_has_the_same_key_in_every_release() {
        let known = "9217d28413df6202952168f3c27dd16d29ff9256f9d5f1b2c3437a8ee79dbed9";
        assert_eq!(hex::encode(token_key_sha256(TOKEN)), known);
    }
}
