//! The admin API for jobs, and for the locks that serialise them.

pub(crate) mod api;
pub mod wire;
