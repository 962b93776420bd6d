//! The commands and output for upgrades, drains and reboots.

pub(crate) mod args;
pub(crate) mod node;
pub(crate) mod output;
pub(crate) mod timeline;
pub(crate) mod upgrade;
pub(crate) mod verdict;
