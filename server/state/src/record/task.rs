//! Host work that the leader gives to a joined machine.

use muster_cluster::upkeep::MachineSettings;
use serde::{Deserialize, Serialize};

/// The input of a job that is neither a step of a join, an order nor maintenance. Each is safe to
/// repeat.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Task {
    /// Take a snapshot of etcd, encrypted for the key with this id.
    TakeSnapshot(String),
    /// Restore the settings that the machine has lost.
    KeepMachine(MachineSettings),
}
