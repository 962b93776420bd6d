//! Regenerates the certificates whose subject alternative names (SANs) differ from the
//! configuration. `kubeadm certs renew` would keep the old names.

use std::collections::BTreeSet;

use muster_model::Cause;
use serde_json::{Value, json};

use super::Upgrade;
use super::change::Change;
use crate::host::content::{Content, read_content};
use crate::jobs::configuration::render::{ConfigMaps, WORK, write_documents};
use crate::jobs::configuration::sans::{CERTIFICATES, Certificate, Sans, configured_sans, sans};
use crate::jobs::kubeadm::certificates::{self, Leaf, PKI};
use crate::jobs::{failed, write_failure};
use crate::report::JobResult;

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
    pub(super) async fn generate(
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
