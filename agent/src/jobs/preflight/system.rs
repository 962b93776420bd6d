//! Checks for OS and container runtime settings that kubeadm accepts but that break Pods,
//! immediately or after a reboot. These checks only produce warnings.

use muster_model::release::minor;

use super::checks::{Checks, KUBELET_UNIT};

pub(super) const CONTAINERD_CONFIG: &str = "/etc/containerd/config.toml";
/// The default directory of CNI plugin binaries.
pub(super) const CNI_DIR: &str = "/opt/cni/bin";

/// Services that enable swap without `/etc/fstab`, each with the hint for disabling it.
const SWAP_SERVICES: [(&str, &str); 5] = [
    ("multi-user.target.wants/dphys-swapfile", "`systemctl disable dphys-swapfile`"),
    ("multi-user.target.wants/zramswap", "`systemctl disable zramswap`"),
    ("multi-user.target.wants/zram-config", "`systemctl disable zram-config`"),
    ("multi-user.target.wants/nvzramconfig", "`systemctl disable nvzramconfig`"),
    ("sysinit.target.wants/armbian-zram-config", "set SWAP=false in /etc/default/armbian-zram-config"),
];
/// The zram-generator configuration files, in order of precedence.
const ZRAM_FILES: [&str; 2] = ["/etc/systemd/zram-generator.conf", "/usr/lib/systemd/zram-generator.conf"];

/// Returns the value of the first `key = "value"` line, or `None` if it is missing or empty.
pub(super) fn value_of<'a>(settings: &'a str, key: &str) -> Option<&'a str> {
    let value = settings.lines().find_map(|line| line.strip_prefix(key)?.trim_start().strip_prefix('='))?;
    value.split_whitespace().next().map(|value| value.trim_matches(['"', '\''])).filter(|value| !value.is_empty())
}

/// Returns the sandbox image that the container runtime's `settings` name, if any.
pub(super) fn sandbox_image(settings: &str) -> Option<&str> {
    ["sandbox_image", "sandbox", "pause_image"].iter().find_map(|key| value_of(settings, key))
}

impl Checks<'_> {
    pub(super) fn system(&mut self) {
        self.kernel();
        self.disks();
        self.mounts();
        self.next_boot();
        self.services();
        if self.report.container_runtime.starts_with("containerd") {
            self.containerd();
        }
    }

    pub(super) fn kubeadm_version(&mut self) {
        let (own, wanted) = (&self.report.kubeadm_version, &self.requirements.kubernetes_version);
        if minor(own).zip(minor(wanted)).is_some_and(|(own, wanted)| own < wanted) {
            let seen = format!("kubeadm {own} is older than the cluster's {wanted}, which kubeadm does not support");
            self.warn("KubeadmOlder", &seen, &format!("install kubeadm and the kubelet at {wanted}"));
        }
    }

    /// Returns the systemd service names of the detected container runtime.
    pub(super) fn runtime(&self) -> Vec<&'static str> {
        match self.report.container_runtime.split(' ').next() {
            Some("containerd") => vec!["containerd"],
            Some("cri-o") => vec!["crio"],
            _ => vec!["docker", "cri-docker"],
        }
    }

    /// Returns the container runtime's configuration, without comments.
    pub(super) fn runtime_settings(&self) -> String {
        match self.runtime()[..] {
            ["containerd"] => self.files_in("/etc/containerd/conf.d") + &self.settings_in(CONTAINERD_CONFIG),
            ["crio"] => self.with_drop_ins("/etc/crio/crio.conf"),
            _ => String::new(),
        }
    }

    pub(super) fn bridge_netfilter(&mut self) {
        let host = self.host;
        if host.exists("/proc/sys/net/ipv4") && self.text("/proc/sys/net/bridge/bridge-nf-call-iptables") != "1" {
            let seen = "net.bridge.bridge-nf-call-iptables is not 1: Flannel does not start, and Pods on a bridge cannot \
                 reach Services";
            let fix = "if the network plugin needs it, run `modprobe br_netfilter`, list it in /etc/modules-load.d, and \
                 set this in /etc/sysctl.d";
            self.warn("BridgeNetfilter", seen, fix);
        }
    }

    fn kernel(&mut self) {
        let host = self.host;
        if host.exists("/dev/null") && !host.exists("/dev/kmsg") {
            let seen = "there is no /dev/kmsg, as in an LXC container, and the kubelet does not start without it";
            self.warn(
                "KernelLog",
                seen,
                "pass that device into the container, or `ln -s /dev/console /dev/kmsg` at each boot",
            );
        }
        if self.requirements.service_subnet.contains(':')
            && self.text("/proc/sys/net/ipv6/conf/all/disable_ipv6") == "1"
        {
            let seen = format!("IPv6 is off, but the cluster's service subnet is {}", self.requirements.service_subnet);
            self.warn("Ipv6", &seen, "set net.ipv6.conf.all.disable_ipv6 to 0 with `sysctl -w`, and in /etc/sysctl.d");
        }
    }

    /// Returns the mount point and type of the file system that contains `path`.
    fn mount_of(&self, path: &str) -> Option<(String, String)> {
        let mounts = self.text("/proc/mounts");
        let mounts = mounts.lines().filter_map(|line| {
            let mut fields = line.split(' ').skip(1);
            fields.next().zip(fields.next())
        });
        let holding = mounts.filter(|(point, _)| std::path::Path::new(path).starts_with(point));
        holding.max_by_key(|(point, _)| point.len()).map(|(point, kind)| (point.to_owned(), kind.to_owned()))
    }

    fn disks(&mut self) {
        let etcd = &self.requirements.etcd_dir;
        if let Some((point, kind)) =
            self.mount_of(etcd).filter(|(_, kind)| ["tmpfs", "rootfs", "nfs", "nfs4"].contains(&kind.as_str()))
        {
            let seen = format!(
                "etcd's data directory {etcd} is on {point}, which is {kind}: etcd needs a persistent local disk"
            );
            self.warn("EtcdDisk", &seen, "mount one there, or set etcd.local.dataDir in the cluster file");
        }
    }

    fn mounts(&mut self) {
        if self.mount_of("/").is_some_and(|(_, kind)| kind == "rootfs") && !self.runtime_settings().contains("ivot") {
            let seen =
                "the system runs from its initramfs (rootfs), where runc can't start a container: pivot_root fails";
            self.warn(
                "RootFileSystem",
                seen,
                "copy the root file system to a tmpfs or a disk at boot, and switch_root to it",
            );
        }
        let mounts = self.text("/proc/mounts");
        for (directory, effect) in
            [(CNI_DIR, "network plugins cannot run"), ("/var/lib/kubelet", "Pods cannot run binaries from volumes")]
        {
            let Some((point, _)) = self.mount_of(directory) else { continue };
            let line = mounts.lines().rfind(|line| line.split(' ').nth(1) == Some(point.as_str())).unwrap_or_default();
            if line.split([' ', ',']).any(|option| option == "noexec") {
                let seen = format!("{directory} is on {point}, which is mounted with noexec: {effect}");
                self.warn(
                    "NoExec",
                    &seen,
                    &format!("`mount -o remount,exec {point}`, and remove noexec from /etc/fstab"),
                );
            }
        }
    }

    /// Returns the setting that enables swap at boot, if any, and the hint for disabling it.
    pub(super) fn swap_at_boot(&self) -> Option<(String, &'static str)> {
        let fstab = self.settings_in("/etc/fstab");
        let is_swap = |line: &&str| line.split_whitespace().nth(2) == Some("swap") && !line.contains("noauto");
        if let Some(device) = fstab.lines().find(is_swap).and_then(|line| line.split_whitespace().next()) {
            return Some((format!("{device} in /etc/fstab"), "remove its line from /etc/fstab"));
        }
        let zram = ZRAM_FILES.into_iter().find(|file| self.host.exists(file) || self.host.link_target(file).is_some());
        if let Some(file) = zram.filter(|file| self.settings_in(file).contains("[zram")) {
            return Some((file.to_owned(), "make /etc/systemd/zram-generator.conf an empty file"));
        }
        let is_off = value_of(&self.settings_in("/etc/default/armbian-zram-config"), "SWAP") == Some("false");
        let links = SWAP_SERVICES.iter().map(|(name, fix)| (format!("/etc/systemd/system/{name}.service"), *fix));
        links.filter(|_| !is_off).find(|(link, _)| self.host.exists(link))
    }

    /// Warns about settings that would enable swap or disable IP forwarding at the next boot.
    fn next_boot(&mut self) {
        if let Some((what, fix)) =
            self.swap_at_boot().filter(|_| self.requirements.refuses_swap && !self.report.swap_on)
        {
            let seen = format!("{what} turns swap on at the next boot, which prevents the kubelet from starting");
            self.warn("SwapAtBoot", &seen, fix);
        }
        // The last line of the last file takes precedence.
        let files = self.drop_ins("/etc/sysctl").into_iter().chain(["/etc/sysctl.conf".to_owned()]);
        let mut values = files.filter_map(|file| {
            let settings = self.settings_in(&file);
            let is_off = settings.lines().rev().find_map(|line| value_of(line, "net.ipv4.ip_forward"))? == "0";
            Some((file, is_off))
        });
        if let Some((file, true)) = values.next_back() {
            let seen =
                format!("{file} sets net.ipv4.ip_forward to 0, so after the next boot Pods cannot reach other nodes");
            self.warn("ForwardingAtBoot", &seen, "set it to 1 in that file");
        }
    }

    fn services(&mut self) {
        let units = [KUBELET_UNIT, "/usr/lib/systemd/system/kubelet.service", "/lib/systemd/system/kubelet.service"];
        let texts = units.map(|unit| self.with_drop_ins(unit));
        let unit = units.iter().zip(&texts).find(|(_, text)| text.contains("ExecStart")).map(|(unit, _)| unit);
        if let Some(unit) = unit.filter(|_| !texts.concat().contains("kubeconfig") && !texts.concat().contains("$KUBE"))
        {
            let seen = format!("{unit} starts the kubelet without the files that kubeadm writes");
            self.warn(
                "KubeletService",
                &seen,
                "install kubeadm's 10-kubeadm.conf in kubelet.service.d, and `systemctl daemon-reload`",
            );
        }
    }

    fn containerd(&mut self) {
        let (host, settings) = (self.host, self.runtime_settings());
        let restart = |what: &str| format!("{what} in {CONTAINERD_CONFIG}, and restart containerd");
        // Since containerd 2, the kubelet gets the cgroup driver from containerd.
        let is_old = self.report.container_runtime.starts_with("containerd 1.");
        let has_systemd = value_of(&settings, "SystemdCgroup") == Some("true");
        if is_old
            && self.requirements.systemd_cgroups
            && !has_systemd
            && host.exists("/sys/fs/cgroup/cgroup.controllers")
        {
            let seen = "the kubelet will use systemd's cgroups, and containerd does not: Pods will restart repeatedly";
            self.warn("CgroupDriver", seen, &restart("set SystemdCgroup = true in runc's options"));
        } else if is_old && self.requirements.cgroupfs && has_systemd {
            let seen = "the cluster's kubelets have cgroupDriver cgroupfs, and containerd uses systemd's cgroups: no Pod starts";
            self.warn("CgroupDriver", seen, &restart("set SystemdCgroup = false"));
        }
        if let Some(directory) =
            value_of(&settings, "bin_dir").filter(|directory| directory.trim_end_matches('/') != CNI_DIR)
            && !host.is_nonempty_dir("/etc/cni/net.d")
        {
            let seen = format!(
                "containerd looks for network plugins in {directory}, and most install themselves in {CNI_DIR}"
            );
            self.warn("CniDirectory", &seen, &restart(&format!("set bin_dir = \"{CNI_DIR}\"")));
        }
        let root = value_of(&settings, "root").unwrap_or("/var/lib/containerd");
        let zfs = self.text("/sys/module/zfs/version");
        let is_old_zfs = ["0.", "2.0.", "2.1."].iter().any(|start| zfs.starts_with(start));
        let has_overlay = value_of(&settings, "snapshotter").is_none_or(|name| name == "overlayfs");
        if let Some((_, kind)) = self.mount_of(root).filter(|(_, kind)| {
            has_overlay
                && (["overlay", "nfs", "nfs4", "ecryptfs"].contains(&kind.as_str()) || (kind == "zfs" && is_old_zfs))
        }) {
            let seen = format!("{root} is on {kind}, where containerd's overlayfs can't start a container");
            self.warn(
                "Snapshotter",
                &seen,
                &format!("mount a disk or a tmpfs there, or {}", restart("set snapshotter = \"native\"")),
            );
        }
        let has_apparmor = self.text("/sys/module/apparmor/parameters/enabled") == "Y";
        if has_apparmor && !host.has_program("apparmor_parser") {
            let seen = "AppArmor is on and apparmor_parser is missing, so containerd may fail to create containers";
            self.warn("AppArmor", seen, "install the package apparmor, and restart containerd");
        }
        let has_own = value_of(&settings, "BinaryName").is_some();
        if host.has_program("containerd") && !has_own && !host.has_program("runc") {
            self.warn("RuncMissing", "containerd starts containers with runc, which is not installed", "install runc");
        }
    }
}
