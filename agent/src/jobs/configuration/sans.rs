//! Reads the subject alternative names (SANs) of certificates and of a `ClusterConfiguration`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;
use serde_json::Value;
use x509_parser::extensions::GeneralName;

use crate::clients::api::items;
use crate::host::static_pods::{API, ETCD, Pod};
use crate::jobs::kubeadm::certificates::{API_SERVER, Leaf};

pub(crate) const CERTIFICATES: [Certificate; 3] = [
    Certificate { leaf: API_SERVER, field: &["apiServer", "certSANs"], pod: API },
    Certificate {
        leaf: Leaf { file: "etcd/server.crt", ca: "etcd/ca" },
        field: &["etcd", "local", "serverCertSANs"],
        pod: ETCD,
    },
    Certificate {
        leaf: Leaf { file: "etcd/peer.crt", ca: "etcd/ca" },
        field: &["etcd", "local", "peerCertSANs"],
        pod: ETCD,
    },
];

/// The subject alternative names (SANs) of each certificate, keyed by its file name.
pub(crate) type Sans = BTreeMap<String, BTreeSet<String>>;

/// A certificate whose SANs are configurable.
#[derive(Clone, Copy)]
pub(crate) struct Certificate {
    pub(crate) leaf: Leaf,
    /// The path of the `ClusterConfiguration` field with the extra SANs.
    pub(crate) field: &'static [&'static str],
    /// The static Pod that uses the certificate.
    pub(crate) pod: Pod,
}

fn normalize(name: &str) -> String {
    name.parse::<IpAddr>().map_or_else(|_| name.to_ascii_lowercase(), |address| address.to_canonical().to_string())
}

/// Returns the extra SANs in a `ClusterConfiguration`.
pub(crate) fn configured_sans(cluster: &Value) -> Sans {
    let of = |certificate: &Certificate| {
        let names = items(certificate.field.iter().fold(cluster, |value, name| &value[*name]));
        let names: BTreeSet<String> = names.iter().filter_map(Value::as_str).map(normalize).collect();
        (certificate.leaf.file.to_owned(), names)
    };
    CERTIFICATES.iter().map(of).collect()
}

/// Returns the DNS names and IP addresses in the first certificate of `pem`.
pub(crate) fn sans(pem: &[u8]) -> Option<BTreeSet<String>> {
    let der = CertificateDer::from_pem_slice(pem).ok()?;
    let (_, certificate) = x509_parser::parse_x509_certificate(&der).ok()?;
    let mut names = BTreeSet::new();
    let extension = certificate.subject_alternative_name().ok()?;
    for name in extension.iter().flat_map(|extension| &extension.value.general_names) {
        match name {
            GeneralName::DNSName(name) => names.extend([normalize(name)]),
            GeneralName::IPAddress(bytes) => {
                let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
                let address = v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
                names.extend(address.ok().map(|address| address.to_canonical().to_string()));
            }
            _ => {}
        }
    }
    Some(names)
}
