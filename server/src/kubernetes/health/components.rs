//! Probes cluster components through the Kubernetes API: the controller manager and scheduler
//! Leases, the Nodes, and DNS.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    time::{Duration, Instant},
};

use k8s_openapi::api::{coordination::v1 as coordination, core::v1::Pod, discovery::v1::EndpointSlice};
use kube::{Client, ResourceExt as _};
use muster_model::{
    claim::{clip_to, word},
    condition::{
        ClusterCondition::{
            self, ControllerManagerReady, DnsReady, NodeResourcesAvailable, NodesReady, SchedulerReady,
        },
        ConditionStatus::{False, NotApplicable, True, Unknown},
    },
    drift::{Addon, DNS_NAMES},
    maintenance::gates::Lease,
};
use muster_state::{
    State, limits,
    record::{Cluster, Condition, Origin},
};
use tokio::time::timeout;

use super::{Conditions, caused_by, join_truncated, was_observed};
use crate::kubernetes::{
    error::LinkError,
    http_calls::{count, endpoint_slices, get, is_ready_endpoint, items, list, or_empty, since_epoch},
    nodes::{Nodes, Pressure},
    task::Shared,
};

/// The total timeout for all requests of one probe.
const TIMEOUT: Duration = Duration::from_secs(8);
/// The time allowed for a leader election. An unchanged Lease counts as expired after its own
/// duration plus this time.
const ELECTION_GRACE: Duration = Duration::from_secs(5);
/// The path that lists the control plane's mirror Pods. It uses the API server's cache, because
/// etcd would have to read all Pods in the namespace.
const STATIC_PODS: &str = "/api/v1/namespaces/kube-system/pods?labelSelector=tier%3Dcontrol-plane&resourceVersion=0";
/// The command-line flags that are extracted from a static Pod.
const FLAGS: [&str; 4] = ["secure-port", "quota-backend-bytes", "leader-elect", "leader-elect-resource-name"];
const STATIC_PODS_MAX: usize = 64;
const ELECTED: [(ClusterCondition, &str); 2] =
    [(ControllerManagerReady, "kube-controller-manager"), (SchedulerReady, "kube-scheduler")];

/// The mirror Pod of one of kubeadm's static Pods.
#[derive(Clone)]
pub(super) struct StaticPod {
    pub(super) node: String,
    /// The component name, such as `kube-apiserver`.
    pub(super) component: String,
    pub(super) address: Option<IpAddr>,
    pub(super) is_ready: bool,
    pub(super) is_crash_looping: bool,
    /// Whether the latest probe read this Pod. If not, the Pod's status is stale and must be
    /// ignored.
    pub(super) is_current: bool,
    flags: BTreeMap<&'static str, String>,
}

impl StaticPod {
    fn from_object(pod: &Pod) -> Self {
        let (spec, status) = (pod.spec.as_ref(), pod.status.as_ref());
        let container = spec.and_then(|it| it.containers.first());
        let arguments = || container.into_iter().flat_map(|it| it.command.iter().chain(&it.args)).flatten();
        let mut conditions = status.into_iter().flat_map(|it| it.conditions.iter().flatten());
        let waiting = status.and_then(|it| it.container_statuses.as_ref()?.first()?.state.as_ref()?.waiting.as_ref());
        let flag = |name| {
            arguments().filter_map(|it| it.strip_prefix("--")?.strip_prefix(name)?.strip_prefix('=')).next_back()
        };
        Self {
            node: clip_to(spec.map_or("", |it| or_empty(&it.node_name)), limits::CLAIM_MAX),
            component: word(pod.labels().get("component").map_or("", String::as_str)),
            address: status.and_then(|it| or_empty(&it.pod_ip).parse().ok()),
            is_ready: conditions.any(|it| it.type_ == "Ready" && it.status == "True"),
            is_crash_looping: waiting.is_some_and(|it| or_empty(&it.reason) == "CrashLoopBackOff"),
            is_current: true,
            flags: FLAGS.into_iter().filter_map(|name| Some((name, word(flag(name)?)))).collect(),
        }
    }

    /// Returns the value of one of [`FLAGS`].
    pub(super) fn flag(&self, name: &str) -> Option<&str> {
        self.flags.get(name).map(String::as_str)
    }
}

/// The state that the component probes keep between rounds.
#[derive(Default)]
pub(super) struct Components {
    /// The most recently observed mirror Pods.
    pub(super) static_pods: Vec<StaticPod>,
    renewals: BTreeMap<ClusterCondition, Renewal>,
    /// The last DNS condition that this leader has observed, or else the one recorded by a previous
    /// leader.
    dns: Option<Condition>,
}

/// Checks whether a mirror Pod belongs to a node that Muster has taken out of service. Kubernetes
/// deletes such Pods only about a minute after their Node.
fn is_of_removed_node(shared: &Shared, pod: &StaticPod) -> bool {
    let Ok(name) = muster_state::NodeName::parse(&pod.node) else { return false };
    let lacks_node = shared.nodes.lock().current().is_some_and(|nodes| !nodes.contains_key(&pod.node));
    shared.server.store.read(|state| {
        let was_removed = state.clusters.get(&shared.id).is_some_and(|it| it.past_names.names.contains(&name));
        (lacks_node && was_removed) || state.node_named(&shared.id, &name).is_some_and(|node| node.has_left())
    })
}

/// The last observed `renewTime` of a Lease. Its age is measured with this server's monotonic
/// clock, so clock skew does not matter.
struct Renewal {
    time: String,
    first_seen: Instant,
    /// Whether this `renewTime` shows that the Lease is being renewed. True if it was recent when
    /// first seen, or if it replaced an earlier value.
    was_fresh: bool,
}

type Leases = [Result<Option<Box<coordination::Lease>>, LinkError>; 2];

impl Components {
    /// Returns the conditions of the controller manager, the scheduler, the Nodes and DNS.
    pub(super) async fn probe(&mut self, shared: &Shared) -> Conditions {
        self.static_pods.iter_mut().for_each(|pod| pod.is_current = false);
        if self.dns.is_none() {
            // Before this leader overwrites it with an `Unknown` of its own.
            let recorded = |state: &State| state.clusters.get(&shared.id)?.health.conditions.get(&DnsReady).cloned();
            self.dns = shared.server.store.read(recorded);
        }
        let client = shared.client.lock().clone();
        let read = async { timeout(TIMEOUT, Box::pin(self.read(shared, client.as_ref()?))).await.ok() };
        let Some((leases, dns)) = read.await else {
            let unknown = super::api_unavailable();
            return [ControllerManagerReady, SchedulerReady, NodesReady, NodeResourcesAvailable, DnsReady]
                .map(|kind| (kind, unknown.clone()))
                .into();
        };
        // Watches and cached lists keep working while etcd is down, but return stale data.
        let outage = leases.iter().filter_map(|lease| lease.as_ref().err()).find(|error| !error.is_forbidden());
        self.static_pods.iter_mut().for_each(|pod| pod.is_current &= outage.is_none());
        let (cache, now_ms) = (shared.nodes.lock(), shared.server.store.clock_ms());
        let evaluated = shared.server.store.read(|state| {
            let cluster = state.clusters.get(&shared.id)?;
            let not_watching = || Condition::new(Unknown, "APIUnavailable", "the Node watch is down");
            let mut all = Conditions::from([
                (NodesReady, cache.current().map_or_else(not_watching, |nodes| nodes_condition(state, cluster, nodes))),
                (NodeResourcesAvailable, cache.current().map_or_else(not_watching, resources_condition)),
                (DnsReady, dns.as_ref().map_or_else(unreadable, |slices| self.update_dns_condition(cluster, slices))),
            ]);
            outage.iter().for_each(|error| all.values_mut().for_each(|condition| *condition = unreadable(error)));
            for (elected, lease) in ELECTED.into_iter().zip(&leases) {
                let evaluate = |lease: &Option<Box<coordination::Lease>>| {
                    self.lease_condition(state, cluster, elected, lease.as_deref(), now_ms)
                };
                all.insert(elected.0, lease.as_ref().map_or_else(unreadable, evaluate));
            }
            Some(all)
        });
        evaluated.unwrap_or_default()
    }

    async fn read(&mut self, shared: &Shared, client: &Client) -> (Leases, Result<Vec<EndpointSlice>, LinkError>) {
        let [manager, scheduler] = ELECTED.map(|(_, component)| lease_path(&self.static_pods, component));
        let (manager, scheduler, dns, pods) = tokio::join!(
            get::<coordination::Lease>(client, &manager),
            get::<coordination::Lease>(client, &scheduler),
            dns_slices(client),
            list::<Pod>(client, STATIC_PODS),
        );
        if let Ok(pods) = pods {
            self.static_pods = pods.iter().take(STATIC_PODS_MAX).map(StaticPod::from_object).collect();
            self.static_pods.retain(|pod| !is_of_removed_node(shared, pod));
            let quota = |pod: &StaticPod| Some((pod.node.clone(), pod.flag("quota-backend-bytes")?.parse().ok()?));
            *shared.etcd_quotas.lock() = self.static_pods.iter().filter_map(quota).collect();
        }
        ([manager, scheduler], dns)
    }

    fn update_dns_condition(&mut self, cluster: &Cluster, slices: &[EndpointSlice]) -> Condition {
        let condition = dns_condition(cluster, self.dns.as_ref(), slices);
        self.dns.insert(condition).clone()
    }

    fn lease_condition(
        &mut self,
        state: &State,
        cluster: &Cluster,
        (kind, component): (ClusterCondition, &str),
        lease: Option<&coordination::Lease>,
        now_ms: u64,
    ) -> Condition {
        let pods = || self.static_pods.iter().filter(|pod| pod.component == component);
        let stopped = state.joined_control_planes(&cluster.id).filter(|node| {
            node.preflight.as_ref().is_some_and(|report| report.stopped_pods.iter().any(|pod| pod == component))
        });
        let failed =
            |reason, message: String| Condition::new(False, reason, message).on_nodes(stopped.map(|it| it.label()));
        if pods().any(|pod| pod.flag("leader-elect") == Some("false")) {
            return match pods().any(|pod| pod.is_ready) {
                _ if pods().any(|pod| !pod.is_current) => {
                    Condition::new(Unknown, "APIUnavailable", format!("the Pods of {component} cannot be read"))
                }
                true => Condition::new(True, "Running", format!("{component} runs without leader election")),
                false => failed("NotRunning", format!("no Pod of {component} is ready")),
            };
        }
        let Some(spec) = lease.map(|lease| lease.spec.clone().unwrap_or_default()) else {
            let phase = format!("control-plane/{}", component.trim_start_matches("kube-"));
            let is_skipped = items(&cluster.spec.kubeadm.init["skipPhases"]).iter().any(|it| *it == *phase);
            return match pods().next().is_none() && (is_skipped || cluster.origin == Origin::Imported) {
                true => Condition::new(NotApplicable, "Disabled", format!("the cluster has no {component}")),
                false => failed("NotRunning", format!("no {component} has acquired its Lease")),
            };
        };
        let duration = Duration::from_secs(count(spec.lease_duration_seconds).clamp(15, 3600)) + ELECTION_GRACE;
        let time = renew_time(&spec);
        let renewal = match self.renewals.remove(&kind) {
            Some(known) if known.time == time => known,
            known => {
                let renewed = spec.renew_time.and_then(|at| since_epoch(at.0));
                let is_recent = renewed.is_some_and(|at| at.abs_diff(Duration::from_millis(now_ms)) < duration);
                // After a restore, the time goes back to that in the snapshot.
                let has_advanced = known.is_some_and(|known| known.time < time);
                Renewal { time, first_seen: Instant::now(), was_fresh: is_recent || has_advanced }
            }
        };
        let condition = if renewal.first_seen.elapsed() >= duration {
            failed("LeaseExpired", format!("no {component} has renewed its Lease since {}", renewal.time))
        } else if renewal.was_fresh {
            Condition::new(True, "LeaseRenewed", format!("{component} is renewing its Lease"))
        } else {
            // A new leader keeps a failure that the previous one has recorded.
            Some(cluster.condition(kind)).filter(|it| it.status == False).unwrap_or_else(|| {
                Condition::new(Unknown, "NotObserved", format!("no renewal by {component} has been observed yet"))
            })
        };
        self.renewals.insert(kind, renewal);
        condition
    }
}

/// Formats a Lease's `renewTime` as the API server does. Returns an empty string if it has none.
fn renew_time(spec: &coordination::LeaseSpec) -> String {
    spec.renew_time.as_ref().map(|at| format!("{:.6}", at.0)).unwrap_or_default()
}

fn lease_path(static_pods: &[StaticPod], component: &str) -> String {
    let mut pods = static_pods.iter().filter(|pod| pod.component == component);
    let name = pods.find_map(|pod| pod.flag("leader-elect-resource-name")).unwrap_or(component);
    format!("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/{name}")
}

/// Reads the leader election Leases of the controller manager and the scheduler.
pub(crate) async fn read_leases(client: &Client) -> Result<BTreeMap<ClusterCondition, Lease>, LinkError> {
    let pods = list::<Pod>(client, STATIC_PODS).await?;
    let pods: Vec<StaticPod> = pods.iter().take(STATIC_PODS_MAX).map(StaticPod::from_object).collect();
    let mut leases = BTreeMap::new();
    for (kind, component) in ELECTED {
        let object = get::<coordination::Lease>(client, &lease_path(&pods, component)).await?;
        let spec = object.and_then(|it| it.spec).unwrap_or_default();
        let lease = if pods.iter().any(|pod| pod.component == component && pod.flag("leader-elect") == Some("false")) {
            Lease::NotUsed
        } else if or_empty(&spec.holder_identity).is_empty() {
            Lease::Free
        } else {
            Lease::Held(renew_time(&spec))
        };
        leases.insert(kind, lease);
    }
    Ok(leases)
}

pub(super) fn unreadable(error: &LinkError) -> Condition {
    let reason = if error.is_forbidden() { "Forbidden" } else { "APIUnavailable" };
    Condition::new(Unknown, reason, error.to_link().1)
}

/// Computes the `NodesReady` condition from all Nodes, except those that are still joining.
fn nodes_condition(state: &State, cluster: &Cluster, nodes: &Nodes) -> Condition {
    let (mut missing, mut joining) = (Vec::new(), std::collections::BTreeSet::new());
    for (node, name) in state.nodes_of(&cluster.id).filter_map(|node| Some((node, node.placement()?.name.as_str()))) {
        if node.current_step().is_some() {
            joining.insert(name);
        } else if node.has_joined() && !nodes.contains_key(name) && (node.api.is_some() || !node.simulated) {
            missing.push((name.to_owned(), format!("the Node of {name} was deleted")));
        }
    }
    let not_ready = nodes.iter().filter(|(name, node)| !node.status.ready && !joining.contains(name.as_str()));
    let not_ready: Vec<&str> = not_ready.map(|(name, _)| name.as_str()).collect();
    missing.sort();
    match (missing.is_empty(), not_ready.is_empty()) {
        (false, _) => caused_by("NodeMissing", &missing),
        (true, false) => {
            Condition::new(False, "NodeNotReady", format!("not Ready: {}", join_truncated(&not_ready, ", ")))
                .on_nodes(not_ready)
        }
        (true, true) => Condition::new(True, "Ready", "every Node is Ready"),
    }
}

/// Computes the `NodeResourcesAvailable` condition. Its reason is the pressure of the first node in
/// its message.
fn resources_condition(nodes: &Nodes) -> Condition {
    let mut found: Vec<(Pressure, &String)> =
        nodes.iter().flat_map(|(name, node)| node.pressures.iter().map(move |pressure| (*pressure, name))).collect();
    found.sort();
    let Some(&(first, _)) = found.first() else {
        return Condition::new(True, "NoPressure", "no Node reports disk, memory or PID pressure");
    };
    let describe = |(pressure, name): (Pressure, &String)| {
        let resource = match pressure {
            Pressure::Disk => "disk space or inodes",
            Pressure::Memory => "memory",
            Pressure::Pid => "process IDs",
        };
        (name.clone(), format!("{} is short of {resource}", word(name)))
    };
    caused_by(first.into(), &found.into_iter().map(describe).collect::<Vec<_>>())
}

/// Lists the EndpointSlices of the first DNS Service that has any.
async fn dns_slices(client: &Client) -> Result<Vec<EndpointSlice>, LinkError> {
    for name in DNS_NAMES {
        let slices = endpoint_slices(client, "kube-system", name).await?;
        if !slices.is_empty() {
            return Ok(slices);
        }
    }
    Ok(Vec::new())
}

fn dns_condition(cluster: &Cluster, known: Option<&Condition>, slices: &[EndpointSlice]) -> Condition {
    let endpoints = || slices.iter().flat_map(|slice| &slice.endpoints);
    let service = slices.first().and_then(|slice| slice.labels().get("kubernetes.io/service-name"));
    let service = word(service.map_or(DNS_NAMES[0], String::as_str));
    if endpoints().any(is_ready_endpoint) {
        return Condition::new(True, "Ready", format!("Service {service} has a ready endpoint"));
    }
    let was_present = known.is_some_and(was_observed);
    let is_optional = cluster.spec.excluded().contains(&Addon::Dns) || cluster.origin == Origin::Imported;
    if slices.is_empty() && is_optional && !was_present {
        return Condition::new(NotApplicable, "Disabled", "the cluster has no Service kube-dns or coredns");
    }
    let is_starting =
        cluster.origin == Origin::Created && known.is_none_or(|it| it.reason == "Starting" || !was_observed(it));
    let reason = if is_starting { "Starting" } else { "NoEndpoints" };
    let hosts = endpoints().filter_map(|endpoint| endpoint.node_name.as_deref());
    Condition::new(False, reason, format!("Service {service} in kube-system has no ready endpoint")).on_nodes(hosts)
}

#[cfg(test)]
pub(super) mod tests;
