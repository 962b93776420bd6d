//! Validates the flags of control-plane components. Detects conflicting flags, flags that name an
//! unmounted file, and flags that the Kubernetes version no longer supports.

use std::path::Path;

use muster_model::{
    ClusterSpec, KubeadmFields,
    configuration::difference::Component,
    enums::SoftwareSource,
    names::check_label,
    release::versions::{MinorVersion, Series, containerd_refusal},
};
use serde_json::Value;

use super::{Findings, Severity};
use crate::{
    config::{DEFAULT_CERTIFICATES_DIR, api_port, go_duration},
    flags::{API_SERVER, CONTROLLER_MANAGER, ETCD, Flags, KUBELETS, NeededFile, SCHEDULER, at, needed_files},
    version::KubernetesVersion,
};

/// The settings that take flags, each with its component.
const COMPONENTS: [(&str, Component); 5] = [
    (API_SERVER, Component::ApiServer),
    (CONTROLLER_MANAGER, Component::ControllerManager),
    (SCHEDULER, Component::Scheduler),
    (KUBELETS[0], Component::Kubelet),
    (KUBELETS[1], Component::Kubelet),
];

/// The first etcd without `experimental-` flags.
const NO_EXPERIMENTAL_FLAGS: Series = Series(3, 7);

/// The containerd of Debian 13, which `software: packages` installs there.
const DEBIAN_CONTAINERD: Series = Series(1, 7);

/// The first Kubernetes minor version without in-tree cloud providers.
const NO_CLOUD_PROVIDERS: u32 = 31;

/// The default port of the kubelet API.
const KUBELET_PORT: u16 = 10250;

/// The directories that kubeadm mounts into the API server and the controller manager.
const MOUNTED: [&str; 6] = [
    DEFAULT_CERTIFICATES_DIR,
    "/etc/ssl/certs",
    "/etc/pki",
    "/etc/ca-certificates",
    "/usr/share/ca-certificates",
    "/usr/local/share/ca-certificates",
];

pub(super) fn check(spec: &ClusterSpec, found: &mut Findings) {
    let fields = &spec.kubeadm;
    if let Ok(version) = KubernetesVersion::parse(&spec.kubernetes.version) {
        check_removed_features(fields, version.minor(), found);
        check_etcd_version(fields, version.minor(), found);
        check_containerd_packages(spec, found);
        if version.has_vendor_suffix() && fields.cluster["imageRepository"].is_null() {
            let problem = "has a suffix, which kubeadm adds to image tags, but registry.k8s.io has no such images: set the \
                 vendor's registry in kubeadm.cluster.imageRepository";
            found.add(Severity::Warning, "kubernetes.version", problem);
        }
    }
    api_server(fields, found);
    check_runtime_effects(fields, found);
    check_replaced_defaults(fields, found);
    volumes(fields, found);
    etcd(fields, found);
    for flags in [CONTROLLER_MANAGER, SCHEDULER].map(|program| Flags::for_component(fields, program)) {
        let seconds =
            |name, default_value| flags.get(name).and_then(go_duration).map_or(default_value, |it| it.as_secs_f64());
        let (lease, renew) = ("leader-elect-lease-duration", "leader-elect-renew-deadline");
        if flags.get("leader-elect") != Some("false") && seconds(lease, 15.0) <= seconds(renew, 10.0) {
            found.refuse(&flags.path, format!("{lease} (default 15s) must be longer than {renew} (default 10s)"));
        }
    }
}

fn check_removed_features(fields: &KubeadmFields, minor: u32, found: &mut Findings) {
    for (program, component) in COMPONENTS {
        let flags = Flags::for_component(fields, program);
        for arg in &flags.all {
            if let Some(since) = MinorVersion::first_with(minor, |changes| changes.removes_flag(component, &arg.name)) {
                let problem = format!("Kubernetes 1.{since} and later do not start with this flag: leave it out");
                found.refuse(&flags.path_of(&arg.name), problem);
            }
        }
    }
    let flags = Flags::for_component(fields, API_SERVER);
    let enabled = "enable-admission-plugins";
    for plugin in items(&flags, enabled) {
        if let Some(since) = MinorVersion::first_with(minor, |it| it.removed_admission_plugins.contains(&plugin)) {
            found
                .refuse(&flags.path_of(enabled), format!("{plugin} was removed in Kubernetes 1.{since}: leave it out"));
        }
    }
    for flags in [CONTROLLER_MANAGER, KUBELETS[0], KUBELETS[1]].map(|program| Flags::for_component(fields, program)) {
        if minor >= NO_CLOUD_PROVIDERS && flags.get("cloud-provider").is_some_and(|name| name != "external") {
            let problem =
                format!("must be external: Kubernetes has no in-tree cloud providers since 1.{NO_CLOUD_PROVIDERS}");
            found.refuse(&flags.path_of("cloud-provider"), problem);
        }
    }
}

/// Checks the etcd that will run: the pinned one, or else kubeadm's.
fn check_etcd_version(fields: &KubeadmFields, minor: u32, found: &mut Findings) {
    let Some(row) = MinorVersion::applying_to(minor) else { return };
    let pinned = at(fields, ETCD)["imageTag"].as_str().filter(|tag| !tag.is_empty());
    let Some(etcd) = pinned.map_or(Some(row.etcd.installs), Series::of) else { return };
    if let Some(oldest) = row.oldest_etcd.filter(|oldest| etcd < *oldest) {
        let problem = format!("pins etcd {etcd}, but Kubernetes 1.{minor} needs {oldest} or later: leave it out");
        found.refuse(&format!("{ETCD}.imageTag"), problem);
    }
    if etcd >= NO_EXPERIMENTAL_FLAGS {
        let flags = Flags::for_component(fields, ETCD);
        for arg in flags.all.iter().filter(|arg| arg.name.starts_with("experimental-")) {
            let problem =
                format!("etcd {etcd} has no experimental flags: use the flag without the prefix, or its feature gate");
            found.refuse(&flags.path_of(&arg.name), problem);
        }
    }
}

/// Warns about pools whose distribution may have no containerd that the kubelet accepts. Only a
/// machine can tell, and its agent then installs nothing.
fn check_containerd_packages(spec: &ClusterSpec, found: &mut Findings) {
    let Some(refusal) = containerd_refusal(&spec.kubernetes.version, DEBIAN_CONTAINERD) else { return };
    for (index, pool) in spec.pools.iter().enumerate() {
        if pool.install.software == Some(SoftwareSource::Packages) {
            let problem = format!(
                "{refusal}, and Debian 13 has {DEBIAN_CONTAINERD}: write bundle, unless the machines' repositories have \
                 a newer one"
            );
            found.add(Severity::Warning, &format!("pools[{index}].install.software"), problem);
        }
    }
}

/// Returns the entries of a flag whose value is a comma-separated list.
fn items<'a>(flags: &'a Flags, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    flags.get(name).into_iter().flat_map(|list| list.split(',')).map(str::trim)
}

fn api_server(fields: &KubeadmFields, found: &mut Findings) {
    let flags = Flags::for_component(fields, API_SERVER);
    let has = |name| flags.get(name).is_some();
    let has_any = |start: &str| flags.all.iter().any(|arg| arg.name.starts_with(start) && !arg.value.is_empty());
    let mut refuse = |is_wrong: bool, name: &str, problem: &str| {
        if is_wrong {
            found.refuse(&flags.path_of(name), problem);
        }
    };
    let port = api_port(fields);
    refuse(
        flags.get("secure-port").is_some_and(|own| own != port.to_string()),
        "secure-port",
        &format!("kubeadm looks for the API server at port {port}: write the port as init.localAPIEndpoint.bindPort"),
    );
    for name in ["oidc-issuer-url", "oidc-client-id"] {
        refuse(has_any("oidc-") && !has(name), name, "is required when other oidc flags are set");
    }
    let is_plain = flags.get("oidc-issuer-url").is_some_and(|url| url.starts_with("http://"));
    refuse(is_plain, "oidc-issuer-url", "must begin with https://");
    refuse(
        has("authentication-config") && has_any("oidc-"),
        "authentication-config",
        "can't be combined with the oidc flags",
    );
    refuse(
        has("authorization-config") && (has("authorization-mode") || has_any("authorization-webhook-")),
        "authorization-config",
        "can't be combined with authorization-mode or the authorization-webhook flags",
    );
    refuse(
        items(&flags, "authorization-mode").any(|mode| mode == "Webhook") && !has("authorization-webhook-config-file"),
        "authorization-mode",
        "Webhook needs authorization-webhook-config-file",
    );
    let enabled = flags.get("enable-admission-plugins").unwrap_or("NodeRestriction");
    refuse(
        items(&flags, "disable-admission-plugins").any(|off| enabled.split(',').any(|on| on.trim() == off)),
        "disable-admission-plugins",
        "names a plugin that is in enable-admission-plugins too (whose default is NodeRestriction)",
    );
    let ports = flags.get("service-node-port-range").and_then(|range| range.split_once('-'));
    let ports = ports.and_then(|(first, last)| first.parse::<u32>().ok().zip(last.parse::<u32>().ok()));
    refuse(
        ports.is_some_and(|(first, last)| first > last || last > u32::from(u16::MAX)),
        "service-node-port-range",
        "must go from a lower port to a higher one, at most 65535",
    );
    let is_off = |name| flags.get(name) == Some("false");
    refuse(
        is_off("enable-bootstrap-token-auth"),
        "enable-bootstrap-token-auth",
        "must not be false: machines join with bootstrap tokens",
    );
    if is_off("anonymous-auth") {
        let problem = "is false, so kubeadm's API server probes and token discovery fail: they use no credentials";
        found.warn(&flags.path_of("anonymous-auth"), problem);
    }
}

/// Warns about API server flags that omit kubeadm's default value, which they replace.
fn check_replaced_defaults(fields: &KubeadmFields, found: &mut Findings) {
    let flags = Flags::for_component(fields, API_SERVER);
    let values = |name: &str| -> Vec<&str> {
        let repeated = flags.all.iter().filter(|arg| arg.name == name);
        repeated.flat_map(|arg| arg.value.split(',')).map(str::trim).collect()
    };
    let (name, restriction) = ("enable-admission-plugins", "NodeRestriction");
    let (enabled, disabled) = (values(name), values("disable-admission-plugins"));
    if !enabled.is_empty() && !enabled.contains(&restriction) && !disabled.contains(&restriction) {
        let problem = "replaces kubeadm's default, so a kubelet could modify other Nodes and their Pods: add \
                       NodeRestriction to the list";
        found.warn(&flags.path_of(name), problem);
    }
    let name = "service-account-key-file";
    let (keys, prefix) = (values(name), format!("{DEFAULT_CERTIFICATES_DIR}/sa."));
    if !keys.is_empty() && !keys.iter().any(|key| key.starts_with(&prefix)) {
        let problem = format!(
            "replaces kubeadm's default, so ServiceAccount tokens signed with {prefix}key are rejected unless this \
             file contains its public key: repeat the flag with {prefix}pub"
        );
        found.warn(&flags.path_of(name), problem);
    }
}

/// Warns about API server flags that allow startup but cause failures later.
fn check_runtime_effects(fields: &KubeadmFields, found: &mut Findings) {
    let flags = Flags::for_component(fields, API_SERVER);
    let mut warn = |name: &str, is_wrong: &dyn Fn(&str) -> bool, problem: &str| {
        if let Some(value) = flags.get(name).filter(|value| is_wrong(value)) {
            found.warn(&flags.path_of(name), format!("is {value}, {problem}"));
        }
    };
    warn(
        "authorization-mode",
        &|modes| !modes.contains("Node") && !modes.contains("AlwaysAllow"),
        "so kubelets have no permissions: write Node,RBAC",
    );
    warn(
        "bind-address",
        &|address| ["127.0.0.1", "::1"].contains(&address),
        "so no other machine reaches the API server: leave it out",
    );
    warn(
        "kubelet-certificate-authority",
        &|_| fields.kubelet["serverTLSBootstrap"] != true && fields.kubelet["tlsCertFile"].is_null(),
        "and kubelets sign their own certificates, so `kubectl logs` fails: set kubelet.serverTLSBootstrap to true",
    );
    let holds_own_port = |range: &str| {
        let ends =
            range.split_once('-').and_then(|(first, last)| first.parse::<u16>().ok().zip(last.parse::<u16>().ok()));
        ends.is_some_and(|(first, last)| {
            [api_port(fields), KUBELET_PORT].iter().any(|port| (first..=last).contains(port))
        })
    };
    warn(
        "service-node-port-range",
        &holds_own_port,
        "so a Service can take the port of the API server or the kubelet: exclude those ports",
    );
    let volumes = at(fields, API_SERVER)["extraVolumes"].as_array().into_iter().flatten();
    let is_written = |file: &str| {
        let holds = |volume: &&Value| {
            volume["mountPath"].as_str().is_some_and(|directory| Path::new(file).starts_with(directory))
        };
        file == "-"
            || file.starts_with("/dev/")
            || volumes.clone().filter(holds).any(|volume| volume["readOnly"] != true)
    };
    warn(
        "audit-log-path",
        &|file| !is_written(file) && fields.init["patches"].is_null(),
        "which is not in a writable volume: add its directory to extraVolumes, without readOnly",
    );
}

/// Checks volume names, and that each file named by a flag is mounted into its component's
/// container.
fn volumes(fields: &KubeadmFields, found: &mut Findings) {
    let of = |program: &str| at(fields, program)["extraVolumes"].as_array().into_iter().flatten();
    for program in [API_SERVER, CONTROLLER_MANAGER, SCHEDULER] {
        for (number, volume) in of(program).enumerate() {
            if let Err(problem) = check_label(volume["name"].as_str().unwrap_or_default()) {
                found.refuse(&format!("{program}.extraVolumes[{number}].name"), problem);
            }
        }
    }
    // A patch can add any volume.
    if !fields.init["patches"].is_null() || !fields.join["patches"].is_null() {
        return;
    }
    let of_etcd = ["caFile", "certFile"].map(|name| fields.cluster["etcd"]["external"][name].as_str());
    for NeededFile { program, flag, file } in needed_files(fields) {
        let mut directories: Vec<&Path> =
            of(program).filter_map(|it| it["mountPath"].as_str()).map(Path::new).collect();
        if program != SCHEDULER {
            directories.extend(MOUNTED.map(Path::new));
        }
        if program == API_SERVER {
            directories.extend(of_etcd.iter().filter_map(|file| Path::new((*file)?).parent()));
        }
        if !directories.iter().any(|directory| Path::new(&file).starts_with(directory)) {
            let problem =
                format!("{file} is not mounted into the component's container: add it to {program}.extraVolumes");
            found.refuse(&flag, problem);
        }
    }
}

fn etcd(fields: &KubeadmFields, found: &mut Findings) {
    let flags = Flags::for_component(fields, ETCD);
    let ms = |name, default_value: u64| flags.get(name).and_then(|value| value.parse().ok()).unwrap_or(default_value);
    let election = ms("election-timeout", 1000);
    if election / 5 < ms("heartbeat-interval", 100) || election > 50_000 {
        let problem = "election-timeout (default 1000 ms) must be at least five times heartbeat-interval (default 100 \
            ms), and at most 50000 ms";
        found.refuse(&flags.path, problem);
    }
    if at(fields, ETCD)["dataDir"]
        .as_str()
        .is_some_and(|directory| !directory.is_empty() && !directory.starts_with('/'))
    {
        found.refuse("cluster.etcd.local.dataDir", "must be an absolute path");
    }
    let endpoints = fields.cluster["etcd"]["external"]["endpoints"].as_array().into_iter().flatten();
    for url in endpoints.filter_map(Value::as_str) {
        let path = "cluster.etcd.external.endpoints";
        if !url.contains("://") || url.contains(',') {
            return found.refuse(path, "must be URLs, one in each entry, such as https://192.0.2.31:2379");
        } else if url.trim_end_matches('/').ends_with(":2380") {
            return found.warn(path, format!("{url} uses etcd's peer port: the client port is 2379"));
        }
    }
}
