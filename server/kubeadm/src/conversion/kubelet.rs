//! Moves the settings of the running kubelets into the cluster file.

use std::collections::BTreeMap;

use muster_model::{
    Role, claim,
    configuration::{LocalSettings, REGISTRATION_FLAGS, config_map::Flag},
    conversion::{KubeletLayout, PKI_DIRECTORY},
    document,
};
use serde_json::{Map, Value};

use super::{Converted, ReportedNode};

/// The top-level fields of a `KubeletConfiguration`.
type Fields = Map<String, Value>;

/// Gives the cluster the fields and flags that all kubelets with their own unit share, and each pool its other fields.
pub(super) fn copy_settings(converted: &mut Converted, nodes: &[ReportedNode<'_>]) {
    let kubelets: Vec<_> = nodes.iter().filter_map(|node| Some((node, node.layout.kubelet.as_deref()?))).collect();
    // Workers alone must not decide settings that the control planes get too.
    let control_plane = kubelets.iter().find(|(node, _)| node.role == Role::ControlPlane);
    let pools = fields_by_pool(&kubelets, &mut converted.obstacles);
    let mut shared = control_plane.and_then(|(node, _)| pools.get(node.pool)).cloned().unwrap_or_default();
    shared.retain(|name, value| pools.values().all(|fields| fields.get(name) == Some(&*value)));
    for pool in &mut converted.spec.pools {
        if let Some(mut own) = pools.get(pool.name.as_str()).cloned() {
            own.retain(|name, _| !shared.contains_key(name));
            pool.kubelet = own.into();
        }
    }
    let Some((_, first)) = control_plane else { return };
    let fields = &mut converted.spec.kubeadm;
    fields.kubelet = shared.into();

    let is_shared = |flag: &&Flag| {
        !REGISTRATION_FLAGS.contains(&flag.name.as_str()) && kubelets.iter().all(|(_, it)| it.flags.contains(flag))
    };
    let flags: Vec<Flag> = first.flags.iter().filter(is_shared).cloned().collect();
    // The import has added this flag for new workers, whose CA was not where `kubelet-config` named it.
    let client_ca = Flag { name: "client-ca-file".to_owned(), value: format!("{PKI_DIRECTORY}/ca.crt") };
    let mut local = LocalSettings::for_role(fields, Role::Worker);
    local.kubelet_flags.retain(|own| *own != client_ca && flags.iter().all(|flag| flag.name != own.name));
    local.kubelet_flags.extend(flags);
    local.write_to(&mut fields.join);
}

/// Returns the fields of each pool's kubelets. Adds an obstacle for a pool whose kubelets differ.
fn fields_by_pool<'a>(
    kubelets: &[(&ReportedNode<'a>, &KubeletLayout)],
    obstacles: &mut Vec<String>,
) -> BTreeMap<&'a str, Fields> {
    let mut pools: BTreeMap<&str, (&str, Fields)> = BTreeMap::new();
    let mut problems = BTreeMap::new();
    for (node, kubelet) in kubelets {
        let Some(fields) = parse(&kubelet.configuration) else {
            let problem = format!("{} reports an invalid kubelet configuration: check its --config file", node.name);
            problems.entry(node.pool).or_insert(problem);
            continue;
        };
        let (other, expected) = &*pools.entry(node.pool).or_insert_with(|| (node.name, fields.clone()));
        if let Some(name) = expected.keys().chain(fields.keys()).find(|name| expected.get(*name) != fields.get(*name)) {
            problems.entry(node.pool).or_insert(format!(
                "the kubelets of {other} and {} in pool {} differ in {}: give them the same value, or adopt them into \
                 different pools",
                node.name,
                node.pool,
                claim::word(name)
            ));
        }
    }
    obstacles.extend(problems.into_values());
    pools.into_iter().map(|(pool, (_, fields))| (pool, fields)).collect()
}

/// Parses a reported configuration, and drops the fields without a value.
fn parse(json: &str) -> Option<Fields> {
    let value: Value = serde_json::from_str(json).ok()?;
    let document = document::Document::new("kubelet", value, document::Limits::FREE_FORM).ok()?;
    let Value::Object(mut fields) = document.into_value() else { return None };
    fields.retain(|_, value| !value.is_null());
    Some(fields)
}
