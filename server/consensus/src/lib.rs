//! One Raft group over one state machine: propose a command, read state, watch changes.
//!
//! ```text
//! pending ──> proposer ──> openraft ──> log_store ──> storage        (durable)
//!    ↑                         └──────> state_machine ──> changes
//!    └──────────────── reply ────────────────┘
//! ```
//!
//! Reading order: [`machine`] (what is replicated), [`handle`] (open, read, watch, stop), `pending`
//! (a command from its caller to its reply), `proposer` (many commands, one entry, within the
//! limits of [`batcher`]), [`codec`] (the frozen bytes; the only conversions), [`log_store`] and
//! [`state_machine`] (openraft's two traits), [`transport`] (what is asked of a wire) with
//! [`network`] (openraft's side of it) and [`peer`] (the receiving side), [`membership`] (who
//! belongs to the group), `election_timer` (when a server stands for election) with `pre_vote`
//! (whether it could win), `supervisor` (a dead core ends the process).
//!
//! Absent on purpose: what a command means (`muster-state`), who may send it (`api`), bytes and
//! connections between servers (`peers`), wall-clock reads outside [`clock`].

mod append_queue;
pub mod batcher;
mod bootstrap;
pub mod changes;
mod client_sessions;
pub mod clock;
pub mod codec;
mod election_events;
mod election_timer;
mod error;
pub mod handle;
mod leadership;
mod log_cache;
mod log_progress;
pub mod log_store;
pub mod machine;
pub mod membership;
#[cfg(any(test, feature = "testing"))]
#[allow(missing_docs, clippy::unwrap_used, reason = "its readers are tests")]
pub mod mesh;
pub mod network;
pub mod options;
mod parts;
pub mod peer;
mod peer_liveness;
mod pending;
mod position;
mod pre_vote;
pub mod proposal;
mod proposer;
mod reads;
mod replication_pace;
pub mod runtime;
mod snapshot_receiver;
mod state_hash;
pub mod state_machine;
pub mod status;
mod stopped;
mod supervisor;
pub mod transport;
pub mod types;

pub use changes::{Changes, Update};
pub use clock::{Clock, SystemClock};
pub use error::{ForwardError, OpenError, ProposeError, ReadError};
pub use handle::{Consensus, Opening, open};
pub use machine::{Applied, Machine};
pub use membership::MembershipError;
pub use options::{Options, Timings};
pub use peer::{PeerError, PeerHandle, Sender};
pub use position::LogPosition;
pub use pre_vote::PreVote;
pub use proposal::{Forwarded, Proposal, ProposalId};
pub use state_hash::Checkpoint;
pub use status::{Margin, Member, Role, Status};
pub use stopped::Stopped;
pub use transport::{NoPeers, Transport, TransportError};
pub use types::{Peer, ServerId};
