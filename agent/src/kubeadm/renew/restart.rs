//! Restarts the programs that do not read their new certificates. etcd and the API server read all
//! of theirs again by themselves, those of clients too. The controller manager and the scheduler
//! read their kubeconfigs once.
//!
//! A program is restarted by ending its process. The kubelet starts it again, also while the
//! cluster's API is away.

use std::time::Duration;

use muster_cluster::certificates::{CertificateKind, DAY_MS};
use tokio::time::{Instant, sleep};

use super::failed;
use crate::api;
use crate::executor::{Feed, Job};
use crate::host::Host;
use crate::kubeadm::certificates::Leaf;
use crate::kubeadm::control_plane::{API, CONTROLLER_MANAGER, Pod, SCHEDULER, loopback};
use crate::kubeadm::{Cause, Kubeadm};
use crate::report::{Ended, Progress};

/// The programs that read their kubeconfig only at their start.
const READ_ONCE: [(Pod, &str); 2] = [(CONTROLLER_MANAGER, "controller-manager.conf"), (SCHEDULER, "scheduler.conf")];
/// The API server is restarted if its loopback certificate ends within this time, in milliseconds.
/// That is twice the time before its end at which it is due.
const LOOPBACK_LEFT_MS: u64 = 180 * DAY_MS;
/// The polling interval.
const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// How long a program gets to end by itself. An API server waits a minute for its watches.
const END_LIMIT: Duration = Duration::from_secs(75);
/// How long the kubelet may take to start a program: it pauses for up to five minutes.
const START_LIMIT: Duration = Duration::from_secs(6 * 60);
/// A program that has run for this long has read its files and accepted them.
const SETTLED: Duration = Duration::from_secs(3);
/// How long the kubelet and the API server may take to answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(2 * 60);

/// How the control plane was before the renewal. Afterwards it must be no worse.
#[derive(Clone, Copy)]
pub(super) struct Before {
    /// A certificate had run out. Then its programs may not stay up until other control planes are
    /// renewed too, so they are not waited for.
    had_run_out: bool,
    api_was_ready: bool,
}

impl Before {
    pub(super) async fn look(kubeadm: &Kubeadm) -> Self {
        let host = kubeadm.host.as_ref();
        let mut all = kubeadm.control_plane().certificates.into_iter();
        let had_run_out = all.any(|it| it.kind == CertificateKind::Renewable && it.ends_ms <= host.unix_ms());
        Self { had_run_out, api_was_ready: !had_run_out && api::own_api_ready(host).await }
    }
}

/// Restarts what runs with a certificate that is replaced, and gives the names.
pub(super) async fn those_that_need_it(
    kubeadm: &Kubeadm,
    renewed: &[Leaf],
    before: Before,
    job: &Job,
    feed: &Feed,
) -> Result<Vec<&'static str>, Ended> {
    let host = kubeadm.host.as_ref();
    let is_old = API.process(host).is_some_and(|api| loopback(host, &api).ends_ms < host.unix_ms() + LOOPBACK_LEFT_MS);
    let read_once = READ_ONCE.into_iter().filter(|(_, file)| renewed.iter().any(|leaf| leaf.file == *file));
    let pods: Vec<Pod> = is_old.then_some(API).into_iter().chain(read_once.map(|(pod, _)| pod)).collect();
    let mut restarted = Vec::new();
    for pod in pods {
        if restart(kubeadm, pod, before, job, feed).await? {
            restarted.push(pod.name);
        }
        let began = Instant::now();
        while before.api_was_ready && !api::own_api_ready(host).await {
            pause(began, ANSWER_LIMIT, job, "the API server was ready before the renewal, and is not now").await?;
        }
    }
    Ok(restarted)
}

/// Restarts the program that reads this kubeconfig, if it was started within that time, in
/// milliseconds since the Unix epoch.
pub(in crate::kubeadm) async fn if_started(
    kubeadm: &Kubeadm,
    file: &str,
    within: std::ops::Range<u64>,
    job: &Job,
    feed: &Feed,
) -> Result<(), Ended> {
    for (pod, _) in READ_ONCE.into_iter().filter(|(_, own)| *own == file) {
        if pod.process(kubeadm.host.as_ref()).is_some_and(|process| within.contains(&process.started_ms)) {
            restart(kubeadm, pod, Before { had_run_out: false, api_was_ready: false }, job, feed).await?;
        }
    }
    Ok(())
}

/// Whether it ran. One that does not run reads the new files when it starts.
async fn restart(kubeadm: &Kubeadm, pod: Pod, before: Before, job: &Job, feed: &Feed) -> Result<bool, Ended> {
    let (host, name) = (kubeadm.host.as_ref(), pod.name);
    let began = Instant::now();
    while pod.process(host).is_some() && kubeadm.lacks_kubelet().await {
        pause(began, ANSWER_LIMIT, job, &format!("{name} is not restarted, because the kubelet does not run")).await?;
    }
    let Some(old) = pod.process(host) else {
        if host.port_in_use(pod.port) && !before.had_run_out {
            let message = format!("{name} runs with its old certificate, and the agent can't see its process");
            return Err(failed(
                Cause::ControlPlaneUnhealthy,
                message + ": run the agent in the machine's PID namespace",
            ));
        }
        return Ok(false);
    };
    feed.progress(Progress::Phase("restart".to_owned()));
    feed.line(format!("[restart] ending {name}, process {}; the kubelet starts it again", old.pid));
    let end = |kill| {
        host.end_pod_process(&old, kill)
            .map_err(|error| failed(Cause::Forbidden, format!("cannot end {name}: {error}")))
    };
    end(false)?;
    let began = Instant::now();
    while pid(host, pod) == Some(old.pid) {
        if began.elapsed() >= END_LIMIT {
            end(true)?;
        }
        pause(began, END_LIMIT * 2, job, &format!("{name} does not end")).await?;
    }
    // The process that runs now, and since when it is seen.
    let mut seen = (None, Instant::now());
    while !before.had_run_out && (seen.0.is_none() || seen.1.elapsed() < SETTLED) {
        pause(began, START_LIMIT, job, &format!("{name} has not come back: its log is in /var/log/pods")).await?;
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

/// Waits a moment before the next look. Fails with `problem` once `limit` has passed since `began`.
async fn pause(began: Instant, limit: Duration, job: &Job, problem: &str) -> Result<(), Ended> {
    if began.elapsed() >= limit {
        return Err(failed(Cause::ControlPlaneUnhealthy, format!("after {} s: {problem}", limit.as_secs())));
    }
    tokio::select! {
        () = sleep(LOOK_AGAIN) => Ok(()),
        () = job.stop.cancelled() => Err(Ended::Stopped),
    }
}
