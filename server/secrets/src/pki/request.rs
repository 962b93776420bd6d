//! Parses certificate signing requests. A request only proves possession of a key; the server
//! decides everything else in the certificate.

use muster_trust::{Pin, SpiffeId, statement};
use rcgen::SubjectPublicKeyInfo;
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::cri_attributes::ParsedCriAttribute;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::oid_registry::OID_X509_COMMON_NAME;
use x509_parser::prelude::{FromDer, X509Extension};

/// The maximum size of a CSR in bytes. A minimal P-256 request is about 200 bytes.
const REQUEST_BYTES_MAX: usize = 4096;

/// A CSR whose signature, key and contents have been validated. Apart from the public key, it may
/// contain only a common name and a URI SAN.
#[derive(Debug, Clone)]
pub struct CertificateRequest {
    spki_der: Vec<u8>,
    public_key: SubjectPublicKeyInfo,
    common_name: Option<String>,
    identity: Option<String>,
}

impl CertificateRequest {
    /// Parses and validates a PKCS#10 request in DER.
    ///
    /// # Errors
    /// Returns a [`RequestError`] unless the input is a single request of at most 4 KiB, signed
    /// with its own P-256 key. The request may contain one common name and one URI SAN, but no
    /// other subject fields, extensions or attributes.
    pub fn parse(der: &[u8]) -> Result<Self, RequestError> {
        if der.len() > REQUEST_BYTES_MAX {
            return Err(RequestError::TooLong);
        }
        let Ok(([], request)) = X509CertificationRequest::from_der(der) else {
            return Err(RequestError::Unreadable);
        };
        let info = &request.certification_request_info;
        let spki_der = info.subject_pki.raw.to_vec();
        statement::check_key(&spki_der).map_err(|_| RequestError::Key)?;
        request.verify_signature().map_err(|_| RequestError::Signature)?;
        Ok(Self {
            public_key: SubjectPublicKeyInfo::from_der(&spki_der).map_err(|_| RequestError::Key)?,
            spki_der,
            common_name: common_name(&request)?,
            identity: identity(&request)?,
        })
    }

    /// Returns the request's public key as a DER SubjectPublicKeyInfo.
    pub fn spki_der(&self) -> &[u8] {
        &self.spki_der
    }

    /// Returns the fingerprint of the CSR's public key, which is shown to the user who approves the
    /// request.
    pub fn pin(&self) -> Pin {
        Pin::from_spki(&self.spki_der)
    }

    pub(super) const fn public_key(&self) -> &SubjectPublicKeyInfo {
        &self.public_key
    }

    /// Checks that the request has no common name or URI SAN, because an enrolling machine has no
    /// ID yet.
    ///
    /// # Errors
    /// Returns [`RequestError::UnexpectedName`] if it has either.
    pub fn check_nameless(&self) -> Result<(), RequestError> {
        if self.common_name.is_none() && self.identity.is_none() { Ok(()) } else { Err(RequestError::UnexpectedName) }
    }

    /// Checks that the CSR's common name and URI SAN, if present, match `identity`.
    ///
    /// # Errors
    /// Returns an error if the common name differs from the ID, or the URI SAN differs from the
    /// SPIFFE ID.
    pub fn check_names(&self, identity: &SpiffeId) -> Result<(), RequestError> {
        if self.common_name.as_deref().is_some_and(|name| name != identity.id()) {
            return Err(RequestError::OtherSubject { id: identity.id().to_owned() });
        }
        if self.identity.as_deref().is_some_and(|name| name != identity.to_string()) {
            return Err(RequestError::OtherIdentity { identity: identity.to_string() });
        }
        Ok(())
    }
}

fn common_name(request: &X509CertificationRequest<'_>) -> Result<Option<String>, RequestError> {
    let subject = &request.certification_request_info.subject;
    let attributes: Vec<_> = subject.iter_attributes().collect();
    match attributes.as_slice() {
        [] => Ok(None),
        [one] if *one.attr_type() == OID_X509_COMMON_NAME => {
            one.as_str().map(|name| Some(name.to_owned())).map_err(|_| RequestError::Subject)
        }
        _ => Err(RequestError::Subject),
    }
}

fn identity(request: &X509CertificationRequest<'_>) -> Result<Option<String>, RequestError> {
    let attributes = request.certification_request_info.attributes();
    let extensions = match attributes {
        [] => return Ok(None),
        [one] => match one.parsed_attribute() {
            ParsedCriAttribute::ExtensionRequest(requested) => &requested.extensions,
            _ => return Err(RequestError::Attribute),
        },
        _ => return Err(RequestError::Attribute),
    };
    match extensions.as_slice() {
        [] => Ok(None),
        [one] => only_uri(one).map(Some),
        // Prefer a specific error if there is one.
        several => match several.iter().map(only_uri).find_map(Result::err) {
            Some(error) => Err(error),
            None => Err(RequestError::Names),
        },
    }
}

fn only_uri(extension: &X509Extension<'_>) -> Result<String, RequestError> {
    match extension.parsed_extension() {
        ParsedExtension::SubjectAlternativeName(names) => match names.general_names.as_slice() {
            [GeneralName::URI(uri)] => Ok((*uri).to_owned()),
            _ => Err(RequestError::Names),
        },
        ParsedExtension::BasicConstraints(constraints) if constraints.ca => Err(RequestError::CertificateAuthority),
        _ => Err(RequestError::Extension { oid: extension.oid.to_id_string() }),
    }
}

/// The reason why a certificate request was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// The request exceeds 4 KiB.
    #[error("the certificate request is longer than 4096 bytes")]
    TooLong,
    /// The input is not exactly one PKCS#10 request.
    #[error("expected exactly one certificate request in DER")]
    Unreadable,
    /// The key is not an uncompressed P-256 key.
    #[error("the key in the certificate request must be a P-256 key with an uncompressed point")]
    Key,
    /// The signature is invalid, so possession of the key is not proven.
    #[error("the certificate request is not signed with its own key")]
    Signature,
    /// The subject contains something other than a single common name.
    #[error("the subject of the certificate request must be empty, or only the requester's id as common name")]
    Subject,
    /// The common name is not the requester's ID.
    #[error("the subject of the certificate request must be empty or {id}")]
    OtherSubject {
        /// The expected ID.
        id: String,
    },
    /// The CSR contains a common name or URI SAN, but the enrolling machine has not been assigned
    /// an ID yet.
    #[error("an enrolling machine has no id yet, so its certificate request must not contain a name")]
    UnexpectedName,
    /// The request has an attribute other than a single extension request.
    #[error("the certificate request has an attribute that is not allowed; leave all attributes out")]
    Attribute,
    /// The request is for a CA certificate.
    #[error("the certificate request asks for a certificate authority (CA) certificate, which is not allowed")]
    CertificateAuthority,
    /// The request contains a forbidden extension.
    #[error("the certificate request asks for the extension {oid}, which is not allowed; leave all extensions out")]
    Extension {
        /// The extension's OID in dotted notation.
        oid: String,
    },
    /// The request has SANs other than a single URI.
    #[error("the certificate request may name only the requester's identity, as a single URI SAN")]
    Names,
    /// The URI SAN is not the requester's identity.
    #[error("the certificate request may name only the identity {identity} in its URI SAN")]
    OtherIdentity {
        /// The expected SPIFFE ID.
        identity: String,
    },
}

#[cfg(test)]
pub(crate) mod tests;
