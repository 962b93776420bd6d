//! Runs a real etcd cluster with a cluster's certificates. Each member has its own loopback address
//! and uses kubeadm's ports.

use std::{
    path::PathBuf,
    process::{Child, Command, Stdio},
    sync::atomic::{AtomicU8, Ordering},
    time::{Duration, Instant},
};

use http::uri::PathAndQuery;
use muster_secrets::pki::{ClientTerms, ClusterPki, PkiFile, file, issue_for_link};
use prost::Message;
use rcgen::{ExtendedKeyUsagePurpose, Issuer, KeyPair, SanType};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use tempfile::TempDir;
use tonic_prost::ProstCodec;

use super::{Client, dialer};
use crate::{
    clock::now_ms,
    kubernetes::{
        etcd::client,
        route::{Destination, Target},
    },
};

/// The startup timeout, long enough for a heavily loaded machine.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(40);

#[expect(clippy::disallowed_methods, reason = "the lab directory comes from the environment")]
fn program() -> PathBuf {
    PathBuf::from(std::env::var("K8S_LAB").expect("K8S_LAB is not set; run this test with `tests/run`"))
        .join("bin/etcd")
}

/// Returns a loopback address range that is unique to this process and etcd instance.
fn network() -> String {
    static NEXT: AtomicU8 = AtomicU8::new(0);
    let (pid, next) = (std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
    assert!(next < 16, "too many etcds in one process");
    format!("127.{}.{}.{next}", 64 + (pid >> 8) % 128, pid % 256)
}

/// A local etcd cluster that runs until it is dropped.
pub(crate) struct Etcd {
    pub(crate) pki: ClusterPki,
    network: String,
    program: PathBuf,
    temp_dir: TempDir,
    members: Vec<(u8, Child)>,
}

impl Etcd {
    /// Starts a cluster of `members` voters.
    pub(crate) async fn start(pki: ClusterPki, members: u8) -> Self {
        let program = program();
        let mut etcd =
            Self { pki, network: network(), program, temp_dir: tempfile::tempdir().unwrap(), members: Vec::new() };
        let cluster: Vec<String> = (1..=members).map(|n| format!("cp{n}={}", etcd.peer_url(n))).collect();
        for number in 1..=members {
            etcd.run(number, "new", &cluster.join(","));
        }
        let started = Instant::now();
        loop {
            let seen = etcd.client(&[1]).list_members().await;
            match &seen {
                Ok(all) if all.len() == usize::from(members) && all.iter().all(|one| one.healthy) => return etcd,
                _ if started.elapsed() > STARTUP_TIMEOUT => panic!("etcd does not come up: {seen:?}"),
                _ => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        }
    }

    /// Returns the number of members that etcd reports.
    pub(crate) async fn count(&self) -> usize {
        self.client(&[1]).list_members().await.unwrap().len()
    }

    /// Returns the IP address for the member with the given number, whether or not it exists.
    pub(crate) fn address(&self, number: u8) -> String {
        let (net, last) = self.network.rsplit_once('.').unwrap();
        format!("{net}.{}", last.parse::<u8>().unwrap() * 16 + number)
    }

    pub(crate) fn peer_url(&self, number: u8) -> String {
        format!("https://{}:2380", self.address(number))
    }

    pub(crate) fn target(&self, number: u8) -> Target {
        Target { host: self.address(number), port: 2379 }
    }

    /// Starts a member's etcd process with the given `--initial-cluster-state` and
    /// `--initial-cluster`.
    pub(crate) fn run(&mut self, number: u8, state: &str, cluster: &str) {
        let (crt, key) = self.certify(number);
        let client_url = format!("https://{}:2379", self.address(number));
        let ca = self.file("ca.crt", self.text(file::ETCD_CA_CRT));
        let data = self.temp_dir.path().join(format!("data-{number}"));
        let mut command = Command::new(&self.program);
        command.arg(format!("--name=cp{number}")).arg(format!("--data-dir={}", data.display()));
        for flag in ["listen-client-urls", "advertise-client-urls"] {
            command.arg(format!("--{flag}={client_url}"));
        }
        for flag in ["listen-peer-urls", "initial-advertise-peer-urls"] {
            command.arg(format!("--{flag}={}", self.peer_url(number)));
        }
        for (flag, path) in [("trusted-ca-file", &ca), ("cert-file", &crt), ("key-file", &key)] {
            command.arg(format!("--{flag}={}", path.display())).arg(format!("--peer-{flag}={}", path.display()));
        }
        command.args(["--client-cert-auth", "--peer-client-cert-auth", "--log-level=error"]);
        command.arg(format!("--initial-cluster={cluster}")).arg(format!("--initial-cluster-state={state}"));
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        self.members.push((number, child));
    }

    /// Kills a member's process, simulating a power loss.
    pub(crate) fn kill(&mut self, number: u8) {
        for (_, child) in self.members.extract_if(.., |(at, _)| *at == number).collect::<Vec<_>>().iter_mut() {
            let _ = child.kill().and_then(|()| child.wait());
        }
    }

    /// Suspends (`SIGSTOP`) or resumes (`SIGCONT`) a member's process.
    pub(crate) fn freeze(&self, number: u8, frozen: bool) {
        let (_, child) = self.members.iter().find(|(at, _)| *at == number).unwrap();
        let signal = if frozen { "-STOP" } else { "-CONT" };
        assert!(Command::new("kill").args([signal, &child.id().to_string()]).status().unwrap().success());
    }

    /// Creates a client that tries the given members in order.
    pub(super) fn client(&self, members: &[u8]) -> Client {
        self.client_of(members.iter().map(|number| self.target(*number)).collect())
    }

    pub(super) fn client_of(&self, targets: Vec<Target>) -> Client {
        let identity = self.identity();
        Client::new(targets, self.text(file::ETCD_CA_CRT), identity)
    }

    fn identity(&self) -> muster_trust::TlsIdentity {
        let terms = ClientTerms { user: "muster:server:1", group: "muster:controller" };
        let key = self.text(file::ETCD_CA_KEY).as_bytes();
        issue_for_link(self.text(file::ETCD_CA_CRT), key, terms, now_ms()).unwrap()
    }

    /// Adds a member without starting it, as kubeadm does, and returns its ID.
    pub(crate) async fn add(&self, number: u8, learner: bool) -> String {
        let dialer = dialer(self.text(file::ETCD_CA_CRT), self.identity());
        let channel = client::connect(&dialer, &Destination::at(self.target(1))).await.unwrap();
        let started = Instant::now();
        loop {
            let request = MemberAddRequest { peer_urls: vec![self.peer_url(number)], learner };
            let mut client = tonic::client::Grpc::new(channel.clone());
            client.ready().await.unwrap();
            let path = PathAndQuery::from_static("/etcdserverpb.Cluster/MemberAdd");
            let codec = ProstCodec::<MemberAddRequest, MemberAddResponse>::default();
            match client.unary(tonic::Request::new(request), path, codec).await {
                Ok(answer) => return format!("{:x}", answer.into_inner().member.unwrap().id),
                // etcd rejects the request until all members have been connected for a few seconds.
                Err(status) if started.elapsed() > STARTUP_TIMEOUT => panic!("not added: {status:?}"),
                Err(_) => tokio::time::sleep(Duration::from_millis(200)).await,
            }
        }
    }

    /// Stores `value` under each of `keys`.
    pub(super) async fn put(&self, keys: impl IntoIterator<Item = String>, value: &[u8]) {
        let dialer = dialer(self.text(file::ETCD_CA_CRT), self.identity());
        let channel = client::connect(&dialer, &Destination::at(self.target(1))).await.unwrap();
        let mut client = tonic::client::Grpc::new(channel);
        for key in keys {
            client.ready().await.unwrap();
            let request = tonic::Request::new(PutRequest { key, value: value.to_vec() });
            let path = PathAndQuery::from_static("/etcdserverpb.KV/Put");
            client.unary(request, path, ProstCodec::<PutRequest, ()>::default()).await.unwrap();
        }
    }

    fn text(&self, name: &str) -> &str {
        self.pki.files.get(name).map(PkiFile::expose).unwrap()
    }

    fn file(&self, name: &str, content: &str) -> PathBuf {
        let path = self.temp_dir.path().join(name);
        std::fs::write(&path, content).unwrap();
        path
    }

    /// Issues one certificate for server, client and peer use (kubeadm issues two), and returns the
    /// certificate and key paths.
    fn certify(&self, number: u8) -> (PathBuf, PathBuf) {
        let ca = CertificateDer::from_pem_slice(self.text(file::ETCD_CA_CRT).as_bytes()).unwrap();
        let key = PrivateKeyDer::from_pem_slice(self.text(file::ETCD_CA_KEY).as_bytes()).unwrap();
        let issuer = Issuer::from_ca_cert_der(&ca, KeyPair::try_from(&key).unwrap()).unwrap();
        let mut params = rcgen::CertificateParams::default();
        // Members connect to each other from 127.0.0.1, and etcd checks that address against the
        // peer's certificate.
        params.subject_alt_names =
            [self.address(number).as_str(), "127.0.0.1"].map(|at| SanType::IpAddress(at.parse().unwrap())).into();
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let own = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let certificate = params.signed_by(&own, &issuer).unwrap().pem();
        let (crt, key) = (format!("{number}.crt"), format!("{number}.key"));
        (self.file(&crt, &certificate), self.file(&key, &own.serialize_pem()))
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for (_, child) in &mut self.members {
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}

#[derive(Clone, PartialEq, Message)]
struct PutRequest {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct MemberAddRequest {
    #[prost(string, repeated, tag = "1")]
    peer_urls: Vec<String>,
    #[prost(bool, tag = "2")]
    learner: bool,
}

#[derive(Clone, PartialEq, Message)]
struct Added {
    #[prost(uint64, tag = "1")]
    id: u64,
}

#[derive(Clone, PartialEq, Message)]
struct MemberAddResponse {
    #[prost(message, optional, tag = "2")]
    member: Option<Added>,
}
