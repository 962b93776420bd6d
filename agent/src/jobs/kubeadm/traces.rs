//! Detects what `kubeadm init` or `kubeadm join` has left on the machine, and whether its kubelet runs.

use super::membership::{ETCD_DIR, LocalMember};
use super::{Kubeadm, kubelet_certificate};
use crate::host::{Host, manifests};

/// The kubelet's device plugin socket. Its path is not configurable (`KubeletSocket` in
/// k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1).
pub(crate) const KUBELET_SOCKET: &str = "/var/lib/kubelet/device-plugins/kubelet.sock";
/// The default port of the kubelet's API.
pub(crate) const KUBELET_PORT: u16 = 10250;

/// The files, other than static Pods, that kubeadm and the kubelet leave on a machine. Preflight
/// reports them as leftovers.
const TRACES: &[&str] = &[
    "/etc/kubernetes/admin.conf",
    "/etc/kubernetes/super-admin.conf",
    "/etc/kubernetes/controller-manager.conf",
    "/etc/kubernetes/scheduler.conf",
    "/etc/kubernetes/kubelet.conf",
    "/etc/kubernetes/bootstrap-kubelet.conf",
    "/etc/kubernetes/pki/ca.crt",
    "/var/lib/etcd/member",
    kubelet_certificate::CURRENT,
];

/// The name prefix that a reset gives to etcd's `member` directory when moving it aside. The time
/// in Unix milliseconds follows the prefix.
pub(crate) const DETACHED: &str = "member-";

impl Kubeadm {
    /// Checks whether the machine has any files from a kubeadm init or join.
    pub fn is_member(&self) -> bool {
        !self.traces().is_empty()
    }

    /// Checks whether this machine has joined a cluster but its kubelet is not running. The check
    /// tries to connect to the kubelet and spawns no process.
    pub async fn is_kubelet_down(&self) -> bool {
        !self.host.answers(KUBELET_SOCKET).await && self.is_member() && !self.host.port_in_use(KUBELET_PORT)
    }

    /// Returns the paths of all kubeadm files and etcd data on the machine.
    pub(crate) fn traces(&self) -> Vec<String> {
        let mut traces: Vec<String> = TRACES.iter().map(|path| (*path).to_owned()).collect();
        traces.extend(self.custom_etcd_data_dir());
        traces.retain(|path| self.host.exists(path));
        traces.extend(detached(self.host.as_ref(), &self.local_member()));
        traces.extend(manifests::kubeadm_manifests(self.host.as_ref()));
        traces
    }

    /// Returns the path of etcd's `member` directory if the cluster uses a non-default data
    /// directory.
    pub(crate) fn custom_etcd_data_dir(&self) -> Option<String> {
        let dir = self.requirements()?.etcd_dir;
        let dir = dir.trim_end_matches('/');
        (!dir.is_empty() && dir != ETCD_DIR).then(|| format!("{dir}/member"))
    }
}

/// Returns the directories of etcd data that a reset has renamed but not disposed of yet.
pub(crate) fn detached(host: &dyn Host, local: &LocalMember) -> Vec<String> {
    let is_detached = |name: &str| name.strip_prefix(DETACHED).is_some_and(|time| time.parse::<u64>().is_ok());
    let in_dir = |dir: &String| {
        let entries = host.entries(dir).unwrap_or_default().into_iter().filter(|entry| is_detached(&entry.name));
        entries.map(|entry| format!("{dir}/{}", entry.name)).collect::<Vec<_>>()
    };
    local.data_dirs.iter().flat_map(in_dir).collect()
}
