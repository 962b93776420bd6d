//! Conditions as sentences. What is unhealthy comes first, and what is healthy takes one line.

use maud::{Html, html};
use muster_cli::console::plain;
use muster_cli::show;
use muster_model::condition::{ClusterCondition, NodeCondition};
use muster_proto::admin::v1::{Condition, condition::Status};

use super::{View, parts};
use crate::machines::StatusCategory;

/// The words for one type of condition. The sentences have no full stop, and must fit in a badge on
/// a phone.
struct Wording {
    /// What the condition describes, as the object of a sentence.
    subject: &'static str,
    healthy: &'static str,
    failing: &'static str,
}

const CONFIGURATION: [&str; 3] =
    ["the configuration", "The configuration is applied", "The configuration is not applied"];
const DRIFT: [&str; 3] = ["local changes", "There are no local changes", "There are local changes"];

impl Wording {
    /// Returns the words for a condition's type, or `None` if only a newer server knows that type.
    fn of(condition: &Condition) -> Option<Self> {
        let kind = condition.r#type.as_str();
        let words = kind.parse().map(of_cluster).or_else(|_| kind.parse().map(of_node));
        words.ok().map(|[subject, healthy, failing]| Self { subject, healthy, failing })
    }
}

fn of_cluster(kind: ClusterCondition) -> [&'static str; 3] {
    use ClusterCondition as Type;
    match kind {
        Type::CertificatesValid => ["the certificates", "The certificates are valid", "Certificates need attention"],
        Type::EtcdDataIntact => ["etcd's data", "etcd holds the expected data", "etcd holds other or older data"],
        Type::EtcdQuorum => ["etcd's quorum", "etcd has quorum", "etcd has lost its quorum"],
        Type::EtcdWritable => ["etcd's alarms", "etcd accepts writes", "etcd has an active alarm"],
        Type::EtcdMembersReady => ["etcd's members", "All etcd members are ready", "An etcd member is not ready"],
        Type::EtcdSpaceAvailable => ["etcd's free space", "etcd has enough space", "etcd is short of space"],
        Type::ApiServersReady => ["the API servers", "All API servers are ready", "An API server is not ready"],
        Type::ApiAccess => ["API access", "Muster can use the API", "Muster cannot use the API"],
        Type::VirtualIpReady => ["the virtual IP", "The virtual IP is ready", "The virtual IP is not ready"],
        Type::EndpointReady => ["the endpoint", "The endpoint is ready", "The endpoint is not ready"],
        Type::ControllerManagerReady => {
            ["the controller manager", "The controller manager is ready", "The controller manager is not ready"]
        }
        Type::SchedulerReady => ["the scheduler", "The scheduler is ready", "The scheduler is not ready"],
        Type::NodesReady => ["the Nodes", "All Nodes are Ready", "A Node is missing or not Ready"],
        Type::NodeResourcesAvailable => {
            ["Node resources", "All Nodes have enough resources", "A Node is short of resources"]
        }
        Type::KubeletsReachable => ["the kubelets", "The kubelets are reachable", "A kubelet is unreachable"],
        Type::PodSandboxesReady => ["Pod sandboxes", "New Pods can start", "New Pods cannot start on a Node"],
        Type::DnsReady => ["DNS", "DNS is ready", "DNS is not ready"],
        Type::AddonsReady => ["the add-ons", "All add-ons are ready", "An add-on is not ready"],
        Type::SnapshotRecent => ["etcd snapshots", "There is a recent snapshot", "There is no recent snapshot"],
        Type::RestoreVerified => ["restore drills", "The last restore drill passed", "The last restore drill failed"],
        Type::ConfigurationApplied => CONFIGURATION,
        Type::Drifted => DRIFT,
    }
}

fn of_node(kind: NodeCondition) -> [&'static str; 3] {
    use NodeCondition as Type;
    match kind {
        Type::AgentConnected => ["the agent", "The agent is connected", "The agent is disconnected"],
        Type::NodeReady => ["the Node", "The Node is Ready", "The Node is not Ready"],
        Type::StaticPodsReady => ["the static Pods", "All static Pods are ready", "A static Pod is not ready"],
        Type::ApiServerReady => ["the API server", "The API server is ready", "The API server is not ready"],
        Type::EtcdMemberReady => ["the etcd member", "The etcd member is ready", "The etcd member is not ready"],
        Type::ConfigurationApplied => CONFIGURATION,
        Type::Drifted => DRIFT,
        Type::DiskDegraded => ["the RAID arrays", "All RAID arrays are complete", "A RAID array lacks a disk"],
    }
}

/// States a condition as a sentence without a full stop, such as `DNS is not ready`.
pub(super) fn sentence(condition: &Condition) -> String {
    let Some(Wording { subject, healthy, failing }) = Wording::of(condition) else { return code(condition) };
    match condition.status() {
        Status::Unknown => format!("The state of {subject} is unknown"),
        Status::NotApplicable => format!("Muster does not check {subject}"),
        _ if !show::is_failing(condition) => healthy.to_owned(),
        _ if show::is_rolling_out(condition) => "A rollout is in progress".to_owned(),
        _ if condition.reason == "RolloutStopped" => "The rollout has stopped".to_owned(),
        _ => failing.to_owned(),
    }
}

/// Formats a condition with the names that `muster wait` and the alerts use.
fn code(condition: &Condition) -> String {
    plain(&muster_health::show::condition_summary(condition))
}

pub(super) fn category(condition: &Condition) -> StatusCategory {
    match condition.status() {
        Status::Unknown => StatusCategory::AwaitingDecision,
        _ if !show::is_failing(condition) => StatusCategory::Good,
        _ if show::is_rolling_out(condition) => StatusCategory::InProgress,
        _ => StatusCategory::Bad,
    }
}

/// Renders the unhealthy conditions of `cluster` or of one of its nodes as a list, and the healthy
/// ones as one line that expands.
pub(super) fn section(view: &View<'_>, cluster: &str, all: &[Condition]) -> Html {
    let (healthy, unhealthy): (Vec<&Condition>, Vec<&Condition>) = all.iter().partition(|it| show::is_healthy(it));
    html! {
        section #conditions {
            @if !unhealthy.is_empty() { ul.card.items { @for it in &unhealthy { (item(view, cluster, it)) } } }
            @if !healthy.is_empty() {
                details.more #healthy {
                    summary { span.good aria-hidden="true" { "✓ " } (healthy.len()) " of " (all.len()) " conditions are healthy" }
                    ul.card.items { @for it in &healthy { (item(view, cluster, it)) } }
                }
            }
        }
    }
}

fn item(view: &View<'_>, cluster: &str, condition: &Condition) -> Html {
    let kind = category(condition);
    html! {
        li #{ "condition-" (condition.r#type) } {
            span.mark.(parts::class(kind)) aria-hidden="true" { (kind.mark()) }
            div {
                strong title=(code(condition)) { (sentence(condition)) "." }
                @for name in &condition.nodes { " " (parts::node_link(view, cluster, name)) }
                small { (plain(&condition.message)) }
            }
            (parts::ago(condition.last_transition_time.as_ref()))
        }
    }
}
