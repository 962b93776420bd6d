//! Renewal of the certificates of control-plane nodes, before they expire or on request.

pub(crate) mod api;
pub mod wire;
