//! Health gates: what must be healthy after a node's maintenance before the next node starts.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{label_selector::LabelSelector, object_gate::ObjectGate, seconds::Seconds};
use crate::{check::Faults, is_default, names::check_label};

/// The maximum number of Pod selectors in a pool's health gate. Each selector costs one API request
/// every time the gate is checked.
const SELECTORS_MAX: usize = 16;
/// The default settling time. It exceeds the 60 seconds between two of Rook's checks of Ceph.
const DEFAULT_SETTLE: Seconds = Seconds(90);

/// The namespace of probe Pods, which test whether a node can start a new Pod.
pub const PROBE_NAMESPACE: &str = "kube-system";
/// The label of probe Pods. Its value distinguishes the probes of one node.
pub const PROBE_LABEL: &str = "muster/probe";
/// The label of a peer: a second probe Pod on the same node, and the only endpoint of a Service. Its value is the
/// node's ID.
pub const PEER_LABEL: &str = "muster/probe-peer";
/// The TCP port of a peer and of its Service. The agent listens on it in the peer's network namespace.
pub const PEER_PORT: u16 = 8080;
/// The annotation of a probe Pod that says whether the API servers reached its kubelet just before the Pod was created.
/// Its value is a JSON object from the name of a control plane to its error, or to null if there was none.
pub const KUBELET_ERRORS_ANNOTATION: &str = "muster/kubelet-errors";

/// Returns the name of the Service of the peer with this UID.
#[must_use]
pub fn peer_service(uid: &str) -> String {
    format!("muster-probe-{uid}")
}

/// A pool's additional health checks, which must pass after a node's maintenance before the next
/// node starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct HealthGate {
    /// The time to wait after all other gates have passed.
    #[serde(skip_serializing_if = "is_default")]
    pub delay: Seconds,
    /// The Pods that must be Ready, on whichever Node they run.
    #[serde(skip_serializing_if = "is_default")]
    pub pods: Vec<PodSelector>,
    /// Whether the pool's first updated node must start a new Pod, whose network works. The default is true.
    #[serde(skip_serializing_if = "is_default")]
    pub probe: Option<bool>,
    /// The conditions on the cluster's objects that must hold before each node is taken down.
    #[serde(skip_serializing_if = "is_default")]
    pub objects: Vec<ObjectGate>,
    /// How long `objects` must hold without interruption. The default is 90s.
    #[serde(skip_serializing_if = "is_default")]
    pub settle: Option<Seconds>,
}

impl HealthGate {
    /// Checks whether there are conditions on the cluster's objects.
    #[must_use]
    pub const fn has_objects(&self) -> bool {
        !self.objects.is_empty()
    }

    /// Returns how long those conditions must hold.
    #[must_use]
    pub fn settling_time(&self) -> Seconds {
        self.settle.unwrap_or(DEFAULT_SETTLE)
    }

    pub(super) fn check(&self, field: &str, faults: &mut Faults) {
        if self.pods.len() > SELECTORS_MAX {
            faults.add(&format!("{field}.pods"), format!("has more than {SELECTORS_MAX} entries"));
        }
        for (at, pods) in self.pods.iter().enumerate() {
            faults.check(&format!("{field}.pods[{at}].namespace"), check_label(&pods.namespace));
        }
        for (at, gate) in self.objects.iter().enumerate() {
            gate.check(&format!("{field}.objects[{at}]"), faults);
        }
        if self.settle.is_some() && !self.has_objects() {
            faults.add(&format!("{field}.settle"), "applies only to objects: add them, or use delay");
        }
    }
}

/// A set of Pods. It passes a health gate if it has at least one Pod, and all its Pods are Ready.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PodSelector {
    /// The namespace of the Pods.
    pub namespace: String,
    /// The selector of the Pods' labels.
    pub selector: LabelSelector,
}

/// The progress of a probe Pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProbeStatus {
    /// The Pod's container runs.
    Running,
    /// The Pod may still start. Contains a description of its state.
    Pending(String),
    /// The kubelet has rejected the Pod, or its container has ended. Contains the reason.
    Failed(String),
}

impl ProbeStatus {
    /// Reads the status of `pod`, a `Pod` object of the Kubernetes API.
    #[must_use]
    pub fn of(pod: &Value) -> Self {
        let status = &pod["status"];
        let state = &status["containerStatuses"][0]["state"];
        let details = [status, &state["terminated"], &state["waiting"]].into_iter();
        let details: Vec<&str> =
            details.flat_map(|it| [&it["reason"], &it["message"]]).filter_map(Value::as_str).collect();
        let why = if details.is_empty() { "the kubelet reports no reason".to_owned() } else { details.join(": ") };
        let why = crate::claim::clip_to(&why, crate::claim::TEXT_MAX);
        match status["phase"].as_str() {
            Some("Failed" | "Succeeded") => Self::Failed(why),
            _ if state["running"].is_object() => Self::Running,
            _ => Self::Pending(why),
        }
    }
}

/// The Pod of one DaemonSet on a Node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DaemonPod {
    /// The DaemonSet, as `namespace/name`.
    pub daemon_set: String,
    /// The ID of the Pod's first container, which changes with a reboot.
    pub container: String,
    /// Whether the Pod is Ready.
    pub is_ready: bool,
}

/// A request to check that the required Pods are Ready after a Node's maintenance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct NodeCheck {
    /// The Node's name.
    pub name: String,
    /// The DaemonSet Pods that were Ready when the drain began. `None` if the node was not drained, so
    /// that all its DaemonSet Pods must be Ready.
    pub daemons: Option<Vec<DaemonPod>>,
    /// Whether the machine has rebooted. If so, a Pod status that still has the container ID from
    /// before the reboot is stale.
    pub has_rebooted: bool,
    /// The Pods of the pool's health gate.
    pub pods: Vec<PodSelector>,
}

/// The state of a component's leader election Lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Lease {
    /// The component runs without leader election.
    NotUsed,
    /// The Lease does not exist or has no holder.
    Free,
    /// The Lease has a holder. Contains its `renewTime`, which is only compared with earlier
    /// readings of the same field, so clock skew does not matter.
    Held(String),
}

/// The reason why the rollout of an add-on could not be confirmed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct AddonProblem {
    /// A message that names the Pod, DaemonSet or Deployment.
    pub message: String,
    /// The Node of the failing Pod, if that Pod is the add-on's only problem or its Node is being
    /// removed. Otherwise empty. The problem does not hold up the maintenance of this Node.
    pub node: String,
    /// Whether a container fails, as opposed to only starting.
    pub is_failing: bool,
    /// Whether the add-on is one of the cluster file, which holds up only a rollout. Otherwise it is
    /// kube-proxy or CoreDNS.
    pub is_of_rollout: bool,
}
