//! OpenID Connect issuers, and the short-lived users who sign in through them. Servers verify tokens
//! before they propose a command, so the log contains none.

pub(crate) mod commands;
pub(crate) mod messages;
pub(crate) mod record;
