//! Serves `muster logs --unit` from the journal and from the kubelet's container logs, so that it
//! needs neither the Kubernetes API nor a running kubelet or container runtime.

use std::io;
use std::time::{Duration, UNIX_EPOCH};

use muster_model::unit_log::{LINES_MAX, MESSAGE_BYTES_MAX, Query, Record, Unit};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader, DuplexStream};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::host::Host;
use crate::host::commands::{mk_call, run_checked};
use crate::jobs::kubeadm::{Scrubber, logs};
use crate::report::clip;

/// Limits concurrent queries, so that they cannot use up the tunnels to etcd and the API server.
static READERS: Semaphore = Semaphore::const_new(4);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A line's time in Unix microseconds, and its text.
type Line = (u64, String);

/// Answers one query on `connection`. Returns when the response is complete or the server has gone.
pub(super) async fn serve(host: &dyn Host, connection: DuplexStream) -> io::Result<()> {
    let (mut connection, mut request) = (BufReader::new(connection), String::new());
    (&mut connection).take(MESSAGE_BYTES_MAX as u64).read_line(&mut request).await?;
    let Ok(query) = serde_json::from_str::<Query>(&request) else {
        return send(&mut connection, &Record::Failed("this agent does not know that log".to_owned())).await;
    };
    let Ok(_permit) = READERS.try_acquire() else {
        return send(&mut connection, &Record::Failed("too many clients read its logs".to_owned())).await;
    };
    let (mut from_us, mut is_first) = (query.since_ms.saturating_mul(1000), true);
    loop {
        let journal_from_us = (!is_first).then_some(from_us);
        let mut lines = match read(host, &query, journal_from_us).await {
            Ok(lines) => lines,
            Err(why) => return send(&mut connection, &Record::Failed(why)).await,
        };
        lines.retain(|(at_us, _)| *at_us >= from_us);
        let skipped = if is_first { lines.len().saturating_sub(LINES_MAX) } else { 0 };
        for (at_us, text) in lines.into_iter().skip(skipped) {
            from_us = from_us.max(at_us.saturating_add(1));
            let text = clip(&Scrubber::default().foreign_line(&text), MESSAGE_BYTES_MAX / 8);
            send(&mut connection, &Record::Line { at_us, text }).await?;
        }
        if !query.follow {
            return send(&mut connection, &Record::End).await;
        }
        // The server sends nothing after its query, so a read ends only when it has gone.
        if timeout(POLL_INTERVAL, connection.read_u8()).await.is_ok() {
            return Ok(());
        }
        is_first = false;
    }
}

async fn send(connection: &mut BufReader<DuplexStream>, record: &Record) -> io::Result<()> {
    let mut line = serde_json::to_vec(record)?;
    line.push(b'\n');
    connection.write_all(&line).await
}

/// Reads the end of a log, or a journal from `journal_from_us` on.
async fn read(host: &dyn Host, query: &Query, journal_from_us: Option<u64>) -> Result<Vec<Line>, String> {
    let selector = match query.unit {
        Unit::Kubelet | Unit::Containerd => format!("--unit={}", query.unit),
        // --dmesg would leave out earlier boots.
        Unit::Kernel => "_TRANSPORT=kernel".to_owned(),
        Unit::Etcd if has_etcd_service(host) => "--unit=etcd".to_owned(),
        Unit::Etcd | Unit::KubeApiserver | Unit::KubeControllerManager | Unit::KubeScheduler => {
            return static_pod(host, query.unit.into(), &query.node_name);
        }
    };
    // Never both: with --since, systemd 252 counts --lines from the oldest entry.
    let range = journal_from_us.map_or_else(
        || format!("--lines={LINES_MAX}"),
        |us| format!("--since=@{}.{:06}", us / 1_000_000, us % 1_000_000),
    );
    let arguments = [&selector, &range, "--output=short-unix", "--no-hostname", "--no-pager", "--quiet"];
    Ok(journal_lines(&run_checked(host, mk_call("journalctl", &arguments)).await?))
}

/// Parses `SECONDS.MICROSECONDS TEXT`. Further lines of the same entry are indented.
fn journal_lines(output: &str) -> Vec<Line> {
    let mut lines: Vec<Line> = Vec::new();
    for line in output.lines() {
        let parsed = line.split_once(' ').and_then(|(time, text)| match time {
            "" => Some((lines.last()?.0, text.trim_start())),
            _ => {
                Some((time.split_once('.').filter(|it| it.1.len() == 6).and(time.replace('.', "").parse().ok())?, text))
            }
        });
        lines.extend(parsed.map(|(at_us, text)| (at_us, text.to_owned())));
    }
    lines
}

/// Reads the end of the last two runs of a static Pod's container, because the one before a restart
/// has the error.
fn static_pod(host: &dyn Host, name: &str, node_name: &str) -> Result<Vec<Line>, String> {
    let paths = logs::static_pod_logs(host, name, node_name);
    let mut runs: Vec<_> = paths.iter().filter_map(|path| host.tail(path).ok()).collect();
    if runs.is_empty() && !host.exists(&format!("/etc/kubernetes/manifests/{name}.yaml")) {
        return Err(format!("this machine has no static Pod {name}"));
    }
    runs.sort_by_key(|run| run.written_ms);
    let lines = runs.iter().skip(runs.len().saturating_sub(2)).flat_map(|run| &run.lines);
    Ok(lines.filter_map(|line| container_line(line)).collect())
}

/// Checks whether etcd is a systemd service on this machine, and not a static Pod.
fn has_etcd_service(host: &dyn Host) -> bool {
    let has_unit = ["/etc", "/usr/lib"].iter().any(|root| host.exists(&format!("{root}/systemd/system/etcd.service")));
    has_unit && !host.exists("/etc/kubernetes/manifests/etcd.yaml")
}

/// Parses the CRI's format, `TIME STREAM TAG TEXT`. The runtime writes the time in its own zone.
fn container_line(line: &str) -> Option<Line> {
    let [time, _, _, text] = *line.splitn(4, ' ').collect::<Vec<_>>() else { return None };
    let (local, offset_s) = match time.strip_suffix('Z') {
        Some(local) => (local, 0),
        None => {
            let (local, zone) = time.split_at_checked(time.len().checked_sub("+00:00".len())?)?;
            let (hours, minutes) = zone.get(1..)?.split_once(':')?;
            let seconds = i64::from(hours.parse::<u8>().ok()?) * 3600 + i64::from(minutes.parse::<u8>().ok()?) * 60;
            (local, if zone.starts_with('-') { -seconds } else { seconds })
        }
    };
    let local = humantime::parse_rfc3339_weak(local).ok()?.duration_since(UNIX_EPOCH).ok()?;
    let at_us = u64::try_from(local.as_micros()).ok()?.checked_add_signed(-offset_s * 1_000_000)?;
    Some((at_us, text.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::RealHost;

    #[test]
    fn container_log_times_are_converted_from_the_zone_of_the_runtime() {
        for time in ["01:00:00.000001999Z", "02:30:00.000001+01:30", "00:00:00.000001-01:00"] {
            let line = container_line(&format!("1970-01-01T{time} stderr F a b"));
            assert_eq!(line, Some((3_600_000_001, "a b".to_owned())), "{time}");
        }
        assert_eq!(["", "é é é é", "1970-01-01T00:00:00+01:00 stderr F a"].map(container_line), [None, None, None]);
    }

    #[test]
    fn further_lines_of_a_journal_entry_get_its_time() {
        let lines =
            journal_lines("  orphan\n12.000034 kubelet[1]: a\n      b\n-- Boot 1f --\n192.0.2.1 rest of a long line");
        assert_eq!(lines, [(12_000_034, "kubelet[1]: a".to_owned()), (12_000_034, "b".to_owned())]);
    }

    #[tokio::test]
    async fn followed_log_is_redacted_continues_after_a_restart_and_ends_with_its_reader() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        let write = |run: u8, lines: &[(u8, &str)]| {
            let lines = lines.iter().map(|(second, text)| format!("1970-01-01T00:00:0{second}Z stderr F {text}\n"));
            let path = format!("/var/log/pods/kube-system_etcd-cp1_1a/etcd/{run}.log");
            host.write_atomic(&path, 0o600, lines.collect::<String>().as_bytes()).unwrap();
        };
        write(0, &[(1, "too old"), (2, "password=hunter2")]);
        let (near, far) = tokio::io::duplex(MESSAGE_BYTES_MAX);
        let reading = async {
            let mut near = BufReader::new(near);
            let query = Query { unit: Unit::Etcd, node_name: "cp1".into(), since_ms: 2000, follow: true };
            near.write_all(format!("{}\n", serde_json::json!(query)).as_bytes()).await.unwrap();
            let mut lines = near.lines();
            let mut next = async || serde_json::from_str::<Record>(&lines.next_line().await.unwrap().unwrap()).unwrap();
            assert_eq!(next().await, Record::Line { at_us: 2_000_000, text: "password=[redacted]".into() });
            write(1, &[(3, "again")]);
            assert_eq!(next().await, Record::Line { at_us: 3_000_000, text: "again".into() });
        };
        tokio::join!(serve(&host, far), reading).0.unwrap();
    }
}
