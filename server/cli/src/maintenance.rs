//! The commands and output for rollouts, drains and reboots.

pub(crate) mod args;
pub(crate) mod node;
pub(crate) mod output;
pub(crate) mod rollout;
