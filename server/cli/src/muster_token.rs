//! Enrolment tokens. The client generates and prints them; the server receives only a token's ID
//! and the SHA-256 hash of the public key derived from the token.

use aws_lc_rs::rand;
use muster_trust::{TOKEN_ID_LENGTH, TOKEN_PREFIX, TOKEN_SECRET_LENGTH, find_token, token_id, token_key_sha256};
use zeroize::Zeroizing;

use crate::exit::{Exit, Failure};

/// The token alphabet. A 32-character secret has 165 bits of entropy.
const SYMBOLS: &[u8; 36] = b"abcdefghijklmnopqrstuvwxyz0123456789";

/// An enrolment token of the form `mst-<id>-<secret>`. It does not implement `Debug`, and its text
/// is zeroized on drop.
pub struct MusterToken {
    text: Zeroizing<String>,
}

impl MusterToken {
    /// Generates a token using the system's random number generator.
    ///
    /// # Errors
    /// Fails if the random number generator fails.
    pub fn generate() -> Result<Self, Failure> {
        let mut text =
            Zeroizing::new(String::with_capacity(TOKEN_PREFIX.len() + TOKEN_ID_LENGTH + 1 + TOKEN_SECRET_LENGTH));
        text.push_str(TOKEN_PREFIX);
        push_symbols(&mut text, TOKEN_ID_LENGTH, fill)?;
        text.push('-');
        push_symbols(&mut text, TOKEN_SECRET_LENGTH, fill)?;
        Ok(Self { text })
    }

    /// Extracts an enrolment token from `text`, which may also contain the rest of the output of
    /// the command that created the token.
    ///
    /// # Errors
    /// Fails if `text` contains no valid token. The error does not repeat the text.
    pub fn parse(text: &str) -> Result<Self, Failure> {
        let cleaned = Zeroizing::new(muster_common::text::value(text));
        let text = find_token(&cleaned);
        if token_id(text).is_none() {
            let why = "invalid enrolment token: expected mst-ID-SECRET, with 8 and 32 characters of a-z and 0-9";
            return Err(Failure::new(Exit::Invalid, why).with_next("muster token create"));
        }
        Ok(Self { text: Zeroizing::new(text.to_owned()) })
    }

    /// Returns the full token, including its secret.
    pub fn expose(&self) -> &str {
        &self.text
    }

    /// Returns the token's public ID.
    pub fn id(&self) -> &str {
        token_id(&self.text).unwrap_or_default()
    }

    /// Returns the SHA-256 hash of the token's public key.
    pub fn key_sha256(&self) -> [u8; 32] {
        token_key_sha256(&self.text)
    }
}

/// Appends `length` uniformly random symbols. Bytes from 252 (7 × 36) up are rejected, to avoid
/// modulo bias.
fn push_symbols(
    text: &mut String,
    length: usize,
    mut fill: impl FnMut(&mut [u8]) -> Result<(), Failure>,
) -> Result<(), Failure> {
    const FAIR: u8 = 252;
    let mut left = length;
    let mut bytes = Zeroizing::new([0; 32]);
    while left > 0 {
        fill(bytes.as_mut_slice())?;
        for byte in bytes.iter().filter(|byte| **byte < FAIR).take(left) {
            text.push(char::from(SYMBOLS[usize::from(byte % 36)]));
            left -= 1;
        }
    }
    Ok(())
}

fn fill(bytes: &mut [u8]) -> Result<(), Failure> {
    rand::fill(bytes).map_err(|_| Failure::new(Exit::Failed, "the system's random number generator failed"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn generated_token_has_documented_format_and_parses() {
        let token = MusterToken::generate().unwrap();
        assert_eq!(token.expose().len(), 3 + 1 + 8 + 1 + 32);
        let again = MusterToken::parse(&format!(" {}\n", token.expose())).unwrap();
        assert_eq!(again.expose(), token.expose());
        assert_eq!(token.expose(), format!("mst-{}-{}", token.id(), &token.expose()[13..]));
    }

    #[test]
    fn generated_tokens_use_every_character_of_the_token_alphabet() {
        let tokens: Vec<String> = (0..100).map(|_| MusterToken::generate().unwrap().expose().to_owned()).collect();
        assert_eq!(tokens.iter().collect::<BTreeSet<_>>().len(), 100);
        let seen: BTreeSet<char> = tokens.iter().flat_map(|token| token[13..].chars()).collect();
        assert_eq!(seen.len(), 36, "3200 draws leave a symbol out once in 10^38");
    }

    #[test]
    fn random_bytes_that_would_cause_modulo_bias_are_discarded() {
        let mut draws = 0;
        let mut text = String::new();
        push_symbols(&mut text, 2, |bytes| {
            draws += 1;
            bytes.fill(255);
            bytes[0] = if draws == 1 { 251 } else { 36 };
            Ok(())
        })
        .unwrap();
        assert_eq!((text.as_str(), draws), ("9a", 2));
    }

    #[test]
    fn invalid_token_is_rejected_without_echoing_it() {
        let secret = "b".repeat(32);
        for text in [
            String::new(),
            "abcdef.0123456789abcdef".to_owned(),
            format!("mst-abcd123-{secret}"),
            format!("mst-abcd1234-{secret}b"),
            format!("mst-ABCD1234-{secret}"),
            format!("mst-abcd1234-{secret}-x"),
            format!("xst-abcd1234-{secret}"),
        ] {
            let failure = MusterToken::parse(&text).err().unwrap();
            assert_eq!(failure.exit, Exit::Invalid);
            assert!(!failure.message.contains(&secret), "{failure}");
        }
    }
}
