//! The jobs that upgrade Kubernetes on a machine and reboot it.

pub(crate) mod reboot;
pub(crate) mod upgrade;
