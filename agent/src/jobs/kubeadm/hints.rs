//! Remediation hints for failures. A hint is chosen by matching kubeadm's output and the logs
//! against known patterns. If none matches, the default hint for the [`Cause`] is used.

use muster_model::Cause;

use crate::report::{MESSAGE_BYTES_MAX, clip};

/// Each entry has a list of substrings, and the hint to show if a failure message contains all of
/// them. The first match wins, so root causes are listed before their symptoms.
#[rustfmt::skip]
const HINTS_BY_PATTERN: &[(&[&str], &str)] = &[
    // Host problems.
    (&["inotify", "too many open files"], "raise fs.inotify.max_user_instances in /etc/sysctl.d"),
    (&["inotify", "no space left"], "raise fs.inotify.max_user_watches in /etc/sysctl.d"),
    (&["no space left on device"], "free space or inodes on that disk (`df -h`, `df -i`)"),
    (&["running with swap on"], "run `swapoff -a` and remove swap from /etc/fstab, or set kubeadm.kubelet.failSwapOn to false"),
    (&["cgroup v1"], "boot with systemd.unified_cgroup_hierarchy=1, or set kubeadm.kubelet.failCgroupV1 to false"),
    (&["cgroups v1"], "boot with systemd.unified_cgroup_hierarchy=1"),
    (&["missing required cgroups", "memory"], MEMORY_CGROUP_HINT),
    (&["memory cgroup"], MEMORY_CGROUP_HINT),
    (&["failed to parse kernel config"], "install the kernel's /boot/config-VERSION, or add SystemVerification to ignorePreflightErrors"),
    (&["Reserved Cgroup"], "create that cgroup (a systemd slice) on the machine, or list only pods in \
         kubeadm.kubelet.enforceNodeAllocatable"),
    (&["invalid Node Allocatable"], "the reservations exceed this machine's capacity: lower kubeReserved, systemReserved and evictionHard in \
         kubeadm.kubelet"),
    (&["root container [kubepods]"], CGROUPS_HINT),
    (&["top level QOS containers"], CGROUPS_HINT),
    (&["ubsystem", "cgroup", "not mounted"], CGROUPS_HINT),
    (&["failed to get rootfs info"], "mount ext4 or XFS at /var/lib/kubelet, or set kubeadm.kubelet.localStorageCapacityIsolation to false"),
    (&["/proc/sys/", "read-only file system"], "this machine is a container: make /proc/sys writable, or set the feature gate KubeletInUserNamespace"),
    (&["read-only file system"], "mount a writable file system there; check `dmesg` for disk errors"),
    (&["too many open files"], "raise fs.inotify.max_user_instances in /etc/sysctl.d, and LimitNOFILE of that service"),
    (&["Failed at step EXEC"], EXEC_START_HINT),
    (&["Failed to locate executable"], EXEC_START_HINT),
    (&["microarchitecture"], CPU_HINT),
    (&["CPU does not support"], CPU_HINT),
    (&["/dev/kmsg"], "pass /dev/kmsg into this machine's container, or link it to /dev/console"),
    (&["invalid kernel flag"], "set the named values in /etc/sysctl.d, or protectKernelDefaults to false in kubeadm.kubelet"),
    (&["_manager_state"], "remove the named state file in /var/lib/kubelet, which an earlier kubelet wrote"),
    (&["exec format error"], "the binary or image is for another architecture (`uname -m`), or a power loss corrupted the image: remove \
         its containers, then the image"),
    (&["apparmor_parser"], "install the package apparmor, and restart the container runtime"),
    (&["resolv.conf", "no such file"], "create that file, or set resolv-conf in kubeadm.join.nodeRegistration.kubeletExtraArgs"),
    (&["lookup localhost"], "add `127.0.0.1 localhost` to /etc/hosts"),
    (&["cannot assign requested address"], "no interface has that address: correct the node's `address` in the cluster file"),
    (&["node IP", "not found"], "no interface has that address: correct the node's `address` in the cluster file"),
    (&["address already in use"], "stop the process that listens on this port (`ss -ltnp`)"),
    (&["not yet valid"], "compare the clocks of this machine and the control planes (`timedatectl`). If they agree, renew the certificate"),
    // Container runtime and images.
    (&["expected cgroupsPath"], "give the kubelet and the runtime the same cgroup driver: SystemdCgroup in /etc/containerd/config.toml"),
    (&["cgroup driver", "different"], "give the kubelet (cgroupDriver) and the container runtime the same cgroup driver"),
    (&["runtime.v1.RuntimeService"], "remove cri from disabled_plugins in /etc/containerd/config.toml and restart containerd, which must be 1.6 \
         or later"),
    (&["failed to load TOML"], CONTAINERD_CONFIG_HINT),
    (&["invalid plugin config"], CONTAINERD_CONFIG_HINT),
    (&["no runtime for"], CONTAINERD_CONFIG_HINT),
    (&["pivot_root"], "the system runs from its initramfs: copy the root file system to a tmpfs or a disk at boot, and \
         switch_root to it"),
    (&["seccomp", "sandbox"], "install a newer runc and libseccomp, and remove an older runc that comes first in the PATH"),
    (&["bpf_prog_query"], "boot a kernel with CONFIG_CGROUP_BPF"),
    (&["d_type"], "put /var/lib/containerd on ext4, or on XFS created with `-n ftype=1`"),
    (&["no match for platform"], "that image has no build for this machine's architecture (`uname -m`): copy all architectures to the registry"),
    (&["runc", "executable file not found"], "install runc"),
    (&["overlay", "invalid argument"], "put /var/lib/containerd on ext4 or XFS, or choose another snapshotter in containerd's settings"),
    (&["sandbox image"], "the runtime ignores imageRepository for this image: set sandbox_image in /etc/containerd/config.toml \
         (pause_image for CRI-O) to an image that it can pull, and restart the runtime"),
    (&["pull", "HTTP response to HTTPS"], "that registry has no TLS: give it its own http:// URL as a mirror, under host.registries in the cluster file"),
    (&["pull", "x509:"], "add the CA of the registry, or of a TLS-inspecting proxy, to host.trustedCAs in the cluster file"),
    (&["pull", "429 Too Many"], "the registry is rate-limiting pulls: wait, or configure a registry mirror"),
    (&["pull", "authoriz"], "give that registry credentials under host.registries in the cluster file; kubeadm uses no imagePullSecrets"),
    (&["pull image", ": not found"], "the registry lacks that image: check spec.kubernetes.version and imageRepository (`kubeadm config images list`)"),
    (&["ErrImageNeverPull"], "load that image into the runtime (`ctr -n k8s.io images import`)"),
    (&["failed to pull"], IMAGE_PULL_HINT),
    // Configuration.
    (&["unknown flag"], "remove that flag from extraArgs in the cluster file, or from /etc/default/kubelet"),
    (&["unrecognized feature gate"], "remove that feature gate from the cluster's settings: this version does not support it"),
    (&["node-labels"], "a kubelet may not set that label on its own Node: move it from node-labels to the pool's `labels`"),
    (&["failed to validate kubelet configuration"], KUBELET_CONFIG_HINT),
    (&["failed to load kubelet config file"], KUBELET_CONFIG_HINT),
    (&["unable to load client CA file"], "put the cluster's ca.crt there, or set client-ca-file in kubeadm.join.nodeRegistration.kubeletExtraArgs"),
    (&["not allowed to modify node"], "the kubelet's node name does not match its certificate: remove --hostname-override in \
         /etc/default/kubelet, and /var/lib/kubelet/pki"),
    (&["Could not process manifest"], "correct that file in /etc/kubernetes/manifests, or move it away"),
    (&["hostPath type check failed"], "create that path on the machine, or correct pathType of the volume in extraVolumes"),
    (&["unable to transform key"], "give this control plane the same encryption configuration as the others, with all their keys"),
    (&["encryption provider config", "pars"], "copy the encryption configuration from a running control plane; a key is 32 bytes in base64"),
    (&["audit policy", "decod"], "correct the audit policy: it needs `apiVersion: audit.k8s.io/v1`, `kind: Policy` and rules"),
    (&["admission plugin", "unknown"], "remove that plugin from enable-admission-plugins: this version does not support it"),
    (&["must match public address family"], "give the node an `address` in the family of the first serviceSubnet"),
    // etcd.
    (&["database space exceeded"], "compact and defragment etcd, then `etcdctl alarm disarm`"),
    (&["Peer URLs already exists"], STALE_MEMBER_HINT),
    (&["member count is unequal"], STALE_MEMBER_HINT),
    (&["has already been bootstrapped"], STALE_MEMBER_HINT),
    (&["permanently removed"], STALE_MEMBER_HINT),
    (&["etcd endpoints", "annotation"], "the etcd Pods need the annotation kubeadm.kubernetes.io/etcd.advertise-client-urls; configure an external \
         etcd under etcd.external"),
    (&["log of etcd", "bad certificate"], "the etcd members have different CAs, or connect from addresses missing from their certificates: compare \
         etcd/ca.crt and each node's `address`"),
    (&["slow fdatasync"], "etcd's disk is too slow: put its data directory on an SSD"),
    (&["log of etcd", "permission denied"], "make root the owner of etcd's data directory, with mode 0700; with SELinux, label it container_file_t"),
    (&["log of kube-", "no such file"], "put that file on each control plane, and mount it with extraVolumes in the cluster file"),
    (&["cluster ID mismatch"], "this etcd has another cluster's data: empty its data directory, and remove its old member from the cluster"),
    (&["log of kube-vip"], "check vip_interface in kube-vip's manifest; on the first control plane it needs super-admin.conf"),
    // Networking.
    (&["cluster-info", "system:anonymous"], ANONYMOUS_AUTH_HINT),
    (&["identity of the API Server", "Unauthorized"], ANONYMOUS_AUTH_HINT),
    (&["x509:", "valid for"], "the certificate is not valid for that name: use a name that it lists, or add the name to \
         apiServer.certSANs and regenerate the certificate"),
    (&["x509:", "unknown authority"], "that address may lead to another cluster, or to a load balancer that terminates TLS (use TCP \
         passthrough). Otherwise remove an earlier cluster's files in /etc/kubernetes/pki and /var/lib/kubelet/pki"),
    (&["HTTP response to HTTPS"], "that address does not serve TLS: check the port, and set the load balancer to TCP"),
    (&["TLS handshake timeout"], "large packets may be lost: check the path MTU (`ip link`, `ping -M do -s 1472`)"),
    (&["no such host"], DNS_HINT),
    (&["lookup ", ":53"], DNS_HINT),
    (&["did not become Ready", "cni plugin not initialized"], "install a network plugin (`manifests` in the cluster file); if there is one, read the log of its Pod on this node"),
    (&["Error creating leases"], ETCD_UNREACHABLE_HINT),
    (&["Unable to create storage backend"], ETCD_UNREACHABLE_HINT),
    (&["pod cidr not assigned"], "the network plugin needs spec.kubernetes.podSubnet in the cluster file, with a free range for this node"),
    (&["cni/bin", "permission denied"], "make root the owner of /opt/cni/bin, and mount it without noexec"),
    (&["failed to find plugin"], "install the CNI plugins, and set bin_dir in containerd's settings to their directory"),
    (&["already has an IP address"], "remove the bridge of an earlier network plugin: `ip link delete cni0`"),
];

const MEMORY_CGROUP_HINT: &str = "add cgroup_enable=memory to the kernel's command line, and reboot";
const CGROUPS_HINT: &str = "the kubelet needs the controllers cpu, cpuset, memory and pids (/sys/fs/cgroup/cgroup.controllers): enable \
     them in the kernel, or delegate them to this machine's container";
const EXEC_START_HINT: &str = "set that service's ExecStart to the binary's actual path (`systemctl cat kubelet`), and make the binary \
     executable";
const CPU_HINT: &str = "the image needs a newer processor: give a virtual machine the CPU type `host`";
const CONTAINERD_CONFIG_HINT: &str =
    "correct /etc/containerd/config.toml (`containerd config default` prints a valid one), and restart containerd";
const KUBELET_CONFIG_HINT: &str = "correct that field under kubeadm.kubelet in the cluster file or, for a running cluster, in the kubelet-config \
     ConfigMap";
const STALE_MEMBER_HINT: &str = "etcd still lists an old member for this machine: run `etcdctl member remove`, and empty the local etcd data \
     directory";
const ANONYMOUS_AUTH_HINT: &str =
    "this cluster denies anonymous access to cluster-info: set `discovery: file` on the pool";
const ETCD_UNREACHABLE_HINT: &str = "the API server cannot reach etcd: fix the errors in etcd's log, or check the endpoints and certificates of \
     etcd.external";
const DNS_HINT: &str = "add that name to DNS or to /etc/hosts on each machine, and check /etc/resolv.conf";
const IMAGE_PULL_HINT: &str = "try `crictl pull IMAGE` on the machine. The runtime may need host.proxy or host.registries; to use another \
     registry, set kubeadm.cluster.imageRepository";

/// Returns the default hint for `cause`, used when no pattern matches.
const fn default_hint(cause: Cause) -> &'static str {
    match cause {
        Cause::LocalChanges => "Add the changes to the cluster file, or discard them with --overwrite-drift",
        Cause::TokenExpired | Cause::TokenRejected | Cause::CertificateKeyGone | Cause::CertificateKeyMismatch => {
            "Muster retries with new credentials. If this repeats, check that the endpoint points to this cluster, \
             the clocks agree and the controller manager is running"
        }
        Cause::MalformedToken | Cause::MalformedPin | Cause::MalformedCertificateKey | Cause::PayloadUnreadable => {
            "check that the agent and the servers run the same release; if they do, report this with `muster fleet support`"
        }
        Cause::PinMismatch | Cause::ApiServerUntrusted => {
            "check that spec.kubernetes.endpoint leads to this cluster from this machine, and that a load balancer passes TLS through"
        }
        Cause::ApiServerUnreachable => {
            "try that address from the machine (`curl -k https://ENDPOINT/livez`); check firewalls, the load balancer and its backends"
        }
        Cause::NoStableEndpoint => {
            "set controlPlaneEndpoint in the ConfigMap kubeadm-config, and in the API servers' certificates"
        }
        Cause::CertificatesMissing | Cause::ExternalCa => {
            "put the named files on the machine, or set `certificates: direct` on the pool and give Muster the \
             complete PKI"
        }
        Cause::InvalidConfiguration => {
            "correct that field under spec.kubeadm in the cluster file, and run `muster cluster apply`"
        }
        Cause::UnsupportedVersion | Cause::KubeletTooNew | Cause::KubeadmMissing | Cause::KubeletMissing => {
            "install kubeadm and the kubelet at the cluster's version"
        }
        Cause::CsrNotApproved => {
            "check `kubectl get csr`, the controller manager, and that the kubelet can reach the endpoint"
        }
        Cause::KubeletUnhealthy => {
            "fix the errors in the kubelet's log (`muster logs NODE`, or `journalctl -u kubelet` on the machine)"
        }
        Cause::ControlPlaneUnhealthy => {
            "fix the errors in the logs (`muster logs NODE`). If there are none, check the runtime's cgroup driver \
             and that the endpoint routes back to this machine"
        }
        Cause::NameTaken => "give this machine another name, or `kubectl delete node` the other one if it is gone",
        Cause::LearnerNotInSync | Cause::TooManyLearners | Cause::EtcdUnhealthy => {
            "open ports 2379 and 2380 between the control planes, both ways, and remove stale etcd members \
             (`etcdctl member list`)"
        }
        Cause::ImagePull => IMAGE_PULL_HINT,
        Cause::AlreadyJoined | Cause::Leftovers => {
            "if no cluster needs these files, remove them with `kubeadm reset -f`"
        }
        Cause::ClusterExists => "approve a running control plane of this cluster, and run `muster node adopt` for it",
        Cause::PortInUse => "stop the process that listens on this port (`ss -ltnp`)",
        Cause::SystemVerification | Cause::PreflightFailed => {
            "fix this on the machine, or add the check to ignorePreflightErrors in the cluster file"
        }
        Cause::Swap => "run `swapoff -a` and remove swap from /etc/fstab",
        Cause::ContainerRuntime => {
            "start the container runtime with CRI enabled, and check criSocket in the cluster file"
        }
        Cause::Forbidden => {
            "grant that permission to the named user; `muster cluster rbac CLUSTER` prints the bindings that a \
             join needs"
        }
        Cause::DiskFull | Cause::FilesNotWritten => {
            "check that this disk has free space and is writable (`df -h`, `df -i`, `mount`)"
        }
        Cause::NotReady => "check `kubectl describe node` and the network plugin's Pod on this node",
        Cause::TimedOut | Cause::Interrupted | Cause::ResetFailed | Cause::CopyFailed | Cause::Unknown => {
            "read `muster logs NODE`, and run `muster-agent preflight` on the machine"
        }
    }
}

/// Returns the hint for the first pattern that matches `text`.
pub(crate) fn hint_for_message(text: &str) -> Option<&'static str> {
    HINTS_BY_PATTERN.iter().find(|(words, _)| words.iter().all(|word| text.contains(word))).map(|(_, advice)| *advice)
}

/// Appends a remediation hint to `message`. Truncates `message` if needed, so that the caller can
/// add another `max_bytes` bytes without exceeding [`MESSAGE_BYTES_MAX`].
pub(crate) fn append_hint(cause: Cause, message: &str, max_bytes: usize) -> String {
    // Log excerpts are ordered by relevance, so try the shortest prefix first.
    let mut ends = message.match_indices("; log of ").map(|(at, _)| at).skip(1).chain([message.len()]);
    let advice = match ends.find_map(|end| hint_for_message(&message[..end])) {
        // The diagnosis already includes a hint about the proxy.
        _ if message.contains("NO_PROXY") => String::new(),
        Some(advice) => format!(". Fix: {advice}"),
        None => format!(". Fix: {}", default_hint(cause)),
    };
    clip(message, MESSAGE_BYTES_MAX.saturating_sub(advice.len() + max_bytes)) + &advice
}
