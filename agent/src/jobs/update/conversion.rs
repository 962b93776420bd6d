//! Converts a node from another layout, such as Kubespray's, to kubeadm's. See docs/reference/conversion.md.
//!
//! A conversion is a configuration generation whose payload also has a [`LayoutChange`]. This module holds what that
//! adds to the ordinary jobs. [`etcd`] and [`kubelet`] are the 2 jobs that only a conversion has.

mod etcd;
mod kubelet;
mod pki;

use std::net::SocketAddr;

use muster_model::Cause;
use muster_model::conversion::{Layout, LayoutChange};

use super::Upgrade;
use super::change::Change;
use crate::clients::api;
use crate::host::Host;
use crate::host::static_pods::{API, ETCD};
use crate::instruction::JobKind;
use crate::jobs::configuration::Scope;
use crate::jobs::configuration::kubeconfigs::{self, Client};
use crate::jobs::configuration::layout::{self, RECORDS};
use crate::jobs::configuration::render::{self, Rendered};
use crate::jobs::{failed, write_failure};
use crate::report::JobResult;

fn refusal(message: impl Into<String>) -> JobResult {
    failed(Cause::InvalidConfiguration, message)
}

/// Brings each interrupted step of a conversion to a state in which the node works. Needs neither a server nor the API.
pub(super) async fn take_over(host: &dyn Host) {
    if let Err(error) = pki::take_over(host) {
        tracing::error!(%error, "cannot finish moving the PKI directory");
    }
    if let Err(error) = Box::pin(etcd::take_over(host)).await {
        tracing::error!(%error, "cannot start the etcd service that an interrupted conversion stopped");
    }
}

impl Upgrade<'_> {
    /// Returns the node's layout. Fails if the node cannot be converted.
    async fn convertible_layout(&self) -> Result<Layout, JobResult> {
        let found = Box::pin(layout::observe(self.host)).await;
        if found.obstacles.is_empty() { Ok(found) } else { Err(refusal(found.obstacles.join("; "))) }
    }

    /// Records the node's layout before a job changes it.
    async fn save_layout(&self) -> Result<(), JobResult> {
        layout::save(self.host, &self.convertible_layout().await?).map_err(write_failure(RECORDS))
    }

    /// Checks that the job's conversion, if it is part of one, can succeed on this node. Returns the images that its
    /// etcd needs, after pulling them.
    pub(super) async fn prepare_conversion(&self) -> Result<Vec<String>, JobResult> {
        let input = self.configuration_change()?;
        let Some(change) = &input.layout else { return Ok(Vec::new()) };
        self.convertible_layout().await?;
        if change.etcd.is_none() || !self.target.control_plane || self.host.exists(&ETCD.manifest()) {
            return Ok(Vec::new());
        }
        Ok(Box::pin(self.plan_etcd_pod(&input)).await?.images)
    }

    /// Returns the `rendered` files whose etcd data and endpoints must stay as they are. A conversion of etcd points
    /// the API server to the local member, once that is a static Pod.
    pub(super) fn keeping_etcd(&self, rendered: &Rendered, change: Option<&LayoutChange>) -> Rendered {
        let has_pod = self.job.kind == JobKind::PrepareUpdate || self.host.exists(&ETCD.manifest());
        let mut kept = rendered.clone();
        if has_pod && change.is_some_and(|change| change.etcd.is_some()) {
            kept.remove(&API.manifest());
        }
        kept
    }

    /// Adds to `change` the kubeconfigs of its scope that reach this node's own API server through loopback. They get
    /// its advertised address, as in kubeadm's layout, so that a change of the endpoint leaves them alone.
    pub(super) fn add_own_api_server(&self, change: &mut Change) -> Result<(), JobResult> {
        let Some(own) = render::endpoint(self.host) else { return Ok(()) };
        for (path, client, server) in kubeconfigs::observe(self.host) {
            let address = server.replace("localhost:", "127.0.0.1:").parse::<SocketAddr>();
            if !address.is_ok_and(|address| address.ip().is_loopback() && address.port() == own.port()) {
                continue;
            }
            match (client, change.scope) {
                (Client::StaticPod(pod), Scope::ControlPlane) => change.restart(pod),
                (Client::Kubelet, Scope::Kubelet) => change.restarts_kubelet = true,
                _ => continue,
            }
            change.write(path, 0o600, api::with_server(self.host, path, &own.to_string()).map_err(refusal)?.as_bytes());
        }
        Ok(())
    }
}
