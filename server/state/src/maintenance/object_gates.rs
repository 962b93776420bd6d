//! What the leader has read of the gates on a cluster's own objects (docs/clusters/protect-storage.md).
//!
//! The settling time is measured between committed readings, so it depends on no leader's memory.

use serde::{Deserialize, Serialize};

use super::record::{Cycle, Step};
use crate::record::{Cluster, Node};

/// How long a reading counts after its start, in milliseconds. A longer gap between two readings could hide a failure,
/// so it restarts the settling time.
pub const READING_TTL_MS: u64 = 15_000;

/// The last reading of one pool's gates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ObjectReading {
    /// The revision of the cluster's spec that had the gates.
    pub revision: u64,
    /// Whether all objects satisfied the pool's gates, or else the first failure.
    pub verdict: ObjectVerdict,
}

/// Whether the objects satisfy a pool's gates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum ObjectVerdict {
    /// They do not, or cannot be read. Contains a text that names the first failing object, or the error.
    Fails(String),
    /// They do. Times are in Unix milliseconds.
    Holds {
        /// When the first of an unbroken series of such readings was committed.
        since_ms: u64,
        /// When the last one started.
        read_ms: u64,
    },
}

impl Cluster {
    /// Checks whether any pool has gates on objects.
    pub fn has_object_gates(&self) -> bool {
        self.spec.pools.iter().any(|pool| pool.health_gate.has_objects())
    }

    /// Returns the last reading of the gates of the pool `name`, unless the spec has changed since.
    pub fn object_verdict(&self, name: &str) -> Option<&ObjectVerdict> {
        let reading = self.maintenance.gate.objects.get(name)?;
        (reading.revision == self.revision).then_some(&reading.verdict)
    }

    /// Checks whether Muster is cutting the power of `node`, and has not seen it boot since.
    pub(crate) fn is_cutting_power_of(&self, node: &Node) -> bool {
        let place = node.placement().and_then(|placement| self.place(&placement.name));
        place.is_some_and(|place| place.former == node.id && place.boot_id == node.boot_id && !place.has_returned)
    }
}

impl Cycle {
    /// Checks whether the node stays cordoned after its Pods were evicted.
    pub(crate) fn is_held_after_evictions(&self) -> bool {
        self.step == Step::Held && !self.only_cordons() && (self.drained_ms > 0 || self.daemons.is_some())
    }
}
