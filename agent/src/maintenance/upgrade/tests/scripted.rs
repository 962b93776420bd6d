//! An in-memory machine that simulates kubeadm, the kubelet and apt for the upgrade jobs. A binary
//! is a file that contains its version.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Mutex, MutexGuard};

use async_trait::async_trait;
use serde_json::{Value, json};

use crate::api::{self, Request, Response};
use crate::etcd::EtcdError;
use crate::host::{Call, Entry, EntryKind, Exit, Host, ImageState, OnLine, Output, PodProcess, Volume};
use crate::kubeadm::Cause;
use crate::kubeadm::control_plane::PODS;
use crate::maintenance::upgrade::binaries::PARTIAL;
use crate::maintenance::upgrade::render::CONFIG;
use crate::report::{EtcdMembers, Failure};

pub(super) const OLD: &str = "v1.33.4";
pub(super) const NEW: &str = "v1.34.3";
pub(super) const SETTINGS: &str = "/var/lib/kubelet/config.yaml";
pub(super) const TMP: &str = "/etc/kubernetes/tmp";
const INSTANCE: &str = "/var/lib/kubelet/instance-config.yaml";
const PHASES: &str = "```\npreflight x\ncontrol-plane x\nkubelet-config x\naddon x\n```";

pub(super) fn mk_manifest(name: &str, version: &str) -> String {
    let tag = if name == "etcd" { if version == OLD { "3.5.21-0" } else { "3.6.5-0" } } else { version };
    let annotations = json!({ "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint": "192.0.2.11:6443" });
    let containers = json!([{ "name": name, "image": format!("r/{name}:{tag}") }]);
    json!({ "metadata": { "annotations": annotations }, "spec": { "containers": containers } }).to_string()
}

#[derive(Default)]
pub(super) struct World {
    pub(super) files: BTreeMap<String, String>,
    /// The recorded commands and signals.
    pub(super) calls: Vec<String>,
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
    /// A command-line substring that makes commands fail, and the error line they print.
    pub(super) refusal: Option<(&'static str, &'static str)>,
    pub(super) silent_members: Vec<String>,
    /// Whether to simulate kubeadm before 1.32, which has no `upgrade apply` phases and no add-on
    /// phase.
    pub(super) is_before_1_32: bool,
    /// The number of changes left until a simulated agent crash.
    pub(super) changes_until_crash: Option<usize>,
    /// The disk size. Only downloads use space.
    pub(super) disk_bytes: Option<u64>,
    /// The size of the download, which grows while curl fetches a URL that ends in `endless`.
    pub(super) download_bytes: u64,
}

impl World {
    pub(super) fn file(&self, path: &str) -> String {
        self.files.get(path).cloned().unwrap_or_default()
    }

    pub(super) fn write(&mut self, path: &str, content: &str) {
        self.files.insert(path.to_owned(), content.to_owned());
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
        let version = self.file("/usr/bin/kubelet");
        let settings = self.file(SETTINGS);
        let starts = !version.is_empty() && !settings.is_empty() && self.broken != version && self.broken != settings;
        self.kubelet = self.kubelet.take().or(starts.then_some(version));
        for pod in PODS {
            let manifest = self.file(&pod.manifest());
            if let Some(image) = manifest
                .split('"')
                .find(|word| word.starts_with("r/"))
                .filter(|image| self.kubelet.is_some() && (self.broken.is_empty() || !image.starts_with(&self.broken)))
            {
                self.running.entry(pod.name).or_insert_with(|| image.to_owned());
            }
        }
    }

    fn kubeadm(&mut self, version: &str, words: &[&str]) -> Result<String, String> {
        match words {
            ["version", ..] => return Ok(version.to_owned()),
            ["config", "images", ..] => {
                return Ok(["pause:3", "kube-proxy:1", "coredns:1", "etcd:3.6.5-0"]
                    .map(|it| format!("r/{it}\n"))
                    .concat());
            }
            ["init", "phase", ..] => {
                assert!(self.file(CONFIG).contains(NEW) && words.contains(&"--dry-run"));
                for pod in PODS.into_iter().filter(|pod| (pod.name == "etcd") == (words[2] == "etcd")) {
                    let path = format!("{TMP}/kubeadm-init-dryrun{}/{}.yaml", self.calls.len(), pod.name);
                    self.write(&path, &mk_manifest(pod.name, version));
                }
            }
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
                self.write(SETTINGS, &format!("{version} {}", words.iter().any(|it| it.starts_with("--patches="))));
            }
            _ => {}
        }
        Ok(String::new())
    }

    /// Serves an API request; `None` for an object that does not exist.
    fn api(&mut self, Request { method, path, .. }: &Request) -> Option<Value> {
        let name = path.rsplit('/').next().unwrap();
        match (method.as_str(), name) {
            ("GET", "readyz") => Some(json!("ok")),
            ("GET", "kube-proxy") => self.has_proxy.then(|| json!({})),
            ("GET", "kubeadm-config") => {
                let config = format!("apiVersion: a\nkubernetesVersion: {}", self.cluster_version);
                Some(json!({ "data": { "ClusterConfiguration": config } }))
            }
            ("GET", _) if name.starts_with("pods?") => {
                let pod = |image| json!({ "spec": { "nodeName": "n1", "containers": [{ "image": image }] } });
                Some(json!({ "items": self.running.values().map(pod).collect::<Vec<_>>() }))
            }
            (_, "n1") => {
                self.has_socket |= method == "PATCH";
                let (version, socket) = (self.kubelet.as_deref().unwrap_or(OLD), self.has_socket.then_some("socket"));
                Some(json!({
                    "metadata": { "annotations": { crate::kubeadm::CRI_SOCKET_ANNOTATION: socket } },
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
                assert!(self.kubelet.is_some(), "apt may take minutes");
                self.write(&format!("/usr/bin/{name}"), NEW);
                self.write(&format!("/packages/{name}"), NEW);
                self.held.remove(name);
            }
        }
    }

    fn run(&mut self, program: &str, words: &[&str], line: &str) -> Result<String, String> {
        let version =
            self.file(&if program.starts_with('/') { program.to_owned() } else { format!("/usr/bin/{program}") });
        match (program.rsplit('/').next().unwrap(), words) {
            ("kubeadm" | "kubelet" | "kubectl", _) if version.is_empty() => return Err("no such program".to_owned()),
            ("kubeadm", _) => return self.kubeadm(&version, words),
            ("kubelet", _) | ("kubectl", ["version", ..]) => return Ok(format!("Version: {version}")),
            ("kubectl", _) => panic!("an upgrade must not need kubectl: {line}"),
            ("systemctl", ["stop", ..]) => self.kubelet = None,
            ("systemctl", ["is-active", ..]) => return self.kubelet.clone().ok_or_else(String::new),
            ("systemctl", ["start", ..]) => self.start_kubelet(),
            ("curl", [.., to, _, url]) => self.write(to, url.rsplit('/').next().unwrap()),
            ("ctr", [.., archive]) => {
                let image = format!("r/{}", self.file(archive));
                self.foreign_images.remove(&image);
                self.images.insert(image);
            }
            ("dpkg-query", _) => return Ok("1".to_owned()),
            ("dpkg-deb", [_, file, to]) => self.write(&format!("{to}/usr/bin/{}", self.file(file)), NEW),
            ("apt-cache", _) => return Ok("a | 1.34.30-1.1 | b\na | 1.34.3-1.1 | b\na | 1.34.2-1.1 | b".to_owned()),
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
        self.world().files.contains_key(path)
    }
    fn is_nonempty_dir(&self, _: &str) -> bool {
        false
    }
    fn files(&self, _: &str) -> io::Result<Vec<String>> {
        Ok(Vec::new())
    }
    fn entries(&self, dir: &str) -> io::Result<Vec<Entry>> {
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
        !path.contains("kubelet") || self.world().kubelet.is_some()
    }
    fn write_atomic(&self, path: &str, _: u32, content: &[u8]) -> io::Result<()> {
        self.alive().map(|mut world| world.write(path, &String::from_utf8_lossy(content)))
    }
    fn sync_dirs(&self, _: &[&str]) -> io::Result<()> {
        Ok(())
    }
    fn remove(&self, path: &str) -> io::Result<()> {
        self.alive().map(|mut world| drop(world.files.remove(path)))
    }
    fn pod_processes(&self, programs: &[&'static str]) -> Vec<PodProcess> {
        let running = programs.iter().filter(|program| self.world().running.contains_key(**program));
        let pid = |program| self.world().running[program].bytes().map(i32::from).sum();
        running.map(|program| PodProcess { program, pid: pid(program), started_ms: 0 }).collect()
    }
    /// Simulates a signal. The API server has open watches, so it survives SIGTERM.
    fn end_pod_process(&self, process: &PodProcess, kill: bool) -> io::Result<()> {
        let mut world = self.alive()?;
        assert_eq!(world.kubelet, None, "the kubelet would start it again");
        world.calls.push(format!("{} {}", if kill { "KILL" } else { "TERM" }, process.program));
        if kill || process.program != "kube-apiserver" {
            world.running.remove(process.program);
        }
        Ok(())
    }
    fn has_program(&self, program: &str) -> bool {
        program != "kubectl" || self.exists("/usr/bin/kubectl")
    }
    async fn image_state(&self, _: &str, image: &str) -> io::Result<ImageState> {
        Ok(match self.world() {
            world if world.foreign_images.contains(image) => ImageState::WrongArchitecture("s390x".to_owned()),
            world if world.images.contains(image) => ImageState::Present,
            _ => ImageState::Absent,
        })
    }
    async fn pull_image(&self, _: &str, image: &str) -> io::Result<()> {
        let mut world = self.alive()?;
        world.calls.push(format!("PULL {image}"));
        world.images.insert(image.to_owned());
        Ok(())
    }
    async fn silent_etcd_members(&self) -> Result<Vec<String>, EtcdError> {
        Ok(self.world().silent_members.clone())
    }
    fn port_in_use(&self, _: u16) -> bool {
        false
    }
    fn unix_ms(&self) -> u64 {
        1_000_000
    }
    async fn run(&self, call: Call, _: OnLine<'_>) -> io::Result<Output> {
        if call.arguments.last().is_some_and(|url| url.ends_with("endless")) {
            self.world().write(PARTIAL, "");
            for _ in 0..1000 {
                self.world().download_bytes += 16 << 20;
                tokio::time::sleep(std::time::Duration::from_secs(1)).await;
            }
        }
        let mut world = self.alive()?;
        let words: Vec<&str> = call.arguments.iter().map(String::as_str).collect();
        let line = format!("{} {}", call.program, words.join(" "));
        world.calls.push(line.clone());
        // A crash after a read-only command is equivalent to one before it.
        if ["version", "--help", "madison", "dpkg-query"].iter().any(|word| line.contains(word)) {
            world.changes_until_crash = world.changes_until_crash.map(|left| left + 1);
        }
        let refusal = world.refusal.filter(|(part, _)| line.contains(part));
        let answer = refusal
            .map_or_else(|| world.run(call.program, &words, &line), |(_, error_text)| Err(error_text.to_owned()));
        let exit = Exit::Code(Some(i32::from(answer.is_err())));
        let lines: Vec<String> = answer.unwrap_or_else(|error_text| error_text).lines().map(str::to_owned).collect();
        Ok(Output { exit, stdout: lines.clone(), lines })
    }
    async fn api_request(&self, kubeconfig: &str, request: &Request) -> Result<Response, Failure> {
        let refused = || Failure::untouched(Cause::ApiServerUnreachable, "refused");
        let mut world = self.alive().map_err(|_| refused())?;
        if request.method == "GET" {
            world.changes_until_crash = world.changes_until_crash.map(|left| left + 1);
        }
        // The kubelet's requests reach another control plane.
        if kubeconfig != api::KUBELET && !world.running.contains_key("kube-apiserver") {
            return Err(refused());
        }
        let (status, body) = world.api(request).map_or((404, json!({ "reason": "NotFound" })), |body| (200, body));
        Ok(Response { status, body: body.to_string().into() })
    }
    async fn end_orphans(&self) {}
    async fn etcd_members(&self, _: bool) -> Result<EtcdMembers, EtcdError> {
        let members = EtcdMembers { members: Vec::new(), self_id: String::new() };
        self.world().running.get("etcd").map(|_| members).ok_or_else(|| EtcdError::Unreachable("refused".to_owned()))
    }
}
