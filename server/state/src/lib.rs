//! The replicated truth of Muster: what every server knows, and the only ways in which it changes.
//!
//! Equal history gives equal bytes. There is no clock, no randomness and no I/O here (`Cargo.toml`
//! makes them impossible): time and ids are stamped by whoever proposes a command. A refusal is a
//! reply, not an error.
//!
//! `clippy.toml` here forbids what would differ between replicas.
//!
//! Reading order: [`State`] and its `apply`, then [`command`] (one command per file), then
//! [`record`]. [`version`] is for whoever changes one of these.

#![deny(clippy::disallowed_types, clippy::disallowed_methods, reason = "see clippy.toml")]
#![deny(clippy::wildcard_enum_match_arm, reason = "a new variant must be thought about everywhere")]

mod audit;
pub mod bytes;
mod certificates;
pub mod command;
mod conditions;
mod control_plane_permit;
pub mod csr;
pub mod etcd;
pub mod etcd_snapshots;
pub mod facts;
pub mod failure;
#[cfg(any(test, feature = "testing"))]
#[allow(
    missing_docs,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    clippy::unwrap_used,
    reason = "its readers are tests"
)]
pub mod fixture;
mod hash;
mod health;
pub mod id;
mod index;
mod jobs;
mod join_window;
mod lasting_keys;
pub mod limits;
pub mod made;
pub mod maintenance;
mod naming;
mod node_phase;
mod node_tokens;
mod pause;
pub mod phase;
pub mod planted;
mod queue;
mod reason;
pub mod record;
pub mod refusal;
mod removed_nodes;
mod renewal;
mod restored;
mod secrets;
mod servers;
mod snapshot;
mod state;
mod twins;
mod upkeep;
pub mod version;
mod weight;

pub use bytes::{Bytes, Digest, Sealed};
pub use command::{Command, CommandEnvelope, Reply, Request, TypedCommand};
pub use control_plane_permit::Hindrance;
pub use health::Trouble;
pub use id::{ClusterId, FleetId, JobId, NodeId, TokenId};
pub use lasting_keys::Claim;
pub use muster_cluster::NodeName;
pub use naming::ClaimedName;
pub use node_tokens::{NodeToken, NodeTokens};
pub use pause::{CLOCK_TOLERANCE_MS, PauseReason};
pub use phase::Phase;
pub use reason::Reason;
pub use refusal::Refusal;
pub use restored::{NewFleet, RestoreError};
pub use secrets::SecretName;
pub use snapshot::SnapshotError;
pub use state::{Applied, Change, Stamp, State};
pub use twins::{Likeness, Twin};

/// For fields that are not stored until they are used.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
