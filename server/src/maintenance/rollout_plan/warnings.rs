//! Finds warnings to show before a rollout. They do not block it.

use std::collections::BTreeMap;

use muster_kubeadm::version::KubernetesVersion;
use muster_model::{
    claim,
    enums::SoftwareSource,
    maintenance::{
        drain::{BLOCKING_PODS_MAX, DrainOptions, Obstacle},
        upgrade::Inspection,
    },
    release::{
        EtcdVerdict, VersionNumbers,
        versions::{Series, containerd_refusal},
    },
};
use muster_proto::{
    admin::v1::{Problem, problem::Kind},
    fix,
};
use muster_state::record::Node;

use super::{Inputs, check_warnings, configuration, count, format_names};
use crate::clock::to_timestamp;

pub(super) fn all(inputs: &Inputs<'_>, from: &str) -> Vec<Problem> {
    let Inputs { cluster, request, .. } = inputs;
    let mut all = Vec::new();
    all.extend(api_downtime_warning(inputs));
    all.extend(inputs.inspection.iter().flat_map(|inspection| of_inspection(inputs, inspection)));
    all.extend(of_endpoint(inputs));
    all.extend(of_machines(inputs));
    all.extend(check_warnings(inputs.state, inputs.nodes.iter().copied().filter(|node| inputs.updates(node).any())));
    all.extend(container_runtime_warning(inputs));
    if let Some(running) = cluster.maintenance.running() {
        all.push(Problem::of(Kind::Reverted, format!("this replaces the unfinished rollout of {}", running.target())));
    }
    if cluster.spec.has_external_etcd() && !request.releases.is_empty() {
        all.push(Problem::of(
            Kind::NoRollback,
            "etcd is external: Muster neither upgrades it nor checks its version, and only etcdutl restores \
             its snapshot",
        ));
    }
    if request.options.no_snapshot && !request.releases.is_empty() {
        all.push(Problem::of(Kind::NoRollback, "no etcd snapshot is taken, so the upgrade cannot be rolled back"));
    }
    let never_run = request.releases.iter().filter_map(|it| KubernetesVersion::support_warning(&it.version));
    all.extend(never_run.map(|warning| Problem::of(Kind::VersionUnsupported, warning)));
    all.extend(end_of_life_warning(inputs, from));
    if cluster.maintenance.paused {
        let name = &cluster.spec.name;
        let fix = fix!["nothing begins before" => "muster cluster resume {name}"];
        all.push(Problem::of(Kind::Delayed, "maintenance is paused").with_fix(fix));
    }
    all.extend(order_warning(inputs));
    if !request.options.ignores_window && !cluster.spec.maintenance.is_empty() {
        let now = if cluster.spec.is_in_maintenance_window(inputs.now_ms) { "" } else { ", currently closed" };
        let hours = cluster.spec.maintenance.join(", ");
        all.push(
            Problem::of(Kind::Delayed, format!("nodes are updated only in the maintenance window ({hours}{now})"))
                .with_fix(fix!["--now ignores it"]),
        );
    }
    all
}

/// Returns the warning in the plan of an upgrade of a cluster that follows others.
fn order_warning(inputs: &Inputs<'_>) -> Option<Problem> {
    let Inputs { cluster, request, .. } = inputs;
    let after = cluster.spec.after.as_ref()?;
    let (selector, version) = (after.clusters.as_str(), &request.releases.last()?.version);
    if request.options.ignores_window {
        let what = format!("--now overrides the order: the upgrade does not wait for the clusters {selector}");
        return Some(Problem::of(Kind::Delayed, what));
    }
    let what =
        format!("the upgrade begins once the clusters {selector} have run {version}, healthy, for {}", after.soak);
    Some(Problem::of(Kind::Delayed, what).with_fix(fix!["--now overrides the order"]))
}

/// Returns a warning about API downtime, if no other control plane can serve the API during the
/// upgrade.
fn api_downtime_warning(inputs: &Inputs<'_>) -> Option<Problem> {
    let (planes, releases) = (inputs.control_planes().count(), &inputs.request.releases);
    let host = inputs.cluster.endpoint_host();
    let is_endpoint = |node: &&Node| {
        let named = node.placement().and_then(|place| inputs.cluster.spec.named_node(&place.name));
        node.label() == host
            || node.facts.hostname == host
            || node.facts.addresses.first().is_some_and(|address| address == host)
            || named.is_some_and(|(_, named)| named.has_address(host))
    };
    let (planes, why) = match (planes, inputs.control_planes().find(is_endpoint)) {
        (1, _) => (1, "with one control plane".to_owned()),
        (2, _) if !inputs.cluster.spec.has_external_etcd() => {
            (2, "etcd needs both control planes for quorum, so".to_owned())
        }
        (_, Some(node)) => (1, format!("the endpoint points only to control plane {}, so", node.label())),
        (_, None) => return None,
    };
    let verdict = releases.last().and_then(|last| inputs.etcd_verdict(&last.version));
    let has_step = matches!(verdict, Some(EtcdVerdict::Old(_)));
    let configures = inputs.control_planes().any(|node| inputs.configures(node).control_plane);
    let passes = if configures { configuration::restart_passes(inputs) } else { 0 };
    // Each release restarts a control plane twice: for its static Pods, and for its kubelet, which
    // restarts them.
    let times = planes * (2 * releases.len() + usize::from(has_step) + passes);
    let how_often =
        if times == 1 { "once, for 10 to 60 s".to_owned() } else { format!("{times} times, for 10 to 60 s each") };
    (times > 0)
        .then(|| Problem::of(Kind::Downtime, format!("{why} the API is unavailable {how_often}; Pods keep running")))
}

fn of_inspection(inputs: &Inputs<'_>, inspection: &Inspection) -> Vec<Problem> {
    let word = |name: &String| claim::word(name);
    let mut all = Vec::new();
    let last = inputs.last().map_or(0, |last| last.minor);
    for api in &inspection.deprecated {
        if VersionNumbers::of(&format!("{}.0", api.removed_in)).is_some_and(|removed_in| removed_in.minor <= last) {
            let name = api.api.split(' ').take(2).map(claim::word).collect::<Vec<_>>().join(" ");
            let by = format_names(api.clients.iter().map(word));
            let by = by.map_or("see the API server's audit log for the clients".to_owned(), |names| {
                format!("written by {names}")
            });
            all.push(Problem::of(
                Kind::ApiRemoved,
                format!("{} no longer serves {name}, which had {} requests; {by}", word(&api.removed_in), api.requests),
            ));
        }
    }
    if inspection.unread_api_servers > 0 {
        let unread = inspection.unread_api_servers;
        all.push(Problem::of(
            Kind::NotInspected,
            format!("{unread} of the API servers returned no metrics: some uses of removed APIs may not be listed"),
        ));
    }
    all.extend(inspection.webhooks.iter().map(|hook| match hook.node.as_str() {
        "" => {
            Problem::of(Kind::Downtime, format!("webhook {} refuses requests now: no Pod serves it", word(&hook.name)))
        }
        node => Problem::of(
            Kind::Downtime,
            format!("webhook {} refuses requests while {} is drained", word(&hook.name), claim::word(node)),
        ),
    }));
    all.extend(drain_warnings(inputs, inspection));
    let foreign = format_names(
        inspection.kubelets.iter().flat_map(|it| &it.nodes).filter(|name| !inputs.is_managed_node(name)).map(word),
    );
    all.extend(foreign.map(|names| {
        if configuration::changes_endpoint(inputs) {
            Problem::of(Kind::NodeUnmanaged, "Nodes without Muster's agent keep the old endpoint").because(names).with_fix(fix![
                "adopt them, or edit `server` in their /etc/kubernetes/kubelet.conf and restart their kubelets after the rollout"
            ])
        } else {
            Problem::of(Kind::NodeUnmanaged, format!("Nodes without Muster's agent are not updated, such as {names}"))
        }
    }));
    all
}

/// Returns the warnings about a change of the control plane endpoint.
fn of_endpoint(inputs: &Inputs<'_>) -> Vec<Problem> {
    let (current, desired) = (inputs.cluster.endpoint(), &inputs.cluster.configuration.desired().settings);
    if current == desired.endpoint {
        return Vec::new();
    }
    let is_other = |endpoint: &String| *endpoint != desired.endpoint && !desired.former_endpoints.contains(endpoint);
    let others = inputs.nodes.iter().filter(|node| node.api_endpoints().iter().any(is_other));
    let others = format_names(others.map(|node| node.label())).map(|names| {
        Problem::of(
            Kind::SettingOverridden,
            format!("kubeconfigs that name another address than {current} are not changed: {names}"),
        )
    });
    let order = Problem::of(
        Kind::Downtime,
        format!("{current} must keep working until the rollout is complete; new control planes join after it"),
    );
    let old = &inputs.cluster.configuration.published.settings.virtual_ip;
    let removed = (!old.is_empty() && *old != desired.virtual_ip).then(|| {
        Problem::of(
            Kind::Downtime,
            format!(
                "the virtual IP {old} is removed when the rollout is complete: nodes without an agent, and add-ons \
             without a placeholder for it, lose the API"
            ),
        )
    });
    let snapshots = (!inputs.cluster.snapshots.kept.is_empty()).then(|| {
        Problem::of(Kind::NoRollback, "etcd snapshots from before this change, even pinned ones, cannot be restored with `muster cluster restore` \
         afterwards")
    });
    [order].into_iter().chain(others).chain(removed).chain(snapshots).collect()
}

/// Returns a warning if the version that the cluster has after the rollout has reached its end of life.
fn end_of_life_warning(inputs: &Inputs<'_>, from: &str) -> Option<Problem> {
    let version = inputs.request.releases.last().map_or(from, |last| &last.version);
    let warning = muster_health::end_of_life_warning(version, to_timestamp(inputs.state.wall_ms(inputs.now_ms))?)?;
    Some(Problem::of(Kind::EndOfLife, warning))
}

/// Returns a warning that names the machines whose containerd is too old for the minor version after
/// the target. The machines themselves check the target.
fn container_runtime_warning(inputs: &Inputs<'_>) -> Option<Problem> {
    let next = format!("v1.{}.0", inputs.last()?.minor.saturating_add(1));
    let refusal = |node: &Node| {
        let containerd = node.preflight.as_ref()?.container_runtime.strip_prefix("containerd ")?;
        containerd_refusal(&next, Series::of(containerd)?)
    };
    let what = inputs.nodes.iter().find_map(|node| refusal(node))?;
    let names = format_names(inputs.nodes.iter().filter(|node| refusal(node).is_some()).map(|node| node.label()))?;
    let fix = fix!["upgrade containerd on {names} before that version, unless their install.software provides it"];
    Some(Problem::of(Kind::VersionUnsupported, what).with_fix(fix))
}

/// Lists the Pods that will block the rollout's drains, with the option that unblocks each drain.
fn drain_warnings(inputs: &Inputs<'_>, inspection: &Inspection) -> Vec<Problem> {
    let effective = |node: &&Node| {
        let pool = inputs.cluster.spec.pool(&node.placement().filter(|_| inputs.drains(node))?.pool)?;
        Some((node.label(), inputs.request.options.drain.or(&pool.drain)))
    };
    let drained: BTreeMap<String, DrainOptions> = inputs.nodes.iter().filter_map(effective).collect();
    blocked_drains(&drained, inspection)
}

/// Lists the Pods that will block the drains of `drained`, which has the effective options by node name.
pub(crate) fn blocked_drains(drained: &BTreeMap<String, DrainOptions>, inspection: &Inspection) -> Vec<Problem> {
    let mut groups: BTreeMap<(Obstacle, String), Vec<String>> = BTreeMap::new();
    for blocking in &inspection.blocking_pods {
        let Some(options) = drained.get(&blocking.node).filter(|it| !it.bypasses(blocking.obstacle)) else { continue };
        let has_selector = options.pod_selector.as_ref().is_some_and(|selector| !selector.as_str().is_empty());
        let condition = if has_selector { " (if the Pod selector matches it)" } else { "" };
        let pods = groups.entry((blocking.obstacle, blocking.budgets.join(", "))).or_default();
        pods.push(format!("{} on {}{condition}", blocking.pod, blocking.node));
    }
    let describe = |((obstacle, budgets), pods): (&(Obstacle, String), &Vec<String>)| {
        let why = match obstacle {
            Obstacle::SeveralBudgets => format!("that have more than one PodDisruptionBudget ({budgets})"),
            Obstacle::ExhaustedBudget => format!("whose PodDisruptionBudget {budgets} allows no eviction now"),
            Obstacle::NoController => "that have no controller".to_owned(),
            Obstacle::EmptyDir => "that have emptyDir volumes".to_owned(),
            Obstacle::StuckTerminating => "that are stuck terminating".to_owned(),
        };
        let (problem, option) =
            (Problem::of(Kind::DrainBlocked, format!("drains will wait for Pods {why}")), obstacle.option());
        problem.because(pods.join(", ")).with_fix(fix!["{option} unblocks them"])
    };
    let mut all: Vec<Problem> = groups.iter().map(describe).collect();
    let lists = inspection.blocking_pods.chunk_by(|first, next| first.obstacle == next.obstacle);
    let mut truncated = lists.filter(|list| list.len() >= BLOCKING_PODS_MAX);
    if truncated.any(|list| drained.values().any(|options| !options.bypasses(list[0].obstacle))) {
        all.push(Problem::of(
            Kind::DrainBlocked,
            format!("more Pods may block a drain: only {BLOCKING_PODS_MAX} are listed for each cause"),
        ));
    }
    all
}

fn of_machines(inputs: &Inputs<'_>) -> Vec<Problem> {
    let workers = || inputs.nodes.iter().copied().filter(|node| !node.is_control_plane() && inputs.updates(node).any());
    let mut all = Vec::new();
    let disconnected =
        format_names(workers().filter(|node| node.attached.is_none() || node.locked.is_some()).map(Node::label));
    all.extend(disconnected.map(|names| {
        let what = format!("the rollout will wait for {names}, currently disconnected or locked");
        Problem::of(Kind::NodeUnavailable, what).with_fix(fix!["to skip a node" => "muster node skip NAME"])
    }));
    // A missing bundle is a blocker.
    for (source, need) in [
        (None, "boot an image with the target version"),
        (Some(SoftwareSource::Packages), "find the target version in their package repository"),
    ] {
        let has_source = |node: &&Node| inputs.cluster.pool_of(node).and_then(|pool| pool.install.software) == source;
        let diskless = workers().filter(|node| node.facts.ephemeral_state && inputs.last().is_some());
        let names = format_names(diskless.filter(has_source).map(Node::label));
        all.extend(names.map(|names| {
            Problem::of(
                Kind::SoftwareMissing,
                format!("machines without a disk are rebooted, and must then {need}: {names}"),
            )
        }));
    }
    let is_not_ready = |node: &Node| inputs.inspection.as_ref().is_some_and(|it| it.not_ready.contains(&node.label()));
    for pool in inputs.worker_pools().filter(|pool| inputs.of_pool(pool).any(|node| inputs.drains(node))) {
        let is_down = |node: &&Node| !node.counts_as_ready() || node.maintenance.cycle.is_some() || is_not_ready(node);
        let down = count(inputs.of_pool(pool).filter(is_down).count());
        let budget = pool.budget(count(inputs.of_pool(pool).count()));
        if down >= budget {
            all.push(Problem::of(
                Kind::Delayed,
                format!(
                    "pool {} has {down} down, and maxUnavailable is {budget}: its other nodes will wait",
                    pool.name
                ),
            ));
        }
    }
    all
}
