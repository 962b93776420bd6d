//! Restores of clusters from etcd snapshots. The rules are in [`muster_state::restore`].

pub(crate) mod api;
pub(crate) mod controller;
pub(crate) mod wire;
