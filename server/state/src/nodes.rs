//! Nodes: their records, phases, connections and health.

pub(crate) mod commands;
pub(crate) mod derive_phase;
mod findings;
pub(crate) mod health;
pub(crate) mod messages;
pub(crate) mod power;
pub mod record;
pub mod table;
