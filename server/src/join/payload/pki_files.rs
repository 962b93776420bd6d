//! Builds the files of a control plane's PKI directory.

use muster_kubeadm::{
    certs_secret::EtcdTopology,
    config::{DEFAULT_CERTIFICATES_DIR, etcd_topology},
};
use muster_secrets::pki::file;
use muster_state::record::Cluster;

use super::File;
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

#[cfg(test)]
mod tests {
    use std::path::Path;

    use muster_kubeadm::cluster_configuration::ClusterConfiguration;
    use muster_secrets::pki::{
        kubeconfig::{Kubeconfig, KubeconfigCredentials},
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
        let kubeconfig = Kubeconfig {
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
