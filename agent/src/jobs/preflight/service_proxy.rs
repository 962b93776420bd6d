//! Checks that the Service addresses of the cluster work on this node, whichever program implements them.

use std::io::ErrorKind::{ConnectionRefused, HostUnreachable, TimedOut};
use std::net::SocketAddr;
use std::sync::PoisonError;
use std::time::Duration;

use tokio::time::Instant;

use super::network::api_service_ip;
use crate::clients::api::{self, Request};
use crate::host::PodRequest;
use crate::jobs::kubeadm::Kubeadm;
use crate::preflight::Finding;

/// The time for which connections may fail. A lost API server stays an endpoint for up to 25 seconds.
const GRACE_PERIOD: Duration = Duration::from_secs(50);
const API_SERVICE_PORT: u16 = 443;

impl Kubeadm {
    /// Returns a warning if connections to the Service `kubernetes` keep failing, although the API answers.
    pub(super) async fn service_proxy_finding(&self) -> Option<Finding> {
        let failure = self.service_failure().await;
        let mut failing_since = self.services_failing_since.lock().unwrap_or_else(PoisonError::into_inner);
        *failing_since = failure.map(|_| failing_since.unwrap_or_else(Instant::now));
        let address = failure.filter(|_| failing_since.is_some_and(|since| since.elapsed() >= GRACE_PERIOD))?;
        Some(Finding {
            check: "ServiceProxy".to_owned(),
            message: format!("the node cannot connect to the Service kubernetes at {address}, but reaches the API"),
            fix: "check the node's kube-proxy Pod, or the network plugin that replaces it, and the firewall".to_owned(),
            ..Finding::default()
        })
    }

    /// Returns the address of the Service `kubernetes` if this node is to blame for a failed connection to it.
    async fn service_failure(&self) -> Option<SocketAddr> {
        let host = self.host.as_ref();
        let address = SocketAddr::new(api_service_ip(&self.requirements()?.service_subnet)?, API_SERVICE_PORT);
        let own_pid = i32::try_from(std::process::id()).ok()?;
        let error = host.send_from_pod(own_pid, PodRequest::Connect(address)).await.err()?;
        // A machine without a default route reaches no Service, although its Pods do.
        let is_lost = matches!(error.kind(), ConnectionRefused | HostUnreachable | TimedOut);
        // A network plugin that replaces kube-proxy may not be installed yet.
        if !is_lost || !host.is_nonempty_dir(super::pod_network::CONFIG_DIR) {
            return None;
        }
        let request = Request::get("/api/v1/namespaces/default/services/kubernetes".to_owned());
        let service = api::call(host, api::KUBELET, &request).await.ok()??;
        (service["spec"]["clusterIP"] == address.ip().to_string()).then_some(address)
    }
}
