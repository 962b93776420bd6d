//! Tests of taking snapshots from a real etcd, and of unpacking them.

use std::io::Write as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use futures_util::stream;
use muster_dial::ReservedPort;
use muster_model::restore::{CLUSTER_CONFIGURATION, DATABASE, FILES, INFO};
use sha2::{Digest as _, Sha256};
use tempfile::TempDir;
use tokio::time::timeout;
use zeroize::Zeroizing;

use super::*;
use crate::host::RealHost;

const KUBEADM_CONFIG: &str = "/registry/configmaps/kube-system/kubeadm-config";

async fn unpack(archive: &[u8], directory: &Path) -> Result<Downloaded, Failure> {
    let chunks: Vec<_> = archive.chunks(1000).map(|chunk| Ok(Zeroizing::new(chunk.to_vec()))).collect();
    Box::pin(download::unpack(stream::iter(chunks), directory)).await
}

fn archive(preamble: &Preamble, database: &[u8]) -> Vec<u8> {
    [preamble.encode().unwrap().as_slice(), database, &preamble.trailer()].concat()
}

#[tokio::test]
async fn download_rejects_truncated_corrupt_and_oversized_snapshots() {
    let (root, mut database) = (tempfile::tempdir().unwrap(), simulated::database(42));
    let preamble = Preamble { info: b"{}".to_vec(), database_bytes: database.len() as u64, ..Preamble::default() };
    let (whole, directory) = (archive(&preamble, &database), root.path().join("restore"));
    assert_eq!(unpack(&whole, &directory).await.unwrap().revision, 42);
    let huge = archive(&Preamble { database_bytes: 1 << 60, ..preamble.clone() }, &database);
    database[3 * simulated::PAGE] ^= 1;
    let modified = archive(&preamble, &database);
    database.truncate(database.len() - 32);
    database.extend(Sha256::digest(&database));
    for (archive, expected) in [
        (whole[..whole.len() / 2].to_vec(), "truncated"),
        (modified, "etcd's checksum"),
        (archive(&preamble, &database), "page 3 is damaged"),
        (huge, "free space"),
    ] {
        let message = unpack(&archive, &directory).await.unwrap_err().message;
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn version_is_read_from_the_image_tag() {
    for (image, version) in [
        ("r.example:5000/etcd:3.6.5-0", Some("3.6.5")),
        ("r.example/kube-apiserver:v1.34.3_vendor.1@sha256:00", Some("1.34.3")),
        ("r.example:5000/etcd@sha256:00", None),
        ("etcd:latest", None),
    ] {
        assert_eq!(image_version(image).as_deref(), version, "{image}");
    }
}

/// An etcd cluster of 2 members. The first one belongs to the control plane `host`.
struct Etcd {
    root: TempDir,
    host: RealHost,
    /// Each member's ports for peers, for TLS clients and for etcdctl.
    ports: [[u16; 3]; 2],
    _reserved: [[ReservedPort; 3]; 2],
    members: Vec<Child>,
}

impl Drop for Etcd {
    fn drop(&mut self) {
        self.kill_all_but(0);
    }
}

impl Etcd {
    async fn start() -> Self {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        let reserved = [[(); 3]; 2].map(|all| all.map(|()| ReservedPort::new().unwrap()));
        let ports = reserved.each_ref().map(|all| all.each_ref().map(ReservedPort::number));
        let [ca_key, key] = [(); 2].map(|()| rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
        let mut ca = rcgen::CertificateParams::default();
        ca.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        ca.distinguished_name.push(rcgen::DnType::CommonName, "etcd-ca");
        let ca_pem = ca.self_signed(&ca_key).unwrap().pem();
        let leaf = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
        let leaf = leaf.signed_by(&key, &rcgen::Issuer::new(ca, ca_key)).unwrap().pem();
        let pod =
            |image: &str, flags: &[&str]| json!({ "spec": { "containers": [{ "image": image, "command": flags }] } });
        let listen = format!("--listen-client-urls=https://127.0.0.1:{}", ports[0][1]);
        for (name, content) in [
            ("pki/ca.crt", ca_pem.clone()),
            ("pki/etcd/ca.crt", ca_pem),
            // etcd reads its certificate for every connection, so it needs a copy that no test moves.
            ("etcd-server.crt", leaf.clone()),
            ("etcd-server.key", key.serialize_pem()),
            ("pki/etcd/healthcheck-client.crt", leaf),
            ("pki/etcd/healthcheck-client.key", key.serialize_pem()),
            ("manifests/etcd.yaml", pod("etcd:9.9.9-0", &["--data-dir=/data0", &listen]).to_string()),
            ("manifests/kube-apiserver.yaml", pod("api:v1.34.3", &["--advertise-address=192.0.2.11"]).to_string()),
        ] {
            host.write_atomic(&format!("/etc/kubernetes/{name}"), 0o600, content.as_bytes()).unwrap();
        }
        let mut etcd = Self { root, host, ports, _reserved: reserved, members: Vec::new() };
        (0..2).for_each(|member| etcd.spawn(member));
        let has_quorum = async {
            while etcd.host.etcd_members(true).await.is_err() {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        };
        timeout(Duration::from_secs(60), has_quorum).await.unwrap();
        etcd
    }

    fn spawn(&mut self, member: usize) {
        let ([peer, tls, plain], [[first, ..], [second, ..]]) = (self.ports[member], self.ports);
        let arguments = format!(
            "--name=m{member} --data-dir=data{member} --listen-peer-urls=http://127.0.0.1:{peer} \
             --initial-advertise-peer-urls=http://127.0.0.1:{peer} --advertise-client-urls=https://127.0.0.1:{tls} \
             --listen-client-urls=https://127.0.0.1:{tls},http://127.0.0.1:{plain} \
             --initial-cluster=m0=http://127.0.0.1:{first},m1=http://127.0.0.1:{second} \
             --cert-file=etc/kubernetes/etcd-server.crt --key-file=etc/kubernetes/etcd-server.key"
        );
        let mut etcd = Command::new(crate::lab_program("etcd"));
        etcd.args(arguments.split_whitespace()).current_dir(self.root.path()).stderr(Stdio::null());
        self.members.push(etcd.spawn().unwrap());
    }

    fn kill_all_but(&mut self, count: usize) {
        for mut member in self.members.drain(count..) {
            drop(member.kill());
            drop(member.wait());
        }
    }

    /// Runs etcdctl with `input`, and returns the revision in its response.
    fn etcdctl(&self, arguments: &[&str], input: &[u8]) -> u64 {
        let mut etcdctl = Command::new(crate::lab_program("etcdctl"));
        etcdctl.arg(format!("--endpoints=127.0.0.1:{}", self.ports[0][2])).args(["-w", "json"]).args(arguments);
        let mut child = etcdctl.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input).unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success(), "{arguments:?}");
        let response: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        response["header"]["revision"].as_u64().unwrap_or_default()
    }

    /// Stores `kubeadm-config` in the API server's protobuf format, and returns the revision.
    fn put_configuration(&self, cluster_name: &str) -> u64 {
        let field = |tag: u8, content: &[u8]| [&[tag << 3 | 2, content.len().try_into().unwrap()], content].concat();
        let yaml = format!("kind: ClusterConfiguration\nclusterName: {cluster_name}\nkubernetesVersion: v1.33.0\n");
        let entry = [field(1, b"ClusterConfiguration"), field(2, yaml.as_bytes())].concat();
        let stored = [b"k8s\0".to_vec(), field(1, &field(2, b"ConfigMap")), field(2, &field(2, &entry))].concat();
        self.etcdctl(&["put", KUBEADM_CONFIG], &stored)
    }

    /// Takes a snapshot, unpacks it, and checks that etcdutl restores it.
    async fn snapshot(&self, without_quorum: bool) -> Result<Downloaded, Failure> {
        let (preamble, mut file) = Box::pin(capture(&self.host, "cp1", self.root.path(), without_quorum)).await?;
        let mut database = Vec::new();
        io::Read::read_to_end(&mut file, &mut database).unwrap();
        let unpacked = unpack(&archive(&preamble, &database), &self.root.path().join("restore")).await?;
        let mut etcdutl = Command::new(crate::lab_program("etcdutl"));
        etcdutl.args(["snapshot", "restore", DATABASE, "--data-dir=data"]);
        let output = etcdutl.current_dir(&unpacked.directory).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        Ok(unpacked)
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs etcd"]
async fn snapshot_carries_the_configuration_in_its_database_and_the_versions_that_ran() {
    let etcd = Box::pin(Etcd::start()).await;
    let [_, revision] = ["old", "new"].map(|name| etcd.put_configuration(name));
    let Downloaded { directory, info, files, etcd_version, .. } = etcd.snapshot(false).await.unwrap();
    let configuration = manifest::parse(&std::fs::read_to_string(directory.join(CLUSTER_CONFIGURATION)).unwrap());
    assert_eq!(
        configuration,
        json!({ "kind": "ClusterConfiguration", "clusterName": "new", "kubernetesVersion": "v1.34.3" })
    );
    assert!(etcd_version.starts_with("3."), "{etcd_version}");
    let (node_name, address, kubernetes_version) = ("cp1".into(), "192.0.2.11".into(), "v1.34.3".into());
    let identity = info.identity.clone();
    assert!(!identity.etcd_cluster_id.is_empty());
    assert_eq!(info, SnapshotInfo { node_name, address, kubernetes_version, etcd_version, revision, identity });
    assert_eq!(files.len(), 4, "{files:?}");
    assert!(directory.join(INFO).exists() && directory.join(FILES).join("etc/kubernetes/pki/etcd/ca.crt").exists());

    // The ConfigMap is encrypted at rest, and a compaction removes the last change.
    etcd.etcdctl(&["put", KUBEADM_CONFIG], b"k8s:enc:secretbox:v1:a:ciphertext");
    etcd.etcdctl(&["put", "key"], b"value");
    let revision = etcd.etcdctl(&["del", "key"], b"");
    etcd.etcdctl(&["compaction", "--physical", &revision.to_string()], b"");
    let second = etcd.snapshot(false).await.unwrap();
    assert_eq!(second.revision, revision);
    assert!(!second.directory.join(CLUSTER_CONFIGURATION).exists());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs etcd"]
async fn external_etcd_is_copied_and_observed_with_the_flags_of_the_api_server() {
    let mut etcd = Box::pin(Etcd::start()).await;
    let revision = etcd.put_configuration("prod");
    etcd.host.rename("/etc/kubernetes/pki/etcd", "/ssl").unwrap();
    etcd.host.remove_all(&ETCD.manifest()).unwrap();
    let [[_, first, _], [_, second, _]] = etcd.ports;
    let command = [
        format!("--etcd-servers=https://127.0.0.1:{second},https://127.0.0.1:{first}"),
        "--etcd-cafile=/ssl/ca.crt".to_owned(),
        "--etcd-certfile=/ssl/healthcheck-client.crt".to_owned(),
        "--etcd-keyfile=/ssl/healthcheck-client.key".to_owned(),
    ];
    let pod = json!({ "spec": { "containers": [{ "command": command }] } });
    etcd.host.write_atomic(&API.manifest(), 0o600, pod.to_string().as_bytes()).unwrap();
    assert_eq!(etcd.snapshot(false).await.unwrap().revision, revision);
    etcd.kill_all_but(1);
    let report = etcd.host.etcd_report().await.unwrap();
    let down: Vec<&str> = report.members.iter().filter(|it| it.status.is_none()).map(|it| it.name.as_str()).collect();
    assert_eq!((report.has_quorum, down), (false, vec!["m1"]));
    assert_eq!(etcd.snapshot(false).await.unwrap_err().cause, Cause::EtcdUnhealthy);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: needs etcd"]
async fn member_without_quorum_is_copied_whether_it_is_running_killed_or_restarted() {
    let mut etcd = Box::pin(Etcd::start()).await;
    let revision = etcd.put_configuration("prod");
    etcd.kill_all_but(1);
    assert_eq!(etcd.snapshot(false).await.unwrap_err().cause, Cause::EtcdUnhealthy);
    assert_eq!(etcd.snapshot(true).await.unwrap().revision, revision);
    etcd.kill_all_but(0);
    let killed = etcd.snapshot(true).await.unwrap();
    assert_eq!(killed.revision, revision);
    assert!(killed.directory.join(CLUSTER_CONFIGURATION).exists());
    etcd.spawn(0);
    assert_eq!(etcd.snapshot(true).await.unwrap().revision, revision);
    etcd.kill_all_but(0);
    etcd.host.remove_all("/data0").unwrap();
    assert!(etcd.snapshot(true).await.unwrap_err().message.contains("/data0/member/snap/db cannot be copied"));
}
