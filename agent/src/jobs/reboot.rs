//! The `reboot` job, and detection of reboots required by package updates.

pub(crate) mod kernel;
pub(crate) mod services;

use std::sync::PoisonError;
use std::time::Duration;

use muster_model::Cause;
use muster_model::claim::clip_to;
use muster_model::job::{JobArgument, UndrainedReboot};
use muster_model::maintenance::drain::REBOOT_REQUIRED;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::clients::etcd::EtcdError;
use crate::clients::{ClusterHost, api};
use crate::host::boot::{BOOT_ID, boot_id};
use crate::host::static_pods::ETCD;
use crate::host::{Call, Exit, Host, change_hash};
use crate::jobs::kubeadm::caches::NeedsRestartingCache;
use crate::jobs::kubeadm::{Scrubber, logs};
use crate::jobs::{Job, JobReporter, done, failed, virtual_ip};
use crate::preflight::Finding;
use crate::report::JobResult;
use services::Code;

/// Marker files for a required reboot. Debian, Ubuntu and Flatcar create the first, and SUSE the
/// second.
const MARKER_FILES: [&str; 2] = ["/run/reboot-required", "/run/reboot-needed"];
/// The list of packages that requested the reboot, on Debian and Ubuntu.
const PACKAGES: &str = "/run/reboot-required.pkgs";
/// The paths of the databases of dpkg and rpm. After a change to them, a reboot may be required.
pub(super) const DATABASES: [&str; 4] = [
    "/var/lib/dpkg/status",
    "/var/lib/rpm/rpmdb.sqlite",
    "/usr/lib/sysimage/rpm/rpmdb.sqlite",
    "/var/lib/rpm/Packages",
];
/// Lock files that dpkg and rpm hold while changing packages.
const LOCKS: [&str; 4] =
    ["/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock", "/var/lib/rpm/.rpm.lock", "/usr/lib/sysimage/rpm/.rpm.lock"];
/// zypper's process names. zypper runs scripts between rpm calls, without holding rpm's lock.
const ZYPPER: [&str; 2] = ["zypper", "Zypp-main"];
/// A file that records why packages still require a reboot even though the machine has just
/// rebooted. It is deleted at the next boot.
const STILL_REQUIRED_FILE: &str = "/run/muster/reboot-in-vain";

/// How long a reboot job waits for blockers, such as a package installation, to end. The same
/// timeout applies to the Node becoming Ready after the reboot.
const WAIT_LIMIT: Duration = Duration::from_secs(10 * 60);
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The timeout for `systemctl reboot` and `needs-restarting`, which take a few seconds.
const CALL_LIMIT: Duration = Duration::from_secs(20);
/// How long to wait for the machine to shut down after a reboot is requested. The kubelet delays
/// the shutdown while Pods terminate.
const SHUTDOWN_LIMIT: Duration = Duration::from_secs(10 * 60);

/// Reboots the machine and waits for its Node to become Ready.
///
/// The job's argument has the boot ID from before the reboot. When the agent resumes the job with a
/// different boot ID, it does not reboot again.
pub(crate) async fn reboot(
    host: &dyn ClusterHost,
    cache: &NeedsRestartingCache,
    job: &Job,
    reporter: &JobReporter,
) -> JobResult {
    let JobArgument::Reboot { boot_id: before, undrained } = &job.argument else {
        return JobResult::Failed(job.wrong_argument());
    };
    let boot_id = boot_id(host);
    if boot_id.is_empty() || before.is_empty() {
        return failed(Cause::PayloadUnreadable, format!("cannot detect a reboot without {BOOT_ID}"));
    }
    let work = async {
        if boot_id == *before {
            trigger_reboot(host, job, reporter, *undrained).await
        } else if undrained.is_some() {
            // The API may still be down, and waiting for it would delay other repairs.
            let summary = format!("the machine has rebooted, and has the boot id {boot_id}");
            JobResult::Succeeded(done(summary))
        } else {
            wait_ready_after_reboot(host, cache, job, reporter, &boot_id).await
        }
    };
    job.stop.run_until_cancelled(Box::pin(work)).await.unwrap_or(JobResult::Stopped)
}

/// Waits until the Node is Ready and reports the new `boot_id`. The Ready condition alone is not
/// enough, because it stays true for almost a minute after the kubelet stops.
async fn wait_ready_after_reboot(
    host: &dyn ClusterHost,
    cache: &NeedsRestartingCache,
    job: &Job,
    reporter: &JobReporter,
    boot_id: &str,
) -> JobResult {
    let (started_at, since_ms) = (Instant::now(), host.unix_ms());
    while !api::is_ready_in_boot(host, &job.node_name, boot_id).await {
        if started_at.elapsed() >= WAIT_LIMIT {
            let problem = format!("the machine rebooted, but its Node is not Ready after {} s", WAIT_LIMIT.as_secs());
            return failed(
                Cause::NotReady,
                logs::explain(host, (&problem, 0), since_ms, &Scrubber::default(), reporter).await,
            );
        }
        sleep(POLL_INTERVAL).await;
    }
    if let Some(why) = reason(host, cache).await
        && let Err(error) = host.write_atomic(STILL_REQUIRED_FILE, 0o600, why.as_bytes())
    {
        tracing::warn!(%error, "cannot record that a reboot is still required; the machine may be rebooted again");
    }
    JobResult::Succeeded(done(format!("its Node is Ready with the boot id {boot_id}")))
}

pub(super) fn is_package_database_locked(host: &dyn Host) -> bool {
    LOCKS.iter().any(|lock| host.is_locked(lock))
}

/// Returns a temporary condition that blocks a reboot, if any.
async fn reboot_blocker(host: &dyn ClusterHost, undrained: Option<UndrainedReboot>) -> Option<(Cause, String)> {
    // A package can request a reboot while others are still being installed.
    if is_package_database_locked(host) || ZYPPER.iter().any(|name| host.is_running(name)) {
        return Some((Cause::Interrupted, "packages are being installed".to_owned()));
    }
    if let Some(path) = kernel::incomplete_boot_file(host) {
        return Some((
            Cause::PreflightFailed,
            format!("{path} is missing or incomplete: reinstall its kernel's package"),
        ));
    }
    // If the local etcd member is not running, a reboot cannot affect quorum.
    let runs_member = ETCD.process(host).is_some() || (!host.exists(&ETCD.manifest()) && host.is_running(ETCD.name));
    if !runs_member || undrained == Some(UndrainedReboot::Force) {
        return None;
    }
    match host.silent_etcd_members().await {
        Ok(silent) if silent.is_empty() => None,
        Ok(silent) => Some((Cause::EtcdUnhealthy, format!("etcd on {} does not answer", silent.join(", ")))),
        // Waiting would not help: the machine is a worker, or its etcd service has no TLS.
        Err(EtcdError::NoAccess(_)) if !host.exists(&ETCD.manifest()) => None,
        Err(error) => Some((Cause::EtcdUnhealthy, error.to_string())),
    }
}

async fn trigger_reboot(
    host: &dyn ClusterHost,
    job: &Job,
    reporter: &JobReporter,
    undrained: Option<UndrainedReboot>,
) -> JobResult {
    let call = Call { stop: job.stop.clone(), ..Call::new("systemctl", &["is-enabled", "kubelet"], CALL_LIMIT) };
    if host.run(call, &mut |_| {}).await.is_ok_and(|output| output.stdout == ["disabled"]) {
        let message = "the kubelet would not start after a reboot: run `systemctl enable kubelet`";
        return failed(Cause::PreflightFailed, message.to_owned());
    }
    let (started_at, mut last_reported) = (Instant::now(), String::new());
    while let Some((cause, why)) = reboot_blocker(host, undrained).await {
        if started_at.elapsed() >= WAIT_LIMIT {
            return failed(cause, format!("the machine was not rebooted: after {} s {why}", WAIT_LIMIT.as_secs()));
        }
        if why != last_reported {
            reporter.line(format!("waiting to reboot: {why}"));
            last_reported = why;
        }
        sleep(POLL_INTERVAL).await;
    }
    virtual_ip::release(host, reporter).await;
    reporter.line("rebooting".to_owned());
    let output = match request_reboot(host, &job.stop).await {
        Ok(output) => output,
        Err(message) => return failed(Cause::Unknown, message),
    };
    sleep(SHUTDOWN_LIMIT).await;
    let (seconds, advice) = (SHUTDOWN_LIMIT.as_secs(), "`systemd-inhibit --list` shows what is blocking it");
    failed(
        Cause::TimedOut,
        format!("the machine is still running {seconds} s after the reboot command: {advice}. {output}"),
    )
}

/// Asks the init system to reboot. Returns the command's output, or a message if it failed.
pub(crate) async fn request_reboot(host: &dyn Host, stop: &CancellationToken) -> Result<String, String> {
    let (program, arguments) =
        if host.has_program("systemctl") { ("systemctl", vec!["reboot".to_owned()]) } else { ("reboot", Vec::new()) };
    let call = Call { program, arguments, stdin: None, limit: CALL_LIMIT, stop: stop.clone() };
    let detail = match host.run(call, &mut |_| {}).await {
        Ok(output) => (output.exit, Scrubber::default().foreign_line(&output.lines.join(" "))),
        Err(error) => (Exit::Code(Some(1)), error.to_string()),
    };
    // The shutdown itself may kill the command with a signal.
    if matches!(detail.0, Exit::Code(Some(code)) if code != 0) {
        return Err(format!("{program} failed to reboot the machine: {}", detail.1));
    }
    Ok(detail.1)
}

/// Returns a fingerprint that changes when a reboot may have become required. Spawns no process.
pub(crate) fn stamp(host: &dyn Host) -> u64 {
    change_hash(&(
        MARKER_FILES.map(|path| host.exists(path)),
        host.exists(STILL_REQUIRED_FILE),
        DATABASES.map(|path| host.stamp(path)),
        is_package_database_locked(host),
        kernel::boot_entries(host),
    ))
}

/// Returns a preflight finding if installed packages require a reboot. If the previous reboot did
/// not clear that requirement, the finding is `RebootDidNotHelp`, which triggers no automatic
/// reboot.
pub(crate) async fn finding(host: &dyn Host, cache: &NeedsRestartingCache) -> Option<Finding> {
    let why = reason(host, cache).await?;
    let (check, advice) = if host.read(STILL_REQUIRED_FILE).is_ok_and(|noted| noted == why.as_bytes()) {
        ("RebootDidNotHelp", "the last reboot did not clear this, so inspect the machine")
    } else {
        (REBOOT_REQUIRED, "run `muster node reboot`, which drains the node first")
    };
    Some(Finding {
        check: check.to_owned(),
        message: format!("installed packages require a reboot ({why}): {advice}"),
        fatal: false,
        ..Finding::default()
    })
}

/// Returns why installed packages require a reboot, if they do.
pub(super) async fn reason(host: &dyn Host, cache: &NeedsRestartingCache) -> Option<String> {
    // A package manager that is still running may yet restart the services.
    let services = || (!is_package_database_locked(host)).then(|| services::outdated(host, Code::Libraries))?;
    let why = match MARKER_FILES.into_iter().find(|path| host.exists(path)) {
        Some(mark) => {
            let packages = String::from_utf8_lossy(&host.read(PACKAGES).unwrap_or_default()).into_owned();
            [mark].into_iter().chain(packages.lines()).collect::<Vec<_>>().join(", ")
        }
        None => match kernel::pending(host).map(|release| format!("kernel {release}")).or_else(services) {
            Some(why) => why,
            None => needs_restarting(host, cache).await?,
        },
    };
    Some(clip_to(&Scrubber::default().foreign_line(&why), 200))
}

/// Returns the reason if Red Hat's `needs-restarting` requests a reboot. The command takes 1 to 2
/// s, so its result is cached until packages change.
async fn needs_restarting(host: &dyn Host, cache: &NeedsRestartingCache) -> Option<String> {
    const PROGRAM: &str = "needs-restarting";
    if !host.has_program(PROGRAM) {
        return None;
    }
    let (now, last) = (stamp(host), cache.0.lock().unwrap_or_else(PoisonError::into_inner).clone());
    if let Some((_, answer)) = last.filter(|(then, _)| *then == now) {
        return answer;
    }
    let output = host.run(Call::new(PROGRAM, &["-r"], CALL_LIMIT), &mut |_| {}).await.ok()?;
    // Exit code 1 can also mean failure. The messages may be localised, but the package list is
    // not.
    let packages: Vec<&str> = output.stdout.iter().filter_map(|line| line.strip_prefix("  * ")).collect();
    let answer = match output.exit {
        Exit::Code(Some(0)) => None,
        Exit::Code(Some(1)) if !packages.is_empty() => Some(format!("{PROGRAM}: {}", packages.join(", "))),
        _ => return None,
    };
    *cache.0.lock().unwrap_or_else(PoisonError::into_inner) = Some((now, answer.clone()));
    answer
}
