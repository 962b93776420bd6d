//! The next manifests, written by the next kubeadm into a folder that no kubelet reads.
//!
//! `kubeadm upgrade` makes them with the same code as `kubeadm init phase`, and of the same inputs:
//! the cluster's `kubeadm-config`, the node's name, the address of its API server and the patches.

use std::net::SocketAddr;

use muster_cluster::release::Numbers;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::notes::{self, TMP};
use super::programs::KUBEADM;
use super::{Upgrade, failed, unwritten};
use crate::api::{self, Request};
use crate::host::Host;
use crate::kubeadm::Cause;
use crate::kubeadm::control_plane::{API, CONTROLLER_MANAGER, ETCD, Pod, SCHEDULER};
use crate::report::Ended;

/// kubeadm's configuration for the next call. /run is in memory.
pub(super) const CONFIG: &str = "/run/muster/upgrade.yaml";
/// The annotation from which `kubeadm upgrade` takes the address of an API server.
const ENDPOINT: &str = "kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint";

/// A static Pod and the content of its file.
pub(super) type Manifest = (Pod, Zeroizing<String>);

pub(super) fn parse(yaml: &str) -> Value {
    serde_saphyr::from_str(yaml).unwrap_or_default()
}

/// The image of a Pod's own container. A patch may have added others.
fn image(manifest: &str, pod: Pod) -> Option<String> {
    let manifest = parse(manifest);
    let own = manifest["spec"]["containers"].as_array()?.iter().find(|container| container["name"] == pod.name)?;
    own["image"].as_str().map(str::to_owned)
}

/// The same of the file that the kubelet reads.
pub(super) fn present_image(host: &dyn Host, pod: Pod) -> Option<String> {
    image(&notes::read(host, &pod.manifest()), pod)
}

/// The parts of `HOST:PORT/NAME:TAG@DIGEST` before and after the colon of its tag.
pub(super) fn name_and_tag(image: &str) -> (&str, &str) {
    let image = image.split('@').next().unwrap_or_default();
    image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((image, ""))
}

/// The version in an image's tag.
pub(super) fn version(image: Option<String>) -> Option<Numbers> {
    Numbers::of(name_and_tag(&image?).1)
}

/// The folders of an etcd, or the etcd servers of an API server, sorted. After a restore by hand
/// only the manifest has them, and an etcd on another folder would start as a new cluster.
fn places_of_data(manifest: &str) -> Vec<String> {
    let spec = &parse(manifest)["spec"];
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let flags = list(&spec["containers"]).into_iter().flat_map(|it| [list(&it["command"]), list(&it["args"])].concat());
    let mut places = Vec::new();
    for flag in flags {
        if let Some(("--data-dir" | "--etcd-servers", value)) = flag.as_str().and_then(|flag| flag.split_once('=')) {
            places.extend(value.split(',').map(str::to_owned));
        }
    }
    let volume = list(&spec["volumes"]).into_iter().find(|volume| volume["name"] == "etcd-data");
    places.extend(volume.and_then(|volume| volume["hostPath"]["path"].as_str().map(str::to_owned)));
    places.sort_unstable();
    places.dedup();
    places
}

/// Where this machine's API server is reached.
pub(super) fn endpoint(host: &dyn Host) -> Option<SocketAddr> {
    parse(&notes::read(host, &API.manifest()))["metadata"]["annotations"][ENDPOINT].as_str()?.parse().ok()
}

impl Upgrade<'_> {
    /// The `ClusterConfiguration` in the cluster's `kubeadm-config`.
    pub(super) async fn cluster_configuration(&self) -> Result<Value, Ended> {
        let request = Request::get("/api/v1/namespaces/kube-system/configmaps/kubeadm-config");
        Some(parse(&api::text(&self.request_existing(&request).await?["data"]["ClusterConfiguration"])))
            .filter(Value::is_object)
            .ok_or_else(|| failed(Cause::InvalidConfiguration, "kubeadm-config has no ClusterConfiguration"))
    }

    /// Writes [`CONFIG`]: the cluster in the next version, and this machine.
    pub(super) fn write_config(&self, cluster: &Value) -> Result<(), Ended> {
        // A worker's address and the socket are not used. They keep kubeadm from looking for them.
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

    pub(super) fn write_documents(&self, documents: &str) -> Result<(), Ended> {
        // kubeadm takes a file that begins with a brace for one JSON document.
        let text = format!("# Written by muster-agent.\n{documents}\n");
        self.host.lay(CONFIG, 0o600, text.as_bytes()).map_err(unwritten(CONFIG))
    }

    /// The next manifests that differ from the present ones, the API server's first; `None` if
    /// kubeadm gives none. Fails if they would have the cluster's data in another place.
    pub(super) async fn render(&self, cluster: &Value) -> Result<Option<Vec<Manifest>>, Ended> {
        let manifests = match self.dry_run(cluster).await {
            Err(Ended::Failed(failure)) => {
                self.feed.line(format!("[exchange] kubeadm will exchange the Pods one by one: {}", failure.message));
                return Ok(None);
            }
            ended => ended?,
        };
        for (pod, next) in &manifests {
            let (now, next) = (places_of_data(&notes::read(self.host, &pod.manifest())), places_of_data(next));
            if now != next {
                let (path, now, next) = (pod.manifest(), now.join(", "), next.join(", "));
                let message = format!(
                    "{path} has the cluster's data at {now}, and kubeadm would write {next}: put the present places into \
                     kubeadm-config or a patch"
                );
                return Err(failed(Cause::InvalidConfiguration, message));
            }
        }
        Ok(Some(manifests))
    }

    async fn dry_run(&self, cluster: &Value) -> Result<Vec<Manifest>, Ended> {
        let cannot = |why: &str| failed(Cause::InvalidConfiguration, why);
        if cluster["featureGates"]["RootlessControlPlane"] == true {
            return Err(cannot("a dry run leaves out the users of RootlessControlPlane"));
        }
        endpoint(self.host).ok_or_else(|| cannot("the API server's manifest does not say its address"))?;
        self.write_config(cluster)?;
        let (before, kubeadm) = (self.folders(), self.next(KUBEADM).await);
        for [phase, part] in [["control-plane", "all"], ["etcd", "local"]] {
            self.run(kubeadm, &["init", "phase", phase, part, "--dry-run", "--config", CONFIG]).await?;
        }
        let made: Vec<String> = self.folders().into_iter().filter(|dir| !before.contains(dir)).collect();
        let mut changed = Vec::new();
        for pod in [API, ETCD, CONTROLLER_MANAGER, SCHEDULER] {
            let mut texts = made.iter().map(|dir| notes::read(self.host, &format!("{dir}/{}.yaml", pod.name)));
            let (next, now) = (texts.find(|text| !text.is_empty()), notes::read(self.host, &pod.manifest()));
            let next = match next {
                // etcd is external, or somebody runs it in another way.
                _ if pod == ETCD && now.is_empty() => continue,
                Some(next) => next,
                None => return Err(cannot(&format!("kubeadm has written no {}.yaml below {TMP}", pod.name))),
            };
            // kubeadm never gives etcd an older version either.
            let is_older = pod == ETCD && version(image(&next, pod)) < version(image(&now, pod));
            if !is_older && parse(&next) != parse(&now) {
                changed.push((pod, next));
            }
        }
        Ok(changed)
    }
}
