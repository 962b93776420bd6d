//! Muster's replicated state machine: the records that every server holds, and the commands that
//! change them.
//!
//! [`State`] holds the fleet's clusters, nodes, tokens, servers and users; the record types are in
//! [`record`]. Each Raft log entry carries a [`Command`] in a [`CommandEnvelope`]. [`State::apply`]
//! executes it and returns a [`Reply`] or a [`Refusal`], together with the [`Change`]s that
//! watchers must be notified of. A refusal is a normal, replicated result and leaves the records
//! unchanged.
//!
//! The state machine is deterministic: the same log produces the same bytes on every replica. This
//! crate therefore uses no clock, randomness or I/O. The proposer supplies timestamps and IDs, and
//! `Cargo.toml` and `clippy.toml` exclude APIs that could differ between replicas.
//!
//! Each feature has up to three layers: its records and their queries, `policy` for what depends on the
//! [`disruption`] policy, and `commands`, which alone change the state. None uses a later one.
//!
//! Start with [`State::apply`], then read [`command`] (one command per file) and [`record`]. Read
//! [`version`] before changing a command or a record.
//!
//! # Examples
//!
//! Replicas that apply the same log entry have identical snapshots:
//!
//! ```
//! use muster_state::{Stamp, State, command::Sweep};
//!
//! let (mut leader, mut follower) = (State::default(), State::default());
//! for replica in [&mut leader, &mut follower] {
//!     let applied = replica.apply(Stamp { now_ms: 1_000 }, Sweep {}.into());
//!     assert!(applied.reply.is_ok());
//! }
//! assert_eq!(leader.now_ms, 1_000);
//! assert_eq!(leader.to_snapshot()?, follower.to_snapshot()?);
//! # Ok::<(), muster_state::SnapshotError>(())
//! ```

#![deny(clippy::disallowed_types, clippy::disallowed_methods, reason = "see clippy.toml")]
#![deny(clippy::wildcard_enum_match_arm, reason = "every match must handle a new variant explicitly")]

mod addons;
mod artifacts;
pub mod audit;
pub mod ca_rotation;
mod certificate_renewal;
pub mod clusters;
pub mod command;
pub mod configuration;
pub mod conflict;
pub mod conversion;
pub mod csr;
pub mod disruption;
pub mod drift;
pub mod enrolment;
pub mod etcd;
pub mod etcd_backup;
mod event_budget;
pub mod facts;
pub mod fleet;
mod hash;
pub mod id;
mod index;
pub mod install;
pub mod jobs;
pub mod join;
pub mod limits;
pub mod maintenance;
pub mod message;
pub mod nodes;
mod oidc;
pub mod operation;
pub mod order;
pub mod phase;
pub mod power;
mod reason;
pub mod record;
pub mod refusal;
pub mod removal;
pub mod restore;
pub mod servers;
mod size_limit;
mod snapshot;
pub mod snapshot_copy;
mod state;
#[cfg(feature = "testing")]
#[allow(
    missing_docs,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    clippy::unwrap_used,
    reason = "used only by tests"
)]
pub mod testing;
pub mod topology;
pub mod users;
pub mod version;
mod virtual_ip;

pub use clusters::pause::{CLOCK_TOLERANCE_MS, PauseReason};
pub use command::{Command, CommandEnvelope, Reply, Request, TypedCommand};
pub use disruption::Blocker;
pub use enrolment::device_keys::DeviceKeyOutcome;
pub use enrolment::duplicate_hardware::{HardwareMatch, IdentifierKind, Likeness};
pub use enrolment::naming::ClaimedName;
pub use enrolment::node_tokens::{NodeToken, NodeTokens};
pub use fleet::restore::{NewFleet, RestoreError};
pub use fleet::secrets::SecretName;
pub use id::{ClusterId, FleetId, JobId, NodeId, TokenId};
pub use message::Message;
pub use muster_bytes::{Bytes, Digest, Sealed};
pub use muster_model::NodeName;
pub use muster_planted_bugs as planted;
pub use nodes::health::NodeProblem;
pub use phase::Phase;
pub use reason::Reason;
pub use refusal::Refusal;
pub use snapshot::SnapshotError;
pub use state::{Applied, Change, Stamp, State};

/// Checks whether a value is its type's default, so that serde can omit unused fields.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
