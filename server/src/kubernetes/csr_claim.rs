//! Converts a CertificateSigningRequest into the input of the approval rules: the requester and the
//! content of the PKCS#10 request. This module makes no approval decisions.

use k8s_openapi::api::certificates::v1::CertificateSigningRequest;
use muster_state::{Digest, csr::CsrClaim};

use crate::join::kubelet_request;

/// Extracts the signer, requester, usages and PKCS#10 content from a CSR.
pub(super) fn from_csr(request: &CertificateSigningRequest) -> CsrClaim {
    let spec = &request.spec;
    let claim = CsrClaim {
        signer: spec.signer_name.clone(),
        user: spec.username.clone().unwrap_or_default(),
        groups: spec.groups.iter().flatten().cloned().collect(),
        usages: spec.usages.iter().flatten().cloned().collect(),
        content: kubelet_request::content(&spec.request.0),
        node_is_ready: false,
    };
    claim.bounded()
}

/// Returns the SHA-256 digest of the CSR's PKCS#10 request, as submitted.
pub(crate) fn digest(request: &CertificateSigningRequest) -> Digest {
    kubelet_request::digest(&request.spec.request.0)
}
