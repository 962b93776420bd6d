//! The fleet's users and the credentials that they have issued.

pub mod bindings;
pub(crate) mod commands;
mod expiry;
pub mod grants;
pub(crate) mod messages;
pub mod record;
pub mod settings;
