//! The machine's own kubectl: a custodian's calls with `admin.conf`, and queries for its own Node
//! with `kubelet.conf`.

mod upkeep;

use std::time::Duration;

use serde::Deserialize;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use crate::executor::{Feed, Job};
use crate::host::{Call, Exit, Host, OnLine, Output};
use crate::kubeadm::{Cause, Scrubber, diagnose};
use crate::phase::Tristate;
use crate::report::{Ended, Failure, NodeObservation, Progress, Seen};

pub use upkeep::{StaticPod, set_again};

const ADMIN: &str = "/etc/kubernetes/admin.conf";
const KUBELET: &str = "/etc/kubernetes/kubelet.conf";

/// The time limit of a query. It takes milliseconds unless the API server is down.
const LOOK_LIMIT: Duration = Duration::from_secs(15);

/// The first and the longest pause when polling a Node that is not Ready.
const PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(10));

/// One custodian's call.
pub struct Kubectl<'a> {
    /// The machine that kubectl runs on.
    pub host: &'a dyn Host,
    /// Knows the call's secrets.
    pub scrubber: Scrubber,
    /// For each run of kubectl.
    pub limit: Duration,
    /// Ends it early.
    pub stop: CancellationToken,
    /// Takes its lines.
    pub feed: &'a Feed,
}

impl Kubectl<'_> {
    /// The lines that kubectl prints if it succeeds.
    async fn stdout(&self, arguments: &[&str]) -> Result<Vec<String>, Ended> {
        let output = self.run(arguments, None, &mut |_| {}).await?;
        if output.succeeded() { Ok(output.stdout) } else { Err(Ended::Failed(self.failure(&output))) }
    }

    /// Runs kubectl until it exits, with any exit code.
    async fn run(
        &self,
        arguments: &[&str],
        stdin: Option<Zeroizing<Vec<u8>>>,
        on_line: OnLine<'_>,
    ) -> Result<Output, Ended> {
        let call = mk_call(ADMIN, arguments, stdin, self.limit, &self.stop);
        let output = self.host.run(call, on_line).await.map_err(|error| {
            let message = format!("kubectl could not be run: {error}");
            Ended::Failed(Failure::untouched(Cause::KubectlMissing, message))
        })?;
        match output.exit {
            Exit::Code(_) => Ok(output),
            Exit::Stopped => Err(Ended::Stopped),
            Exit::TimedOut => {
                let message = format!("kubectl was ended after {} s", self.limit.as_secs());
                Err(Ended::Failed(Failure::untouched(Cause::TimedOut, message)))
            }
        }
    }

    fn failure(&self, output: &Output) -> Failure {
        let lines: Vec<String> = output.lines.iter().map(|line| self.scrubber.line(line)).collect();
        match diagnose(lines.iter().map(String::as_str)) {
            Some(found) => Failure::untouched(found.cause, found.message),
            None => Failure::untouched(Cause::Unknown, lines.last().cloned().unwrap_or_default()),
        }
    }
}

fn mk_call(
    kubeconfig: &str,
    arguments: &[&str],
    stdin: Option<Zeroizing<Vec<u8>>>,
    limit: Duration,
    stop: &CancellationToken,
) -> Call {
    let mut all = vec!["--kubeconfig".to_owned(), kubeconfig.to_owned(), "--request-timeout=30s".to_owned()];
    all.extend(arguments.iter().map(|argument| (*argument).to_owned()));
    Call { program: "kubectl", arguments: all, stdin, limit, stop: stop.clone() }
}

/// Runs a read-only kubectl query; `None` if it could not be run or was cut short.
async fn look(host: &dyn Host, kubeconfig: &str, arguments: &[&str]) -> Option<Output> {
    let call = mk_call(kubeconfig, arguments, None, LOOK_LIMIT, &CancellationToken::new());
    host.run(call, &mut |_| {}).await.ok().filter(|output| matches!(output.exit, Exit::Code(_)))
}

/// Yes if it succeeded, no if the API server said no, else unknown.
fn answer(output: Option<&Output>) -> Tristate {
    match output {
        Some(output) if output.succeeded() => Tristate::Yes,
        Some(output) if output.lines.iter().any(|line| line.starts_with("Error from server (NotFound)")) => {
            Tristate::No
        }
        _ => Tristate::Unknown,
    }
}

/// Whether the API server says that it is ready, asked as administrator.
pub async fn api_ready(host: &dyn Host) -> Tristate {
    answer(look(host, ADMIN, &["get", "--raw", "/readyz"]).await.as_ref())
}

/// Whether this machine's own API server is ready, and accepts the controller manager's
/// certificate.
pub async fn own_api_ready(host: &dyn Host) -> bool {
    let asked = look(host, "/etc/kubernetes/controller-manager.conf", &["get", "--raw", "/readyz"]).await;
    asked.is_some_and(|output| output.succeeded())
}

/// Whether the own Node exists, asked as the kubelet.
pub async fn node_exists(host: &dyn Host, name: &str) -> Tristate {
    answer(look(host, KUBELET, &["get", "node", name, "-o", "name"]).await.as_ref())
}

/// Sets an annotation (`KEY=VALUE`) on the own Node, as the kubelet. Returns whether it succeeded.
pub async fn annotate_node(host: &dyn Host, name: &str, annotation: &str) -> bool {
    let output = look(host, KUBELET, &["annotate", "node", name, annotation, "--overwrite"]).await;
    output.is_some_and(|output| output.succeeded())
}

/// The own Node as the kubelet may see it; `None` if the API server could not be asked.
pub async fn observe_node(host: &dyn Host, name: &str) -> Option<NodeObservation> {
    let output = look(host, KUBELET, &["get", "node", name, "-o", "json"]).await?;
    match answer(Some(&output)) {
        Tristate::Yes => parse_node(&output.stdout.concat()),
        Tristate::No => {
            Some(NodeObservation { message: format!("there is no Node {name} yet"), ..NodeObservation::default() })
        }
        Tristate::Unknown => None,
    }
}

/// Whether the own Node is Ready, by the word of a kubelet that was started in this boot.
pub async fn is_ready_in(host: &dyn Host, name: &str, boot_id: &str) -> bool {
    const FIELDS: &str = r#"jsonpath={.status.nodeInfo.bootID} {.status.conditions[?(@.type=="Ready")].status}"#;
    let said = look(host, KUBELET, &["get", "node", name, "-o", FIELDS]).await;
    said.is_some_and(|output| output.stdout.concat() == format!("{boot_id} True"))
}

#[derive(Deserialize)]
struct Node {
    metadata: Metadata,
    #[serde(default)]
    status: Status,
}

#[derive(Deserialize)]
struct Metadata {
    #[serde(default)]
    uid: String,
}

#[derive(Deserialize, Default)]
struct Status {
    #[serde(default)]
    conditions: Vec<Condition>,
    #[serde(default, rename = "nodeInfo")]
    node_info: NodeInfo,
}

#[derive(Deserialize)]
struct Condition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
    #[serde(default)]
    reason: String,
    #[serde(default)]
    message: String,
}

#[derive(Deserialize, Default)]
struct NodeInfo {
    #[serde(default, rename = "kubeletVersion")]
    kubelet_version: String,
}

fn parse_node(json: &str) -> Option<NodeObservation> {
    let node: Node = serde_json::from_str(json).ok()?;
    let ready = node.status.conditions.into_iter().find(|condition| condition.kind == "Ready");
    let mut observation = NodeObservation {
        found: true,
        kubelet_version: node.status.node_info.kubelet_version,
        uid: node.metadata.uid,
        ..NodeObservation::default()
    };
    if let Some(condition) = ready {
        observation.ready = condition.status == "True";
        observation.reason = condition.reason;
        observation.message = condition.message;
    }
    Some(observation)
}

/// Reported while kubectl is missing. The machine may have joined, so this is never treated as a
/// failure that a reset would fix.
const NO_KUBECTL: &str =
    "kubectl is not on this machine, and its agent needs it to see its Node: install it, or boot an image that has it";

/// Watches this machine's Node until it is Ready. A missing network plugin is reported as progress,
/// not as a failure.
pub async fn wait_ready(host: &dyn Host, job: &Job, feed: &Feed) -> Ended {
    let deadline = job.limit.map(|limit| Instant::now() + limit);
    let mut pause = PAUSES.0;
    let mut last = None;
    loop {
        let has_kubectl = host.has_program("kubectl");
        let look = async {
            let missing = NodeObservation { message: NO_KUBECTL.to_owned(), ..NodeObservation::default() };
            if has_kubectl { observe_node(host, &job.node_name).await } else { Some(missing) }
        };
        let seen = tokio::select! {
            seen = look => seen,
            () = job.stop.cancelled() => return Ended::Stopped,
        };
        if let Some(node) = seen {
            if node.ready {
                return Ended::Succeeded(Seen { node: Some(Box::new(node)), ..Seen::default() });
            }
            if last.as_ref() != Some(&node) {
                feed.progress(Progress::Node(node.clone()));
                last = Some(node);
                pause = PAUSES.0;
            }
        }
        if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            if !has_kubectl {
                return Ended::Failed(Failure::untouched(Cause::KubectlMissing, NO_KUBECTL));
            }
            let why = last.map_or_else(
                || "the API server could not be asked".to_owned(),
                |node| format!("{}: {}", node.reason, node.message),
            );
            return Ended::Failed(Failure::untouched(
                Cause::NotReady,
                format!("the Node did not become Ready in time; {why}"),
            ));
        }
        tokio::select! {
            () = sleep(pause) => pause = (pause * 2).min(PAUSES.1),
            () = job.stop.cancelled() => return Ended::Stopped,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_without_a_network_plugin_is_found_and_not_ready_with_its_reason() {
        let json = r#"{"metadata":{"uid":"u-1"},"status":{"nodeInfo":{"kubeletVersion":"v1.36.2"},"conditions":[
            {"type":"MemoryPressure","status":"False"},
            {"type":"Ready","status":"False","reason":"KubeletNotReady","message":"cni plugin not initialized"}]}}"#;
        let node = parse_node(json).unwrap();
        assert!(node.found && !node.ready);
        assert_eq!((node.reason.as_str(), node.message.as_str()), ("KubeletNotReady", "cni plugin not initialized"));
        assert_eq!((node.kubelet_version.as_str(), node.uid.as_str()), ("v1.36.2", "u-1"));
    }

    #[test]
    fn a_node_that_has_no_status_yet_is_found() {
        assert!(parse_node(r#"{"metadata":{}}"#).unwrap().found);
        assert_eq!(parse_node("not json"), None);
    }

    #[test]
    fn only_the_servers_own_not_found_is_a_no() {
        let output =
            |line: &str| Output { exit: Exit::Code(Some(1)), stdout: Vec::new(), lines: vec![line.to_owned()] };
        assert_eq!(answer(Some(&output("Error from server (NotFound): nodes \"a\" not found"))), Tristate::No);
        assert_eq!(answer(Some(&output("The connection to the server was refused"))), Tristate::Unknown);
        assert_eq!(answer(None), Tristate::Unknown);
    }
}
