//! Describes the etcd services of the control planes as kubeadm's local etcd.

use muster_model::{
    Role, claim,
    conversion::{EtcdLayout, EtcdPod},
    release::VersionNumbers,
};
use serde_json::{Value, json};

use super::{Converted, Options, ReportedNode};
use crate::{
    flags::{API_SERVER, Flags},
    node_specific_flags::{host, is_local_host},
};

/// kubeadm's default for `etcd.local.dataDir`.
const DEFAULT_DATA_DIRECTORY: &str = "/var/lib/etcd";
/// What Muster does and does not do for an etcd that stays external.
const WHILE_EXTERNAL: &str = "Muster takes its snapshots and reports its health, and upgrades and configures the nodes. \
    It cannot restore or upgrade this etcd or change its members, and a new control plane needs etcd's client files";

/// Replaces `etcd.external` with the members' settings, if the control planes run all members as services.
pub(super) fn copy_settings(converted: &mut Converted, nodes: &[ReportedNode<'_>], options: Options<'_>) {
    if !converted.spec.has_external_etcd() {
        return;
    }
    let control_planes: Vec<&ReportedNode<'_>> = nodes.iter().filter(|node| node.role == Role::ControlPlane).collect();
    if let Some(why) = why_external(converted, &control_planes, options.etcd_members) {
        return converted.omissions.push(format!("etcd stays external, because {why}. {WHILE_EXTERNAL}"));
    }
    let members: Vec<_> = control_planes.iter().filter_map(|it| Some((it.name, it.layout.etcd.as_deref()?))).collect();
    let Some((name, first)) = members.first() else { return };
    if let Some((other, what)) = members.iter().find_map(|(other, it)| Some((other, difference(first, it)?))) {
        let problem = format!("the etcd members on {name} and {other} differ in {what}: give them the same value");
        return converted.obstacles.push(problem);
    }
    match local_etcd(first, options.etcd_image) {
        Ok((local, pod)) => {
            converted.spec.kubeadm.cluster["etcd"] = json!({ "local": local });
            converted.layout.etcd = Some(pod);
        }
        Err(problem) => converted.obstacles.push(problem),
    }
}

/// Returns why etcd cannot become the control planes' static Pods, if there is a reason.
fn why_external(converted: &Converted, control_planes: &[&ReportedNode<'_>], members: usize) -> Option<String> {
    let fields = &converted.spec.kubeadm;
    let urls = fields.cluster["etcd"]["external"]["endpoints"].as_array().into_iter().flatten();
    let is_elsewhere = |host: &&str| {
        let has_host = |node: &&ReportedNode<'_>| node.is_at(host) || node.addresses.iter().any(|own| own == *host);
        !is_local_host(host) && !control_planes.iter().any(has_host)
    };
    if let Some(host) = urls.filter_map(Value::as_str).map(host).find(is_elsewhere) {
        Some(format!("it has machines of its own, such as {}", claim::word(host)))
    } else if members > control_planes.len() {
        Some(format!("it has machines of its own: {members} members for {} control planes", control_planes.len()))
    } else if let Some(node) = control_planes.iter().find(|node| node.layout.etcd.is_none()) {
        Some(format!("no etcd service runs on {}", node.name))
    } else {
        let has_overrides = Flags::for_component(fields, API_SERVER).get("etcd-servers-overrides").is_some();
        has_overrides.then(|| "the API servers also use a second etcd (etcd-servers-overrides)".to_owned())
    }
}

/// Names a setting in which 2 members differ, although kubeadm gives all members the same.
fn difference(one: &EtcdLayout, other: &EtcdLayout) -> Option<String> {
    let mut flags = one.flags.iter().chain(&other.flags);
    if one.version != other.version {
        Some("their version".to_owned())
    } else if one.data_directory != other.data_directory {
        Some("their data directory".to_owned())
    } else {
        let flag = flags.find(|flag| !one.flags.contains(flag) || !other.flags.contains(flag))?;
        Some(format!("--{}", claim::word(&flag.name)))
    }
}

/// Returns `etcd.local` and the static Pod for a member.
///
/// The cluster file names an image only if the user has, because a tag there keeps upgrades from changing etcd.
fn local_etcd(member: &EtcdLayout, image: &str) -> Result<(Value, EtcdPod), String> {
    let (version, mut local) = (claim::word(&member.version), json!({ "extraArgs": member.flags }));
    let numbers = VersionNumbers::of(&version).ok_or_else(|| format!("etcd reports the invalid version {version}"))?;
    let mut tag = format!("{version}-0");
    if !image.is_empty() {
        let parts = image.rsplit_once("/etcd:").filter(|(_, own)| VersionNumbers::of(own) == Some(numbers));
        let (repository, own) = parts.ok_or_else(|| {
            format!("--etcd-image must have etcd's running version, as in quay.io/coreos/etcd:v{version}")
        })?;
        local["imageRepository"] = repository.into();
        local["imageTag"] = own.into();
        own.clone_into(&mut tag);
    }
    if member.data_directory != DEFAULT_DATA_DIRECTORY {
        local["dataDir"] = member.data_directory.as_str().into();
    }
    Ok((local, EtcdPod { version, tag, data_directory: member.data_directory.clone() }))
}
