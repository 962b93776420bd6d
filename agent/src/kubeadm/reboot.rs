//! The job `reboot`, and the finding that a machine wants one.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use muster_cluster::claim::clip_to;
use muster_cluster::drain::REBOOT_REQUIRED;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::control_plane::ETCD;
use super::{Cause, Scrubber, logs};
use crate::api;
use crate::executor::{Feed, Job};
use crate::host::{Call, Exit, Host, stamp_of};
use crate::preflight::Finding;
use crate::report::{Ended, Failure, Seen};

const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
/// Debian, Ubuntu and Flatcar make the first file, and SUSE the second.
const MARKS: [&str; 2] = ["/run/reboot-required", "/run/reboot-needed"];
/// The packages that have asked for it, on Debian and Ubuntu.
const PACKAGES: &str = "/run/reboot-required.pkgs";
/// Where rpm notes what is installed. Until one of them changes, `needs-restarting` says the same.
const RPM: [&str; 3] = ["/var/lib/rpm/rpmdb.sqlite", "/usr/lib/sysimage/rpm/rpmdb.sqlite", "/var/lib/rpm/Packages"];
/// dpkg and rpm hold one of these while they change packages.
const LOCKS: [&str; 4] =
    ["/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock", "/var/lib/rpm/.rpm.lock", "/usr/lib/sysimage/rpm/.rpm.lock"];
/// zypper runs scripts between its calls of rpm. Its process has one of these names.
const ZYPPER: [&str; 2] = ["zypper", "Zypp-main"];
/// Why the machine still wanted a reboot right after one. It goes with the next boot.
const IN_VAIN: &str = "/run/muster/reboot-in-vain";

/// How long a reboot waits for its moment, and then the Node may take to be Ready.
const WAIT_LIMIT: Duration = Duration::from_secs(10 * 60);
const LOOK_AGAIN: Duration = Duration::from_secs(2);
/// For `systemctl reboot` and `needs-restarting`, which take a few seconds.
const CALL_LIMIT: Duration = Duration::from_secs(20);
/// How long a shutdown may take to reach the agent. The kubelet delays it while its Pods end.
const SHUTDOWN_LIMIT: Duration = Duration::from_secs(10 * 60);

/// The last answer of `needs-restarting`, with the stamp of rpm's files at that time.
#[derive(Default)]
pub(super) struct Asked(Mutex<Option<(u64, Option<String>)>>);

fn failed(cause: Cause, message: String) -> Ended {
    Ended::Failed(Failure::untouched(cause, message))
}

/// Reboots the machine if it still has the boot id that is the job's argument. The job ends in the
/// agent's next run, which finds another id, when the Node is Ready.
pub(super) async fn reboot(host: &dyn Host, asked: &Asked, job: &Job, feed: &Feed) -> Ended {
    let boot_id = boot_id(host);
    if boot_id.is_empty() || job.argument.is_empty() {
        return failed(Cause::PayloadUnreadable, format!("without {BOOT_ID} a reboot can't be told from none"));
    }
    let work = async {
        if boot_id == job.argument {
            go_down(host, job, feed).await
        } else {
            come_back(host, asked, job, feed, &boot_id).await
        }
    };
    job.stop.run_until_cancelled(Box::pin(work)).await.unwrap_or(Ended::Stopped)
}

/// The Node goes on saying Ready for most of a minute after its kubelet has ended, so only the word
/// of the new kubelet counts.
async fn come_back(host: &dyn Host, asked: &Asked, job: &Job, feed: &Feed, boot_id: &str) -> Ended {
    let (began, since_ms) = (Instant::now(), host.unix_ms());
    while !api::is_ready_in(host, &job.node_name, boot_id).await {
        if began.elapsed() >= WAIT_LIMIT {
            let problem = format!("it has rebooted, and its Node is not Ready after {} s", WAIT_LIMIT.as_secs());
            return failed(
                Cause::NotReady,
                logs::explain(host, (&problem, 0), since_ms, &Scrubber::default(), feed).await,
            );
        }
        sleep(LOOK_AGAIN).await;
    }
    if let Some(why) = reason(host, asked).await
        && let Err(error) = host.lay(IN_VAIN, 0o600, why.as_bytes())
    {
        tracing::warn!(%error, "the machine wants another reboot at once, and may be given one");
    }
    Ended::Succeeded(Seen { summary: format!("its Node is Ready with the boot id {boot_id}"), ..Seen::default() })
}

/// What speaks against a reboot now, and may pass.
async fn hindrance(host: &dyn Host) -> Option<(Cause, String)> {
    // A package asks for a reboot while others are still being installed.
    if LOCKS.iter().any(|lock| host.is_locked(lock)) || ZYPPER.iter().any(|name| host.is_running(name)) {
        return Some((Cause::Interrupted, "packages are being installed".to_owned()));
    }
    // A member of etcd that does not run can't be missed.
    ETCD.process(host)?;
    match host.silent_etcd_members().await {
        Ok(silent) if silent.is_empty() => None,
        Ok(silent) => Some((Cause::EtcdUnhealthy, format!("etcd on {} does not answer", silent.join(", ")))),
        Err(error) => Some((Cause::EtcdUnhealthy, error.to_string())),
    }
}

async fn go_down(host: &dyn Host, job: &Job, feed: &Feed) -> Ended {
    let arguments = vec!["is-enabled".to_owned(), "kubelet".to_owned()];
    let call = Call { program: "systemctl", arguments, stdin: None, limit: CALL_LIMIT, stop: job.stop.clone() };
    if host.run(call, &mut |_| {}).await.is_ok_and(|output| output.stdout == ["disabled"]) {
        let message = "its kubelet would not start after a reboot: `systemctl enable kubelet`";
        return failed(Cause::PreflightFailed, message.to_owned());
    }
    let (began, mut told) = (Instant::now(), String::new());
    while let Some((cause, why)) = hindrance(host).await {
        if began.elapsed() >= WAIT_LIMIT {
            return failed(cause, format!("it was not rebooted: after {} s {why}", WAIT_LIMIT.as_secs()));
        }
        if why != told {
            feed.line(format!("the reboot waits: {why}"));
            told = why;
        }
        sleep(LOOK_AGAIN).await;
    }
    let (program, arguments) =
        if host.has_program("systemctl") { ("systemctl", vec!["reboot".to_owned()]) } else { ("reboot", Vec::new()) };
    feed.line("rebooting".to_owned());
    let call = Call { program, arguments, stdin: None, limit: CALL_LIMIT, stop: job.stop.clone() };
    let said = match host.run(call, &mut |_| {}).await {
        Ok(output) => (output.exit, Scrubber::default().foreign_line(&output.lines.join(" "))),
        Err(error) => (Exit::Code(Some(1)), error.to_string()),
    };
    // The shutdown itself may end the program by a signal.
    if matches!(said.0, Exit::Code(Some(code)) if code != 0) {
        return failed(Cause::Unknown, format!("{program} does not reboot the machine: {}", said.1));
    }
    sleep(SHUTDOWN_LIMIT).await;
    let (seconds, advice) = (SHUTDOWN_LIMIT.as_secs(), "`systemd-inhibit --list` says who holds it up");
    failed(
        Cause::TimedOut,
        format!("the machine still runs {seconds} s after it was told to reboot: {advice}. {}", said.1),
    )
}

/// A number that changes when the machine may have begun to want a reboot. It starts no program.
pub(super) fn stamp(host: &dyn Host) -> u64 {
    stamp_of(&(MARKS.map(|path| host.exists(path)), host.exists(IN_VAIN), RPM.map(|path| host.stamp(path))))
}

/// That the machine's own packages want a reboot. If the last one has not helped, the finding has
/// another name, so that no pool reboots it for that again.
pub(super) async fn finding(host: &dyn Host, asked: &Asked) -> Option<Finding> {
    let why = reason(host, asked).await?;
    let (check, advice) = if host.read(IN_VAIN).is_ok_and(|noted| noted == why.as_bytes()) {
        ("RebootDidNotHelp", "they did right after the last one too, so look at the machine")
    } else {
        (REBOOT_REQUIRED, "`muster node reboot` drains it first")
    };
    Some(Finding {
        check: check.to_owned(),
        message: format!("its packages want a reboot ({why}): {advice}"),
        fatal: false,
    })
}

async fn reason(host: &dyn Host, asked: &Asked) -> Option<String> {
    let why = match MARKS.into_iter().find(|path| host.exists(path)) {
        Some(mark) => {
            let packages = String::from_utf8_lossy(&host.read(PACKAGES).unwrap_or_default()).into_owned();
            [mark].into_iter().chain(packages.lines()).collect::<Vec<_>>().join(", ")
        }
        None => needs_restarting(host, asked).await?,
    };
    Some(clip_to(&Scrubber::default().foreign_line(&why), 200))
}

/// What Red Hat's tool says, if it asks for a reboot. It takes a second or two, so it runs once
/// after each change of packages.
async fn needs_restarting(host: &dyn Host, asked: &Asked) -> Option<String> {
    const PROGRAM: &str = "needs-restarting";
    if !host.has_program(PROGRAM) {
        return None;
    }
    let (now, last) = (stamp(host), asked.0.lock().unwrap_or_else(PoisonError::into_inner).clone());
    if let Some((_, answer)) = last.filter(|(then, _)| *then == now) {
        return answer;
    }
    let (arguments, stop) = (vec!["-r".to_owned()], CancellationToken::new());
    let output =
        host.run(Call { program: PROGRAM, arguments, stdin: None, limit: CALL_LIMIT, stop }, &mut |_| {}).await.ok()?;
    // It also ends with 1 when it fails. Its sentences may be translated, but not its list.
    let packages: Vec<&str> = output.stdout.iter().filter_map(|line| line.strip_prefix("  * ")).collect();
    let answer = match output.exit {
        Exit::Code(Some(0)) => None,
        Exit::Code(Some(1)) if !packages.is_empty() => Some(format!("{PROGRAM}: {}", packages.join(", "))),
        _ => return None,
    };
    *asked.0.lock().unwrap_or_else(PoisonError::into_inner) = Some((now, answer.clone()));
    answer
}

/// Returns the kernel's ID of this boot, or an empty string if it cannot be read.
pub(super) fn boot_id(host: &dyn Host) -> String {
    String::from_utf8_lossy(&host.read(BOOT_ID).unwrap_or_default()).trim().to_owned()
}
