//! Generates the keys of a copy's API server. No other cluster trusts them, and their CA keys are never stored.

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair,
    PKCS_ECDSA_P256_SHA256,
};
use zeroize::Zeroizing;

use crate::clients::snapshot_copy::SERVER_NAME;

type Ca = CertifiedIssuer<'static, KeyPair>;

/// A certificate and its private key, as PEM.
pub(super) struct Pair {
    pub(super) certificate: String,
    pub(super) key: Zeroizing<String>,
}

/// The certificates and keys of one API server, as PEM.
pub(super) struct Credentials {
    pub(super) ca: String,
    /// A CA that has issued nothing, so that no request can name its user in a header.
    pub(super) front_proxy_ca: String,
    pub(super) server: Pair,
    /// The agent's own certificate, which is not written to disk.
    pub(super) client: Pair,
    pub(super) service_account_key: Zeroizing<String>,
    pub(super) service_account_public_key: String,
}

impl Credentials {
    pub(super) fn generate() -> Result<Self, rcgen::Error> {
        let (ca, service_account) = (new_ca("muster-snapshot-copy-ca")?, new_key()?);
        let mut server = CertificateParams::new([SERVER_NAME.to_owned()])?;
        server.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        let mut client = CertificateParams::default();
        client.distinguished_name.push(DnType::CommonName, "muster:snapshot-copy");
        client.distinguished_name.push(DnType::OrganizationName, "system:masters");
        client.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        Ok(Self {
            front_proxy_ca: new_ca("muster-snapshot-copy-front-proxy-ca")?.pem(),
            server: issue(&server, &ca)?,
            client: issue(&client, &ca)?,
            ca: ca.pem(),
            service_account_key: Zeroizing::new(service_account.serialize_pem()),
            service_account_public_key: service_account.public_key_pem(),
        })
    }
}

fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

fn new_ca(name: &str) -> Result<Ca, rcgen::Error> {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    Ca::self_signed(params, new_key()?)
}

fn issue(params: &CertificateParams, ca: &Ca) -> Result<Pair, rcgen::Error> {
    let key = new_key()?;
    Ok(Pair { certificate: params.signed_by(&key, ca)?.pem(), key: Zeroizing::new(key.serialize_pem()) })
}
