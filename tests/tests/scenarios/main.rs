//! Scenarios with real server, agent and CLI processes. They mostly wait, so they run in parallel.
//! A test that needs all cores, or counts what an idle fleet does, belongs in `e2e` or `faults`.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod admission;
mod bad_year;
mod certificates;
mod clocks;
mod command_line;
mod conditions;
mod connecting;
mod contexts;
mod discovery;
mod diskless;
mod doctor;
mod exit_codes;
mod false_success;
mod fleet;
mod free_text;
mod identities;
mod impersonation;
mod jobs;
mod kubectl;
mod lost_majority;
mod lying;
mod machine_life;
mod machines_move_on;
mod maintenance;
mod membership;
mod monitoring;
mod night;
mod operations;
mod operators;
mod packages;
mod pages;
mod pauses;
mod rebuild;
mod refusals;
mod rehearse;
mod renewal;
mod restore;
mod returning_servers;
mod rotation;
mod sealed;
mod secrets;
mod single_use;
mod snapshots;
mod stolen;
mod terminal;
mod two_years;
mod upgrade;
mod upkeep;
mod watch;
mod watched_rehearsal;
