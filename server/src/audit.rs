//! The audit log: its copy on this server's disk, and its export.

pub(crate) mod api;
pub mod log;
