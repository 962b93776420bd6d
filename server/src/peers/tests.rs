//! Tests that run several servers in one process, with real sockets and certificates.

mod connections;
mod group;
mod leader_requests;
mod logs;
mod refusals;
mod replication;
mod senders;
mod starts;
mod tunnels;
