//! Reads a cluster's add-ons from files, or renders them from charts with the user's `helm`.

mod chart;

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use flate2::{Compression, write::GzEncoder};
use muster_common::text::decode;
use muster_kubeadm::addons::{Parsed, Parser, YAML_BYTES_MAX, apis, warnings};
use muster_kubeadm::subnets;
use muster_model::{ClusterSpec, addon::AddonSpec};
use muster_proto::admin::v1::{AddonFile, AddonSource, AddonSources, Cluster};
use zeroize::Zeroizing;

use self::chart::Chart;
use super::sources::Sources;
use crate::console::{Console, plain, read_file};
use crate::exit::{Exit, Failure};
use crate::show;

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
        let (mut manifests, mut charts) = (Vec::<Vec<Manifest>>::new(), Vec::new());
        for (index, addon) in addons.iter().enumerate() {
            refuse_urls(addon)?;
            let read = |path: &String| Ok((file_name(path), sources.read(Path::new(path), YAML_BYTES_MAX as u64)?));
            manifests.push(addon.files.iter().map(read).collect::<Result<_, Failure>>()?);
            if !addon.chart.is_empty() {
                charts.push(Chart::copy(sources, addon, index).map_err(|failure| Failure {
                    message: plain(&format!("add-on {}: {}", addon.name, failure.message)),
                    ..failure
                })?);
            }
        }
        if !charts.is_empty() {
            let texts = manifests.iter().flatten().map(|(_, content)| Zeroizing::new(decode(content)));
            let of_files = texts.flat_map(|text| apis::defined_in(&text)).collect();
            chart::render_all(&mut charts, version, &of_files).map_err(|why| invalid(&why))?;
        }
        let (mut all, mut parser, mut charts) = (Self::default(), Parser::default(), charts.into_iter());
        for (addon, mut files) in addons.iter().zip(manifests) {
            let mut chart_sha256 = Vec::new();
            if !addon.chart.is_empty()
                && let Some((manifest, sha256)) = charts.next().map(Chart::into_output)
            {
                files.push((file_name(&addon.chart), manifest));
                chart_sha256 = sha256;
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
        let texts = files.iter().map(|(name, it)| Ok((name.clone(), decode(it).into())));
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
