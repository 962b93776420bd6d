//! Regenerates the certificates whose subject alternative names (SANs) differ from the
//! configuration. `kubeadm certs renew` would keep the old names.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use rustls_pki_types::{CertificateDer, pem::PemObject as _};
use serde_json::{Value, json};
use x509_parser::extensions::GeneralName;

use super::render::{ConfigMaps, WORK, write_documents};
use super::transaction::{Change, Content, read_content};
use super::{Upgrade, failed, write_failure};
use crate::api::items;
use crate::certificate_renewal::certificates::{self, API_SERVER, Leaf, PKI};
use crate::kubeadm::Cause;
use crate::kubeadm::control_plane::{API, ETCD, Pod};
use crate::report::JobResult;

/// The subject alternative names (SANs) of each certificate, keyed by its file name.
pub(crate) type Sans = BTreeMap<String, BTreeSet<String>>;

/// A certificate whose SANs are configurable.
#[derive(Clone, Copy)]
struct Certificate {
    leaf: Leaf,
    /// The path of the `ClusterConfiguration` field with the extra SANs.
    field: &'static [&'static str],
    /// The static Pod that uses the certificate.
    pod: Pod,
}

const CERTIFICATES: [Certificate; 3] = [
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
fn sans(pem: &[u8]) -> Option<BTreeSet<String>> {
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

impl Upgrade<'_> {
    /// Adds to `change` a regenerated certificate for each one whose SANs differ from those in the
    /// configuration `next`. Keeps SANs that were added by hand, meaning those that come from
    /// neither the last applied configuration nor the `live` ConfigMap.
    pub(super) async fn plan_certificates(
        &self,
        change: &mut Change,
        live: &ConfigMaps,
        next: &ConfigMaps,
    ) -> Result<(), JobResult> {
        let (published, wanted) = (configured_sans(&live.cluster), configured_sans(&next.cluster));
        for certificate in CERTIFICATES {
            let (leaf, path) = (certificate.leaf, certificate.leaf.path());
            let Some(pem) = read_content(self.host, &path) else { continue };
            let invalid =
                || failed(Cause::InvalidConfiguration, format!("{path} is not a valid certificate: replace it"));
            let present = sans(&pem).ok_or_else(invalid)?;
            let lists = |sans: &Sans, name: &String| sans.get(leaf.file).is_some_and(|names| names.contains(name));
            let mut names = present.clone();
            names.retain(|name| !lists(&published, name) && !lists(&change.baseline.sans, name));
            names.extend(wanted.get(leaf.file).cloned().unwrap_or_default());
            if names == present {
                continue;
            }
            let generated = Box::pin(self.generate(certificate, &names, &next.cluster)).await;
            self.host.remove_all(WORK).map_err(write_failure(WORK))?;
            let (new, key) = generated?;
            let issued = sans(&new).unwrap_or_default();
            // kubeadm skips a name that it considers invalid, and still succeeds.
            if let Some(name) = wanted.get(leaf.file).into_iter().flatten().find(|name| !issued.contains(*name)) {
                let message = format!("kubeadm generated {} without the SAN {name}: correct that name", leaf.file);
                return Err(failed(Cause::InvalidConfiguration, message));
            }
            // A name that left the configuration may be one that kubeadm always adds.
            if issued != present {
                change.write(&path, 0o644, &new);
                change.write(&path.replace(".crt", ".key"), 0o600, &key);
                change.restart(certificate.pod);
            }
        }
        change.baseline.sans = wanted;
        Ok(())
    }

    /// Generates a certificate and its key in [`WORK`], with the key algorithm and validity period
    /// of the current one.
    async fn generate(
        &self,
        Certificate { leaf, field, .. }: Certificate,
        names: &BTreeSet<String>,
        cluster: &Value,
    ) -> Result<(Content, Content), JobResult> {
        let Leaf { file, ca } = leaf;
        if !certificates::can_sign(self.host, ca) {
            let message = format!(
                "{} needs other SANs, but {PKI}/{ca}.key is missing: issue it with your CA for {}",
                leaf.path(),
                Vec::from_iter(names.iter().map(String::as_str)).join(", ")
            );
            return Err(failed(Cause::InvalidConfiguration, message));
        }
        self.host.remove_all(WORK).and_then(|()| self.host.make_private_dir(WORK)).map_err(write_failure(WORK))?;
        for name in [format!("{ca}.crt"), format!("{ca}.key")] {
            let (from, to) = (format!("{PKI}/{name}"), format!("{WORK}/{name}"));
            let content = read_content(self.host, &from).unwrap_or_default();
            self.host.write_atomic(&to, 0o600, &content).map_err(write_failure(&to))?;
        }
        let mut cluster = cluster.clone();
        json_patch::merge(&mut cluster, &field.iter().rfold(json!(names), |value, name| json!({ *name: value })));
        json_patch::merge(&mut cluster, &json!({ "certificatesDir": WORK }));
        // v1beta3 has neither field. Its kubeadm also copies the CA's `notBefore`, so the dates of
        // such a certificate do not show its validity period.
        if let Some(current) = leaf.read(self.host).filter(|_| cluster["apiVersion"] != "kubeadm.k8s.io/v1beta3") {
            if certificates::ca(self.host, ca).is_some_and(|ca| ca.begins_ms != current.begins_ms) {
                cluster["certificateValidityPeriod"] = format!("{}s", current.life_ms() / 1000).into();
            }
            if let Some(algorithm) = current.key_algorithm {
                cluster["encryptionAlgorithm"] = algorithm.into();
            }
        }
        let renderer = self.renderer("kubeadm");
        write_documents(self.host, &[&renderer.init_configuration(&cluster), &cluster])?;
        renderer.run_phase(&["certs", &leaf.kubeadm_name()]).await?;
        let read = |name: &str| read_content(self.host, &format!("{WORK}/{name}"));
        let generated = read(file).zip(read(&file.replace(".crt", ".key")));
        generated.ok_or_else(|| failed(Cause::Unknown, format!("kubeadm reported success but did not generate {file}")))
    }
}
