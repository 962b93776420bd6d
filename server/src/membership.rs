//! Reconciles the group of servers. The state holds the desired members and Raft the actual ones;
//! the leader removes the difference one step at a time.
//!
//! Reading order: [`plan`] (pure: the next step), [`pace`] (pure: who has kept up for how long),
//! `task` (runs the steps, on the leader only). Every step is safe to repeat or to run late: Raft
//! accepts changes only from its leader, and commands check again when they are applied.

pub mod pace;
pub mod plan;
mod task;

pub use task::run;
