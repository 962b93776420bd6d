//! Joining approved machines to their cluster with `kubeadm init` and `kubeadm join`.

pub mod api;
pub mod certs_secret;
pub(crate) mod controller;
pub mod discovery_file;
pub mod instruction;
pub mod join_command;
pub mod kubelet_certificate;
pub mod kubelet_request;
pub mod log_position;
pub mod mint_token;
pub mod payload;
pub mod preflight;
mod requirements;
pub mod token_secret;
pub mod wire;
