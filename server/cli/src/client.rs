//! The admin API client. Connects over mutual TLS, trusts only the fleet's pinned root CA, and
//! tries the context's voters in order.

pub(super) mod address;
mod connect;
mod find;
mod follow;
pub(super) mod reach;
pub(super) mod renewal;
mod sealed;
mod session;
mod told;
mod watch;

#[cfg(test)]
pub(super) mod testing;
#[cfg(test)]
mod tests;

pub(super) use find::{one_node, clear_unknown_reason};
pub use follow::RetryPolicy;
pub(crate) use follow::retry_until_reachable;
pub use session::{Client, Session, request_id};
pub(super) use told::ResponseMetadata;
pub use watch::{Update, Watch};
