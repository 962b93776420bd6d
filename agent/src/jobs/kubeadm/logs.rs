//! Extracts the relevant log lines after a failure. kubeadm reports only that a component is
//! unhealthy; the cause is in the log of the kubelet, a static Pod or the container runtime.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::scrub::Scrubber;
use super::traces::KUBELET_SOCKET;
use crate::host::commands::output;
use crate::host::{Host, Tail};
use crate::jobs::JobReporter;
use crate::report::{MESSAGE_BYTES_MAX, clip};

/// The directory of container logs.
const POD_LOGS: &str = "/var/log/pods";
/// The systemd units of container runtimes, which are also the names of their log files.
const RUNTIMES: [&str; 3] = ["containerd", "crio", "cri-docker"];

/// The number of journal lines to read. Each kubelet restart writes about 100.
const JOURNAL_LINES: &str = "400";
/// The number of lines from each log that are sent to the server.
const LINES_SENT: usize = 15;
/// The maximum number of log excerpts in one failure message.
const REASONS_MAX: usize = 3;
const REASON_BYTES_MAX: usize = 480;
/// The maximum number of container logs that are sent to the server after a failure.
const CONTAINERS_MAX: usize = 8;
/// A log is ignored as stale if it was last written more than this many milliseconds before the
/// failed command started.
const STALE_MS: u64 = 60_000;
/// The kubelet's maximum container restart backoff.
const RESTART_BACKOFF_MAX_MS: u64 = 5 * 60_000;
/// The maximum length in bytes of an error line that is quoted from a crashing container's log.
const CRASH_BYTES_MAX: usize = 300;

/// Substrings of fatal errors, including systemd's errors for a service that cannot start.
const FATAL: &[&str] = &[
    "command failed",
    "Failed to start ContainerManager",
    "Failed to start cAdvisor",
    "unknown flag",
    "flag provided but not defined",
    "level=fatal",
    "\"level\":\"fatal\"",
    "\"level\":\"panic\"",
    "exec format error",
    "Failed at step",
    "Failed to locate executable",
    "failed to load TOML",
    "failed to load plugin",
    "microarchitecture support",
    "CPU does not support",
];
/// Substrings of harmless errors that also occur on healthy machines.
const HARMLESS: &[&str] = &[
    "devmapper not configured",
    "no OpenTelemetry endpoint",
    "Image garbage collection failed once",
    "Skipping pod synchronization",
    "failed to get summary stats",
    "Unable to read config path",
];
/// Substrings of warnings that are often the only sign of the root cause.
const SIGNIFICANT_WARNINGS: &[&str] =
    &["bad certificate", "cluster ID mismatch", "slow fdatasync", "unable to transform key"];
/// Substrings of non-fatal log errors that explain why a Pod does not start or a node does not
/// join.
const SERIOUS: &[&str] = &[
    "Failed to create sandbox",
    "RunPodSandbox",
    "Error syncing pod",
    "Could not process manifest",
    "MountVolume.SetUp failed",
    "Unable to register node",
    "x509:",
    "hostPath type check failed",
    "database space exceeded",
    "too many open files",
    "no space left on device",
];

/// How likely a log line is to explain a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    Other,
    Error,
    Serious,
    Fatal,
}

fn severity(line: &str) -> Severity {
    let has = |words: &[&str]| words.iter().any(|word| line.contains(word));
    let begins = |words: &[&str]| words.iter().any(|word| line.starts_with(word));
    // Every kubelet logs this until kubeadm has written the file.
    let is_early = line.contains("/var/lib/kubelet/config.yaml") && line.contains("no such file");
    // These are symptoms of another error, or stop once the API server is up.
    let is_effect = has(&["CrashLoopBackOff", "connect: connection refused"]);
    match klog(line).map(|(level, _)| level) {
        _ if is_early || has(HARMLESS) => Severity::Other,
        Some('F') => Severity::Fatal,
        None | Some('W') if has(SIGNIFICANT_WARNINGS) && !has(FATAL) => Severity::Serious,
        Some('I' | 'W') => Severity::Other,
        _ if has(&["level=info", "\"level\":\"info\""]) => Severity::Other,
        _ if has(FATAL) || begins(&["Error: ", "error: ", "panic: ", "fatal error: ", "containerd: "]) => {
            Severity::Fatal
        }
        _ if has(SERIOUS) && !is_effect => Severity::Serious,
        Some(_) => Severity::Error,
        None if has(&["level=error", "\"level\":\"error\"", "Main process exited"]) => Severity::Error,
        None => Severity::Other,
    }
}

/// Parses the level and text of a klog line such as `E1223 10:00:00.000001 4242 run.go:72] text`.
fn klog(line: &str) -> Option<(char, &str)> {
    let level = line.chars().next().filter(|level| "IWEF".contains(*level))?;
    let (head, text) = line.split_once("] ")?;
    head.get(1..5)?.bytes().all(|digit| digit.is_ascii_digit()).then_some((level, text))
}

/// Returns the message and the error of a line in JSON format, which etcd always uses (zap), and
/// Kubernetes components with `--logging-format=json`. A stack trace is most of such a line.
fn json_message(line: &str) -> Option<String> {
    let fields: serde_json::Value = serde_json::from_str(line).ok()?;
    let parts: Vec<&str> = ["msg", "error", "err"].iter().filter_map(|name| fields[name].as_str()).collect();
    (!parts.is_empty()).then(|| parts.join(": ").replace(char::is_control, " "))
}

/// The redacted tail of one component's log.
struct Log {
    name: String,
    lines: Vec<String>,
}

impl Log {
    fn new(name: &str, lines: impl Iterator<Item = String>, scrubber: &Scrubber) -> Self {
        let lines = lines.filter(|line| !line.trim().is_empty() && !line.starts_with("-- "));
        Self { name: name.to_owned(), lines: lines.map(|line| scrubber.foreign_line(&line)).collect() }
    }

    /// Returns the severity and index of the most severe log line. On a tie, the last line wins.
    fn best(&self) -> Option<(Severity, usize)> {
        self.lines.iter().enumerate().map(|(at, line)| (severity(line), at)).max()
    }

    /// Returns the most severe error line, or `None` if there is none. The timestamp is removed so
    /// that repeats of an error are identical.
    fn error_line(&self) -> Option<(Severity, String)> {
        let (level, at) = self.best().filter(|(level, _)| *level > Severity::Other)?;
        let line = self.lines[at].as_str();
        let timed = line.strip_prefix("time=\"").and_then(|rest| rest.split_once("\" "));
        let text = klog(line).map(|(_, text)| text).or(timed.map(|(_, text)| text)).unwrap_or(line);
        Some((level, json_message(line).unwrap_or_else(|| text.to_owned())))
    }

    /// Returns the most severe error line, truncated and prefixed with the component's name.
    fn reason(&self) -> Option<(Severity, String)> {
        self.error_line().map(|(level, text)| (level, format!("{}: {}", self.name, shortened(&text, REASON_BYTES_MAX))))
    }

    /// Sends the end of the log to `reporter`, and returns its most severe error or else its last
    /// line.
    fn report_error(&self, reporter: &JobReporter) -> Option<String> {
        self.send(reporter);
        let line = self.error_line().map(|(_, text)| text).or_else(|| self.lines.last().cloned());
        line.map(|text| shortened(&text, REASON_BYTES_MAX))
    }

    /// Sends the last lines of the log to `reporter`. If they do not include the log's most severe
    /// line, sends that line first.
    fn send(&self, reporter: &JobReporter) {
        let first = self.lines.len().saturating_sub(LINES_SENT);
        let best = self.best().map(|(_, at)| at).filter(|at| *at < first);
        for at in best.into_iter().chain(first..self.lines.len()) {
            reporter.line(format!("{}: {}", self.name, self.lines[at]));
        }
    }
}

/// Shortens `text` to `bytes_max` by removing the middle, because Go errors end with their cause.
fn shortened(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    let from = (text.len() - bytes_max * 2 / 3..text.len()).find(|at| text.is_char_boundary(*at));
    format!("{} … {}", clip(text, bytes_max / 3 - 5), &text[from.unwrap_or(text.len())..])
}

/// Reads a service's log since `since_ms` from the journal, falling back to its log file.
async fn service_log(host: &dyn Host, unit: &str, since_ms: u64, scrubber: &Scrubber) -> Log {
    let since = format!("--since=@{}", since_ms / 1000);
    // With --since, systemd 252 counts lines from the oldest entry unless it reads in reverse.
    let arguments = ["-u", unit, "-n", JOURNAL_LINES, &since, "--reverse", "-o", "cat", "--no-pager", "--quiet"];
    let mut lines = output(host, "journalctl", &arguments).await;
    lines.reverse();
    for file in [format!("/var/log/{unit}.log"), format!("/var/log/{unit}/{unit}.log")] {
        if lines.is_empty() {
            lines = fresh(host, &file, since_ms).map(|tail| tail.lines).unwrap_or_default();
        }
    }
    Log::new(unit, lines.into_iter(), scrubber)
}

fn fresh(host: &dyn Host, path: &str, since_ms: u64) -> Option<Tail> {
    host.tail(path).ok().filter(|tail| tail.written_ms.saturating_add(STALE_MS) >= since_ms)
}

/// Strips the CRI log prefix (timestamp, stream and tag) from a container log line.
fn without_cri_prefix(line: &str) -> String {
    line.splitn(4, ' ').nth(3).unwrap_or(line).to_owned()
}

/// A log summary for a static Pod's container that has restarted recently.
pub(crate) struct Restarts {
    /// Whether either of the container's last two runs logged a fatal error.
    pub(crate) is_fatal: bool,
    /// The most severe error line, with secrets redacted. On a tie, the last line wins.
    pub(crate) error: Option<String>,
}

/// Reads the logs of the static Pod `name`. Returns `None` if its container has never been restarted,
/// or has not run within the kubelet's longest backoff or since the kubelet started.
pub(crate) fn restarts(host: &dyn Host, name: &str) -> Option<Restarts> {
    let names = |dir: &str| host.entries(dir).unwrap_or_default().into_iter().map(|entry| entry.name);
    let since_ms = host.unix_ms().saturating_sub(RESTART_BACKOFF_MAX_MS);
    // A kubelet starts without backoffs, and the agent restarts it whenever it terminates a Pod itself.
    let kubelet_ms = host.written_ms(KUBELET_SOCKET);
    // The kubelet names each log after the restart count, and may keep only the newest.
    let runs_of = |pod: String| {
        let dir = format!("{POD_LOGS}/{pod}/{name}");
        let run = |file: String| {
            let count: u32 = file.strip_suffix(".log")?.parse().ok()?;
            let tail = fresh(host, &format!("{dir}/{file}"), since_ms)?;
            (tail.written_ms >= kubelet_ms).then_some((count, tail))
        };
        let mut runs: Vec<(u32, Tail)> = names(&dir).filter_map(run).collect();
        runs.sort_by_key(|(count, _)| *count);
        runs
    };
    // Each version of the manifest has its own directory.
    let pods = names(POD_LOGS).filter(|pod| pod.starts_with(&format!("kube-system_{name}-")));
    let runs = pods.map(runs_of).max_by_key(|runs| runs.last().map(|(_, tail)| tail.written_ms))?;
    runs.last().filter(|(count, _)| *count > 0)?;
    let lines = runs.iter().skip(runs.len().saturating_sub(2)).flat_map(|(_, tail)| &tail.lines);
    let log = Log::new(name, lines.map(|line| without_cri_prefix(line)), &Scrubber::default());
    let error = log.error_line();
    let is_fatal = error.as_ref().is_some_and(|(level, _)| *level == Severity::Fatal);
    Some(Restarts { is_fatal, error: error.map(|(_, text)| shortened(&text, CRASH_BYTES_MAX)) })
}

/// Returns the paths of the container logs of the static Pod `name` on the Node `node_name`. Each
/// container start has its own log. Logs of the same Pod UID are ordered oldest first.
pub(crate) fn static_pod_logs(host: &dyn Host, name: &str, node_name: &str) -> Vec<String> {
    let names = |dir: &str| host.entries(dir).unwrap_or_default().into_iter().map(|entry| entry.name);
    let mut logs: BTreeSet<(String, u32)> = BTreeSet::new();
    for pod in names(POD_LOGS).filter(|pod| pod.starts_with(&format!("kube-system_{name}-{node_name}_"))) {
        let dir = format!("{POD_LOGS}/{pod}/{name}");
        let counts = names(&dir).filter_map(|file| file.strip_suffix(".log")?.parse::<u32>().ok());
        logs.extend(counts.map(|count| (dir.clone(), count)));
    }
    logs.into_iter().map(|(dir, count)| format!("{dir}/{count}.log")).collect()
}

/// Returns the error in the log at `path` of the container `name`, and sends the end of that log to
/// `reporter`. Returns `None` if the log is empty.
pub(crate) fn container_error(
    host: &dyn Host,
    name: &str,
    path: &str,
    scrubber: &Scrubber,
    reporter: &JobReporter,
) -> Option<String> {
    let tail = host.tail(path).ok()?;
    Log::new(name, tail.lines.iter().map(|line| without_cri_prefix(line)), scrubber).report_error(reporter)
}

/// Returns the kubelet's most severe error since `since_ms`, and sends the end of its log to
/// `reporter`. Returns `None` if the log is empty.
pub(crate) async fn kubelet_error(
    host: &dyn Host,
    since_ms: u64,
    scrubber: &Scrubber,
    reporter: &JobReporter,
) -> Option<String> {
    service_log(host, "kubelet", since_ms, scrubber).await.report_error(reporter)
}

/// Returns the logs of `kube-system` containers that contain an error. Other namespaces hold user
/// workloads and are not read.
fn container_logs(host: &dyn Host, since_ms: u64, scrubber: &Scrubber) -> Vec<Log> {
    let names = |dir: &str| host.entries(dir).unwrap_or_default().into_iter().map(|entry| entry.name);
    let mut logs = Vec::new();
    for pod in names(POD_LOGS).filter(|pod| pod.starts_with("kube-system_")) {
        for container in names(&format!("{POD_LOGS}/{pod}")) {
            let dir = format!("{POD_LOGS}/{pod}/{container}");
            let runs = names(&dir).filter(|name| name.ends_with(".log"));
            let mut runs: Vec<Tail> = runs.filter_map(|name| fresh(host, &format!("{dir}/{name}"), since_ms)).collect();
            runs.sort_by_key(|run| run.written_ms);
            // The newest run may have only just started, so include the previous one.
            let lines = runs.iter().skip(runs.len().saturating_sub(2)).flat_map(|run| &run.lines);
            logs.push(Log::new(&container, lines.map(|line| without_cri_prefix(line)), scrubber));
        }
    }
    logs.retain(|log| log.reason().is_some());
    // Sort by dependency: the API server needs etcd, and the others need the API server.
    logs.sort_by_key(|log| {
        (Reverse(log.best().map(|(level, _)| level)), log.name != "etcd", log.name != "kube-apiserver")
    });
    logs.truncate(CONTAINERS_MAX);
    logs
}

/// Appends to `message` the most severe errors logged since `since_ms`, and sends the tail of each
/// component's log to `reporter`. Truncates `message` if needed, so that the caller can add another
/// `max_bytes` bytes without exceeding [`MESSAGE_BYTES_MAX`].
pub(crate) async fn explain(
    host: &dyn Host,
    (message, max_bytes): (&str, usize),
    since_ms: u64,
    scrubber: &Scrubber,
    reporter: &JobReporter,
) -> String {
    let mut logs = vec![service_log(host, "kubelet", since_ms, scrubber).await];
    logs.extend(container_logs(host, since_ms, scrubber));
    for unit in RUNTIMES {
        logs.extend(Some(service_log(host, unit, since_ms, scrubber).await).filter(|log| log.reason().is_some()));
    }
    logs.iter().for_each(|log| log.send(reporter));
    let mut reasons: Vec<(Severity, String)> = logs.iter().filter_map(Log::reason).collect();
    reasons.sort_by_key(|(level, _)| Reverse(*level));
    let excerpts: String = reasons.iter().take(REASONS_MAX).map(|(_, reason)| format!("; log of {reason}")).collect();
    clip(message, MESSAGE_BYTES_MAX.saturating_sub(excerpts.len() + max_bytes)) + &excerpts
}

/// Returns the kubelet's last fatal error of the past 10 minutes, formatted as a suffix for a
/// failure message. Returns an empty string if there is none.
pub(crate) async fn last_kubelet_error(host: &dyn Host) -> String {
    last_fatal_error(host, &["kubelet"], host.unix_ms().saturating_sub(10 * 60_000)).await
}

/// Returns the container runtime's last fatal error, formatted as a suffix for a failure message.
/// Returns an empty string if there is none.
pub(crate) async fn last_runtime_error(host: &dyn Host) -> String {
    last_fatal_error(host, &RUNTIMES, 0).await
}

async fn last_fatal_error(host: &dyn Host, units: &[&str], since_ms: u64) -> String {
    for unit in units {
        let log = service_log(host, unit, since_ms, &Scrubber::default()).await;
        // Lesser errors change constantly, and each change would trigger a new report.
        if let Some((Severity::Fatal, reason)) = log.reason() {
            return format!("; log of {reason}");
        }
    }
    String::new()
}
