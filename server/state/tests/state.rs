//! Integration tests of the replicated state machine: rejected commands, invariants and stored
//! formats.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod auditing;
mod certificates;
mod comparing;
mod conditions;
mod deleting;
mod differing;
mod enrolment;
mod etcd;
mod golden;
mod hardware;
mod importing;
mod jobs;
mod join_windows;
mod joining;
mod kubectl;
mod kubelets;
mod lasting_keys;
mod lines;
mod linking;
mod maintenance;
mod naming;
mod operators;
mod pausing;
mod properties;
mod removing;
mod renewing;
mod requests;
mod restoring;
mod returning;
mod rivals;
mod room;
mod rotating;
mod servers;
mod snapshots;
mod standing;
mod strict;
mod twins;
mod upgrading;
mod upkeep;
mod world;
