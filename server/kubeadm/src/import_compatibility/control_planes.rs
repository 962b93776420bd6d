//! Checks whether a new control-plane node, configured from `kubeadm-config`, would have the same
//! settings as the existing control-plane nodes.

use std::collections::{BTreeMap, BTreeSet};

use ipnet::IpNet;
use muster_model::{KubeadmFields, claim::word};
use serde_json::Value;

use super::local_changes::{kubeadm_value, matches_pattern, pod_flags};
use super::{CompatibilityReport, Survey, UPLOAD_CONFIG_COMMAND};
use crate::{
    cluster_configuration::ClusterConfiguration,
    config::DEFAULT_CERTIFICATES_DIR,
    flags::{API_SERVER, CONTROLLER_MANAGER, Flags, needed_files},
    node_specific_flags::{host, is_local_host},
    subnets::parse,
    version::KubernetesVersion,
};

/// The advice shown when a component flag refers to a file that the user must copy to each new
/// control-plane node.
const COPY_FILE_HINT: &str = "copy its file to each new control plane";
/// The API server flag that configures encryption at rest. An API server without it can't read the
/// Secrets that other API servers have encrypted.
const ENCRYPTION: &str = "encryption-provider-config";
/// The maximum number of flag names listed in one message.
const NAMES_SHOWN: usize = 10;

pub(super) fn check_control_plane_compatibility(
    survey: &Survey,
    written: &ClusterConfiguration,
    fields: &KubeadmFields,
    verdict: &mut CompatibilityReport,
) {
    let directory = written.whole["certificatesDir"].as_str().unwrap_or_default().trim_end_matches('/');
    if !directory.is_empty() && directory != DEFAULT_CERTIFICATES_DIR {
        verdict.workers_only.push(format!(
            "its certificatesDir is {}, but Muster only writes control-plane keys to {DEFAULT_CERTIFICATES_DIR} \
             (docs/provisioning/kubespray.md)",
            word(directory)
        ));
    }
    if !survey.nodes.is_empty() && survey.control_planes.as_ref().is_some_and(Vec::is_empty) {
        verdict
            .workers_only
            .push("the cluster has no control-plane Nodes: its control plane runs elsewhere".to_owned());
    }
    versions(survey, written, verdict);
    subnets(survey, written, fields, verdict);
    flags(survey, fields, verdict);
}

fn versions(survey: &Survey, written: &ClusterConfiguration, verdict: &mut CompatibilityReport) {
    let (version, running) = (word(&written.kubernetes_version), word(&survey.version));
    let minor = |text: &str| KubernetesVersion::parse(text).ok().map(|version| version.minor());
    if survey.runs_other_release(&written.kubernetes_version) {
        verdict.workers_only.push(format!(
            "its API server runs {running}, but kubeadm-config says {version}, and a new control plane would get those images: run `kubeadm upgrade apply` on a control plane, or correct kubernetesVersion with {UPLOAD_CONFIG_COMMAND}"
        ));
        if minor(&version).zip(minor(&running)).is_some_and(|(written, running)| written + 1 < running) {
            verdict.notes.push(format!(
                "kubeadm {running} refuses a cluster whose kubeadm-config says {version}: workers can't join either"
            ));
        }
        return;
    }
    let repository = written.whole["imageRepository"].as_str().unwrap_or("registry.k8s.io");
    let image = format!("{repository}/kube-apiserver:{}", written.kubernetes_version.replace('+', "_"));
    let running = survey.api_servers.iter().filter_map(|pod| pod["spec"]["containers"][0]["image"].as_str());
    // A digest may follow the tag.
    if let Some(other) = running.filter_map(|image| image.split('@').next()).find(|other| *other != image) {
        let (other, image) = (word(other), word(&image));
        verdict.notes.push(format!("an API server runs {other}, and a new control plane would get {image}"));
    }
}

fn subnets(survey: &Survey, written: &ClusterConfiguration, fields: &KubeadmFields, verdict: &mut CompatibilityReport) {
    let of_flag = |program, name, field: &str| parse(Flags::for_component(fields, program).get(name).unwrap_or(field));
    let services = of_flag(API_SERVER, "service-cluster-ip-range", &written.networking.service_subnet);
    if let Some((subnet, address)) = services.first().zip(survey.api_service)
        && !subnet.contains(&address)
    {
        verdict.workers_only.push(format!(
            "the kubernetes Service has the address {address}, which is not in the service subnet {subnet} of \
             kubeadm-config: correct that with {UPLOAD_CONFIG_COMMAND}"
        ));
    }
    let pods = of_flag(CONTROLLER_MANAGER, "cluster-cidr", &written.networking.pod_subnet);
    if pods.is_empty() || Flags::for_component(fields, CONTROLLER_MANAGER).get("allocate-node-cidrs") == Some("false") {
        return;
    }
    let mut parts = survey.nodes.iter().filter_map(|node| node["spec"]["podCIDR"].as_str()?.parse::<IpNet>().ok());
    if let Some(part) = parts.find(|part| !pods.iter().any(|subnet| subnet.contains(part))) {
        verdict.workers_only.push(format!(
            "a Node has the Pod CIDR {part}, which is not in the Pod subnet of kubeadm-config: correct that with \
             {UPLOAD_CONFIG_COMMAND}"
        ));
    }
}

/// Returns the command-line flags of a Pod's first container, by name. If a flag is repeated, the
/// last value wins.
pub(super) fn flags_of(pod: &Value) -> BTreeMap<&str, &str> {
    pod_flags(pod).into_iter().collect()
}

/// Reports API server flags that were edited by hand in the static Pod manifests.
fn flags(survey: &Survey, fields: &KubeadmFields, verdict: &mut CompatibilityReport) {
    let written = Flags::for_component(fields, API_SERVER);
    let is_known =
        |name: &str| kubeadm_value(API_SERVER, name).is_some() || written.all.iter().any(|arg| arg.name == name);
    let running = survey.api_servers.iter().flat_map(|pod| flags_of(pod).into_keys());
    let mut manually_added: BTreeSet<&str> = running.filter(|name| !is_known(name)).collect();
    if manually_added.remove(ENCRYPTION) {
        verdict.workers_only.push(format!(
            "its API servers run with --{ENCRYPTION}, which kubeadm-config lacks, so a new one could not read the Secrets: {COPY_FILE_HINT}, and add flag and volume with {UPLOAD_CONFIG_COMMAND}"
        ));
    }
    let differs = |(name, value): &(&str, &str)| match written.get(name) {
        Some(own) => own != *value,
        None => kubeadm_value(API_SERVER, name).is_some_and(|pattern| !matches_pattern(pattern, value)),
    };
    if let Some((name, _)) = survey.api_servers.iter().flat_map(flags_of).find(differs) {
        verdict.notes.push(format!(
            "an API server runs with a different --{} than a new one would get from kubeadm-config: correct that \
             with {UPLOAD_CONFIG_COMMAND}",
            word(name)
        ));
    }
    if !manually_added.is_empty() {
        let names: Vec<String> = manually_added.into_iter().take(NAMES_SHOWN).map(word).collect();
        verdict.notes.push(format!(
            "its API servers run with flags that kubeadm-config lacks, and a new one would start without them: {}. Add them with {UPLOAD_CONFIG_COMMAND}; where a flag names a file, {COPY_FILE_HINT}",
            names.join(", ")
        ));
    }
}

/// Warns about what the user must set up on a new control-plane node before it joins: files named
/// by component flags, and any external etcd that is expected on localhost.
pub(super) fn report_prerequisites(fields: &KubeadmFields, verdict: &mut CompatibilityReport) {
    let is_of_pki = |file: &str| {
        ["/ca.crt", "/ca.key"].iter().any(|name| file.strip_suffix(name) == Some(DEFAULT_CERTIFICATES_DIR))
    };
    let files = needed_files(fields).into_iter().filter(|needed| !is_of_pki(&needed.file));
    let files: Vec<String> = files.map(|needed| word(&needed.file)).collect();
    if !files.is_empty() {
        verdict.notes.push(format!(
            "each new control plane must have {} before it joins: copy from an existing control plane",
            files.join(", ")
        ));
    }
    let endpoints = fields.cluster["etcd"]["external"]["endpoints"].as_array().into_iter().flatten();
    if endpoints.filter_map(Value::as_str).any(|url| is_local_host(host(url))) {
        let note = "kubeadm-config expects external etcd at a node-local address, but kubeadm starts no etcd on a new \
             control plane";
        verdict.notes.push(note.to_owned());
    }
}
