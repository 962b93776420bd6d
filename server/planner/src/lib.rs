//! Muster's planner: pure functions from the replicated state and the time to the commands that the leader proposes.
//!
//! This crate holds every choice of order, canary, timing and backoff. The state machine does not depend on it, and
//! checks only the scope, stage, permit and safety of each command. Any of these choices can therefore change without
//! a new state version, and a plan can be applied late, twice or not at all.
//!
//! Start with [`maintenance`], whose scheduler runs rollouts, operations with steps, and background tasks.

pub mod backoff;
mod defragmentation;
pub mod estimate;
pub mod install;
pub mod maintenance;
pub mod power;
pub mod removal;
pub mod renewal;
pub mod restore;
