//! Restarts the static Pods that kubeadm did not create, once a credential that they mount has been replaced.
//!
//! kube-vip is such a Pod. It reads `admin.conf` only at its start, and the mount of a single file does not even
//! show that file's replacement.

use muster_model::Cause;
use muster_model::ca_rotation::mounted_credentials;
use serde_json::Value;
use tokio::time::Instant;

use super::{READY_TIMEOUT, Upgrade};
use crate::host::content::read_text;
use crate::host::manifests::{MANIFESTS, kubeadm_manifests};
use crate::host::{Container, EntryKind, Host};
use crate::jobs::configuration::manifest;
use crate::jobs::failed;
use crate::report::JobResult;

/// A static Pod that mounts credentials of the node.
#[derive(Debug, PartialEq, Eq)]
struct AddedPod {
    /// `namespace/name`, as the kubelet names the Pod.
    name: String,
    /// When the newest of those credentials was written, in Unix milliseconds.
    written_ms: u64,
}

impl AddedPod {
    /// Reads a manifest. Returns `None` if its Pod mounts no credential, or would not start again.
    fn of(host: &dyn Host, pod: &Value, node_name: &str) -> Option<Self> {
        if matches!(pod["spec"]["restartPolicy"].as_str(), Some("Never" | "OnFailure")) {
            return None;
        }
        let credentials = manifest::host_paths(pod).into_iter().flat_map(|(path, _)| mounted_credentials(path));
        let written_ms = credentials.map(|path| newest_write_ms(host, path)).max()?;
        let namespace = pod["metadata"]["namespace"].as_str().unwrap_or("default");
        Some(Self { name: format!("{namespace}/{}-{node_name}", pod["metadata"]["name"].as_str()?), written_ms })
    }

    fn is_newer_than(&self, container: &Container) -> bool {
        container.pod == self.name && container.created_ms < self.written_ms
    }
}

/// Returns when the file at `path`, or the newest file below it, was written.
fn newest_write_ms(host: &dyn Host, path: &str) -> u64 {
    let entries = host.entries(path).unwrap_or_default();
    let below = entries.iter().map(|entry| {
        let path = format!("{path}/{}", entry.name);
        if entry.kind == EntryKind::File { host.written_ms(&path) } else { newest_write_ms(host, &path) }
    });
    below.max().unwrap_or_else(|| host.written_ms(path))
}

fn added_pods(host: &dyn Host, node_name: &str) -> Vec<AddedPod> {
    let of_kubeadm = kubeadm_manifests(host);
    let names = host.files(MANIFESTS).unwrap_or_default().into_iter().filter(|name| !name.starts_with('.'));
    let paths = names.map(|name| format!("{MANIFESTS}/{name}")).filter(|path| !of_kubeadm.contains(path));
    paths.filter_map(|path| AddedPod::of(host, &manifest::parse(&read_text(host, &path)), node_name)).collect()
}

impl Upgrade<'_> {
    /// Stops the containers of added static Pods that are older than a credential that they mount, and returns them.
    pub(in crate::jobs) async fn stop_outdated_containers(&self) -> Result<Vec<Container>, JobResult> {
        let pods = added_pods(self.host, &self.job.node_name);
        if pods.is_empty() {
            return Ok(Vec::new());
        }
        let (socket, mut outdated) = (self.kubeadm.image_pulls().await.socket, self.running_containers().await?);
        outdated.retain(|container| pods.iter().any(|pod| pod.is_newer_than(container)));
        for Container { id, pod, .. } in &outdated {
            self.reporter.line(format!("[restart] {pod}, which mounts a replaced credential"));
            let stopped = self.host.stop_container(&socket, id).await;
            stopped.map_err(|error| failed(Cause::Unknown, format!("cannot stop the static Pod {pod}: {error}")))?;
        }
        Ok(outdated)
    }

    /// Waits until the kubelet has started a successor for each of the `stopped` containers.
    pub(in crate::jobs) async fn await_successors(&self, stopped: &[Container]) -> Result<(), JobResult> {
        let started_at = Instant::now();
        for old in stopped {
            let is_successor = |new: &Container| (&new.pod, &new.name) == (&old.pod, &old.name) && new.id != old.id;
            while !self.running_containers().await?.iter().any(is_successor) {
                let problem = format!("the static Pod {} does not start with the new credentials", old.pod);
                self.pause(started_at, READY_TIMEOUT, Cause::KubeletUnhealthy, &problem).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn running_containers(&self) -> Result<Vec<Container>, JobResult> {
        let listed = self.host.running_containers(&self.kubeadm.image_pulls().await.socket).await;
        listed.map_err(|error| failed(Cause::Unknown, format!("cannot list the node's containers: {error}")))
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::time::{Duration, UNIX_EPOCH};

    use serde_json::json;

    use super::*;
    use crate::host::RealHost;

    #[test]
    fn pod_is_outdated_by_the_newest_credential_that_it_mounts_and_by_no_other_file() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        for (file, seconds) in [("admin.conf", 1), ("pki/ca.crt", 2), ("pki/etcd/ca.crt", 3), ("audit.yaml", 9)] {
            let path = format!("/etc/kubernetes/{file}");
            host.write_atomic(&path, 0o600, b"").unwrap();
            File::open(host.real_path(&path)).unwrap().set_modified(UNIX_EPOCH + Duration::from_secs(seconds)).unwrap();
        }
        let add = |name: &str, path: &str, policy: &str| {
            let spec = json!({ "restartPolicy": policy, "volumes": [{ "hostPath": { "path": path } }] });
            let pod = json!({ "metadata": { "name": name, "namespace": "kube-system" }, "spec": spec });
            host.write_atomic(&format!("{MANIFESTS}/{name}.yaml"), 0o600, pod.to_string().as_bytes()).unwrap();
        };
        add("kube-vip", "/etc/kubernetes/admin.conf", "Always");
        add("whole", "/etc/kubernetes/", "Always");
        add("once", "/etc/kubernetes/admin.conf", "Never");
        add("exporter", "/", "Always");
        add("audit", "/etc/kubernetes/audit.yaml", "Always");
        add("kube-apiserver", "/etc/kubernetes/pki", "Always");
        let mut found: Vec<_> = added_pods(&host, "n1").into_iter().map(|pod| (pod.name, pod.written_ms)).collect();
        found.sort();
        assert_eq!(found, [("kube-system/kube-vip-n1".into(), 1000), ("kube-system/whole-n1".into(), 3000)]);
    }
}
