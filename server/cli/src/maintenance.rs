//! The commands and output for rollouts, drains and reboots.

pub(crate) mod args;
mod binaries_url;
pub(crate) mod clusters;
pub mod node;
pub mod output;
pub mod rollout;
