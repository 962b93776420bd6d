//! The systemd units of a node.

/// The directory of the units that the agent writes.
pub(crate) const UNIT_DIR: &str = "/etc/systemd/system";
/// The directories of the units that packages and other installers provide.
pub(crate) const VENDOR_UNIT_DIRS: [&str; 3] =
    ["/usr/local/lib/systemd/system", "/usr/lib/systemd/system", "/lib/systemd/system"];
/// The kubelet's unit and kubeadm's drop-in, relative to a directory of units.
pub(crate) const KUBELET_UNITS: [&str; 2] = ["kubelet.service", "kubelet.service.d/10-kubeadm.conf"];
/// The path at which the agent writes kubeadm's drop-in.
pub(crate) const KUBEADM_DROP_IN: &str = "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf";
/// The unit of an etcd member that is no static Pod.
pub(crate) const ETCD_UNIT: &str = "etcd.service";

/// Returns the drop-in that starts the kubelet at `path` with the files that kubeadm writes.
pub(crate) fn kubeadm_drop_in(path: &str) -> String {
    format!(
        "[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
# Set KUBELET_EXTRA_ARGS in one of these files to add flags.
EnvironmentFile=-/etc/default/kubelet
EnvironmentFile=-/etc/sysconfig/kubelet
ExecStart=
ExecStart={path} --config=/var/lib/kubelet/config.yaml --kubeconfig=/etc/kubernetes/kubelet.conf \\
  --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS $KUBELET_EXTRA_ARGS
"
    )
}
