//! What a machine tells about itself: its hardware [`Facts`] and its [`Preflight`] report. They
//! have this one form in the agent, on the wire, in the state and in the command line.
//!
//! Both are claims: they select records, and never grant anything. Each field below is also a row
//! of what people see, and says whether it identifies a machine. Its bounds follow from its type.
//! CONTRIBUTING.md says how to add one.

mod fields;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Selector, claim, is_default};
use Identifies::{As, Host, No};
use fields::{Value, fields};

pub use fields::{Identifies, Row};

/// Entries of one list that a server takes from an agent. A machine with more network cards is not
/// believed.
pub const LIST_MAX: usize = 64;
/// Entries of one list in the state, whoever proposes it.
pub const STORED_LIST_MAX: usize = 512;
/// All facts of a machine together, bytes of JSON. A large machine has 3 KiB, and ten thousand that
/// nobody knows must fit into the state.
pub const FACTS_MAX: u64 = 16 * 1024;

fields! {
    /// What a machine claims to be. A fact that it does not know is empty.
    pub struct Facts {
        /// The kernel's host name.
        hostname: String = ("Hostname", Host),
        /// SMBIOS system UUID, lower case.
        uuid: String = ("UUID", As("uuid")),
        /// SMBIOS product serial number.
        serial: String = ("Serial", As("serial")),
        /// SMBIOS chassis asset tag.
        asset: String = ("Asset", As("serial")),
        /// SMBIOS board serial number.
        board_serial: String = ("Board serial", As("serial")),
        /// SMBIOS system manufacturer.
        manufacturer: String = ("Manufacturer", No),
        /// SMBIOS product name.
        product: String = ("Product", No),
        /// Lower case with colons, sorted, without loopback and virtual interfaces.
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
        /// Id of the node that it was last, as its journal has it. A fleet that goes on from a
        /// backup learns so that the machine has joined already. Told only when it enrols.
        was_node: String = ("Was node", No),
        /// The day that its clock shows (2016-12-19), if no certificate of the fleet is valid then.
        /// Told only when it enrols.
        wrong_clock: String = ("Wrong clock", No),
        /// Public id of an enrolment token that it showed in vain, or `malformed`. Told only when
        /// it enrols without that token.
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
        /// TCP ports of Kubernetes that somebody listens on.
        ports_in_use: Vec<u16> = ("Ports in use", No),
        /// Paths left from an earlier life.
        leftovers: Vec<String> = ("Leftovers", No),
        /// Its journal says that it has joined, so leftovers are expected.
        joined: bool = ("Member", No),
        /// Phases of `kubeadm join` that its kubeadm can run alone, as its help lists them.
        join_phases: Vec<String> = ("", No),
        /// Checks that did not pass.
        findings: Vec<Finding> = ("Finding", No),
    }
}

/// A value of the firmware that was taken as absent.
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
    /// What a server makes of the facts that an agent sent. Values that are compared get one
    /// spelling. Those that stand in the server's own sentences get a harmless form.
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
        // The state checks this too. Here it keeps out of the log what would be refused.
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
    /// What a server makes of a report that an agent sent: it is cut to its bounds, and has the
    /// offset from `now_ms`, the server's clock, in place of the machine's clock.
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

    /// Whether it tells a server something new: all but the clock.
    #[must_use]
    pub fn differs_from(&self, other: &Self) -> bool {
        let timeless = |report: &Self| Self { agent_unix_ms: 0, ..report.clone() };
        timeless(self) != timeless(other)
    }
}

#[cfg(test)]
mod tests;
