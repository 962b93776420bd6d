//! Scenarios with real server, agent and CLI processes. They mostly wait, so they run in parallel.
//! A test that needs all cores, or counts what an idle fleet does, belongs in `e2e` or `faults`.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod admission;
mod agent_failover;
mod certificates;
mod clocks;
mod command_line;
mod compound_failures;
mod compromised_server;
mod conditions;
mod configuration;
mod connecting;
mod contexts;
mod demo;
mod discovery;
mod diskless;
mod doctor;
mod drift;
mod exit_codes;
mod failure_reporting;
mod false_success;
mod fleet;
mod free_text;
mod hosted_dashboard;
mod identities;
mod impersonation;
mod interactive_demo;
mod jobs;
mod kubectl;
mod machine_lifecycle;
mod maintenance;
mod malicious_server;
mod manual;
mod membership;
mod monitoring;
mod packages;
mod pauses;
mod quorum_loss;
mod rebuild;
mod refusals;
mod renewal;
mod restore;
mod returning_servers;
mod rotation;
mod runbook;
mod sealed;
mod secrets;
mod single_use;
mod snapshots;
mod terminal;
mod two_years;
mod upgrade;
mod users;
mod watch;
