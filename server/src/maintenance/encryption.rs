//! Orders changes to encryption at rest, so that every API server can read what the others write.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use muster_model::configuration::{
    Settings,
    encryption::{Encryption, FLAG, Key, KeyFingerprint},
};
use muster_model::facts::Preflight;
use muster_state::{
    State,
    command::KeyCheck,
    configuration::Expected,
    record::{Cluster, Generation, Node},
};
use serde_json::Value;
use zeroize::Zeroizing;

/// The content of each file in the cluster file's `spec.files`, by its path on the nodes.
pub type Contents = BTreeMap<String, Zeroizing<String>>;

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
    let options = muster_kubeadm::live_document::parser_options();
    let config: Value = serde_saphyr::from_str_with_options(content, options).map_err(|error| {
        // The parser's message may quote a key, so report only the line.
        let line = error.location().map(|at| format!(" at line {}", at.line())).unwrap_or_default();
        format!("invalid YAML{line}")
    })?;
    Encryption::parse(&config)
}

/// The encryption configuration that one API server runs.
#[derive(Clone)]
pub(crate) struct Running {
    /// The name of its node.
    pub name: String,
    /// Whether it has the encryption flag, which a user may have added by hand.
    pub has_flag: bool,
    /// Its keys, without their secrets, or `None` if they are unknown.
    pub encryption: Option<Encryption>,
}

impl Running {
    /// Returns what the cluster's control planes report. The published generation stands in for those
    /// that are joining, and for all of them if none has joined.
    pub(crate) fn all(state: &State, cluster: &Cluster) -> Vec<Self> {
        let members = || state.control_planes(&cluster.id).filter(|node| !node.has_left());
        let mut all: Vec<Self> = members().filter(|node| node.has_joined()).map(Self::on).collect();
        if all.is_empty() || members().any(|node| !node.has_joined() && !node.has_stopped()) {
            let Generation { settings, encryption_keys, .. } = &cluster.configuration.published;
            let has_flag = muster_kubeadm::api_server_file(&settings.cluster, FLAG).is_some();
            let keys = encryption_keys.as_deref().or((!has_flag).then_some(&[]));
            let name = "a control plane that Muster has not joined or adopted yet".to_owned();
            all.push(Self { name, has_flag, encryption: keys.and_then(Encryption::from_fingerprints) });
        }
        all
    }

    fn on(node: &Node) -> Self {
        // A fleet restore resets the generation, because the report in the backup may be outdated.
        let report = node.preflight.as_ref().filter(|report| report.generation > 0 || node.attached.is_some());
        Self {
            name: node.label(),
            has_flag: node.preflight.as_ref().is_some_and(|report| report.has_encryption_config),
            encryption: report.and_then(Preflight::encryption),
        }
    }
}

/// Plans a safe change from the `running` encryption configurations to the one in `desired`. `stored`
/// lists the generations that Muster has rolled out, and is empty if there may have been others.
///
/// # Errors
/// Returns the problem and its fix if the configuration is invalid, or if the change could make
/// stored objects unreadable.
pub(crate) fn plan(
    running: &[Running],
    stored: &[(&Settings, &Contents)],
    desired: (&Settings, &Contents),
) -> Result<EncryptionPlan, String> {
    let was_always = |is: &dyn Fn(&Source) -> bool| {
        !stored.is_empty() && stored.iter().all(|it| Source::of(*it).is_ok_and(|it| is(&it)))
    };
    match Source::of(desired)? {
        Source::Unmanaged(path) => {
            if running.iter().all(|it| it.has_flag)
                || was_always(&|it| matches!(it, Source::Unmanaged(own) if *own == path))
            {
                return Ok(EncryptionPlan::default());
            }
            Err(format!(
                "--{FLAG} names {path}, which is not in spec.files, so Muster cannot distribute its keys before an \
                 API server encrypts with them: add the file to spec.files"
            ))
        }
        // A patch may set the flag. If an update would drop it, the agent refuses.
        Source::Disabled if was_always(&|it| matches!(it, Source::Disabled)) => {
            let note = running.iter().any(|it| it.has_flag).then(|| {
                format!(
                    "An API server runs with --{FLAG}, but the cluster file does not set it. Add the flag and its \
                     file to the cluster file: without them, the API server cannot read encrypted objects."
                )
            });
            Ok(EncryptionPlan { notes: note.into_iter().collect(), ..EncryptionPlan::default() })
        }
        Source::Disabled => {
            let removed = removed_keys(&known(running)?, &Encryption::default())?;
            Ok(EncryptionPlan { removed, ..EncryptionPlan::default() })
        }
        Source::Managed(path, desired) => {
            let running = known(running)?;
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

/// Checks that the `running` API servers can change to the keys of `generation` one at a time. The
/// keys of a [`KeyCheck::Cleared`] still need a scan of etcd.
pub(crate) fn check_step(running: &[Running], generation: &Generation) -> KeyCheck {
    // Without cleared keys, an agent refuses every removal.
    let Some(next) = generation.encryption_keys.as_deref().and_then(Encryption::from_fingerprints) else {
        return KeyCheck::Cleared(Vec::new());
    };
    let all = match known(running) {
        Ok(all) => all,
        Err(why) => return KeyCheck::Unknown(why),
    };
    let unreadable = |(own, keys): (&Running, &Encryption)| {
        let key = next.unreadable_writers(keys).into_iter().next()?;
        Some(format!("{} cannot decrypt with {key}: apply the cluster file again", own.name))
    };
    match (removed_keys(&all, &next), running.iter().zip(&all).find_map(unreadable)) {
        (Err(why), _) | (Ok(_), Some(why)) => KeyCheck::Refused(why),
        (Ok(removed), None) => KeyCheck::Cleared(removed),
    }
}

/// Checks the change of keys that the running rollout is about to make on `node`. Without a rollout, checks
/// the keys that control planes get which join the restored `node`. See [`check_step`].
pub fn check_update(state: &State, cluster: &Cluster, node: &Node) -> KeyCheck {
    match cluster.rolling_generation() {
        // Only the node's agent can decide whether its invalid configuration may be replaced.
        Some(generation) if Running::on(node).encryption.is_some() => {
            check_step(&Running::all(state, cluster), generation)
        }
        None if cluster.has_running_restore() => {
            check_step(&Running::all(state, cluster), &cluster.configuration.published)
        }
        _ => KeyCheck::Cleared(Vec::new()),
    }
}

/// Checks the change of keys that updating the outdated nodes would make. See [`check_step`].
pub fn check_published(state: &State, cluster: &Cluster) -> KeyCheck {
    let published = &cluster.configuration.published;
    let expected = Expected::new(cluster, published);
    if !state.control_planes(&cluster.id).any(|node| expected.outdated(node, false).control_plane) {
        return KeyCheck::Cleared(Vec::new());
    }
    check_step(&Running::all(state, cluster), published)
}

/// Returns the encryption configuration of each API server, or an error if one is unknown.
fn known(running: &[Running]) -> Result<Vec<Encryption>, String> {
    let unknown = |name| {
        format!(
            "Muster does not know the encryption keys of {name}, which stored objects may need: check that its agent \
             is approved and connected, and that its encryption configuration is valid"
        )
    };
    running.iter().map(|it| it.encryption.clone().ok_or_else(|| unknown(&it.name))).collect()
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
