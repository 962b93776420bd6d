//! Verifies that this machine can run a snapshot, and stages its data. Changes nothing that runs.

use std::net::{IpAddr, SocketAddr};

use muster_model::Cause;
use muster_model::configuration::{APPLIED_PATH, NodeConfiguration};
use muster_model::release::VersionNumbers;
use muster_model::restore::{CLUSTER_CONFIGURATION, DATABASE};
use serde_json::{Value, json};

use super::config::Config;
use super::etcdutl::Member;
use super::{BEGUN, CONFIG, EtcdDirectories, PLAN, Plan, ROOT, Restore, SNAPSHOT, discard_other_restores, manifests};
use crate::clients::api;
use crate::host::ImageState;
use crate::host::commands::first_line;
use crate::host::content::read_text;
use crate::host::static_pods::{API, ETCD, PODS, Pod};
use crate::jobs::ca_rotation::files::DesiredPki;
use crate::jobs::configuration::manifest::{self, is_within};
use crate::jobs::configuration::{managed_files, render};
use crate::jobs::etcd_backup::Downloaded;
use crate::jobs::kubeadm::certificates::PKI;
use crate::jobs::kubeadm::existing_node::{CA_FILE, have_common_pin, pins, pins_of_pem};
use crate::jobs::kubeadm::membership::ETCD_DIR;
use crate::jobs::{failed, write_failure};
use crate::report::{Failure, JobResult};

/// The keys with which kubeadm issues the node's certificates, and the API server signs tokens.
const KEYS: [&str; 4] = ["ca.key", "front-proxy-ca.key", "etcd/ca.key", "sa.key"];
/// The free space that etcd needs in addition to its database: it preallocates 64 MB for each
/// write-ahead log file.
const SPARE_BYTES: u64 = 256 << 20;
/// The number of minor versions by which the kubelet may be older than the API server.
const KUBELET_SKEW_MAX: u32 = 3;
const PEER_PORT: u16 = 2380;

fn refusal(message: impl Into<String>) -> JobResult {
    failed(Cause::InvalidConfiguration, message)
}

impl Restore<'_> {
    /// Returns the plan of this restore. Unless the snapshot is already staged, awaits `download` and
    /// stages it.
    pub(super) async fn prepare(
        &self,
        download: impl Future<Output = Result<Downloaded, Failure>>,
    ) -> Result<Plan, JobResult> {
        let (path, has_begun) = (self.path(PLAN), self.host.exists(&self.path(BEGUN)));
        let is_staged = |plan: &Plan| {
            plan.node_name == self.job.node_name
                && self.host.exists(&self.staged_member(&plan.etcd))
                && self.host.exists(&self.path(SNAPSHOT))
        };
        match serde_json::from_str(&read_text(self.host, &path)) {
            // Once the data is installed, it may have served writes, and must not be staged again.
            Ok(plan) if has_begun || is_staged(&plan) => return Ok(plan),
            _ if has_begun => return Err(refusal(format!("{path} is missing or invalid: start a new restore"))),
            _ => {}
        }
        self.host.make_private_dir(ROOT).and_then(|()| self.host.remove(&path)).map_err(write_failure(&path))?;
        let staged = async {
            self.check_machine()?;
            self.phase("download");
            let snapshot = download.await.map_err(JobResult::Failed)?;
            Box::pin(self.stage(snapshot)).await
        }
        .await;
        if staged.is_err() {
            self.remove_all(&self.path(SNAPSHOT))?;
        }
        if self.job.stop.is_cancelled() { Err(JobResult::Stopped) } else { staged }
    }

    async fn stage(&self, snapshot: Downloaded) -> Result<Plan, JobResult> {
        self.phase("check");
        let Downloaded { info, mut files, etcd_version, revision, directory } = snapshot;
        if revision >= self.target.revision {
            let target = self.target.revision;
            return Err(refusal(format!(
                "the snapshot is at revision {revision}, so the restore cannot advance to {target}"
            )));
        }
        if !self.is_own_ca(&pins_of_pem(read_text(self.host, &self.unpacked(CA_FILE)).as_bytes())) {
            return Err(refusal("the snapshot is from another cluster: its CA differs from this cluster's"));
        }
        let applied = self.complete_files(&mut files)?;
        let config = self.config(&info.kubernetes_version, applied.as_ref())?;
        self.check_versions(&api::text(&config.cluster["kubernetesVersion"])).await?;
        let peer_url = self.adapt_manifests(&config, info.address.parse().ok())?;
        self.write(&self.path(CONFIG), config.to_yaml().as_bytes())?;
        // This also validates the configuration.
        let defaults = self.run("kubeadm", &["config", "images", "list", "--config", &self.path(CONFIG)]).await?;
        let default = |name: &str| defaults.iter().find(|image| image.contains(&format!("/{name}:"))).cloned();
        let image = render::image(&self.manifest_text(ETCD), ETCD).or_else(|| default(ETCD.name));
        let image = image.filter(|_| config.cluster["etcd"]["external"].is_null());
        let image = image.ok_or_else(|| refusal("the snapshot is of an external etcd: restore a later snapshot"))?;
        let runs = render::version(Some(image.clone()));
        check_etcd_version(&image, runs, [&etcd_version, &info.etcd_version])?;
        let configured = config.cluster["etcd"]["local"]["dataDir"].as_str().unwrap_or(ETCD_DIR).trim_end_matches('/');
        let etcd = EtcdDirectories::of(&self.manifest(ETCD));
        let etcd = etcd.unwrap_or_else(|| EtcdDirectories { data: configured.to_owned(), wal: None });
        let staging = self.staging(&etcd);
        self.remove_all(&staging)?;
        discard_other_restores(self.host, &self.name(), &etcd.data).map_err(write_failure(&etcd.data))?;
        let database = std::fs::metadata(directory.join(DATABASE)).map_err(write_failure(DATABASE))?;
        self.check_space(&etcd.data, database.len())?;

        let images = PODS.into_iter().flat_map(|pod| match manifest::images(&self.manifest(pod)) {
            images if images.is_empty() => Vec::from_iter(default(pod.name)),
            images => images,
        });
        Box::pin(self.pull(&images.collect::<Vec<_>>(), default("pause"))).await?;
        self.phase("etcdutl");
        self.host.make_private_dir(&etcd.data).map_err(write_failure(&etcd.data))?;
        let member = Member { image: &image, peer_url: &peer_url, staging: &staging };
        if let Err(outcome) = Box::pin(self.restore_database(&member, runs)).await {
            self.remove_all(&staging)?;
            return Err(outcome);
        }
        self.remove_all(&self.path(&format!("{SNAPSHOT}/{DATABASE}")))?;
        let plan = Plan { node_name: self.job.node_name.clone(), etcd, files };
        self.write(&self.path(PLAN), json!(plan).to_string().as_bytes())?;
        Ok(plan)
    }

    /// Checks whether one of the public key hashes `pins` is of the CA that the server sent, or a retired one.
    fn is_own_ca(&self, pins: &[String]) -> bool {
        let own = self.job.payload.files.iter().find(|file| file.path == CA_FILE);
        own.is_some_and(|own| have_common_pin(&pins_of_pem(&own.content), pins))
            || DesiredPki::of(&self.job.payload).is_some_and(|pki| have_common_pin(&pki.update.retired, pins))
    }

    /// Fails if a required program is missing, or the machine has files of another cluster.
    fn check_machine(&self) -> Result<(), JobResult> {
        let programs = [
            ("kubeadm", Cause::KubeadmMissing),
            ("kubelet", Cause::KubeletMissing),
            ("systemctl", Cause::PreflightFailed),
        ];
        if let Some((program, cause)) = programs.into_iter().find(|(program, _)| !self.host.has_program(program)) {
            return Err(failed(cause, format!("{program} is not on this machine: install it")));
        }
        DesiredPki::of(&self.job.payload).map_or(Ok(()), |pki| pki.check_not_stale(self.host))?;
        let of_kubelet = api::certificates(self.host, api::KUBELET).map(|(cas, _)| pins(&cas)).unwrap_or_default();
        for (path, found) in
            [(CA_FILE, pins_of_pem(read_text(self.host, CA_FILE).as_bytes())), (api::KUBELET, of_kubelet)]
        {
            if !found.is_empty() && !self.is_own_ca(&found) {
                let message = format!(
                    "this machine belongs to another cluster: the CA in {path} differs. Restore on another machine"
                );
                return Err(failed(Cause::AlreadyJoined, message));
            }
        }
        Ok(())
    }

    /// Adds to the unpacked snapshot, and to its list of `files`, the server's copies of the keys and
    /// managed files that it lacks. Returns the applied configuration, which gets this node's name.
    fn complete_files(&self, files: &mut Vec<(String, u32)>) -> Result<Option<NodeConfiguration>, JobResult> {
        let path = self.unpacked(APPLIED_PATH);
        let applied = || serde_json::from_str::<NodeConfiguration>(&read_text(self.host, &path)).ok();
        let managed = applied().as_ref().map(managed_files);
        // The snapshot's own copies of rotated keys may be retired.
        if let Some(pki) = DesiredPki::of(&self.job.payload) {
            files.retain(|(path, _)| pki.key_files().all(|file| file.path != *path));
        }
        for file in &self.job.payload.files {
            let is_needed = is_within(&file.path, PKI) || managed.as_ref().is_none_or(|it| it.contains(&file.path));
            if is_needed && is_within(&file.path, "/etc/kubernetes") && !files.iter().any(|(it, _)| *it == file.path) {
                self.write(&self.unpacked(&file.path), &file.content)?;
                files.push((file.path.clone(), file.mode));
            }
        }
        if let Some(key) = KEYS.into_iter().find(|key| !self.host.exists(&self.unpacked(&format!("{PKI}/{key}")))) {
            let message =
                format!("neither the snapshot nor Muster has {PKI}/{key}: export the snapshot and restore it manually");
            return Err(failed(Cause::ExternalCa, message));
        }
        let Some(applied) = applied() else { return Ok(None) };
        let applied = NodeConfiguration { node_name: self.job.node_name.clone(), ..applied };
        self.write(&path, json!(applied).to_string().as_bytes())?;
        Ok(Some(applied))
    }

    /// Returns the kubeadm configuration for this node, at the snapshot's Kubernetes `version`.
    fn config(&self, version: &str, applied: Option<&NodeConfiguration>) -> Result<Config, JobResult> {
        let missing = || failed(Cause::PayloadUnreadable, "the server sent no valid kubeadm configuration");
        let mut config = Config::of_payload(&self.job.payload).ok_or_else(missing)?;
        let cluster =
            manifest::parse(&read_text(self.host, &self.path(&format!("{SNAPSHOT}/{CLUSTER_CONFIGURATION}"))));
        if cluster.is_object() {
            config.use_cluster(cluster);
        }
        if VersionNumbers::of(version).is_some() {
            // An image tag cannot contain `+`.
            config.cluster["kubernetesVersion"] = version.replace('_', "+").into();
        }
        if let Some(port) = manifest::flag(&self.manifest(API), "secure-port").and_then(|it| it.parse::<u16>().ok()) {
            json_patch::merge(&mut config.init, &json!({ "localAPIEndpoint": { "bindPort": port } }));
        }
        if let Some(applied) = applied {
            config.use_local_settings(applied);
        }
        // kubeadm fails if the directory is missing, and the snapshot holds no empty directories.
        if let Some(patches) = config.init["patches"]["directory"].as_str()
            && !self.host.exists(patches)
            && !self.host.exists(&self.unpacked(patches))
            && let Some(init) = config.init.as_object_mut()
        {
            init.remove("patches");
        }
        Ok(config)
    }

    /// Fails unless the installed kubeadm and kubelet support a control plane at `version`.
    async fn check_versions(&self, version: &str) -> Result<(), JobResult> {
        let invalid = || refusal(format!("the snapshot's Kubernetes version {version:?} is invalid"));
        let minor = VersionNumbers::of(version).ok_or_else(invalid)?.minor;
        for (program, arguments, supported) in [
            ("kubeadm", &["version", "-o", "short"][..], minor..=minor + 1),
            ("kubelet", &["--version"], minor.saturating_sub(KUBELET_SKEW_MAX)..=minor),
        ] {
            let printed = first_line(self.host, program, arguments).await;
            let installed = printed.rsplit(' ').next().filter(|it| !it.is_empty()).unwrap_or("of an unknown version");
            if !VersionNumbers::of(installed).is_some_and(|installed| supported.contains(&installed.minor)) {
                let message = format!(
                    "{program} {installed} cannot run the snapshot's Kubernetes {version}: install {program} {version} \
                     on this machine, or restore on another one"
                );
                return Err(failed(Cause::UnsupportedVersion, message));
            }
        }
        Ok(())
    }

    fn manifest_text(&self, pod: Pod) -> zeroize::Zeroizing<String> {
        read_text(self.host, &self.unpacked(&pod.manifest()))
    }

    /// Parses the snapshot's manifest of `pod`. Returns null if the snapshot has none.
    fn manifest(&self, pod: Pod) -> Value {
        manifest::parse(&self.manifest_text(pod))
    }

    /// Rewrites the unpacked manifests, which name the address `old`, for this node. Returns the peer
    /// URL of its etcd member.
    fn adapt_manifests(&self, config: &Config, old: Option<IpAddr>) -> Result<String, JobResult> {
        let unknown = || refusal("this node has no known address: set one for it in the cluster file");
        let address = config.address().ok_or_else(unknown)?;
        if let Some(old) = old.filter(|old| config.endpoint_address() == Some(*old) && !self.host.has_address(*old)) {
            return Err(refusal(format!(
                "the cluster's endpoint is {old}, the address of the old control plane: add that address to this machine"
            )));
        }
        let default = format!("https://{}", SocketAddr::new(address, PEER_PORT));
        let mut peer_url = default.clone();
        for pod in PODS.into_iter().filter(|pod| self.manifest(*pod).is_object()) {
            let mut text = manifests::with_address(&self.manifest_text(pod), old.unwrap_or(address), address);
            let parsed = manifest::parse(&text);
            self.check_pod(pod, &parsed)?;
            if pod == ETCD {
                manifest::flag(&parsed, "initial-advertise-peer-urls").unwrap_or(&default).clone_into(&mut peer_url);
                let old_member = manifest::flag(&parsed, "name").unwrap_or_default();
                text = manifests::with_single_member(&text, old_member, &self.job.node_name, &peer_url);
            }
            self.write(&self.unpacked(&pod.manifest()), text.as_bytes())?;
        }
        Ok(peer_url)
    }

    /// Fails if a static Pod listens on an address, or mounts a path, that this machine will not have.
    fn check_pod(&self, pod: Pod, parsed: &Value) -> Result<(), JobResult> {
        let listens = |(name, _): &(&str, &str)| name.starts_with("listen-") || *name == "bind-address";
        let listeners = manifest::flags(parsed).into_iter().filter(listens).flat_map(|(_, value)| value.split(','));
        let mut addresses = listeners.filter_map(|listener| match listener.split_once("//") {
            Some((_, socket)) => socket.parse::<SocketAddr>().ok().map(|socket| socket.ip()),
            None => listener.parse().ok(),
        });
        let name = pod.name;
        if let Some(address) = addresses.find(|address| !self.host.has_address(*address)) {
            return Err(refusal(format!(
                "the snapshot's {name} listens on {address}: add that address to this machine"
            )));
        }
        let is_missing = |(path, kind): &(&str, &str)| {
            matches!(*kind, "File" | "Directory") && !self.host.exists(path) && !self.host.exists(&self.unpacked(path))
        };
        // kubeadm writes the kubeconfigs during the restore.
        let is_kubeconfig = |path: &str| path.starts_with("/etc/kubernetes/") && path.ends_with(".conf");
        match manifest::host_paths(parsed).into_iter().filter(|(path, _)| !is_kubeconfig(path)).find(is_missing) {
            Some((path, _)) => Err(refusal(format!("the snapshot's {name} mounts {path}: create it on this machine"))),
            None => Ok(()),
        }
    }

    /// Fails unless the file system of `data_dir` has room for the database, and for the copy that a
    /// defragmentation writes.
    fn check_space(&self, data_dir: &str, database_bytes: u64) -> Result<(), JobResult> {
        let needed = database_bytes.saturating_mul(2) + SPARE_BYTES;
        match self.host.volume(data_dir).free_and_total_bytes {
            Some((free, _)) if free < needed => {
                let (free, needed) = (free >> 20, needed.div_ceil(1 << 20));
                let message =
                    format!("{data_dir} has {free} MiB free, but the restore needs {needed} MiB: free some space");
                Err(failed(Cause::DiskFull, message))
            }
            _ => Ok(()),
        }
    }

    /// Ensures that the container runtime has `images`. Also tries to pull kubeadm's `sandbox` image,
    /// which is optional, because the runtime may be configured with another one.
    async fn pull(&self, images: &[String], sandbox: Option<String>) -> Result<(), JobResult> {
        self.phase("images");
        let pulls = self.kubeadm.image_pulls().await;
        let wanted = || images.iter().chain(&sandbox);
        pulls.begin(|image| wanted().any(|needed| needed == image), self.reporter).await;
        let pull = async {
            for image in wanted() {
                if self.has_image(&pulls.socket, image).await? {
                    continue;
                }
                self.reporter.line(format!("[images] {image}"));
                let pulled = self.host.pull_image(&pulls.socket, image).await;
                if !self.has_image(&pulls.socket, image).await? && images.contains(image) {
                    let why = pulled.map_or_else(|it| it.to_string(), |()| "it is for another architecture".to_owned());
                    let why = self.scrubber.foreign_line(&why);
                    let message = format!("{image} cannot be pulled; put it into the registry or import it: {why}");
                    return Err(failed(Cause::ImagePull, message));
                }
            }
            Ok(())
        };
        let pulled = self.job.stop.run_until_cancelled(pull).await.unwrap_or(Err(JobResult::Stopped));
        pulls.end(pulled.is_ok()).await;
        pulled
    }

    async fn has_image(&self, socket: &str, image: &str) -> Result<bool, JobResult> {
        let silent = |error| failed(Cause::ContainerRuntime, format!("the container runtime is unreachable: {error}"));
        Ok(self.host.image_state(socket, image).await.map_err(silent)? == ImageState::Present)
    }
}

/// Fails if one of the versions that wrote the database is a newer minor version than the etcd that
/// `runs` in `image`.
fn check_etcd_version(image: &str, runs: Option<VersionNumbers>, wrote: [&str; 2]) -> Result<(), JobResult> {
    let minor = |version: VersionNumbers| (version.major, version.minor);
    let is_newer = |it: &&str| VersionNumbers::of(it).zip(runs).is_some_and(|(it, runs)| minor(it) > minor(runs));
    match wrote.into_iter().find(is_newer) {
        Some(version) => Err(failed(
            Cause::UnsupportedVersion,
            format!(
                "the snapshot's database is from etcd {version}, which {image} cannot read: restore another snapshot"
            ),
        )),
        None => Ok(()),
    }
}
