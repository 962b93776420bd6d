//! Finds the blockers that prevent a rollout from starting.

use std::collections::BTreeSet;

use muster_kubeadm::{cluster_spec, cross_field_validation, version::KubernetesVersion};
use muster_model::{
    claim,
    condition::{ClusterCondition, ConditionStatus},
    maintenance::upgrade::Inspection,
    release::{EtcdVerdict, Release, VersionNumbers, versions::NEWEST_MINOR},
};
use muster_proto::{
    admin::v1::{Problem, problem::Kind},
    fix,
};
use muster_state::{Blocker, disruption::Rule, limits, maintenance::MAINTENANCE_JOB_KINDS, record::Node};

use super::{Inputs, configuration, format_names, version_of};

/// Maximum number of minor versions by which a kubelet may be older than an API server.
const KUBELET_SKEW: u32 = 3;

pub(super) fn all(inputs: &Inputs<'_>, from: &str) -> Vec<Problem> {
    let releases = &inputs.request.releases;
    let faults = releases.iter().flat_map(Release::faults);
    let mut all = Vec::from_iter(faults.map(|fault| Problem::of(Kind::VersionUnsupported, fault)));
    all.extend(versions(inputs, from));
    all.extend(releases.iter().take(limits::RELEASES_MAX).flat_map(|it| settings(inputs, &it.version)));
    all.extend(machines(inputs));
    all.extend(missing_bundles(inputs).into_iter().map(|why| Problem::of(Kind::SoftwareMissing, why)));
    all.extend(missing_images(inputs));
    // A configuration change may be the fix for an alarm, but an upgrade cannot be.
    let writable = inputs.cluster.condition(ClusterCondition::EtcdWritable);
    if writable.status == ConditionStatus::False && !releases.is_empty() {
        let what = format!("etcd refuses writes ({})", writable.reason);
        all.push(
            Problem::of(Kind::Conflict, what)
                .because(writable.message)
                .with_fix(fix!["to see the fix" => "muster status"]),
        );
    }
    match &inputs.inspection {
        Some(inspection) if inputs.changes_control_plane() => all.extend(of_inspection(inputs, inspection)),
        Some(_) => {}
        None => {
            let what = "the cluster has not been inspected in the last 15 minutes";
            all.push(Problem::of(Kind::NotInspected, what).with_fix(fix!["repeat the command"]));
        }
    }
    all
}

/// Returns a blocker for each setting that is known to prevent a component from starting in
/// Kubernetes `version`.
fn settings(inputs: &Inputs<'_>, version: &str) -> Vec<Problem> {
    if KubernetesVersion::parse_supported(version).is_err() {
        return Vec::new();
    }
    let mut spec = inputs.cluster.spec.clone();
    version.clone_into(&mut spec.kubernetes.version);
    let mut faults = cluster_spec::faults(&spec);
    faults.extend(cross_field_validation::refusals(&spec, Some(&inputs.cluster.spec)));
    let invalid =
        |what| Problem::of(Kind::SettingInvalid, what).with_fix(fix!["change the cluster file and apply it first"]);
    let mut all = Vec::from_iter(faults.iter().map(|fault| invalid(format!("{version} would fail with {fault}"))));
    all.extend(configuration::removed_gates(inputs, version));
    all
}

/// Returns one blocker for each version and architecture whose bundle is needed but not uploaded.
fn missing_bundles(inputs: &Inputs<'_>) -> BTreeSet<String> {
    let of_release = |release: &'_ Release| -> Vec<String> {
        let nodes = inputs.nodes.iter().filter(|node| inputs.lacks(node, release));
        let missing = nodes.filter_map(|node| inputs.state.missing_bundle(inputs.cluster, node, release));
        missing.map(|why| why.to_string()).collect()
    };
    inputs.request.releases.iter().take(limits::RELEASES_MAX).flat_map(of_release).collect()
}

/// Returns a blocker if the last release's bundle lacks an add-on's image that the current bundle has.
/// The upgrade unpins that image, and later nodes would never get it.
fn missing_images(inputs: &Inputs<'_>) -> Option<Problem> {
    let (cluster, version) = (inputs.cluster, &inputs.request.releases.last()?.version);
    let used = || cluster.addons.iter().filter(|it| !it.is_handed_over).flat_map(|it| &it.content.images);
    let mut seen = BTreeSet::new();
    let bundles = inputs.nodes.iter().filter_map(|node| {
        let [old, new] =
            [&cluster.spec.kubernetes.version, version].map(|it| inputs.state.bundle_of(cluster, node, it));
        old.zip(new).filter(|(old, _)| seen.insert(&old.architecture))
    });
    let missing =
        bundles.flat_map(|(old, new)| used().filter(|it| old.images.contains(it) && !new.images.contains(it)));
    let names = format_names(missing.cloned().collect::<BTreeSet<_>>().into_iter())?;
    let problem = Problem::of(Kind::SoftwareMissing, format!("the bundle of {version} lacks images of add-ons"));
    Some(problem.because(names).with_fix(fix!["create it with" => "muster fleet bundle create {version} -f FILE"]))
}

fn unsupported(what: String) -> Problem {
    Problem::of(Kind::VersionUnsupported, what)
}

fn unmanaged(what: impl Into<String>) -> Problem {
    Problem::of(Kind::NodeUnmanaged, what).with_fix(fix!["install the agent, and run" => "muster node adopt --all"])
}

fn versions(inputs: &Inputs<'_>, from: &str) -> Vec<Problem> {
    let (mut all, mut before) = (Vec::new(), from);
    let newest = inputs.control_planes().filter_map(version_of).max().map(|it| it.to_string()).unwrap_or_default();
    for (at, release) in inputs.request.releases.iter().enumerate().take(limits::RELEASES_MAX) {
        let version = release.version.as_str();
        let (Some(was), Some(is)) = (VersionNumbers::of(before), VersionNumbers::of(version)) else { continue };
        if is < was || Some(is) < VersionNumbers::of(&newest) || (is == was && at > 0) {
            let runs = if at == 0 { &newest } else { before };
            all.push(unsupported(format!("{version} is not newer than {runs}, and Kubernetes cannot be downgraded")));
        } else if is.minor > was.minor + 1 {
            let next = was.minor + 1;
            let what = format!("no minor version can be skipped between {before} and {version}");
            all.push(unsupported(what).with_fix(fix!["add --via v1.{next}.PATCH"]));
        }
        if is.minor > NEWEST_MINOR.max(was.minor) && !inputs.request.options.allow_unknown_version {
            let what = format!(
                "{version} is newer than 1.{NEWEST_MINOR}, the last Kubernetes version that this release of Muster knows"
            );
            all.push(unsupported(what).with_fix(fix!["upgrade Muster, or add --allow-unknown-version"]));
        }
        before = version;
    }
    all
}

fn machines(inputs: &Inputs<'_>) -> Vec<Problem> {
    let named = |predicate: &dyn Fn(&Node) -> bool| {
        format_names(inputs.nodes.iter().filter(|it| predicate(it)).map(|it| it.label()))
    };
    let mut all = Vec::new();
    if inputs.changes_control_plane() && inputs.control_planes().next().is_none() {
        all.push(unmanaged("no control plane is managed by Muster"));
    }
    let is_old = |node: &Node| {
        node.attached.is_some() && !MAINTENANCE_JOB_KINDS.iter().all(|kind| node.job_kinds.contains(*kind))
    };
    all.extend(
        named(&is_old).map(|names| {
            unsupported(format!("the agents of {names} are too old")).with_fix(fix!["install a newer one"])
        }),
    );
    let has_failed = |node: &Node| node.maintenance.failure.is_some() && inputs.cluster.maintenance.running().is_none();
    all.extend(named(&has_failed).map(|names| {
        let fix = fix!["run" => "muster node retry NAME"; "or" => "muster node uncordon NAME"];
        Problem::of(Kind::Conflict, format!("maintenance has failed on {names}")).with_fix(fix)
    }));
    for node in inputs.control_planes().filter(|node| inputs.updates(node).restarts_components()) {
        // Joins and other jobs finish on their own, and the upgrade waits for them.
        let violation = |rule| inputs.state.violation(rule, inputs.cluster, Some(node), inputs.now_ms);
        let unable = node.why_unable().map(|why| Blocker::Unable(node.label(), why));
        let why = match unable.or_else(|| [Rule::Exclusion, Rule::Quorum].into_iter().find_map(violation)) {
            Some(Blocker::Down(name, _))
                if inputs.control_planes().any(|it| inputs.repairs(it) && it.label() == name) =>
            {
                continue;
            }
            Some(Blocker::Down(name, why)) => {
                Problem::of(Kind::NodeUnavailable, format!("control plane {name} is down ({why})"))
                    .with_fix(fix!["repair or remove it"])
            }
            Some(Blocker::Unable(name, why)) if inputs.control_planes().count() == 1 => {
                Problem::of(Kind::NodeUnavailable, format!("control plane {name} cannot be updated"))
                    .because(why.to_string())
            }
            Some(_) | None => continue,
        };
        all.extend((!all.contains(&why)).then_some(why));
    }
    all
}

fn of_inspection(inputs: &Inputs<'_>, inspection: &Inspection) -> Vec<Problem> {
    let word = |name: &String| claim::word(name);
    let mut all = Vec::new();
    let foreign = format_names(inspection.control_planes.iter().filter(|name| !inputs.is_managed_node(name)).map(word));
    all.extend(foreign.map(|names| unmanaged("control planes without Muster's agent").because(names)));
    let not_ready =
        format_names(inspection.not_ready.iter().filter(|name| inspection.control_planes.contains(name)).map(word));
    let not_ready = not_ready.filter(|_| !inputs.request.releases.is_empty());
    all.extend(not_ready.map(|names| {
        Problem::of(Kind::NodeUnavailable, "kubeadm cannot upgrade while a control plane's Node is not Ready")
            .because(names)
    }));
    let Some(last) = inputs.request.releases.last() else {
        return all;
    };
    if let Some(EtcdVerdict::TooOld(why)) = inputs.etcd_verdict(&last.version) {
        all.push(unsupported(why));
    }
    let is_elsewhere = inputs.cluster.spec.has_external_etcd() && inspection.etcd.is_empty();
    let of_etcd = inspection.etcd_problem().filter(|_| !is_elsewhere);
    all.extend(of_etcd.map(|why| Problem::of(Kind::NodeUnavailable, why)));
    // Any worker can fail or be skipped at an intermediate version, so the last version counts.
    let version = &last.version;
    for kubelets in &inspection.kubelets {
        let minors = VersionNumbers::of(&kubelets.version).zip(VersionNumbers::of(version));
        if minors.is_some_and(|(own, new)| own.minor.saturating_add(KUBELET_SKEW) < new.minor) {
            let (own, names) =
                (word(&kubelets.version), format_names(kubelets.nodes.iter().map(word)).unwrap_or_default());
            let count = kubelets.count;
            let fix = fix!["first upgrade the kubelets of {count} node(s): {names}"];
            all.push(unsupported(format!("{version} does not support kubelets at {own}")).with_fix(fix));
        }
    }
    all
}
