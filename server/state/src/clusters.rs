//! Kubernetes clusters: their records, manifests and observed conditions.

pub(crate) mod commands;
mod conditions;
pub(crate) mod messages;
pub(crate) mod pause;
pub mod record;
