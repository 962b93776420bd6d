//! The service over a real ledger: what operators do, see, and never see.

mod backup;
mod changes;
mod deleting;
mod etcd;
mod harness;
mod roles;
mod secrets;
mod servers;
mod watch;
mod watching;
