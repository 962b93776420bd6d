//! Operations: long-running work of any kind, with its progress and its outcome.

pub(crate) mod api;
pub mod wire;
