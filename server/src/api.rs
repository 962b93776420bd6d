//! tonic services: parse, call, render. Nothing is decided here.

pub mod access;
pub mod admin;
pub mod caller;
pub mod enrolment;
pub mod fleet_clock;
pub mod http2;
pub mod inside;
pub mod join;
pub mod listener;
pub mod middleware;
pub mod peers;
mod refused_calls;
pub mod status;
pub mod wire;
