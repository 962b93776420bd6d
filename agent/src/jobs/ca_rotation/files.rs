//! Plans the files that a node needs for one revision of its cluster's PKI, apart from leaf certificates.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use muster_model::Cause;
use muster_model::ca_rotation::{PkiUpdate, REVISIONS_PATH, Revisions, SigningKey, UPDATE_PATH};
use muster_trust::kubeconfig::Kubeconfig;
use muster_trust::snapshot::share_public_key;
use zeroize::Zeroizing;

use crate::clients::api::KUBELET;
use crate::host::Host;
use crate::host::content::read_text;
use crate::host::static_pods::{API, CONTROLLER_MANAGER, ETCD, Pod};
use crate::instruction::{Payload, PayloadFile};
use crate::jobs::configuration::{Scope, kubeconfigs, manifest};
use crate::jobs::kubeadm::certificates::{self, API_SERVER, CROSS_SIGNED, PKI, SIGNER, first_block};
use crate::jobs::kubeadm::existing_node::CA_FILE;
use crate::jobs::update::change::Change;
use crate::jobs::{failed, write_failure};
use crate::report::JobResult;

/// A field of a kubeconfig with base64 data.
#[derive(Clone, Copy, strum::Display)]
pub(super) enum Field {
    #[strum(to_string = "certificate-authority-data")]
    Cas,
    #[strum(to_string = "client-certificate-data")]
    ClientCertificate,
    #[strum(to_string = "client-key-data")]
    ClientKey,
}

/// The fields of a kubeconfig's embedded client certificate and key.
pub(super) const CLIENT_DATA: [Field; 2] = [Field::ClientCertificate, Field::ClientKey];

/// The flags through which components read the files that a rotation replaces, with kubeadm's values
/// (phases/controlplane/manifests.go, phases/etcd/local.go).
const FLAGS: [(SigningKey, Pod, &str, &str); 13] = [
    (SigningKey::Cluster, API, "client-ca-file", "ca.crt"),
    (SigningKey::Cluster, API, "tls-cert-file", "apiserver.crt"),
    (SigningKey::Cluster, CONTROLLER_MANAGER, "root-ca-file", "ca.crt"),
    (SigningKey::Cluster, CONTROLLER_MANAGER, "cluster-signing-cert-file", "ca.crt"),
    (SigningKey::Cluster, CONTROLLER_MANAGER, "cluster-signing-key-file", "ca.key"),
    (SigningKey::Etcd, API, "etcd-cafile", "etcd/ca.crt"),
    (SigningKey::Etcd, ETCD, "trusted-ca-file", "etcd/ca.crt"),
    (SigningKey::Etcd, ETCD, "peer-trusted-ca-file", "etcd/ca.crt"),
    (SigningKey::Etcd, ETCD, "peer-cert-file", "etcd/peer.crt"),
    (SigningKey::FrontProxy, API, "requestheader-client-ca-file", "front-proxy-ca.crt"),
    (SigningKey::FrontProxy, API, "proxy-client-cert-file", "front-proxy-client.crt"),
    (SigningKey::ServiceAccount, API, "service-account-key-file", "sa.pub"),
    (SigningKey::ServiceAccount, API, "service-account-signing-key-file", "sa.key"),
];

/// The PKI that a job's payload describes.
pub(crate) struct DesiredPki<'a> {
    pub(crate) update: PkiUpdate,
    files: &'a [PayloadFile],
}

/// Returns the base64 value of a field in the kubeconfig's first cluster or user.
pub(super) fn embedded(content: &[u8], field: Field) -> Option<Zeroizing<String>> {
    let kubeconfig = Kubeconfig::parse(content).ok()?;
    let value = match field {
        Field::Cas => kubeconfig.first_cluster()?.certificate_authority_data.clone().map(Zeroizing::new),
        Field::ClientCertificate => kubeconfig.users().next()?.client_certificate_data.clone(),
        Field::ClientKey => kubeconfig.users().next()?.client_key_data.clone(),
    };
    value.filter(|value| !value.is_empty())
}

/// Plans a new base64 `value` for a field of the kubeconfig at `path`, if it has that field.
pub(super) fn embed(
    host: &dyn Host,
    change: &mut Change,
    path: &str,
    field: Field,
    value: &str,
) -> Result<(), JobResult> {
    let content = change.read(host, path).unwrap_or_default();
    let Some(old) = embedded(&content, field) else { return Ok(()) };
    let new = Zeroizing::new(String::from_utf8_lossy(&content).replacen(old.as_str(), value, 1));
    if embedded(new.as_bytes(), field).is_none_or(|found| *found != value) {
        return Err(failed(
            Cause::InvalidConfiguration,
            format!("cannot set {field} in {path}: put its value on one line"),
        ));
    }
    change.ensure(host, path, 0o600, new.as_bytes());
    Ok(())
}

/// Records that the node's components have loaded these revisions.
pub(super) fn record(host: &dyn Host, revisions: Revisions) -> Result<(), JobResult> {
    let json = serde_json::json!(revisions).to_string();
    host.write_atomic(REVISIONS_PATH, 0o644, json.as_bytes()).map_err(write_failure(REVISIONS_PATH))
}

impl<'a> DesiredPki<'a> {
    /// Reads the PKI from `payload`. Returns `None` if the cluster's keys were never rotated.
    pub(crate) fn of(payload: &'a Payload) -> Option<Self> {
        let update = payload.files.iter().find(|file| file.path == UPDATE_PATH)?;
        Some(Self { update: serde_json::from_slice(&update.content).ok()?, files: &payload.files })
    }

    /// Returns the files of the rotated keys.
    pub(crate) fn key_files(&self) -> impl Iterator<Item = &'a PayloadFile> {
        self.update
            .keys
            .iter()
            .flat_map(|key| [key.public_file(), key.private_file()])
            .filter_map(|name| self.file(name))
    }

    fn file(&self, name: &str) -> Option<&'a PayloadFile> {
        self.files.iter().find(|file| file.path == format!("{PKI}/{name}"))
    }

    /// Returns the bundle of the CA whose file has the stem `ca`, if that CA is rotated.
    pub(super) fn bundle(&self, ca: &str) -> Option<&'a [u8]> {
        self.key_files().find(|file| file.path == format!("{PKI}/{ca}.crt")).map(|file| file.content.as_slice())
    }

    /// Fails if the node has a later PKI, whose retired keys this one would bring back.
    pub(crate) fn check_not_stale(&self, host: &dyn Host) -> Result<(), JobResult> {
        let own = certificates::revisions(host);
        if own.control_plane.max(own.kubelet) <= self.update.revisions.control_plane {
            return Ok(());
        }
        let message =
            "this machine has the keys of a later CA rotation than the servers: restore a newer backup of the fleet";
        Err(failed(Cause::InvalidConfiguration, message))
    }

    /// Fails unless the control plane reads kubeadm's files and, with an overlap, keeps trusting its signers.
    pub(super) fn check_control_plane(&self, host: &dyn Host) -> Result<(), JobResult> {
        let refusal = |message| Err(failed(Cause::InvalidConfiguration, message));
        for (_, pod, flag, file) in FLAGS.into_iter().filter(|(key, ..)| self.update.keys.contains(key)) {
            let parsed = manifest::parse(&read_text(host, &pod.manifest()).replace(SIGNER, CA_FILE));
            let path = format!("{PKI}/{file}");
            if !manifest::flags(&parsed).contains(&(flag, &path)) {
                let name = pod.name;
                return refusal(format!(
                    "{name} lacks --{flag}={path}: undo the rotation with --undo, and restore that flag"
                ));
            }
        }
        for file in self.update.keys.iter().filter_map(|key| self.file(key.public_file())) {
            let own = read_text(host, &file.path);
            if self.update.has_overlap && !share_public_key(first_block(own.as_bytes()), &file.content) {
                let path = &file.path;
                return refusal(format!(
                    "{path} was replaced outside Muster: restore it, or rotate with --compromised"
                ));
            }
        }
        Ok(())
    }

    /// Adds a control plane's bundles and keys to `change`, and the files that must follow them.
    pub(super) fn plan_control_plane(&self, host: &dyn Host, change: &mut Change) -> Result<(), JobResult> {
        self.key_files().for_each(|file| change.ensure(host, &file.path, file.mode, &file.content));
        let Some(bundle) = self.bundle(certificates::CA) else { return Ok(()) };
        for path in kubeconfigs::paths().filter(|path| *path != KUBELET) {
            embed(host, change, path, Field::Cas, &STANDARD.encode(bundle))?;
        }
        let signer = Some(first_block(bundle)).filter(|first| first.trim_ascii() != bundle.trim_ascii());
        change.ensure(host, SIGNER, 0o644, signer.unwrap_or_default());
        let [from, to] = if signer.is_some() { [CA_FILE, SIGNER] } else { [SIGNER, CA_FILE] };
        let (path, flag) = (CONTROLLER_MANAGER.manifest(), |file| format!("--cluster-signing-cert-file={file}"));
        change.ensure(host, &path, 0o600, read_text(host, &path).replace(&flag(from), &flag(to)).as_bytes());
        // The chain grants nothing to the old key, so it stays in the certificate until that is replaced.
        let chain = self.update.cross_signed.as_bytes();
        change.ensure(host, CROSS_SIGNED, 0o644, chain);
        if let Some(serving) = change.read(host, &API_SERVER.path()).filter(|_| !chain.is_empty()) {
            change.ensure(host, &API_SERVER.path(), 0o644, &[first_block(&serving), chain].concat());
        }
        Ok(())
    }

    /// Completes the files of a control plane that kubeadm has just created from [`Self::key_files`].
    pub(crate) fn complete_restore(&self, host: &dyn Host) -> Result<(), JobResult> {
        let mut change = Change::keeping_baseline(host, Scope::ControlPlane);
        self.plan_control_plane(host, &mut change)?;
        if let Some(bundle) = self.bundle(certificates::CA) {
            embed(host, &mut change, KUBELET, Field::Cas, &STANDARD.encode(bundle))?;
        }
        change.write_files(host)?;
        record(host, self.update.revisions)
    }

    /// Completes the files of a control plane that joins during a rotation, once kubeadm has written them. Its
    /// kubelet gets its CAs from `cluster-info`, which may be older, so that catches up like a worker's.
    pub(crate) fn complete_join(&self, host: &dyn Host) -> Result<(), JobResult> {
        if !host.exists(&CONTROLLER_MANAGER.manifest()) {
            return Ok(());
        }
        let mut change = Change::keeping_baseline(host, Scope::ControlPlane);
        self.plan_control_plane(host, &mut change)?;
        change.write_files(host)?;
        record(host, Revisions { kubelet: 0, ..self.update.revisions })
    }
}
