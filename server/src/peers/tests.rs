//! Servers of one process over real sockets, with real certificates.

mod connections;
mod group;
mod leading;
mod logs;
mod refusals;
mod replication;
mod speakers;
mod starts;
mod tunnels;
