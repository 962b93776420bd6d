//! What a machine tells about itself: its hardware [`Facts`] and its [`Preflight`] report. They
//! have this one form in the agent, on the wire, in the state and in the command line.
//!
//! Both are claims: they select records, and let no machine in. Each field below is also a row
//! of what people see, and says whether it identifies a machine. Its bounds follow from its type.
//! CONTRIBUTING.md says how to add one.

mod fields;
mod placeholder;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::certificates::{CertificateEnd, CertificateKind};
use crate::{Selector, claim, is_default};
use Identifies::{As, Host, No};
use fields::{Value, fields};

pub use fields::{Identifies, Row};
pub use placeholder::is_placeholder;

/// The most entries of one list that a server accepts from an agent.
pub const LIST_MAX: usize = 64;
/// Entries of one list in the state, whoever proposes it.
pub const STORED_LIST_MAX: usize = 512;
/// All facts of one machine, in bytes of JSON. A large machine has 3 KiB, and ten thousand unknown
/// machines must fit into the state.
pub const FACTS_MAX: u64 = 16 * 1024;

/// The [`Finding::check`] of a machine that has joined, and whose kubelet does not run.
pub const KUBELET_DOWN: &str = "KubeletDown";

fields! {
    /// What a machine claims to be. A fact that it does not know is empty.
    pub struct Facts {
        /// The kernel's host name.
        hostname: String = ("Hostname", Host),
        /// SMBIOS system UUID, lower case.
        uuid: String = ("UUID", As("uuid")),
        /// SMBIOS product serial number, or that of the device tree.
        serial: String = ("Serial", As("serial")),
        /// SMBIOS chassis asset tag.
        asset: String = ("Asset", As("serial")),
        /// SMBIOS board serial number.
        board_serial: String = ("Board serial", As("serial")),
        /// SMBIOS system manufacturer.
        manufacturer: String = ("Manufacturer", No),
        /// SMBIOS product name, or the model of the device tree.
        product: String = ("Product", No),
        /// `/etc/machine-id`. It belongs to the installed system, so it is no mark of the hardware.
        machine_id: String = ("Machine ID", As("uuid")),
        /// Of its own ports: lower case with colons, sorted. Of an InfiniBand port, the GUID.
        macs: Vec<String> = ("MACs", As("mac")),
        /// From `BOOTIF=` of the kernel's command line.
        boot_mac: String = ("Boot MAC", As("mac")),
        /// Global addresses, the one of the default route first.
        addresses: Vec<String> = ("Addresses", As("address")),
        /// e.g. `x86_64`.
        architecture: String = ("Architecture", No),
        /// The role that the agent's command line asked for.
        wanted_role: String = ("Wants role", No),
        /// The node name that the agent's command line asked for.
        wanted_node_name: String = ("Wants name", As("node")),
        /// Labels from the agent's command line.
        labels: BTreeMap<String, String> = ("Labels", As("label")),
        /// Placeholders of the firmware's maker, which were taken as absent.
        dropped: Vec<Dropped> = ("Dropped", No),
        /// The agent's keys do not survive a reboot.
        ephemeral_state: bool = ("State", No, "ephemeral: keys are lost at a reboot"),
        /// The id of the node that the machine last was, from its journal. It tells a fleet that
        /// was restored from a backup that the machine has already joined. Sent only at enrolment.
        was_node: String = ("Was node", No),
        /// The machine's date (2016-12-19), if no certificate of the fleet is valid on it. Sent
        /// only at enrolment.
        wrong_clock: String = ("Wrong clock", No),
        /// The public id of an enrolment token that was refused, or `malformed`. Sent only when the
        /// machine enrols without that token.
        refused_token: String = ("Refused token", No),
    }
}

fields! {
    /// What a machine looks like before anything is done to it. No secret leaves a server before
    /// this has passed.
    pub struct Preflight {
        /// e.g. `v1.36.2`; empty if not found.
        kubeadm_version: String = ("kubeadm", No),
        /// e.g. `v1.36.2`; empty if not found.
        kubelet_version: String = ("kubelet", No),
        /// e.g. `v1.36.2`; empty if not found.
        kubectl_version: String = ("kubectl", No),
        /// Of a control plane: the tag of the image in its API server's static Pod, e.g. `v1.36.2`.
        api_server_version: String = ("API server", No),
        /// Of a control plane: `--cluster-signing-duration` in its controller manager's static Pod,
        /// e.g. `720h`; empty if the flag is not set.
        signing_duration: String = ("", No),
        /// When `kubeadm upgrade` last wrote here, by the machine's clock, in milliseconds since
        /// the Unix epoch; 0: never.
        upgraded_ms: u64 = ("", No),
        /// e.g. `containerd 2.1.9`; empty if no socket answers.
        container_runtime: String = ("Runtime", No),
        /// Path of the socket that answers.
        cri_socket: String = ("CRI socket", No),
        /// The kernel's release.
        kernel: String = ("Kernel", No),
        /// The machine's clock, milliseconds since the Unix epoch. A server keeps only the offset.
        agent_unix_ms: u64 = ("", No),
        /// The machine's clock minus the server's when the report came in, milliseconds. The server
        /// sets it.
        clock_offset_ms: i64 = ("", No),
        /// Any swap is in use.
        swap_on: bool = ("Swap", No, "on"),
        /// Kubernetes' TCP ports that are already in use.
        ports_in_use: Vec<u16> = ("Ports in use", No),
        /// Paths left from an earlier life.
        leftovers: Vec<String> = ("Leftovers", No),
        /// Its journal says that it has joined, so leftovers are expected.
        joined: bool = ("Member", No),
        /// Phases of `kubeadm join` that its kubeadm can run alone, as its help lists them.
        join_phases: Vec<String> = ("", No),
        /// Of a control plane that has joined: its certificates, kubeconfigs and authorities.
        certificates: Vec<CertificateEnd> = ("", No),
        /// Of a control plane that has joined: kubeadm's static Pods that do not run, such as
        /// `kube-apiserver`.
        stopped_pods: Vec<String> = ("Not running", No),
        /// Of a control plane, also before it has joined: `etcd` and `kube-apiserver` if they fail
        /// their readiness checks, as when etcd has no quorum.
        unready_pods: Vec<String> = ("Not ready", No),
        /// Of a simulated machine: the faults that its simulated cluster shows, separated by spaces.
        simulated_faults: String = ("", No),
        /// Checks that did not pass.
        findings: Vec<Finding> = ("Finding", No),
    }
}

/// A firmware value that was treated as absent, because it is a placeholder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Dropped {
    /// Name of the field.
    pub field: String,
    /// The value that the firmware gave.
    pub value: String,
}

/// One check that did not pass.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Finding {
    /// Name of the check, e.g. `KubeadmMissing`.
    pub check: String,
    /// What is wrong, and what to do.
    pub message: String,
    /// It holds the join back. Other findings are only shown.
    pub fatal: bool,
}

impl Facts {
    /// Normalises the facts that an agent sent. Values that are compared get one spelling. Those
    /// that appear in the server's own messages get a harmless form.
    ///
    /// # Errors
    /// A sentence, if a text, a list or all facts together are too long.
    pub fn accepted(mut self) -> Result<Self, String> {
        for (_, value) in self.values() {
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
        // The state checks this too. Checking here keeps commands that would be refused out of the
        // log.
        self.check_length().map(|()| self)
    }

    /// Refuses facts that are too long together, though each is short enough.
    ///
    /// # Errors
    /// A sentence that names [`FACTS_MAX`].
    pub fn check_length(&self) -> Result<(), String> {
        if serde_json::to_vec(self).is_ok_and(|json| json.len() as u64 <= FACTS_MAX) {
            return Ok(());
        }
        Err(format!("what the machine claims is longer than {FACTS_MAX} bytes"))
    }

    /// The few facts by which a person knows a machine, for a small screen.
    #[must_use]
    pub fn summary(&self) -> Self {
        let Self { hostname, uuid, serial, manufacturer, product, macs, addresses, .. } = self.clone();
        let product = format!("{manufacturer} {product}").trim().to_owned();
        Self { hostname, uuid, serial, product, macs, addresses, ..Self::default() }
    }

    /// Whether all that a selector asks for holds; true for an empty one.
    #[must_use]
    pub fn fit(&self, selector: &Selector) -> bool {
        let same = |wanted: &str, claimed: &str| wanted.is_empty() || wanted.eq_ignore_ascii_case(claimed);
        same(&selector.uuid, &self.uuid)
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
    /// Normalises a report that an agent sent. It is cut to its limits, and the machine's clock is
    /// replaced by its offset from `now_ms`, the server's clock.
    #[must_use]
    pub fn accepted(self, now_ms: u64) -> Self {
        let offset = i128::from(self.agent_unix_ms) - i128::from(now_ms);
        Self { agent_unix_ms: 0, clock_offset_ms: i64::try_from(offset).unwrap_or(i64::MAX), ..self.cut(LIST_MAX) }
    }

    /// Whether nothing holds the join back.
    #[must_use]
    pub fn passes(&self) -> bool {
        !self.findings.iter().any(|finding| finding.fatal)
    }

    /// The finding of that check, if it did not pass.
    #[must_use]
    pub fn finding(&self, check: &str) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.check == check)
    }

    /// Its certificates of one kind.
    pub fn certificates_of(&self, kind: CertificateKind) -> impl Iterator<Item = &CertificateEnd> {
        self.certificates.iter().filter(move |certificate| certificate.kind == kind)
    }

    /// Whether the reports differ in anything but the clock.
    #[must_use]
    pub fn differs_from(&self, other: &Self) -> bool {
        let timeless = |report: &Self| Self { agent_unix_ms: 0, ..report.clone() };
        timeless(self) != timeless(other)
    }
}

#[cfg(test)]
mod tests;
