//! The rotation of a cluster's CAs. Its records and passes are in [`muster_state::ca_rotation`].

pub(crate) mod api;
pub(crate) mod keys;
pub(crate) mod kubernetes;
