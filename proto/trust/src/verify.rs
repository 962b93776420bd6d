//! Who may be at the other end: [`ServerVerifier`] for callers, [`RoleVerifier`] for listeners,
//! which decide by [`CallerVerifier`].

mod anchor;
mod caller;
mod chain;
mod error;
mod role;
mod server;
mod successor;

pub use anchor::Anchor;
pub use caller::CallerVerifier;
pub use error::VerifyError;
pub use role::RoleVerifier;
pub use server::{CurrentVerifier, ServerVerifier};
pub use successor::{SUCCESSOR, successor};

#[cfg(test)]
mod tests;
