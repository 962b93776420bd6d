//! Plans the steps of a rollout that change the cluster's configuration, and finds the manual
//! changes (drift) that a rollout would discard.

use muster_model::claim;
use muster_model::configuration::{
    CONTROL_PLANE_FIELDS, Settings,
    difference::{Component, Difference, Kind, keep_lines},
    kubelet_overrides,
};
use muster_proto::{
    admin::v1::{Problem, problem::Kind as ProblemKind, rollout_plan::Step},
    fix,
};
use muster_state::{
    configuration::Parts,
    maintenance::{history::TimedStep, record::Stage},
    record::Node,
};

use super::{CONFIGURATION, Inputs, RolloutPlan, format_names, step};

/// The first minor version whose `kubeadm upgrade` can skip an add-on that exists.
const ADDON_PHASE_MINOR: u32 = 32;
/// The maximum number of manual configuration changes (drift) that a rollout plan lists.
const CHANGES_SHOWN: usize = 20;

/// Checks whether the desired value of the setting `field` differs from its value in any
/// configuration version that a node may be running.
fn changes<T: PartialEq + ?Sized>(inputs: &Inputs<'_>, field: impl Fn(&Settings) -> &T) -> bool {
    let configuration = &inputs.cluster.configuration;
    let desired = field(&configuration.desired().settings);
    configuration.generations().any(|it| it.started && field(&it.settings) != desired)
}

pub(super) fn changes_static_pods(inputs: &Inputs<'_>) -> bool {
    CONTROL_PLANE_FIELDS.iter().any(|name| changes(inputs, |settings| &settings.cluster[name]))
}

pub(super) fn changes_endpoint(inputs: &Inputs<'_>) -> bool {
    changes(inputs, |settings| &settings.endpoint)
}

/// Checks whether the rollout may give the API server of `node` another image, flag or file. Only its agent knows which
/// component a file or a patch is for.
fn may_change_api_server(inputs: &Inputs<'_>, node: &Node) -> bool {
    let has_drift =
        || node.local_changes().iter().any(|it| matches!(it.component, Component::ApiServer | Component::File));
    changes(inputs, |settings| &settings.cluster["apiServer"])
        || changes(inputs, |settings| &settings.cluster["imageRepository"])
        || changes(inputs, |settings| &settings.files)
        || changes(inputs, |settings| &settings.control_plane.patches)
        || changes_endpoint(inputs)
        || (inputs.request.options.overwrite_drift && has_drift())
}

/// Returns the number of passes that can restart API servers. A pass that only switches the
/// endpoint restarts none of them.
pub(super) fn restart_passes(inputs: &Inputs<'_>) -> usize {
    let generations = inputs.generations.iter().filter_map(|number| inputs.cluster.configuration.generation(*number));
    let mut passes: Vec<_> = generations.map(|it| (&it.settings.cluster, &it.settings.files)).collect();
    passes.dedup();
    passes.len()
}

pub(super) fn restarts_proxy(inputs: &Inputs<'_>) -> bool {
    let has_drift =
        || inputs.cluster.configuration.config_map_drift.iter().any(|it| it.component == Component::ProxyConfig);
    changes_endpoint(inputs)
        || changes(inputs, |settings| &settings.proxy)
        || (inputs.request.options.overwrite_drift && has_drift())
}

/// Returns the rollout steps that change the configuration.
pub(super) fn steps(inputs: &Inputs<'_>) -> Vec<Step> {
    if inputs.generations.is_empty() {
        return Vec::new();
    }
    let names = |is_affected: fn(Parts) -> bool| {
        format_names(inputs.nodes.iter().filter(|node| is_affected(inputs.configures(node))).map(|node| node.label()))
    };
    let estimate = |stage, is_affected: fn(Parts) -> bool| {
        inputs.estimator().step(TimedStep::Configuration(stage), |node| is_affected(inputs.configures(node)))
    };
    let once = |stage| inputs.estimator().batch(TimedStep::Configuration(stage));
    let (planes, kubelets) = (names(|it| it.control_plane), names(|it| it.kubelet));
    let restarts = estimate(Stage::ControlPlanes, |it| it.control_plane) + once(Stage::Settings);
    let mut steps = Vec::from_iter(names(|it| it.host).map(|names| {
        let text = format!("apply the host settings without drains, first to one node of each pool: {names}");
        (text, estimate(Stage::Hosts, |it| it.host))
    }));
    if planes.is_some() || kubelets.is_some() {
        let trial =
            inputs.trial_start(|node| inputs.configures(node).control_plane && may_change_api_server(inputs, node));
        let text = format!("check the change on the affected nodes{trial}; no downtime");
        steps.push((text, once(Stage::Check) + once(Stage::Prepare)));
    }
    if let Some(names) = &planes {
        if !inputs.request.options.no_snapshot {
            steps.push(("take an etcd snapshot".to_owned(), once(Stage::Snapshot)));
        }
        let endpoint = &inputs.cluster.configuration.desired().settings.endpoint;
        let host = muster_model::configuration::endpoint::host(endpoint);
        let first = changes_endpoint(inputs).then(|| format!("add {host} to the API server's certificate, and "));
        let first = first.unwrap_or_default();
        steps.push((format!("{first}restart the changed static Pods, one control plane at a time: {names}"), restarts));
    }
    if let Some(names) = names(|it| it.kubeconfigs) {
        let endpoint = &inputs.cluster.configuration.desired().settings.endpoint;
        let switch = inputs.estimator().step(TimedStep::KubeconfigSwitch, |node| inputs.configures(node).kubeconfigs);
        steps.extend([
            (format!("check from each node that {endpoint} leads to this cluster; no downtime"), once(Stage::Prepare)),
            (format!("switch kubeconfigs to {endpoint} and restart kubelets, without drains: {names}"), switch),
        ]);
    }
    if let Some(names) = kubelets {
        let is_moved = |node: &&&Node| inputs.configures(node).kubelet && inputs.cluster.destination_of(node).is_some();
        let moved = format_names(inputs.nodes.iter().filter(is_moved).map(|node| node.label()));
        let moved = moved.map(|names| format!("; move {names} to another pool")).unwrap_or_default();
        let limits = inputs.domain_limit();
        let text = format!(
            "drain nodes and restart their kubelets{limits}, within each pool's maxUnavailable: {names}{moved}"
        );
        steps.push((text, estimate(Stage::Kubelets, |it| it.kubelet)));
    }
    if restarts_proxy(inputs) {
        let text = "restart kube-proxy, one Pod at a time";
        steps.push((text.to_owned(), inputs.estimator().step(TimedStep::ProxyRestart, |_| true)));
    }
    let also = if changes_endpoint(inputs) { " and cluster-info" } else { "" };
    steps.push((format!("update kubeadm's ConfigMaps{also}"), once(Stage::Publish)));
    if restart_passes(inputs) > 1 {
        let text = "once every API server can read the new encryption key, restart them to encrypt with it";
        steps.push((text.to_owned(), restarts));
    }
    steps.into_iter().map(|(text, estimate)| step(CONFIGURATION, text, estimate)).collect()
}

/// Adds a warning to `plan` if the rollout would replace a configuration that is newer than Muster's
/// records. It is a blocker if the cluster file is as old as those records.
pub(super) fn check_nodes_ahead(inputs: &Inputs<'_>, plan: &mut RolloutPlan) {
    let Some(stored) = inputs.state.clusters.get(&inputs.cluster.id) else { return };
    let (known, desired) = (&stored.configuration, inputs.cluster.configuration.desired());
    let is_replaced =
        |node: &&Node| node.reported_generation() > known.desired().number && inputs.configures(node).any();
    let names = format_names(inputs.state.nodes_ahead(stored).filter(is_replaced).map(Node::label));
    // Without a new generation, the state machine refuses the rollout.
    let Some(names) = names.filter(|_| desired.number != known.desired().number) else { return };
    if known.generations().any(|it| it.settings == desired.settings) && !inputs.request.options.overwrite_drift {
        let what = format!(
            "this file is from the backup, which is older than the cluster, and would revert the configuration of {names}"
        );
        let fix = fix!["apply the current cluster file, or revert them with --overwrite-drift"];
        plan.blockers.push(Problem::of(ProblemKind::Reverted, what).with_fix(fix));
    } else {
        plan.warnings.push(Problem::of(ProblemKind::Reverted, format!(
            "the backup is older than the cluster, so the listed changes are incomplete: this file replaces the later \
             configuration of {names}"
        )));
    }
}

/// Adds a blocker to `plan` for each node whose kubelet would ignore a changed setting. The agents check again,
/// because only they can evaluate kubeadm patches.
pub(super) fn check_kubelet_overrides(inputs: &Inputs<'_>, plan: &mut RolloutPlan) {
    let Inputs { cluster, .. } = inputs;
    let conflicts = |node: &&Node| {
        let overrides = &node.preflight.as_ref().filter(|_| inputs.configures(node).kubelet)?.kubelet_overrides;
        let before = kubelet_fields(&cluster.configuration.published.settings, &cluster.pool_of(node)?.name);
        let after = kubelet_fields(&cluster.configuration.desired().settings, &cluster.target_pool(node)?.name);
        Some((node.label(), kubelet_overrides::conflicts(overrides, &before, &after)?))
    };
    let all = inputs.nodes.iter().filter_map(conflicts).collect();
    plan.blockers.extend(overridden("the kubelet would ignore its new settings", kubelet_overrides::FIX, all));
}

/// Adds a blocker to `plan` for each node on which a file would undo a new sysctl at the next boot.
pub(super) fn check_sysctl_overrides(inputs: &Inputs<'_>, plan: &mut RolloutPlan) {
    let conflict = |node: &&Node| {
        let overrides = Some(&node.preflight.as_ref()?.sysctl_overrides).filter(|it| !it.is_empty())?;
        let pool = inputs.cluster.target_pool(node).filter(|_| inputs.configures(node).host)?;
        let desired = inputs.cluster.configuration.desired().settings.for_host(&pool.name, &node.label(), &[]);
        // A key's parts are separated by dots or by slashes.
        let is_set = |key: &str| desired.sysctl_values().any(|(own, _)| own.replace('/', ".") == key.replace('/', "."));
        let (key, file) = overrides.iter().find(|(key, _)| is_set(key))?;
        Some((node.label(), format!("{file} overrides {key}")))
    };
    let all = inputs.nodes.iter().filter_map(conflict).collect();
    let fix = "remove the sysctl from that file, or leave it out of the cluster file";
    plan.blockers.extend(overridden("a sysctl would be lost at the next boot", fix, all));
}

/// Adds a warning to `plan` about the nodes whose containerd would ignore their registries. It is no blocker, because
/// only the agent's test pull shows what the running containerd reads.
pub(super) fn check_ignored_registries(inputs: &Inputs<'_>, plan: &mut RolloutPlan) {
    let would_ignore = |node: &&&Node| {
        let is_exposed =
            node.preflight.as_ref().is_some_and(|it| it.ignores_registries) && inputs.configures(node).host;
        inputs.cluster.target_pool(node).filter(|_| is_exposed).is_some_and(|pool| {
            let desired = inputs.cluster.configuration.desired().settings.for_host(&pool.name, &node.label(), &[]);
            !desired.registries.is_empty() && !desired.edit_runtime_config
        })
    };
    let Some(names) = format_names(inputs.nodes.iter().filter(would_ignore).map(|node| node.label())) else { return };
    let what = format!("containerd would ignore host.registries, and so stop the rollout, on {names}");
    let fix = fix!["set host.editRuntimeConfig: true, which makes it read /etc/containerd/certs.d"];
    plan.warnings.push(Problem::of(ProblemKind::SettingOverridden, what).with_fix(fix));
}

/// Returns a blocker for each of the first nodes, given with what overrides its settings, and one for the others.
fn overridden(what: &str, fix: &str, mut nodes: Vec<(String, String)>) -> Vec<Problem> {
    nodes.sort();
    let others = nodes.split_off(nodes.len().min(CHANGES_SHOWN));
    let problem =
        |names: &str| Problem::of(ProblemKind::SettingOverridden, format!("{what} on {names}")).with_fix(fix!["{fix}"]);
    let own = nodes.iter().map(|(name, source)| problem(name).because(claim::reported(source)));
    let rest =
        (!others.is_empty()).then(|| problem(&Vec::from_iter(others.into_iter().map(|(name, _)| name)).join(", ")));
    own.chain(rest).collect()
}

/// Returns the `KubeletConfiguration` fields that `settings` give the nodes of a pool.
fn kubelet_fields(settings: &Settings, pool: &str) -> serde_json::Value {
    let mut fields = settings.kubelet.clone();
    if let Some(of_pool) = settings.pools.get(pool) {
        json_patch::merge(&mut fields, of_pool);
    }
    fields
}

/// Adds a blocker to `plan` if the rollout would discard local changes, or a warning if the user
/// allows that. The agents check again, because only they can evaluate kubeadm patches.
pub(super) fn check_drift(inputs: &Inputs<'_>, plan: &mut RolloutPlan) {
    let desired = &inputs.cluster.configuration.desired().settings;
    let changes_patches = changes(inputs, |settings| &settings.files)
        || changes(inputs, |settings| &settings.control_plane.patches)
        || changes(inputs, |settings| &settings.worker.patches);
    let conversion = inputs.cluster.configuration.conversion.as_deref();
    let mut dropped: Vec<(&Node, &str, &Difference)> = Vec::new();
    for (node, place) in inputs.nodes.iter().filter_map(|node| Some((*node, node.placement()?))) {
        let has_patches = !desired.of_role(place.role).patches.is_empty();
        let is_dropped = |it: &&Difference| {
            if it.component == Component::Host {
                let host = desired.for_host(&place.pool, place.name.as_str(), &[]);
                let is_kept = |value: &String| {
                    host.sysctl_values().any(|own| it.name == format!("sysctl {}", own.0) && own.1 == *value)
                };
                return inputs.configures(node).host && !it.value.as_ref().is_none_or(is_kept);
            }
            // An upgrade does not write the managed files.
            let is_file = it.component == Component::File;
            let parts = if is_file { inputs.configures(node) } else { inputs.updates(node) };
            let is_rewritten =
                if inputs.expected.is_of_kubelet(node, it) { parts.kubelet } else { parts.control_plane };
            let may_be_kept = changes_patches && (has_patches || is_file);
            let is_replaced = conversion.is_some_and(|conversion| conversion.layout.replaces(it));
            is_rewritten && !may_be_kept && !is_replaced && !it.is_kept_by(desired, &place.pool)
        };
        dropped.extend(node.local_changes().iter().filter(is_dropped).map(|it| (node, place.pool.as_str(), it)));
    }
    check_addon_drift(inputs, plan);
    let edits = config_map_edits(inputs);
    if !edits.is_empty() {
        let list: Vec<String> = edits.iter().take(CHANGES_SHOWN).map(ToString::to_string).collect();
        plan.blockers
            .push(local_changes("the rollout would apply manual ConfigMap edits to the nodes", list.join("; ")));
    }
    if !inputs.request.options.overwrite_drift && (!edits.is_empty() || !dropped.is_empty()) {
        let of_nodes = dropped.iter().map(|(_, pool, it)| (*pool, *it));
        plan.keep = keep_lines(of_nodes.chain(edits.iter().map(|it| ("", *it))));
    }
    if dropped.is_empty() {
        return;
    }
    let mut lines: Vec<String> =
        dropped.iter().take(CHANGES_SHOWN).map(|(node, _, it)| format!("{}: {it}", node.label())).collect();
    lines.extend((dropped.len() > CHANGES_SHOWN).then(|| format!("and {} more", dropped.len() - CHANGES_SHOWN)));
    let list = lines.join("; ");
    if inputs.request.options.overwrite_drift {
        plan.warnings.push(Problem::of(
            ProblemKind::LocalChanges,
            format!("these local changes are discarded; each node keeps a copy of its previous files: {list}"),
        ));
    } else {
        plan.blockers.push(local_changes("the rollout would discard local changes", list));
    }
}

fn local_changes(what: &str, list: String) -> Problem {
    Problem::of(ProblemKind::LocalChanges, what)
        .because(list)
        .with_fix(fix!["add them to the cluster file and apply it, or discard them with --overwrite-drift"])
}

/// Adds a blocker to `plan` if an upgrade would discard changes to kube-proxy or CoreDNS, or a warning if
/// the user allows that or a kubeadm patch may keep them.
fn check_addon_drift(inputs: &Inputs<'_>, plan: &mut RolloutPlan) {
    let spec = &inputs.cluster.spec;
    let changes = inputs.inspection.iter().flat_map(|it| &it.addon_changes).filter(|_| inputs.last().is_some());
    for change in changes.filter(|change| !spec.excluded().contains(&change.addon)) {
        let (workload, fields) = (Difference::of_addon(change.addon, "").component, change.fields.join(", "));
        let skips_foreign = inputs
            .request
            .releases
            .iter()
            .all(|it| muster_model::release::minor(&it.version) >= Some(ADDON_PHASE_MINOR));
        let what = match &change.installer {
            Some(tool) if skips_foreign => {
                let what =
                    format!("the {workload} is not upgraded, because {tool} has installed it instead of kubeadm");
                plan.warnings.push(Problem::of(ProblemKind::ComponentReplaced, what));
                continue;
            }
            Some(tool) => {
                format!("before 1.{ADDON_PHASE_MINOR}, kubeadm replaces the {workload} that {tool} has installed")
            }
            None => format!("kubeadm replaces the {workload}, and discards the changes to {fields}"),
        };
        let problem = Problem::of(ProblemKind::LocalChanges, what);
        if inputs.request.options.overwrite_drift {
            plan.warnings.push(problem);
        } else if workload == Component::DnsDeployment
            && spec.files.iter().any(|it| it.path.contains("/corednsdeployment"))
        {
            plan.warnings.push(problem.with_fix(fix!["to keep them, put them into the corednsdeployment patch"]));
        } else {
            let fix =
                fix!["declare them in an add-on (docs/clusters/add-ons.md), or discard them with --overwrite-drift"];
            plan.blockers.push(problem.with_fix(fix));
        }
    }
}

/// Returns the manual edits of `kubeadm-config` and `kubelet-config` that the rollout would apply
/// to a node, because agents render their files from these ConfigMaps.
fn config_map_edits<'a>(inputs: &Inputs<'a>) -> Vec<&'a Difference> {
    let configuration = &inputs.cluster.configuration;
    let is_rendered = |component| {
        inputs.nodes.iter().map(|node| inputs.updates(node)).any(|parts| match component {
            Component::KubeadmConfig => parts.control_plane,
            Component::KubeletConfig => parts.kubelet,
            _ => false,
        })
    };
    let edits = configuration.config_map_drift.iter().filter(|_| !inputs.request.options.overwrite_drift);
    edits.filter(|it| is_rendered(it.component) && !it.is_kept_by(&configuration.desired().settings, "")).collect()
}

/// Returns a blocker for each feature gate that was added to `kubeadm-config` by hand and that
/// Kubernetes `version` has removed. The cluster file's own gates are validated with the rest of
/// the file.
pub(super) fn removed_gates(inputs: &Inputs<'_>, version: &str) -> Vec<Problem> {
    let Some(minor) = muster_model::release::minor(version) else { return Vec::new() };
    let drift =
        inputs.cluster.configuration.config_map_drift.iter().filter(|_| !inputs.request.options.overwrite_drift);
    let gates = drift.filter(|it| it.kind == Kind::Flag && it.name.ends_with("feature-gates"));
    let names =
        gates.filter_map(|it| it.value.as_deref()).flat_map(|list| list.split(',')).filter_map(|it| it.split_once('='));
    let blocker = |(name, _): (&str, &str)| {
        let why = muster_kubeadm::config::removed_gate_error(name.trim(), minor)?;
        Some(Problem::of(
            ProblemKind::SettingInvalid,
            format!("ConfigMap kubeadm-config sets the feature gate {}: {why}", muster_model::claim::word(name)),
        ))
    };
    names.filter_map(blocker).collect()
}
