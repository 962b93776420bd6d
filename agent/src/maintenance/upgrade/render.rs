//! Renders the static Pod manifests of the target Kubernetes version, without installing them.
//!
//! The agent runs `kubeadm init phase` with the new kubeadm. Given the same configuration and
//! patches, that command generates the same manifests as `kubeadm upgrade`.

use std::net::SocketAddr;

use muster_cluster::release::VersionNumbers;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::binaries::KUBEADM;
use super::checkpoint::{self, TMP};
use super::{Upgrade, failed, write_failure};
use crate::api::{self, Request};
use crate::host::Host;
use crate::kubeadm::Cause;
use crate::kubeadm::control_plane::{API, CONTROLLER_MANAGER, ETCD, Pod, SCHEDULER};
use crate::report::JobResult;

/// The temporary kubeadm configuration file. `/run` is a tmpfs.
pub(super) const CONFIG: &str = "/run/muster/upgrade.yaml";
/// The annotation from which `kubeadm upgrade` reads an API server's address.
const ENDPOINT: &str = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint";

/// A static Pod and the content of its manifest.
pub(super) type Manifest = (Pod, Zeroizing<String>);

pub(super) fn parse(yaml: &str) -> Value {
    serde_saphyr::from_str(yaml).unwrap_or_default()
}

/// Returns the image of the Pod's main container, ignoring sidecar containers that kubeadm patches
/// added.
fn image(manifest: &str, pod: Pod) -> Option<String> {
    let manifest = parse(manifest);
    let own = manifest["spec"]["containers"].as_array()?.iter().find(|container| container["name"] == pod.name)?;
    own["image"].as_str().map(str::to_owned)
}

/// Returns the image in the Pod's currently installed manifest.
pub(super) fn current_image(host: &dyn Host, pod: Pod) -> Option<String> {
    image(&checkpoint::read(host, &pod.manifest()), pod)
}

/// Splits an image reference (`HOST:PORT/NAME:TAG@DIGEST`) into name and tag, dropping the digest.
pub(super) fn name_and_tag(image: &str) -> (&str, &str) {
    let image = image.split('@').next().unwrap_or_default();
    image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((image, ""))
}

/// Parses the version in an image's tag.
pub(super) fn version(image: Option<String>) -> Option<VersionNumbers> {
    VersionNumbers::of(name_and_tag(&image?).1)
}

/// Returns the etcd data directories and etcd endpoints that a static Pod manifest refers to,
/// sorted.
///
/// An upgrade must not change these locations. For example, etcd would start an empty cluster if
/// its data directory changed.
fn data_locations(manifest: &str) -> Vec<String> {
    let spec = &parse(manifest)["spec"];
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let flags = list(&spec["containers"]).into_iter().flat_map(|it| [list(&it["command"]), list(&it["args"])].concat());
    let mut locations = Vec::new();
    for flag in flags {
        if let Some(("--data-dir" | "--etcd-servers", value)) = flag.as_str().and_then(|flag| flag.split_once('=')) {
            locations.extend(value.split(',').map(str::to_owned));
        }
    }
    let volume = list(&spec["volumes"]).into_iter().find(|volume| volume["name"] == "etcd-data");
    locations.extend(volume.and_then(|volume| volume["hostPath"]["path"].as_str().map(str::to_owned)));
    locations.sort_unstable();
    locations.dedup();
    locations
}

/// Returns the advertised address of this machine's API server.
pub(super) fn endpoint(host: &dyn Host) -> Option<SocketAddr> {
    parse(&checkpoint::read(host, &API.manifest()))["metadata"]["annotations"][ENDPOINT].as_str()?.parse().ok()
}

impl Upgrade<'_> {
    /// Fetches the `ClusterConfiguration` from the `kubeadm-config` ConfigMap.
    pub(super) async fn cluster_configuration(&self) -> Result<Value, JobResult> {
        let request = Request::get("/api/v1/namespaces/kube-system/configmaps/kubeadm-config");
        Some(parse(&api::text(&self.request_existing(&request).await?["data"]["ClusterConfiguration"])))
            .filter(Value::is_object)
            .ok_or_else(|| failed(Cause::InvalidConfiguration, "kubeadm-config has no ClusterConfiguration"))
    }

    /// Writes [`CONFIG`] with this node's settings and the cluster's configuration at the target
    /// version.
    pub(super) fn write_config(&self, cluster: &Value) -> Result<(), JobResult> {
        // The socket and a worker's address are placeholders that disable kubeadm's auto-detection.
        let own = endpoint(self.host).unwrap_or_else(|| ([192, 0, 2, 1], API.port).into());
        let mut init = json!({
            "apiVersion": cluster["apiVersion"],
            "kind": "InitConfiguration",
            "localAPIEndpoint": { "advertiseAddress": own.ip(), "bindPort": own.port() },
            "nodeRegistration": { "name": self.job.node_name, "criSocket": "unix:///run/unused.sock" },
        });
        if !self.target.patches.is_empty() {
            init["patches"] = json!({ "directory": self.target.patches });
        }
        let mut cluster = cluster.clone();
        cluster["kubernetesVersion"] = self.target.version.as_str().into();
        self.write_documents(&format!("{init}\n---\n{cluster}"))
    }

    pub(super) fn write_documents(&self, documents: &str) -> Result<(), JobResult> {
        // kubeadm parses a file that begins with a brace as a single JSON document.
        let text = format!("# Written by muster-agent.\n{documents}\n");
        self.host.write_atomic(CONFIG, 0o600, text.as_bytes()).map_err(write_failure(CONFIG))
    }

    /// Renders the static Pod manifests of the target version, and returns those that differ from
    /// the installed ones. The API server's manifest comes first. Returns `None` if kubeadm cannot
    /// render them, and fails if they would change the location of etcd's data.
    pub(super) async fn render(&self, cluster: &Value) -> Result<Option<Vec<Manifest>>, JobResult> {
        let manifests = match self.dry_run(cluster).await {
            Err(JobResult::Failed(failure)) => {
                self.reporter.line(format!("[exchange] kubeadm will replace the Pods one by one: {}", failure.message));
                return Ok(None);
            }
            outcome => outcome?,
        };
        for (pod, next) in &manifests {
            let (now, next) = (data_locations(&checkpoint::read(self.host, &pod.manifest())), data_locations(next));
            if now != next {
                let (path, now, next) = (pod.manifest(), now.join(", "), next.join(", "));
                let message = format!(
                    "{path} has the cluster's data at {now}, and kubeadm would write {next}: set the current \
                     locations in kubeadm-config or a patch"
                );
                return Err(failed(Cause::InvalidConfiguration, message));
            }
        }
        Ok(Some(manifests))
    }

    async fn dry_run(&self, cluster: &Value) -> Result<Vec<Manifest>, JobResult> {
        let cannot = |why: &str| failed(Cause::InvalidConfiguration, why);
        if cluster["featureGates"]["RootlessControlPlane"] == true {
            return Err(cannot("a dry run omits the RootlessControlPlane users"));
        }
        endpoint(self.host).ok_or_else(|| cannot("the API server's manifest has no advertise address annotation"))?;
        self.write_config(cluster)?;
        let (before, kubeadm) = (self.kubeadm_tmp_dirs(), self.target_binary(KUBEADM).await);
        for [phase, part] in [["control-plane", "all"], ["etcd", "local"]] {
            self.run(kubeadm, &["init", "phase", phase, part, "--dry-run", "--config", CONFIG]).await?;
        }
        let created: Vec<String> = self.kubeadm_tmp_dirs().into_iter().filter(|dir| !before.contains(dir)).collect();
        let mut changed = Vec::new();
        for pod in [API, ETCD, CONTROLLER_MANAGER, SCHEDULER] {
            let mut texts = created.iter().map(|dir| checkpoint::read(self.host, &format!("{dir}/{}.yaml", pod.name)));
            let (next, now) = (texts.find(|text| !text.is_empty()), checkpoint::read(self.host, &pod.manifest()));
            let next = match next {
                // etcd is external, or not managed by kubeadm.
                _ if pod == ETCD && now.is_empty() => continue,
                Some(next) => next,
                None => return Err(cannot(&format!("kubeadm did not write {}.yaml under {TMP}", pod.name))),
            };
            // Never downgrade etcd; kubeadm does not either.
            let is_older = pod == ETCD && version(image(&next, pod)) < version(image(&now, pod));
            if !is_older && parse(&next) != parse(&now) {
                changed.push((pod, next));
            }
        }
        Ok(changed)
    }
}
