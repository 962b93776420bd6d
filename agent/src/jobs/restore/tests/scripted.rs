//! A machine with scripted commands, and a snapshot to restore on it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{LazyLock, Mutex, MutexGuard};

use muster_model::JobArgument;
use muster_model::restore::SnapshotInfo;
use zeroize::Zeroizing;

use super::*;
use crate::clients::ClusterHost;
use crate::clients::etcd::EtcdError;
use crate::host::{Entry, EntryKind, Exit, ImageState, OnLine, Output, PodProcess, RealHost, Volume};
use crate::instruction::{Key, Mode, Payload, PayloadFile};
use crate::jobs::etcd_backup::Downloaded;
use crate::jobs::kubeadm::kubelet_certificate::CURRENT;
use crate::report::EtcdMembers;

/// The CA certificate of the cluster.
pub(super) static CA: LazyLock<String> = LazyLock::new(mk_ca);

/// The content of the scripted snapshot's database.
pub(super) const DATA: &str = "restored";

const KUBEADM_CONFIG: &str = "kind: InitConfiguration\nlocalAPIEndpoint: { advertiseAddress: 192.0.2.12 }\n---\n\
                              kind: ClusterConfiguration\ncontrolPlaneEndpoint: api.example.org:6443\n";
const ETCD_MANIFEST: &str = "spec:
  containers:
  - name: etcd
    image: example.org/etcd:3.5.16-0
    command:
    - --data-dir=/var/lib/etcd
    - --force-new-cluster
    - --initial-advertise-peer-urls=https://192.0.2.11:2380
    - --initial-cluster=n0=https://192.0.2.10:2380,n1=https://192.0.2.11:2380
    - --name=n1
    volumeMounts: [{ name: etcd-data, mountPath: /var/lib/etcd }]
  volumes: [{ name: etcd-data, hostPath: { path: /var/lib/etcd } }]
";
const API_MANIFEST: &str = "spec:
  containers:
  - name: kube-apiserver
    image: example.org/kube-apiserver:v1.34.3
    command:
    - --advertise-address=192.0.2.11
    - --encryption-provider-config=/etc/kubernetes/encryption.yaml
    - --service-account-issuer=https://192.0.2.11:6443
";

pub(super) fn mk_ca() -> String {
    rcgen::generate_simple_self_signed(["ca".to_owned()]).unwrap().cert.pem()
}

/// Creates a job of restore `id` for the node `n2`.
pub(super) fn mk_job(kind: JobKind, id: u64) -> Job {
    let file = |path: &str, content: &str| PayloadFile {
        path: path.to_owned(),
        mode: 0o600,
        content: Zeroizing::new(content.into()),
        transient: false,
    };
    let files = vec![file("/run/muster/restore.yaml", KUBEADM_CONFIG), file("/etc/kubernetes/pki/ca.crt", &CA)];
    let target = RestoreTarget { id, snapshot: 1, token: format!("restore-{id}"), revision: id * 1_000_000 };
    Job {
        key: Key { attempt: 1, step: "restore".to_owned() },
        kind,
        mode: Mode::Fresh,
        node_name: "n2".to_owned(),
        kubernetes_version: String::new(),
        payload: Payload { config_path: Some(files[0].path.clone()), files, ..Payload::default() },
        argument: JobArgument::Restore(target),
        config_path: None,
        limit: None,
        state_dir: PathBuf::from("/nowhere"),
        stop: CancellationToken::new(),
    }
}

pub(super) fn mk_reporter(job: &Job) -> JobReporter {
    JobReporter::new(job.key.clone(), tokio::sync::mpsc::channel(1).0)
}

/// A snapshot that the node `n1` took at 192.0.2.11.
pub(super) struct Snapshot {
    pub(super) database: Vec<u8>,
    pub(super) files: BTreeMap<String, String>,
    pub(super) etcd_version: &'static str,
}

impl Default for Snapshot {
    fn default() -> Self {
        let mut snapshot = Self { database: DATA.into(), files: BTreeMap::new(), etcd_version: "3.5.0" };
        for key in ["pki/ca.key", "pki/front-proxy-ca.key", "pki/etcd/ca.key", "pki/sa.key", "encryption.yaml"] {
            snapshot.set(&format!("/etc/kubernetes/{key}"), "key");
        }
        snapshot.set("/etc/kubernetes/pki/ca.crt", &CA);
        snapshot.set(&ETCD.manifest(), ETCD_MANIFEST);
        snapshot.set(&API.manifest(), API_MANIFEST);
        snapshot.set(APPLIED_PATH, r#"{"node_name":"n1"}"#);
        snapshot.set(KUBELET_CONFIG, "kind: KubeletConfiguration\nresolvConf: /old\nmaxPods: 7\n");
        snapshot
    }
}

impl Snapshot {
    pub(super) fn set(&mut self, path: &str, content: &str) {
        self.files.insert(path.to_owned(), content.to_owned());
    }

    /// Writes the snapshot where restore `id` downloads it.
    pub(super) fn unpack(&self, host: &TestHost, id: u64) -> Result<Downloaded, Failure> {
        let directory = format!("{ROOT}/{id}/{SNAPSHOT}");
        host.check_alive().map_err(|error| Failure::untouched(Cause::Interrupted, error.to_string()))?;
        host.machine.remove_all(&directory).unwrap();
        host.machine.write_atomic(&format!("{directory}/etcd.db"), 0o600, &self.database).unwrap();
        self.files.iter().for_each(|(path, content)| host.put(&format!("{directory}/{FILES}{path}"), content));
        let (address, kubernetes_version) = ("192.0.2.11".to_owned(), "v1.34.3".to_owned());
        Ok(Downloaded {
            directory: host.machine.real_path(&directory),
            revision: 5,
            info: SnapshotInfo { address, kubernetes_version, ..SnapshotInfo::default() },
            files: self.files.keys().map(|path| (path.clone(), 0o600)).collect(),
            etcd_version: self.etcd_version.to_owned(),
        })
    }
}

pub(super) struct State {
    pub(super) kubeadm: &'static str,
    pub(super) kubelet: &'static str,
    /// A program that is not installed.
    pub(super) missing: &'static str,
    pub(super) has_images: bool,
    pub(super) free_bytes: u64,
    /// Whether `/var/lib/etcd` is a separate file system.
    pub(super) is_data_dir_mounted: bool,
    /// The running static Pods. They exit only on SIGKILL.
    pub(super) processes: Vec<&'static str>,
    /// A port on which a process in another PID namespace listens.
    pub(super) hidden_port: u16,
    /// The number of writes and commands after which all further ones fail, as if the agent had crashed.
    pub(super) writes_left: Option<u32>,
    /// The real etcdutl. Without it, etcdutl exists only in the etcd image.
    pub(super) etcdutl: Option<PathBuf>,
}

pub(super) struct TestHost {
    pub(super) root: tempfile::TempDir,
    pub(super) machine: RealHost,
    state: Mutex<State>,
}

impl TestHost {
    pub(super) fn new() -> Arc<Self> {
        let root = tempfile::tempdir().unwrap();
        let state = State {
            kubeadm: "v1.34.3",
            kubelet: "v1.34.3",
            missing: "",
            has_images: true,
            free_bytes: 1 << 40,
            is_data_dir_mounted: false,
            processes: Vec::new(),
            hidden_port: 0,
            writes_left: None,
            etcdutl: None,
        };
        Arc::new(Self { machine: RealHost::new(root.path().to_owned(), "", String::new()), root, state: state.into() })
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub(super) fn put(&self, path: &str, content: &str) {
        let path = self.machine.real_path(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    #[track_caller]
    pub(super) fn text(&self, path: &str) -> String {
        String::from_utf8(self.read(path).unwrap_or_else(|error| panic!("{path}: {error}"))).unwrap()
    }

    fn check_alive(&self) -> io::Result<()> {
        let mut state = self.state();
        let Some(left) = state.writes_left else { return Ok(()) };
        state.writes_left = Some(left.checked_sub(1).ok_or_else(|| io::Error::other("crashed"))?);
        Ok(())
    }

    /// Applies the effects of a scripted command, and returns its output.
    fn play(&self, line: &str) -> String {
        let value = |flag: &str| line.split(' ').find_map(|word| word.strip_prefix(flag)).unwrap();
        let has = |words: &str| line.contains(words);
        if has("kubeadm version") {
            return self.state().kubeadm.to_owned();
        } else if has("kubelet --version") {
            return format!("Kubernetes {}", self.state().kubelet);
        } else if has("snapshot status") {
            return r#"{"revision":5}"#.to_owned();
        } else if has("snapshot restore") {
            let database = self.text(line.split(' ').find(|word| word.ends_with("/etcd.db")).unwrap());
            self.put(&format!("{}/member/snap/db", value("--data-dir=")), &database);
        } else if has("phase kubelet-start") {
            self.put(KUBELET_CONFIG, "kind: KubeletConfiguration\nresolvConf: /new\n");
        } else if has("phase kubelet-finalize") {
            self.put(api::KUBELET, CURRENT);
        } else if has("phase etcd local") {
            self.put(&ETCD.manifest(), "spec: { containers: [{ name: etcd, command: [--name=n2] }] }");
        } else if has("phase control-plane all") {
            self.put(&API.manifest(), "spec: { containers: [{ name: kube-apiserver }] }");
        }
        String::new()
    }
}

#[async_trait::async_trait]
impl Host for TestHost {
    fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        self.machine.read(path)
    }
    fn exists(&self, path: &str) -> bool {
        self.machine.exists(path)
    }
    fn is_nonempty_dir(&self, path: &str) -> bool {
        self.machine.is_nonempty_dir(path)
    }
    fn files(&self, dir: &str) -> io::Result<Vec<String>> {
        self.machine.files(dir)
    }
    fn entries(&self, dir: &str) -> io::Result<Vec<Entry>> {
        self.machine.entries(dir)
    }
    fn copy(&self, from: &str, to: &str, kind: EntryKind) -> io::Result<()> {
        self.check_alive().and_then(|()| self.machine.copy(from, to, kind))
    }
    fn make_private_dir(&self, path: &str) -> io::Result<()> {
        self.check_alive().and_then(|()| std::fs::create_dir_all(self.machine.real_path(path)))
    }
    fn remove_all(&self, path: &str) -> io::Result<()> {
        self.check_alive().and_then(|()| self.machine.remove_all(path))
    }
    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        if self.state().is_data_dir_mounted && from.starts_with("/var/lib/etcd") != to.starts_with("/var/lib/etcd") {
            return Err(io::ErrorKind::CrossesDevices.into());
        }
        self.check_alive()?;
        let to = self.machine.real_path(to);
        std::fs::create_dir_all(to.parent().unwrap())?;
        std::fs::rename(self.machine.real_path(from), to)
    }
    fn volume(&self, _: &str) -> Volume {
        Volume { free_and_total_bytes: Some((self.state().free_bytes, 1 << 40)), ..Volume::default() }
    }
    async fn answers(&self, _: &str) -> bool {
        false
    }
    // Writes are not flushed, because the crash test makes thousands of them.
    fn write_atomic(&self, path: &str, _: u32, content: &[u8]) -> io::Result<()> {
        self.check_alive().map(|()| self.put(path, std::str::from_utf8(content).unwrap()))
    }
    fn sync_dirs(&self, _: &[&str]) -> io::Result<()> {
        self.check_alive()
    }
    fn remove(&self, path: &str) -> io::Result<()> {
        self.remove_all(path)
    }
    fn pod_processes(&self, _: &[&'static str]) -> Vec<PodProcess> {
        self.state().processes.iter().map(|program| PodProcess { program, pid: 1, started_ms: 0 }).collect()
    }
    fn end_pod_process(&self, process: &PodProcess, kill: bool) -> io::Result<()> {
        self.state().processes.retain(|program| !kill || *program != process.program);
        Ok(())
    }
    fn has_program(&self, program: &str) -> bool {
        let state = self.state();
        program != state.missing && (program != "etcdutl" || state.etcdutl.is_some())
    }
    async fn image_state(&self, _: &str, _: &str) -> io::Result<ImageState> {
        Ok(if self.state().has_images { ImageState::Present } else { ImageState::Absent })
    }
    fn port_in_use(&self, port: u16) -> bool {
        port == self.state().hidden_port
    }
    fn unix_ms(&self) -> u64 {
        0
    }
    async fn run(&self, call: Call, _: OnLine<'_>) -> io::Result<Output> {
        self.check_alive()?;
        if !self.has_program(call.program) {
            return Err(io::ErrorKind::NotFound.into());
        }
        let real = self.state().etcdutl.clone().filter(|_| call.program == "etcdutl");
        let printed = match real {
            Some(etcdutl) => {
                let below_root = format!("{}/var/lib/", self.root.path().display());
                let arguments = call.arguments.iter().map(|word| word.replace("/var/lib/", &below_root));
                let output = std::process::Command::new(etcdutl).args(arguments).output()?;
                assert!(output.status.success(), "{output:?}");
                String::from_utf8(output.stdout).unwrap()
            }
            None => self.play(&format!("{} {}", call.program, call.arguments.join(" "))),
        };
        let lines: Vec<String> = printed.lines().map(str::to_owned).collect();
        Ok(Output { exit: Exit::Code(Some(0)), stdout: lines.clone(), lines })
    }
    async fn end_orphans(&self) {}
}

#[async_trait::async_trait]
impl ClusterHost for TestHost {
    async fn etcd_members(&self, _: bool) -> Result<EtcdMembers, EtcdError> {
        Err(EtcdError::Unreachable("no etcd".to_owned()))
    }
}
