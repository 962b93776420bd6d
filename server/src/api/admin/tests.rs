//! Tests of the admin service against a real state store.

mod backup;
mod changes;
mod deleting;
mod etcd;
mod harness;
mod roles;
mod scopes;
mod secrets;
mod servers;
mod watch;
mod watch_events;
