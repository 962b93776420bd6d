//! Collects the contents of a support bundle. A part that cannot be collected is listed as missing
//! instead of causing an error.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::ops::ControlFlow;
use std::path::Path;
use std::process::Command;

use futures_util::future::join_all;
use muster_common::program;
use muster_proto::admin::v1::*;
use muster_proto::enrolment::v1::Phase;
use serde::Serialize;

use super::{Bundle, secrets};
use crate::client::Session;
use crate::client::address::{self, host_and_port};
use crate::client::reach::health_and_metrics;
use crate::console::{Document, format_timestamp, json_pretty, plain};
use crate::doctor::args::SupportArgs;
use crate::doctor::host::{HostInspection, HostProbes};
use crate::doctor::{Diagnosis, Fleet, Measurements};
use crate::exit::Failure;
use crate::node::output::add_reported_facts;
use crate::show::{Fields, label};

/// The `journalctl` option that limits how many log lines are collected.
const LOG_LINES: &str = "--lines=10000";
const LOG_BYTES: u64 = 4 << 20;
/// Maximum number of failed machines whose kubeadm output is collected.
const FAILED_MAX: usize = 20;

pub(super) fn diagnosis(diagnosis: &Diagnosis, bundle: &mut Bundle) -> Result<(), Failure> {
    bundle.add("doctor.txt", "output of muster doctor", diagnosis.render() + "\n");
    bundle.add("doctor.json", "the same as JSON", document("Diagnosis", diagnosis)?);
    Ok(())
}

pub(super) fn host(args: &SupportArgs, inspection: &HostInspection, measured: &HostProbes, bundle: &mut Bundle) {
    let kernel = rustix::system::uname();
    let release = std::fs::read_to_string("/etc/os-release").unwrap_or_default();
    let system = format!(
        "muster {}\n{} {} {}\n{release}",
        program::version(),
        kernel.sysname().to_string_lossy(),
        kernel.release().to_string_lossy(),
        kernel.machine().to_string_lossy(),
    );
    bundle.add("host/system.txt", "versions of muster and this host's OS", system);
    let log = args.log_file.as_deref().map(read_log_tail);
    let log = match inspection {
        HostInspection::Server(host) => {
            bundle.add("host/server.toml", "effective settings of the server on this host", host.settings.clone());
            let pages = [("readyz", &measured.health, "health"), ("metrics", &measured.metrics, "metrics")];
            for (name, page, what) in pages {
                match page {
                    Some(page) => {
                        bundle.add(format!("host/{name}.txt"), format!("{what} of that server"), page.clone())
                    }
                    None => bundle.add_missing(
                        format!("{what} of the server on this host"),
                        "it is not running or not responding",
                    ),
                }
            }
            Some(log.unwrap_or_else(journal))
        }
        HostInspection::BadSettings(why) | HostInspection::HiddenSettings(why) => {
            bundle.add_missing("settings of the server on this host", why.clone());
            Some(log.unwrap_or_else(journal))
        }
        HostInspection::NoServer => log,
    };
    match log {
        Some(Ok(text)) => bundle.add("host/server.log", "the last lines of its log", text),
        Some(Err(why)) => bundle.add_missing("the log of the server on this host", why),
        None => {}
    }
}

/// Reads the end of a log file, keeping only whole lines because a truncated secret would escape
/// redaction.
pub(super) fn read_log_tail(path: &Path) -> Result<String, String> {
    let read = || {
        let mut file = File::open(path)?;
        let from = file.metadata()?.len().saturating_sub(LOG_BYTES);
        file.seek(SeekFrom::Start(from))?;
        let mut bytes = Vec::new();
        file.take(LOG_BYTES).read_to_end(&mut bytes)?;
        let text = String::from_utf8_lossy(&bytes);
        let text = if from == 0 { &*text } else { text.split_once('\n').map_or("", |(_, whole)| whole) };
        std::io::Result::Ok(text.rsplit_once('\n').map_or_else(|| text.to_owned(), |(whole, _)| format!("{whole}\n")))
    };
    read().map_err(|error| format!("{}: {error}", path.display()))
}

/// Reads the Muster server's log from the systemd journal.
fn journal() -> Result<String, String> {
    const INSTEAD: &str = "specify a file with --log-file";
    let probed =
        Command::new("journalctl").args(["--unit=muster", "--no-pager", "--quiet", "--output=cat", LOG_LINES]).output();
    let journal_output = probed.map_err(|error| format!("journalctl: {error}; {INSTEAD}"))?;
    let text = String::from_utf8_lossy(&journal_output.stdout).into_owned();
    if text.trim().is_empty() {
        let why = String::from_utf8_lossy(&journal_output.stderr)
            .lines()
            .next()
            .map(|line| format!(" ({line})"))
            .unwrap_or_default();
        return Err(format!("the journal has no muster.service entries visible to this user{why}; {INSTEAD}"));
    }
    Ok(text)
}

/// Adds data from the Muster servers to the support bundle.
pub(super) async fn fleet(measured: &Measurements, bundle: &mut Bundle) -> Result<(), Failure> {
    let fleet = match &measured.fleet {
        Ok(fleet) => fleet,
        Err(no_context) => {
            bundle.add_missing("the fleet", no_context.failure.message.clone());
            return Ok(());
        }
    };
    for probed in &fleet.probed {
        match &probed.answer {
            Ok(status) => {
                let path = format!("servers/{}/status.json", status.server_id);
                bundle.add(path, "fleet status reported by this server", document("Status", status)?);
            }
            Err(failure) => bundle
                .add_missing(format!("server {}", probed.url), crate::doctor::describe_probe_failure(probed, failure)),
        }
    }
    pages(fleet, bundle).await;
    lists(fleet, bundle)?;
    match &measured.session {
        Some(session) => more_lists(session, fleet, bundle).await,
        None => Ok(()),
    }
}

fn document<T: Serialize>(kind: &'static str, message: &T) -> Result<String, Failure> {
    json_pretty(&Document::new(kind, message))
}

/// Returns the ID of the Muster server that runs on `host`, or `host` itself if no server does.
fn server_on(fleet: &Fleet, host: &str) -> String {
    let is_on_host = |url: &String| address::parse(url).is_ok_and(|uri| host_and_port(&uri).0 == host);
    let mut servers = fleet.status.iter().flat_map(|status| &status.servers);
    let urls = |server: &&Server| server.user_urls.iter().chain(&server.enrolment_urls).any(is_on_host);
    servers.find(urls).map_or_else(|| host.to_owned(), |server| server.id.to_string())
}

/// Returns the plain HTTP URLs of all Muster servers. Only voters advertise such a URL, so learners
/// are assumed to use the same port as voters.
fn http_urls(status: &Status) -> Vec<String> {
    let port = status.boot_urls.first().and_then(|url| url.rsplit(':').next());
    let learners = status.servers.iter().filter(|server| server.role == "learner");
    let learners =
        learners.filter_map(|learner| Some(format!("http://{}:{}", learner.address.rsplit_once(':')?.0, port?)));
    status.boot_urls.iter().cloned().chain(learners).collect()
}

/// Adds each Muster server's health and metrics pages to the support bundle. These HTTP endpoints
/// are often unreachable from a user's machine.
async fn pages(fleet: &Fleet, bundle: &mut Bundle) {
    let fetch_pages = async |url: &String| {
        let uri = address::parse(url.trim_start_matches("http://")).map_err(|failure| failure.message)?;
        let (host, port) = host_and_port(&uri);
        let (health, metrics) = health_and_metrics(host, port).await.map_err(|error| error.to_string())?;
        Ok::<_, String>((server_on(fleet, host), health, metrics))
    };
    let urls: BTreeSet<String> = fleet.status.iter().flat_map(http_urls).collect();
    for (url, answer) in urls.iter().zip(join_all(urls.iter().map(fetch_pages)).await) {
        match answer {
            Ok((server, health, metrics)) => {
                bundle.add(format!("servers/{server}/readyz.txt"), "health of this server", health);
                bundle.add(format!("servers/{server}/metrics.txt"), "metrics of this server", metrics);
            }
            Err(why) => bundle.add_missing(format!("health and metrics at {url}"), why),
        }
    }
}

/// Adds the already fetched resource lists in `fleet` to the support bundle.
fn lists(fleet: &Fleet, bundle: &mut Bundle) -> Result<(), Failure> {
    if fleet.status.is_none() {
        return Ok(());
    }
    for skipped in &fleet.skipped {
        bundle.add_missing(skipped.about, skipped.why.clone());
    }
    if fleet.has("clusters") {
        let mut items = fleet.clusters.clone();
        items.iter_mut().for_each(secrets::redact_cluster);
        let what = "cluster specs and status";
        bundle.add("fleet/clusters.json", what, document("ClusterList", &ClusterList { items, ..Default::default() })?);
    }
    if fleet.has("machines") {
        let mut nodes = NodeList { items: fleet.nodes.clone(), ..Default::default() };
        nodes.items.iter_mut().for_each(secrets::redact_node);
        let what = "machines, their steps and failures";
        bundle.add("fleet/nodes.json", what, document("NodeList", &nodes)?);
        let mut fields = Fields::default();
        for node in &nodes.items {
            add_reported_facts(fields.add("Node", label(node)), node);
        }
        bundle.add("fleet/facts.txt", "facts reported by each machine", fields.render());
    }
    if fleet.has("events") {
        let events = EventList { items: fleet.events.clone(), ..Default::default() };
        bundle.add("fleet/events.json", "event history", document("EventList", &events)?);
    }
    Ok(())
}

/// Fetches the resource lists that are not in `fleet` and adds them to the support bundle.
async fn more_lists(session: &Session, fleet: &Fleet, bundle: &mut Bundle) -> Result<(), Failure> {
    /// Adds a response to the support bundle as a file, or records why it is missing.
    fn add<T: Serialize>(
        bundle: &mut Bundle,
        (kind, file, what): (&'static str, &str, &str),
        response: Result<T, Failure>,
    ) -> Result<(), Failure> {
        match response {
            Ok(answer) => bundle.add(format!("fleet/{file}.json"), what, document(kind, &answer)?),
            Err(failure) => bundle.add_missing(what, failure.message),
        }
        Ok(())
    }
    let tokens = session.tokens("").await.map(|items| TokenList { items, ..Default::default() });
    add(bundle, ("TokenList", "tokens", "tokens by their public ids"), tokens)?;
    let locks = session.list(&ListLocksRequest::default()).await.map(|items| LockList { items, ..Default::default() });
    add(bundle, ("LockList", "locks", "lock holders and queues"), locks)?;
    let seal = session.call(async |client| client.fleet().get_seal(GetSealRequest {}).await).await;
    add(bundle, ("Seal", "seal", "data key numbers and the servers that hold them"), seal)?;
    let cas = session.call(async |client| client.fleet().get_ca_status(GetCaStatusRequest::default()).await).await;
    add(bundle, ("CaStatus", "ca", "the fleet's root CA pin and rotation status"), cas)?;
    let users = session.list(&ListUsersRequest::default()).await.map(|items| UserList { items, ..Default::default() });
    add(bundle, ("UserList", "users", "users, their roles, and hashes of their keys"), users)?;
    let failed: Vec<&Node> = fleet.nodes.iter().filter(|node| node.phase() == Phase::Failed).collect();
    for node in failed.iter().take(FAILED_MAX) {
        // Node names can repeat across clusters, so the file is named by ID.
        let what = format!("kubeadm output from {}", label(node));
        match fetch_node_log(session, node).await {
            Ok(lines) => bundle.add(format!("nodes/{}.log", node.id), what, lines),
            Err(failure) => bundle.add_missing(what, failure.message),
        }
    }
    if failed.len() > FAILED_MAX {
        let what = format!("kubeadm output from {} more machines", failed.len() - FAILED_MAX);
        bundle
            .add_missing(what, format!("only the first {FAILED_MAX} failed machines are collected; muster logs NAME"));
    }
    Ok(())
}

async fn fetch_node_log(session: &Session, node: &Node) -> Result<String, Failure> {
    let request = FollowLogsRequest { node: node.id.clone(), no_follow: true };
    let lines = session.call(async |client| client.nodes().follow_logs(request.clone()).await).await?;
    let mut text = String::new();
    let mut each = |line: LogLine| {
        text.push_str(&format!("{} {} {}\n", format_timestamp(line.at.as_ref()), plain(&line.step), plain(&line.text)));
        Ok(ControlFlow::Continue(()))
    };
    let _over = session.read(lines, &mut each).await?;
    Ok(text)
}
