//! Renders charts with the user's `helm`, for the APIs that the cluster will serve.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use muster_common::{files::parent_dir, text::decode};
use muster_kubeadm::addons::apis::{self, Apis};
use muster_model::{addon::AddonSpec, release::minor};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use crate::cluster::sources::Sources;
use crate::exit::{Exit, Failure};

/// The maximum size of a chart's files together, in bytes. It equals Helm's own limit.
const CHART_BYTES_MAX: u64 = 100 << 20;
/// How often a chart is rendered at most. Charts usually settle in the second round.
const ROUNDS_MAX: usize = 5;

/// Renders `charts` for the Kubernetes `version`. Each sees the built-in APIs, those `of_files`, and those of
/// the charts' CRDs. These are known only from a rendering, so a chart is rendered again when they change.
pub(super) fn render_all(charts: &mut [Chart<'_>], version: &str, of_files: &Apis) -> Result<(), String> {
    let common = &apis::built_in(minor(version).unwrap_or(u32::MAX)) | of_files;
    let mut changed = None;
    for _ in 0..ROUNDS_MAX {
        changed = None;
        for at in 0..charts.len() {
            let mut visible = common.clone();
            for (other, Chart { rendering, .. }) in charts.iter().enumerate() {
                visible.extend(rendering.of_crds_directory.iter().cloned());
                // A template may define a CRD only if that is missing, and must not take its own for another's.
                visible.extend(rendering.of_templates.iter().filter(|_| other != at).cloned());
            }
            if visible != charts[at].rendering.visible {
                charts[at].render(version, visible);
                changed = Some(charts[at].addon);
            }
        }
        if changed.is_none() {
            break;
        }
    }
    if let Some(error) = charts.iter().find_map(Chart::error) {
        return Err(error);
    }
    let problem = "its CRDs and those of other charts depend on each other: put them into an add-on with `files`";
    changed.map_or(Ok(()), |addon| Err(format!("add-on {}: {problem}", addon.name)))
}

/// The result of a chart's latest `helm template`.
#[derive(Default)]
struct Rendering {
    /// The APIs that the chart has seen, apart from its `apiVersions`.
    visible: Apis,
    manifest: Zeroizing<Vec<u8>>,
    error: Option<String>,
    /// The APIs of the CRDs in `crds/`, which `helm install` creates before it renders the templates.
    of_crds_directory: Apis,
    /// The APIs of the CRDs among the templates.
    of_templates: Apis,
}

/// Splits Helm's output into the files of `crds/`, which come first, and the templates.
fn split_at_templates(manifest: &str) -> (&str, &str) {
    let is_template = |rest: &str| rest.lines().next().is_some_and(|source| source.contains("/templates/"));
    let mut sources = manifest.match_indices("# Source: ").map(|(at, _)| at);
    manifest.split_at(sources.find(|at| is_template(&manifest[*at..])).unwrap_or(manifest.len()))
}

/// A private copy of a chart and its values. Helm follows every link, so it must not read the original.
pub(super) struct Chart<'a> {
    addon: &'a AddonSpec,
    /// The add-on's position in the cluster file.
    index: usize,
    directory: tempfile::TempDir,
    /// The chart's directory or archive in `directory`.
    path: PathBuf,
    /// The hash of the chart's files with their names inside the chart, of its values and of its `apiVersions`.
    sha256: Vec<u8>,
    rendering: Rendering,
}

impl<'a> Chart<'a> {
    const VALUES: &str = "values.yaml";

    pub(super) fn copy(sources: &Sources, addon: &'a AddonSpec, index: usize) -> Result<Self, Failure> {
        let failed = |error: io::Error| Failure::new(Exit::Failed, format!("cannot copy the chart to TMPDIR: {error}"));
        let private = fs::Permissions::from_mode(0o700);
        let directory = tempfile::Builder::new().permissions(private).tempdir().map_err(failed)?;
        let (mut hash, mut bytes_left) = (Sha256::new(), CHART_BYTES_MAX);
        let mut copy = |source: &Path, name: &Path, to: &Path| {
            let content = sources.read(source, bytes_left)?;
            bytes_left -= content.len() as u64;
            hash.update(Sha256::digest(name.as_os_str().as_encoded_bytes()));
            hash.update(Sha256::digest(&content));
            fs::create_dir_all(parent_dir(to)).and_then(|()| fs::write(to, &content)).map_err(failed)
        };
        let chart = Path::new(&addon.chart);
        let files = sources.files_below(chart)?;
        let is_archive = files == [chart];
        let path = directory.path().join(if is_archive { "chart.tgz" } else { "chart" });
        for file in &files {
            let name = file.strip_prefix(chart).unwrap_or(Path::new(""));
            copy(file, name, &if is_archive { path.clone() } else { path.join(name) })?;
        }
        if !addon.values.is_empty() {
            copy(Path::new(&addon.values), Path::new(""), &directory.path().join(Self::VALUES))?;
        }
        addon.api_versions.iter().for_each(|api| hash.update(Sha256::digest(api)));
        Ok(Self { addon, index, directory, path, sha256: hash.finalize().to_vec(), rendering: Rendering::default() })
    }

    /// Returns the rendered objects, and the hash of the chart.
    pub(super) fn into_output(self) -> (Zeroizing<Vec<u8>>, Vec<u8>) {
        (self.rendering.manifest, self.sha256)
    }

    fn error(&self) -> Option<String> {
        let why = self.rendering.error.as_ref()?;
        // Helm reports a template's `fail` in these words.
        let advice = why.contains("execution error").then(|| {
            format!(
                ". If the chart needs an API that no add-on defines, list it in spec.addons[{}].apiVersions, such as \
                 [monitoring.coreos.com/v1/ServiceMonitor]",
                self.index
            )
        });
        Some(format!("add-on {}: {}{}", self.addon.name, why.trim_end_matches('.'), advice.unwrap_or_default()))
    }

    fn render(&mut self, version: &str, visible: Apis) {
        match self.run_helm(version, &visible) {
            Ok(manifest) => {
                let text = Zeroizing::new(decode(&manifest));
                let (crds, templates) = split_at_templates(&text);
                // The values select these files, so they are the same in each rendering.
                let known = std::mem::take(&mut self.rendering.of_crds_directory);
                let of_crds_directory = if known.is_empty() { apis::defined_in(crds) } else { known };
                let of_templates = apis::defined_in(templates);
                self.rendering = Rendering { visible, manifest, error: None, of_crds_directory, of_templates };
            }
            // The chart may need the CRDs of one that has not been rendered yet.
            Err(why) => (self.rendering.visible, self.rendering.error) = (visible, Some(why)),
        }
    }

    /// Runs `helm template`, which does not contact a cluster.
    fn run_helm(&self, version: &str, visible: &Apis) -> Result<Zeroizing<Vec<u8>>, String> {
        let addon = self.addon;
        let mut helm = Command::new("helm");
        helm.args(["template", &addon.name]).arg(&self.path);
        helm.args(["--namespace", addon.namespace(), "--include-crds", "--kube-version", version]);
        // A cluster that serves a kind also serves its group version.
        let listed = addon.api_versions.iter().map(String::as_str);
        let versions = listed.clone().filter_map(|api| Some(api.rsplit_once('/')?.0).filter(|it| it.contains('/')));
        let all = visible.iter().map(String::as_str).chain(listed).chain(versions);
        helm.args(all.map(|api| format!("--api-versions={api}")));
        if !addon.values.is_empty() {
            helm.arg("--values").arg(self.directory.path().join(Self::VALUES));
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
}
