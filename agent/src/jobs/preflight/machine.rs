//! Checks for problems that kubeadm misses or explains poorly. Listing a check in the
//! cluster file's `ignorePreflightErrors` downgrades it to a warning.

use muster_model::configuration::difference::Component;
use muster_model::release::{minor, versions::MinorVersion};

use super::checks::{Checks, KUBELET_UNIT};
use super::system;
use crate::host::{EntryKind, Host};
use crate::jobs::kubeadm::membership::ETCD_DIR;
use crate::jobs::kubeadm::traces::KUBELET_PORT;
use crate::jobs::kubeadm::{certificates, change_detection};
use crate::jobs::virtual_ip::preflight;
use crate::preflight::{Finding, Preflight, Requirements};

/// Environment files that add kubelet flags. These flags come last on the command line, so they
/// override kubeadm's.
const KUBELET_FILES: [&str; 3] = ["/etc/default/kubelet", "/etc/sysconfig/kubelet", "/etc/conf.d/kubelet"];

/// The kubelet flags that determine the node's identity.
const NODE_IDENTITY_FLAGS: [&str; 3] = ["hostname-override", "node-ip", "provider-id"];

/// The systemd services of Kubernetes distributions that run their own kubelet.
const DISTRIBUTIONS: [&str; 7] =
    ["k3s", "k3s-agent", "rke2-server", "rke2-agent", "k0scontroller", "k0sworker", "snap.microk8s.daemon-kubelite"];

/// The hint for a machine that lacks the kubelet's configured `resolv.conf`.
const RESOLV_CONF_HINT: &str =
    "create that file, or set resolv-conf in kubeadm.join.nodeRegistration.kubeletExtraArgs in the cluster file";

/// The hint for when a load balancer uses the API server's port.
const BIND_PORT_HINT: &str =
    ". If it is a load balancer, change the API servers' port with kubeadm.init.localAPIEndpoint.bindPort";

/// The directories whose file systems the kubelet monitors, each with its minimum free space in
/// percent. These are the `evictionHard` defaults for `nodefs.available` and `imagefs.available`.
const DISKS: [(&str, u64); 3] = [(KUBELET_DIR, 10), ("/var/lib/containerd", 15), ("/var/lib/containers", 15)];
/// The minimum percentage of free inodes on each file system in `DISKS`.
const FREE_INODES_PERCENT: u64 = 5;
const KUBELET_DIR: &str = "/var/lib/kubelet";

/// The name of the check that a control plane can hold the virtual IP.
const VIRTUAL_IP: &str = "VirtualIP";

/// The maximum number of file names listed in one finding.
const NAMES_MAX: usize = 5;

/// Returns the sandbox image that the container runtime is configured with, or else a `pause` image
/// that it has. Returns `None` if there is neither.
pub(super) async fn sandbox_image(host: &dyn Host, requirements: &Requirements, report: &Preflight) -> Option<String> {
    let settings = Checks { host, requirements, report, findings: Vec::new() }.runtime_settings();
    if let Some(image) = system::sandbox_image(&settings) {
        return Some(image.to_owned());
    }
    host.images(&report.cri_socket).await.ok()?.into_iter().filter(|image| image.contains("/pause:")).max()
}

pub(super) async fn findings(host: &dyn Host, requirements: &Requirements, report: &Preflight) -> Vec<Finding> {
    let mut checks = Checks { host, requirements, report, findings: Vec::new() };
    checks.ports();
    checks.other_distributions();
    checks.etcd_directory();
    checks.kubelet();
    checks.storage();
    checks.files();
    checks.address();
    checks.network();
    checks.bridge_netfilter();
    checks.system();
    checks.kubeadm_version();
    let firewalls = checks.read_firewalls().await;
    checks.incoming_traffic(&firewalls);
    checks.future_pod_traffic(&firewalls);
    checks.network_manager_settings().await;
    checks.automatic_updates().await;
    checks.reach(super::reachability::LIMIT).await;
    if let Some(required) = &requirements.virtual_ip
        && let Err(message) = Box::pin(preflight::check(host, required)).await
    {
        let (check, fatal) = (VIRTUAL_IP.to_owned(), !requirements.ignores(VIRTUAL_IP));
        checks.findings.push(Finding { check, message, fatal, ..Finding::default() });
    }
    checks.findings
}

/// Runs only the checks that connect to other machines.
pub(super) async fn network_findings(host: &dyn Host, requirements: &Requirements, report: &Preflight) -> Vec<Finding> {
    let mut checks = Checks { host, requirements, report, findings: Vec::new() };
    checks.reach(super::reachability::BLOCKING_LIMIT).await;
    checks.findings
}

impl Checks<'_> {
    /// Records a preflight finding with the problem `seen` and the hint `fix`. A `fatal` finding
    /// becomes a warning if `ignorePreflightErrors` lists `check`.
    pub(super) fn find(&mut self, check: &str, fatal: bool, seen: &str, fix: &str) {
        let fatal = fatal && !self.requirements.ignores(check);
        self.findings.push(Finding { fatal, ..Finding::warning(check, seen, fix) });
    }

    /// Records a preflight warning with the problem `seen` and the hint `fix`, unless
    /// `ignorePreflightErrors` lists `check`.
    pub(super) fn warn(&mut self, check: &str, seen: &str, fix: &str) {
        if !self.requirements.ignored.iter().any(|name| name.eq_ignore_ascii_case(check)) {
            self.find(check, false, seen, fix);
        }
    }

    pub(super) fn text(&self, path: &str) -> String {
        super::read(self.host, path)
    }

    /// Reads a configuration file, without indentation and comment lines.
    pub(super) fn settings_in(&self, path: &str) -> String {
        let text = self.text(path);
        text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';'])).flat_map(|line| [line, "\n"]).collect()
    }

    /// Returns the sorted paths of the files in a directory.
    pub(super) fn paths_in(&self, directory: &str) -> Vec<String> {
        let mut names = self.host.files(directory).unwrap_or_default();
        names.sort_unstable();
        names.iter().map(|name| format!("{directory}/{name}")).collect()
    }

    /// Returns the sorted paths that match `PATH.d/*.conf`.
    pub(super) fn drop_ins(&self, path: &str) -> Vec<String> {
        self.paths_in(&format!("{path}.d")).into_iter().filter(|file| file.ends_with(".conf")).collect()
    }

    /// Concatenates the configuration files in `directory`, without comments. The files are read in
    /// reverse name order, so overriding settings come first.
    pub(super) fn files_in(&self, directory: &str) -> String {
        self.paths_in(directory).iter().rev().map(|file| self.settings_in(file)).collect()
    }

    /// Concatenates the settings of the drop-in files in `{path}.d`, followed by those of the file
    /// `path`.
    pub(super) fn with_drop_ins(&self, path: &str) -> String {
        self.files_in(&format!("{path}.d")) + &self.settings_in(path)
    }

    fn ports(&mut self) {
        let requirements = self.requirements;
        let is_needed = |port: &u16| match *port {
            KUBELET_PORT => true,
            2379 | 2380 => !requirements.etcd_dir.is_empty(),
            10257 | 10259 => requirements.is_control_plane(),
            port => port == requirements.api_port,
        };
        let ports = &self.report.ports_in_use;
        let fatal = ports.iter().any(|port| is_needed(port) && !requirements.ignores(&format!("Port-{port}")));
        let who = |port| self.host.listener(port).unwrap_or_else(|| "a program".to_owned());
        let taken: Vec<String> = ports.iter().map(|port| format!("{} listens on {port}", who(*port))).collect();
        let fix = match (fatal, ports.contains(&KUBELET_PORT)) {
            (true, true) => {
                "another kubelet is running, so this machine may belong to another cluster. Remove it from that \
                 cluster, then stop and disable that service; `kubeadm reset` does not stop k3s, RKE2, k0s or \
                 MicroK8s"
            }
            (true, false) => "Kubernetes needs these ports here, so stop that program or give it another port",
            (false, _) => "stop that program if this machine is to be a control plane that needs these ports",
        };
        // This port is usually taken by a load balancer on the control-plane nodes.
        let of_api = if fatal && ports.contains(&requirements.api_port) { BIND_PORT_HINT } else { "" };
        if !taken.is_empty() {
            self.find("PortsInUse", fatal, &taken.join(", "), &format!("{fix}{of_api}"));
        }
    }

    pub(super) fn other_distributions(&mut self) {
        let is_enabled =
            |name: &&str| self.host.exists(&format!("/etc/systemd/system/multi-user.target.wants/{name}.service"));
        if let Some(name) = DISTRIBUTIONS.into_iter().find(is_enabled) {
            let seen = format!("{name}.service is enabled, and starts another Kubernetes at the next boot");
            self.find("OtherKubernetes", true, &seen, &format!("uninstall it, or `systemctl disable --now {name}`"));
        }
    }

    fn etcd_directory(&mut self) {
        let is_known = self.requirements.role.is_some();
        let dir = if is_known { self.requirements.etcd_dir.trim_end_matches('/') } else { ETCD_DIR };
        let names = |dir: &str| self.host.entries(dir).unwrap_or_default().into_iter();
        let dir_entries: Vec<String> = names(dir).map(|entry| entry.name).filter(|_| !dir.is_empty()).collect();
        // Without the cluster's settings, also look for etcd data in other directories.
        let tops = names("/").filter(|entry| entry.kind != EntryKind::File && !is_known);
        let elsewhere =
            tops.map(|top| format!("/{}/etcd", top.name)).find(|dir| self.host.exists(&format!("{dir}/member")));
        // A directory that contains `member` is reported as a leftover instead.
        if !dir_entries.is_empty() && !dir_entries.iter().any(|name| name == "member") {
            let names = dir_entries[..dir_entries.len().min(NAMES_MAX)].join(", ");
            let seen = format!("{dir} is not empty, so kubeadm refuses to use it for etcd: it contains {names}");
            let fix = format!(
                "set etcd.local.dataDir in the cluster file to a subdirectory, such as {dir}/data, or empty it{}",
                if dir == ETCD_DIR { " (`kubeadm reset -f` does)" } else { "" },
            );
            let is_ignored = self.requirements.ignores(&format!("DirAvailable-{}", dir.replace('/', "-")));
            self.find("EtcdDirectory", is_known && !is_ignored, &seen, &fix);
        }
        if let Some(dir) = elsewhere {
            let seen = format!(
                "{dir} contains etcd data, which blocks a control-plane join if it is the cluster's \
                 etcd.local.dataDir"
            );
            let fix = format!("`kubeadm reset -f` leaves it; if no cluster needs it: `rm -r {dir}/member`");
            self.warn("EtcdData", &seen, &fix);
        }
    }

    /// Returns `(file, name, value)` for each kubelet flag in the machine's unit and environment
    /// files.
    pub(super) fn kubelet_flags(&self) -> Vec<(String, String, String)> {
        let files = self.drop_ins(KUBELET_UNIT).into_iter();
        let mut flags = Vec::new();
        for file in files.chain(KUBELET_FILES.into_iter().chain([KUBELET_UNIT]).map(str::to_owned)) {
            let text = self.settings_in(&file);
            let own = change_detection::flag_values(&text).into_iter();
            flags.extend(own.map(|(name, value)| (file.clone(), name[2..].to_owned(), value.to_owned())));
        }
        flags
    }

    pub(super) fn kubelet(&mut self) {
        let flags = self.kubelet_flags();
        let installed = minor(&self.report.kubelet_version).unwrap_or_default();
        for (file, name, value) in &flags {
            let wanted = self.requirements.kubelet_flags.get(name);
            let is_known = self.requirements.role.is_some();
            if MinorVersion::first_with(installed, |changes| changes.removes_flag(Component::Kubelet, name)).is_some() {
                let seen = format!("{file} gives the kubelet --{name}, a removed flag that prevents it from starting");
                self.find("KubeletFlag", true, &seen, "remove it");
            } else if NODE_IDENTITY_FLAGS.contains(&name.as_str())
                && wanted.map_or(!is_known, |wanted| !wanted.eq_ignore_ascii_case(value))
            {
                let record = wanted
                    .map_or_else(|| "unless it has the same value".to_owned(), |wanted| format!("which has {wanted}"));
                let seen = format!(
                    "{file} gives the kubelet --{name}={value}. This overrides kubeadm's settings and contradicts \
                     Muster's record of this node, {record}"
                );
                let fix = "remove the flag from that file, or give the node this value in the cluster file";
                // Variables and systemd specifiers cannot be expanded here.
                self.find("KubeletFlag", is_known && !value.contains(['$', '%']), &seen, fix);
            }
        }
        if self.host.link_target(KUBELET_UNIT).is_some_and(|target| target == "/dev/null") {
            self.find(
                "KubeletMasked",
                true,
                "kubelet.service is masked, so kubeadm can't start it",
                "`systemctl unmask kubelet`",
            );
        }
        if self.report.swap_on {
            let is_allowed = flags.iter().any(|(_, name, value)| name == "fail-swap-on" && value == "false");
            let swaps = self.text("/proc/swaps");
            let devices: Vec<&str> = swaps.lines().skip(1).filter_map(|line| line.split_whitespace().next()).collect();
            let seen = format!("swap is on ({}), and the kubelet does not start with it", devices.join(", "));
            let device = self.swap_at_boot().map_or("remove it from /etc/fstab (or disable zram)", |(_, fix)| fix);
            let fix = format!(
                "`swapoff -a` and {device}, or set failSwapOn to false under kubeadm.kubelet in the cluster file (in an \
                 imported cluster, in kubelet-config too)"
            );
            if self.requirements.refuses_swap && !is_allowed {
                self.find("Swap", true, &seen, &fix);
            }
        }
    }

    fn files(&mut self) {
        let requirements = self.requirements;
        for path in requirements.paths.iter().filter(|path| !self.host.exists(path)) {
            let default_fix = "install it with the machine's image or manually, or remove it from the cluster file";
            let fix = if path.ends_with("resolv.conf") { RESOLV_CONF_HINT } else { default_fix };
            let seen = format!("the cluster's settings refer to {path}, which does not exist on this machine");
            self.find("FileMissing", true, &seen, fix);
        }
        let plugins = &requirements.volume_plugin_dir;
        if !plugins.is_empty() && !self.host.exists(plugins) && self.host.volume(plugins).read_only {
            let seen = format!(
                "{plugins} cannot be created on a read-only file system, and the controller manager does not start \
                 without it"
            );
            let fix = "in the cluster file, give controllerManager.extraArgs a flex-volume-plugin-dir below /opt, and the \
                       kubelet the same volumePluginDir";
            self.find("VolumePluginDir", true, &seen, fix);
        }
        let earlier =
            ["apiserver.crt", "ca.key", "front-proxy-client.crt"].map(|name| format!("{}/{name}", certificates::PKI));
        if let Some(path) = earlier.iter().find(|path| self.host.exists(path) && self.report.leftovers.is_empty()) {
            let seen = format!("{path} already exists, and kubeadm fails if it belongs to another cluster");
            self.warn("EarlierCertificates", &seen, "remove the file if it is from another cluster");
        }
    }

    pub(super) fn storage(&mut self) {
        let written = ["/etc/kubernetes", KUBELET_DIR, &self.requirements.etcd_dir];
        if let Some(dir) = written.into_iter().find(|dir| !dir.is_empty() && self.host.volume(dir).read_only) {
            let seen = format!("{dir} is on a read-only file system, and kubeadm has to write there");
            self.find("ReadOnly", true, &seen, "mount a writable one there; check `dmesg` for disk errors");
        } else if let Some(seen) = self.disk_pressure() {
            self.warn("DiskSpace", &seen, "free space there, or grow the partition");
        }
    }

    /// Describes the first disk that is too full for a kubelet with default settings.
    fn disk_pressure(&self) -> Option<String> {
        // The kubelet's directory may not exist yet. A runtime without its directory is not in use.
        let mut in_use = DISKS.into_iter().filter(|(dir, _)| *dir == KUBELET_DIR || self.host.exists(dir));
        in_use.find_map(|(dir, space)| {
            let volume = self.host.volume(dir);
            let lack = |what: &str, free: Option<u64>, least: u64| {
                let free = free.filter(|free| *free < least)?;
                Some(format!(
                    "the disk of {dir} has {free} % of its {what} free: by default the kubelet evicts Pods below {least} %"
                ))
            };
            lack("space", volume.free_space_percent, space)
                .or_else(|| lack("inodes", volume.free_inodes_percent, FREE_INODES_PERCENT))
        })
    }

    fn address(&mut self) {
        let of_kubelet = self.requirements.kubelet_flags.get("node-ip").into_iter().flat_map(|list| list.split(','));
        let mut addresses =
            of_kubelet.chain([self.requirements.api_address.as_str()]).filter_map(|text| text.parse().ok());
        if let Some(address) = addresses.find(|address| !self.host.has_address(*address)) {
            let seen =
                format!("the node is configured to use {address}, but no interface of this machine has that address");
            let fix = "set the node's `address` in the cluster file to one that `ip address` shows. A public address in \
                 front of a NAT belongs in the endpoint";
            self.warn("Address", &seen, fix);
        }
    }
}
