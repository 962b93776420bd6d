//! Certificates that Muster issues, checks and imports.
//!
//! - `fleet`: the fleet's own CAs, with their keys.
//! - `anchors`: the certificates of those CAs, used to verify peers.
//! - `request` and `issue`: validate CSRs and issue leaf certificates from those CAs.
//! - `cluster`: generates the PKI of a new Kubernetes cluster before any machine exists.
//! - `import` and `kubeconfig`: read the PKI and API credentials of an existing cluster.
//!
//! The current time is always a parameter, in milliseconds since the Unix epoch. Keys are returned
//! only as secret types, for the caller to encrypt. This module stores nothing, and peer
//! verification is implemented in `muster-trust`.

mod anchors;
mod certificate;
pub mod cluster;
mod cluster_client;
mod error;
mod fleet;
pub mod import;
mod issue;
pub mod kubeconfig;
mod pem;
mod request;

pub use anchors::{CurrentAnchors, FleetAnchors};
pub use certificate::{certificates_to_pem, key_to_pem, not_after_ms};
pub use cluster::{CertificateAuthority as ClusterCa, ClusterPki, PkiFile, file};
pub use cluster_client::{ClientTerms, LINK_LIFETIME_MS, cross_sign, issue_for_link, issue_for_request, issue_until};
pub use error::PkiError;
pub use fleet::{CertificateAuthority, FleetParts, FleetPki, NewFleet, Successor};
pub use import::{
    CaReport, CertificateReport, EXPIRES_SOON_MS, FileProblem, ImportError, ImportReport, Imported, KeyReport, Problem,
    import, read_dir,
};
pub use issue::{IssuedCertificate, LeafParams, NODE_LIFETIME_MS, NewIdentity, SERVER_LIFETIME_MS, USER_LIFETIME_MS};
pub use muster_model::KeyAlgorithm;
pub use request::{CertificateRequest, RequestError};
