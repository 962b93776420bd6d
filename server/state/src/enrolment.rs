//! Enrolment of machines: tokens, the approval queue, names and hardware identity.

pub(crate) mod commands;
pub(crate) mod device_keys;
pub(crate) mod duplicate_hardware;
pub(crate) mod messages;
pub(crate) mod naming;
pub(crate) mod node_tokens;
pub(crate) mod queue;
pub mod record;
mod removed_nodes;
