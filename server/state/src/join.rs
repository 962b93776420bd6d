//! Joining machines to their cluster: preflight, bootstrap tokens, join attempts and retries.

pub(crate) mod commands;
pub mod failure;
pub(crate) mod messages;
mod token_renewal;
mod window;
