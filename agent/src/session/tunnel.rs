//! Tunnels, through which a server reaches services on this machine, such as etcd. The agent keeps
//! one idle `Tunnel` gRPC call open. When the server requests a service, the agent relays a TCP
//! connection to that service over the call.

mod targets;
mod unit_log;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use muster_proto::join::v1::TunnelTarget;
use muster_proto::join::v1::join_service_client::JoinServiceClient;
use muster_proto::tunnel::{self, Tunnel};
use muster_trust::Peer;
use rustls::ClientConfig;
use tokio::io::DuplexStream;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tonic::transport::Channel;
use tracing::Instrument as _;

use super::backoff::{backoff_delay, random_byte};
use super::error::{Error, LinkError};
use super::{Session, link};
use crate::clients::connection;
use crate::clients::open_copy::OpenCopy;
use crate::executor::Executor;
use crate::url::ServerUrl;

/// The maximum number of connections that servers may tunnel through this agent at once. At this
/// limit, the agent offers no new tunnel until one closes.
const TUNNELS_MAX: usize = 32;
const BACKOFF_MAX: Duration = Duration::from_secs(5);
/// The maximum number of connection attempts to reach one specific server behind a load balancer or
/// shared DNS name, before backing off.
const DIALS_MAX: usize = 8;
/// The buffer of a target that the agent answers itself.
const BUFFER_BYTES: usize = 16 * 1024;

/// The tunnels through which servers reach services on this machine. Dropping this value closes
/// them all.
pub(super) struct Tunnels {
    offering: Option<AbortOnDropHandle<()>>,
    permits: Arc<Semaphore>,
    /// The cancellation token that closes all of a server's tunnels, by server ID.
    stops: BTreeMap<String, CancellationToken>,
    /// Connects tunnels with the job that keeps the copy of a snapshot open.
    pub(super) open_copy: OpenCopy,
}

impl Default for Tunnels {
    fn default() -> Self {
        Self {
            offering: None,
            permits: Arc::new(Semaphore::new(TUNNELS_MAX)),
            stops: BTreeMap::new(),
            open_copy: OpenCopy::default(),
        }
    }
}

impl Tunnels {
    /// Stops the server from opening new tunnels to this machine. Open tunnels are not affected.
    pub(super) fn withdraw(&mut self) {
        self.offering = None;
    }
}

impl Drop for Tunnels {
    fn drop(&mut self) {
        self.stops.values().for_each(CancellationToken::cancel);
    }
}

impl Session {
    /// Allows the connected server to open new tunnels if `is_wanted` is set, and stops allowing it
    /// otherwise. Also closes the tunnels of servers that were removed from the fleet.
    pub(super) fn reconcile_tunnels(&mut self, is_wanted: bool) -> Result<(), Error> {
        let Tunnels { offering, permits, stops, open_copy } = &mut self.tunnels;
        let removed = self.identity.removed_servers.iter().filter_map(|id| stops.get(&id.to_string()));
        removed.for_each(CancellationToken::cancel);
        match &self.link {
            Some(_) if is_wanted && offering.is_some() => {}
            Some(link) if is_wanted => {
                let offer = Offer {
                    server: link.server.clone(),
                    server_id: link.number.clone(),
                    config: link::tls(&self.identity, &self.agent.keyring)?,
                    executor: self.agent.executor.clone(),
                    open_copy: open_copy.clone(),
                    no_etcd_tunnel: self.agent.settings.no_etcd_tunnel,
                    permits: permits.clone(),
                    stop: stops.entry(link.number.clone()).or_default().clone(),
                };
                *offering = Some(AbortOnDropHandle::new(tokio::spawn(offer.run().in_current_span())));
            }
            _ => *offering = None,
        }
        Ok(())
    }
}

struct Offer {
    server: ServerUrl,
    server_id: String,
    config: Arc<ClientConfig>,
    executor: Executor,
    open_copy: OpenCopy,
    no_etcd_tunnel: bool,
    permits: Arc<Semaphore>,
    stop: CancellationToken,
}

impl Offer {
    async fn run(self) {
        let mut failures = 0_u32;
        while let Ok(permit) = self.permits.clone().acquire_owned().await {
            let started_at = Instant::now();
            match Box::pin(self.wait_for_request()).await {
                Ok((channel, tunnel, target)) => {
                    failures = 0;
                    let serving =
                        serve(self.executor.clone(), self.open_copy.clone(), self.no_etcd_tunnel, tunnel, target);
                    let serving = self.stop.clone().run_until_cancelled_owned(Box::pin(serving));
                    tokio::spawn(async move {
                        serving.await;
                        drop((channel, permit));
                    });
                }
                Err(error) => {
                    if matches!(error, LinkError::Closed) && started_at.elapsed() > BACKOFF_MAX {
                        failures = 0;
                    }
                    // One failure is normal when a server restarts. Later ones would flood the log.
                    if failures == 3 {
                        tracing::warn!(server = %self.server, %error, "cannot offer a tunnel; retrying");
                    } else {
                        tracing::debug!(server = %self.server, %error, "the idle tunnel call ended");
                    }
                    sleep(backoff_delay(failures, 1, random_byte()).min(BACKOFF_MAX)).await;
                    failures = failures.saturating_add(1);
                }
            }
        }
    }

    /// Opens a `Tunnel` call on a new connection, and waits until the server requests a target
    /// service.
    async fn wait_for_request(&self) -> Result<(Channel, Tunnel, TunnelTarget), LinkError> {
        let channel = self.connect_to_attached().await?;
        let (sender, frames) = tunnel::channel();
        let mut tunnel =
            Tunnel::new(sender, JoinServiceClient::new(channel.clone()).tunnel(frames).await?.into_inner());
        let target = tunnel.requested().await.ok_or(LinkError::Closed)?;
        Ok((channel, tunnel, target))
    }

    /// Opens a second connection to the server that this agent is already connected to. Retries if
    /// a load balancer or a shared DNS name leads to a different server.
    async fn connect_to_attached(&self) -> Result<Channel, LinkError> {
        for _ in 0..DIALS_MAX {
            let (channel, certificates) = connection::connect_and_identify(&self.server, self.config.clone()).await?;
            if Peer::from_certificates(&certificates).is_ok_and(|peer| peer.spiffe.id() == self.server_id) {
                return Ok(channel);
            }
            connection::deprioritise_address(&self.server);
        }
        Err(LinkError::Protocol(format!("cannot open a tunnel to server {}: another server answered", self.server_id)))
    }
}

async fn serve(executor: Executor, open_copy: OpenCopy, no_etcd_tunnel: bool, tunnel: Tunnel, target: TunnelTarget) {
    if target == TunnelTarget::SnapshotCopy {
        let (near, far) = tokio::io::duplex(BUFFER_BYTES);
        // After an error, the server finds the response incomplete.
        let _ = tokio::join!(tunnel.answer(Ok(near)), Box::pin(open_copy.accept(far)));
        return;
    }
    let Executor::Kubeadm(kubeadm) = executor else {
        return tunnel.answer(Err::<DuplexStream, _>("this machine is simulated".to_owned())).await;
    };
    if target == TunnelTarget::UnitLog {
        let (near, far) = tokio::io::duplex(BUFFER_BYTES);
        // An error means that the server has gone.
        let _ = tokio::join!(tunnel.answer(Ok(near)), Box::pin(unit_log::serve(kubeadm.host.as_ref(), far)));
        return;
    }
    let connection = if no_etcd_tunnel && target == TunnelTarget::Etcd {
        Err("the etcd tunnel is disabled on this machine (--no-etcd-tunnel)".to_owned())
    } else {
        kubeadm.connect_tunnel(target).await
    };
    tunnel.answer(connection).await;
}
