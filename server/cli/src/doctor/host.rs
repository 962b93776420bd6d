//! Measurements of a host that runs or will run a server, and the findings derived from them.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use serde::Serialize;

use super::{Diagnosis, Problem, Severity, broken, warning};
use muster_proto::fix;

/// Free disk space, in bytes, below which the server is about to run out of space.
const FREE_MIN_BYTES: u64 = 256 << 20;
/// Recommended free disk space: several times the size of a large fleet's Raft log, snapshots and
/// history.
const FREE_ENOUGH_BYTES: u64 = 2 << 30;
/// Maximum recommended fsync latency, the same as etcd's recommendation.
const SYNC_GOOD: Duration = Duration::from_millis(10);
/// Recommended open-file limit: one descriptor per agent and per log file, plus headroom.
const OPEN_FILES_ENOUGH: u64 = 4096;
/// The hint for a user who lacks permission to read a server's files.
pub const RUN_AS_ROOT_HINT: &str = "run this as root: sudo muster doctor";

/// The result of inspecting this host.
#[derive(Debug, Clone)]
pub enum HostInspection {
    /// The host has a client context but no server data. It is treated as a client machine, even if
    /// the server package is installed.
    NoServer,
    /// The server settings are invalid. Contains the error message.
    BadSettings(String),
    /// The current user may not read the server settings. Contains the error message.
    HiddenSettings(String),
    /// A server runs or will run on this host.
    Server(Box<Host>),
}

/// The role of this host in its fleet.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, strum::Display)]
#[serde(rename_all = "camelCase")]
pub(crate) enum HostRole {
    #[default]
    #[strum(to_string = "a client machine, without a server")]
    User,
    /// The host is a server whose settings are invalid or unreadable, so it is unknown whether the
    /// server is running.
    #[strum(to_string = "a server")]
    Server,
    #[strum(to_string = "a server before its first start")]
    NewServer,
    #[strum(to_string = "a stopped server")]
    StoppedServer,
    #[strum(to_string = "a running server")]
    RunningServer,
}

impl HostRole {
    pub(super) fn of(inspection: &HostInspection, probes: &HostProbes) -> Self {
        match inspection {
            HostInspection::NoServer => Self::User,
            HostInspection::BadSettings(_) | HostInspection::HiddenSettings(_) => Self::Server,
            // Without local data, a health response must come from another server that uses these
            // ports.
            HostInspection::Server(host) if host.has_data && probes.health.is_some() => Self::RunningServer,
            HostInspection::Server(host) if host.has_data => Self::StoppedServer,
            HostInspection::Server(_) => Self::NewServer,
        }
    }
}

/// The result of a check: `Ok(None)` if it passed, `Ok(Some(problem))` if it failed, or
/// `Err(reason)` if it could not run.
pub type Checked = Result<Option<String>, String>;

/// The measurements taken on a server's host.
#[derive(Debug, Clone)]
pub struct Host {
    /// The effective settings, as printed by `muster server run --print-config`.
    pub settings: String,
    /// The path of the settings file.
    pub file: PathBuf,
    /// Whether a server has started on this host before.
    pub has_data: bool,
    /// The reason, if any, why `muster server run` would reject the data directory.
    pub refusal: Checked,
    /// The reason, if any, why the seal key cannot decrypt the stored data.
    pub sealed: Checked,
    /// The path of the seal key file that the systemd unit loads as a credential. Set only if that
    /// file is missing.
    pub missing_credential: Option<PathBuf>,
    /// The name or address that this server advertises to others.
    pub advertised: String,
    /// The port of each listener.
    pub ports: Vec<Port>,
    /// The address of the server's health and metrics endpoints.
    pub http: SocketAddr,
    /// The disk that holds the Raft log.
    pub disk: Disk,
    /// Whether the kernel's clock is synchronised; `None` if that is unknown.
    pub clock_is_set: Option<bool>,
    /// The open-file limit that a server would inherit from this shell. `None` if the server runs
    /// under a service manager.
    pub open_files: Option<u64>,
}

/// A port that the server listens on, and whether it can be bound.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Port {
    /// The name of the setting that configures this port.
    pub setting: &'static str,
    /// The address that the listener binds.
    pub address: SocketAddr,
    /// The error from binding the address, or `None` if it is available.
    pub taken: Option<ErrorKind>,
}

/// The measurements of the disk that holds the server's data directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disk {
    /// The data directory.
    pub directory: PathBuf,
    /// The kind of storage, if it is not a local persistent disk.
    pub kind: Option<DiskKind>,
    /// The free space available to the server, in bytes.
    pub free_bytes: Option<u64>,
    /// The median latency of a few small writes with fsync, or the reason why it was not measured.
    pub sync: Result<Duration, String>,
}

/// Kinds of storage that are unsuitable for the Raft log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskKind {
    /// An in-memory file system, whose content is lost on reboot.
    Memory,
    /// A network file system.
    Network,
}

/// The results of querying this host's server and of resolving its advertised name.
#[derive(Debug, Clone)]
pub(crate) struct HostProbes {
    /// The local server's `/readyz?verbose` page.
    pub(crate) health: Option<String>,
    /// The local server's `/metrics` page.
    pub(crate) metrics: Option<String>,
    /// The addresses that the advertised name resolves to.
    pub(crate) advertised: Result<Vec<IpAddr>, String>,
}

impl Default for HostProbes {
    fn default() -> Self {
        Self { health: None, metrics: None, advertised: Ok(Vec::new()) }
    }
}

pub(super) fn diagnose_host(inspection: &HostInspection, probes: &HostProbes, diagnosis: &mut Diagnosis) {
    let host = match inspection {
        HostInspection::Server(host) => host,
        HostInspection::NoServer => {
            let why =
                "no server has data here; to check a server before its first start: muster doctor --settings FILE";
            return diagnosis.record_skipped("this host", why);
        }
        HostInspection::BadSettings(why) => {
            let fix = fix!["fix that file, or specify another one; to show all settings" => "muster server run --print-config"];
            let finding = broken("settings", why.clone(), "muster server run does not start with these settings", fix);
            return diagnosis.record_checked("settings", [finding]);
        }
        HostInspection::HiddenSettings(why) => {
            return diagnosis.record_skipped("this host", format!("{why}; {RUN_AS_ROOT_HINT}"));
        }
    };
    diagnosis.record_checked("settings", None);
    match probes.health.as_ref().filter(|_| host.has_data) {
        Some(page) => diagnosis.record_checked("the server's health", page.lines().filter_map(health)),
        None => before_start(host, diagnosis),
    }
    diagnosis.record_checked("disk", disk(&host.disk));
    if let Err(why) = &host.disk.sync {
        diagnosis.record_skipped("the disk's speed", why.clone());
    }
    diagnosis.record_checked("advertised name", name(host, &probes.advertised));
    open_files(host, probes.metrics.as_deref(), diagnosis);
    match host.clock_is_set {
        Some(is_set) => diagnosis.record_checked("time server", (!is_set).then(clock)),
        None => diagnosis
            .record_skipped("time server", "timedatectl does not report whether this host's clock is synchronized"),
    }
}

fn clock() -> Problem {
    warning(
        "clock",
        "no time server sets this host's clock",
        "certificates and tokens are valid for only hours, so a host whose clock drifts gets rejected",
        fix!["" => "timedatectl set-ntp true"; "or run chrony"],
    )
}

/// Returns the finding for a line of `/readyz?verbose`, if it reports a failed check.
fn health(line: &str) -> Option<Problem> {
    let (check, why) = line.strip_prefix("[-]")?.split_once(" failed: ")?;
    let (about, matters, fix) = match check {
        "seal" => (
            "seal key",
            "without its seal key a server cannot decrypt secrets or serve requests",
            fix!["restore the key to the location set in [seal]; the server resumes automatically"],
        ),
        "leader" | "quorum" | "start" => (
            "quorum",
            "without quorum nothing can be changed and no machine can join",
            fix![
                "start the other servers" => "systemctl start muster";
                "to list them" => "muster get servers --stale";
                "if most are lost for good" => "muster fleet storage force-new-cluster";
            ],
        ),
        "clock" => (
            "clock",
            "with a wrong clock, this server and its peers reject each other's certificates",
            fix!["" => "timedatectl set-ntp true"; "or set it by hand"],
        ),
        "certificate" => (
            "certificates",
            "other servers reject a server whose certificate has expired",
            fix!["open port 9446 to the other servers: any voter can issue a new certificate"],
        ),
        _ => (
            "server",
            "this server is not ready",
            fix!["if this lasts more than a minute" => "systemctl restart muster"; "for the reason" => "journalctl -u muster -n 50"],
        ),
    };
    Some(broken(about, format!("the server on this host reports: {why}"), matters, fix))
}

/// Diagnoses a local server that is not running, and reports anything that would prevent it from
/// starting.
fn before_start(host: &Host, diagnosis: &mut Diagnosis) {
    if host.has_data {
        let fix = fix!["" => "systemctl start muster"; "to see why it exited" => "journalctl -u muster -n 50"];
        let why = "machines, users and the other servers can't use it";
        diagnosis.problems.push(broken("server", "the server on this host is not running", why, fix));
    }
    diagnosis.record_checked("ports", ports(host));
    diagnosis.check("data", &host.refusal, |what| {
        let fix = fix!["follow the instructions in that message, then" => "muster doctor"];
        broken("data", what, "muster server run refuses to start with this data directory", fix)
    });
    if let Some(path) = &host.missing_credential {
        let path = path.display();
        let why = "muster.service requires it, and systemd does not start the service without it";
        let fix = if host.has_data {
            fix!["restore the seal key from your copy" => "systemd-creds encrypt --name=seal-key seal.key {path}"]
        } else {
            fix!["" => "muster server init"; "to join an existing fleet instead" => "muster server init --no-start"]
        };
        return diagnosis.record_checked("seal key", [broken("seal key", format!("{path} is missing"), why, fix)]);
    }
    diagnosis.check("seal key", &host.sealed, |what| {
        let fix = fix![
            "restore the key to the location set in [seal], with mode 0600; no other key can decrypt this \
                 data";
        ];
        broken("seal key", what, "a server that starts without its seal key cannot serve requests", fix)
    });
}

fn ports(host: &Host) -> Vec<Problem> {
    let list = |kind: ErrorKind| -> Vec<String> {
        let ports = host.ports.iter().filter(|port| port.taken == Some(kind));
        ports.map(|port| format!("{} ({})", port.address.port(), port.setting)).collect()
    };
    let (file, matters) =
        (host.file.display(), "muster server run needs all of its ports, and exits immediately if one is unavailable");
    let mut findings = Vec::new();
    let used = list(ErrorKind::AddrInUse);
    if !used.is_empty() {
        let what = format!("in use by another process: port {}", used.join(", "));
        let fix =
            fix!["to find the process" => "ss -ltnp"; "stop it, or give muster another port: [server.ports] in {file}"];
        findings.push(broken("ports", what, matters, fix));
    }
    let foreign = host.ports.iter().find(|port| port.taken == Some(ErrorKind::AddrNotAvailable));
    if let Some(port) = foreign {
        let what = format!("{} is not an address of this host", port.address.ip());
        let fix = fix![
            "to list the available addresses" => "ip -brief address";
            "put one into [server] listen in {file}, or 0.0.0.0";
        ];
        findings.push(broken("ports", what, matters, fix));
    }
    let low = list(ErrorKind::PermissionDenied);
    if !low.is_empty() {
        let what = format!("only root may listen on port {}", low.join(", "));
        let fix = fix!["use ports 1024 or higher: [server.ports] in {file}"];
        findings.push(broken("ports", what, matters, fix));
    }
    findings
}

fn disk(disk: &Disk) -> Vec<Problem> {
    let mut findings = Vec::new();
    let directory = disk.directory.display();
    match disk.kind {
        Some(DiskKind::Memory) => findings.push(broken(
            "disk",
            format!("{directory} is on an in-memory file system"),
            "a reboot erases the Raft log, including all cluster keys",
            fix!["put [server] data_dir on a disk"],
        )),
        Some(DiskKind::Network) => findings.push(warning(
            "disk",
            format!("{directory} is on a network file system"),
            "this server stalls whenever the network does",
            fix!["put [server] data_dir on a local disk: the other servers already hold replicas"],
        )),
        None => {}
    }
    let free = disk.free_bytes.unwrap_or(u64::MAX);
    if free < FREE_ENOUGH_BYTES {
        let what = format!("{} MiB are free for {directory}", free >> 20);
        let matters = "the server exits on the first failed write";
        let fix = fix!["free up space" => "du -xh / | sort -h | tail"; "or put a larger disk under {directory}"];
        let finding = warning("disk", what, matters, fix);
        findings.push(if free < FREE_MIN_BYTES { finding.with_severity(Severity::Broken) } else { finding });
    }
    if let Ok(sync) = disk.sync
        && sync > SYNC_GOOD
    {
        findings.push(warning(
            "disk",
            format!("an fsync in {directory} takes {} ms", sync.as_millis()),
            "every change waits for an fsync on a quorum of servers, and a leader whose disk hangs for half a \
             second is replaced",
            fix!["put data_dir on an SSD, and write-heavy workloads on another disk"],
        ));
    }
    findings
}

/// Returns a finding if the server's advertised name does not resolve, or resolves only to loopback
/// addresses.
fn name(host: &Host, leads_to: &Result<Vec<IpAddr>, String>) -> Option<Problem> {
    let (name, file) = (&host.advertised, host.file.display());
    let matters = "machines, users and other servers connect to this server by that name";
    match leads_to {
        Err(why) => Some(broken(
            "name",
            format!("{name} does not resolve: {why}"),
            matters,
            fix!["create a DNS record for it, or put an address into [server] advertise in {file}"],
        )),
        Ok(addresses) if addresses.iter().all(IpAddr::is_loopback) => {
            let what = format!("others can't reach {name}: it resolves to a loopback address");
            let fix = fix![
                "put a name or address that others reach into [server] advertise in {file}; see /etc/hosts, too";
            ];
            Some(warning("name", what, matters, fix))
        }
        Ok(_) => None,
    }
}

fn open_files(host: &Host, metrics: Option<&str>, diagnosis: &mut Diagnosis) {
    let figure = |name: &str| metrics?.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<f64>().ok());
    let too_few = |what: String| {
        let fix = fix![
            "set LimitNOFILE=131072 in its unit" => "systemctl edit muster";
            "or, in the shell that starts it" => "ulimit -n 65536";
        ];
        let why = "each connected agent uses a file descriptor; when none are left, machines cannot connect";
        warning("open files", what, why, fix)
    };
    if let (Some(open), Some(max)) = (figure("process_open_fds"), figure("process_max_fds")) {
        let finding = too_few(format!("the server has {open} open files, with a limit of {max}"));
        let finding = match (open > 0.8 * max, max < 4096.0) {
            (true, _) => Some(finding.with_severity(Severity::Broken)),
            (false, true) => Some(finding),
            (false, false) => None,
        };
        diagnosis.record_checked("open files", finding);
    } else if let Some(max) = host.open_files.filter(|_| metrics.is_none()) {
        let what = format!("a server started from this shell is limited to {max} open files");
        diagnosis.record_checked("open files", (max < OPEN_FILES_ENOUGH).then(|| too_few(what)));
    }
}

#[cfg(test)]
mod tests;
