//! Derives the command lines of a copy from static Pod manifests. Every flag is kept unless it names a listener, a
//! peer or a credential of the live cluster, or would make the copy depend on something that it cannot reach.

use serde_json::Value;

use crate::clients::api::items;
use crate::clients::snapshot_copy::{API_PORT, ETCD_PORT};
use crate::host::static_pods::{API, ETCD, Pod};
use crate::jobs::configuration::manifest;

/// The directory in the API server's container that holds its credentials and its audit log.
pub(super) const OWN_DIR: &str = "/muster-copy";
/// The name and the peer URL of the copy's etcd member.
pub(super) const MEMBER: (&str, &str) = ("copy", "http://127.0.0.1:2380");

/// The beginnings of the names of the API server's flags that a copy drops, apart from those that it sets.
const DROPPED: [&str; 13] = [
    "etcd-cafile",
    "etcd-certfile",
    "etcd-keyfile",
    "etcd-servers-overrides",
    "egress-selector-config-file",
    "kubelet-c",
    "peer-",
    "proxy-client-",
    "service-account-signing-endpoint",
    "tls-sni-cert-key",
    "token-auth-file",
    "tracing-config-file",
    "watch-cache-sizes",
];
/// The admission plugins that call webhooks. A webhook that fails closed would reject the API server's own writes.
const WEBHOOK_PLUGINS: [&str; 2] = ["MutatingAdmissionWebhook", "ValidatingAdmissionWebhook"];
/// The parts of the names of etcd's flags that a copy drops: addresses, TLS, paths, logging and compaction.
const ETCD_DROPPED: [&str; 13] = [
    "url",
    "cluster",
    "discovery",
    "name",
    "cert",
    "tls",
    "cipher",
    "peer-",
    "file",
    "dir",
    "log",
    "tracing",
    "auto-compaction",
];

/// Returns the container of `component` in its Pod.
pub(super) fn container(pod: &Value, component: Pod) -> &Value {
    items(&pod["spec"]["containers"]).iter().find(|it| it["name"] == component.name).unwrap_or(&Value::Null)
}

/// Returns the program of `component` and its flags, with those in `own` in the place of the Pod's.
fn command(pod: &Value, component: Pod, is_dropped: impl Fn(&str) -> bool, own: &[(&str, String)]) -> Vec<String> {
    let container = container(pod, component);
    let mut words = items(&container["command"]).iter().chain(items(&container["args"])).filter_map(Value::as_str);
    let mut command = vec![words.next().unwrap_or(component.name).to_owned()];
    // A word without dashes is the value of the flag before it.
    let mut is_kept = true;
    for word in words {
        if let Some(flag) = word.strip_prefix("--") {
            let name = flag.split('=').next().unwrap_or(flag);
            is_kept = !is_dropped(name) && own.iter().all(|(other, _)| *other != name);
        }
        command.extend(is_kept.then(|| word.to_owned()));
    }
    command.extend(own.iter().map(|(name, value)| format!("--{name}={value}")));
    command
}

/// Returns the command line of etcd. `pod` is null if the snapshot is of an external etcd.
pub(super) fn etcd(pod: &Value, data_dir: &str, quota_bytes: u64) -> Vec<String> {
    let (client_url, (name, peer_url)) = (format!("http://127.0.0.1:{ETCD_PORT}"), MEMBER);
    let own = [
        ("name", name.to_owned()),
        ("data-dir", data_dir.to_owned()),
        ("listen-client-urls", client_url.clone()),
        ("advertise-client-urls", client_url),
        ("listen-peer-urls", peer_url.to_owned()),
        ("initial-advertise-peer-urls", peer_url.to_owned()),
        ("initial-cluster", format!("{name}={peer_url}")),
        ("quota-backend-bytes", quota_bytes.to_string()),
        ("enable-grpc-gateway", "true".to_owned()),
        // The data is thrown away, and a flush would delay those of the live etcd.
        ("unsafe-no-fsync", "true".to_owned()),
    ];
    command(pod, ETCD, |flag| ETCD_DROPPED.iter().any(|part| flag.contains(part)), &own)
}

/// Returns the command line of the API server.
pub(super) fn api_server(pod: &Value) -> Vec<String> {
    let file = |name: &str| format!("{OWN_DIR}/{name}");
    let plugins = |flag: &str| -> Vec<&str> {
        let values = manifest::flags(pod).into_iter().filter(|(name, _)| *name == flag);
        values
            .flat_map(|(_, value)| value.split(','))
            .filter(|it| !it.is_empty() && !WEBHOOK_PLUGINS.contains(it))
            .collect()
    };
    let mut own = vec![
        ("bind-address", "127.0.0.1".to_owned()),
        ("secure-port", API_PORT.to_string()),
        // Without it, the API server looks for a default route.
        ("advertise-address", manifest::flag(pod, "advertise-address").unwrap_or("192.0.2.1").to_owned()),
        ("endpoint-reconciler-type", "none".to_owned()),
        ("etcd-servers", format!("http://127.0.0.1:{ETCD_PORT}")),
        // A compaction would expire the pages of a long list.
        ("etcd-compaction-interval", "0".to_owned()),
        // Each list then reads and decrypts what etcd stores, and the objects do not stay in memory.
        ("watch-cache", "false".to_owned()),
        ("client-ca-file", file("ca.crt")),
        ("requestheader-client-ca-file", file("front-proxy-ca.crt")),
        ("tls-cert-file", file("server.crt")),
        ("tls-private-key-file", file("server.key")),
        ("service-account-key-file", file("sa.pub")),
        ("service-account-signing-key-file", file("sa.key")),
        ("enable-admission-plugins", plugins("enable-admission-plugins").join(",")),
        (
            "disable-admission-plugins",
            [plugins("disable-admission-plugins"), WEBHOOK_PLUGINS.to_vec()].concat().join(","),
        ),
    ];
    if manifest::flag(pod, "audit-log-path").is_some() {
        own.push(("audit-log-path", file("audit.log")));
        own.extend([("audit-log-maxsize", "10"), ("audit-log-maxbackup", "1")].map(|(name, it)| (name, it.to_owned())));
    }
    if manifest::flag(pod, "audit-webhook-mode").is_some_and(|mode| mode.starts_with("blocking")) {
        own.push(("audit-webhook-mode", "batch".to_owned()));
    }
    command(pod, API, |flag| DROPPED.iter().any(|start| flag.starts_with(start)), &own)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(name: &str, command: &[&str]) -> Value {
        json!({ "spec": { "containers": [{ "name": "sidecar", "args": ["--sidecar"] }, { "name": name, "command": command }] } })
    }

    #[test]
    fn api_server_keeps_its_settings_but_nothing_that_the_live_cluster_trusts_or_serves() {
        let kept = ["--feature-gates=A=true", "--encryption-provider-config=/e.yaml", "--allow-privileged"];
        let dropped = [
            "--etcd-servers=https://live:2379",
            "--etcd-servers-overrides=/events#https://live:2379",
            "--client-ca-file",
            "/live/ca.crt",
            "--service-account-key-file=/live/a.pub",
            "--service-account-key-file=/live/b.pub",
            "--service-account-signing-key-file=/live/sa.key",
            "--kubelet-client-key=/live/k.key",
            "--token-auth-file=/live/tokens",
            "--audit-log-path=/live/audit.log",
            "--audit-webhook-mode=blocking-strict",
            "--enable-admission-plugins=NodeRestriction,ValidatingAdmissionWebhook",
        ];
        let command = api_server(&pod(API.name, &[&[API.name], &dropped[..], &kept].concat()));
        assert_eq!(command[..4], [&[API.name], &kept[..]].concat());
        assert!(command.iter().all(|word| !word.contains("live") && !word.contains("blocking")), "{command:?}");
        assert!(command.contains(&"--enable-admission-plugins=NodeRestriction".to_owned()));
    }

    #[test]
    fn etcd_knows_no_member_of_the_live_cluster() {
        let flags = ["etcd", "--initial-cluster=a=https://live:2380", "--wal-dir=/live", "--snapshot-count=10000"];
        let command = etcd(&pod("etcd", &flags), "/data", 1);
        assert_eq!(command[..3], ["etcd", "--snapshot-count=10000", "--name=copy"]);
        assert_eq!(etcd(&Value::Null, "/data", 1)[..2], ["etcd", "--name=copy"]);
    }
}
