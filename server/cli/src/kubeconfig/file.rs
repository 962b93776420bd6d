//! Merges one cluster into the user's kubeconfig. All other content is preserved except comments,
//! which kubectl also drops.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use muster_common::files;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::environment::Environment;
use crate::exit::{Exit, Failure};

/// Merges the generated kubeconfig `own` into the first file in `KUBECONFIG`, or else into
/// `~/.kube/config`. Returns the path of that file.
pub(super) fn add(environment: &Environment, own: &Value) -> Result<PathBuf, Failure> {
    let instead = "muster kubeconfig --print > FILE, then: export KUBECONFIG=FILE";
    let path = environment.kubeconfig.clone().or_else(|| Some(environment.home.as_ref()?.join(".kube/config")));
    let path =
        path.ok_or_else(|| Failure::new(Exit::Invalid, "neither KUBECONFIG nor HOME is set").with_next(instead))?;
    let failed = |why: String| {
        Failure::new(Exit::Failed, format!("{} was not modified: {why}", path.display())).with_next(instead)
    };
    // `sudo -E` keeps the user's HOME. That user could read neither a root-owned kubeconfig nor the
    // credentials it refers to.
    let owner = path.ancestors().find_map(|path| fs::metadata(path).ok()).map(|metadata| metadata.uid());
    if environment.is_sudo && owner.is_some_and(|owner| owner != 0) {
        let next = "run it as that user with their own Muster account (muster user add), or write root's kubeconfig: \
             sudo muster kubeconfig";
        return Err(failed("it belongs to another user".to_owned()).with_next(next));
    }
    files::make_directory(files::parent_dir(&path), 0o700).map_err(|error| failed(error.to_string()))?;
    // kubectl uses the same lock file while it writes.
    let lock = PathBuf::from(format!("{}.lock", path.display()));
    File::create_new(&lock).map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => {
            failed(format!("it is locked by another process; if the lock is stale, remove {}", lock.display()))
        }
        _ => failed(error.to_string()),
    })?;
    let outcome = rewrite(&path, own);
    // The rewrite has synced the directory with the lock in it, so a power cut would bring the lock back.
    let unlocked = files::remove(&lock).map_err(|error| error.to_string());
    outcome.and(unlocked).map_err(failed)?;
    Ok(path)
}

fn rewrite(path: &Path, own: &Value) -> Result<(), String> {
    // Resolve symlinks, so that the target is replaced and the link is preserved.
    let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let text = match fs::metadata(&path) {
        Ok(found) if found.is_file() => fs::read_to_string(&path).map_err(|error| error.to_string())?,
        Ok(_) => return Err("it is not a regular file".to_owned()),
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        Err(error) => return Err(error.to_string()),
    };
    let config = merged(&Zeroizing::new(text), own).ok_or("it is not a valid kubeconfig")?;
    let text = Zeroizing::new(yaml(&config).map_err(|failure| failure.message)?);
    files::replace(&path, 0o600, text.as_bytes()).map_err(|error| error.to_string())
}

/// Merges the generated kubeconfig `own` into the existing kubeconfig `text`. Returns `None` if
/// `text` is not a kubeconfig. Parse errors are discarded, because they may quote a private key.
fn merged(text: &str, own: &Value) -> Option<Value> {
    let mut documents: Vec<Value> = serde_saphyr::from_multiple(text).ok()?;
    let Some(mut config) = documents.pop().filter(|config| !config.is_null()) else { return Some(own.clone()) };
    if !documents.is_empty() || config.get("kind").is_some_and(|kind| kind != "Config") {
        return None;
    }
    let fields = config.as_object_mut()?;
    for list in ["clusters", "users", "contexts"] {
        let entries = fields.entry(list).or_insert(Value::Null);
        if entries.is_null() {
            *entries = json!([]);
        }
        let (entries, mut new) = (entries.as_array_mut()?, own[list][0].clone());
        let Some(old) = entries.iter_mut().find(|entry| entry["name"] == new["name"]) else {
            entries.push(new);
            continue;
        };
        // Preserve these user settings, which Muster does not manage.
        for (part, field) in [("context", "namespace"), ("cluster", "proxy-url")] {
            if let Some(chosen) = old[part].get(field) {
                new[part][field] = chosen.clone();
            }
        }
        *old = new;
    }
    for field in ["apiVersion", "kind", "current-context"] {
        fields.insert(field.to_owned(), own[field].clone());
    }
    Some(config)
}

/// Serialises a kubeconfig as YAML, with long values on one line as kubectl writes them.
pub(crate) fn yaml(config: &Value) -> Result<String, Failure> {
    let options = serde_saphyr::ser_options! { prefer_block_scalars: false };
    serde_saphyr::to_string_with_options(config, options).map_err(|error| Failure::new(Exit::Failed, error.to_string()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use super::*;

    const EXISTING_KUBECONFIG: &str = r#"
kind: Config
preferences: {}
current-context: work
clusters: null
users:
- { name: "0123", user: { token: "yes", exec: { args: ["1e3", "null", "a: b", ""], env: null } } }
- { name: own, user: { token: old } }
contexts:
- { name: own, context: { cluster: old, namespace: shop } }
"#;

    fn mk_own() -> Value {
        json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "own",
            "clusters": [{ "name": "own", "cluster": { "server": "https://k8s:6443" } }],
            "users": [{ "name": "own", "user": { "exec": { "command": "muster" } } }],
            "contexts": [{ "name": "own", "context": { "cluster": "own", "user": "own" } }],
        })
    }

    fn add_to(path: &Path) -> Result<Value, Failure> {
        add(&Environment { kubeconfig: Some(path.to_owned()), ..Environment::default() }, &mk_own())?;
        Ok(serde_saphyr::from_str(&fs::read_to_string(path).unwrap()).unwrap())
    }

    #[test]
    fn merge_preserves_other_kubeconfig_entries_and_does_not_replace_a_symlink() {
        let directory = tempfile::tempdir().unwrap();
        let [file, link] = ["file", "link"].map(|name| directory.path().join(name));
        fs::write(&file, EXISTING_KUBECONFIG).unwrap();
        symlink(&file, &link).unwrap();
        let (before, after): (Value, Value) =
            (serde_saphyr::from_str(EXISTING_KUBECONFIG).unwrap(), add_to(&link).unwrap());
        assert_eq!(after["users"], json!([before["users"][0], mk_own()["users"][0]]));
        assert_eq!(after["contexts"][0]["context"], json!({ "cluster": "own", "user": "own", "namespace": "shop" }));
        assert_eq!([&after["clusters"], &after["current-context"]], [&mk_own()["clusters"], &json!("own")]);
        assert_eq!(add_to(&link).unwrap(), after);
        assert!(link.is_symlink() && fs::metadata(&file).unwrap().permissions().mode() & 0o777 == 0o600);
        assert_eq!(add_to(&directory.path().join("new/config")).unwrap(), mk_own());
    }

    #[test]
    fn invalid_or_locked_kubeconfig_is_not_modified() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("config");
        for text in ["users: [hunter2", "hunter2", "kind: Secret", "users: hunter2", "a: 1\n---\nb: 2"] {
            fs::write(&file, text).unwrap();
            let message = add_to(&file).unwrap_err().message;
            assert!(message.ends_with("it is not a valid kubeconfig"), "{message}");
            assert_eq!(fs::read_to_string(&file).unwrap(), text);
        }
        fs::write(directory.path().join("config.lock"), "").unwrap();
        assert!(add_to(&file).unwrap_err().message.contains("config.lock"));
    }
}
