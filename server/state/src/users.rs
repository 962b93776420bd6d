//! The fleet's users and the credentials that they have issued.

pub(crate) mod commands;
pub mod grants;
pub(crate) mod messages;
pub mod record;
mod scope;
