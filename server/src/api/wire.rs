//! Protobuf conversions that several features share. Feature-specific conversions are in each
//! feature's `wire` module.

pub mod event;
pub mod time;

/// Converts a count to its protobuf type, saturating at `u32::MAX`.
pub(crate) fn count(total: usize) -> u32 {
    u32::try_from(total).unwrap_or(u32::MAX)
}
