//! Muster's own servers: admission, removal and leadership.

pub mod admit;
pub(crate) mod api;
pub mod raft_group;
pub mod remove;
pub mod transfer_leader;
pub mod wire;
