//! Protobuf conversions that several features share. The others are in each feature's `wire` module.

pub mod event;
pub mod time;
