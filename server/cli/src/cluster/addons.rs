//! Reads a cluster's add-ons from files, or renders them from charts with the user's `helm`.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use flate2::{Compression, write::GzEncoder};
use muster_common::files::parent_dir;
use muster_kubeadm::addons::{Parsed, Parser, YAML_BYTES_MAX, warnings};
use muster_kubeadm::subnets;
use muster_model::{ClusterSpec, addon::AddonSpec};
use muster_proto::admin::v1::{AddonFile, AddonSource, AddonSources, Cluster};
use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::sources::Sources;
use crate::console::{Console, plain, read_file};
use crate::exit::{Exit, Failure};
use crate::show;

/// The maximum size of a chart's files together, in bytes. It equals Helm's own limit.
const CHART_BYTES_MAX: u64 = 100 << 20;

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

/// The name and the content of a file with Kubernetes objects.
type Manifest = (String, Zeroizing<Vec<u8>>);

fn refuse_urls(addon: &AddonSpec) -> Result<(), Failure> {
    if addon.files.iter().any(|path| path.contains("://")) {
        let why = "URLs are not supported; download the file and use its local path";
        return Err(invalid(&format!("add-on {}: {why}", addon.name)));
    }
    Ok(())
}

impl Addons {
    /// Reads and validates the manifests that the command line names. Each becomes an add-on that is
    /// named after its file.
    pub(crate) fn of_manifests(paths: &[PathBuf], console: &mut Console) -> Result<Self, Failure> {
        let (mut all, mut parser) = (Self::default(), Parser::default());
        for path in paths {
            let stem = path.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
            let name: String = stem.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).take(63).collect();
            let files = vec![path.display().to_string()];
            let addon = AddonSpec { name: name.trim_matches('-').to_owned(), files, ..AddonSpec::default() };
            refuse_urls(&addon)?;
            let content = Zeroizing::new(read_file(path, YAML_BYTES_MAX as u64, console)?);
            all.add(&mut parser, &addon, &[(file_name(&addon.files[0]), content)], Vec::new())?;
        }
        Ok(all)
    }

    /// Reads and validates the `addons` of a cluster file. Charts are rendered for the Kubernetes `version`.
    pub(super) fn read(sources: &Sources, addons: &[AddonSpec], version: &str) -> Result<Self, Failure> {
        let (mut all, mut parser) = (Self::default(), Parser::default());
        for addon in addons {
            refuse_urls(addon)?;
            let (mut files, mut chart_sha256) = (Vec::new(), Vec::new());
            for path in &addon.files {
                files.push((file_name(path), sources.read(Path::new(path), YAML_BYTES_MAX as u64)?));
            }
            if !addon.chart.is_empty() {
                let named = |why: &str| invalid(&format!("add-on {}: {why}", addon.name));
                let chart = Chart::copy(sources, addon)
                    .map_err(|failure| Failure { message: named(&failure.message).message, ..failure })?;
                files.push((file_name(&addon.chart), chart.render(addon, version).map_err(|why| named(&why))?));
                chart_sha256 = chart.sha256;
            }
            all.add(&mut parser, addon, &files, chart_sha256)?;
        }
        Ok(all)
    }

    fn add(
        &mut self,
        parser: &mut Parser,
        addon: &AddonSpec,
        files: &[Manifest],
        chart_sha256: Vec<u8>,
    ) -> Result<(), Failure> {
        // Decode without normalising, so that the cluster receives the content exactly as written.
        let texts = files.iter().map(|(name, it)| Ok((name.clone(), muster_common::text::decode(it).into())));
        self.parsed.push(parser.parse(&addon.name, addon.namespace(), texts).map_err(|why| invalid(&why))?);
        let files = files.iter().map(|(name, content)| compress(name, content)).collect::<io::Result<_>>();
        self.sources.items.push(AddonSource {
            name: addon.name.clone(),
            namespace: addon.namespace.clone(),
            mode: addon.mode.to_string(),
            files: files.map_err(|error| invalid(&format!("add-on {}: {error}", addon.name)))?,
            chart_sha256,
        });
        Ok(())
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

/// A private copy of a chart and its values. Helm follows every link, so it must not read the original.
struct Chart {
    directory: tempfile::TempDir,
    /// The chart's directory or archive in `directory`.
    path: PathBuf,
    /// The hash of the chart's files with their names inside the chart, and of its values.
    sha256: Vec<u8>,
}

impl Chart {
    const VALUES: &str = "values.yaml";

    fn copy(sources: &Sources, addon: &AddonSpec) -> Result<Self, Failure> {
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
        Ok(Self { directory, path, sha256: hash.finalize().to_vec() })
    }

    /// Runs `helm template`, which does not contact a cluster.
    fn render(&self, addon: &AddonSpec, version: &str) -> Result<Zeroizing<Vec<u8>>, String> {
        let mut helm = Command::new("helm");
        helm.args(["template", &addon.name]).arg(&self.path);
        helm.args(["--namespace", addon.namespace(), "--include-crds", "--kube-version", version]);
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
