//! The jobs that upgrade, reconfigure and reboot a machine.

pub(crate) mod reboot;
pub(crate) mod update;
