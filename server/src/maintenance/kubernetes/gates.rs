//! Runs the health checks (gates) that must pass before maintenance continues: the add-ons have
//! rolled out, and the Pods that an updated Node requires are Ready. If a request fails, that check
//! does not pass, but the others still run.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::{
    api::{
        apps::v1::{DaemonSet, Deployment, StatefulSet},
        core::v1::{Node, NodeSelectorRequirement, NodeSelectorTerm, Pod, Taint},
    },
    apimachinery::pkg::{
        apis::meta::v1::{LabelSelector, LabelSelectorRequirement, ObjectMeta},
        util::intstr::IntOrString,
    },
};
use kube::{Client, ResourceExt as _, core::SelectorExt as _};
use muster_model::{
    addon::ObjectId,
    claim::word,
    maintenance::gates::{AddonProblem, DaemonPod, NodeCheck, PodSelector},
};
use muster_state::limits::clip;
use serde_json::Value;

use super::pod::{self, CACHED};
use crate::kubernetes::{
    error::LinkError,
    http_calls::{count, find, for_each, full_name, get, items, list, or_empty, parse, text},
};

const KUBE_PROXY: &str = "/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy";
const CORE_DNS: &str = "/apis/apps/v1/namespaces/kube-system/deployments/coredns";

/// The names of the Nodes whose unready Pods do not close the gate.
#[derive(Clone, Copy)]
pub(crate) struct Excused<'a> {
    pub(crate) not_ready: &'a BTreeSet<String>,
    /// The Nodes in `not_ready` that only lack a network plugin. A failing Pod there is not excused,
    /// because it may be that plugin.
    pub(crate) without_plugin: &'a BTreeSet<String>,
    /// The Nodes that are being removed, possibly because their Pods fail.
    pub(crate) leaving: &'a [String],
}

/// A summary of the readiness of an add-on's Pods, used to decide whether it has rolled out.
#[derive(Default)]
struct AddonPods {
    /// The number of Ready Pods on Ready Nodes.
    ready: u64,
    /// The excused Nodes that have an unready Pod of the add-on.
    unready_nodes: BTreeSet<String>,
    /// Whether one of those Nodes only lacks a network plugin.
    has_node_without_plugin: bool,
    /// One of those Nodes that is being removed. Empty if none is.
    leaving_node: String,
    /// The first Pod that is not Ready although its Node is Ready.
    problem: Option<AddonProblem>,
}

impl AddonPods {
    fn add(&mut self, object: &Pod, excused: Excused<'_>) {
        let node = pod::node_name(object);
        let is_leaving = excused.leaving.iter().any(|name| name == node);
        let may_be_cause = excused.without_plugin.contains(node) && pod::failure(object).is_some();
        if (excused.not_ready.contains(node) && !may_be_cause) || (is_leaving && !pod::is_ready(object)) {
            // Prefer a Node whose drain has yet to begin, because only that needs the gate.
            if is_leaving && (self.leaving_node.is_empty() || !pod::is_terminating(object)) {
                node.clone_into(&mut self.leaving_node);
            }
            self.unready_nodes.insert(node.to_owned());
            self.has_node_without_plugin |= excused.without_plugin.contains(node);
        } else if pod::is_ready(object) {
            self.ready += 1;
        } else if !node.is_empty() && !pod::is_terminating(object) {
            let is_only_failure = self.problem.is_none() && pod::failure(object).is_some();
            let own = AddonProblem { is_failing: pod::failure(object).is_some(), ..problem(&describe_unready(object)) };
            self.problem.take_if(|first| own.is_failing && !first.is_failing);
            let problem = self.problem.get_or_insert(own);
            problem.node = if is_only_failure { node.to_owned() } else { String::new() };
        }
    }

    /// Describes the add-on's first unready Pod, if any. The Pod's Node is given as the cause only
    /// if `is_updated` is true, because otherwise the add-on's running update is the likely cause.
    fn into_problem(self, is_updated: bool) -> Option<AddonProblem> {
        self.problem.map(|found| if is_updated { found } else { AddonProblem { node: String::new(), ..found } })
    }
}

fn problem(message: &str) -> AddonProblem {
    AddonProblem { message: clip(message), ..AddonProblem::default() }
}

fn describe_unready(object: &Pod) -> String {
    let place = match pod::node_name(object) {
        "" => "is not scheduled".to_owned(),
        node => format!("on {} is not Ready", word(node)),
    };
    let why = pod::failure(object).map(|reason| format!(" ({})", word(reason)));
    format!("Pod {} {place}{}", full_name(&object.metadata), why.unwrap_or_default())
}

fn is_observed(metadata: &ObjectMeta, observed_generation: Option<i64>) -> bool {
    observed_generation.unwrap_or_default() >= metadata.generation.unwrap_or_default()
}

/// Checks that kube-proxy, CoreDNS and then `of_rollout` have rolled out, and returns the first problem
/// if that cannot be confirmed. kube-proxy and CoreDNS pass if they are not installed.
pub(super) async fn addons(api: &Client, of_rollout: &[ObjectId], excused: Excused<'_>) -> Option<AddonProblem> {
    let kube_proxy = async {
        let Some(set) = get::<DaemonSet>(api, KUBE_PROXY).await? else { return Ok(None) };
        daemon_set(api, &set, excused).await
    };
    match tokio::try_join!(Box::pin(kube_proxy), Box::pin(core_dns(api, excused))) {
        Ok((None, None)) => {}
        Ok((of_proxy, of_dns)) => return of_proxy.or(of_dns),
        Err(error) => return Some(problem(&format!("the status of kube-proxy and CoreDNS cannot be read: {error}"))),
    }
    let found = Box::pin(workloads(api, of_rollout, excused)).await;
    let found = found.unwrap_or_else(|error| Some(problem(&format!("the add-ons' workloads cannot be read: {error}"))));
    found.map(|found| AddonProblem { is_of_rollout: true, ..found })
}

/// Checks that an add-on's workloads have rolled out. Returns the first failure, or else the first
/// workload that is still starting.
pub(crate) async fn workloads(
    api: &Client,
    ids: &[ObjectId],
    excused: Excused<'_>,
) -> Result<Option<AddonProblem>, LinkError> {
    let mut first = None;
    for id in ids {
        let ObjectId { api_version, kind, namespace, name } = id;
        let path = format!("/apis/{api_version}/namespaces/{namespace}/{}s/{name}", kind.to_lowercase());
        let found = match (find(api, &path).await?, kind.as_str()) {
            // A Job may be a hook that did not run, or have a TTL.
            (job, "Job") => job.and_then(|job| job_problem(id, &job)),
            (None, _) => Some(AddonProblem { is_failing: true, ..problem(&format!("{id} was deleted")) }),
            (Some(object), "DaemonSet") => Box::pin(daemon_set(api, &Box::new(parse(object)?), excused)).await?,
            (Some(object), _) => Box::pin(replicas(api, kind, object, excused)).await?,
        };
        match found {
            Some(found) if found.is_failing => return Ok(Some(found)),
            found => first = first.or(found),
        }
    }
    Ok(first)
}

/// Returns why the Job `id`, whose content is `job`, has not completed.
pub(crate) fn job_problem(id: &ObjectId, job: &Value) -> Option<AddonProblem> {
    let condition =
        |kind: &str| items(&job["status"]["conditions"]).iter().find(|it| it["type"] == kind && it["status"] == "True");
    match condition("Failed") {
        Some(failed) => Some(AddonProblem {
            is_failing: true,
            ..problem(&format!("{id} has failed ({})", word(text(&failed["reason"]))))
        }),
        None if job["spec"]["suspend"] == true => None,
        None => condition("Complete").is_none().then(|| problem(&format!("{id} has not completed"))),
    }
}

async fn selected_pods(
    api: &Client,
    owner: &ObjectMeta,
    selector: Option<&LabelSelector>,
    excused: Excused<'_>,
) -> Result<AddonPods, LinkError> {
    let selector = selector.and_then(pod::parse_selector).unwrap_or_default().to_string();
    let mut pods = AddonPods::default();
    for_each(api, &pod::with_labels(or_empty(&owner.namespace), &selector), |object: &Pod| pods.add(object, excused))
        .await?;
    Ok(pods)
}

/// Checks a Deployment or a StatefulSet.
async fn replicas(
    api: &Client,
    kind: &str,
    object: Value,
    excused: Excused<'_>,
) -> Result<Option<AddonProblem>, LinkError> {
    let (status, wanted) = (&object["status"], &object["spec"]["replicas"]);
    let is_complete = ["replicas", "updatedReplicas", "availableReplicas"].iter().all(|field| status[field] == *wanted);
    if is_complete && status["observedGeneration"] == object["metadata"]["generation"] {
        return Ok(None);
    }
    let (metadata, selector) = (parse(object["metadata"].clone())?, parse(object["spec"]["selector"].clone())?);
    let pods = selected_pods(api, &metadata, Some(&selector), excused).await?;
    Ok(if kind == "Deployment" {
        deployment_problem(&parse(object)?, pods)
    } else {
        stateful_set_problem(&parse(object)?, pods)
    })
}

fn stateful_set_problem(set: &StatefulSet, pods: AddonPods) -> Option<AddonProblem> {
    let (status, spec) = (set.status.clone().unwrap_or_default(), set.spec.as_ref());
    let (wanted, strategy) =
        (count(spec.and_then(|it| it.replicas)), spec.and_then(|it| it.update_strategy.clone()).unwrap_or_default());
    let partition = count(strategy.rolling_update.and_then(|it| it.partition));
    let is_updated = is_observed(&set.metadata, status.observed_generation)
        && (or_empty(&strategy.type_) == "OnDelete" || count(status.updated_replicas) + partition >= wanted);
    replicas_problem(
        "StatefulSet",
        &set.metadata,
        (is_updated, wanted == 0 || count(status.available_replicas) > 0),
        pods,
    )
}

async fn daemon_set(api: &Client, set: &DaemonSet, excused: Excused<'_>) -> Result<Option<AddonProblem>, LinkError> {
    let status = set.status.clone().unwrap_or_default();
    let done = count(status.updated_number_scheduled).min(count(status.number_available));
    // There is one Pod for each Node, so list them only if the status does not suffice.
    if is_observed(&set.metadata, status.observed_generation) && done >= count(status.desired_number_scheduled) {
        return Ok(None);
    }
    let pods = selected_pods(api, &set.metadata, set.spec.as_ref().map(|spec| &spec.selector), excused).await?;
    Ok(daemon_set_problem(set, pods))
}

fn daemon_set_problem(set: &DaemonSet, pods: AddonPods) -> Option<AddonProblem> {
    let status = set.status.clone().unwrap_or_default();
    let (desired, updated) = (count(status.desired_number_scheduled), count(status.updated_number_scheduled));
    let (ready, down) = (pods.ready, pods.unready_nodes.len() as u64);
    let has_node_without_plugin = pods.has_node_without_plugin;
    let strategy = set.spec.as_ref().and_then(|spec| spec.update_strategy.clone()).unwrap_or_default();
    let limit = match strategy.rolling_update.and_then(|it| it.max_unavailable) {
        Some(IntOrString::Int(limit)) => count(limit),
        Some(IntOrString::String(limit)) => {
            let percent = limit.strip_suffix('%').and_then(|it| it.parse::<u64>().ok());
            percent.map_or(1, |percent| desired.saturating_mul(percent).div_ceil(100))
        }
        None => 1,
    };
    // The controller updates no further Pod while Nodes that are not Ready use up `maxUnavailable`.
    let cannot_progress = or_empty(&strategy.type_) == "OnDelete" || down >= limit.max(1);
    let is_updated =
        is_observed(&set.metadata, status.observed_generation) && (updated + down >= desired || cannot_progress);
    pods.into_problem(is_updated).or_else(|| {
        let counts = format!("{updated} of {desired} Pods are updated, and {ready} are Ready");
        // A network plugin that has not started anywhere is the reason why no Node is Ready.
        (!is_updated || ready + down < desired || (ready == 0 && has_node_without_plugin))
            .then(|| problem(&format!("DaemonSet {} is rolling out: {counts}", full_name(&set.metadata))))
    })
}

async fn core_dns(api: &Client, excused: Excused<'_>) -> Result<Option<AddonProblem>, LinkError> {
    let Some(deployment) = get::<Deployment>(api, CORE_DNS).await? else { return Ok(None) };
    let mut pods = AddonPods::default();
    let replicas = list::<Pod>(api, &format!("{}&{CACHED}", pod::dns_replicas())).await?;
    replicas.iter().for_each(|object| pods.add(object, excused));
    Ok(deployment_problem(&deployment, pods))
}

fn deployment_problem(deployment: &Deployment, pods: AddonPods) -> Option<AddonProblem> {
    let status = deployment.status.clone().unwrap_or_default();
    let old = count(status.replicas).saturating_sub(count(status.updated_replicas));
    let is_updated = is_observed(&deployment.metadata, status.observed_generation) && old == 0;
    let is_available =
        count(status.available_replicas) > 0 || deployment.spec.as_ref().is_some_and(|it| it.replicas == Some(0));
    replicas_problem("Deployment", &deployment.metadata, (is_updated, is_available), pods)
}

fn replicas_problem(
    kind: &str,
    metadata: &ObjectMeta,
    (is_updated, is_available): (bool, bool),
    pods: AddonPods,
) -> Option<AddonProblem> {
    // The removal of this Node moves a replica elsewhere. All other work waits for the workload.
    let node = if is_updated { pods.leaving_node.clone() } else { String::new() };
    pods.into_problem(is_updated).or_else(|| {
        let why = if is_updated { "has no available replica" } else { "still has replicas of its previous revision" };
        (!is_updated || !is_available)
            .then(|| AddonProblem { node, ..problem(&format!("{kind} {} {why}", full_name(metadata))) })
    })
}

/// Checks that the Pods that each Node requires after maintenance are Ready. Maps each Node's name
/// to a message about its first unready Pod, or to `None` if all are Ready.
pub(super) async fn verify(api: &Client, checks: &[NodeCheck]) -> BTreeMap<String, Option<String>> {
    let or_error = |result: Result<Option<String>, LinkError>| {
        result.unwrap_or_else(|error| Some(format!("the Pods cannot be read: {error}"))).map(|message| clip(&message))
    };
    // The nodes of a pool share their selectors, so each one is evaluated once.
    let mut selected: BTreeMap<&PodSelector, Option<String>> = BTreeMap::new();
    let selectors: BTreeSet<&PodSelector> = checks.iter().flat_map(|check| &check.pods).collect();
    for selector in selectors {
        selected.insert(selector, or_error(unready_selected_pod(api, selector).await));
    }
    let mut verified = BTreeMap::new();
    for check in checks {
        let own = or_error(unready_daemon_pod(api, check).await);
        let of_pool = check.pods.iter().find_map(|selector| selected.get(selector)?.clone());
        verified.insert(check.name.clone(), own.or(of_pool));
    }
    verified
}

async fn unready_selected_pod(api: &Client, pods: &PodSelector) -> Result<Option<String>, LinkError> {
    let (namespace, selector) = (&pods.namespace, pods.selector.as_str());
    let (mut has_match, mut unready) = (false, None);
    for_each(api, &pod::with_labels(namespace, selector), |object: &Pod| {
        has_match = true;
        if unready.is_none() && !pod::is_ready(object) {
            unready = Some(describe_unready(object));
        }
    })
    .await?;
    Ok(if has_match { unready } else { Some(format!("no Pod in namespace {namespace} matches {selector}")) })
}

async fn unready_daemon_pod(api: &Client, check: &NodeCheck) -> Result<Option<String>, LinkError> {
    if check.daemons.as_ref().is_some_and(Vec::is_empty) {
        return Ok(None);
    }
    let pods = list::<Pod>(api, &format!("{}&{CACHED}", pod::on_node(&check.name))).await?;
    let present = || {
        let current = pods.iter().filter_map(pod::of_daemon_set);
        current.map(|now| DaemonPod { daemon_set: now.daemon_set, ..DaemonPod::default() }).collect()
    };
    for before in &check.daemons.clone().unwrap_or_else(present) {
        let Some(why) = daemon_wait(before, check.has_rebooted, &pods) else { continue };
        let (namespace, name) = before.daemon_set.split_once('/').unwrap_or_default();
        let set = get::<DaemonSet>(api, &format!("/apis/apps/v1/namespaces/{namespace}/daemonsets/{name}")).await?;
        let node = get::<Node>(api, &format!("/api/v1/nodes/{}", check.name)).await?;
        if set.zip(node).is_some_and(|(set, node)| wants_pod_on(&set, &node)) {
            return Ok(Some(why));
        }
    }
    Ok(None)
}

/// Checks that a DaemonSet has a Ready Pod among a Node's `pods` again, and returns the reason if
/// not. `before` is the DaemonSet's Pod from before the maintenance.
fn daemon_wait(before: &DaemonPod, has_rebooted: bool, pods: &[Pod]) -> Option<String> {
    let mut why = format!("DaemonSet {} has no Pod on the Node yet", before.daemon_set);
    for object in pods {
        let Some(now) = pod::of_daemon_set(object).filter(|now| now.daemon_set == before.daemon_set) else { continue };
        why = match (now.is_ready, has_rebooted && now.container == before.container) {
            (true, false) => return None,
            (true, true) => format!("Pod {} has not started since the reboot", full_name(&object.metadata)),
            (false, _) => describe_unready(object),
        };
    }
    Some(why)
}

/// Checks whether a DaemonSet should have a Pod on a Node. A rule that cannot be evaluated counts as
/// a match. Kubernetes' own taints are ignored, because they are temporary.
fn wants_pod_on(set: &DaemonSet, node: &Node) -> bool {
    let spec = set.spec.as_ref().and_then(|it| it.template.spec.as_ref());
    let affinity = spec.and_then(|it| it.affinity.as_ref()?.node_affinity.as_ref());
    let required = affinity.and_then(|it| it.required_during_scheduling_ignored_during_execution.as_ref());
    let terms = required.map(|it| it.node_selector_terms.as_slice()).unwrap_or_default();
    let matches = |selector: LabelSelector| pod::parse_selector(&selector).is_none_or(|it| it.matches(node.labels()));
    let matches_term = |term: &NodeSelectorTerm| {
        let convert = |it: NodeSelectorRequirement| LabelSelectorRequirement {
            key: it.key,
            operator: it.operator,
            values: it.values,
        };
        let expressions = term.match_expressions.iter().flatten().cloned().map(convert);
        matches(LabelSelector { match_expressions: Some(expressions.collect()), match_labels: None })
    };
    let is_tolerated = |taint: &Taint| {
        spec.into_iter().flat_map(|it| it.tolerations.iter().flatten()).any(|it| {
            ["", taint.key.as_str()].contains(&or_empty(&it.key))
                && ["", taint.effect.as_str()].contains(&or_empty(&it.effect))
                && (or_empty(&it.operator) == "Exists" || or_empty(&it.value) == or_empty(&taint.value))
        })
    };
    let repels = |taint: &Taint| {
        taint.effect != "PreferNoSchedule" && !taint.key.starts_with("node.kubernetes.io/") && !is_tolerated(taint)
    };
    set.metadata.deletion_timestamp.is_none()
        && matches(LabelSelector {
            match_labels: spec.and_then(|it| it.node_selector.clone()),
            match_expressions: None,
        })
        && (terms.is_empty() || terms.iter().any(matches_term))
        && !node.spec.iter().flat_map(|it| it.taints.iter().flatten()).any(repels)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn mk_pod(node: &str, is_ready: bool) -> Pod {
        let owner = json!({ "apiVersion": "apps/v1", "kind": "DaemonSet", "name": "disk", "controller": true });
        let pod = json!({
            "metadata": { "namespace": "ns", "name": "a", "ownerReferences": [owner] },
            "spec": { "nodeName": node },
            "status": {
                "conditions": [{ "type": "Ready", "status": if is_ready { "True" } else { "False" } }],
                "containerStatuses": [{ "containerID": "first" }],
            },
        });
        parse(pod).unwrap()
    }

    /// Summarises `pods` in a cluster whose only NotReady Node is `down`, and from which `leaving` is being removed.
    fn summary(pods: &[Pod]) -> AddonPods {
        let mut summary = AddonPods::default();
        pods.iter().for_each(|pod| {
            summary.add(
                pod,
                Excused {
                    not_ready: &["down".to_owned()].into(),
                    without_plugin: &BTreeSet::new(),
                    leaving: &["leaving".to_owned()],
                },
            )
        });
        summary
    }

    #[test]
    fn kube_proxy_health_check_ignores_unready_pods_only_on_nodes_that_are_not_ready() {
        let check = |generation: u64, updated: u64, pods: &[Pod]| {
            let status =
                json!({ "observedGeneration": 2, "desiredNumberScheduled": 2, "updatedNumberScheduled": updated });
            let set = json!({ "metadata": { "generation": generation }, "status": status });
            daemon_set_problem(&parse(set).unwrap(), summary(pods)).map(|problem| problem.message)
        };
        let (ready, down) = ([mk_pod("a", true), mk_pod("b", true)], [mk_pod("a", true), mk_pod("down", false)]);
        assert_eq!([check(2, 2, &ready), check(2, 1, &down), check(2, 0, &down)], [None, None, None]);
        assert!(check(3, 2, &ready).is_some() && check(2, 1, &ready).is_some() && check(2, 2, &ready[..1]).is_some());
        let unready = check(2, 2, &[mk_pod("a", false), mk_pod("down", false)]);
        assert_eq!(unready.unwrap(), "Pod ns/a on a is not Ready");
    }

    #[test]
    fn core_dns_health_check_ignores_unscheduled_pods_and_names_a_node_only_for_a_single_failing_pod() {
        let check = |updated: u64, available: u64, pods: &[Pod]| {
            let status = json!({ "replicas": 2, "updatedReplicas": updated, "availableReplicas": available });
            deployment_problem(&parse(json!({ "status": status })).unwrap(), summary(pods)).map(|problem| problem.node)
        };
        let mut failing = mk_pod("b", false);
        let state = json!({ "waiting": { "reason": "ErrImagePull" } });
        failing.status = Some(parse(json!({ "containerStatuses": [{ "state": state }] })).unwrap());
        assert_eq!(check(2, 1, &[mk_pod("a", true), mk_pod("", false), mk_pod("down", false)]), None);
        assert_eq!(check(2, 1, &[mk_pod("a", true), failing.clone()]).as_deref(), Some("b"));
        for (updated, available, pods) in
            [(1, 2, vec![]), (2, 0, vec![]), (2, 1, vec![mk_pod("b", false)]), (1, 1, vec![failing])]
        {
            assert_eq!(check(updated, available, &pods).as_deref(), Some(""));
        }
    }

    #[test]
    fn addon_health_checks_ignore_pods_on_a_node_that_is_being_removed() {
        let set = json!({ "status": { "desiredNumberScheduled": 2, "updatedNumberScheduled": 2 } });
        let dns = json!({ "status": { "replicas": 2, "updatedReplicas": 2, "availableReplicas": 1 } });
        for (node, is_open) in [("leaving", true), ("b", false)] {
            let one = [mk_pod("a", true), mk_pod(node, false)];
            assert_eq!(daemon_set_problem(&parse(set.clone()).unwrap(), summary(&one)).is_none(), is_open);
            assert_eq!(deployment_problem(&parse(dns.clone()).unwrap(), summary(&one)).is_none(), is_open);
        }
    }

    #[test]
    fn core_dns_without_an_available_replica_admits_only_the_removal_of_a_node_that_has_one() {
        for (updated, node, exempt) in [(2, "leaving", "leaving"), (1, "leaving", ""), (2, "down", "")] {
            let dns = json!({ "status": { "replicas": 2, "updatedReplicas": updated } });
            let found =
                deployment_problem(&parse(dns).unwrap(), summary(&[mk_pod(node, false), mk_pod("down", false)]));
            assert_eq!(found.expect("the gate is closed").node, exempt);
        }
    }

    #[test]
    fn daemon_set_pod_is_not_considered_ready_after_a_reboot_until_its_container_has_restarted() {
        let pods = [mk_pod("a", true)];
        let before = pod::of_daemon_set(&pods[0]).unwrap();
        assert_eq!(daemon_wait(&before, false, &pods), None);
        assert!(daemon_wait(&before, true, &pods).unwrap().contains("has not started since the reboot"));
        let earlier = DaemonPod { container: "earlier".into(), ..before };
        assert_eq!(daemon_wait(&earlier, true, &pods), None);
        assert!(daemon_wait(&earlier, true, &[mk_pod("a", false)]).is_some());
        assert!(daemon_wait(&earlier, true, &[]).unwrap().contains("DaemonSet ns/disk has no Pod"));
    }

    #[test]
    fn daemon_set_pod_is_expected_only_on_nodes_that_match_its_selectors_and_tolerations() {
        let wants = |spec: Value, taint: &str| {
            let taints = json!([{ "key": taint, "effect": "NoSchedule" }]);
            let node = json!({ "metadata": { "labels": { "disk": "ssd" } }, "spec": { "taints": taints } });
            let set = json!({ "spec": { "template": { "spec": spec } } });
            wants_pod_on(&parse(set).unwrap(), &parse(node).unwrap())
        };
        let affinity = |operator: &str| {
            let terms = json!([{ "matchExpressions": [{ "key": "disk", "operator": operator }] }]);
            let required = json!({ "requiredDuringSchedulingIgnoredDuringExecution": { "nodeSelectorTerms": terms } });
            json!({ "affinity": { "nodeAffinity": required } })
        };
        let own = "node.kubernetes.io/not-ready";
        assert!(wants(json!({ "nodeSelector": { "disk": "ssd" } }), own) && wants(affinity("Exists"), own));
        assert!(!wants(json!({ "nodeSelector": { "disk": "hdd" } }), own) && !wants(affinity("DoesNotExist"), own));
        assert!(wants(json!({ "tolerations": [{ "operator": "Exists" }] }), "gpu") && !wants(json!({}), "gpu"));
    }
}
