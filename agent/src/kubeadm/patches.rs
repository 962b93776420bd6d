//! Reapplies kubeadm patches after an upgrade that was run without `--patches`.
//!
//! The agent patches the node's current files itself, because rerunning `kubeadm upgrade` would
//! undo manual edits. Strategic merge patches of static Pods are applied with kubectl. Patches may
//! contain secrets, so error messages never quote them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use super::change_detection::KUBELET_CONFIG;
use crate::host::{Call, Host, LINE_BYTES_MAX};

/// The patch target for the kubelet configuration.
pub(crate) const KUBELET: &str = "kubeletconfiguration";
/// The kubeadm patch targets that correspond to a file on a node (kubeadm util/patches).
pub(super) const TARGETS: [&str; 5] = [KUBELET, "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"];

/// The temporary file from which kubectl reads a patch. `/run` is a tmpfs.
const PATCH: &str = "/run/muster/patch.yaml";
/// The timeout for `kubectl patch --local`, which contacts no server.
const LIMIT: Duration = Duration::from_secs(30);

/// Returns the path of the file for a kubeadm patch target, such as `etcd`.
pub(crate) fn path(target: &str) -> String {
    if target == KUBELET { KUBELET_CONFIG.to_owned() } else { format!("/etc/kubernetes/manifests/{target}.yaml") }
}

/// Reapplies the kubeadm patches in `dir` to the file for the patch target `target`, and returns
/// the patched content. Returns `None` if no upgrade has dropped a patch. `backups` lists the
/// backup directories of earlier upgrades.
///
/// # Errors
/// Returns a message naming the file that cannot be read or applied.
pub(super) async fn restored(
    host: &dyn Host,
    dir: &str,
    target: &str,
    backups: &[String],
) -> Result<Option<Zeroizing<String>>, String> {
    let file = path(target).rsplit('/').next().unwrap_or_default().to_owned();
    let before: Vec<_> = backups.iter().filter_map(|dir| read(host, &format!("{dir}/{file}")).ok()).collect();
    let Some(now) = read(host, &path(target)).ok().filter(|_| !before.is_empty()) else { return Ok(None) };
    let mut names = host.files(dir).map_err(|error| format!("cannot read {dir}: {error}"))?;
    names.sort_unstable();
    let mut patched = now.clone();
    for (name, kind) in names.iter().filter_map(|name| Some((name, kind_of(name, target)?))) {
        let text = read(host, &format!("{dir}/{name}"))?;
        for patch in text.split("\n---").filter(|patch| !parse(patch).is_null()) {
            let next = match kind {
                "strategic" => apply_strategic(host, &patched, patch).await?,
                _ => apply(&patched, kind, patch),
            };
            match next {
                Some(next) => patched = next,
                // A JSON patch that removes a value fails if it has already been applied.
                None if kind == "json" => {}
                None => return Err(format!("cannot apply {dir}/{name} to {}", path(target))),
            }
        }
    }
    Ok(before.iter().any(|before| is_lost(&parse(before), &parse(&now), &parse(&patched))).then_some(patched))
}

/// Reads a file as text, into a buffer that is zeroed on drop.
pub(crate) fn read(host: &dyn Host, path: &str) -> Result<Zeroizing<String>, String> {
    let content = Zeroizing::new(host.read(path).map_err(|error| format!("cannot read {path}: {error}"))?);
    Ok(Zeroizing::new(String::from_utf8_lossy(&content).into_owned()))
}

fn parse(yaml: &str) -> Value {
    serde_saphyr::from_str(yaml).unwrap_or_default()
}

/// Returns the patch type of a file named `target[suffix][+type].extension`, or `None` if it is not
/// a patch for `target`.
fn kind_of<'a>(name: &'a str, target: &str) -> Option<&'a str> {
    let stem = name.strip_suffix(".yaml").or_else(|| name.strip_suffix(".json"))?;
    match stem.strip_prefix(target)?.split_once('+').map_or("strategic", |(_, kind)| kind) {
        // The kubelet's configuration has no list with a merge key.
        "strategic" if target == KUBELET => Some("merge"),
        kind => ["strategic", "merge", "json"].contains(&kind).then_some(kind),
    }
}

/// Returns whether `dir` has a patch that needs kubectl, and kubectl is not installed.
pub(super) fn needs_missing_kubectl(host: &dyn Host, dir: &str) -> bool {
    let is_strategic = |name: &String| TARGETS.iter().any(|target| kind_of(name, target) == Some("strategic"));
    !host.has_program("kubectl") && host.files(dir).unwrap_or_default().iter().any(is_strategic)
}

/// Applies a JSON patch (RFC 6902) or a merge patch (RFC 7386). Returns `None` if the patch does
/// not apply.
fn apply(object: &str, kind: &str, patch: &str) -> Option<Zeroizing<String>> {
    let mut object = parse(object);
    object.as_object()?;
    if kind == "json" {
        json_patch::patch(&mut object, &serde_json::from_value::<json_patch::Patch>(parse(patch)).ok()?).ok()?;
    } else {
        json_patch::merge(&mut object, &parse(patch));
    }
    serde_saphyr::to_string(object.as_object()?).ok().map(Zeroizing::new)
}

/// Applies a strategic merge patch with kubectl. Returns `None` if kubectl rejects it.
async fn apply_strategic(host: &dyn Host, object: &str, patch: &str) -> Result<Option<Zeroizing<String>>, String> {
    host.write_atomic(PATCH, 0o600, patch.as_bytes()).map_err(|error| format!("cannot write {PATCH}: {error}"))?;
    let arguments = ["patch", "--local", "-f", "-", "--type", "strategic", "--patch-file", PATCH, "-o", "yaml"];
    let (arguments, stdin) = (arguments.map(str::to_owned).to_vec(), Some(Zeroizing::new(object.as_bytes().to_vec())));
    let call = Call { program: "kubectl", arguments, stdin, limit: LIMIT, stop: CancellationToken::new() };
    let output = host.run(call, &mut |_| {}).await;
    host.remove(PATCH).map_err(|error| format!("cannot remove {PATCH}: {error}"))?;
    let output = output.map_err(|error| format!("kubectl could not be run: {error}"))?;
    // Longer lines are split by the output reader.
    let is_whole = output.stdout.iter().all(|line| line.len() < LINE_BYTES_MAX - 1);
    let text = Zeroizing::new(output.stdout.join("\n") + "\n");
    Ok((output.succeeded() && is_whole && parse(&text).is_object()).then_some(text))
}

/// Checks whether an upgrade dropped a kubeadm patch from a file.
///
/// The arguments are the file's content `before` the upgrade, its content `now`, and its content
/// once `patched` again. A patch counts as dropped if the upgrade changed a field that reapplying
/// the patch also changes. Comparing only `now` with `patched` would give false positives, because
/// kubeadm normalises values and JSON patches are not idempotent.
fn is_lost(before: &Value, now: &Value, patched: &Value) -> bool {
    let [before, now, patched] = [before, now, patched].map(|object| {
        let mut all = BTreeMap::new();
        flatten(object, String::new(), &mut all);
        all
    });
    let field_paths: BTreeSet<&String> = now.keys().chain(patched.keys()).collect();
    field_paths.into_iter().any(|at| patched.get(at) != now.get(at) && before.get(at) != now.get(at))
}

/// Collects all scalar values in `value` by path, ignoring list order.
fn flatten<'a>(value: &'a Value, at: String, all: &mut BTreeMap<String, &'a Value>) {
    match value {
        Value::Object(fields) => fields.iter().for_each(|(key, value)| flatten(value, format!("{at}/{key}"), all)),
        Value::Array(items) => {
            items.iter().for_each(|item| flatten(item, format!("{at}/{}", item.get("name").unwrap_or(item)), all));
        }
        Value::Null => {}
        plain => drop(all.insert(at, plain)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn mk_pod(image: &str, cpu: &str, command: &[&str]) -> Value {
        json!({ "spec": { "containers": [{ "name": "a", "image": image, "cpu": cpu, "command": command }] } })
    }

    #[test]
    fn patch_is_considered_lost_only_if_the_upgrade_changed_a_value_that_the_patch_had_set() {
        let before = mk_pod("1", "500m", &["a", "--own"]);
        let without = mk_pod("2", "250m", &["a"]);
        assert!(is_lost(&before, &without, &mk_pod("2", "0.5", &["a"])));
        assert!(is_lost(&before, &without, &mk_pod("2", "250m", &["a", "--own"])));
        let with = mk_pod("2", "500m", &["a", "--own"]);
        assert!(
            !is_lost(&before, &with, &mk_pod("2", "0.5", &["a", "--own", "--own"])),
            "the upgrade was run with --patches"
        );
        assert!(!is_lost(&before, &without, &mk_pod("2", "250m", &["a", "--new"])), "this patch was never applied");
    }

    #[tokio::test]
    async fn kubelet_configuration_patches_are_reapplied_without_using_kubectl() {
        let root = tempfile::tempdir().unwrap();
        let host = crate::host::Machine::new(root.path().to_owned(), "", String::new());
        let config = "kind: KubeletConfiguration\nlogging: {verbosity: 0}\nmemorySwap: {}\nclusterDNS: [10.96.0.10]\n";
        for (path, content) in [
            ("/backup/config.yaml", format!("{config}maxPods: 50")),
            (KUBELET_CONFIG, config.to_owned()),
            ("/p/kubeletconfiguration0.yaml", "maxPods: 50\n---\nlogging: null\nx: ['on', 'n', '010', '1e3']".into()),
            ("/p/kubeletconfiguration1+json.json", r#"[{"op":"add","path":"/clusterDNS/-","value":"::1"}]"#.into()),
            ("/p/kubeletconfiguration2+json.yaml", "- {op: remove, path: /alreadyRemoved}".into()),
        ] {
            host.write_atomic(path, 0o600, content.as_bytes()).unwrap();
        }
        let backups = ["/backup".to_owned()];
        let patched = restored(&host, "/p", KUBELET, &backups).await.unwrap().unwrap();
        let expected = json!({
            "kind": "KubeletConfiguration", "memorySwap": {}, "clusterDNS": ["10.96.0.10", "::1"], "maxPods": 50,
            "x": ["on", "n", "010", "1e3"],
        });
        assert_eq!(parse(&patched), expected);
        // Kubernetes reads YAML 1.1, in which these are booleans and numbers unless quoted.
        assert!(["- on", "- n", "- 010", "- 1e3"].iter().all(|plain| !patched.contains(plain)), "{}", *patched);
        assert!(!needs_missing_kubectl(&host, "/p"));

        host.write_atomic("/p/kubeletconfiguration3+merge.yaml", 0o600, b"- hunter2").unwrap();
        let error = restored(&host, "/p", KUBELET, &backups).await.unwrap_err();
        assert!(error.contains("kubeletconfiguration3") && !error.contains("hunter2"), "{error}");
    }

    #[test]
    fn patch_file_name_determines_target_and_type() {
        for (name, target, kind) in [
            ("etcd.yaml", "etcd", Some("strategic")),
            ("kube-apiserver1+json.json", "kube-apiserver", Some("json")),
            ("kubeletconfiguration0+strategic.yaml", KUBELET, Some("merge")),
            ("etcd.yml", "etcd", None),
            ("etcd+other.yaml", "etcd", None),
            ("kube-scheduler.yaml", "etcd", None),
        ] {
            assert_eq!(kind_of(name, target), kind, "{name}");
        }
    }
}
