//! What a machine claims about itself. Claims select records; they never grant anything. Their form
//! and their bounds are those of `muster_cluster::facts`.

pub use muster_cluster::Selector;
pub use muster_cluster::facts::{Dropped, Facts, Finding, Preflight};
