//! Restarts the components that do not reload renewed certificates. etcd and the API server reload
//! all their certificates, including client certificates. The controller manager and the scheduler
//! read their kubeconfigs only at startup.
//!
//! A component is restarted by terminating its process. The kubelet then starts it again, even
//! while the cluster's API is unavailable.

use std::time::Duration;

use muster_cluster::certificates::{CertificateKind, DAY_MS};
use tokio::time::{Instant, sleep};

use super::certificates::Leaf;
use super::failed;
use crate::api;
use crate::executor::{Job, JobReporter};
use crate::host::Host;
use crate::kubeadm::control_plane::{API, CONTROLLER_MANAGER, Pod, SCHEDULER, loopback};
use crate::kubeadm::{Cause, Kubeadm};
use crate::report::{JobResult, Progress};

/// The components that read their kubeconfig only at startup.
const READ_ONCE: [(Pod, &str); 2] = [(CONTROLLER_MANAGER, "controller-manager.conf"), (SCHEDULER, "scheduler.conf")];
/// A certificate renewal restarts the API server if its loopback certificate expires within this
/// many milliseconds. The API server generates that certificate only at startup.
const LOOPBACK_MIN_REMAINING_MS: u64 = 180 * DAY_MS;
/// The interval between checks on a restarting component.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The time between SIGTERM and SIGKILL when a control plane component is restarted. It allows for
/// the API server's shutdown, which waits 1 minute for open watches.
const TERMINATION_GRACE: Duration = Duration::from_secs(75);
/// The timeout for the kubelet to restart a control plane component. The kubelet's restart backoff
/// can reach 5 minutes.
const START_LIMIT: Duration = Duration::from_secs(6 * 60);
/// How long a control plane component must stay up for its restart to count as successful.
const SETTLE_TIME: Duration = Duration::from_secs(3);
/// The timeout for the kubelet and the API server to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2 * 60);

/// The control plane's health before a certificate renewal. It determines which health checks must
/// pass after the components are restarted.
#[derive(Clone, Copy)]
pub(super) struct HealthBeforeRenewal {
    /// Whether any certificate had already expired when the renewal began. If so, restarted
    /// components are not required to stay up, because the other control-plane nodes may still have
    /// expired certificates.
    had_expired: bool,
    api_was_ready: bool,
}

impl HealthBeforeRenewal {
    pub(super) async fn observe(kubeadm: &Kubeadm) -> Self {
        let host = kubeadm.host.as_ref();
        let mut all = kubeadm.control_plane().certificates.into_iter();
        let had_expired = all.any(|it| it.kind == CertificateKind::Renewable && it.ends_ms <= host.unix_ms());
        Self { had_expired, api_was_ready: !had_expired && api::own_api_ready(host).await }
    }
}

/// Restarts the components that still use a replaced certificate, and returns their names.
pub(super) async fn restart_affected(
    kubeadm: &Kubeadm,
    renewed: &[Leaf],
    before: HealthBeforeRenewal,
    job: &Job,
    reporter: &JobReporter,
) -> Result<Vec<&'static str>, JobResult> {
    let host = kubeadm.host.as_ref();
    let is_old =
        API.process(host).is_some_and(|api| loopback(host, &api).ends_ms < host.unix_ms() + LOOPBACK_MIN_REMAINING_MS);
    let read_once = READ_ONCE.into_iter().filter(|(_, file)| renewed.iter().any(|leaf| leaf.file == *file));
    let pods: Vec<Pod> = is_old.then_some(API).into_iter().chain(read_once.map(|(pod, _)| pod)).collect();
    let mut restarted = Vec::new();
    for pod in pods {
        if restart(kubeadm, pod, before, job, reporter).await? {
            restarted.push(pod.name);
        }
        let started_at = Instant::now();
        while before.api_was_ready && !api::own_api_ready(host).await {
            pause(started_at, RESPONSE_TIMEOUT, job, "the API server is no longer ready after the renewal").await?;
        }
    }
    Ok(restarted)
}

/// Restarts the control plane component that uses the kubeconfig `file`, if the component started
/// during the time range `within` (Unix milliseconds).
pub(crate) async fn restart_if_started_within(
    kubeadm: &Kubeadm,
    file: &str,
    within: std::ops::Range<u64>,
    job: &Job,
    reporter: &JobReporter,
) -> Result<(), JobResult> {
    for (pod, _) in READ_ONCE.into_iter().filter(|(_, own)| *own == file) {
        if pod.process(kubeadm.host.as_ref()).is_some_and(|process| within.contains(&process.started_ms)) {
            restart(kubeadm, pod, HealthBeforeRenewal { had_expired: false, api_was_ready: false }, job, reporter)
                .await?;
        }
    }
    Ok(())
}

/// Restarts the static Pod `pod`, so that it loads its renewed certificate. Returns `false` if the
/// Pod was not running.
async fn restart(
    kubeadm: &Kubeadm,
    pod: Pod,
    before: HealthBeforeRenewal,
    job: &Job,
    reporter: &JobReporter,
) -> Result<bool, JobResult> {
    let (host, name) = (kubeadm.host.as_ref(), pod.name);
    let started_at = Instant::now();
    while pod.process(host).is_some() && kubeadm.is_kubelet_down().await {
        pause(
            started_at,
            RESPONSE_TIMEOUT,
            job,
            &format!("{name} was not restarted, because the kubelet is not running"),
        )
        .await?;
    }
    let Some(old) = pod.process(host) else {
        if host.port_in_use(pod.port) && !before.had_expired {
            let message = format!("{name} runs with its old certificate, and the agent can't see its process");
            return Err(failed(
                Cause::ControlPlaneUnhealthy,
                message + ": run the agent in the machine's PID namespace",
            ));
        }
        return Ok(false);
    };
    reporter.progress(Progress::Phase("restart".to_owned()));
    if pod == API {
        crate::virtual_ip::release(host, reporter).await;
    }
    reporter.line(format!("[restart] stopping {name}, process {}; the kubelet starts it again", old.pid));
    let end = |kill| {
        host.end_pod_process(&old, kill)
            .map_err(|error| failed(Cause::Forbidden, format!("cannot stop {name}: {error}")))
    };
    end(false)?;
    let started_at = Instant::now();
    while pid(host, pod) == Some(old.pid) {
        if started_at.elapsed() >= TERMINATION_GRACE {
            end(true)?;
        }
        pause(started_at, TERMINATION_GRACE * 2, job, &format!("{name} did not exit")).await?;
    }
    // The current PID and when it was first observed.
    let mut seen = (None, Instant::now());
    while !before.had_expired && (seen.0.is_none() || seen.1.elapsed() < SETTLE_TIME) {
        pause(started_at, START_LIMIT, job, &format!("{name} did not restart: its log is in /var/log/pods")).await?;
        let now = pid(host, pod);
        if now != seen.0 {
            seen = (now, Instant::now());
        }
    }
    Ok(true)
}

fn pid(host: &dyn Host, pod: Pod) -> Option<i32> {
    pod.process(host).map(|process| process.pid)
}

/// Sleeps for [`POLL_INTERVAL`] between two polls. Fails with the message `problem` if more than
/// `limit` has elapsed since `started_at`.
async fn pause(started_at: Instant, limit: Duration, job: &Job, problem: &str) -> Result<(), JobResult> {
    if started_at.elapsed() >= limit {
        return Err(failed(Cause::ControlPlaneUnhealthy, format!("after {} s: {problem}", limit.as_secs())));
    }
    tokio::select! {
        () = sleep(POLL_INTERVAL) => Ok(()),
        () = job.stop.cancelled() => Err(JobResult::Stopped),
    }
}
