//! Builds the files of a control plane's PKI directory.

use anyhow::Context as _;
use muster_kubeadm::{
    certs_secret::EtcdTopology,
    config::{DEFAULT_CERTIFICATES_DIR, etcd_topology},
};
use muster_model::ca_rotation::{PkiUpdate, REVISIONS_PATH, SigningKey, UPDATE_PATH};
use muster_secrets::pki::file;
use muster_state::{
    ca_rotation::record::RotationPass,
    record::{Cluster, JobKind},
};
use serde_json::json;

use super::{File, Payload};
use crate::context::{Server, sealed_secret::Secret};

/// Returns the cluster's CA certificates, `sa.pub` and decrypted private keys as files.
pub(super) fn render(server: &Server, cluster: &Cluster) -> anyhow::Result<Vec<File>> {
    let keys = server.keys()?;
    let path = |name: &str| format!("{DEFAULT_CERTIFICATES_DIR}/{name}");
    let public = |name: &str, pem: &str| File::persistent(&path(name), 0o644, pem);
    // An external etcd has its own CA. That certificate was either imported with the PKI, or is
    // already on the machine, often under the same file name as the one that Muster generated.
    let is_external = etcd_topology(&cluster.spec.kubeadm) == EtcdTopology::External;
    let is_brought = cluster.keys.contains_key(file::ETCD_CLIENT_KEY);
    let is_wanted = |name: &str| match name {
        file::ETCD_CA_CRT => !is_external || is_brought,
        file::ETCD_CA_KEY => !is_external,
        _ => true,
    };
    let certificates = cluster.certificates.iter().filter(|ca| is_wanted(&ca.name));
    let mut files: Vec<File> = certificates.map(|ca| public(&ca.name, &ca.pem)).collect();
    files.push(public("sa.pub", &cluster.service_account_public));
    for (name, secret) in cluster.keys.iter().filter(|(name, _)| is_wanted(name)) {
        let key = Secret::ClusterKey(&cluster.id, name).open(&keys.sealer, secret)?;
        files.push(File { path: path(name), mode: 0o600, content: key, transient: false });
    }
    Ok(files)
}

/// Returns the certificate and the decrypted key of etcd's CA, for a control plane whose etcd becomes a static Pod.
pub(super) fn etcd_ca(server: &Server, cluster: &Cluster) -> anyhow::Result<[File; 2]> {
    let path = |name: &str| format!("{DEFAULT_CERTIFICATES_DIR}/{name}");
    let certificate = cluster.certificates.iter().find(|ca| ca.name == file::ETCD_CA_CRT);
    let (certificate, key) = certificate.zip(cluster.keys.get(file::ETCD_CA_KEY)).context("etcd's CA is not stored")?;
    let content = Secret::ClusterKey(&cluster.id, file::ETCD_CA_KEY).open(&server.keys()?.sealer, key)?;
    let key = File { path: path(file::ETCD_CA_KEY), mode: 0o600, content, transient: false };
    Ok([File::persistent(&path(file::ETCD_CA_CRT), 0o644, &certificate.pem), key])
}

/// Checks whether the file at `path` belongs to a key that Muster has rotated.
pub(crate) fn is_rotated(cluster: &Cluster, path: &str) -> bool {
    let mut names = cluster.pki.rotated.iter().flat_map(|key| [key.public_file(), key.private_file()]);
    names.any(|name| path == format!("{DEFAULT_CERTIFICATES_DIR}/{name}"))
}

/// Builds the payload of a CA rotation's job. A kubelet's has no private key.
pub(super) fn rotation(server: &Server, cluster: &Cluster, kind: JobKind) -> anyhow::Result<Payload> {
    let is_kubelet = kind == JobKind::UpdateKubeletPki;
    let mut files = if is_kubelet { Vec::from_iter(ca_file(cluster)) } else { render(server, cluster)? };
    files.retain(|file| is_rotated(cluster, &file.path));
    // The rollout leaves the certificates of other keys alone. A kubelet may have missed an earlier rotation.
    let is_included = |key: &SigningKey| is_kubelet || cluster.pki.rotation.is_none() || cluster.is_rotating(*key);
    files.extend(update(cluster, is_included));
    Ok(Payload { files, needs_kubelet_certificate: is_kubelet, ..Payload::default() })
}

/// Returns the cluster's `ca.crt`.
pub(super) fn ca_file(cluster: &Cluster) -> Option<File> {
    let path = format!("{DEFAULT_CERTIFICATES_DIR}/{}", file::CA_CRT);
    crate::clusters::client_identity::ca(cluster).map(|pem| File::persistent(&path, 0o644, pem))
}

/// Describes the cluster's PKI, unless its keys were never rotated.
pub(super) fn update(cluster: &Cluster, is_included: impl Fn(&SigningKey) -> bool) -> Option<File> {
    let pki = Some(&cluster.pki).filter(|pki| !pki.rotated.is_empty())?;
    let reissuing = pki.rotation.as_ref().filter(|rotation| rotation.pass == RotationPass::Reissue);
    let update = PkiUpdate {
        revisions: pki.revisions,
        keys: pki.rotated.iter().copied().filter(is_included).collect(),
        has_overlap: cluster.rotation_pass().is_some_and(|pass| pass != RotationPass::Replace),
        includes_kubelet: cluster.keeps_signers(),
        is_compromised: cluster.rotation_pass() == Some(RotationPass::Replace)
            && cluster.is_rotating(SigningKey::Cluster),
        cross_signed: reissuing.map(|rotation| rotation.cross_signed.clone()).unwrap_or_default(),
        retired: pki.retired.clone(),
    };
    Some(File { transient: true, ..File::persistent(UPDATE_PATH, 0o600, &json!(update).to_string()) })
}

/// Returns the revisions that a joining node has. During a rotation, `cluster-info` may give it older CAs.
pub(super) fn initial_revisions(cluster: &Cluster) -> Option<File> {
    let pki = Some(&cluster.pki).filter(|pki| !pki.rotated.is_empty() && pki.rotation.is_none())?;
    Some(File::persistent(REVISIONS_PATH, 0o644, &json!(pki.revisions).to_string()))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use muster_kubeadm::cluster_configuration::ClusterConfiguration;
    use muster_secrets::pki::{
        kubeconfig::{ClusterLogin, KubeconfigCredentials},
        read_dir,
    };
    use muster_state::{Digest, Request, record::ClusterSpec};

    use super::*;
    use crate::clusters::{import, spec};
    use crate::{
        clusters::{create::PkiFiles, import::Import},
        context::{testing::TestServer, urls::UrlSettings},
    };

    #[tokio::test]
    async fn external_etcd_client_files_are_sent_to_control_planes() {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/vectors/external-etcd");
        let files = read_dir(&directory.join("pki")).unwrap();
        let configuration = std::fs::read_to_string(directory.join("kubeadm-config.yaml")).unwrap();
        let kubeconfig = ClusterLogin {
            server: "127.0.0.1:16443".into(),
            ca: String::from_utf8(files["ca.crt"].clone()).unwrap(),
            login: KubeconfigCredentials::Token("abc".to_owned().into()),
        };
        let import = Import {
            spec: ClusterSpec { name: "old".into(), ..ClusterSpec::default() },
            files: PkiFiles(files.clone()),
            kubeconfig: Some(kubeconfig),
            found: Some(ClusterConfiguration::parse(&configuration).unwrap().into()),
        };
        let test_server = TestServer::start(UrlSettings::default()).await;
        let request = Request {
            caller: "ann".into(),
            id: "r1".into(),
            digest: Digest([1; 32]),
            scope: muster_state::record::UserScope::Fleet,
        };
        let (id, _) = import::run(&test_server.server, request, import).await.unwrap();
        let cluster = test_server.server.store.read(|state| state.clusters[&id].clone());
        assert!(cluster.spec.has_external_etcd());
        let warnings = spec::warnings(&cluster, test_server.server.store.now_ms());
        assert!(!warnings.iter().any(|warning| warning.contains("etcd is external")), "{warnings:?}");
        let rendered = render(&test_server.server, &cluster).unwrap();
        for name in ["etcd/ca.crt", "apiserver-etcd-client.crt", "apiserver-etcd-client.key"] {
            let path = format!("{DEFAULT_CERTIFICATES_DIR}/{name}");
            let file = rendered.iter().find(|file| file.path == path).unwrap_or_else(|| panic!("no {name}"));
            assert_eq!(file.mode, if name.ends_with(".key") { 0o600 } else { 0o644 });
            assert_eq!(String::from_utf8_lossy(&file.content).trim(), String::from_utf8_lossy(&files[name]).trim());
        }
        test_server.stop().await;
    }
}
