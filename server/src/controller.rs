//! The leader's controller: a pure planner that derives the fleet's next actions from state and
//! time, and the task that runs it.

pub mod plan;
mod task;

pub use task::run;
