//! Single sign-on with OpenID Connect.
//!
//! The server is the OAuth client: it redeems a person's authorisation code or device code itself, so the
//! client secret and the ID token never leave it. A pipeline presents its identity token directly. Either
//! way, the result is a user that is bound to the caller's key and expires within an hour.

pub(crate) mod api;
pub(crate) mod exchange;
pub(crate) mod provider;
mod rules;
#[cfg(test)]
mod tests;
mod token;
