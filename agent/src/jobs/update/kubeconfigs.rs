//! The `update-kubeconfigs` job, which switches a node to a new control plane endpoint.
//!
//! The agent edits the files itself. kubeadm's `kubeconfig` phases and `certs renew` keep the server
//! of an existing file, and still succeed.

use std::sync::atomic::Ordering;
use std::time::{Duration, UNIX_EPOCH};

use muster_model::Cause;
use muster_model::configuration::{APPLIED_PATH, NodeConfiguration};
use tokio::time::Instant;

use super::Upgrade;
use super::change::Change;
use super::effects::Goal;
use crate::clients::api::{self, KUBELET, Request};
use crate::jobs::configuration::kubeconfigs::{Client, observe};
use crate::jobs::configuration::render::WORK;
use crate::jobs::configuration::{self, Scope};
use crate::jobs::{failed, write_failure};
use crate::report::{JobResult, Observations};

/// How long a node tries to reach a new endpoint. A virtual IP or a load balancer needs a few
/// seconds to notice a restarted API server.
const PROBE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a restarted kubelet may take to renew its Lease, which it does every 10 seconds.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(60);

impl Upgrade<'_> {
    /// Plans the replacement of former endpoints in the node's kubeconfigs. If there are any, fails
    /// unless the new endpoint leads to this cluster. The old one need not work.
    pub(super) async fn plan_kubeconfigs(&self) -> Result<Change, JobResult> {
        let input = self.configuration_change()?;
        let (endpoint, mut outdated) = (&input.node.endpoint, observe(self.host));
        outdated.retain(|(_, _, server)| input.former_endpoints.contains(server));
        let has_pods = outdated.iter().any(|(_, client, _)| matches!(client, Client::StaticPod(_)));
        let mut change =
            Change::keeping_baseline(self.host, if has_pods { Scope::ControlPlane } else { Scope::Kubelet });
        for (path, client, _) in &outdated {
            let content = api::with_server(self.host, path, endpoint);
            change.write(path, 0o600, content.map_err(|why| failed(Cause::InvalidConfiguration, why))?.as_bytes());
            match client {
                Client::Administrator => {}
                Client::Kubelet => change.restarts_kubelet = true,
                Client::StaticPod(pod) => change.restart(*pod),
            }
        }
        if !outdated.is_empty() {
            let probed = Box::pin(self.probe_endpoint(endpoint)).await;
            self.host.remove_all(WORK).map_err(write_failure(WORK))?;
            probed?;
        }
        Ok(change)
    }

    /// Reads this machine's Node through `endpoint`, with the kubelet's credentials. That proves
    /// that the endpoint is reachable, presents a certificate from the cluster's CA for its host,
    /// and passes client certificates through.
    async fn probe_endpoint(&self, endpoint: &str) -> Result<(), JobResult> {
        let path = format!("{WORK}/kubelet.conf");
        let content = api::with_server(self.host, KUBELET, endpoint);
        let content = content.map_err(|why| failed(Cause::InvalidConfiguration, why))?;
        self.host.write_atomic(&path, 0o600, content.as_bytes()).map_err(write_failure(&path))?;
        self.check_server(&path, endpoint)?;
        let (request, started_at) = (Request::get_node(&self.job.node_name), Instant::now());
        loop {
            let response = self.job.stop.run_until_cancelled(api::call(self.host, &path, &request)).await;
            // `NotFound` also comes only from an API server that accepted the credentials.
            let Err(failure) = response.ok_or(JobResult::Stopped)? else { break };
            let problem = format!(
                "the new endpoint {endpoint} does not lead to this cluster from this node, whose kubeconfigs are \
                 unchanged: {}; make the endpoint reachable, or apply the previous cluster file",
                failure.message
            );
            self.pause(started_at, PROBE_TIMEOUT, failure.cause, &problem).await?;
        }
        self.reporter.line(format!("[endpoint] {endpoint} leads to this cluster"));
        Ok(())
    }

    /// Reads the kubeconfig at `path` back, and fails unless its server is `endpoint`.
    fn check_server(&self, path: &str, endpoint: &str) -> Result<(), JobResult> {
        if api::server_address(self.host, path).is_ok_and(|server| server == endpoint) {
            return Ok(());
        }
        Err(failed(
            Cause::InvalidConfiguration,
            format!("cannot set the server in {path} to {endpoint}: edit the file"),
        ))
    }

    /// Waits until the kubelet renews its Lease. A Node stays Ready for most of a minute after its
    /// kubelet has stopped or lost the API. Fails with the message `problem`.
    pub(in crate::jobs) async fn await_heartbeat(&self, problem: &str) -> Result<(), JobResult> {
        self.await_renewal(None, problem).await
    }

    /// Waits like [`Self::await_heartbeat`], but also accepts a renewal since this job last stopped the kubelet. The
    /// new kubelet has usually made one by now, and its next one is up to 10 s away.
    pub(in crate::jobs) async fn await_heartbeat_since_restart(&self, problem: &str) -> Result<(), JobResult> {
        let stopped_ms = self.kubelet_stopped_ms.load(Ordering::Relaxed);
        self.await_renewal((stopped_ms > 0).then_some(stopped_ms), problem).await
    }

    /// Checks whether the Lease's `renewTime`, which the kubelet takes from this machine's clock, is at or after
    /// `since_ms`. A future time was written before the clock was set back.
    fn is_renewed_since(&self, renew_time: &str, since_ms: u64) -> bool {
        let renewed = humantime::parse_rfc3339(renew_time).ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        let renewed_ms = renewed.and_then(|time| u64::try_from(time.as_millis()).ok());
        renewed_ms.is_some_and(|renewed_ms| (since_ms..=self.host.unix_ms()).contains(&renewed_ms))
    }

    async fn await_renewal(&self, since_ms: Option<u64>, problem: &str) -> Result<(), JobResult> {
        let path = format!("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{}", self.job.node_name);
        let (request, started_at, mut first) = (Request::get(path), Instant::now(), None);
        loop {
            let response = self.job.stop.run_until_cancelled(api::call(self.host, KUBELET, &request)).await;
            if let Ok(Some(lease)) = response.ok_or(JobResult::Stopped)? {
                let renewed = api::text(&lease["spec"]["renewTime"]);
                let has_changed = *first.get_or_insert_with(|| renewed.clone()) != renewed;
                if has_changed || since_ms.is_some_and(|since_ms| self.is_renewed_since(&renewed, since_ms)) {
                    return Ok(());
                }
            }
            self.pause(started_at, HEARTBEAT_TIMEOUT, Cause::KubeletUnhealthy, problem).await?;
        }
    }

    /// Switches the node's kubeconfigs to the new endpoint, and restarts the components that read
    /// them. Rolls back if those do not become healthy.
    pub(super) async fn update_kubeconfigs(&self) -> Result<Observations, JobResult> {
        self.phase("plan");
        self.check_machine()?;
        let (endpoint, change) = (self.configuration_change()?.node.endpoint, Box::pin(self.plan_kubeconfigs()).await?);
        let (paths, restarted) = (Vec::from_iter(change.files.keys().cloned()), change.describe_restarts());
        let old_kubelet = self.host.process_id("kubelet").filter(|_| change.restarts_kubelet);
        Box::pin(self.awaiting_pods(Box::pin(self.apply(change)))).await?;
        paths.iter().try_for_each(|path| self.check_server(path, &endpoint))?;
        let problem = format!(
            "the kubelet does not renew its Lease through {endpoint}: check its proxy settings and `journalctl -u \
             kubelet`, or apply the previous cluster file"
        );
        Box::pin(self.await_heartbeat(&problem)).await?;
        let observed = Box::pin(self.observe(Goal::Kubeconfig(old_kubelet))).await?;
        // This is not part of the transaction, whose interruption would then cause a drain.
        if let Some(applied) = configuration::applied(self.host) {
            let applied = serde_json::json!(NodeConfiguration { endpoint: endpoint.clone(), ..applied }).to_string();
            self.host.write_atomic(APPLIED_PATH, 0o600, applied.as_bytes()).map_err(write_failure(APPLIED_PATH))?;
        }
        Ok(observed.done(format!("the node uses {endpoint}; restarted: {restarted}")))
    }
}
