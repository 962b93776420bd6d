//! Tests that impersonation attempts are rejected.

mod handshake;
mod role;
mod server;
