//! Orders changes to encryption at rest, so that every API server can read what the others write.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use muster_cluster::configuration::{
    Settings,
    encryption::{Encryption, FLAG, Key, KeyFingerprint},
};
use muster_state::{
    State,
    command::KeyCheck,
    record::{Cluster, Node},
};
use serde_json::Value;
use zeroize::Zeroizing;

/// The content of each file in the cluster file's `spec.files`, by its path on the nodes.
pub(crate) type Contents = BTreeMap<String, Zeroizing<String>>;

/// The steps that a change of the encryption configuration needs.
#[derive(Default)]
pub(crate) struct EncryptionPlan {
    /// The path and content of an intermediate encryption configuration, which all API servers must
    /// run first. It lets them decrypt with the new keys before any of them encrypts with one.
    pub intermediate: Option<(String, Zeroizing<String>)>,
    /// The encryption keys that the change removes. The caller must verify that no value in etcd is
    /// still encrypted with one of them.
    pub removed: Vec<Key>,
    /// Notes for the user.
    pub notes: Vec<String>,
}

/// The source of the API server's encryption configuration in one version of a cluster's settings.
enum Source {
    /// The API server has no encryption flag.
    Disabled,
    /// `--encryption-provider-config` is set to this path, which is not in `spec.files`, so Muster
    /// cannot read the file.
    Unmanaged(String),
    /// `--encryption-provider-config` is set to this path, which is in `spec.files`. Also holds the
    /// parsed file.
    Managed(String, Encryption),
}

impl Source {
    fn of((settings, contents): (&Settings, &Contents)) -> Result<Self, String> {
        let Some(path) = muster_kubeadm::api_server_file(&settings.cluster, FLAG) else { return Ok(Self::Disabled) };
        let Some(content) = contents.get(&path) else { return Ok(Self::Unmanaged(path)) };
        match parse(content) {
            Ok(encryption) if KeyFingerprint::fit_in_report(&encryption.fingerprints()) => {
                Ok(Self::Managed(path, encryption))
            }
            Ok(_) => Err(format!(
                "{path} is too large for agents to report: use at most 63 keys, with names below 256 bytes, and \
                 wildcards instead of long lists of resources"
            )),
            Err(problem) => Err(format!("{path} is not a valid encryption configuration: {problem}")),
        }
    }
}

fn parse(content: &str) -> Result<Encryption, String> {
    let options = serde_saphyr::options! { with_snippet: false };
    let config: Value = serde_saphyr::from_str_with_options(content, options).map_err(|error| {
        // The parser's message may quote a key, so report only the line.
        let line = error.location().map(|at| format!(" at line {}", at.line())).unwrap_or_default();
        format!("invalid YAML{line}")
    })?;
    Encryption::parse(&config)
}

/// Plans a safe change to the encryption configuration in `desired`. `running` lists the settings
/// that an API server may currently use, oldest first. `all_have_flag` and `any_has_flag` tell
/// whether the control planes report the encryption flag, which a user may have added by hand.
///
/// # Errors
/// Returns the problem and its fix if the configuration is invalid, or if the change could make
/// stored objects unreadable.
pub(crate) fn plan(
    running: &[(&Settings, &Contents)],
    desired: (&Settings, &Contents),
    all_have_flag: bool,
    any_has_flag: bool,
) -> Result<EncryptionPlan, String> {
    let running = running.iter().copied().map(Source::of).collect::<Result<Vec<_>, _>>()?;
    match Source::of(desired)? {
        Source::Unmanaged(path) => {
            if all_have_flag || running.iter().all(|it| matches!(it, Source::Unmanaged(own) if *own == path)) {
                return Ok(EncryptionPlan::default());
            }
            Err(format!(
                "--{FLAG} names {path}, which is not in spec.files, so Muster cannot distribute its keys before an \
                 API server encrypts with them: add the file to spec.files"
            ))
        }
        Source::Disabled => {
            let removed = removed_keys(&known(&running, false)?, &Encryption::default())?;
            let is_manual = any_has_flag && running.iter().all(|it| matches!(it, Source::Disabled));
            let note = is_manual.then(|| {
                format!(
                    "An API server runs with --{FLAG}, but the cluster file does not set it. Add the flag and its \
                     file to the cluster file: without them, the API server cannot read encrypted objects."
                )
            });
            Ok(EncryptionPlan { intermediate: None, removed, notes: note.into_iter().collect() })
        }
        Source::Managed(path, desired) => {
            let running = known(&running, all_have_flag)?;
            Ok(EncryptionPlan {
                removed: removed_keys(&running, &desired)?,
                intermediate: intermediate(&running, &desired)?.map(|content| (path, content)),
                notes: rewrite_notes(&running, &desired),
            })
        }
    }
}

/// Returns the [`encryption_keys`](muster_state::record::Generation::encryption_keys) of a generation
/// with these settings and files. `stored` are the cluster's other generations.
pub(crate) fn fingerprints(
    generation: (&Settings, &Contents),
    stored: &[(&Settings, &Contents)],
) -> Option<Vec<KeyFingerprint>> {
    match Source::of(generation).ok()? {
        Source::Managed(_, encryption) => Some(encryption.fingerprints()),
        Source::Disabled => stored.iter().any(|it| matches!(Source::of(*it), Ok(Source::Managed(..)))).then(Vec::new),
        Source::Unmanaged(_) => None,
    }
}

/// Compares the keys that the running rollout gives to `node` with those that the control planes
/// report. The keys of a [`KeyCheck::Cleared`] still need a scan of etcd.
pub(crate) fn check_update(state: &State, cluster: &Cluster, node: &Node) -> KeyCheck {
    let reported = |node: &Node| node.preflight.as_ref()?.encryption();
    let next = cluster.rolling_generation().and_then(|it| Encryption::from_fingerprints(it.encryption_keys.as_ref()?));
    // Without cleared keys, the agent refuses every removal.
    let Some((own, next)) = reported(node).zip(next) else { return KeyCheck::Cleared(Vec::new()) };
    for other in state.control_planes(&cluster.id).filter(|it| it.has_joined() && !it.has_left()) {
        let Some(running) = reported(other) else {
            return KeyCheck::Unknown(format!("{} has no valid encryption configuration", other.label()));
        };
        if let Err(why) = removed_keys(std::slice::from_ref(&running), &next) {
            return KeyCheck::Refused(why);
        } else if let Some(key) = next.unreadable_writers(&running).first() {
            let name = other.label();
            return KeyCheck::Refused(format!("{name} cannot decrypt with {key}: apply the cluster file again"));
        }
    }
    KeyCheck::Cleared(own.removed_in(&next))
}

/// Returns the encryption configurations that the API servers are known to use. If `may_take_over`
/// is set, skips those that a user maintains by hand on the nodes, because the agents check them.
fn known(running: &[Source], may_take_over: bool) -> Result<Vec<Encryption>, String> {
    // While Muster itself adds the flag, a node that reports it may still roll back.
    let is_enabling = running
        .iter()
        .any(|it| matches!(it, Source::Managed(_, own) if own.unreadable_writers(&Encryption::default()).is_empty()));
    let mut known = Vec::new();
    for source in running {
        match source {
            Source::Managed(_, encryption) => known.push(encryption.clone()),
            Source::Disabled if is_enabling || !may_take_over => known.push(Encryption::default()),
            Source::Unmanaged(path) if !may_take_over => {
                return Err(format!(
                    "Muster does not know the encryption keys in {path}, which stored objects may need: keep \
                     --{FLAG}, and add the unchanged file to spec.files once every control plane reports the flag"
                ));
            }
            Source::Disabled | Source::Unmanaged(_) => {}
        }
    }
    Ok(known)
}

/// Returns the keys that `desired` removes, or an error if one of them cannot be removed yet.
fn removed_keys(running: &[Encryption], desired: &Encryption) -> Result<Vec<Key>, String> {
    let mut all = BTreeSet::new();
    for current in running {
        let (removed, added) = (current.removed_in(desired), desired.removed_in(current));
        if let Some(key) = removed.iter().find(|key| added.contains(key)) {
            return Err(format!(
                "{key} has a new secret, so objects that were written with the old one would become unreadable: \
                 keep the old key, and add the new secret under another name"
            ));
        }
        match current.unreadable_writers(desired).first() {
            Some(key) if key.is_identity() => {
                return Err(format!(
                    "{} are still stored unencrypted, and would become unreadable: add `identity: {{}}` as their \
                     last provider. Remove it after you have applied the file and run `{}`",
                    key.resource,
                    key.rewrite_command()
                ));
            }
            Some(key) => {
                return Err(format!(
                    "{key} cannot be removed, because the API servers encrypt with it: list another key (or \
                     `identity`) first, apply the file, run `{}`, and then remove the key",
                    key.rewrite_command()
                ));
            }
            None => all.extend(removed),
        }
    }
    Ok(all.into_iter().collect())
}

/// Returns an intermediate encryption configuration that adds the keys of `desired` for decryption
/// only. Returns `None` if every configuration in `running` can already read what `desired` writes.
fn intermediate(running: &[Encryption], desired: &Encryption) -> Result<Option<Zeroizing<String>>, String> {
    let is_readable = |writer: &Encryption| running.iter().all(|reader| writer.unreadable_writers(reader).is_empty());
    if is_readable(desired) {
        return Ok(None);
    }
    let mut candidates = running.iter().rev().map(|current| desired.reading_first(current));
    let config = candidates.find(|config| Encryption::parse(config).is_ok_and(|it| is_readable(&it)));
    let config = config.ok_or_else(|| {
        "Muster cannot distribute the new encryption keys before an API server encrypts with them: let the running \
         rollout finish, or first apply a file that lists each new key after the current one"
            .to_owned()
    })?;
    // JSON is valid YAML.
    Ok(Some(Zeroizing::new(format!("{config:#}\n"))))
}

/// Returns a note for each resource that will be encrypted with a different key. The note tells the
/// user how to rewrite the existing objects.
fn rewrite_notes(running: &[Encryption], desired: &Encryption) -> Vec<String> {
    let writers: BTreeSet<Key> = running.iter().flat_map(|current| desired.new_writers(current)).collect();
    let note = |key: &Key| {
        format!(
            "New writes will use {key}. Existing objects do not change until you rewrite them after the rollout: {}",
            key.rewrite_command()
        )
    };
    let mut notes: Vec<String> = writers.iter().map(note).collect();
    notes.dedup();
    notes
}
