//! Finds the API server's encryption configuration, which is needed to decrypt the Secrets in an
//! etcd snapshot.

use std::path::Path;

use serde::Deserialize;
use zeroize::Zeroizing;

use crate::host::Host;

const MANIFEST: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";
const FLAG: &str = "--encryption-provider-config";

#[derive(Deserialize)]
struct Pod {
    spec: Spec,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Spec {
    containers: Vec<Container>,
    volumes: Vec<Volume>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Container {
    command: Vec<String>,
    args: Vec<String>,
    volume_mounts: Vec<Mount>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Mount {
    name: String,
    mount_path: String,
    sub_path: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Volume {
    name: String,
    host_path: Option<HostPath>,
}

#[derive(Deserialize)]
struct HostPath {
    path: String,
}

/// Reads the encryption configuration of this machine's API server. Returns an empty buffer if none
/// is configured.
///
/// # Errors
/// Returns a message if the configuration file cannot be located or read.
pub(super) fn read(host: &dyn Host) -> Result<Zeroizing<Vec<u8>>, String> {
    let read = |path: &str| host.read(path).map_err(|error| format!("cannot read {path}: {error}"));
    let path = path_on_machine(&String::from_utf8_lossy(&read(MANIFEST)?))?;
    Ok(Zeroizing::new(path.map(|path| read(&path)).transpose()?.unwrap_or_default()))
}

/// Returns the host path of the file that `--encryption-provider-config` names in the API server's
/// Pod `manifest`.
fn path_on_machine(manifest: &str) -> Result<Option<String>, String> {
    if !manifest.contains(FLAG) {
        return Ok(None);
    }
    let Pod { spec } =
        serde_saphyr::from_str(manifest).map_err(|_| format!("{MANIFEST} is not a valid Pod manifest"))?;
    let found = spec.containers.iter().find_map(|container| Some((container, flag(container)?)));
    let Some((container, container_path)) = found else { return Ok(None) };
    let mounts = container.volume_mounts.iter();
    let mounts =
        mounts.filter_map(|mount| Some((mount, Path::new(container_path).strip_prefix(&mount.mount_path).ok()?)));
    let path = mounts.min_by_key(|(_, rest)| rest.components().count()).and_then(|(mount, rest)| {
        let volume = spec.volumes.iter().find(|volume| volume.name == mount.name)?.host_path.as_ref()?;
        let path: std::path::PathBuf = Path::new(&volume.path).join(&mount.sub_path).join(rest).components().collect();
        Some(path.to_string_lossy().into_owned())
    });
    path.map(Some).ok_or_else(|| {
        format!("the API server's {FLAG} is {container_path}, but no hostPath volume contains that path")
    })
}

/// Returns the value of `--encryption-provider-config`. As in the API server, the last occurrence
/// wins.
fn flag(container: &Container) -> Option<&str> {
    let words = || container.command.iter().chain(&container.args).map(String::as_str);
    let pairs = words().zip(words().skip(1).chain([""]));
    let values = pairs.filter_map(|(word, next)| match word.strip_prefix(FLAG)? {
        "" => Some(next),
        rest => rest.strip_prefix('='),
    });
    values.last().filter(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_path_of_encryption_config_is_resolved_through_the_most_specific_volume_mount() {
        let path = |words: &str| {
            path_on_machine(&format!(
                "spec:\n  containers:\n  - command: [kube-apiserver, {FLAG}-automatic-reload=true, {words}]\n    \
                 volumeMounts: [{{name: a, mountPath: /enc}}, {{name: b, mountPath: /enc/one.yaml}}]\n  \
                 volumes: [{{name: a, hostPath: {{path: /srv/keys/}}}}, {{name: b, hostPath: {{path: /srv/1.yaml}}}}]\n"
            ))
        };
        assert_eq!(path("--v=2"), Ok(None));
        assert_eq!(path(&format!("{FLAG}=/enc/e.yaml")), Ok(Some("/srv/keys/e.yaml".into())));
        assert_eq!(path(&format!("{FLAG}, /enc/one.yaml")), Ok(Some("/srv/1.yaml".into())));
        assert!(path(&format!("{FLAG}=/encrypted/e.yaml")).unwrap_err().contains("no hostPath"));
    }
}
