//! Data that a machine reports about itself: its hardware [`Facts`] and its [`Preflight`] report.
//!
//! Servers cannot verify this data. They use it to match a machine to a node or pool, but never as
//! a credential. See CONTRIBUTING.md for how to add a field.

mod fields;
mod placeholder;
mod uuid;

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::certificates::{CertificateKind, CertificateValidity};
use crate::configuration::difference::Difference;
use crate::configuration::encryption::{Encryption, KeyFingerprint};
use crate::conversion::Layout;
use crate::install::disk::Disk;
use crate::{Selector, claim, is_default};
use fields::{Value, fields};

pub use fields::Row;
pub use placeholder::is_placeholder;
pub use uuid::{is_same_uuid, uuid_key};

/// The maximum number of entries per list that a server accepts from an agent.
pub const LIST_MAX: usize = 64;
/// The maximum length of a list in the facts or preflight report that the replicated state stores
/// for a machine.
pub const STORED_LIST_MAX: usize = 512;
/// The maximum size of one machine's facts, in bytes of JSON. A large machine's facts take 3 KiB.
/// The limit is kept low because the replicated state must have room for 10,000 unapproved
/// machines.
pub const FACTS_MAX: u64 = 16 * 1024;

/// The [`Finding::check`] reported when the kubelet is not running on a joined machine.
pub const KUBELET_DOWN: &str = "KubeletDown";
/// The [`Finding::check`] reported when a joined machine's kubelet has no valid client certificate.
pub const KUBELET_CERTIFICATE: &str = "KubeletCertificate";
/// The [`Finding::check`] reported when a Node is not Ready, and its kubelet trusts none of the cluster's CAs.
pub const FOREIGN_CA: &str = "ForeignCa";
/// The [`Finding::check`] reported when a software RAID array of a joined machine lacks a disk.
pub const DISK_DEGRADED: &str = "DiskDegraded";
/// The [`Finding::check`] reported when a machine has been reset since it joined.
pub const WAS_RESET: &str = "WasReset";
/// The [`Finding::check`] reported when a machine was joined to the cluster outside Muster, and its
/// Node has the approved name and role. Muster can adopt such a machine.
pub const CLUSTER_MEMBER: &str = "ClusterMember";
/// The [`Finding::check`] reported when a machine was joined to the cluster outside Muster, but its
/// Node's name or role differs from the approved one.
pub const MEMBER_MISMATCH: &str = "MemberMismatch";
/// The [`Finding::check`] reported when a machine runs a Node, and its agent lacks the cluster's settings.
pub const RUNNING_NODE: &str = "RunningNode";
/// The checks that keep a machine from joining, but not from being adopted.
pub const ADOPTABLE: [&str; 2] = [CLUSTER_MEMBER, RUNNING_NODE];

fields! {
    /// The self-reported identity and hardware of a machine. Unknown facts are empty.
    pub struct Facts {
        /// The kernel's host name.
        hostname: String = "Hostname",
        /// SMBIOS system UUID, lower case.
        uuid: String = "UUID",
        /// The SMBIOS product serial number, or the device tree's serial number.
        serial: String = "Serial",
        /// SMBIOS chassis asset tag.
        asset: String = "Asset",
        /// SMBIOS board serial number.
        board_serial: String = "Board serial",
        /// SMBIOS system manufacturer.
        manufacturer: String = "Manufacturer",
        /// The SMBIOS product name, or the device tree's model.
        product: String = "Product",
        /// `/etc/machine-id`. It identifies the OS installation, so it is not a hardware
        /// identifier.
        machine_id: String = "Machine ID",
        /// The MAC addresses of the machine's network interfaces, sorted, in lower case with
        /// colons. For an InfiniBand port, the value is the port's GUID.
        macs: Vec<String> = "MACs",
        /// The MAC address from `BOOTIF=` on the kernel command line.
        boot_mac: String = "Boot MAC",
        /// The global IP addresses, starting with the address of the default route.
        addresses: Vec<String> = "Addresses",
        /// The CPU architecture, such as `x86_64`.
        architecture: String = "Architecture",
        /// The number of logical CPUs that are online.
        cpus: u32 = "CPUs",
        /// The memory that the kernel can use, in MiB.
        memory_mib: u64 = "Memory (MiB)",
        /// The physical disks, sorted by name. A machine with very many reports only the first ones.
        disks: Vec<Disk> = "Disk",
        /// The number of NVIDIA, AMD and Intel GPUs of each model. A model is the vendor and the PCI
        /// device ID, such as `nvidia:2330`.
        gpus: BTreeMap<String, u32> = "GPUs",
        /// Whether the root file system is in memory, as after a network boot.
        runs_from_memory: bool = "Root" => "in memory",
        /// The role requested on the agent's command line.
        wanted_role: String = "Wants role",
        /// The node name requested on the agent's command line.
        wanted_node_name: String = "Wants name",
        /// Labels from the agent's command line.
        labels: BTreeMap<String, String> = "Labels",
        /// Firmware values that were ignored because they are vendor placeholders.
        dropped: Vec<Dropped> = "Dropped",
        /// Whether the agent's state is not persistent, so that it loses its private keys when the
        /// machine reboots.
        ephemeral_state: bool = "State" => "ephemeral: keys are lost at a reboot",
        /// Whether the agent can replace its binary: a [`SelfUpdate`](crate::agent_release::SelfUpdate).
        self_update: String = "Self-update",
        /// The node ID that the machine had when it last joined a cluster. The agent sends it only
        /// at enrolment. Servers restored from an old backup use it to recognise a machine that has
        /// already joined.
        was_node: String = "Was node",
        /// The number of the machine's last join attempt.
        join_attempt: u16 = "",
        /// The newest [revision](crate::ca_rotation::Revisions) of the PKI that the machine has loaded.
        /// Sent only at enrolment, because the [`Preflight`] report has it.
        key_revision: u64 = "",
        /// The newest configuration generation that the machine has applied. Sent only at enrolment.
        generation: u64 = "",
        /// The date on the machine's clock, such as 2016-12-19, if the clock is so wrong that the
        /// servers' certificates appear invalid. Otherwise empty. Sent only at enrolment.
        wrong_clock: String = "Wrong clock",
        /// The public ID of an enrolment token that the server rejected, or `malformed` if the
        /// token could not be parsed. Sent only when the machine falls back to enrolling without a
        /// token.
        refused_token: String = "Refused token",
    }
}

fields! {
    /// The results of a machine's preflight checks. Servers send a machine no secrets until its
    /// report passes.
    pub struct Preflight {
        /// The kubeadm version, such as `v1.36.2`. Empty if kubeadm is not installed.
        kubeadm_version: String = "kubeadm",
        /// The kubelet version, such as `v1.36.2`. Empty if the kubelet is not installed.
        kubelet_version: String = "kubelet",
        /// The kubectl version, such as `v1.36.2`. Empty if kubectl is not installed.
        kubectl_version: String = "kubectl",
        /// Control plane only: the image tag of the API server's static Pod, such as `v1.36.2`.
        api_server_version: String = "API server",
        /// Control plane only: the controller manager's `--cluster-signing-duration`, such as
        /// `720h`. Empty if the flag is not set.
        signing_duration: String = "",
        /// When `kubeadm upgrade` last ran on the machine, in Unix milliseconds by the machine's
        /// clock. 0 if it has never run.
        upgraded_ms: u64 = "",
        /// The SHA-256 of the names of a joined node's kubelet flags. A new kubelet accepts either
        /// all nodes with the same digest or none.
        kubelet_flags_digest: String = "",
        /// The [fields of the kubelet's configuration](crate::configuration::kubelet_overrides::Overrides) that
        /// something outside Muster overrides on a joined node.
        kubelet_overrides: BTreeMap<String, String> = "",
        /// The sysctls that a file sets at boot after the host settings, each with the path of that file.
        sysctl_overrides: BTreeMap<String, String> = "",
        /// Whether the configuration of a joined node's containerd shows that it would ignore `host.registries`.
        ignores_registries: bool = "",
        /// The container runtime and version, such as `containerd 2.1.9`. Empty if no CRI socket
        /// responds.
        container_runtime: String = "Runtime",
        /// The path of the CRI socket that responded.
        cri_socket: String = "CRI socket",
        /// The container runtime's sandbox image. Reported only by nodes that have joined, and empty
        /// if it is unknown.
        sandbox_image: String = "",
        /// The SHA-256 of each image archive that the agent has imported.
        image_archives: Vec<String> = "",
        /// The SHA-256 of the files of containerd and runc that the agent has installed from a bundle.
        runtime_files: Vec<String> = "",
        /// The `PRETTY_NAME` of os-release(5), such as `Debian GNU/Linux 13 (trixie)`.
        os: String = "OS",
        /// The release of the running kernel.
        kernel: String = "Kernel",
        /// The number of packages that have an update (`all`) and a security update (`security`),
        /// according to a joined node's package lists. Empty if it is unknown.
        pending_updates: BTreeMap<String, u32> = "Pending updates",
        /// The negotiated speed of each network port that has a link, in Mbit/s, by interface name.
        link_speeds: BTreeMap<String, u32> = "Links (Mbit/s)",
        /// The machine's clock, in milliseconds since the Unix epoch. The server stores only the
        /// offset.
        agent_unix_ms: u64 = "",
        /// The machine's clock minus the server's clock when the report arrived, in milliseconds.
        /// Set by the server.
        clock_offset_ms: i64 = "",
        /// Whether any swap is enabled.
        swap_on: bool = "Swap" => "on",
        /// The TCP ports that Kubernetes needs and that are already in use.
        ports_in_use: Vec<u16> = "Ports in use",
        /// Paths left over from an earlier installation.
        leftovers: Vec<String> = "Leftovers",
        /// Whether the agent has recorded a completed join on disk. If so, existing Kubernetes
        /// files on the machine are expected.
        joined: bool = "Member",
        /// The `kubeadm join` phases that can run individually, as listed in kubeadm's help.
        join_phases: Vec<String> = "",
        /// The expiry of each certificate, kubeconfig and CA on the machine. Reported only by
        /// control plane nodes that have joined.
        certificates: Vec<CertificateValidity> = "",
        /// The kubeadm static Pods that are not running, such as `kube-apiserver`. Reported only by
        /// control plane nodes that have joined.
        stopped_pods: Vec<String> = "Not running",
        /// The static Pods among `etcd` and `kube-apiserver` that fail their readiness checks, for
        /// example because etcd has no quorum. Reported only by control plane nodes, during and
        /// after their join.
        unready_pods: Vec<String> = "Not ready",
        /// The newest configuration generation that the node has applied. 0 if it has none.
        generation: u64 = "",
        /// The digest of the control plane configuration that the node has applied.
        control_plane_digest: String = "",
        /// The digest of the kubelet configuration that the node has applied.
        kubelet_digest: String = "",
        /// The digest of the host settings that the machine has, also before its join.
        host_digest: String = "",
        /// The [revision](crate::ca_rotation::Revisions) of the PKI that the control plane has loaded.
        control_plane_pki: u64 = "",
        /// The revision of the PKI that the kubelet has loaded.
        kubelet_pki: u64 = "",
        /// The `sha256:…` pins of the CAs in a joined node's `kubelet.conf`. Empty if they are unknown.
        ca_pins: Vec<String> = "",
        /// Whether none of those CAs has signed the kubelet's client certificate.
        has_foreign_kubelet_certificate: bool = "",
        /// The API servers that the node's kubeconfigs name, each as `HOST:PORT`. Omits the node's
        /// own API server, unless an administrator's kubeconfig names it.
        api_endpoints: Vec<String> = "",
        /// The local changes: differences between the node's files and what Muster rendered.
        drift: Vec<Difference> = "",
        /// The reason why the agent cannot determine `drift`. Empty if it can.
        drift_error: String = "",
        /// How a joined node differs from kubeadm's layout, or differed before its conversion.
        layout: Layout = "",
        /// Control plane only: whether the API server runs with `--encryption-provider-config`.
        has_encryption_config: bool = "",
        /// Control plane only: the keys in the API server's encryption configuration. Empty if it has
        /// none, or if the file is invalid.
        encryption_keys: Vec<KeyFingerprint> = "",
        /// Control plane only: the state of each virtual IP that the node is configured for.
        virtual_ips: Vec<crate::virtual_ip::Status> = "Virtual IP",
        /// The space-separated names of the faults injected into a simulated cluster, such as
        /// `DnsDown`. Reported only by simulated machines.
        simulated_faults: String = "",
        /// The checks that failed.
        findings: Vec<Finding> = "Finding",
    }
}

/// A firmware value that was treated as absent, because it is a placeholder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Dropped {
    /// The name of the hardware attribute whose firmware value was ignored as a placeholder.
    pub field: String,
    /// The value reported by the firmware.
    pub value: String,
}

/// A failed preflight check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Finding {
    /// The name of the check, such as `KubeadmMissing`.
    pub check: String,
    /// What the check has seen.
    pub message: String,
    /// How to fix that. Empty if the message says so.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub fix: String,
    /// Whether the finding blocks the join.
    pub fatal: bool,
}

impl Finding {
    /// Creates a finding that blocks nothing, from what the check has seen and how to fix that.
    #[must_use]
    pub fn warning(check: &str, seen: &str, fix: &str) -> Self {
        Self { check: check.to_owned(), message: seen.to_owned(), fix: fix.to_owned(), ..Self::default() }
    }

    /// Creates a finding that blocks the join.
    #[must_use]
    pub fn fatal(check: &str, seen: &str, fix: &str) -> Self {
        Self { fatal: true, ..Self::warning(check, seen, fix) }
    }
}

/// Formats what the check has seen, and the fix.
impl std::fmt::Display for Finding {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}{}{}", self.message, if self.fix.is_empty() { "" } else { ". Fix: " }, self.fix)
    }
}

impl Facts {
    /// Returns the reported addresses that are valid, in their order.
    pub fn ip_addresses(&self) -> impl Iterator<Item = IpAddr> + '_ {
        self.addresses.iter().filter_map(|address| address.parse().ok())
    }

    /// Validates the hardware facts sent by an agent and normalises them. For example, the UUID,
    /// host name and MAC addresses are converted to lower case.
    ///
    /// # Errors
    /// Returns a message if a string, a list or the facts as a whole exceed their size limit.
    pub fn accepted(mut self) -> Result<Self, String> {
        for value in self.values() {
            if value.texts().iter().any(|text| text.len() > claim::TEXT_MAX) {
                return Err(format!("a hardware fact is longer than {} bytes", claim::TEXT_MAX));
            }
            if value.entries() > LIST_MAX {
                return Err(format!("a list of hardware facts has more than {LIST_MAX} entries"));
            }
        }
        for text in [&mut self.uuid, &mut self.boot_mac, &mut self.hostname].into_iter().chain(&mut self.macs) {
            *text = text.trim().to_ascii_lowercase();
        }
        self.macs.sort();
        self.macs.dedup();
        self.wrong_clock = claim::day(&self.wrong_clock);
        self.refused_token = claim::word(&self.refused_token);
        // The state machine checks this too. Checking here keeps invalid commands out of the Raft
        // log.
        self.check_length().map(|()| self)
    }

    /// Checks the total serialised size of the facts.
    ///
    /// # Errors
    /// Returns a message if the size exceeds [`FACTS_MAX`].
    pub fn check_length(&self) -> Result<(), String> {
        if serde_json::to_vec(self).is_ok_and(|json| json.len() as u64 <= FACTS_MAX) {
            return Ok(());
        }
        Err(format!("the machine's facts are longer than {FACTS_MAX} bytes"))
    }

    /// Returns only the facts that help a person recognise the machine, for compact displays.
    #[must_use]
    pub fn summary(&self) -> Self {
        let Self { hostname, uuid, serial, manufacturer, product, macs, addresses, .. } = self.clone();
        let product = format!("{manufacturer} {product}").trim().to_owned();
        Self { hostname, uuid, serial, product, macs, addresses, ..Self::default() }
    }

    /// Returns whether the facts match every field that `selector` sets. An empty selector matches
    /// all machines.
    #[must_use]
    pub fn fit(&self, selector: &Selector) -> bool {
        let same = |wanted: &str, claimed: &str| wanted.is_empty() || wanted.eq_ignore_ascii_case(claimed);
        (selector.uuid.is_empty() || is_same_uuid(&selector.uuid, &self.uuid))
            && same(&selector.serial, &self.serial)
            && same(&selector.hostname, &self.hostname)
            && same(&selector.asset, &self.asset)
            && same(&selector.product, &self.product)
            && same(&selector.manufacturer, &self.manufacturer)
            && same(&selector.board_serial, &self.board_serial)
            && (selector.macs.is_empty()
                || selector.macs.iter().any(|mac| self.macs.iter().any(|has| has.eq_ignore_ascii_case(mac))))
            && selector.labels.iter().all(|(key, value)| self.labels.get(key) == Some(value))
    }
}

impl Preflight {
    /// Prepares an agent's preflight report for storage. Truncates oversized values, and replaces
    /// the machine's timestamp with its offset from the server's time, `now_ms`.
    #[must_use]
    pub fn accepted(self, now_ms: u64) -> Self {
        let clock_offset_ms = Self::clock_offset_ms(self.agent_unix_ms, now_ms);
        Self { agent_unix_ms: 0, clock_offset_ms, ..self.cut(LIST_MAX) }
    }

    /// Returns a machine's clock minus the server's, in milliseconds, clamped to what a report stores.
    #[must_use]
    pub fn clock_offset_ms(agent_unix_ms: u64, now_ms: u64) -> i64 {
        fields::clamp_signed(i64::try_from(i128::from(agent_unix_ms) - i128::from(now_ms)).unwrap_or(i64::MAX))
    }

    /// Returns the report for display. A joined node's own files and ports are no leftovers.
    #[must_use]
    pub fn displayed(self) -> Self {
        if self.joined { Self { leftovers: Vec::new(), ports_in_use: Vec::new(), ..self } } else { self }
    }

    /// Returns whether the report has no fatal findings.
    #[must_use]
    pub fn passes(&self) -> bool {
        !self.findings.iter().any(|finding| finding.fatal)
    }

    /// Returns the finding for `check`, or `None` if that check passed.
    #[must_use]
    pub fn finding(&self, check: &str) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.check == check)
    }

    /// Returns the encryption configuration of the node's API server, without its secrets. Returns
    /// `None` if it is unknown.
    #[must_use]
    pub fn encryption(&self) -> Option<Encryption> {
        let is_known = !self.has_encryption_config || !self.encryption_keys.is_empty();
        Encryption::from_fingerprints(&self.encryption_keys).filter(|_| is_known)
    }

    /// Returns the certificates of the given kind.
    pub fn certificates_of(&self, kind: CertificateKind) -> impl Iterator<Item = &CertificateValidity> {
        self.certificates.iter().filter(move |certificate| certificate.kind == kind)
    }

    /// Returns whether the reports differ, ignoring `agent_unix_ms`.
    #[must_use]
    pub fn differs_from(&self, other: &Self) -> bool {
        let timeless = |report: &Self| Self { agent_unix_ms: 0, ..report.clone() };
        timeless(self) != timeless(other)
    }
}

#[cfg(test)]
mod tests;
