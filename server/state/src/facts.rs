//! The facts that a machine reports about itself. Facts are unverified claims: they select records
//! but never grant access. Their format and limits are defined in `muster_model::facts`.

pub use muster_model::Selector;
pub use muster_model::facts::{Dropped, Facts, Finding, Preflight};
