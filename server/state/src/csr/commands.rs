//! The commands of the csr feature.

pub(crate) mod decide_csr;
