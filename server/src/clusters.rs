//! Creating, importing, changing and deleting Kubernetes clusters.

pub(crate) mod api;
pub mod client_identity;
pub mod create;
pub mod import;
pub mod pki;
pub mod renew_ca_certificates;
pub mod set_credentials;
pub mod spec;
pub mod wire;
