//! Finds what takes precedence over the kubelet's `config.yaml`, in the running kubelet and at its next start.
//!
//! The kubelet reads `--config`, then the `.conf` files of `--config-dir`, and then its flags
//! (Kubernetes, "Set Kubelet Parameters Via A Configuration File").

use muster_model::configuration::kubelet_overrides::{Overrides, WHOLE};
use serde_json::Value;

use super::manifest;
use crate::host::content::read_text;
use crate::host::{EntryKind, Host};
use crate::jobs::kubeadm::change_detection::{FLAG_FILES, KUBELET_CONFIG, KUBELET_FLAGS, flag_values};

/// The flags whose field is not their name in camel case, each with that field as a JSON pointer
/// (kubelet `AddKubeletConfigFlags` in cmd/kubelet/app/options/options.go).
const IRREGULAR_FLAGS: &[(&str, &str)] = &[
    ("anonymous-auth", "/authentication/anonymous/enabled"),
    ("authentication-token-webhook", "/authentication/webhook/enabled"),
    ("authentication-token-webhook-cache-ttl", "/authentication/webhook/cacheTTL"),
    ("authorization-mode", "/authorization/mode"),
    ("authorization-webhook-cache-authorized-ttl", "/authorization/webhook/cacheAuthorizedTTL"),
    ("authorization-webhook-cache-unauthorized-ttl", "/authorization/webhook/cacheUnauthorizedTTL"),
    ("cgroups-per-qos", "/cgroupsPerQOS"),
    ("client-ca-file", "/authentication/x509/clientCAFile"),
    ("cluster-dns", "/clusterDNS"),
    ("contention-profiling", "/enableContentionProfiling"),
    ("cpu-cfs-quota", "/cpuCFSQuota"),
    ("cpu-cfs-quota-period", "/cpuCFSQuotaPeriod"),
    ("event-qps", "/eventRecordQPS"),
    ("fail-cgroupv1", "/failCgroupV1"),
    ("image-gc-high-threshold", "/imageGCHighThresholdPercent"),
    ("image-gc-low-threshold", "/imageGCLowThresholdPercent"),
    ("kube-api-burst", "/kubeAPIBurst"),
    ("kube-api-content-type", "/contentType"),
    ("kube-api-qps", "/kubeAPIQPS"),
    ("log-flush-frequency", "/logging/flushFrequency"),
    ("logging-format", "/logging/format"),
    ("make-iptables-util-chains", "/makeIPTablesUtilChains"),
    ("manifest-url", "/staticPodURL"),
    ("manifest-url-header", "/staticPodURLHeader"),
    ("minimum-image-ttl-duration", "/imageMinimumGCAge"),
    ("pod-cidr", "/podCIDR"),
    ("pod-manifest-path", "/staticPodPath"),
    ("pod-max-pids", "/podPidsLimit"),
    ("provider-id", "/providerID"),
    ("registry-qps", "/registryPullQPS"),
    ("reserved-cpus", "/reservedSystemCPUs"),
    ("rotate-server-certificates", "/serverTLSBootstrap"),
    ("runonce", "/runOnce"),
    ("v", "/logging/verbosity"),
    ("vmodule", "/logging/vmodule"),
];
/// The flags of nearly every kubelet that have no field.
const FLAGS_WITHOUT_FIELD: [&str; 5] =
    ["bootstrap-kubeconfig", "kubeconfig", "hostname-override", "node-ip", "pod-infra-container-image"];

/// Returns the overrides that do not come from the flags in [`KUBELET_FLAGS`], which an update can change.
pub(crate) fn foreign(host: &dyn Host) -> Overrides {
    let mut overrides = Overrides::new();
    let managed = read_text(host, KUBELET_FLAGS);
    let is_managed = |flag: &str| flag_values(&managed).iter().any(|(name, _)| *name == flag);
    let running = host.command_line("kubelet").unwrap_or_default();
    let added: Vec<&str> =
        running.split(' ').filter(|word| !is_managed(word.split('=').next().unwrap_or_default())).collect();
    add_flags(host, &mut overrides, &added.join(" "), "on its command line");
    for file in FLAG_FILES.into_iter().filter(|file| *file != KUBELET_FLAGS) {
        add_flags(host, &mut overrides, &read_text(host, file), &format!("in {file}"));
    }
    overrides
}

/// Returns all overrides of a kubelet whose [`KUBELET_FLAGS`] has the content `managed`.
pub(crate) fn all(host: &dyn Host, managed: &str) -> Overrides {
    let mut overrides = Overrides::new();
    add_flags(host, &mut overrides, managed, &format!("in {KUBELET_FLAGS}"));
    overrides.extend(foreign(host));
    overrides
}

/// Adds the overrides of the flags in `text`. `place` says where they are set.
fn add_flags(host: &dyn Host, overrides: &mut Overrides, text: &str, place: &str) {
    for (flag, value) in flag_values(text) {
        match flag.trim_start_matches('-').replace('_', "-").as_str() {
            "config" if value == KUBELET_CONFIG => {}
            "config" => _ = overrides.insert(WHOLE.to_owned(), format!("--config={value} {place}")),
            "config-dir" => add_drop_ins(host, overrides, value),
            // The kubelet merges these with the gates of its file.
            "feature-gates" => {
                let fields = feature_gates(text).map(|gate| format!("/featureGates/{gate}"));
                overrides.extend(fields.map(|field| (field, format!("{flag} {place}"))));
            }
            name if FLAGS_WITHOUT_FIELD.contains(&name) => {}
            name => _ = overrides.insert(field_of(name), format!("{flag} {place}")),
        }
    }
}

/// Returns the JSON pointer of the field that a flag sets. No field has it if the flag sets none.
fn field_of(flag: &str) -> String {
    if let Some((_, field)) = IRREGULAR_FLAGS.iter().find(|(name, _)| *name == flag) {
        return (*field).to_owned();
    }
    let mut words = flag.split('-');
    let mut field = format!("/{}", words.next().unwrap_or_default());
    for word in words {
        let mut letters = word.chars();
        field.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        field.extend(letters);
    }
    field
}

fn feature_gates(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let lists = lines.flat_map(|line| line.split("--feature-gates").skip(1));
    let lists = lists.filter_map(|rest| rest.trim_start_matches(['=', ' ', '"', '\'']).split_whitespace().next());
    lists.flat_map(|list| list.split(',')).filter_map(|entry| Some(entry.split_once('=')?.0))
}

fn add_drop_ins(host: &dyn Host, overrides: &mut Overrides, directory: &str) {
    let entries = if directory.starts_with('/') { host.entries(directory).unwrap_or_default() } else { Vec::new() };
    for entry in entries {
        let path = format!("{}/{}", directory.trim_end_matches('/'), entry.name);
        if entry.kind != EntryKind::File {
            add_drop_ins(host, overrides, &path);
        } else if entry.name.ends_with(".conf") {
            add_fields(overrides, "", &manifest::parse(&read_text(host, &path)), &path);
        }
    }
}

/// Adds the leaves of `value`, which is at `pointer` in the drop-in file `path`. The kubelet merges objects.
fn add_fields(overrides: &mut Overrides, pointer: &str, value: &Value, path: &str) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                let escaped = name.replace('~', "~0").replace('/', "~1");
                add_fields(overrides, &format!("{pointer}/{escaped}"), value, path);
            }
        }
        _ if ["", "/apiVersion", "/kind"].contains(&pointer) => {}
        _ => _ = overrides.insert(pointer.to_owned(), path.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::RealHost;

    #[test]
    fn flags_and_drop_in_files_override_only_their_own_fields() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        let drop_in = "kind: KubeletConfiguration\nevictionHard: { memory.available: 1Gi }\n";
        host.write_atomic("/etc/k.d/site/10.conf", 0o600, drop_in.as_bytes()).unwrap();
        host.write_atomic("/etc/k.d/20.conf.bak", 0o600, b"port: 1").unwrap();
        let found = |text: &str| {
            let mut overrides = Overrides::new();
            add_flags(&host, &mut overrides, text, "here");
            Vec::from_iter(overrides.into_iter().map(|(field, source)| format!("{field}: {source}")))
        };
        assert_eq!(found("--config=/var/lib/kubelet/config.yaml --node-ip ::1\n# --port=1"), [""; 0]);
        assert_eq!(found("-v=3"), ["/logging/verbosity: -v here"]);
        assert_eq!(found("--config /etc/other.yaml"), [": --config=/etc/other.yaml here"]);
        assert_eq!(
            found("A=\"--max_pods 9 --feature-gates=One=true,Two=false --anonymous-auth --config-dir=/etc/k.d\""),
            [
                "/authentication/anonymous/enabled: --anonymous-auth here",
                "/evictionHard/memory.available: /etc/k.d/site/10.conf",
                "/featureGates/One: --feature-gates here",
                "/featureGates/Two: --feature-gates here",
                "/maxPods: --max_pods here",
            ]
        );
    }
}
