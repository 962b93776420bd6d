//! The facts that a machine reports about itself. Facts are unverified claims: they select records
//! but never grant access. Their format and limits are defined in `muster_cluster::facts`.

pub use muster_cluster::Selector;
pub use muster_cluster::facts::{Dropped, Facts, Finding, Preflight};
