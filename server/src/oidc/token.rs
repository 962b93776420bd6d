//! Verifies ID tokens, as in OpenID Connect Core 1.0, section 3.1.3.7.
//!
//! Keys come only from the issuer's key set. Keys and URLs in a token's header are ignored.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, Validation, jwk::Jwk};
use muster_state::Digest;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// The tolerated difference between the issuer's clock and the fleet's, in seconds.
const CLOCK_SKEW_S: f64 = 60.0;
/// The maximum age of a token, in seconds. It bounds how long a used token must be remembered.
const AGE_MAX_S: f64 = 3600.0;
/// The maximum length of a subject, in bytes (OpenID Connect Core 1.0, section 2).
const SUBJECT_MAX: usize = 255;

/// The reason why a token is refused. The variant's name is its reason code.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, strum::IntoStaticStr)]
pub(crate) enum Rejection {
    #[error("the token is not a signed JWT with the claims sub, iat and exp")]
    MalformedToken,
    #[error("the token's algorithm is not accepted; configure the issuer for RS256, PS256, ES256 or EdDSA")]
    WrongAlgorithm,
    #[error("the token is not signed by any current key of its issuer; request a new one")]
    BadSignature,
    #[error("the token's issuer is not configured for this kind of sign-in; see `muster get issuers`")]
    WrongIssuer,
    #[error("the token is for another audience; request one for {0}")]
    WrongAudience(String),
    #[error("the token has expired or is over an hour old; request a new one, or correct the issuer's clock")]
    TokenExpired,
    #[error("the token is not valid yet; correct the issuer's clock or the servers' clocks")]
    TokenNotYetValid,
    #[error("the token's nonce belongs to another sign-in; sign in again")]
    WrongNonce,
    #[error("the token was already used; request a new one from its issuer")]
    TokenReused,
    #[error("no rule grants you access ({0}); ask an administrator to compare that with `muster get issuers`")]
    NoMatchingRule(String),
}

/// A token whose signature is valid. Its claims are not checked yet.
pub(super) struct SignedToken {
    pub(super) claims: Value,
    pub(super) subject: String,
    /// The SHA-256 of the header and the payload. An ECDSA signature can be altered without the key, so it
    /// does not identify a token.
    pub(super) digest: Digest,
}

/// What a token's claims must be.
pub(super) struct Expected<'a> {
    pub(super) issuer: &'a str,
    pub(super) audience: &'a str,
    pub(super) nonce: Option<&'a str>,
    /// The fleet's time, in Unix milliseconds.
    pub(super) now_ms: u64,
}

/// Decodes the header and the claims of a token without verifying them.
pub(super) fn peek(token: &str) -> Result<[Value; 2], Rejection> {
    let decode = |part: &str| {
        let json = URL_SAFE_NO_PAD.decode(part).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
        json.filter(Value::is_object).ok_or(Rejection::MalformedToken)
    };
    match token.split('.').collect::<Vec<_>>()[..] {
        [header, claims, _] => Ok([decode(header)?, decode(claims)?]),
        _ => Err(Rejection::MalformedToken),
    }
}

/// Verifies the signature of `token` with one of `keys`, which are JWKs (RFC 7517).
pub(super) fn verify(token: &str, keys: &[Value]) -> Result<SignedToken, Rejection> {
    let [header, _] = peek(token)?;
    let algorithm = header["alg"].as_str().and_then(|name| name.parse::<Algorithm>().ok());
    let algorithm = algorithm.filter(|it| it.family() != AlgorithmFamily::Hmac).ok_or(Rejection::WrongAlgorithm)?;
    // `check` does the rest, because it must use the fleet's clock.
    let mut validation = Validation::new(algorithm);
    (validation.validate_exp, validation.validate_aud) = (false, false);
    validation.required_spec_claims.clear();
    let agrees =
        |key: &Value, field: &str| key[field].is_null() || header[field].is_null() || key[field] == header[field];
    let mut candidates = keys.iter().filter(|key| key["use"] != "enc" && agrees(key, "kid") && agrees(key, "alg"));
    let verified = candidates.find_map(|key| {
        let key = DecodingKey::from_jwk(&serde_json::from_value::<Jwk>(key.clone()).ok()?).ok();
        jsonwebtoken::decode::<Value>(token, &key.filter(|key| key.family() == algorithm.family())?, &validation).ok()
    });
    let claims = verified.ok_or(Rejection::BadSignature)?.claims;
    let is_valid = |it: &&str| (1..=SUBJECT_MAX).contains(&it.len()) && !it.contains(char::is_control);
    let subject = claims["sub"].as_str().filter(is_valid).ok_or(Rejection::MalformedToken)?.to_owned();
    let (signed, _) = token.rsplit_once('.').ok_or(Rejection::MalformedToken)?;
    Ok(SignedToken { claims, subject, digest: Digest(Sha256::digest(signed).into()) })
}

impl SignedToken {
    /// Checks the claims, and returns when the token stops being accepted, in Unix milliseconds.
    pub(super) fn check(&self, expected: &Expected<'_>) -> Result<u64, Rejection> {
        let claims = &self.claims;
        if claims["iss"] != expected.issuer {
            return Err(Rejection::WrongIssuer);
        }
        let audiences = values(&claims["aud"]);
        // Any other audience could replay the token here, unless it was issued to this fleet.
        let is_exclusive = audiences.len() == 1 || claims["azp"] == expected.audience;
        if !is_exclusive || audiences.iter().all(|it| it != expected.audience) {
            return Err(Rejection::WrongAudience(expected.audience.to_owned()));
        }
        let time = |name: &str| claims[name].as_f64().ok_or(Rejection::MalformedToken);
        let (issued, now) = (time("iat")?, expected.now_ms as f64 / 1000.0);
        let start = if claims["nbf"].is_null() { issued } else { time("nbf")?.max(issued) };
        let end = time("exp")?.min(issued + AGE_MAX_S) + CLOCK_SKEW_S;
        if now >= end {
            Err(Rejection::TokenExpired)
        } else if now + CLOCK_SKEW_S < start {
            Err(Rejection::TokenNotYetValid)
        } else if expected.nonce.is_some_and(|nonce| claims["nonce"] != nonce) {
            Err(Rejection::WrongNonce)
        } else {
            Ok((end * 1000.0) as u64)
        }
    }
}

/// Returns the items of a claim that is a list, or else the claim itself.
pub(super) fn values(claim: &Value) -> &[Value] {
    claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice)
}
