//! Authentication and encryption rules shared by both ends of a Muster connection.
//!
//! The only thing that a new machine trusts is the [`Pin`] of its fleet's root CA. The rest builds
//! on it:
//!
//! - [`ServerVerifier`] authenticates servers, and [`RoleVerifier`] authenticates clients. Both
//!   yield a [`Peer`] with a [`SpiffeId`].
//! - [`client_config`] and [`server_config`] build the rustls configurations.
//! - [`statement`] proves possession of a key at enrolment.
//! - [`sealing`] encrypts secrets to one machine, and [`snapshot`] packs etcd snapshots for upload.
//! - [`signed`] signs and verifies the audit log.
//!
//! The crate uses no sockets, tasks, clocks or storage. Callers supply the bytes and the time.
//!
//! # Examples
//!
//! Parse the identity in a certificate's URI name, and the pin that a machine boots with:
//!
//! ```
//! use muster_trust::{Pin, Role, SpiffeId};
//!
//! let identity: SpiffeId = "spiffe://prod/node/7f3c".parse().unwrap();
//! assert_eq!((identity.fleet(), identity.role(), identity.id()), ("prod", Role::Node, "7f3c"));
//!
//! let pin: Pin = format!("sha256:{}", "ab".repeat(32)).parse().unwrap();
//! assert_eq!(pin.as_bytes(), &[0xab; 32]);
//! ```

pub mod audit_signature;
mod config;
pub mod device_key;
mod identity;
pub mod kubeconfig;
mod peer;
mod pin;
pub mod sealing;
pub mod snapshot;
mod spiffe;
pub mod statement;
mod token;
pub mod verify;
mod x509;

pub use config::{
    ALPN_H2, ALPN_HTTP1, client_config, client_config_with, https_config, provider, server_config, server_config_with,
};
pub use identity::{IdentityCell, IdentityError, TlsIdentity};
pub use peer::{Fingerprint, Peer, VOTERS};
pub use pin::{Pin, PinError};
pub use spiffe::{Role, SpiffeError, SpiffeId};
pub use token::{
    TOKEN_ID_LENGTH, TOKEN_PREFIX, TOKEN_SECRET_LENGTH, TokenProof, find_token, token_id, token_key_sha256,
};
pub use verify::{
    Anchor, CallerVerifier, CurrentVerifier, RoleVerifier, SUCCESSOR, ServerVerifier, VerifyError, successor,
};
pub use x509::NotACertificate;

#[cfg(test)]
mod testing;
