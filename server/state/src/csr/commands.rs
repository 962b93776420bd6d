//! State machine commands for CSR approval.

pub(crate) mod decide_csr;
