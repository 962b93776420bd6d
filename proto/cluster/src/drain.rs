//! The input and the result of one round of cordons and evictions. docs/maintenance.md has the rules.

use serde::{Deserialize, Serialize};

/// The annotation on a Node whose cordon is Muster's. No other cordon is lifted.
pub const CORDONED_BY: &str = "muster/cordoned";

/// The finding of a machine whose packages want a reboot. It is not fatal.
pub const REBOOT_REQUIRED: &str = "RebootRequired";

/// One round of cordons and evictions, which takes some seconds at most. The leader
/// repeats it until no Pod is left.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Drain {
    /// Nodes to cordon, and whose Pods are evicted.
    pub drain: Vec<DrainedNode>,
    /// Names of Nodes whose cordon is lifted, if it is Muster's.
    pub uncordon: Vec<String>,
}

/// A Node that is to be emptied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DrainedNode {
    /// Its name.
    pub name: String,
    /// The value of [`CORDONED_BY`], for people, such as `upgrade to v1.34.3`.
    pub why: String,
    /// Pods without a controller are evicted too. Nothing makes them again.
    pub force: bool,
}

/// The result of a round.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Drained {
    /// One for each Node of [`Drain::drain`].
    pub nodes: Vec<PodsLeft>,
    /// Those of [`Drain::uncordon`] that have no cordon of Muster's any more.
    pub uncordoned: Vec<String>,
    /// Those among them that somebody else has cordoned, and that stay so.
    pub still_cordoned: Vec<String>,
    /// Names of all Nodes of the cluster that are not Ready.
    pub not_ready: Vec<String>,
    /// Names of all Nodes of the cluster that have a cordon which Muster did not set.
    pub cordoned_by_others: Vec<String>,
}

/// What keeps a Node from being empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PodsLeft {
    /// The Node's name.
    pub node: String,
    /// Pods that still have to leave; 0: it is drained. Those of DaemonSets and static Pods stay.
    pub pods: u32,
    /// A sentence that names the first of them and why it stays, with its budget; empty if none.
    pub waits_for: String,
}
