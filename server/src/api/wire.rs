//! Conversions between protobuf messages and domain types. All of the server's conversions live
//! here.

pub mod event;
pub mod time;
