//! Reads flags, images and volumes from static Pod manifests.

use muster_model::configuration::difference::{Component, Document};
use serde_json::Value;

use crate::clients::api::{items, text};
use crate::jobs::kubeadm::certificates::SIGNER;
use crate::jobs::kubeadm::existing_node::CA_FILE;

/// Parses YAML. Returns null if it is invalid, because the parser's error could quote a secret.
pub(crate) fn parse(yaml: &str) -> Value {
    serde_saphyr::from_str(yaml).unwrap_or_default()
}

/// Parses the manifest or the kubelet configuration of `component` for comparison.
pub(crate) fn document(component: Component, yaml: &str) -> Document {
    match component {
        Component::Kubelet => Document::of_kubelet(&parse(yaml)),
        // The signing file of a CA rotation is not a local change.
        _ => Document::of_manifest(component, &parse(&yaml.replace(SIGNER, CA_FILE))),
    }
}

/// Checks whether `path` is `directory` or is below it.
pub(crate) fn is_within(path: &str, directory: &str) -> bool {
    path.strip_prefix(directory.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Returns the name and value of each flag of the Pod's containers, in order.
pub(crate) fn flags(pod: &Value) -> Vec<(&str, &str)> {
    let mut flags = Vec::new();
    for container in items(&pod["spec"]["containers"]) {
        let words = items(&container["command"]).iter().chain(items(&container["args"]));
        let mut words = words.filter_map(Value::as_str).peekable();
        while let Some(word) = words.next() {
            let Some(flag) = word.strip_prefix("--") else { continue };
            flags.push(match flag.split_once('=') {
                Some(pair) => pair,
                None => (flag, words.next_if(|next| !next.starts_with('-')).unwrap_or_default()),
            });
        }
    }
    flags
}

/// Returns the effective value of the flag `--{name}`, or `None` if it is absent or empty.
pub(crate) fn flag<'a>(pod: &'a Value, name: &str) -> Option<&'a str> {
    let last = flags(pod).into_iter().rfind(|(other, _)| *other == name);
    last.map(|(_, value)| value).filter(|value| !value.is_empty())
}

/// Returns the images of all containers of the Pod.
pub(crate) fn images(pod: &Value) -> Vec<String> {
    let containers = items(&pod["spec"]["initContainers"]).iter().chain(items(&pod["spec"]["containers"]));
    containers.map(|container| text(&container["image"])).collect()
}

/// Returns the path and type of each hostPath volume of the Pod.
pub(crate) fn host_paths(pod: &Value) -> Vec<(&str, &str)> {
    let volumes = items(&pod["spec"]["volumes"]).iter().map(|volume| &volume["hostPath"]);
    volumes.filter_map(|it| Some((it["path"].as_str()?, it["type"].as_str().unwrap_or_default()))).collect()
}

/// Translates a path in the Pod's containers to the path on the host. Returns `None` if no hostPath
/// volume provides it.
pub(crate) fn path_on_host(pod: &Value, path: &str) -> Option<String> {
    let mounts = items(&pod["spec"]["containers"]).iter().flat_map(|container| items(&container["volumeMounts"]));
    let mounts = mounts.filter_map(|mount| Some((mount["mountPath"].as_str()?.trim_end_matches('/'), mount)));
    let (target, mount) =
        mounts.filter(|(target, _)| is_within(path, target)).max_by_key(|(target, _)| target.len())?;
    let volume = items(&pod["spec"]["volumes"]).iter().find(|volume| volume["name"] == mount["name"])?;
    let source = volume["hostPath"]["path"].as_str()?.trim_end_matches('/');
    let sub_path = mount["subPath"].as_str().map(|name| format!("/{name}")).unwrap_or_default();
    Some(format!("{source}{sub_path}{}", path.strip_prefix(target)?))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn container_path_is_translated_through_the_most_specific_mount() {
        let mounts = json!([{ "name": "a", "mountPath": "/etc/" }, { "name": "b", "mountPath": "/etc/enc" }]);
        let volumes =
            json!([{ "name": "a", "hostPath": { "path": "/a" } }, { "name": "b", "hostPath": { "path": "/b/" } }]);
        let pod = json!({ "spec": { "containers": [{ "volumeMounts": mounts }], "volumes": volumes } });
        assert_eq!(path_on_host(&pod, "/etc/enc/keys").as_deref(), Some("/b/keys"));
        assert_eq!(path_on_host(&pod, "/etc/encryption").as_deref(), Some("/a/encryption"));
        assert_eq!(path_on_host(&pod, "/var/keys"), None);
    }

    #[test]
    fn last_occurrence_of_a_flag_wins_in_either_syntax() {
        let pod = json!({ "spec": { "containers": [{ "command": ["a", "--x=1", "--on"], "args": ["--x", "2"] }] } });
        assert_eq!((flag(&pod, "x"), flag(&pod, "on"), flag(&pod, "y")), (Some("2"), None, None));
    }
}
