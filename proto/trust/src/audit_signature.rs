//! Signs and verifies the head of the hash-chained audit log (the digest of its last record), so
//! that an exported copy can be authenticated.

use rustls::SignatureScheme;
use rustls_pki_types::{CertificateDer, UnixTime};
use webpki::EndEntityCert;

use crate::identity::{IdentityCell, IdentityError};
use crate::peer::Peer;
use crate::verify::{ServerVerifier, VerifyError};

/// A server's signature and its certificate chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerSignature {
    /// The server's DER certificates, leaf first.
    pub chain: Vec<Vec<u8>>,
    /// The ECDSA P-256 SHA-256 signature in ASN.1.
    pub signature: Vec<u8>,
}

/// The prefix of the bytes that are signed to authenticate an audit log. It prevents the signature
/// from being reused for another purpose.
const AUDIT_HEAD: &[u8] = b"muster/audit-head/v1\0";

impl IdentityCell {
    /// Signs `head`, the encoded position and digest of an audit log's last record, with this
    /// server's key.
    ///
    /// # Errors
    /// Fails if the key is not a P-256 key.
    pub fn sign_audit_head(&self, head: &[u8]) -> Result<ServerSignature, IdentityError> {
        let own = self.certified_key();
        let unusable = |why: &str| IdentityError::Key(rustls::Error::General(why.to_owned()));
        let signer = own.key.choose_scheme(&[SignatureScheme::ECDSA_NISTP256_SHA256]);
        let signer = signer.ok_or_else(|| unusable("the key is not a P-256 key"))?;
        let signature = signer.sign(&[AUDIT_HEAD, head].concat()).map_err(IdentityError::Key)?;
        Ok(ServerSignature { chain: own.cert.iter().map(|der| der.to_vec()).collect(), signature })
    }
}

impl ServerVerifier {
    /// Verifies that a Raft voter signed `head`, the encoded position and digest of an audit log's
    /// last record, and returns that voter. The voter's certificate must have been valid at the
    /// time `then`.
    ///
    /// # Errors
    /// Returns a [`VerifyError`] if the chain or signature is invalid, or the signer is not a
    /// voter.
    pub fn check_audit_head(&self, head: &[u8], signed: &ServerSignature, then: UnixTime) -> Result<Peer, VerifyError> {
        let chain: Vec<CertificateDer<'_>> =
            signed.chain.iter().map(|der| CertificateDer::from(der.as_slice())).collect();
        let (leaf, rest) = chain.split_first().ok_or(VerifyError::NoCertificate)?;
        let peer = self.check(leaf, rest, then)?;
        self.check_voter(&peer)?;
        let key = EndEntityCert::try_from(leaf).map_err(|_| VerifyError::Signature)?;
        let good =
            key.verify_signature(webpki::aws_lc_rs::ECDSA_P256_SHA256, &[AUDIT_HEAD, head].concat(), &signed.signature);
        good.map(|()| peer).map_err(|_| VerifyError::Signature)
    }
}

#[cfg(test)]
mod tests {
    use rcgen::DnType;
    use rustls_pki_types::PrivateKeyDer;

    use super::*;
    use crate::identity::TlsIdentity;
    use crate::peer::VOTERS;
    use crate::spiffe::Role;
    use crate::testing::{FLEET, mk_fleet, mk_leaf, mk_leaf_params, now};
    use crate::verify::Anchor;

    #[test]
    fn audit_log_signature_is_accepted_only_if_it_is_valid_and_made_by_a_raft_voter() {
        let fleet = mk_fleet();
        let verifier = ServerVerifier::new(Anchor::Root(fleet.root.der().clone())).expecting_fleet(FLEET);
        let signed_by = |role, votes: bool| {
            let mut params = mk_leaf_params(role, "2");
            if votes {
                params.distinguished_name.push(DnType::OrganizationName, VOTERS);
            }
            let leaf = mk_leaf(&params, fleet.issuer(role));
            let chain = vec![leaf.der, fleet.issuer(role).der().clone(), fleet.root.der().clone()];
            let key = PrivateKeyDer::try_from(leaf.key.serialize_der()).unwrap();
            IdentityCell::new(TlsIdentity { chain, key }).unwrap().sign_audit_head(b"head").unwrap()
        };
        let check = |what: &[u8], signed: &ServerSignature| {
            verifier.check_audit_head(what, signed, now()).map(|peer| peer.spiffe.id().to_owned())
        };
        let voter = signed_by(Role::Server, true);
        assert_eq!(check(b"head", &voter), Ok("2".to_owned()));
        assert_eq!(check(b"other", &voter), Err(VerifyError::Signature));
        assert_eq!(check(b"head", &signed_by(Role::Server, false)), Err(VerifyError::NotAVoter));
        assert!(check(b"head", &signed_by(Role::Node, true)).is_err());
        let without_chain = ServerSignature { chain: Vec::new(), ..voter };
        assert_eq!(check(b"head", &without_chain), Err(VerifyError::NoCertificate));
    }
}
