//! Power control, fencing and provisioning through Redfish. The rules are in [`muster_state::power`].

pub(crate) mod api;
pub(crate) mod config;
mod connection;
pub(crate) mod kubernetes;
mod redfish;
mod task;
pub(crate) mod wire;

pub use task::{RefreshEtcd, run};
