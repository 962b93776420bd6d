//! Trust rules that both ends of a Muster connection share, and that a `.proto` cannot express.
//!
//! A machine starts with one fact about its fleet: the [`Pin`] of the fleet root. Built on that are
//! the verification of servers ([`ServerVerifier`]) and of callers ([`RoleVerifier`], [`Peer`]),
//! the proof of key possession at enrolment ([`statement`]), the encryption of secrets to one
//! machine ([`sealing`]), and signatures on the audit log ([`signed`]).
//!
//! Deliberately absent: sockets, tasks, clocks and storage. Callers bring bytes and time.

mod config;
mod identity;
pub mod lasting;
mod peer;
mod pin;
pub mod sealing;
pub mod signed;
pub mod snapshot;
mod spiffe;
pub mod statement;
mod token;
mod verify;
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
