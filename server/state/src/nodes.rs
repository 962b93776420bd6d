//! Nodes: their records, phases, connections and health.

mod activity;
pub mod claims;
pub(crate) mod commands;
pub mod control_planes;
pub(crate) mod derive_phase;
mod findings;
pub(crate) mod forced_renewal;
pub(crate) mod health;
pub(crate) mod messages;
mod policy;
pub(crate) mod power;
pub mod record;
pub(crate) mod release;
pub mod table;
