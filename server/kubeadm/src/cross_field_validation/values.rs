//! Validates component settings that kubeadm does not check, but that would make the component fail
//! or misbehave.

use muster_model::KubeadmFields;
use serde_json::Value;

use super::Findings;
use crate::{
    config::go_duration,
    flags::{API_SERVER, CONTROLLER_MANAGER, ETCD, Flags, KUBELETS, SCHEDULER, at},
};

const DRIVERS: &[&str] = &["systemd", "cgroupfs"];
const TLS_VERSIONS: &[&str] = &["VersionTLS12", "VersionTLS13", "VersionTLS10", "VersionTLS11"];
const PATH_TYPES: &[&str] =
    &["File", "FileOrCreate", "Directory", "DirectoryOrCreate", "Socket", "CharDevice", "BlockDevice"];

/// The kubelet and kube-proxy fields that accept a fixed set of values, each with those values. The
/// values are case-sensitive.
const ENUM_FIELDS: [(&str, &[&str]); 7] = [
    ("kubelet.cgroupDriver", DRIVERS),
    ("kubelet.cpuManagerPolicy", &["none", "static"]),
    ("kubelet.memoryManagerPolicy", &["None", "Static"]),
    ("kubelet.topologyManagerPolicy", &["none", "best-effort", "restricted", "single-numa-node"]),
    ("kubelet.hairpinMode", &["promiscuous-bridge", "hairpin-veth", "none"]),
    ("kubelet.tlsMinVersion", TLS_VERSIONS),
    ("proxy.mode", &["iptables", "ipvs", "nftables", "userspace"]),
];

/// Name suffixes of flags that take an integer.
const INTEGER_FLAG_SUFFIXES: [&str; 8] =
    ["-maxage", "-maxbackup", "-maxsize", "-bytes", "-inflight", "max-pods", "heartbeat-interval", "election-timeout"];
/// Name suffixes of API server, controller manager and scheduler flags that take a duration.
const DURATION_FLAG_SUFFIXES: [&str; 3] = ["-ttl", "-period", "-duration"];

/// The kubelet's eviction signals.
const SIGNALS: &[&str] = &[
    "memory.available",
    "allocatableMemory.available",
    "nodefs.available",
    "nodefs.inodesFree",
    "imagefs.available",
    "imagefs.inodesFree",
    "containerfs.available",
    "containerfs.inodesFree",
    "pid.available",
];

pub(super) fn check(fields: &KubeadmFields, found: &mut Findings) {
    for (name, tree) in fields.trees() {
        placeholders(name, tree, found);
    }
    for (path, words) in ENUM_FIELDS {
        one_of(path, at(fields, path).as_str(), words, found);
    }
    for program in [API_SERVER, CONTROLLER_MANAGER, SCHEDULER, ETCD, KUBELETS[0], KUBELETS[1]] {
        flags(program, &Flags::for_component(fields, program), found);
        for (number, volume) in at(fields, program)["extraVolumes"].as_array().into_iter().flatten().enumerate() {
            let path = format!("{program}.extraVolumes[{number}]");
            one_of(&format!("{path}.pathType"), volume["pathType"].as_str(), PATH_TYPES, found);
            if let Some(own) = volume["hostPath"].as_str().filter(|own| !own.starts_with('/')) {
                found.refuse(&format!("{path}.hostPath"), format!("is {own:?}: write an absolute path"));
            }
        }
        let mut ignored = at(fields, program)["ignorePreflightErrors"].as_array().into_iter().flatten();
        if ignored.any(|name| name.as_str().is_some_and(|name| name.contains(','))) {
            found.warn(&format!("{program}.ignorePreflightErrors"), "has a comma in an entry: use one entry per check");
        }
    }
    for field in ["evictionHard", "evictionSoft"] {
        for (signal, amount) in fields.kubelet[field].as_object().into_iter().flatten() {
            one_of(&format!("kubelet.{field}"), Some(signal), SIGNALS, found);
            if let Some(amount) = amount.as_str().filter(|amount| amount.ends_with(['B', 'b'])) {
                found.refuse(&format!("kubelet.{field}"), format!("has {amount:?}: write it like 500Mi, 1Gi or 10%"));
            }
        }
    }
}

fn one_of(path: &str, value: Option<&str>, words: &[&str], found: &mut Findings) {
    if let Some(value) = value.filter(|value| !value.is_empty() && !words.contains(value)) {
        found.refuse(path, format!("has {value:?}: write one of {}", words.join(", ")));
    }
}

fn flags(program: &str, flags: &Flags, found: &mut Findings) {
    for (name, value) in flags.all.iter().map(|arg| (arg.name.as_str(), arg.value.as_str())) {
        let ends = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
        let is_gate = |gate: &str| gate.trim().is_empty() || gate.contains('=');
        let has_durations = [API_SERVER, CONTROLLER_MANAGER, SCHEDULER].contains(&program);
        let expected = match name {
            _ if name.contains(['=', ' ']) => {
                found.refuse(&flags.path_of(name), "the flag name contains '=' or a space: move the rest to its value");
                continue;
            }
            "feature-gates" if !value.split(',').all(is_gate) => "it like One=true,Other=false",
            // etcd uses different names for TLS versions.
            "tls-min-version" if program != ETCD && !TLS_VERSIONS.contains(&value) => "VersionTLS12 or VersionTLS13",
            _ if ends(&INTEGER_FLAG_SUFFIXES) && value.parse::<i64>().is_err() => "a whole number, without a unit",
            _ if has_durations
                && ends(&DURATION_FLAG_SUFFIXES)
                && go_duration(value.trim_start_matches('-')).is_none() =>
            {
                "a duration such as 40s or 8760h; there is no unit for days or years"
            }
            _ => continue,
        };
        found.refuse(&flags.path_of(name), format!("is {value:?}: write {expected}"));
    }
}

/// Warns about unexpanded placeholders from a template, a shell script or a tutorial.
fn placeholders(path: &str, tree: &Value, found: &mut Findings) {
    match tree {
        Value::Object(map) => map.iter().for_each(|(key, it)| placeholders(&format!("{path}.{key}"), it, found)),
        Value::Array(list) => {
            list.iter().enumerate().for_each(|(at, it)| placeholders(&format!("{path}[{at}]"), it, found))
        }
        Value::String(text)
            if text.contains("{{") || text.contains("${") || (text.starts_with('<') && text.contains('>')) =>
        {
            found.warn(path, "looks like a placeholder, which Muster does not expand: write the actual value");
        }
        _ => {}
    }
}
