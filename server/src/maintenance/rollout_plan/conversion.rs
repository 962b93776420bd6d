//! Plans the steps of a conversion to kubeadm's layout, and finds what it cannot convert.

use muster_model::{JobKind, configuration::endpoint::host};
use muster_proto::{
    admin::v1::{Problem, problem::Kind, rollout_plan::Step},
    fix,
};
use muster_state::{
    maintenance::{history::TimedStep, record::Stage},
    record::Node,
};

use super::{Inputs, RolloutPlan, count, format_names, step};

/// What a step of a conversion has in place of a version.
const CONVERSION: &str = "convert";

/// Returns the steps of the cluster's unfinished conversion, or `None` if it has none.
pub(super) fn steps(inputs: &Inputs<'_>) -> Option<Vec<Step>> {
    let configuration = &inputs.cluster.configuration;
    let (conversion, desired) = (configuration.conversion.as_ref()?, configuration.desired());
    let estimate = |stage| inputs.estimator().step(TimedStep::Conversion(stage), |_| true);
    let planes = format_names(inputs.control_planes().map(Node::label)).unwrap_or_default();
    let nodes = format_names(inputs.nodes.iter().map(|node| node.label())).unwrap_or_default();
    let endpoint = &desired.settings.endpoint;

    let mut steps = vec![
        ("check the conversion on each node, and pull its images; no downtime".to_owned(), estimate(Stage::Prepare)),
        ("take an etcd snapshot".to_owned(), estimate(Stage::Snapshot)),
    ];
    steps.extend(conversion.layout.etcd.iter().map(|etcd| {
        let text =
            format!("replace each etcd service with a static Pod of etcd {}, one at a time: {planes}", etcd.version);
        (text, estimate(Stage::Etcd))
    }));
    let certified = configuration.is_changing_endpoint().then(|| format!(" and a certificate for {}", host(endpoint)));
    let certified = certified.unwrap_or_default();
    steps.extend([
        (
            format!("restart the control planes with kubeadm's paths{certified}, one at a time: {planes}"),
            estimate(Stage::ControlPlanes),
        ),
        (
            format!("switch to kubeadm's PKI directory and kubelet unit without drains, first on one node of each pool: {nodes}"),
            estimate(Stage::Kubelets),
        ),
        ("update kubeadm's ConfigMaps".to_owned(), estimate(Stage::Publish)),
    ]);
    if desired.number != conversion.generation {
        let switch = inputs.estimator().step(TimedStep::KubeconfigSwitch, |node| inputs.configures(node).kubeconfigs);
        steps.extend([
            (format!("switch kubeconfigs to {endpoint} and restart kubelets, without drains"), switch),
            (
                format!("switch kube-proxy to {endpoint}, one Pod at a time"),
                inputs.estimator().step(TimedStep::ProxyRestart, |_| true),
            ),
        ]);
    }
    Some(steps.into_iter().map(|(text, estimate)| step(CONVERSION, text, estimate)).collect())
}

/// Adds the blockers and warnings of the cluster's unfinished conversion to `plan`, if it has one.
pub(super) fn check(inputs: &Inputs<'_>, plan: &mut RolloutPlan) {
    if inputs.cluster.configuration.conversion.is_none() {
        return;
    }
    // The conversion is the fix for this check.
    plan.warnings.retain(|warning| warning.check.as_deref() != Some("KubeletOverridden"));
    let named = |is_listed: fn(&Node) -> bool| {
        format_names(inputs.nodes.iter().filter(|node| is_listed(node)).map(|node| node.label()))
    };
    plan.blockers.extend(named(|node| node.attached.is_none()).map(|names| {
        Problem::of(Kind::NodeUnavailable, format!("the agents of {names} are disconnected"))
            .with_fix(fix!["reconnect them, or remove the nodes"])
    }));
    let is_old = |node: &Node| node.attached.is_some() && !node.job_kinds.contains(JobKind::ConvertKubelet);
    plan.blockers.extend(named(is_old).map(|names| {
        Problem::of(Kind::VersionUnsupported, format!("the agents of {names} are too old"))
            .with_fix(fix!["install a newer one"])
    }));
    let kubelets = inputs.inspection.iter().flat_map(|inspection| &inspection.kubelets);
    let unmanaged = kubelets.map(|it| it.count).fold(0, u32::saturating_add).saturating_sub(count(inputs.nodes.len()));
    plan.warnings.extend((unmanaged > 0).then(|| {
        Problem::of(Kind::NodeUnmanaged, format!("{unmanaged} Node(s) without Muster's agent keep their layout"))
            .with_fix(fix!["install the agent, and first run" => "muster node adopt --all"])
    }));
    let has_own_unit = |node: &Node| node.preflight.as_ref().is_some_and(|report| report.layout.kubelet.is_some());
    let changes = |node: &&&Node| !has_own_unit(node) && inputs.expected.outdated(node, false).kubelet;
    let changed = format_names(inputs.nodes.iter().filter(changes).map(|node| node.label()));
    plan.warnings.extend(changed.map(|names| {
        let what = format!("{names} already had kubeadm's unit, and get the kubelet settings of the other nodes");
        Problem::of(Kind::SettingOverridden, what)
    }));
}
