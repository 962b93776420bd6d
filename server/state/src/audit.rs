//! The audit log: its records, and the commands that are written to it.

pub(crate) mod commands;
pub(crate) mod messages;
pub mod record;
