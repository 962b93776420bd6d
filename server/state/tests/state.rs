//! Integration tests of the replicated state machine: rejected commands, invariants and stored
//! formats.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod approval;
mod artifacts;
mod auditing;
mod certificates;
mod cloned_identity;
mod conditions;
mod consistency_check;
mod deleting;
mod device_keys;
mod drift_correction;
mod duplicate_hardware;
mod enrolment;
mod etcd;
mod etcd_restore;
mod golden;
mod hardware;
mod importing;
mod install;
mod jobs;
mod join_commands;
mod join_windows;
mod joining;
mod kubectl;
mod kubelets;
mod linking;
mod maintenance;
mod naming;
mod pausing;
mod properties;
mod quota;
mod removing;
mod renewing;
mod requests;
mod restoring;
mod returning;
mod rotating;
mod servers;
mod snapshots;
mod strict;
mod token_drift;
mod upgrading;
mod users;
mod world;
