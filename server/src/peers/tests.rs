//! Tests that run several servers in one process, with real sockets and certificates.

mod connections;
mod group;
mod leading;
mod logs;
mod refusals;
mod replication;
mod speakers;
mod starts;
mod tunnels;
