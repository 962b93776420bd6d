//! Builds the generations (numbered versions of a cluster's settings and files) that must be rolled
//! out to reach a new spec, and encrypts their files for storage.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use aws_lc_rs::hmac;
use muster_model::configuration::{Settings, encryption::Key, files::FILES_BYTES_MAX};
use muster_secrets::seal::Sealer;
use muster_state::{
    ClusterId, State,
    command::KeyCheck,
    limits,
    record::{Cluster, ClusterSpec, Generation, Node, SealedSecret},
};
use zeroize::Zeroizing;

use super::encryption::{self, Contents, EncryptionPlan, Running};
use super::endpoint;
use crate::context::{OperationError, sealed_secret::Secret};

const FIELD: &str = "spec.files";

/// The generations (versions of a cluster's configuration) to roll out for a new spec.
#[derive(Default)]
pub struct NextGenerations {
    /// The configuration versions to roll out, in order. Empty if all settings and files are
    /// unchanged.
    pub generations: Vec<Generation>,
    /// The [`ClusterSpec::content_keys`] of the existing files whose content changes.
    pub(crate) changed_files: Vec<String>,
    /// The encryption keys that the spec removes. The caller must verify that no object in etcd is
    /// still encrypted with one of them.
    pub removed_keys: Vec<Key>,
    /// Whether every control plane already runs the new settings.
    pub(crate) is_running: bool,
    /// Notes for the user.
    pub(crate) notes: Vec<String>,
}

/// What a cluster's nodes report, copied from the state so that planning does not hold its lock.
pub struct Observed {
    api_servers: Vec<Running>,
    /// The pool and the control plane digest of each joined control plane.
    digests: Vec<(String, Option<String>)>,
    used_endpoints: BTreeSet<String>,
    /// The newest generation among the nodes that are ahead of the records, if any are.
    generation_ahead: Option<u64>,
}

impl Observed {
    /// Reads the reports of `cluster`, which is about to get the spec `new`.
    pub fn new(state: &State, cluster: &Cluster, new: &ClusterSpec) -> Self {
        let digest = |node: &Node| {
            let report = node.preflight.as_ref().filter(|report| report.generation > 0);
            Some((node.placement()?.pool.clone(), report.map(|report| report.control_plane_digest.clone())))
        };
        Self {
            api_servers: Running::all(state, cluster),
            digests: state.control_planes(&cluster.id).filter(|node| node.has_joined()).filter_map(digest).collect(),
            used_endpoints: endpoint::used(state, cluster, new),
            generation_ahead: state.nodes_ahead(cluster).map(Node::reported_generation).max(),
        }
    }

    /// Checks whether the cluster has control planes, and all of them report `settings`.
    fn runs(&self, spec: &ClusterSpec, settings: &Settings) -> bool {
        let expected = |pool: &str| Some(settings.for_node(0, spec.pool(pool)?).control_plane.digest);
        !self.digests.is_empty()
            && self.digests.iter().all(|(pool, digest)| digest.is_some() && *digest == expected(pool))
    }

    /// Returns the number of the cluster's next generation, which exceeds those of its nodes.
    fn next_number(&self, cluster: &Cluster) -> u64 {
        let last = cluster.configuration.desired().number;
        self.generation_ahead.unwrap_or(last).clamp(last, last + limits::SKIPPED_GENERATIONS_MAX) + 1
    }
}

/// Generates and seals the [`Cluster::file_hash_key`] of a new cluster.
///
/// # Errors
/// Returns an error if the system has no random numbers.
pub fn new_hash_key(sealer: &Sealer, cluster: &ClusterId) -> anyhow::Result<SealedSecret> {
    let mut key = Zeroizing::new([0; 32]);
    aws_lc_rs::rand::fill(key.as_mut_slice()).ok().context("generating the key that hashes managed files")?;
    Secret::FileHashKey(cluster).seal(sealer, 1, key.as_slice())
}

fn content_hash(key: &hmac::Key, content: &str) -> u64 {
    let tag = hmac::sign(key, content.as_bytes());
    tag.as_ref().iter().take(8).fold(0, |hash, byte| (hash << 8) | u64::from(*byte))
}

/// Checks that `contents` has exactly the files that `spec` lists, within the size limit.
///
/// # Errors
/// Returns [`OperationError::Invalid`] otherwise.
fn check_contents(spec: &ClusterSpec, contents: &Contents) -> Result<(), OperationError> {
    for source in spec.host_sources() {
        let missing = || {
            Err(format!(
                "the content of {} is not stored: name a local file, and run `muster cluster apply`",
                source.path
            ))
        };
        // A comparison sends no content for the files that its user lacks.
        let checked = contents
            .get(&source.key())
            .map_or_else(missing, |it| if it.is_empty() { Ok(()) } else { source.kind.check(it) });
        checked.map_err(|problem| OperationError::invalid(&source.field, problem))?;
    }
    let problem = if let Some(file) = spec.files.iter().find(|file| !contents.contains_key(&file.path)) {
        format!(
            "the request has no content for {}: set its `source` to a local file, and run `muster cluster apply`",
            file.path
        )
    } else if contents.len() > spec.content_keys().len() {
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
    encryption::plan(&[], &[], own).map(drop).map_err(|problem| OperationError::invalid(FIELD, problem))
}

/// Decrypts the contents of `spec.files` in one generation (version) of a cluster's configuration.
///
/// # Errors
/// Returns an error if the files cannot be decrypted.
pub fn open(sealer: &Sealer, cluster: &Cluster, generation: &Generation) -> anyhow::Result<Contents> {
    let Some(secret) = &generation.files else { return Ok(Contents::new()) };
    let plain = Secret::ManagedFiles(&cluster.id).open(sealer, secret)?;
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
pub fn next(
    sealer: &Sealer,
    (cluster, observed): (&Cluster, &Observed),
    spec: &ClusterSpec,
    mut contents: Contents,
    is_preview: bool,
) -> Result<NextGenerations, OperationError> {
    let configuration = &cluster.configuration;
    let stored = configuration.generations().map(|it| Ok((it, open(sealer, cluster, it)?)));
    let stored = stored.collect::<anyhow::Result<Vec<(&Generation, Contents)>>>()?;
    let before = || stored.last().into_iter().flat_map(|(_, contents)| contents);
    let keys = spec.content_keys();
    for (path, content) in before().filter(|(path, _)| keys.contains(*path)) {
        contents.entry(path.clone()).or_insert_with(|| content.clone());
    }
    let contents = &contents;
    check_contents(spec, contents)?;
    let key =
        hmac::Key::new(hmac::HMAC_SHA256, &Secret::FileHashKey(&cluster.id).open(sealer, &cluster.file_hash_key)?);
    let settings = |contents: &Contents| {
        Settings::from_spec(spec, |name| contents.get(name).map_or(0, |content| content_hash(&key, content)))
            .with_former_endpoints(&observed.used_endpoints)
    };
    let (desired, wanted) = (configuration.desired(), settings(contents));
    let is_stored = wanted == desired.settings && !configuration.rolled_back && observed.generation_ahead.is_none();
    let is_running = observed.runs(spec, &wanted);
    let has_rollout = !configuration.pending.is_empty() || !observed.digests.is_empty();
    // A lost control plane cannot report its encryption keys, and a restore may need the new host settings.
    let changes_only_hosts = cluster.defers_rollouts()
        && observed.generation_ahead.is_none()
        && wanted.host != configuration.published.settings.host
        && configuration.generations().all(|it| it.settings.equals_except_host(&wanted));
    if is_stored && (is_running || is_preview || !has_rollout || changes_only_hosts) {
        return Ok(NextGenerations { is_running, ..NextGenerations::default() });
    }
    check_removed_files(&desired.settings, spec)?;
    let started: Vec<_> = stored.iter().filter(|(it, _)| it.started).map(|(it, own)| (&it.settings, own)).collect();
    let EncryptionPlan { intermediate, removed, notes } = if is_preview || is_running || changes_only_hosts {
        EncryptionPlan::default()
    } else {
        plan_encryption(cluster, observed, &started, (&wanted, contents))?
    };
    // A restore may have changed the keys that the stored generations were planned from.
    let due = configuration.pending.first().unwrap_or(desired);
    if is_stored && matches!(encryption::check_step(&observed.api_servers, due), KeyCheck::Cleared(_)) {
        return Ok(NextGenerations { removed_keys: removed, ..NextGenerations::default() });
    }
    let intermediate = intermediate.map(|file| contents.clone().into_iter().chain([file]).collect::<Contents>());
    let needs_certificates = cluster.initialised && !started.iter().all(|(it, _)| it.certifies(&wanted.endpoint));
    let first = intermediate.as_ref().or(needs_certificates.then_some(contents));
    let generation = |((contents, keeps_endpoint), number): ((&Contents, bool), u64)| {
        let files = (!contents.is_empty()).then(|| seal(sealer, cluster, number, contents)).transpose()?;
        let mut settings = settings(contents);
        if keeps_endpoint {
            settings = settings.with_endpoint_of(&configuration.published.settings);
        }
        let encryption_keys = encryption::fingerprints((&settings, contents), &started);
        Ok(Generation { number, settings, files, encryption_keys, started: false })
    };
    let passes = first.map(|contents| (contents, needs_certificates)).into_iter().chain([(contents, false)]);
    let generations = passes.zip(observed.next_number(cluster)..).map(generation);
    let changed = before().filter(|(path, old)| contents.get(*path).is_some_and(|new| new != *old));
    Ok(NextGenerations {
        generations: generations.collect::<anyhow::Result<_>>()?,
        changed_files: changed.map(|(path, _)| path.clone()).collect(),
        removed_keys: removed,
        is_running,
        notes,
    })
}

/// Returns the generations that convert `cluster`, which has no pending ones, to the spec `spec`.
///
/// The first keeps the endpoint. A second follows if the endpoint changes, or if nodes move to it from
/// `local_addresses`.
///
/// # Errors
/// Returns an error if the managed files cannot be decrypted or sealed.
pub fn for_conversion(
    sealer: &Sealer,
    (cluster, observed): (&Cluster, &Observed),
    spec: &ClusterSpec,
    local_addresses: &BTreeSet<String>,
) -> anyhow::Result<Vec<Generation>> {
    let published = &cluster.configuration.published;
    let contents = open(sealer, cluster, published)?;
    let key =
        hmac::Key::new(hmac::HMAC_SHA256, &Secret::FileHashKey(&cluster.id).open(sealer, &cluster.file_hash_key)?);
    let last = Settings::from_spec(spec, |name| contents.get(name).map_or(0, |content| content_hash(&key, content)))
        .with_former_endpoints(&(&observed.used_endpoints | local_addresses));
    let former_endpoints = published.settings.former_endpoints.clone();
    let mut all = vec![Settings { former_endpoints, ..last.clone().with_endpoint_of(&published.settings) }, last];
    all.dedup();
    let generation = |(settings, number): (Settings, u64)| {
        let files = (!contents.is_empty()).then(|| seal(sealer, cluster, number, &contents)).transpose()?;
        Ok(Generation { number, settings, files, encryption_keys: published.encryption_keys.clone(), started: false })
    };
    all.into_iter().zip(observed.next_number(cluster)..).map(generation).collect()
}

fn seal(sealer: &Sealer, cluster: &Cluster, number: u64, contents: &Contents) -> anyhow::Result<SealedSecret> {
    let plain: BTreeMap<&str, &str> = contents.iter().map(|(path, text)| (path.as_str(), text.as_str())).collect();
    let plain = Zeroizing::new(serde_json::to_vec(&plain)?);
    Secret::ManagedFiles(&cluster.id).seal(sealer, number, &plain)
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
    cluster: &Cluster,
    observed: &Observed,
    started: &[(&Settings, &Contents)],
    desired: (&Settings, &Contents),
) -> Result<EncryptionPlan, OperationError> {
    // A cluster without data can start with any valid configuration.
    let running = if cluster.initialised { observed.api_servers.as_slice() } else { &[] };
    let stored = if observed.generation_ahead.is_none() { started } else { &[] };
    encryption::plan(running, stored, desired).map_err(|problem| OperationError::invalid(FIELD, problem))
}
