//! Verifies signatures made with a machine's device key: a key in its TPM or firmware that
//! identifies it across reboots.

use muster_state::{Digest, NodeId, record::VerifiedDeviceKey};
use muster_trust::device_key::{DeviceKeyProof, Subject};

use super::{machine::Claims, signing::Renewal};
use crate::context::Server;
use crate::peers::backend::SignError;

/// Verifies the signature that a machine's device key (in its TPM or firmware) made over an
/// enrolment request. Returns that key, or `None` if the request has no such signature. The caller
/// must check the nonce.
pub(super) fn verify_for_enrolment(claims: &Claims) -> Result<Option<VerifiedDeviceKey>, SignError> {
    let Claims { nonce, fleet, csr_der, sealing_key, device_key, .. } = claims;
    let Some(proof) = device_key else { return Ok(None) };
    verify(proof, Subject::Enrolment { fleet, nonce, csr: csr_der, sealing_key }).map(Some)
}

/// Verifies the signature that a node's device key (in its TPM or firmware) made over a certificate
/// renewal request. Returns that key, or `None` if the request has no such signature or the node
/// has no certificate.
pub(super) fn verify_for_renewal(
    server: &Server,
    node: &NodeId,
    renewal: &Renewal,
) -> Result<Option<VerifiedDeviceKey>, SignError> {
    let Some(proof) = &renewal.device_key else { return Ok(None) };
    let leaf = server.store.read(|state| state.nodes.get(node)?.identity.certificate.as_ref()?.chain.first().cloned());
    let Some(leaf) = leaf else { return Ok(None) };
    let Renewal { csr, sealing_key, .. } = renewal;
    verify(proof, Subject::Renewal { certificate: &leaf.0, csr: &csr.0, sealing_key: &sealing_key.0 }).map(Some)
}

fn verify(proof: &DeviceKeyProof, subject: Subject<'_>) -> Result<VerifiedDeviceKey, SignError> {
    let key = proof.verify(subject).map_err(|_| SignError::Statement("invalid device key signature".to_owned()))?;
    Ok(VerifiedDeviceKey { key: Digest(*key.as_bytes()), in_firmware: proof.in_firmware })
}
