//! Raft consensus for Muster's servers, built on openraft.
//!
//! [`Consensus`] replicates one deterministic state machine, a [`ReplicatedState`], across one Raft group.
//! Callers on any server use it to propose commands, read the state and watch for changes. It sends
//! requests to other servers through a [`Transport`], and serves theirs through a [`PeerHandle`].
//!
//! ```text
//! pending ──> proposer ──> openraft ──> log_store ──> storage        (durable)
//!    ↑                         └──────> state_machine ──> changes
//!    └──────────────── reply ────────────────┘
//! ```
//!
//! Suggested reading order:
//!
//! - [`machine`]: the trait of the replicated state.
//! - [`handle`]: open, read, watch and shut down.
//! - `pending`: tracks a command from its caller to its reply.
//! - `proposer`: combines commands into entries, within the limits of [`batcher`].
//! - [`codec`]: the stable on-disk encoding.
//! - [`log_store`] and [`state_machine`]: openraft's two storage traits.
//! - [`transport`], [`network`] and [`peer`]: the network trait, its adapter for openraft, and the
//!   receiving side.
//! - [`membership`]: adds, promotes and removes servers.
//! - `elections`: detects the loss of the leader.
//! - `supervisor`: exits the process if openraft's core fails.
//!
//! This crate does not define what commands mean (`muster-state`), authorize them (`api`), or
//! manage connections between servers (`peers`). It reads the wall clock only in [`clock`].
//!
//! # Examples
//!
//! Start a group of one server and commit a command:
//!
//! ```
//! use std::{sync::Arc, time::Duration};
//!
//! use muster_consensus::{NoPeers, Options, Peer};
//! use muster_state::command::Sweep;
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let (data_dir, timeout) = (tempfile::tempdir()?, Duration::from_secs(30));
//! let consensus = muster_consensus::open(Options::new(data_dir.path().join("data"), 1), Arc::new(NoPeers)).await?;
//! consensus.initialize(Peer { address: "127.0.0.1:9446".into() }).await?;
//! consensus.wait_ready(timeout).await?;
//!
//! let reply = consensus.propose(Sweep {}.into(), timeout).await?;
//! assert!(reply.is_ok());
//! consensus.shutdown().await;
//! # Ok(())
//! # }
//! ```

pub mod batcher;
mod bootstrap;
pub mod changes;
mod client_sessions;
pub mod clock;
pub mod codec;
mod elections;
mod error;
pub mod handle;
mod leadership;
mod log_cache;
mod log_progress;
pub mod log_store;
pub mod machine;
pub mod membership;
#[cfg(any(test, feature = "testing"))]
#[allow(missing_docs, clippy::unwrap_used, reason = "used only by tests")]
pub mod mesh;
pub mod network;
pub mod options;
pub mod peer;
mod peer_liveness;
mod pending;
mod position;
pub mod proposal;
mod proposer;
mod reads;
mod recovery;
pub mod runtime;
mod snapshot_receiver;
mod state_hash;
pub mod state_machine;
pub mod status;
mod supervisor;
mod tasks;
pub mod transport;
pub mod types;

pub use changes::{Changes, Update};
pub use clock::{Clock, SystemClock};
pub use error::{ForwardError, OpenError, ProposeError, ReadError};
pub use handle::{Consensus, Opening, open};
pub use machine::{Applied, ReplicatedState};
pub use membership::MembershipError;
pub use options::{Options, Timings};
pub use peer::{PeerError, PeerHandle, Sender};
pub use position::LogPosition;
pub use proposal::{Forwarded, Proposal, ProposalId};
pub use recovery::StoppedServer;
pub use state_hash::Checkpoint;
pub use status::{Member, QuorumMargin, Role, Status};
pub use transport::{NoPeers, Transport, TransportError};
pub use types::{Peer, ServerId};
