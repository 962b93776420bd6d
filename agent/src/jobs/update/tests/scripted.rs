//! An in-memory machine that simulates kubeadm, the kubelet and apt for the upgrade jobs. A binary
//! is a file that contains its version.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use muster_model::Cause;
use muster_model::etcd::{EtcdReport, MemberReport, MemberStatus};
use serde_json::{Value, json};
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::kubespray::Kubespray;
use super::stock_machine::StockMachine;
use crate::clients::ClusterHost;
use crate::clients::api::{self, KubeletListener, Request, Response};
use crate::clients::etcd::EtcdError;
use crate::host::static_pods::PODS;
use crate::host::{
    Call, Container, Entry, EntryKind, Exit, Host, ImagePin, ImageState, OnLine, Output, PodProcess, Volume,
};
use crate::jobs::configuration::manifest::parse;
use crate::jobs::configuration::render::{CONFIG, name_and_tag};
use crate::jobs::kubeadm;
use crate::jobs::update::binaries::PARTIAL;
use crate::report::{EtcdMembers, Failure};

pub(super) const OLD: &str = "v1.33.4";
pub(super) const NEW: &str = "v1.34.3";
pub(super) const SETTINGS: &str = "/var/lib/kubelet/config.yaml";
pub(super) const TMP: &str = "/etc/kubernetes/tmp";
const ETCD_DATABASE: &str = "/var/lib/etcd/member/snap/db";
/// The delay before a crashed container or kubelet is started again.
const BACKOFF: Duration = Duration::from_secs(10);
const INSTANCE: &str = "/var/lib/kubelet/instance-config.yaml";
const PHASES: &str = "```\npreflight x\ncontrol-plane x\nkubelet-config x\naddon x\n```";

pub(super) fn mk_manifest(name: &str, version: &str) -> String {
    let tag = if name == "etcd" { if version == OLD { "3.5.21-0" } else { "3.6.5-0" } } else { version };
    let annotations = json!({ "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint": "192.0.2.11:6443" });
    let containers = json!([{ "name": name, "image": format!("r/{name}:{tag}") }]);
    json!({ "metadata": { "annotations": annotations }, "spec": { "containers": containers } }).to_string()
}

/// Returns a certificate for `names`, in PEM.
pub(super) fn mk_certificate(names: &[&str]) -> String {
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    rcgen::generate_simple_self_signed(names).unwrap().cert.pem()
}

/// Returns a kubeconfig that trusts the PEM bundle `cas`, with a new client certificate.
pub(super) fn mk_kubeconfig(cas: &str) -> String {
    let (cas, client) = (STANDARD.encode(cas), STANDARD.encode(mk_certificate(&[])));
    format!(
        "clusters:\n- cluster:\n    certificate-authority-data: {cas}\n  name: a\n\
         users:\n- name: b\n  user:\n    client-certificate-data: {client}\n"
    )
}

/// Renders a manifest from a `ClusterConfiguration`, as the given kubeadm version does.
fn render_manifest(name: &str, cluster: &Value, kubeadm: &str) -> String {
    let version = if name == "etcd" { kubeadm } else { cluster["kubernetesVersion"].as_str().unwrap() };
    let mut pod: Value = serde_json::from_str(&mk_manifest(name, version)).unwrap();
    let fields = match name {
        "etcd" => &cluster["etcd"]["local"],
        "kube-apiserver" => &cluster["apiServer"],
        "kube-scheduler" => &cluster["scheduler"],
        _ => &cluster["controllerManager"],
    };
    if let Some(tag) = fields["imageTag"].as_str() {
        pod["spec"]["containers"][0]["image"] = format!("r/etcd:{tag}").into();
    }
    if let Some(flags) = fields["extraArgs"].as_array() {
        let word = |flag: &Value| format!("--{}={}", api::text(&flag["name"]), api::text(&flag["value"]));
        pod["spec"]["containers"][0]["command"] =
            [api::text(&pod["spec"]["containers"][0]["name"])].into_iter().chain(flags.iter().map(word)).collect();
    }
    if let Some(volumes) = fields["extraVolumes"].as_array() {
        let mount = |it: &Value| json!({ "name": it["name"], "mountPath": it["mountPath"] });
        let volume =
            |it: &Value| json!({ "name": it["name"], "hostPath": { "path": it["hostPath"], "type": it["pathType"] } });
        pod["spec"]["containers"][0]["volumeMounts"] = volumes.iter().map(mount).collect();
        pod["spec"]["volumes"] = volumes.iter().map(volume).collect();
    }
    pod.to_string()
}

/// An OpenPGP key with one packet.
pub(super) const SIGNING_KEY: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nmAEB\n-----END PGP PUBLIC KEY BLOCK-----";

/// A part of the machine that reports success without an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deaf {
    /// A pulled image is gone at once.
    Runtime,
    /// The static Pods start with the flags and the etcd version that they had at first.
    Manifests,
    /// A static Pod's process survives each signal.
    Signals,
    /// The kubelet ignores its files.
    Kubelet,
    /// Another unit than `kubelet.service` runs the kubelet.
    Systemd,
    /// Each sysctl becomes 0.
    Kernel,
    /// The version of the package `fix` stays 1.
    Apt,
    /// A defragmentation leaves etcd's database as it is.
    Etcd,
}

#[derive(Default)]
pub(super) struct World {
    pub(super) files: BTreeMap<String, String>,
    /// The recorded commands and signals.
    pub(super) calls: Vec<String>,
    /// The status of each etcd member, starting with the local one. If empty, members report only versions.
    pub(super) etcd_databases: Vec<MemberStatus>,
    /// The version of the running kubelet.
    pub(super) kubelet: Option<String>,
    /// The images of the running static Pods.
    pub(super) running: BTreeMap<&'static str, String>,
    pub(super) images: BTreeSet<String>,
    /// Images built for s390x. A pull does not replace them, but an import does.
    pub(super) foreign_images: BTreeSet<String>,
    pub(super) held: BTreeSet<String>,
    pub(super) bindings: BTreeSet<String>,
    pub(super) cluster_version: String,
    /// The image, kubelet version or kubelet configuration that fails to start.
    pub(super) broken: String,
    /// Whether the Node has the CRI socket annotation.
    pub(super) has_socket: bool,
    pub(super) has_proxy: bool,
    /// The tool that has installed kube-proxy instead of kubeadm.
    pub(super) proxy_installer: Option<&'static str>,
    /// A command-line substring that makes commands fail, and the error line they print.
    pub(super) refusal: Option<(&'static str, &'static str)>,
    /// A substring of an argument that makes commands slow, and the time that each of them takes.
    pub(super) slow: Option<(&'static str, Duration)>,
    pub(super) silent_members: Vec<String>,
    /// Whether linearizable reads from etcd fail although the local member runs.
    pub(super) lacks_quorum: bool,
    /// Whether to simulate kubeadm before 1.32, which has no `upgrade apply` phases and no add-on
    /// phase.
    pub(super) is_before_1_32: bool,
    /// The number of changes left until a simulated agent crash.
    pub(super) changes_until_crash: Option<usize>,
    /// The disk size. Only downloads use space.
    pub(super) disk_bytes: Option<u64>,
    /// The size of the download, which grows while curl fetches a URL that ends in `endless`.
    pub(super) download_bytes: u64,
    /// The fields of `kubeadm-config` other than the version: an object or null.
    pub(super) cluster: Value,
    /// Text that makes a static Pod or the kubelet crash if its configuration contains it.
    pub(super) crashes_on: Option<&'static str>,
    /// The time of the next crash of each crash-looping static Pod.
    pub(super) crashing: BTreeMap<&'static str, Instant>,
    /// The number of container crashes so far.
    pub(super) crashes: u32,
    /// The time since which the kubelet has been crash-looping.
    pub(super) kubelet_failed_at: Option<Instant>,
    /// The time before which the API server is not ready.
    pub(super) api_ready_at: Option<Instant>,
    /// The versions that the etcd members report.
    pub(super) etcd_versions: Vec<&'static str>,
    /// How often the kubelet has renewed its Lease.
    pub(super) heartbeats: u32,
    /// Whether the kubelet cannot reach the API, although the agent can.
    pub(super) is_kubelet_cut_off: bool,
    /// If set, the Lease never changes, and was renewed this many milliseconds after the current time.
    pub(super) renewal_offset_ms: Option<i64>,
    /// When the node's only Pod with a readiness probe is not Ready. `None` if it has no such Pod.
    pub(super) pod_unready: Option<std::ops::Range<Instant>>,
    /// The scheduler's Lease.
    pub(super) lease: Option<Value>,
    /// An endpoint (`HOST:PORT`) that refuses connections.
    pub(super) dead_endpoint: Option<&'static str>,
    /// The number of jobs that have started. Each advances the wall clock by 1 s.
    pub(super) jobs: u64,
    /// The simulated containerd and host tools. Without it, every program and the runtime exist.
    pub(super) stock: Option<StockMachine>,
    /// The UID of the probe Pod, which the leader replaces when it is deleted. Only Pod 1 is from
    /// before the update. 0 if no leader creates one.
    pub(super) probe_uid: u32,
    /// A kubelet version or text in the kubelet's configuration with which no new Pod starts.
    pub(super) starts_no_pods: Option<&'static str>,
    /// A kubelet version or text in the kubelet's configuration with which the API server on `cp1` does not reach the
    /// kubelet. That on `cp2` never does.
    pub(super) breaks_kubelet_api: Option<&'static str>,
    /// How often the running kubelet has started each static Pod again. `None` if no Pod may be
    /// terminated while the kubelet runs.
    pub(super) restarts_in_place: Option<BTreeMap<&'static str, i32>>,
    /// How often each static Pod was ended while the kubelet was stopped.
    pub(super) stops: BTreeMap<&'static str, i32>,
    /// How often the kubelet has started, which is also its process ID.
    pub(super) kubelet_starts: i32,
    /// What accepts its commands, but does not carry them out.
    pub(super) deaf: Option<Deaf>,
    /// The modification time of the files that are written next. Processes have started at 0.
    pub(super) clock_ms: u64,
    pub(super) written_ms: BTreeMap<String, u64>,
    /// The target of each symlink. No path is resolved through them.
    pub(super) links: BTreeMap<String, String>,
    /// The services of a node that Kubespray has installed.
    pub(super) kubespray: Option<Kubespray>,
}

impl World {
    pub(super) fn file(&self, path: &str) -> String {
        self.files.get(path).cloned().unwrap_or_default()
    }

    pub(super) fn write(&mut self, path: &str, content: &str) {
        self.files.insert(path.to_owned(), content.to_owned());
        self.written_ms.insert(path.to_owned(), self.clock_ms);
    }

    /// Returns the path of the installed binary `program`.
    pub(super) fn find(&self, program: &str) -> Option<String> {
        let paths = ["", "/usr/local/bin/", "/usr/bin/"].map(|directory| format!("{directory}{program}"));
        paths.into_iter().find(|path| self.files.contains_key(path))
    }

    fn live(&mut self) -> io::Result<()> {
        if let Some(left) = &mut self.changes_until_crash {
            *left = left.checked_sub(1).ok_or_else(|| io::Error::other("dead"))?;
        }
        Ok(())
    }

    /// Starts the kubelet and its static Pods. A Pod whose old process still holds its port is not
    /// replaced.
    pub(super) fn start_kubelet(&mut self) {
        self.load_kubelet_unit();
        let version = self.file("/usr/bin/kubelet");
        let settings = self.file(SETTINGS);
        let crashes_on = self.crashes_on;
        let crashes = |text: &str| crashes_on.is_some_and(|part| text.contains(part));
        let is_broken = !self.broken.is_empty() && (self.broken == version || settings.ends_with(&self.broken));
        let starts = !version.is_empty() && !settings.is_empty() && !is_broken && !crashes(&settings);
        self.kubelet_starts += i32::from(self.kubelet.is_none());
        self.kubelet = self.kubelet.take().or(starts.then_some(version));
        self.kubelet_failed_at = self.kubelet.is_none().then(Instant::now);
        self.crashing.clear();
        for pod in PODS {
            let manifest = self.file(&pod.manifest());
            if crashes(&manifest) {
                self.crashing.insert(pod.name, Instant::now());
            } else if let Some(image) = manifest
                .split('"')
                .find(|word| word.starts_with("r/"))
                .filter(|image| self.kubelet.is_some() && (self.broken.is_empty() || !image.starts_with(&self.broken)))
            {
                self.running.entry(pod.name).or_insert_with(|| image.to_owned());
            }
        }
        if let Some(image) = self.running.get("etcd").cloned() {
            self.write(ETCD_DATABASE, &image);
            self.write("/var/lib/etcd/member/wal/0.wal", "");
        }
    }

    /// Writes the log of each container whose next crash is due.
    fn crash_containers(&mut self) {
        for (name, _) in self.crashing.clone().into_iter().filter(|(_, at)| *at <= Instant::now()) {
            self.crashes += 1;
            self.crashing.insert(name, Instant::now() + BACKOFF);
            let path = format!("/var/log/pods/kube-system_{name}-n1_a/{name}/{}.log", self.crashes);
            self.write(&path, "2027-01-01T00:00:00Z stderr F Error: unknown flag: --bad");
        }
    }

    /// Simulates `kubeadm init phase`, which reads [`CONFIG`].
    fn init_phase(&mut self, kubeadm: &str, words: &[&str]) {
        let config = self.file(CONFIG);
        let documents: Vec<Value> = config.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        let (cluster, directory) = (&documents[1], format!("{TMP}/kubeadm-init-dryrun{}", self.calls.len()));
        if words[0] == "certs" {
            let names = api::items(&cluster["apiServer"]["certSANs"]).iter().filter_map(Value::as_str);
            let names: Vec<&str> = names.chain(["kubernetes"]).collect();
            let stem = format!("{}/{}", api::text(&cluster["certificatesDir"]), words[1]).replace("/etcd-", "/etcd/");
            self.write(&format!("{stem}.crt"), &mk_certificate(&names));
            return self.write(&format!("{stem}.key"), "new key");
        }
        assert!(words.contains(&"--dry-run"));
        if words[0] == "kubelet-start" {
            assert!(api::text(&cluster["certificatesDir"]).starts_with("/run/"), "kubeadm would fail on a worker");
            let mut settings = documents[2].clone();
            let prefix = format!("{}/kubeletconfiguration", api::text(&documents[0]["patches"]["directory"]));
            for (_, patch) in self.files.iter().filter(|(path, _)| path.starts_with(&prefix)) {
                json_patch::merge(&mut settings, &serde_json::from_str(patch).unwrap());
            }
            return self.write(&format!("{directory}/config.yaml"), &settings.to_string());
        }
        for pod in PODS.into_iter().filter(|pod| (pod.name == "etcd") == (words[0] == "etcd")) {
            let manifest = self.with_etcd_flags(&render_manifest(pod.name, cluster, kubeadm), cluster);
            self.write(&format!("{directory}/{}.yaml", pod.name), &manifest);
        }
    }

    /// Simulates `kubeadm certs renew`, which overwrites files in place and keeps only the first CA.
    pub(super) fn renew(&mut self, name: &str) -> io::Result<()> {
        let (path, content) = if name.contains('.') {
            (format!("/etc/kubernetes/{name}"), mk_kubeconfig(&self.file("/etc/kubernetes/pki/ca.crt")))
        } else {
            let certificate = mk_certificate(&[]);
            self.write(&format!("/etc/kubernetes/pki/{name}.key"), &format!("key of {certificate}"));
            (format!("/etc/kubernetes/pki/{name}.crt"), certificate)
        };
        self.write(&path, "");
        self.live().map(|()| self.write(&path, &content))
    }

    fn kubeadm(&mut self, version: &str, words: &[&str]) -> Result<String, String> {
        match words {
            ["version", ..] => return Ok(version.to_owned()),
            ["config", "images", ..] => {
                return Ok(["pause:3", "kube-proxy:1", "coredns:1", "etcd:3.6.5-0"]
                    .map(|it| format!("r/{it}\n"))
                    .concat());
            }
            ["certs", "renew", name, ..] => self.renew(name).map_err(|error| error.to_string())?,
            ["init", "phase", "preflight", ..] => {}
            ["init", "phase", rest @ ..] => self.init_phase(version, rest),
            ["upgrade", "apply", "--help"] if self.is_before_1_32 => {}
            ["upgrade", _, "--help"] if self.is_before_1_32 => return Ok(PHASES.replace("addon x\n", "")),
            ["upgrade", _, "--help"] => return Ok(PHASES.to_owned()),
            ["upgrade", command, ..] if !words.contains(&"phase") && !words.contains(&"--dry-run") => {
                self.write(&format!("{TMP}/kubeadm-kubelet-config{}/config.yaml", self.calls.len()), "");
                if !self.has_socket && !self.files.contains_key(INSTANCE) {
                    return Err("error: node doesn't have the annotation".to_owned());
                }
                if *command == "apply" {
                    self.has_socket = false;
                    version.clone_into(&mut self.cluster_version);
                    self.bindings.extend(super::BINDINGS.map(str::to_owned));
                }
                self.write(SETTINGS, "");
                self.live().map_err(|error| error.to_string())?;
                self.write(INSTANCE, "socket");
                self.write(
                    SETTINGS,
                    &format!("{{}}\n# {version} {}", words.iter().any(|it| it.starts_with("--patches="))),
                );
            }
            _ => {}
        }
        Ok(String::new())
    }

    fn proxy(&self) -> Value {
        let managers = [self.proxy_installer.unwrap_or("kubeadm"), "kube-controller-manager"];
        json!({ "metadata": { "managedFields": managers.map(|it| json!({ "manager": it })) } })
    }

    const fn unix_ms(&self) -> u64 {
        1_000_000 + self.jobs * 1000
    }

    fn node_lease(&mut self) -> Value {
        self.heartbeats += u32::from(!self.is_kubelet_cut_off);
        let renewed_ms = match self.renewal_offset_ms {
            Some(offset_ms) => self.unix_ms().saturating_add_signed(offset_ms),
            None => self.heartbeats.into(),
        };
        let renewed = humantime::format_rfc3339_micros(std::time::UNIX_EPOCH + Duration::from_millis(renewed_ms));
        json!({ "spec": { "renewTime": renewed.to_string() } })
    }

    /// Serves an API request; `None` for an object that does not exist.
    fn api(&mut self, Request { method, path, body }: &Request) -> Option<Value> {
        let name = path.rsplit('/').next().unwrap();
        match (method.as_str(), name) {
            ("GET", _) if path.contains("/kube-node-lease/") => Some(self.node_lease()),
            ("GET", "readyz") => self.api_ready_at.is_none_or(|at| at <= Instant::now()).then(|| json!("ok")),
            ("GET", "kubelet-config") => Some(json!({ "data": { "kubelet": "kind: KubeletConfiguration" } })),
            (_, "kube-scheduler") => {
                let lease = self.lease.as_mut()?;
                if method == "PATCH" {
                    let patch: Value = serde_json::from_str(body).unwrap();
                    assert_eq!(patch["metadata"]["resourceVersion"], lease["metadata"]["resourceVersion"]);
                    json_patch::merge(lease, &patch);
                }
                Some(lease.clone())
            }
            ("GET", "kube-proxy") => self.has_proxy.then(|| self.proxy()),
            ("GET", "kubeadm-config") => {
                let mut config = self.cluster.clone();
                json_patch::merge(
                    &mut config,
                    &json!({ "apiVersion": "a", "kubernetesVersion": self.cluster_version }),
                );
                Some(json!({ "data": { "ClusterConfiguration": config.to_string() } }))
            }
            ("GET", _) if name.contains("muster%2Fprobe") => {
                let kubelet = self.file(SETTINGS) + self.kubelet.as_deref().unwrap_or_default();
                let runs = self.probe_uid == 1 || self.starts_no_pods.is_none_or(|text| !kubelet.contains(text));
                let status = json!({ "containerStatuses": [{ "state": { "running": runs.then(|| json!({})) } }] });
                let error =
                    self.breaks_kubelet_api.filter(|text| kubelet.contains(text)).map(|_| "tls: internal error");
                let annotations =
                    json!({ "muster/kubelet-errors": json!({ "cp1": error, "cp2": "refused" }).to_string() });
                let metadata = json!({ "name": "probe", "uid": self.probe_uid, "annotations": annotations });
                let pod = json!({ "metadata": metadata, "status": status });
                Some(json!({ "items": Vec::from_iter((self.probe_uid > 0).then_some(pod)) }))
            }
            ("GET", _) if path.starts_with("/api/v1/pods?resourceVersion=0") => {
                let pod = |unready: &std::ops::Range<Instant>| {
                    let ready = json!({ "type": "Ready", "status": if unready.contains(&Instant::now()) { "False" } else { "True" } });
                    json!({ "spec": { "containers": [{ "readinessProbe": {} }] }, "status": { "conditions": [ready] } })
                };
                Some(json!({ "items": Vec::from_iter(self.pod_unready.iter().map(pod)) }))
            }
            ("DELETE", "probe") => {
                self.probe_uid += 1;
                Some(json!({}))
            }
            ("GET", _) if name.starts_with("pods?") => {
                let pod = |image| json!({ "spec": { "nodeName": "n1", "containers": [{ "image": image }] } });
                Some(json!({ "items": self.running.values().map(pod).collect::<Vec<_>>() }))
            }
            (_, "n1") => {
                self.has_socket |= method == "PATCH";
                let (version, socket) = (self.kubelet.as_deref().unwrap_or(OLD), self.has_socket.then_some("socket"));
                Some(json!({
                    "metadata": { "annotations": { kubeadm::CRI_SOCKET_ANNOTATION: socket } },
                    "status": {
                        "nodeInfo": { "kubeletVersion": version },
                        "conditions": [{ "type": "Ready", "status": "True" }],
                    },
                }))
            }
            ("DELETE", _) => self.bindings.remove(name).then(|| json!({})),
            _ => self.bindings.contains(name).then(|| json!({})),
        }
    }

    /// Simulates `apt-get install`, which clears a package's hold.
    fn apt_get(&mut self, words: &[&str]) {
        for name in words.iter().filter_map(|word| word.strip_suffix("=1.34.3-1.1")) {
            if words.contains(&"--download-only") {
                self.write(&format!("/var/lib/muster-upgrade/packages/{name}_1.34.3-1.1_amd64.deb"), name);
            } else if !words.contains(&"--simulate") {
                assert!(self.kubelet.is_some() || self.stock.is_some(), "apt may take minutes");
                self.write(&format!("/usr/bin/{name}"), NEW);
                self.write(&format!("/packages/{name}"), NEW);
                self.held.remove(name);
            }
        }
    }

    fn run(&mut self, program: &str, words: &[&str], line: &str) -> Result<String, String> {
        let version = self.file(&self.find(program).unwrap_or_default());
        if let Some(answer) =
            self.run_on_stock_machine(program, &version, words).or_else(|| self.run_on_kubespray(program, words))
        {
            return answer;
        }
        match (program.rsplit('/').next().unwrap(), words) {
            ("kubeadm" | "kubelet" | "kubectl", _) if version.is_empty() => return Err("no such program".to_owned()),
            ("kubeadm", _) => return self.kubeadm(&version, words),
            ("kubelet", _) | ("kubectl", ["version", ..]) => return Ok(format!("Version: {version}")),
            ("kubectl", _) => panic!("an upgrade must not need kubectl: {line}"),
            ("systemctl", ["stop" | "restart", ..]) if self.deaf == Some(Deaf::Systemd) => {}
            ("systemctl", ["stop", ..]) => self.kubelet = None,
            ("systemctl", ["restart", "kubelet"]) => self.kubelet_starts += 1,
            ("sh", [.., value, path]) => self.write(path, if self.deaf == Some(Deaf::Kernel) { "0" } else { value }),
            ("env", [.., "--show", _]) => {
                return Ok(format!("fix:all {} ii", if self.deaf == Some(Deaf::Apt) { 1 } else { 2 }));
            }
            ("env", [.., "--compare-versions", _, _, _]) => return Err(String::new()),
            ("systemctl", ["is-active", ..]) => return self.kubelet.clone().ok_or_else(String::new),
            ("systemctl", ["start", ..]) => self.start_kubelet(),
            ("systemctl", ["show", ..]) => {
                return Ok(self
                    .kubelet_failed_at
                    .map_or(0, |at| at.elapsed().as_secs() / BACKOFF.as_secs())
                    .to_string());
            }
            ("journalctl", ["-u", "kubelet", ..]) if self.kubelet_failed_at.is_some() => {
                return Ok(
                    r#"E0101 00:00:00.000001 1 run.go:72] "command failed" err="invalid configuration""#.to_owned()
                );
            }
            ("curl", [.., "--head", _]) => return Ok("HTTP/1.1 200 OK\nContent-Length: 104857600".to_owned()),
            ("curl", [.., to, _, "http://files/key"]) => self.write(to, SIGNING_KEY),
            ("curl", [.., to, _, url]) => self.write(to, url.rsplit('/').next().unwrap()),
            ("ctr", [_, _, _, "leases", ..]) => {}
            ("ctr", [.., archive]) => {
                let image = format!("r/{}", self.file(archive));
                self.foreign_images.remove(&image);
                self.images.insert(image);
            }
            ("dpkg-query", _) => return Ok("1".to_owned()),
            ("dpkg-deb", [_, file, to]) => self.write(&format!("{to}/usr/bin/{}", self.file(file)), NEW),
            ("env", [.., "madison", _]) => {
                return Ok("a | 1.34.30-1.1 | b\na | 1.34.3-1.1 | b\na | 1.34.2-1.1 | b".to_owned());
            }
            ("timedatectl", _) => return Ok("no".to_owned()),
            ("apt-mark", ["showhold"]) => return Ok(self.held.iter().map(|name| format!("{name}\n")).collect()),
            ("apt-mark", [_, names @ ..]) => self.held.extend(names.iter().map(|name| (*name).to_owned())),
            ("env", _) => self.apt_get(words),
            _ => {}
        }
        Ok(String::new())
    }
}

pub(super) struct Scripted(pub(super) Mutex<World>);

impl Scripted {
    pub(super) fn world(&self) -> MutexGuard<'_, World> {
        self.0.lock().unwrap()
    }

    fn alive(&self) -> io::Result<MutexGuard<'_, World>> {
        let mut world = self.world();
        world.live().map(|()| world)
    }
}

#[async_trait]
impl Host for Scripted {
    fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        self.world().files.get(path).map(|text| text.clone().into_bytes()).ok_or_else(|| io::ErrorKind::NotFound.into())
    }
    fn exists(&self, path: &str) -> bool {
        let world = self.world();
        world.files.contains_key(path) || world.links.contains_key(path)
    }
    fn link_target(&self, path: &str) -> Option<String> {
        self.world().links.get(path).cloned()
    }
    fn write_link(&self, path: &str, target: &str) -> io::Result<()> {
        let mut world = self.alive()?;
        world.files.remove(path);
        world.links.insert(path.to_owned(), target.to_owned());
        Ok(())
    }
    fn exchange(&self, link: &str, directory: &str) -> io::Result<()> {
        let mut world = self.alive()?;
        let target = world.links.remove(link).unwrap();
        world.links.insert(directory.to_owned(), target);
        Ok(())
    }
    async fn running_containers(&self, _: &str) -> io::Result<Vec<Container>> {
        let ids = self.world().container_ids().ok_or(io::ErrorKind::Unsupported)?;
        Ok(ids.map(|id| Container { id, pod: String::new(), name: String::new(), created_ms: 0 }).into())
    }
    fn is_nonempty_dir(&self, _: &str) -> bool {
        false
    }
    fn files(&self, _: &str) -> io::Result<Vec<String>> {
        Ok(Vec::new())
    }
    fn entries(&self, dir: &str) -> io::Result<Vec<Entry>> {
        self.world().crash_containers();
        let kind = |path: &str| if path.contains('/') { EntryKind::Directory } else { EntryKind::File };
        let entry = |path: &str| Entry { name: path.split('/').next().unwrap().to_owned(), kind: kind(path) };
        Ok(self.world().files.keys().filter_map(|path| path.strip_prefix(dir)?.strip_prefix('/')).map(entry).collect())
    }
    fn size(&self, path: &str) -> u64 {
        if self.exists(path) { self.world().download_bytes } else { 0 }
    }
    fn volume(&self, _: &str) -> Volume {
        let used = self.size(PARTIAL);
        let free_and_total_bytes = self.world().disk_bytes.map(|total| (total.saturating_sub(used), total));
        Volume { free_and_total_bytes, ..Volume::default() }
    }
    async fn answers(&self, path: &str) -> bool {
        let world = self.world();
        match &world.stock {
            _ if path.contains("kubelet") => world.kubelet.is_some(),
            Some(stock) => stock.socket == Some(path),
            None => true,
        }
    }
    fn write_atomic(&self, path: &str, _: u32, content: &[u8]) -> io::Result<()> {
        let mut world = self.alive()?;
        world.links.remove(path);
        world.write(path, &String::from_utf8_lossy(content));
        world.notice(path);
        Ok(())
    }
    fn sync_dirs(&self, _: &[&str]) -> io::Result<()> {
        let mut world = self.world();
        if world.changes_until_crash != Some(0) {
            world.stock.iter_mut().for_each(|stock| stock.unflushed.clear());
        } else if world.stock.is_some() {
            return Err(io::Error::other("dead"));
        }
        Ok(())
    }
    fn remove(&self, path: &str) -> io::Result<()> {
        let mut world = self.alive()?;
        world.links.remove(path);
        world.files.remove(path);
        world.notice(path);
        Ok(())
    }
    fn pod_processes(&self, programs: &[&'static str]) -> Vec<PodProcess> {
        let running = programs.iter().filter(|program| self.world().running.contains_key(**program));
        let pid = |program: &&'static str| {
            let world = self.world();
            let restarts = world.restarts_in_place.as_ref().and_then(|all| all.get(program)).unwrap_or(&0)
                + world.stops.get(program).unwrap_or(&0);
            world.running[program].bytes().zip(1_i32..).map(|(byte, at)| i32::from(byte) * at).sum::<i32>() + restarts
        };
        running.map(|program| PodProcess { program, pid: pid(program), started_ms: 0 }).collect()
    }
    fn process_words(&self, pid: i32, name: &str) -> Option<Zeroizing<Vec<String>>> {
        if let Some(words) = self.world().kubespray_process(pid, name) {
            return Some(Zeroizing::new(words));
        }
        let pod = PODS.into_iter().find(|pod| pod.process(self).is_some_and(|it| it.pid == pid))?;
        let world = self.world();
        let manifest: Value = serde_json::from_str(&world.file(&pod.manifest())).unwrap_or_default();
        let words = api::items(&manifest["spec"]["containers"][0]["command"]).iter().map(api::text);
        let is_loaded = |word: &String| world.deaf != Some(Deaf::Manifests) || !word.starts_with("--");
        Some(Zeroizing::new(words.filter(is_loaded).collect()))
    }
    fn command_line(&self, program: &str) -> Option<String> {
        let pid = self.process_id(program)?;
        Some(self.world().kubespray_process(pid, "cmdline")?.join(" "))
    }
    fn process_id(&self, program: &str) -> Option<i32> {
        let world = self.world();
        (program == "kubelet" && world.kubelet.is_some()).then_some(world.kubelet_starts)
    }
    /// Simulates a signal. The API server has open watches, so it survives SIGTERM.
    fn end_pod_process(&self, process: &PodProcess, kill: bool) -> io::Result<()> {
        let mut world = self.alive()?;
        world.calls.push(format!("{} {}", if kill { "KILL" } else { "TERM" }, process.program));
        if world.deaf == Some(Deaf::Signals) {
            return Ok(());
        } else if world.kubelet.is_some() {
            let restarts = world.restarts_in_place.as_mut().expect("the kubelet would start it again");
            *restarts.entry(process.program).or_default() += 1;
        } else if kill || process.program != "kube-apiserver" {
            world.running.remove(process.program);
            *world.stops.entry(process.program).or_default() += 1;
        }
        Ok(())
    }
    fn has_program(&self, program: &str) -> bool {
        self.program_path(program).is_some()
    }
    fn program_path(&self, program: &str) -> Option<String> {
        let world = self.world();
        world.find(program).or((program != "kubectl" && world.stock.is_none()).then(|| format!("/usr/bin/{program}")))
    }
    async fn image_pin(&self, _: &str, image: &str) -> io::Result<ImagePin> {
        let world = self.world();
        let is_pinned = world.stock.as_ref().is_some_and(|stock| stock.pinned.contains(image));
        Ok(ImagePin { id: if world.images.contains(image) { format!("id-{image}") } else { String::new() }, is_pinned })
    }
    async fn remove_image(&self, _: &str, image: &str) -> io::Result<()> {
        let mut world = self.alive()?;
        world.images.remove(image);
        world.stock.iter_mut().for_each(|stock| stock.damaged.retain(|it| it != image));
        Ok(())
    }
    async fn image_state(&self, _: &str, image: &str) -> io::Result<ImageState> {
        Ok(match self.world() {
            world if world.stock.as_ref().is_some_and(|stock| stock.socket.is_none()) => {
                return Err(io::ErrorKind::ConnectionRefused.into());
            }
            world if world.foreign_images.contains(image) => ImageState::WrongArchitecture("s390x".to_owned()),
            world if world.images.contains(image) => ImageState::Present,
            _ => ImageState::Absent,
        })
    }
    async fn pull_image(&self, _: &str, image: &str) -> io::Result<()> {
        let mut world = self.alive()?;
        world.calls.push(format!("PULL {image}"));
        if let Some((_, error_text)) = world.refusal.filter(|(part, _)| format!("PULL {image}").contains(part)) {
            return Err(io::Error::other(error_text));
        }
        if world.deaf != Some(Deaf::Runtime) {
            world.images.insert(image.to_owned());
        }
        Ok(())
    }
    fn port_in_use(&self, _: u16) -> bool {
        false
    }
    fn written_ms(&self, path: &str) -> u64 {
        self.world().written_ms.get(path).copied().unwrap_or_default()
    }
    fn unix_ms(&self) -> u64 {
        self.world().unix_ms()
    }
    async fn run(&self, call: Call, on_line: OnLine<'_>) -> io::Result<Output> {
        if call.arguments.last().is_some_and(|url| url.ends_with("endless")) {
            self.world().write(PARTIAL, "");
            for _ in 0..1000 {
                self.world().download_bytes += 16 << 20;
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        }
        let slow = self.world().slow;
        if let Some((part, duration)) = slow
            && call.arguments.iter().any(|word| word.contains(part))
            && call.stop.run_until_cancelled(tokio::time::sleep(duration)).await.is_none()
        {
            return Ok(Output { exit: Exit::Stopped, stdout: Vec::new(), lines: Vec::new() });
        }
        let mut world = self.alive()?;
        let words: Vec<&str> = call.arguments.iter().map(String::as_str).collect();
        let line = format!("{} {}", call.program, words.join(" "));
        world.calls.push(line.clone());
        // A crash after a read-only command is equivalent to one before it.
        if ["version", "NRestarts", "--help", "madison", "dpkg-query"].iter().any(|word| line.contains(word)) {
            world.changes_until_crash = world.changes_until_crash.map(|left| left + 1);
        }
        let refusal = world.refusal.filter(|(part, _)| line.contains(part));
        let answer = refusal
            .map_or_else(|| world.run(call.program, &words, &line), |(_, error_text)| Err(error_text.to_owned()));
        let exit = Exit::Code(Some(i32::from(answer.is_err())));
        let lines: Vec<String> = answer.unwrap_or_else(|error_text| error_text).lines().map(str::to_owned).collect();
        lines.iter().for_each(|line| on_line(line));
        Ok(Output { exit, stdout: lines.clone(), lines })
    }
    async fn end_orphans(&self) {}
}

#[async_trait]
impl ClusterHost for Scripted {
    async fn kubelet_configuration(&self, _: &KubeletListener) -> Result<Response, String> {
        let world = self.world();
        let settings = match &world.kubespray {
            Some(kubespray) => kubespray.settings.clone(),
            None if world.deaf == Some(Deaf::Kubelet) => json!({}),
            None => parse(&world.file(SETTINGS)),
        };
        Ok(Response { status: 200, body: json!({ "kubeletconfig": settings }).to_string().into() })
    }
    async fn compact_etcd(&self, compaction: crate::clients::etcd::Compaction) -> Result<(), EtcdError> {
        self.world().calls.push(format!("ETCD {compaction:?}"));
        Ok(())
    }
    async fn defragment_etcd(&self) -> Result<(), EtcdError> {
        let mut world = self.world();
        world.calls.push("ETCD defragment".to_owned());
        if world.deaf != Some(Deaf::Etcd) {
            let own = &mut world.etcd_databases[0];
            own.db_bytes = own.used_bytes;
        }
        Ok(())
    }
    async fn disarm_etcd_no_space(&self) -> Result<(), EtcdError> {
        let mut world = self.world();
        world.calls.push("ETCD disarm".to_owned());
        world.etcd_databases.iter_mut().for_each(|status| status.alarms.clear());
        Ok(())
    }
    async fn silent_etcd_members(&self) -> Result<Vec<String>, EtcdError> {
        Ok(self.world().silent_members.clone())
    }
    async fn etcd_report(&self) -> Result<EtcdReport, EtcdError> {
        let member = |version: &&str| {
            let status = MemberStatus { version: (*version).to_owned(), ..MemberStatus::default() };
            MemberReport { status: Some(status), ..MemberReport::default() }
        };
        let world = self.world();
        if let Some(report) = world.kubespray_etcd() {
            return Ok(report);
        }
        let mut members: Vec<MemberReport> = world.etcd_versions.iter().map(member).collect();
        let databases = world.etcd_databases.iter().cloned();
        members.extend(databases.map(|status| MemberReport { status: Some(status), ..MemberReport::default() }));
        if members.is_empty() {
            let image = world.running.get("etcd").filter(|_| world.deaf != Some(Deaf::Manifests));
            members.push(member(&image.map_or("3.5.21", |image| name_and_tag(image).1)));
        }
        Ok(EtcdReport { has_quorum: true, members })
    }
    async fn api_request(&self, kubeconfig: &str, request: &Request) -> Result<Response, Failure> {
        let refused = || Failure::untouched(Cause::ApiServerUnreachable, "refused");
        let mut world = self.alive().map_err(|_| refused())?;
        if request.method == "GET" {
            world.changes_until_crash = world.changes_until_crash.map(|left| left + 1);
        }
        if world.dead_endpoint.is_some_and(|endpoint| world.file(kubeconfig).contains(endpoint)) {
            return Err(refused());
        }
        // The kubelet's requests reach another control plane.
        if !kubeconfig.ends_with("/kubelet.conf") && !world.running.contains_key("kube-apiserver") {
            return Err(refused());
        }
        let (status, body) = world.api(request).map_or((404, json!({ "reason": "NotFound" })), |body| (200, body));
        Ok(Response { status, body: body.to_string().into() })
    }
    async fn etcd_members(&self, is_linearizable: bool) -> Result<EtcdMembers, EtcdError> {
        if is_linearizable && self.world().lacks_quorum {
            return Err(EtcdError::Unreachable("no leader".to_owned()));
        }
        let members = EtcdMembers { members: Vec::new(), self_id: self.world().member_id() };
        self.world().running.get("etcd").map(|_| members).ok_or_else(|| EtcdError::Unreachable("refused".to_owned()))
    }
}
