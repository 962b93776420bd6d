//! Opens connections to services such as the local API server or etcd on behalf of a Muster server,
//! which tunnels its requests through the agent. The agent reads the addresses from this machine's
//! files, so a Muster server cannot use it to reach anything else.

use std::io::Cursor;
use std::time::Duration;

use muster_model::condition::CRASH_LOOPING;
use muster_proto::join::v1::TunnelTarget;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::either::Either;

use crate::clients::addresses::{api_server_address, etcd_address};
use crate::clients::api;
use crate::clients::etcd::EtcdError;
use crate::host::static_pods::{API, ETCD, Pod};
use crate::jobs::kubeadm::{Kubeadm, logs};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

impl Kubeadm {
    /// Opens a connection to `target` on behalf of a Muster server.
    ///
    /// # Errors
    /// Returns a message that explains why `target` is unreachable. Muster servers recognise
    /// messages that start with `NAME is crash-looping` or `NAME is not running`.
    pub(crate) async fn connect_tunnel(&self, target: TunnelTarget) -> Result<impl AsyncRead + AsyncWrite, String> {
        let host = self.host.as_ref();
        let (pod, address) = match target {
            TunnelTarget::ApiServer => (Some(API), api_server_address(host).ok_or_else(|| missing_manifest(API))?),
            TunnelTarget::Etcd => (Some(ETCD), etcd_address(host)),
            TunnelTarget::Endpoint => (None, api::server_address(host, api::ADMIN)?),
            TunnelTarget::EtcdReport => {
                let report = match host.etcd_report().await {
                    Ok(report) => serde_json::to_vec(&report).map_err(|error| error.to_string())?,
                    Err(EtcdError::Unreachable(why)) => return Err(self.explain_outage(ETCD, &why).await),
                    Err(error) => return Err(error.to_string()),
                };
                return Ok(Either::Right(tokio::io::join(Cursor::new(report), tokio::io::sink())));
            }
            TunnelTarget::Unspecified | TunnelTarget::UnitLog | TunnelTarget::SnapshotCopy => {
                return Err("this agent does not know the tunnel's target".to_owned());
            }
        };
        match (muster_dial::tcp(&address, CONNECT_TIMEOUT).await, pod) {
            (Ok(stream), _) => Ok(Either::Left(stream)),
            (Err(error), Some(pod)) => Err(self.explain_outage(pod, &format!("{address}: {error}")).await),
            (Err(error), None) => Err(format!("cannot connect to {address}: {error}")),
        }
    }

    /// Describes why a static Pod is unreachable. `error` is the connection error.
    async fn explain_outage(&self, pod: Pod, error: &str) -> String {
        let (host, name) = (self.host.as_ref(), pod.name);
        if !host.exists(&pod.manifest()) {
            return missing_manifest(pod);
        }
        if self.is_kubelet_down().await {
            return format!("{name} is not running, and neither is the kubelet");
        }
        // The kubelet restarts a container immediately unless it keeps failing. A missing process
        // is therefore in backoff, even if it logged no error, as after an OOM kill.
        match logs::restarts(host, name).filter(|restarts| restarts.is_fatal || pod.process(host).is_none()) {
            Some(logs::Restarts { error: Some(line), .. }) => format!("{name} {CRASH_LOOPING}: {line}"),
            Some(_) => format!("{name} {CRASH_LOOPING}, and logs no error"),
            None => format!("{name} is not running: {error}"),
        }
    }
}

fn missing_manifest(pod: Pod) -> String {
    format!("{} is not running: its manifest {} is missing", pod.name, pod.manifest())
}

#[cfg(test)]
mod tests;
