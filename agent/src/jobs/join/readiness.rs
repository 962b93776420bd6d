//! The `wait-ready` job, which waits until this machine's Node is Ready.

use std::time::Duration;

use muster_model::Cause;
use tokio::time::{Instant, sleep_until};

use crate::clients::ClusterHost;
use crate::clients::api::{KUBELET, Request, call, observation, text};
use crate::jobs::kubeadm::{Kubeadm, LOG_LOOKBACK_MS, Scrubber, hints, logs};
use crate::jobs::reset::preserved_files;
use crate::jobs::{Job, JobReporter};
use crate::report::{Failure, JobResult, NodeObservation, Observations, Progress};

/// The initial and maximum backoff between reads of a Node that cannot be watched.
const POLL_BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(10));

/// Watches this machine's Node until it is Ready. A missing network plugin is reported as progress,
/// not as a failure.
pub(crate) async fn wait_ready(host: &dyn ClusterHost, job: &Job, reporter: &JobReporter) -> JobResult {
    let deadline = job.limit.map(|limit| Instant::now() + limit);
    let mut pause = POLL_BACKOFF.0;
    let mut last: Option<NodeObservation> = None;
    let mut last_error = String::new();
    loop {
        let request = Request::get_node(&job.node_name);
        let Some(found) = job.stop.run_until_cancelled(call(host, KUBELET, &request)).await else {
            return JobResult::Stopped;
        };
        let version = found.as_ref().ok().map(|node| node.as_ref().map(|it| text(&it["metadata"]["resourceVersion"])));
        match found.map(|node| observation(&job.node_name, node.as_ref())) {
            Ok(node) if node.ready => {
                return JobResult::Succeeded(Observations { node: Some(Box::new(node)), ..Observations::default() });
            }
            Ok(node) if last.as_ref() != Some(&node) => {
                reporter.progress(Progress::Node(node.clone()));
                (last, pause) = (Some(node), POLL_BACKOFF.0);
            }
            Err(failure) if failure.message != last_error => {
                reporter.line(format!("cannot read the Node: {}", failure.message));
                last_error = failure.message;
            }
            Ok(_) | Err(_) => {}
        }
        if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            let why = last.map_or(last_error, |node| format!("{}: {}", node.reason, node.message));
            let message = format!("the Node did not become Ready in time; {why}");
            return JobResult::Failed(Failure::untouched(Cause::NotReady, message));
        }
        let next_read = async {
            let retry_at = Instant::now() + pause;
            let watch = version.map(|version| Request::watch_node(&job.node_name, &version.unwrap_or_default()));
            if !has_changed(host, watch).await {
                sleep_until(retry_at).await;
            }
        };
        if job.stop.run_until_cancelled(next_read).await.is_none() {
            return JobResult::Stopped;
        }
        pause = (pause * 2).min(POLL_BACKOFF.1);
    }
}

/// Runs `watch`, and checks whether it ended with a change instead of a timeout or an error.
pub(crate) async fn has_changed(host: &dyn ClusterHost, watch: Option<Request>) -> bool {
    let Some(watch) = watch else { return false };
    let event = call(host, KUBELET, &watch).await.ok().flatten().unwrap_or_default();
    matches!(event["type"].as_str(), Some("ADDED" | "MODIFIED" | "DELETED"))
}

impl Kubeadm {
    /// Waits for the Node to become Ready. On timeout, adds log excerpts to the failure message,
    /// because the logs explain more than the Node's Ready condition does.
    pub(crate) async fn wait_ready(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let host = self.host.as_ref();
        // The backup remains if the agent crashed at the very end of the join.
        preserved_files::delete_backup(host);
        let since_ms = host.unix_ms().saturating_sub(LOG_LOOKBACK_MS);
        let pulls = self.image_pulls().await;
        let outcome = tokio::select! {
            outcome = wait_ready(host, job, reporter) => outcome,
            never = pulls.keep_flushing() => match never {},
        };
        if let Err(error) = pulls.flush().await {
            tracing::debug!(%error, "cannot flush the images that the kubelet has pulled");
        }
        match outcome {
            JobResult::Failed(failure) if failure.cause == Cause::NotReady => {
                let message =
                    logs::explain(host, (&failure.message, 0), since_ms, &Scrubber::default(), reporter).await;
                JobResult::Failed(Failure { message: hints::append_hint(failure.cause, &message, 0), ..failure })
            }
            outcome => outcome,
        }
    }
}
