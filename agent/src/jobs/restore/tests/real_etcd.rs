//! Restores the snapshot of a real etcd from `K8S_LAB` with the real etcdutl. etcd listens on loopback.

use std::io::Write as _;
use std::process::{Child, Command, Stdio};

use super::*;
use crate::clients::etcd::alarm;

const PKI: &str = "/etc/kubernetes/pki/etcd";

/// A running etcd with a quota of 3 MB.
struct Etcd {
    process: Child,
    /// The flags that connect etcdctl to it.
    client: [String; 2],
}

impl Drop for Etcd {
    fn drop(&mut self) {
        drop(self.process.kill().and_then(|()| self.process.wait()));
    }
}

impl Etcd {
    /// Starts etcd on the machine's `data_dir`, and points the agent's etcd client to it.
    async fn start(host: &TestHost, data_dir: &str) -> Self {
        let ports = [(); 2].map(|()| muster_dial::ReservedPort::new().unwrap());
        let [client, peer] = ports.each_ref().map(|port| format!("127.0.0.1:{}", port.number()));
        let file = |path: &str| host.machine.real_path(path).display().to_string();
        let listens = format!("--listen-client-urls=https://{client}");
        host.put(&ETCD.manifest(), &listens);
        let process = Command::new(crate::lab_program("etcd"))
            .args([
                listens,
                format!("--advertise-client-urls=https://{client}"),
                format!("--listen-peer-urls=http://{peer}"),
            ])
            .args(["--data-dir", &file(data_dir), "--quota-backend-bytes=3000000", "--log-level=fatal"])
            .args(["--cert-file", &file(&format!("{PKI}/healthcheck-client.crt"))])
            .args(["--key-file", &file(&format!("{PKI}/healthcheck-client.key"))])
            .spawn()
            .unwrap();
        let etcd = Self {
            process,
            client: [format!("--endpoints=https://{client}"), format!("--cacert={}", file(&format!("{PKI}/ca.crt")))],
        };
        let deadline = Instant::now() + Duration::from_secs(60);
        while let Err(error) = host.machine.etcd_members(true).await {
            assert!(Instant::now() < deadline, "{error}");
            sleep(Duration::from_millis(100)).await;
        }
        etcd
    }

    fn etcdctl(&self) -> Command {
        let mut command = Command::new(crate::lab_program("etcdctl"));
        command.args(&self.client).arg("--command-timeout=1m").stdout(Stdio::piped()).stderr(Stdio::null());
        command
    }

    /// Overwrites a key with 500 kB, and returns whether etcd accepted that.
    fn put(&self) -> bool {
        let mut put = self.etcdctl().args(["put", "key"]).stdin(Stdio::piped()).spawn().unwrap();
        put.stdin.take().unwrap().write_all(&vec![b'x'; 500_000]).unwrap();
        put.wait().unwrap().success()
    }

    fn cluster_id(&self) -> u64 {
        let output = self.etcdctl().args(["member", "list", "--write-out=json"]).output().unwrap();
        serde_json::from_slice::<Value>(&output.stdout).unwrap()["header"]["cluster_id"].as_u64().unwrap()
    }

    fn snapshot(&self, host: &TestHost) -> Snapshot {
        let path = host.machine.real_path("/saved.db");
        assert!(self.etcdctl().args(["snapshot", "save"]).arg(&path).output().unwrap().status.success());
        Snapshot { database: std::fs::read(path).unwrap(), ..Snapshot::default() }
    }
}

/// Writes a self-signed certificate for loopback, which serves as etcd's CA, server and client certificate.
fn write_certificates(host: &TestHost) {
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let certificate = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap().self_signed(&key).unwrap();
    for name in ["ca.crt", "healthcheck-client.crt"] {
        host.put(&format!("{PKI}/{name}"), &certificate.pem());
    }
    host.put(&format!("{PKI}/healthcheck-client.key"), &key.serialize_pem());
}

#[tokio::test]
#[ignore = "e2e: needs etcd"]
async fn each_restore_of_a_full_etcd_yields_a_new_cluster_id_a_higher_revision_and_no_alarm() {
    let host = TestHost::new();
    host.state().etcdutl = Some(crate::lab_program("etcdutl"));
    host.state().missing = "ctr";
    write_certificates(&host);
    let old = Etcd::start(&host, "/var/lib/etcd").await;
    while old.put() {}
    let (mut snapshots, mut ids) = (vec![old.snapshot(&host)], vec![old.cluster_id()]);
    drop(old);
    // The last restore is of a restored etcd whose newest key is far below its revision.
    for (id, snapshot) in [(1, 0), (2, 0), (3, 1)] {
        prepare(&host, &snapshots[snapshot], id).await.unwrap();
        let etcd = Etcd::start(&host, &format!("/var/lib/etcd/{STAGING}{id}/data")).await;
        snapshots.push(etcd.snapshot(&host));
        assert_eq!(host.machine.etcd_revision().await.unwrap(), id * 1_000_000);
        assert!(!ids.contains(&etcd.cluster_id()), "restore {id} has the ID of an earlier cluster");
        ids.push(etcd.cluster_id());
        assert_eq!(alarm(&host.machine.etcd_report().await.unwrap()).map(String::as_str), Some("NOSPACE"));
        host.machine.clear_etcd_no_space().await.unwrap();
        assert!(etcd.put(), "restore {id} refuses writes");
        assert_eq!(alarm(&host.machine.etcd_report().await.unwrap()), None);
    }
}
