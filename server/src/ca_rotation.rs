//! The rotation of a cluster's CAs. Its records and passes are in [`muster_state::ca_rotation`].

pub mod api;
pub(crate) mod keys;
pub mod kubernetes;
