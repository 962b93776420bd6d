//! The server's gRPC services and listeners.
//!
//! Handlers parse a request, call an operation and render the response. They contain no business
//! logic.

pub mod access;
pub mod admin;
pub mod caller;
pub mod fleet_clock;
pub mod in_process_client;
pub mod limiter;
pub mod listener;
pub mod middleware;
pub mod peers;
mod refused_calls;
pub mod standard_services;
pub mod status;
pub mod wire;
