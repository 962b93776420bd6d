//! An in-memory machine whose fake kubeadm creates the same files as the real one.

use std::collections::BTreeMap;
use std::io;
use std::sync::Mutex;

use muster_agent::clients::ClusterHost;
use muster_agent::clients::api::{Request, Response};
use muster_agent::clients::etcd::EtcdError;
use muster_agent::host::{Call, Exit, Host, OnLine, Output, RealHost};
use muster_agent::report::{EtcdMembers, Failure};
use muster_model::etcd::{EtcdReport, MemberReport};

const KUBELET_CONF: &str = "/etc/kubernetes/kubelet.conf";
const KUBELET_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

const NODE: &str =
    r#"{"kind":"Node","metadata":{"name":"n","uid":"u-1"},"status":{"conditions":[{"type":"Ready","status":"True"}]}}"#;

#[derive(Default)]
pub(crate) struct MachineInMemory {
    files: Mutex<BTreeMap<String, Vec<u8>>>,
    joins: Mutex<u32>,
    /// The real machine on which to run `kubeadm join` as a process, if any.
    real: Option<RealHost>,
    is_never_ready: bool,
}

impl MachineInMemory {
    /// Creates a machine whose `kubeadm join` runs on `real`.
    pub(crate) fn joining_on(real: RealHost) -> Self {
        Self { real: Some(real), ..Self::default() }
    }

    /// Creates a machine whose Node never becomes Ready.
    pub(crate) fn never_ready() -> Self {
        Self { is_never_ready: true, ..Self::default() }
    }

    /// Returns how many times `kubeadm join` ran.
    pub(crate) fn joins(&self) -> u32 {
        *self.joins.lock().unwrap()
    }

    /// Simulates a manual `kubeadm reset`.
    pub(crate) fn reset(&self) {
        self.files
            .lock()
            .unwrap()
            .retain(|path, _| !path.starts_with("/etc/kubernetes/") && path != KUBELET_CERTIFICATE);
    }
}

#[async_trait::async_trait]
impl Host for MachineInMemory {
    fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        self.files.lock().unwrap().get(path).cloned().ok_or_else(|| io::ErrorKind::NotFound.into())
    }
    fn exists(&self, path: &str) -> bool {
        self.files.lock().unwrap().contains_key(path)
    }
    fn is_nonempty_dir(&self, _: &str) -> bool {
        false
    }
    fn files(&self, _: &str) -> io::Result<Vec<String>> {
        Ok(Vec::new())
    }
    async fn answers(&self, path: &str) -> bool {
        path.contains("containerd") || path.contains("kubelet")
    }
    fn write_atomic(&self, path: &str, _: u32, content: &[u8]) -> io::Result<()> {
        self.files.lock().unwrap().insert(path.to_owned(), content.to_vec());
        Ok(())
    }
    fn sync_dirs(&self, _: &[&str]) -> io::Result<()> {
        Ok(())
    }
    fn remove(&self, path: &str) -> io::Result<()> {
        self.files.lock().unwrap().remove(path);
        Ok(())
    }
    fn has_program(&self, program: &str) -> bool {
        program != "kubectl"
    }
    fn port_in_use(&self, _: u16) -> bool {
        false
    }
    fn unix_ms(&self) -> u64 {
        muster_agent::host::clock::unix_ms()
    }
    async fn run(&self, call: Call, on_line: OnLine<'_>) -> io::Result<Output> {
        let argument = call.arguments.first().map(String::as_str);
        let line = match (call.program, argument) {
            ("kubeadm", _) if call.arguments.iter().any(|word| word == "--help") => "",
            ("kubeadm", Some("join")) => {
                *self.joins.lock().unwrap() += 1;
                self.write_atomic(KUBELET_CONF, 0o600, b"")?;
                let rcgen::CertifiedKey { cert, signing_key } = rcgen::generate_simple_self_signed([]).unwrap();
                self.write_atomic(KUBELET_CERTIFICATE, 0o600, (cert.pem() + &signing_key.serialize_pem()).as_bytes())?;
                if let Some(real) = &self.real {
                    return real.run(call, on_line).await;
                }
                ""
            }
            ("kubeadm", Some("reset")) => {
                self.reset();
                ""
            }
            ("containerd", _) => "containerd github.com/containerd/containerd v2.1.0",
            _ => "v1.35.1",
        };
        let stdout = vec![line.to_owned()];
        Ok(Output { exit: Exit::Code(Some(0)), lines: stdout.clone(), stdout })
    }
    fn has_critical_child(&self) -> bool {
        self.real.as_ref().is_some_and(Host::has_critical_child)
    }
    async fn end_orphans(&self) {}
}

#[async_trait::async_trait]
impl ClusterHost for MachineInMemory {
    async fn api_request(&self, _: &str, _: &Request) -> Result<Response, Failure> {
        let node = if self.is_never_ready { NODE.replace("True", "False") } else { NODE.to_owned() };
        Ok(Response { status: 200, body: node.into() })
    }
    async fn etcd_report(&self) -> Result<EtcdReport, EtcdError> {
        Ok(EtcdReport { has_quorum: true, members: vec![MemberReport { name: "n1".into(), ..Default::default() }] })
    }
    async fn etcd_members(&self, _: bool) -> Result<EtcdMembers, EtcdError> {
        Ok(EtcdMembers { members: Vec::new(), self_id: String::new() })
    }
}
