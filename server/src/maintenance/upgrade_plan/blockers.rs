//! Finds the blockers that prevent an upgrade from starting. Each message includes the fix.

use muster_cluster::{
    claim,
    maintenance::upgrade::Survey,
    release::{EtcdVerdict, Release, VersionNumbers},
};
use muster_state::{
    Blocker, limits,
    maintenance::MAINTENANCE_JOB_KINDS,
    record::{JobKind, Node},
};

use super::{Inputs, format_names, version_of};

/// Maximum number of minor versions by which a kubelet may be older than an API server.
const KUBELET_SKEW: u32 = 3;

pub(super) fn all(inputs: &Inputs<'_>, from: &str) -> Vec<String> {
    let mut all: Vec<String> = inputs.request.releases.iter().flat_map(Release::faults).collect();
    if let Some(upgrade) = inputs.cluster.maintenance.running() {
        let name = &inputs.cluster.spec.name;
        all.push(format!(
            "an upgrade to {} is in progress; `muster cluster upgrade {name} --cancel` cancels it",
            upgrade.to()
        ));
    } else if all.is_empty() {
        all.extend(inputs.request.check(inputs.state).err().map(|refusal| refusal.to_string()));
    }
    all.extend(versions(inputs, from));
    all.extend(machines(inputs));
    match &inputs.survey {
        Some(survey) => all.extend(of_survey(inputs, survey)),
        None => all.push("the cluster has not been inspected in the last 15 minutes: plan it again".to_owned()),
    }
    all
}

fn versions(inputs: &Inputs<'_>, from: &str) -> Vec<String> {
    let (mut all, mut before) = (Vec::new(), from);
    let newest = inputs.control_planes().filter_map(version_of).max().map(|it| it.to_string()).unwrap_or_default();
    for (at, release) in inputs.request.releases.iter().enumerate().take(limits::RELEASES_MAX) {
        let version = release.version.as_str();
        let (Some(was), Some(is)) = (VersionNumbers::of(before), VersionNumbers::of(version)) else { continue };
        if is < was || Some(is) < VersionNumbers::of(&newest) || (is == was && at > 0) {
            let runs = if at == 0 { &newest } else { before };
            all.push(format!("{version} is not newer than {runs}, and Kubernetes cannot be downgraded"));
        } else if is.minor > was.minor + 1 {
            let next = was.minor + 1;
            all.push(format!(
                "no minor version can be skipped between {before} and {version}: add --via v1.{next}.PATCH"
            ));
        }
        before = version;
    }
    if all.is_empty() && !inputs.nodes.is_empty() && inputs.nodes.iter().all(|node| node.runs_at_least(inputs.last())) {
        all.push(format!("all machines already run {before}"));
    }
    all
}

fn machines(inputs: &Inputs<'_>) -> Vec<String> {
    let named = |predicate: &dyn Fn(&Node) -> bool| {
        format_names(inputs.nodes.iter().filter(|it| predicate(it)).map(|it| it.label()))
    };
    let mut all = Vec::new();
    if inputs.control_planes().next().is_none() {
        all.push("none of its control planes has Muster's agent: add it with `muster node adopt`".to_owned());
    }
    let is_old = |node: &Node| {
        node.attached.is_some() && !MAINTENANCE_JOB_KINDS.iter().all(|kind| node.job_kinds.contains(*kind))
    };
    all.extend(named(&is_old).map(|names| format!("the agents of {names} are too old: install a newer one")));
    let has_failed = |node: &Node| node.maintenance.failure.is_some() && inputs.cluster.maintenance.running().is_none();
    all.extend(
        named(&has_failed).map(|names| format!("a reboot has failed on {names}: `muster node retry` or `uncordon`")),
    );
    for node in inputs.control_planes() {
        // Joins and other jobs finish on their own, and the upgrade waits for them.
        let why = match inputs.state.blocker(node, JobKind::UpgradeControlPlane, false) {
            Some(Blocker::Down(name, why)) => format!("control plane {name} is down ({why}): repair or remove it"),
            Some(Blocker::Unable(name, why)) if inputs.control_planes().count() == 1 => {
                format!("{name} can't begin: {why}")
            }
            Some(Blocker::Unable(..) | Blocker::Busy(..) | Blocker::Joining(_)) | None => continue,
        };
        all.extend((!all.contains(&why)).then_some(why));
    }
    all
}

fn of_survey(inputs: &Inputs<'_>, survey: &Survey) -> Vec<String> {
    let word = |name: &String| claim::word(name);
    let mut all = Vec::new();
    let foreign = format_names(survey.control_planes.iter().filter(|name| !inputs.is_managed_node(name)).map(word));
    all.extend(
        foreign.map(|names| format!("control planes without Muster's agent: {names}; add it with `muster node adopt`")),
    );
    let not_ready = format_names(survey.not_ready.iter().filter(|name| survey.control_planes.contains(name)).map(word));
    all.extend(
        not_ready.map(|names| format!("kubeadm cannot upgrade while a control plane's Node is not Ready: {names}")),
    );
    let (Some(first), Some(last)) = (inputs.request.releases.first(), inputs.request.releases.last()) else {
        return all;
    };
    if let Some(EtcdVerdict::TooOld(why)) = inputs.etcd_verdict(&last.version) {
        all.push(why);
    }
    all.extend(survey.etcd_problem().filter(|_| !inputs.cluster.spec.has_external_etcd()));
    for kubelets in &survey.kubelets {
        // Managed machines with a disk are upgraded through every intermediate version.
        let is_diskless = |name: &String| inputs.nodes.iter().any(|it| it.upgrades_by_reboot() && it.label() == *name);
        let stays = kubelets.nodes.iter().any(|name| !inputs.is_managed_node(name) || is_diskless(name));
        let version = if stays { &last.version } else { &first.version };
        let minors = VersionNumbers::of(&kubelets.version).zip(VersionNumbers::of(version));
        if minors.is_some_and(|(own, new)| own.minor.saturating_add(KUBELET_SKEW) < new.minor) {
            let (own, names) =
                (word(&kubelets.version), format_names(kubelets.nodes.iter().map(word)).unwrap_or_default());
            all.push(format!(
                "{version} does not support kubelets at {own}: upgrade these {} first ({names})",
                kubelets.count
            ));
        }
    }
    all
}
