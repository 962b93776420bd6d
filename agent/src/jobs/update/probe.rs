//! The probe gate: after its update, a canary must start a new Pod, and pass each [`Check`] that it passed before.
//! Muster's leader keeps one probe Pod and its peer on the node while the job runs, and creates the Pod again when
//! the agent deletes it.

mod checks;

use std::collections::BTreeSet;
use std::time::Duration;

use muster_model::Cause;
use muster_model::maintenance::gates::{PEER_LABEL, PROBE_LABEL, PROBE_NAMESPACE, ProbeStatus};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::time::Instant;

use super::{READY_TIMEOUT, Upgrade};
use crate::clients::api::{self, Request};
use crate::host::content::read_text;
use crate::instruction::JobKind;
use crate::jobs::{failed, write_failure};
use crate::report::JobResult;
use checks::{Check, Outcome};

/// The time in which a new probe Pod must start. It allows for a kubelet and a network plugin that
/// reconnect to a restarted API server.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// The time in which the Pod before the update must start. Otherwise there is nothing to compare with.
const FIRST_START_TIMEOUT: Duration = Duration::from_secs(45);
/// The time after which a check that fails before the update is given up. A new Service needs a few seconds.
const SETTLE_TIME: Duration = Duration::from_secs(30);
/// The time for which a check may fail after the update. It allows for a restart of kube-proxy or CoreDNS.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(90);
/// The file with the [`Baseline`]. It outlasts an interruption and a failure, so that neither a resumed job nor a
/// retry takes a node that the update has broken for the measure.
const BASELINE: &str = "/etc/kubernetes/muster/probe.json";
/// The start of [`Baseline::update`] for a patch.
const PATCH: &str = "patch ";
const NOT_CREATED: &str = "Muster's leader has not created one";

/// What worked before an update.
#[derive(Serialize, Deserialize)]
struct Baseline {
    /// The job and its target.
    update: String,
    passed: BTreeSet<Check>,
}

/// The probe Pod and the peer of this node. Each is null if it does not exist.
struct Pods {
    client: Value,
    peer: Value,
}

impl Upgrade<'_> {
    /// Records which checks pass before the update, if the job asks for the gate and has not done so yet.
    pub(in crate::jobs) async fn record_probe_baseline(&self) -> Result<(), JobResult> {
        if !self.target.probe || self.probe_baseline().is_some() {
            return Ok(());
        }
        self.phase("probe");
        match self.passing_checks().await {
            Ok(passed) => {
                let baseline = Baseline { update: self.probed_update(), passed };
                let write = || self.host.write_atomic(BASELINE, 0o600, &serde_json::to_vec(&baseline)?);
                write().map_err(write_failure(BASELINE))
            }
            Err(JobResult::Failed(failure)) => {
                self.reporter.line(format!("[probe] no check can run: {}", failure.message));
                Ok(())
            }
            Err(stopped) => Err(stopped),
        }
    }

    /// Waits until this node has started a new probe Pod that passes the checks of the baseline, if the job asks for
    /// that.
    pub(in crate::jobs) async fn pass_probe_gate(&self) -> Result<(), JobResult> {
        let baseline = self.probe_baseline();
        // Before any other job, the leader has seen a Pod start.
        if !self.target.probe || (baseline.is_none() && self.job.kind == JobKind::UpdateHost) {
            return Ok(());
        }
        Box::pin(self.require_checks(baseline.unwrap_or_default())).await
    }

    /// Passes the gate of a patch that has needed a reboot, if this node is its canary.
    pub(in crate::jobs) async fn pass_probe_gate_after_reboot(&self) -> Result<(), JobResult> {
        let Some(baseline) = self.stored_baseline().filter(|it| it.update.starts_with(PATCH)) else { return Ok(()) };
        // The leader keeps no Pod for the reboot of a node whose patch was cancelled.
        if self.probe_pods().await.is_ok_and(|pods| pods.client.is_null() && pods.peer.is_null()) {
            return self.host.remove(BASELINE).map_err(write_failure(BASELINE));
        }
        Box::pin(self.require_checks(baseline.passed)).await
    }

    async fn require_checks(&self, required: BTreeSet<Check>) -> Result<(), JobResult> {
        self.phase("probe");
        let mut failing_since = None;
        loop {
            // The leader tests the API servers' access for each new Pod.
            let pods = Box::pin(self.watch_kubelet(self.replace_probe_pod())).await?;
            let mut outcomes = Box::pin(self.run_checks(&pods)).await;
            let Some(problem) = required.iter().find_map(|check| check.failure(outcomes.get(check))) else {
                required.iter().for_each(|check| self.report_check(check, outcomes.remove(check).as_ref()));
                return self.host.remove(BASELINE).map_err(write_failure(BASELINE));
            };
            let (since, problem) =
                (*failing_since.get_or_insert_with(Instant::now), format!("since the update, {problem}"));
            self.pause(since, RECOVERY_TIMEOUT, Cause::KubeletUnhealthy, &problem).await?;
        }
    }

    fn probed_update(&self) -> String {
        match &self.target.patch {
            Some(patch) => format!("{PATCH}{}", patch.operation),
            None => format!("{} {} {}", self.job.kind, self.target.version, self.target.generation),
        }
    }

    fn stored_baseline(&self) -> Option<Baseline> {
        serde_json::from_str(&read_text(self.host, BASELINE)).ok()
    }

    fn probe_baseline(&self) -> Option<BTreeSet<Check>> {
        self.stored_baseline()
            .filter(|baseline| baseline.update == self.probed_update())
            .map(|baseline| baseline.passed)
    }

    fn report_check(&self, check: &Check, outcome: Option<&Outcome>) {
        self.reporter.line(match outcome {
            Some(Outcome::Passed) => format!("[probe] passed: {check}"),
            Some(Outcome::Failed(why)) => format!("[probe] not run: {check}, which fails before the update: {why}"),
            Some(Outcome::Impossible(why)) => format!("[probe] not run: {check}: {why}"),
            None => format!("[probe] not run: {check}: Muster's leader does not reach that API server"),
        });
    }

    /// Returns the checks that pass now, and reports the others. Fails if no probe Pod runs.
    async fn passing_checks(&self) -> Result<BTreeSet<Check>, JobResult> {
        let pods = Box::pin(self.await_first_probe_pod()).await?;
        let (started_at, mut outcomes) = (Instant::now(), Box::pin(self.run_checks(&pods)).await);
        // Only a new Pod has new results for the kubelet, and a file does not change by itself.
        let may_settle = |(check, outcome): (&Check, &Outcome)| {
            matches!(outcome, Outcome::Failed(_)) && !matches!(check, Check::Kubelet { .. } | Check::UpstreamResolver)
        };
        while outcomes.iter().any(may_settle) {
            match self.pause(started_at, SETTLE_TIME, Cause::TimedOut, "a check fails").await {
                Err(JobResult::Failed(_)) => break,
                paused => paused?,
            }
            if let Ok(pods) = self.probe_pods().await {
                outcomes = Box::pin(self.run_checks(&pods)).await;
            }
        }
        for (check, outcome) in outcomes.iter().filter(|(_, outcome)| **outcome != Outcome::Passed) {
            self.report_check(check, Some(outcome));
        }
        outcomes.retain(|_, outcome| *outcome == Outcome::Passed);
        Ok(outcomes.into_keys().collect())
    }

    /// Waits until the probe Pod runs. Fails at once on a node that cannot start it, which the update may repair.
    async fn await_first_probe_pod(&self) -> Result<Pods, JobResult> {
        let unhealthy = |why: String| failed(Cause::KubeletUnhealthy, why);
        let node = api::call(self.host, api::KUBELET, &Request::get_node(&self.job.node_name)).await;
        if node.map_err(JobResult::Failed)?.is_none_or(|node| api::ready_condition(&node)["status"] != "True") {
            return Err(unhealthy("the Node is not Ready".to_owned()));
        }
        let started_at = Instant::now();
        loop {
            let why = match self.probe_pods().await {
                Err(why) => why,
                Ok(pods) => match pods.status() {
                    ProbeStatus::Running => return Ok(pods),
                    ProbeStatus::Failed(why) => return Err(unhealthy(format!("the probe Pod fails: {why}"))),
                    ProbeStatus::Pending(why) => why,
                },
            };
            let problem = format!("the probe Pod does not run: {why}");
            self.pause(started_at, FIRST_START_TIMEOUT, Cause::KubeletUnhealthy, &problem).await?;
        }
    }

    /// Deletes the probe Pod, and waits until this node runs the one that replaces it.
    async fn replace_probe_pod(&self) -> Result<Pods, JobResult> {
        let started_at = Instant::now();
        // The UID of the Pod in the first list, or null, and when a Pod with another UID was first seen.
        let (mut old_uid, mut new_since) = (None, None);
        loop {
            let why = match self.probe_pods().await {
                Err(why) => why,
                Ok(pods) if *old_uid.get_or_insert_with(|| pods.uid().clone()) == *pods.uid() => {
                    self.delete_probe_pod(&pods).await
                }
                Ok(pods) => match pods.status() {
                    ProbeStatus::Running => return Ok(pods),
                    ProbeStatus::Failed(why) => {
                        return Err(failed(Cause::KubeletUnhealthy, format!("a new Pod fails on the node: {why}")));
                    }
                    ProbeStatus::Pending(why) => {
                        new_since = new_since.or_else(|| pods.client.is_object().then(Instant::now));
                        why
                    }
                },
            };
            // The leader keeps no Pod for a withdrawn job, and the wait would delay the restore or removal that follows.
            if self.reporter.is_preempted() {
                let problem = "the update could not be tested with a new Pod: its job was withdrawn";
                return Err(failed(Cause::KubeletUnhealthy, problem));
            }
            let (since, limit, problem) = match new_since {
                Some(since) => (since, START_TIMEOUT, format!("a new Pod does not start on the node: {why}")),
                None => (started_at, READY_TIMEOUT, format!("the update could not be tested with a new Pod: {why}")),
            };
            self.pause(since, limit, Cause::KubeletUnhealthy, &problem).await?;
        }
    }

    /// Deletes the probe Pod if it exists, and returns why there is no new one yet.
    async fn delete_probe_pod(&self, pods: &Pods) -> String {
        let Some(name) = pods.client["metadata"]["name"].as_str() else { return NOT_CREATED.to_owned() };
        let request = Request::delete(format!("/api/v1/namespaces/{PROBE_NAMESPACE}/pods/{name}"));
        let refusal = api::call(self.host, api::KUBELET, &request).await.err();
        refusal.map_or_else(|| "the earlier Pod still exists".to_owned(), |it| it.message)
    }

    async fn probe_pods(&self) -> Result<Pods, String> {
        // A kubelet may list and delete only the Pods of its own Node.
        let path = format!(
            "/api/v1/namespaces/{PROBE_NAMESPACE}/pods?labelSelector={}&fieldSelector=spec.nodeName%3D{}",
            PROBE_LABEL.replace('/', "%2F"),
            self.job.node_name
        );
        let list = api::call(self.host, api::KUBELET, &Request::get(path)).await.map_err(|failure| failure.message)?;
        let list = list.ok_or("the API server does not serve Pods")?;
        let (peers, clients): (Vec<&Value>, Vec<&Value>) =
            api::items(&list["items"]).iter().partition(|pod| pod["metadata"]["labels"][PEER_LABEL].is_string());
        let first = |pods: Vec<&Value>| pods.into_iter().next().cloned().unwrap_or_default();
        Ok(Pods { client: first(clients), peer: first(peers) })
    }
}

impl Pods {
    fn uid(&self) -> &Value {
        &self.client["metadata"]["uid"]
    }

    fn status(&self) -> ProbeStatus {
        if self.client.is_null() { ProbeStatus::Pending(NOT_CREATED.to_owned()) } else { ProbeStatus::of(&self.client) }
    }
}
