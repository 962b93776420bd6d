//! Signatures for messages that pass through a relay. A voter signs each instruction, which the
//! machine runs as root. A machine signs that it has attached to a particular relay. Also the
//! signature on the head of an audit log, for readers of an exported copy.

use rustls::SignatureScheme;
use rustls_pki_types::{CertificateDer, UnixTime};
use webpki::EndEntityCert;

use crate::identity::{IdentityCell, IdentityError};
use crate::peer::Peer;
use crate::verify::{ServerVerifier, VerifyError};

/// A server's signature and its certificate chain.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ServerSignature {
    /// Its certificates, DER, the leaf first.
    pub chain: Vec<Vec<u8>>,
    /// ECDSA on P-256 with SHA-256, ASN.1.
    pub signature: Vec<u8>,
}

/// The domain separator for signatures on the head of an audit log.
const AUDIT_HEAD: &[u8] = b"muster/audit-head/v1\0";

/// The bytes that are signed for an instruction. They bind it to one node of one fleet.
fn bound(fleet: &str, node: &str, instruction: &[u8]) -> Vec<u8> {
    // Neither fleet nor node can hold a zero: both are names in certificates.
    [b"muster/instruction/v1\0", fleet.as_bytes(), b"\0", node.as_bytes(), b"\0", instruction].concat()
}

/// The bytes that a machine signs when it attaches to a relay: fleet, node, the relay's id, the
/// agent's instance (one per start), and the number of streams it has opened, including this one. A
/// relay therefore cannot speak for a machine that has since moved to another server.
pub fn attachment(fleet: &str, node: &str, server: &str, instance: u64, streams: u64) -> Vec<u8> {
    let numbers = [instance.to_be_bytes(), streams.to_be_bytes()].concat();
    [fleet.as_bytes(), b"\0", node.as_bytes(), b"\0", server.as_bytes(), b"\0", &numbers].concat()
}

impl IdentityCell {
    /// Signs an instruction for one node of one fleet with this server's key.
    ///
    /// # Errors
    /// If the key is not one of P-256.
    pub fn sign_instruction(
        &self,
        fleet: &str,
        node: &str,
        instruction: &[u8],
    ) -> Result<ServerSignature, IdentityError> {
        self.sign(&bound(fleet, node, instruction))
    }

    /// Signs the head of an audit log with this server's key.
    ///
    /// # Errors
    /// If the key is not one of P-256.
    pub fn sign_audit_head(&self, head: &[u8]) -> Result<ServerSignature, IdentityError> {
        self.sign(&[AUDIT_HEAD, head].concat())
    }

    fn sign(&self, message: &[u8]) -> Result<ServerSignature, IdentityError> {
        let own = self.certified_key();
        let unusable = |why: &str| IdentityError::Key(rustls::Error::General(why.to_owned()));
        let signer = own.key.choose_scheme(&[SignatureScheme::ECDSA_NISTP256_SHA256]);
        let signer = signer.ok_or_else(|| unusable("the key is not one of P-256"))?;
        let signature = signer.sign(message).map_err(IdentityError::Key)?;
        Ok(ServerSignature { chain: own.cert.iter().map(|der| der.to_vec()).collect(), signature })
    }
}

impl ServerVerifier {
    /// Verifies that a voter signed this instruction for this node and fleet, and returns that
    /// voter.
    ///
    /// # Errors
    /// [`VerifyError`]; [`VerifyError::NotAVoter`] if a relay signed it.
    pub fn check_instruction(
        &self,
        (fleet, node): (&str, &str),
        instruction: &[u8],
        signed: &ServerSignature,
        now: UnixTime,
    ) -> Result<Peer, VerifyError> {
        self.check_signed(&bound(fleet, node, instruction), signed, now)
    }

    /// Verifies that a voter signed this audit log head, and returns that voter. Its certificate
    /// must have been valid at `then`.
    ///
    /// # Errors
    /// [`VerifyError`].
    pub fn check_audit_head(&self, head: &[u8], signed: &ServerSignature, then: UnixTime) -> Result<Peer, VerifyError> {
        self.check_signed(&[AUDIT_HEAD, head].concat(), signed, then)
    }

    fn check_signed(&self, message: &[u8], signed: &ServerSignature, now: UnixTime) -> Result<Peer, VerifyError> {
        let chain: Vec<CertificateDer<'_>> =
            signed.chain.iter().map(|der| CertificateDer::from(der.as_slice())).collect();
        let (leaf, rest) = chain.split_first().ok_or(VerifyError::NoCertificate)?;
        let peer = self.check(leaf, rest, now)?;
        self.check_voter(&peer)?;
        let key = EndEntityCert::try_from(leaf).map_err(|_| VerifyError::Signature)?;
        let good = key.verify_signature(webpki::aws_lc_rs::ECDSA_P256_SHA256, message, &signed.signature);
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
    fn a_machine_takes_an_instruction_from_a_voter_alone_and_only_its_own() {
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
            IdentityCell::new(TlsIdentity { chain, key }).unwrap().sign_instruction(FLEET, "n1", b"join").unwrap()
        };
        let check = |node, what: &[u8], signed: &ServerSignature| {
            verifier.check_instruction((FLEET, node), what, signed, now()).map(|peer| peer.spiffe.id().to_owned())
        };
        let voter = signed_by(Role::Server, true);
        assert_eq!(check("n1", b"join", &voter), Ok("2".to_owned()));
        assert_eq!(check("n1", b"reset", &voter), Err(VerifyError::Signature));
        assert_eq!(check("n2", b"join", &voter), Err(VerifyError::Signature));
        assert_eq!(check("n1", b"join", &signed_by(Role::Server, false)), Err(VerifyError::NotAVoter));
        assert!(check("n1", b"join", &signed_by(Role::Node, true)).is_err());
        let nobody = ServerSignature { chain: Vec::new(), ..voter };
        assert_eq!(check("n1", b"join", &nobody), Err(VerifyError::NoCertificate));
    }
}
