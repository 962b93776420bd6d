//! Reconciles the Raft membership. The state holds the desired members and Raft the actual ones;
//! the leader removes the difference one step at a time.
//!
//! Reading order: [`plan`] (pure: computes the next step), [`catch_up`] (pure: tracks how long each
//! server has been up to date), `task` (runs the steps, on the leader only). Every step is safe to
//! repeat or to run late: Raft accepts changes only from its leader, and commands are validated
//! again when they are applied.

pub mod catch_up;
pub mod plan;
mod task;

pub use task::run;
