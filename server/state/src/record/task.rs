//! Tasks: host work that the leader assigns to a joined machine.

use muster_cluster::drift::MachineSettings;
use serde::{Deserialize, Serialize};

/// The input of a job that the leader planned, as opposed to a join step, a user-requested job or
/// maintenance. Every task is idempotent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Task {
    /// Take an etcd snapshot, encrypted to the key with this ID.
    TakeSnapshot(String),
    /// Restore the settings that the machine has lost.
    ReconcileMachine(MachineSettings),
}
