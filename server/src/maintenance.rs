//! Kubernetes upgrades, drains and reboots. The scheduling rules are in [`muster_state::maintenance`].

pub(crate) mod api;
pub mod cluster_version;
pub(crate) mod controller;
pub(crate) mod download_check;
pub mod encryption;
mod endpoint;
pub mod generations;
pub mod kubernetes;
pub mod rollout_plan;
pub mod wire;
