//! The admin API for nodes: listing, approval, removal and logs.

pub(crate) mod api;
pub mod wire;
