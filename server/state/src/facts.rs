//! What a machine claims about itself. Claims select records; they never grant anything.

use std::collections::BTreeMap;

pub use muster_cluster::Selector;
use serde::{Deserialize, Serialize};

use crate::{Refusal, limits, weight::bytes_of};

/// Hardware facts as claimed, normalised by the edge (lower case, placeholders dropped).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[serde(default)]
pub struct Facts {
    /// SMBIOS system UUID; empty if absent.
    pub uuid: String,
    /// SMBIOS product serial number.
    pub serial: String,
    /// SMBIOS chassis asset tag.
    pub asset: String,
    /// SMBIOS manufacturer.
    pub manufacturer: String,
    /// SMBIOS product name.
    pub product: String,
    /// SMBIOS board serial number.
    pub board_serial: String,
    /// MAC addresses, sorted.
    pub macs: Vec<String>,
    /// The MAC it booted from.
    pub boot_mac: String,
    /// Its host name.
    pub hostname: String,
    /// Its addresses, the one of the default route first.
    pub addresses: Vec<String>,
    /// e.g. `x86_64`.
    pub architecture: String,
    /// Firmware values dropped as placeholders: field and value.
    pub dropped: Vec<(String, String)>,
    /// The role its command line asked for.
    pub wanted_role: String,
    /// The node name its command line asked for.
    pub wanted_node_name: String,
    /// Labels its command line gave.
    pub labels: BTreeMap<String, String>,
    /// Its keys do not survive a reboot.
    pub ephemeral_state: bool,
    /// Id of the node that it was last, as its journal has it; empty if it was none, or was made
    /// anew since. Said when it enrols.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub was_node: String,
    /// The day that its clock shows, if no certificate of the fleet is valid then. Said when it
    /// enrols.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub wrong_clock: String,
    /// Public id of an enrolment token that it showed in vain, or `malformed`. Said when it enrols
    /// without it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub refused_token: String,
}

impl Facts {
    /// The same claims within the bounds of the state: lists and texts that are too long are cut,
    /// so that a machine can't fill every server's memory.
    pub fn bounded(mut self) -> Self {
        let texts = [
            &mut self.uuid,
            &mut self.serial,
            &mut self.asset,
            &mut self.manufacturer,
            &mut self.product,
            &mut self.board_serial,
            &mut self.boot_mac,
            &mut self.hostname,
            &mut self.architecture,
            &mut self.wanted_role,
            &mut self.wanted_node_name,
            &mut self.was_node,
            &mut self.wrong_clock,
            &mut self.refused_token,
        ];
        texts.into_iter().for_each(cut);
        bound_list(&mut self.macs);
        bound_list(&mut self.addresses);
        self.dropped.truncate(limits::CLAIMS_MAX);
        for (field, value) in &mut self.dropped {
            cut(field);
            cut(value);
        }
        let labels = std::mem::take(&mut self.labels).into_iter().take(limits::CLAIMS_MAX);
        self.labels = labels.map(|(key, value)| (claim(&key), claim(&value))).collect();
        self
    }
}

impl Facts {
    /// Whether all that a selector asks for holds; true for an empty one.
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

    /// Refuses claims that are too long together, though each is short enough.
    ///
    /// # Errors
    /// [`Refusal::Invalid`].
    pub fn check_length(&self) -> Result<(), Refusal> {
        if bytes_of(self) <= limits::FACTS_MAX {
            return Ok(());
        }
        Err(Refusal::invalid("facts", format!("what the machine claims is longer than {} bytes", limits::FACTS_MAX)))
    }
}

fn claim(text: &str) -> String {
    limits::clip_to(text, limits::CLAIM_MAX)
}

fn cut(text: &mut String) {
    if text.len() > limits::CLAIM_MAX {
        *text = claim(text);
    }
}

fn bound_list(list: &mut Vec<String>) {
    list.truncate(limits::CLAIMS_MAX);
    list.iter_mut().for_each(cut);
}

/// What the machine looked like before anything was done to it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[serde(default)]
pub struct Preflight {
    /// e.g. `v1.36.2`; empty if not found.
    pub kubeadm_version: String,
    /// e.g. `v1.36.2`; empty if not found.
    pub kubelet_version: String,
    /// e.g. `v1.36.2`; empty if not found.
    pub kubectl_version: String,
    /// e.g. `containerd 2.1.9`.
    pub container_runtime: String,
    /// Path of the CRI socket.
    pub cri_socket: String,
    /// Kernel release.
    pub kernel: String,
    /// Agent's clock minus server's clock when the report came in, milliseconds.
    pub clock_offset_ms: i64,
    /// Swap is on.
    pub swap_on: bool,
    /// TCP ports of Kubernetes in use.
    pub ports_in_use: Vec<u32>,
    /// Paths left from an earlier life.
    pub leftovers: Vec<String>,
    /// Checks that did not pass.
    pub findings: Vec<Finding>,
    /// Its journal says it has joined.
    pub joined: bool,
    /// Phases of `kubeadm join` that its kubeadm can run alone; none from an agent that does not
    /// say.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub join_phases: Vec<String>,
}

impl Preflight {
    /// The same report within the bounds of the state.
    pub fn bounded(mut self) -> Self {
        let texts = [
            &mut self.kubeadm_version,
            &mut self.kubelet_version,
            &mut self.kubectl_version,
            &mut self.container_runtime,
            &mut self.cri_socket,
            &mut self.kernel,
        ];
        texts.into_iter().for_each(cut);
        bound_list(&mut self.leftovers);
        bound_list(&mut self.join_phases);
        self.ports_in_use.truncate(limits::CLAIMS_MAX);
        // What holds the machine back must not be cut off by what merely is shown.
        if self.findings.len() > limits::CLAIMS_MAX {
            self.findings.sort_by_key(|finding| !finding.fatal);
            self.findings.truncate(limits::CLAIMS_MAX);
        }
        for finding in &mut self.findings {
            cut(&mut finding.check);
            finding.message = limits::clip(&finding.message);
        }
        self
    }
}

/// One check that did not pass.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Finding {
    /// Name of the check.
    pub check: String,
    /// What is wrong, and the fix.
    pub message: String,
    /// It holds the join back.
    pub fatal: bool,
}
