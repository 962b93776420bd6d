//! The export format of the audit log: one JSON record per line, each with the SHA-256 of the
//! previous line, and a final line signed by a voter. Without the fleet's CA keys, nobody can
//! change, remove, add or reorder lines undetected.

use std::io::{self, BufRead};
use std::time::Duration;

use muster_bytes::{Bytes, Digest};
use muster_trust::audit_signature::ServerSignature;
use muster_trust::{Anchor, IdentityCell, IdentityError, Pin, ServerVerifier, VerifyError};
use rustls_pki_types::UnixTime;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// The maximum length in bytes of a line in an audit log export. Valid lines are only a few KiB
/// long.
const LINE_BYTES_MAX: u64 = 64 * 1024;

/// One record of an audit log export. Unlike a stored record, it holds rendered text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AuditRecord {
    /// The sequence number, counted from 1 without gaps.
    pub sequence: u64,
    /// When the action took place, in Unix milliseconds.
    pub at_ms: u64,
    /// The SPIFFE ID of the user or server that acted, or a description of a caller that has none.
    pub by: String,
    /// The command, such as `ApproveNode`.
    pub action: String,
    /// A description of the action's target.
    pub what: String,
    /// The SHA-256 of the previous line, or all zeros for the first record.
    pub previous: Digest,
}

impl AuditRecord {
    fn line(&self) -> String {
        // Numbers and strings can always be serialised.
        serde_json::to_string(self).unwrap_or_default()
    }

    fn digest(&self) -> Digest {
        Digest(Sha256::digest(self.line()).into())
    }
}

/// The final line of an audit log export: the sequence number and hash of the last record, signed
/// by a voting server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignedHead {
    /// The fleet ID.
    pub fleet: String,
    /// The sequence number of the last record.
    pub last: u64,
    /// The SHA-256 digest of the last record's line.
    pub head: Digest,
    /// The signing time, in milliseconds since the Unix epoch.
    pub signed_ms: u64,
    /// The voter's certificate chain in DER, leaf first.
    chain: Vec<Bytes>,
    /// The ECDSA P-256 signature with SHA-256, in ASN.1 encoding. The signed data is
    /// `muster/audit-head/v1`, a zero byte, and the JSON list `[fleet, last, head, signed_ms]`.
    signature: Bytes,
}

impl SignedHead {
    /// Signs the sequence number and hash of the last audit record with this server's key.
    ///
    /// # Errors
    /// Returns an [`IdentityError`] if signing fails.
    pub fn sign(
        identity: &IdentityCell,
        fleet: &str,
        (last, head): (u64, Digest),
        signed_ms: u64,
    ) -> Result<Self, IdentityError> {
        let ServerSignature { chain, signature } = identity.sign_audit_head(&signed(fleet, last, head, signed_ms))?;
        let chain = chain.into_iter().map(Bytes).collect();
        Ok(Self { fleet: fleet.to_owned(), last, head, signed_ms, chain, signature: Bytes(signature) })
    }

    /// Serializes this signed final line of an audit log export as JSON, without a trailing
    /// newline.
    pub fn line(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Verifies the signature and returns the ID of the server that signed. That server must have
    /// held a voter's certificate at signing time, issued under the root CA with the public key
    /// hash `pin`.
    fn check(&self, pin: Pin) -> Result<String, VerifyError> {
        let verifier = ServerVerifier::new(Anchor::Pin(pin)).expecting_fleet(&self.fleet);
        let chain = self.chain.iter().map(|der| der.0.clone()).collect();
        let by = ServerSignature { chain, signature: self.signature.0.clone() };
        let then = UnixTime::since_unix_epoch(Duration::from_millis(self.signed_ms));
        let signed = signed(&self.fleet, self.last, self.head, self.signed_ms);
        Ok(verifier.check_audit_head(&signed, &by, then)?.spiffe.id().to_owned())
    }
}

fn signed(fleet: &str, last: u64, head: Digest, signed_ms: u64) -> Vec<u8> {
    // Serialising numbers and text cannot fail.
    serde_json::to_vec(&(fleet, last, head, signed_ms)).unwrap_or_default()
}

/// The result of successfully verifying an audit log export.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The export's signed final line, which includes the number of records.
    pub head: SignedHead,
    /// The ID of the voter that signed the export.
    pub server: String,
}

/// An error verifying an audit log export.
#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    /// The export could not be read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// A line is not an audit record, or is too long.
    #[error("line {0} is not an audit record")]
    Unreadable(u64),
    /// A line breaks the hash chain.
    #[error("line {0} does not follow from the one before it: an audit record was changed, removed, added or moved")]
    Broken(u64),
    /// The export is truncated: the signed final line is missing.
    #[error("the export is truncated: the signed final line is missing")]
    Cut,
    /// The export has more data after its signed final line. Holds the line number of that data.
    #[error("line {0} comes after the signed final line")]
    Trailing(u64),
    /// The signed final line does not match the records in the export.
    #[error(
        "the audit export does not match its signature: the signature covers {last} records, and there are {found} \
         in the export"
    )]
    OtherHead {
        /// The number of records that the signature covers.
        last: u64,
        /// The number of records in the export.
        found: u64,
    },
    /// The signature is not from a voter of the expected fleet.
    #[error(
        "the audit export was not signed by a voter of the expected fleet: {0}; if the root CA was rotated after \
         the export, pass the old root CA's pin with --ca"
    )]
    Signature(#[from] VerifyError),
}

/// Verifies a complete audit log export, starting at its first record, for the fleet whose root CA
/// matches `pin`.
///
/// # Errors
/// Returns an [`AuditError`] for the first invalid line, or if the signature is missing or invalid.
pub fn verify(mut export: impl BufRead, pin: Pin) -> Result<Verified, AuditError> {
    let (mut last, mut head, mut found) = (0, Digest([0; 32]), None::<SignedHead>);
    for number in 1.. {
        let mut line = String::new();
        let bytes = io::Read::take(&mut export, LINE_BYTES_MAX).read_line(&mut line);
        if bytes.map_err(|_| AuditError::Unreadable(number))? == 0 {
            break;
        }
        if found.is_some() {
            return Err(AuditError::Trailing(number));
        }
        let text = line.strip_suffix('\n').unwrap_or(&line);
        let Ok(record) = serde_json::from_str::<AuditRecord>(text) else {
            found = Some(serde_json::from_str(text).map_err(|_| AuditError::Unreadable(number))?);
            continue;
        };
        if record.sequence != last + 1 || record.previous != head || record.line() != text {
            return Err(AuditError::Broken(number));
        }
        (last, head) = (record.sequence, record.digest());
    }
    let signed = found.ok_or(AuditError::Cut)?;
    if (signed.last, signed.head) != (last, head) {
        return Err(AuditError::OtherHead { last: signed.last, found: last });
    }
    let server = signed.check(pin)?;
    Ok(Verified { head: signed, server })
}

#[cfg(test)]
mod tests;
