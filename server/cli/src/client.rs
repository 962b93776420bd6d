//! The admin API client. It connects over mutual TLS, trusts only the fleet's pinned root CA, and
//! fails over between the servers in the client context.

pub mod address;
pub(crate) mod connect;
mod find;
mod follow;
mod list;
pub(crate) mod reach;
pub mod renewal;
mod response_metadata;
mod sealed;
mod session;
mod watch;

#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;

pub(super) use find::{clear_unknown_reason, one_node};
pub use follow::RetryPolicy;
pub(crate) use follow::{first_message, retry_until_reachable};
pub use session::{Client, Session, request_id};
pub use watch::{Update, Watch};
