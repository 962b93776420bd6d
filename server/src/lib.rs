//! The Muster server: a Raft-replicated service that provisions and maintains kubeadm clusters on
//! bare metal. This crate builds the `muster` binary, whose command line is defined in
//! `muster_cli`.
//!
//! - [`app`] starts a server from its [`config`] and [`identity`].
//! - [`store`] is the state store. All replicated state is read and changed through it.
//! - Each feature has one module, such as [`enrolment`], [`join`], [`clusters`], [`maintenance`],
//!   [`etcd_backup`] and [`certificate_renewal`]. Its RPC handlers are in `api`, its protobuf
//!   conversions in `wire`, and its part of the planner in `controller`. All share a [`context`].
//! - [`api`] has the gRPC listeners and middleware, and [`sessions`] tracks connected agents.
//! - [`controller`] runs the leader's planner, and [`kubernetes`] is its client for each cluster.
//! - [`peers`], [`membership`], [`server_join`] and [`consistency_check`] handle Raft transport,
//!   membership changes and consistency checks.
//! - [`telemetry`] has the metrics and traces.
//! - [`web`], [`boot`], [`discovery`] and [`dashboard`] serve the HTTP endpoints.
//! - [`offline`] works on a stopped server's disk, and [`demo`] runs a simulated fleet.
//!
//! # Examples
//!
//! Parse and validate a server's configuration:
//!
//! ```
//! use muster_server::config::Config;
//!
//! let file = std::path::Path::new("server.toml");
//! let config = Config::parse(file, "[server]\ndata_dir = '/srv/muster'\n").unwrap();
//! assert_eq!(config.server.data_dir.to_str(), Some("/srv/muster"));
//! assert!(Config::parse(file, "[server]\nunknown_key = 1\n").is_err());
//! ```

mod addons;
pub mod api;
pub mod app;
pub mod artifacts;
pub mod audit;
pub mod boot;
pub mod ca_rotation;
pub mod certificate_renewal;
pub mod clock;
pub mod clusters;
pub mod config;
pub mod consistency_check;
pub mod context;
pub mod controller;
pub mod dashboard;
pub mod demo;
pub mod discovery;
pub mod enrolment;
pub mod etcd_backup;
pub mod fleet;
pub mod foreground;
pub mod history;
pub mod host;
pub mod identity;
pub mod jobs;
pub mod join;
pub mod kubernetes;
pub mod logging;
pub mod maintenance;
pub mod membership;
pub mod nodes;
pub mod offline;
mod oidc;
pub mod operations;
pub mod peers;
pub mod power;
pub mod releases;
pub mod restore;
pub mod server_join;
pub mod servers;
pub mod sessions;
pub mod sign_in;
pub mod simulator;
pub mod store;
pub mod telemetry;
pub mod users;
pub mod web;
