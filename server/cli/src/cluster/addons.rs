//! Reads a cluster's add-ons from files, or renders them from charts with the user's `helm`.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use flate2::{Compression, write::GzEncoder};
use muster_cluster::{ClusterSpec, addon::AddonSpec};
use muster_kubeadm::addons::{Parsed, Parser, YAML_BYTES_MAX, warnings};
use muster_kubeadm::subnets;
use muster_proto::admin::v1::{AddonFile, AddonSource, AddonSources, Cluster};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use crate::command::pin::read_file;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};
use crate::show;

/// The maximum number of files in a chart's directory. It also ends a loop of symbolic links.
const CHART_FILES_MAX: usize = 10_000;

/// The add-ons of a cluster, parsed and as the server receives them.
#[derive(Default)]
pub(crate) struct Addons {
    pub(crate) parsed: Vec<Parsed>,
    pub(super) sources: AddonSources,
}

fn invalid(message: &str) -> Failure {
    Failure::new(Exit::Invalid, plain(message))
}

fn file_name(path: &str) -> String {
    Path::new(path).file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// Describes each of the manifests at `paths` as an add-on that is named after its file.
pub(crate) fn of_manifests(paths: &[PathBuf]) -> Vec<AddonSpec> {
    let of_path = |path: &PathBuf| {
        let stem = path.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
        let name: String = stem.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).take(63).collect();
        AddonSpec {
            name: name.trim_matches('-').to_owned(),
            files: vec![path.display().to_string()],
            ..AddonSpec::default()
        }
    };
    paths.iter().map(of_path).collect()
}

impl Addons {
    /// Reads and validates `addons`, whose paths are relative to `directory`. Charts are rendered for
    /// the Kubernetes `version`.
    pub(crate) fn read(
        directory: &Path,
        addons: &[AddonSpec],
        version: &str,
        console: &mut Console,
    ) -> Result<Self, Failure> {
        let (mut all, mut parser) = (Self::default(), Parser::default());
        for addon in addons {
            let named = |why: &str| invalid(&format!("add-on {}: {why}", addon.name));
            let (mut files, mut chart_sha256) = (Vec::new(), Vec::new());
            for path in &addon.files {
                if path.contains("://") {
                    return Err(named("URLs are not supported; download the file and use its local path"));
                }
                let content = read_file(&directory.join(path), YAML_BYTES_MAX as u64, console)?;
                files.push((file_name(path), Zeroizing::new(content)));
            }
            if !addon.chart.is_empty() {
                chart_sha256 =
                    hash_chart(directory, addon).map_err(|error| named(&format!("{}: {error}", addon.chart)))?;
                files.push((file_name(&addon.chart), render(directory, addon, version).map_err(|why| named(&why))?));
            }
            // Decode without normalising, so that the cluster receives the content exactly as written.
            let texts = files.iter().map(|(name, it)| Ok((name.clone(), muster_common::text::decode(it).into())));
            all.parsed.push(parser.parse(&addon.name, addon.namespace(), texts).map_err(|why| invalid(&why))?);
            let files = files.iter().map(|(name, content)| compress(name, content)).collect::<io::Result<_>>();
            all.sources.items.push(AddonSource {
                name: addon.name.clone(),
                namespace: addon.namespace.clone(),
                mode: addon.mode.to_string(),
                files: files.map_err(|error| named(&error.to_string()))?,
                chart_sha256,
            });
        }
        Ok(all)
    }

    /// Returns the warnings about these add-ons in the cluster `spec`, which has its defaults.
    pub(super) fn warnings(&self, spec: &ClusterSpec) -> Result<Vec<String>, Failure> {
        warnings::find(spec, &self.parsed).map_err(|why| invalid(&why))
    }

    /// Prints the warnings about these add-ons in `cluster`, as a server has returned it.
    pub(super) fn warn(&self, cluster: &Cluster, console: &mut Console) {
        let mut spec = show::spec(cluster);
        // A cluster returned by a dry run has no ID and no defaults applied yet.
        if cluster.id.is_empty() {
            subnets::apply_default_pod_subnet(&mut spec);
        }
        // The server has already refused a placeholder without a value.
        self.warnings(&spec).iter().flatten().for_each(|it| console.warn(&format!("warning: {}", plain(it))));
    }
}

fn compress(name: &str, content: &[u8]) -> io::Result<AddonFile> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(content)?;
    Ok(AddonFile { name: name.to_owned(), gzip: encoder.finish()? })
}

/// Lists the files at or below `path` in a fixed order. Follows symbolic links, as Helm does.
pub(super) fn files_below(path: &Path) -> io::Result<Vec<PathBuf>> {
    let (mut files, mut pending, mut visited) = (Vec::new(), vec![path.to_owned()], 0);
    while let Some(path) = pending.pop() {
        visited += 1;
        if visited > CHART_FILES_MAX {
            return Err(io::Error::other(format!("it has more than {CHART_FILES_MAX} files: use `helm package`")));
        } else if fs::metadata(&path)?.is_dir() {
            pending.extend(fs::read_dir(&path)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?);
        } else {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// Hashes a chart's files with their names inside the chart, and its values.
fn hash_chart(directory: &Path, addon: &AddonSpec) -> io::Result<Vec<u8>> {
    let (chart, mut hash) = (directory.join(&addon.chart), Sha256::new());
    let values = (!addon.values.is_empty()).then(|| directory.join(&addon.values));
    for path in files_below(&chart)?.into_iter().chain(values) {
        hash.update(Sha256::digest(path.strip_prefix(&chart).unwrap_or(Path::new("")).as_os_str().as_encoded_bytes()));
        let content = fs::read(&path).map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
        hash.update(Sha256::digest(Zeroizing::new(content)));
    }
    Ok(hash.finalize().to_vec())
}

/// Runs `helm template`, which does not contact a cluster.
fn render(directory: &Path, addon: &AddonSpec, version: &str) -> Result<Zeroizing<Vec<u8>>, String> {
    // Helm would take some relative paths for the name of a repository, or for an option.
    let absolute = |path: &str| std::path::absolute(directory.join(path)).map_err(|error| format!("{path}: {error}"));
    let mut helm = Command::new("helm");
    helm.args(["template", &addon.name]).arg(absolute(&addon.chart)?);
    helm.args(["--namespace", addon.namespace(), "--include-crds", "--kube-version", version]);
    if !addon.values.is_empty() {
        helm.arg("--values").arg(absolute(&addon.values)?);
    }
    let output = helm.stdin(Stdio::null()).output().map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => "helm is not installed: install Helm 3 or 4 to use a chart".to_owned(),
        _ => format!("cannot run helm: {error}"),
    })?;
    if output.status.success() {
        return Ok(Zeroizing::new(output.stdout));
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    let lines = errors.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with("Use --debug"));
    Err(format!("helm cannot render {}: {}", addon.chart, lines.collect::<Vec<_>>().join(" ")))
}
