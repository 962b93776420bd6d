//! Finds warnings to show before an upgrade. They do not block it.

use muster_cluster::{
    claim,
    maintenance::upgrade::Survey,
    release::{EtcdVerdict, VersionNumbers},
};
use muster_kubeadm::version::KubernetesVersion;
use muster_state::record::Node;

use super::{Inputs, count, format_names};
use crate::maintenance::cluster_version::spec_error_at_version;

pub(super) fn all(inputs: &Inputs<'_>) -> Vec<String> {
    let Inputs { cluster, request, .. } = inputs;
    let mut all = Vec::new();
    all.extend(api_downtime_warning(inputs));
    all.extend(inputs.survey.iter().flat_map(|survey| of_survey(inputs, survey)));
    all.extend(of_machines(inputs));
    if cluster.spec.has_external_etcd() {
        all.push("etcd is external: it is neither upgraded nor checked, and no snapshot is taken".to_owned());
    } else if request.no_snapshot {
        all.push("no etcd snapshot is taken, so the upgrade cannot be rolled back".to_owned());
    }
    for (version, untried) in
        request.releases.iter().filter_map(|it| KubernetesVersion::parse_supported(&it.version).ok())
    {
        all.extend(untried.map(|warning| warning.to_string()));
        let misfit = spec_error_at_version(cluster, &version);
        all.extend(misfit.map(|why| {
            format!(
                "new machines with {version} are held back until the cluster file is valid for that version: \
                     {why}"
            )
        }));
    }
    if cluster.maintenance.paused {
        all.push(format!("maintenance is paused: nothing begins before `muster cluster resume {}`", cluster.spec.name));
    }
    if !request.any_hour && !cluster.spec.maintenance.is_empty() {
        let now = if cluster.spec.is_in_maintenance_window(inputs.now_ms) { "" } else { ", which is not now" };
        let hours = cluster.spec.maintenance.join(", ");
        all.push(format!("machines are stopped only at {hours}{now}; --now ignores the maintenance window"));
    }
    all
}

/// Returns a warning about API downtime, if no other control plane can serve the API during the
/// upgrade.
fn api_downtime_warning(inputs: &Inputs<'_>) -> Option<String> {
    let (planes, releases) = (inputs.control_planes().count(), &inputs.request.releases);
    let why = match planes {
        1 => "with one control plane",
        2 if !inputs.cluster.spec.has_external_etcd() => "with two control planes etcd needs both, so",
        _ => return None,
    };
    let has_step = matches!(inputs.etcd_verdict(&releases.last()?.version), Some(EtcdVerdict::Old(_)));
    // Each release restarts a control plane twice: for its static Pods, and for its kubelet, which
    // restarts them.
    let times = planes * (2 * releases.len() + usize::from(has_step));
    Some(format!("{why} the API is unavailable {times} times, for 10 to 60 s each; Pods keep running"))
}

fn of_survey(inputs: &Inputs<'_>, survey: &Survey) -> Vec<String> {
    let word = |name: &String| claim::word(name);
    let mut all = Vec::new();
    let last = inputs.last().map_or(0, |last| last.minor);
    for api in &survey.deprecated {
        if VersionNumbers::of(&format!("{}.0", api.removed_in)).is_some_and(|removed_in| removed_in.minor <= last) {
            let name = api.api.split(' ').take(2).map(claim::word).collect::<Vec<_>>().join(" ");
            let by = format_names(api.clients.iter().map(word));
            let by = by.map_or("see the API server's audit log for the clients".to_owned(), |names| {
                format!("written by {names}")
            });
            all.push(format!(
                "{} no longer serves {name}, which had {} requests; {by}",
                word(&api.removed_in),
                api.requests
            ));
        }
    }
    if survey.unread_api_servers > 0 {
        let unread = survey.unread_api_servers;
        all.push(format!(
            "{unread} of the API servers returned no metrics: some uses of removed APIs may not be listed"
        ));
    }
    all.extend(survey.webhooks.iter().map(|hook| match hook.node.as_str() {
        "" => format!("webhook {} refuses requests now: no Pod serves it", word(&hook.name)),
        node => format!("webhook {} refuses requests while {} is drained", word(&hook.name), claim::word(node)),
    }));
    let budgets = format_names(survey.budgets.iter().map(word));
    all.extend(budgets.map(|names| {
        format!("these PodDisruptionBudgets allow no eviction now, and their machines will wait: {names}")
    }));
    let foreign = format_names(
        survey.kubelets.iter().flat_map(|it| &it.nodes).filter(|name| !inputs.is_managed_node(name)).map(word),
    );
    all.extend(foreign.map(|names| format!("Nodes without Muster's agent keep their kubelets, such as {names}")));
    all
}

fn of_machines(inputs: &Inputs<'_>) -> Vec<String> {
    let workers = || inputs.nodes.iter().copied().filter(|node| !node.is_control_plane());
    let mut all = Vec::new();
    let disconnected =
        format_names(workers().filter(|node| node.attached.is_none() || node.locked.is_some()).map(Node::label));
    all.extend(disconnected.map(|names| {
        format!("the upgrade will wait for {names}, currently disconnected or locked; `muster node skip` skips a node")
    }));
    let diskless = format_names(workers().filter(|node| node.facts.ephemeral_state).map(Node::label));
    all.extend(diskless.map(|names| {
        format!("machines without a disk are rebooted, and must then boot an image with the last version: {names}")
    }));
    let is_not_ready = |node: &Node| inputs.survey.as_ref().is_some_and(|it| it.not_ready.contains(&node.label()));
    for pool in inputs.worker_pools() {
        let is_down = |node: &&Node| !node.counts_as_ready() || node.maintenance.turn.is_some() || is_not_ready(node);
        let down = count(inputs.of_pool(pool).filter(is_down).count());
        let budget = pool.budget(count(inputs.of_pool(pool).count()));
        if down >= budget {
            all.push(format!(
                "pool {} has {down} down, and maxUnavailable is {budget}: its other nodes will wait",
                pool.name
            ));
        }
    }
    all
}
