//! Implements `muster demo --upgrade`: upgrades all machines to the next minor version while
//! injecting faults.

use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use muster_cli::{
    args::Fault,
    client::{RetryPolicy, Session, Update, Watch, request_id},
};
use muster_model::{ClusterSpec, Role};
use muster_proto::admin::v1::{
    ClusterMaintenance, Kind, ListNodesRequest, Node, NodeRequest, UpgradeClusterRequest, UpgradeRelease, WatchRequest,
    node_maintenance::Step, put::Item,
};
use tokio::time::{sleep, timeout};

use super::{
    fault,
    machines::Machines,
    nodes,
    progress::{PRINT_INTERVAL, Progress, STALL_TIMEOUT},
    servers::Servers,
    timeout_failure,
};

/// Target version: one minor version above that of the simulated cluster.
const TARGET_VERSION: &str = "v1.37.0";
/// Name prefix of the demo's control-plane nodes.
const CONTROL_PLANES: &str = "control-plane-";
/// Name of the worker on which the demo simulates a Pod that cannot be evicted.
const BLOCKED: &str = "worker-1";
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// An upgrade of a simulated cluster whose machines are all Ready.
pub(super) struct Upgrade<'a> {
    pub(super) session: &'a Session,
    pub(super) spec: &'a ClusterSpec,
    pub(super) progress: &'a Progress<'a>,
    pub(super) fault: Fault,
}

impl Upgrade<'_> {
    /// Runs the upgrade and returns a summary sentence without a trailing period.
    ///
    /// # Errors
    /// Fails if the upgrade stalls, a machine is not at the target version, or too many workers
    /// were unavailable at once.
    pub(super) async fn run(mut self, servers: &mut Servers, machines: &mut Machines) -> anyhow::Result<String> {
        let workers = self.spec.pools.iter().find(|pool| pool.role == Role::Worker);
        // Use the last worker, because its name is not a prefix of any other name.
        let mut failing = workers.map(|pool| format!("{}-{}", pool.name, pool.count));
        failing.iter().try_for_each(|name| machines.set_faults(name, "Fails=update-kubelet"))?;
        let blocks = format!("Blocks={BLOCKED}");
        machines.set_faults(CONTROL_PLANES, &blocks)?;
        machines.supervise(Box::pin(self.wait_for_fault_report(&blocks))).await?;
        let (started, mut last_printed) = (Instant::now(), Instant::now());
        self.begin().await?;
        let request = WatchRequest { cluster: self.spec.name.clone(), ..WatchRequest::default() };
        let (mut watch, mut is_blocked) = (Watch::new(&[Kind::Cluster], request), true);
        loop {
            let now = machines.supervise(Box::pin(self.next(&mut watch))).await?;
            let Some(upgrade) = &now.rollout else { continue };
            if upgrade.ended.is_some() {
                break;
            }
            if last_printed.elapsed() >= PRINT_INTERVAL {
                let stage = upgrade.stages.last().map_or("", |stage| &stage.name);
                let (done, all) = (upgrade.machines_done, upgrade.machines);
                self.progress.print_line(&format!("{done}/{all} upgraded  {stage}, {} cordoned", now.cordoned));
                last_printed = Instant::now();
            }
            if let Some(wait) = now.waits.iter().find(|wait| is_blocked && wait.contains("allows no eviction")) {
                self.progress.print_line(&format!("{wait}. The demo unblocks the eviction."));
                machines.set_faults(CONTROL_PLANES, "")?;
                is_blocked = false;
            }
            if let Some(node) = failing.take_if(|_| now.stopped.is_some()) {
                self.progress.print_line(&format!(
                    "The upgrade stopped on an injected fault: {}. The demo retries.",
                    now.stopped.unwrap_or_default().summary()
                ));
                machines.set_faults(&node, "")?;
                self.retry(&node).await?;
            }
            if self.fault != Fault::None && upgrade.machines_done * 2 >= upgrade.machines {
                let fault = std::mem::replace(&mut self.fault, Fault::None);
                fault::inject(fault, self.session, servers, machines, self.progress).await?;
            }
        }
        let (seconds, all) = (started.elapsed().as_secs_f64(), nodes(self.session, &self.spec.name).await?);
        servers.check()?;
        let (down, budget) = (check(&all)?, workers.map_or(0, |pool| pool.budget(pool.count)));
        ensure!(down <= budget, "{down} workers were down at once, but the pool allows only {budget}");
        let count = all.len();
        let message = format!(
            "{count} of {count} run {TARGET_VERSION} after {seconds:.1} s; {down} of at most {budget} workers were down at once"
        );
        println!("{message}.");
        Ok(message)
    }

    /// Waits until the injected `faults` take effect in the simulated cluster. They take effect
    /// once a control-plane node lists them in its preflight report.
    async fn wait_for_fault_report(&self, faults: &str) -> anyhow::Result<()> {
        let (cluster, role) = (self.spec.name.clone(), Role::ControlPlane.word().to_owned());
        let (request, started) = (ListNodesRequest { cluster, role, ..ListNodesRequest::default() }, Instant::now());
        while started.elapsed() < STALL_TIMEOUT {
            let planes = self.session.nodes(&request).await?;
            if planes.iter().flat_map(|node| &node.preflight).any(|report| report.simulated_faults == faults) {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
        bail!(timeout_failure(format!("no control plane has reported its simulated fault within {STALL_TIMEOUT:?}")))
    }

    async fn begin(&self) -> anyhow::Result<()> {
        let request = UpgradeClusterRequest {
            request_id: request_id(),
            cluster: self.spec.name.clone(),
            releases: vec![UpgradeRelease { version: TARGET_VERSION.into(), ..UpgradeRelease::default() }],
            options: None,
        };
        let mut responses =
            self.session.call(async |client| client.clusters().plan_upgrade(request.clone()).await).await?;
        let plan = responses.message().await?.context("the server returned no upgrade plan")?;
        ensure!(
            plan.blockers.is_empty(),
            "cannot start the upgrade: {}",
            plan.blockers.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
        );
        self.session.call(async |client| client.clusters().upgrade_cluster(request.clone()).await).await?;
        self.progress.print_line(&format!("Starting the upgrade from {} to {TARGET_VERSION}.", plan.from));
        self.progress.show_on_dashboard(&format!("The demo upgrades all machines to {TARGET_VERSION}."));
        Ok(())
    }

    /// Waits for the cluster's next change and returns its maintenance status.
    async fn next(&self, watch: &mut Watch) -> anyhow::Result<ClusterMaintenance> {
        loop {
            let Ok(update) = timeout(STALL_TIMEOUT, Box::pin(watch.next(self.session, RetryPolicy::Endless))).await
            else {
                bail!(timeout_failure(format!("the upgrade made no progress for {STALL_TIMEOUT:?}")))
            };
            if let Update::Put(_, item) = update?
                && let Item::Cluster(cluster) = *item
            {
                return Ok(cluster.maintenance.unwrap_or_default());
            }
        }
    }

    async fn retry(&self, name: &str) -> anyhow::Result<()> {
        // Use the node ID: on an existing fleet, another cluster may have a node with the same
        // name.
        let all = nodes(self.session, &self.spec.name).await?;
        let has_failed = |node: &Node| node.maintenance.as_ref().is_some_and(|it| it.step() == Step::Failed);
        let node =
            all.into_iter().find(has_failed).with_context(|| format!("expected the upgrade of {name} to fail"))?.id;
        let request = NodeRequest { request_id: request_id(), node, ..NodeRequest::default() };
        self.session.call(async |client| client.nodes().retry_node(request.clone()).await).await?;
        Ok(())
    }
}

/// Checks that all nodes run the target version and joined only once. Returns the maximum number of
/// workers that were under maintenance at once.
fn check(all: &[Node]) -> anyhow::Result<u32> {
    let mut changes = Vec::new();
    for node in all {
        let runs = node.preflight.as_ref().map_or("", |report| &report.kubelet_version);
        ensure!(
            runs == TARGET_VERSION && node.attempt == 1,
            "{} has an unexpected version or join attempt: kubelet {runs}, attempt {}",
            node.name,
            node.attempt
        );
        let maintenance = node
            .maintenance
            .as_ref()
            .and_then(|maintenance| maintenance.began.as_ref().zip(maintenance.ended.as_ref()));
        let (started, ended) =
            maintenance.with_context(|| format!("{} is still cordoned or was never cordoned", node.name))?;
        if node.role == Role::Worker.word() {
            changes.extend([(started.seconds, started.nanos, 1), (ended.seconds, ended.nanos, -1)]);
        }
    }
    changes.sort_unstable();
    let down = changes.into_iter().scan(0_i32, |down, (.., change)| {
        *down += change;
        Some(*down)
    });
    Ok(down.max().unwrap_or_default().unsigned_abs())
}
