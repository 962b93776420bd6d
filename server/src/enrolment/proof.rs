//! Verifies that a joining machine or server holds the private key of its certificate request, and
//! optionally a token.

use muster_secrets::pki::CertificateRequest;
use muster_state::{Bytes, Digest, Refusal, State, TokenId, command::RecordTokenMisuse};
use muster_trust::{
    TokenProof,
    sealing::SealingPublicKey,
    statement::{self, Purpose},
};

use crate::context::Server;
use crate::peers::backend::SignError;

/// The signed request of an enrolling machine or a joining server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignedJoinRequest {
    /// The encoded request body that was signed, exactly as received.
    pub statement: Bytes,
    /// The signature over `statement`, made with the key of the certificate request that it
    /// contains.
    pub signature: Bytes,
    /// Proof that the sender holds a token, if it has one.
    pub token: Option<TokenProof>,
    /// The address that the request came from.
    pub from: String,
}

/// The fields that are common to the signed enrolment requests of machines and servers.
pub(crate) struct StatementFields<'a> {
    pub(crate) fleet: &'a str,
    /// Certificate signing request, in PKCS#10 DER.
    pub(crate) csr_der: &'a [u8],
    /// The HPKE public key of the enrolling machine or server, to which secrets for it are
    /// encrypted.
    pub(crate) sealing_key: &'a [u8],
}

/// The identity established by a valid proof.
pub(crate) struct ProvenIdentity {
    /// SHA-256 of the identity key's SPKI.
    pub(crate) key: Digest,
    /// The presented token's ID, and the SHA-256 of that token's public key.
    pub(crate) token: Option<(TokenId, Digest)>,
}

/// Rejects a signed enrolment request that does not contain the challenge nonce sent on this
/// stream.
pub(crate) fn check_nonce(received: &[u8], nonce: &[u8; 32]) -> Result<(), SignError> {
    if received == nonce {
        return Ok(());
    }
    Err(SignError::Statement("the signed enrolment request has the wrong nonce; start again".to_owned()))
}

/// Verifies the signatures, CSR and keys in an enrolment request. Runs before the token is
/// redeemed, so that an invalid request cannot use up the token.
pub(crate) fn verify(
    server: &Server,
    purpose: Purpose,
    fields: &StatementFields<'_>,
    proof: &SignedJoinRequest,
) -> Result<ProvenIdentity, SignError> {
    let bad = |message: &str| SignError::Statement(message.to_owned());
    if fields.fleet != server.fleet.as_str() {
        return Err(bad("the enrolment request is for another fleet; start again"));
    }
    let request =
        CertificateRequest::parse(fields.csr_der).and_then(|request| request.check_nameless().map(|()| request));
    let request = request.map_err(|err| SignError::Request(err.to_string()))?;
    if statement::verify_for(purpose, request.spki_der(), &proof.statement.0, &proof.signature.0).is_err() {
        return Err(bad("the signature does not match the key of the certificate request"));
    }
    if SealingPublicKey::from_bytes(fields.sealing_key).is_err() {
        return Err(bad("the sealing key is not a valid X25519 public key"));
    }
    let token = proof.token.as_ref().map(|token| verify_token(token, purpose, &proof.statement.0)).transpose()?;
    Ok(ProvenIdentity { key: Digest(*request.pin().as_bytes()), token })
}

fn verify_token(token: &TokenProof, purpose: Purpose, statement: &[u8]) -> Result<(TokenId, Digest), SignError> {
    if token.id.is_empty() {
        let message = "the token is malformed: expected mst-<8 characters>-<32 characters>, using a-z and 0-9; copy the \
             whole line that `muster token create` (or `muster server token create`) printed";
        return Err(SignError::Token(message.to_owned()));
    }
    let key = token.verify(purpose, statement).map_err(|err| SignError::Token(err.to_string()))?;
    Ok((token.id.as_str().into(), Digest(key)))
}

/// Checks that a client's token or key exists in the replicated state, using the predicate
/// `is_known`. If it does not, fails with the error given in `unknown`. The check writes nothing,
/// so invalid tokens cannot grow the Raft log.
pub(crate) async fn check_known(
    server: &Server,
    is_known: impl Fn(&State) -> bool + Copy + Send,
    unknown: Refusal,
) -> Result<(), SignError> {
    if server.store.read(is_known) {
        return Ok(());
    }
    // The token may have just been created through another server.
    match server.store.linearizable_read(is_known).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(unknown.into()),
        Err(error) => Err(SignError::Unavailable(error.to_string())),
    }
}

/// Records an attempt to enrol with a used, expired or revoked token, so that administrators can
/// see it.
pub(crate) async fn record_token_misuse(server: &Server, ProvenIdentity { key, token }: ProvenIdentity, from: String) {
    let Some((token, key_sha256)) = token else { return };
    let misuse = RecordTokenMisuse { token: token.clone(), key_sha256, key, from };
    if let Err(err) = server.store.propose(misuse).await {
        tracing::warn!(%token, %err, "failed to record token misuse");
    }
}
