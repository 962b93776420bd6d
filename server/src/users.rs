//! The fleet's users, and their certificates for the Muster API and for clusters.

pub(crate) mod api;
pub mod certificate;
pub mod cluster_certificate;
pub mod lockout_check;
pub(crate) mod wire;
