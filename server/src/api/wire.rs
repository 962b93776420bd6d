//! Protobuf conversions that several features share. Feature-specific conversions are in each
//! feature's `wire` module.

pub mod event;
pub mod time;
