//! Builds the generations (numbered versions of a cluster's settings and files) that must be rolled
//! out to reach a new spec, and encrypts their files for storage.

use std::collections::BTreeMap;

use anyhow::Context as _;
use muster_cluster::configuration::{Settings, encryption::Key, files::FILES_BYTES_MAX};
use muster_state::record::{Cluster, ClusterSpec, Generation};
use zeroize::Zeroizing;

use super::encryption::{self, Contents, EncryptionPlan};
use super::endpoint;
use crate::context::{OperationError, Server, sealed_secret::Secret};

const FIELD: &str = "spec.files";

/// The generations (versions of a cluster's configuration) to roll out for a new spec.
#[derive(Default)]
pub(crate) struct NextGenerations {
    /// The configuration versions to roll out, in order. Empty if all settings and files are
    /// unchanged.
    pub(crate) generations: Vec<Generation>,
    /// The paths of the existing files whose content changes.
    pub(crate) changed_files: Vec<String>,
    /// The encryption keys that the spec removes. The caller must verify that no object in etcd is
    /// still encrypted with one of them.
    pub(crate) removed_keys: Vec<Key>,
    /// Notes for the user.
    pub(crate) notes: Vec<String>,
}

/// Checks that `contents` has exactly the files that `spec` lists, within the size limit.
///
/// # Errors
/// Returns [`OperationError::Invalid`] otherwise.
fn check_contents(spec: &ClusterSpec, contents: &Contents) -> Result<(), OperationError> {
    let problem = if let Some(file) = spec.files.iter().find(|file| !contents.contains_key(&file.path)) {
        format!(
            "the request has no content for {}: set its `source` to a local file, and run `muster cluster apply`",
            file.path
        )
    } else if contents.len() > spec.files.len() {
        "the request has content for a file that the spec does not list".to_owned()
    } else if contents.values().map(|content| content.len()).sum::<usize>() > FILES_BYTES_MAX {
        format!("the files exceed {} KiB in total", FILES_BYTES_MAX / 1024)
    } else {
        return Ok(());
    };
    Err(OperationError::invalid(FIELD, problem))
}

/// Checks the files of a cluster that does not exist yet.
///
/// # Errors
/// Returns [`OperationError::Invalid`] if a file is missing or the encryption configuration is
/// invalid.
pub(crate) fn check_new(spec: &ClusterSpec, contents: &Contents) -> Result<(), OperationError> {
    check_contents(spec, contents)?;
    let own = (&Settings::from_spec(spec, |_| 0), contents);
    encryption::plan(&[own], own, false, false).map(drop).map_err(|problem| OperationError::invalid(FIELD, problem))
}

/// Decrypts the contents of `spec.files` in one generation (version) of a cluster's configuration.
///
/// # Errors
/// Returns an error if this server has no data keys or the files cannot be decrypted.
pub(crate) fn open(server: &Server, cluster: &Cluster, generation: &Generation) -> anyhow::Result<Contents> {
    let Some(secret) = &generation.files else { return Ok(Contents::new()) };
    let plain = Secret::ManagedFiles(&cluster.id).open(&server.keys()?.sealer, secret)?;
    // The parser's error could quote a secret.
    let files: Option<BTreeMap<String, String>> = serde_json::from_slice(&plain).ok();
    let files = files.context("the stored managed files are malformed")?;
    Ok(files.into_iter().map(|(path, content)| (path, Zeroizing::new(content))).collect())
}

/// Returns the configuration versions to roll out so that `cluster` matches `spec` and the files in
/// `contents`. A file that is absent from `contents` keeps its stored content. A preview omits the
/// encryption checks, whose results describe the content.
///
/// # Errors
/// Returns [`OperationError::Invalid`] if the change of the encryption configuration is unsafe, or
/// if a file that a component needs is removed.
pub(crate) fn next(
    server: &Server,
    cluster: &Cluster,
    spec: &ClusterSpec,
    mut contents: Contents,
    is_preview: bool,
) -> Result<NextGenerations, OperationError> {
    let stored = cluster.configuration.generations().map(|it| Ok((it, open(server, cluster, it)?)));
    let stored = stored.collect::<anyhow::Result<Vec<(&Generation, Contents)>>>()?;
    let before = || stored.last().into_iter().flat_map(|(_, contents)| contents);
    for (path, content) in before().filter(|(path, _)| spec.files.iter().any(|file| file.path == **path)) {
        contents.entry(path.clone()).or_insert_with(|| content.clone());
    }
    let contents = &contents;
    check_contents(spec, contents)?;
    let used = server.store.read(|state| endpoint::used(state, cluster, spec));
    // Unchanged content keeps its revision, so that the nodes that have it are not updated.
    let settings = |contents: &Contents, number| {
        Settings::from_spec(spec, |file| {
            let same = stored.iter().find(|(_, own)| own.get(&file.path) == contents.get(&file.path));
            let version = same.and_then(|(it, _)| it.settings.files.iter().find(|it| it.path == file.path));
            version.map_or(number, |version| version.revision)
        })
        .with_former_endpoints(&used)
    };
    let desired = cluster.configuration.desired();
    let wanted = settings(contents, desired.number + 1);
    if wanted == desired.settings && !cluster.configuration.rolled_back {
        return Ok(NextGenerations::default());
    }
    check_removed_files(&desired.settings, spec)?;
    let running: Vec<_> = stored.iter().filter(|(it, _)| it.started).map(|(it, own)| (&it.settings, own)).collect();
    let EncryptionPlan { intermediate, removed, notes } = if is_preview {
        EncryptionPlan::default()
    } else {
        plan_encryption(server, cluster, &running, (&wanted, contents))?
    };
    let intermediate = intermediate.map(|file| contents.clone().into_iter().chain([file]).collect::<Contents>());
    let needs_certificates = cluster.initialised && !running.iter().all(|(it, _)| it.certifies(&wanted.endpoint));
    let first = intermediate.as_ref().or(needs_certificates.then_some(contents));
    let generation = |((contents, keeps_endpoint), number): ((&Contents, bool), u64)| {
        let files = (!contents.is_empty()).then(|| seal(server, cluster, number, contents)).transpose()?;
        let mut settings = settings(contents, number);
        if keeps_endpoint {
            settings = settings.with_endpoint_of(&cluster.configuration.published.settings);
        }
        let encryption_keys = encryption::fingerprints((&settings, contents), &running);
        Ok(Generation { number, settings, files, encryption_keys, started: false })
    };
    let passes = first.map(|contents| (contents, needs_certificates)).into_iter().chain([(contents, false)]);
    let generations = passes.zip(desired.number + 1..).map(generation);
    let changed = before().filter(|(path, old)| contents.get(*path).is_some_and(|new| new != *old));
    Ok(NextGenerations {
        generations: generations.collect::<anyhow::Result<_>>()?,
        changed_files: changed.map(|(path, _)| path.clone()).collect(),
        removed_keys: removed,
        notes,
    })
}

fn seal(
    server: &Server,
    cluster: &Cluster,
    number: u64,
    contents: &Contents,
) -> anyhow::Result<muster_state::record::SealedSecret> {
    let plain: BTreeMap<&str, &str> = contents.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
    let plain = Zeroizing::new(serde_json::to_vec(&plain)?);
    Secret::ManagedFiles(&cluster.id).seal(&server.keys()?.sealer, number, &plain)
}

/// Rejects the removal of a file from `spec.files` while a component flag still refers to it,
/// because Muster would delete the file from the nodes.
fn check_removed_files(old: &Settings, new: &ClusterSpec) -> Result<(), OperationError> {
    let mut needed = muster_kubeadm::host_files(&new.kubeadm).into_iter();
    let is_removed = |path: &String| {
        old.files.iter().any(|file| file.path == *path) && new.files.iter().all(|file| file.path != *path)
    };
    needed.find(is_removed).map_or(Ok(()), |path| {
        let problem =
            format!("{path} would be removed from the nodes, but a flag still names it: keep both or neither");
        Err(OperationError::invalid(FIELD, problem))
    })
}

fn plan_encryption(
    server: &Server,
    cluster: &Cluster,
    running: &[(&Settings, &Contents)],
    desired: (&Settings, &Contents),
) -> Result<EncryptionPlan, OperationError> {
    let flags: Vec<bool> = server.store.read(|state| {
        let joined = state.control_planes(&cluster.id).filter(|node| node.has_joined());
        joined.map(|node| node.preflight.as_ref().is_some_and(|report| report.has_encryption_config)).collect()
    });
    // A cluster without data can start with any valid configuration.
    let own = [desired];
    let running = if cluster.initialised { running } else { &own };
    let any = flags.contains(&true);
    encryption::plan(running, desired, any && !flags.contains(&false), any)
        .map_err(|problem| OperationError::invalid(FIELD, problem))
}
